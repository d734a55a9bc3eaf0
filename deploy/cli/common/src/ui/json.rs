//! Messages of the contract as JSON, by the protobuf mapping: fields have the names of the `.proto` files, enum values
//! their full names, and 64-bit integers are numbers.

use std::sync::LazyLock;

use prost::Name;
use prost_reflect::{DescriptorPool, DynamicMessage, SerializeOptions};
use quorate_client::SaleLine;
use serde_json::Value;

static DESCRIPTORS: LazyLock<DescriptorPool> = LazyLock::new(|| {
    DescriptorPool::decode(quorate_proto::FILE_DESCRIPTOR_SET).expect("protox has compiled them")
});

const OPTIONS: SerializeOptions = SerializeOptions::new()
    .stringify_64_bit_integers(false)
    .use_proto_field_name(true)
    .skip_default_fields(false);

/// A message as JSON, its fields in the order of the contract.
pub fn text<M: Name>(message: &M) -> String {
    let mut text = Vec::new();
    dynamic(message)
        .serialize_with_options(&mut serde_json::Serializer::new(&mut text), &OPTIONS)
        .expect("every message can be written as JSON");
    String::from_utf8(text).expect("JSON is UTF-8")
}

/// A message as a JSON value, to be part of a larger one.
pub fn value<M: Name>(message: &M) -> Value {
    dynamic(message)
        .serialize_with_options(serde_json::value::Serializer, &OPTIONS)
        .expect("every message can be written as JSON")
}

/// The lines of a sale, as the contract has them.
pub fn lines(lines: &[SaleLine]) -> Value {
    SaleLine::to_messages(lines).iter().map(value).collect()
}

/// The message that a JSON value describes.
pub fn message<M: Name + Default>(value: Value) -> Result<M, String> {
    let descriptor = DESCRIPTORS.get_message_by_name(&M::full_name());
    let descriptor = descriptor.expect("every message has a descriptor");
    let dynamic = DynamicMessage::deserialize(descriptor, value);
    let dynamic = dynamic.map_err(|error| error.to_string())?;
    Ok(dynamic
        .transcode_to()
        .expect("the descriptor is that of the message"))
}

fn dynamic<M: Name>(message: &M) -> DynamicMessage {
    let descriptor = DESCRIPTORS.get_message_by_name(&M::full_name());
    let mut dynamic = DynamicMessage::new(descriptor.expect("every message has a descriptor"));
    dynamic
        .transcode_from(message)
        .expect("the descriptor is that of the message");
    dynamic
}

#[cfg(test)]
mod tests {
    use quorate_proto::v1;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_message_has_the_names_of_its_contract() {
        let verdict = v1::Verdict {
            decision: v1::Decision::Denied.into(),
            reason: v1::DenialReason::OverLimit.into(),
            limit: 2,
            next_eligible_time: Some(quorate_proto::time::timestamp(1_584_284_400_000)),
            position: Some(v1::LogPosition {
                log_index: 42,
                ..v1::LogPosition::default()
            }),
            ..v1::Verdict::default()
        };
        let answer = v1::RecordResponse {
            verdict: Some(verdict),
            repeated_answer: true,
            ..v1::RecordResponse::default()
        };
        let json = value(&answer);
        assert!(text(&answer).starts_with(r#"{"verdict":{"decision":"#));
        assert_eq!(json["repeated_answer"], true);
        let verdict = &json["verdict"];
        assert_eq!(verdict["decision"], "DECISION_DENIED");
        assert_eq!(verdict["reason"], "DENIAL_REASON_OVER_LIMIT");
        assert_eq!(verdict["remaining"], 0);
        assert_eq!(verdict["next_eligible_time"], "2020-03-15T15:00:00Z");
        assert_eq!(verdict["purchases"], json!([]));
        assert_eq!(verdict["position"]["log_index"], 42);
        assert_eq!(message::<v1::RecordResponse>(json), Ok(answer));
    }

    #[test]
    fn json_that_is_no_message_is_refused() {
        for wrong in [
            json!({ "quantity": "two" }),
            json!({ "nothing": 1 }),
            json!([]),
        ] {
            assert!(
                message::<v1::CheckRequest>(wrong.clone()).is_err(),
                "{wrong}"
            );
        }
    }
}
