//! The facts of `.proto` packages, from their compiled descriptors, and of the error table that belongs to them.

use std::sync::LazyLock;

use prost_reflect::{DescriptorPool, FieldDescriptor, Kind};
use quorate_proto::status::{self, ErrorReason};

use super::facts::Facts;

pub(crate) static DESCRIPTORS: LazyLock<DescriptorPool> = LazyLock::new(|| {
    DescriptorPool::decode(quorate_proto::FILE_DESCRIPTOR_SET).expect("protox has compiled them")
});

pub(crate) fn facts(packages: &[&str]) -> Facts {
    let mut facts = Facts::default();
    for message in DESCRIPTORS.all_messages() {
        if packages.contains(&message.package_name()) {
            facts.add(message.full_name(), "message");
            for field in message.fields() {
                facts.add(field.full_name(), declaration(&field));
            }
        }
    }
    for enumeration in DESCRIPTORS.all_enums() {
        if packages.contains(&enumeration.package_name()) {
            for value in enumeration.values() {
                let fact = format!("value {} = {}", value.name(), value.number());
                facts.add(enumeration.full_name(), fact);
            }
        }
    }
    let stream = |is_stream: bool| if is_stream { "stream " } else { "" };
    let services = DESCRIPTORS.services();
    for service in services.filter(|service| packages.contains(&service.package_name())) {
        for method in service.methods() {
            let fact = format!(
                "rpc ({}{}) returns ({}{})",
                stream(method.is_client_streaming()),
                method.input().full_name(),
                stream(method.is_server_streaming()),
                method.output().full_name(),
            );
            facts.add(method.full_name(), fact);
        }
    }
    facts
}

/// Label, type, number and oneof in one fact, so that none of them can be added either.
fn declaration(field: &FieldDescriptor) -> String {
    let kind = match field.kind() {
        Kind::Message(message) => message.full_name().to_owned(),
        Kind::Enum(enumeration) => enumeration.full_name().to_owned(),
        scalar => format!("{scalar:?}").to_lowercase(),
    };
    let label = match field.containing_oneof() {
        Some(oneof) if oneof.is_synthetic() => "optional ".to_owned(),
        Some(oneof) => format!("oneof {}: ", oneof.name()),
        None if field.is_map() => "map ".to_owned(),
        None if field.is_list() => "repeated ".to_owned(),
        None => String::new(),
    };
    format!("{label}{kind} = {}", field.number())
}

/// Errors are no messages of ours: they travel as `google.rpc.ErrorInfo`, with these texts.
pub(super) fn add_errors(facts: &mut Facts) {
    facts.add("error", format!("domain {}", status::DOMAIN));
    for key in [status::METADATA_FIELD, status::METADATA_REQUEST_ID] {
        facts.add("error", format!("metadata {key}"));
    }
    for reason in ErrorReason::ALL {
        let retry = if reason.retryable() { "" } else { "not " };
        let fact = format!("{:?}, {retry}retryable", reason.code());
        facts.add(&format!("error {}", reason.name()), fact);
    }
}
