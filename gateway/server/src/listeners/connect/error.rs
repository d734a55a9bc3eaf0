//! An error as the Connect protocol writes it: an HTTP status, and JSON with the code, the message and the details.

use std::sync::LazyLock;

use data_encoding::BASE64_NOPAD;
use http::{
    HeaderValue, Response, StatusCode,
    header::{ACCEPT_ENCODING, ALLOW, CACHE_CONTROL, CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE},
};
use prost::Message as _;
use prost_reflect::{DescriptorPool, DynamicMessage};
use prost_types::Any;
use quorate_gateway_access::errors;
use quorate_proto::status::retry_after_of;
use serde::Serialize;
use tonic::{Code, Status, body::Body};

use super::{NO_STORE, head::Codec, json::Json};

/// The header with the reason, for clients that do not look into the details.
const REASON: &str = "quorate-reason";

/// The messages of `google.rpc`.
static DETAILS: LazyLock<DescriptorPool> = LazyLock::new(|| {
    // A copy with the well-known types, which they import.
    let mut details = DescriptorPool::global();
    let added = details.decode_file_descriptor_set(tonic_types::pb::FILE_DESCRIPTOR_SET);
    added.expect("the descriptors of the details are valid");
    details
});

#[derive(Serialize)]
struct Error<'a> {
    code: &'static str,
    message: &'a str,
    details: Vec<Detail<'a>>,
}

#[derive(Serialize)]
struct Detail<'a> {
    r#type: &'a str,
    /// Binary protobuf in Base64, which the libraries read.
    value: String,
    /// The same for people and for clients without protobuf.
    #[serde(skip_serializing_if = "Option::is_none")]
    debug: Option<Json<DynamicMessage>>,
}

/// `http_status` replaces the one that belongs to the code.
pub(super) fn response(status: &Status, http_status: Option<StatusCode>) -> Response<Body> {
    let (code, usual) = code(status.code());
    let details = tonic_types::pb::Status::decode(status.details()).unwrap_or_default();
    let mut details: Vec<_> = details.details.iter().map(detail).collect();
    // `ErrorInfo` comes first, so that the reason has a fixed place.
    details.sort_by_key(|detail| detail.r#type != "google.rpc.ErrorInfo");
    let error = Error {
        code,
        message: status.message(),
        details,
    };
    // Without a body, clients go by the HTTP status.
    let text = serde_json::to_string(&error).map_or_else(|_| String::new(), |text| text + "\n");
    let mut response = Response::new(Body::new(text));
    let http_status = http_status.or(StatusCode::from_u16(usual).ok());
    let http_status = http_status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    *response.status_mut() = http_status;

    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, Codec::Json.content_type());
    headers.insert(CACHE_CONTROL, NO_STORE);
    if let Some(reason) = errors::own_reason(status) {
        headers.insert(REASON, HeaderValue::from_static(reason.name()));
    }
    if let Some(delay) = retry_after_of(status) {
        // Rounded up: a client that returns early is rejected again.
        let seconds = delay.as_secs() + u64::from(delay.subsec_nanos() > 0);
        headers.insert(RETRY_AFTER, seconds.into());
    }
    let (name, value) = match http_status {
        StatusCode::UNAUTHORIZED => (WWW_AUTHENTICATE, "Bearer"),
        StatusCode::METHOD_NOT_ALLOWED => (ALLOW, "POST"),
        _ => (ACCEPT_ENCODING, "identity"),
    };
    headers.insert(name, HeaderValue::from_static(value));
    response
}

fn detail(any: &Any) -> Detail<'_> {
    let name = any.type_url.rsplit('/').next().unwrap_or_default();
    let descriptor = DETAILS.get_message_by_name(name);
    let message = descriptor.and_then(|it| DynamicMessage::decode(it, &*any.value).ok());
    Detail {
        r#type: name,
        value: BASE64_NOPAD.encode(&any.value),
        debug: message.map(Json),
    }
}

/// The name and the HTTP status that the protocol gives a code.
pub fn code(code: Code) -> (&'static str, u16) {
    match code {
        Code::Cancelled => ("canceled", 499),
        Code::Ok | Code::Unknown => ("unknown", 500),
        Code::InvalidArgument => ("invalid_argument", 400),
        Code::DeadlineExceeded => ("deadline_exceeded", 504),
        Code::NotFound => ("not_found", 404),
        Code::AlreadyExists => ("already_exists", 409),
        Code::PermissionDenied => ("permission_denied", 403),
        Code::ResourceExhausted => ("resource_exhausted", 429),
        Code::FailedPrecondition => ("failed_precondition", 400),
        Code::Aborted => ("aborted", 409),
        Code::OutOfRange => ("out_of_range", 400),
        Code::Unimplemented => ("unimplemented", 501),
        Code::Internal => ("internal", 500),
        Code::Unavailable => ("unavailable", 503),
        Code::DataLoss => ("data_loss", 500),
        Code::Unauthenticated => ("unauthenticated", 401),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::time::Duration;

    use futures_util::FutureExt as _;
    use http_body_util::BodyExt as _;
    use quorate_proto::status::{ErrorReason, to_status};
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn every_reason_can_be_read_without_protobuf() {
        for reason in ErrorReason::ALL.iter().copied() {
            let delay = Some(Duration::from_millis(1250));
            let status = to_status(reason, "why", &[("field", "quantity")], delay);
            let (head, body) = response(&status, None).into_parts();
            assert!(head.status.as_u16() >= 400);
            assert_eq!(head.headers[REASON], reason.name());
            let retry_after = head.headers.get(RETRY_AFTER).map(|it| it.to_str().unwrap());
            assert_eq!(retry_after, reason.retryable().then_some("2"));

            let body = body.collect().now_or_never().unwrap().unwrap().to_bytes();
            let error: Value = serde_json::from_slice(&body).unwrap();
            assert_eq!(error["message"], "why");
            let debug = |name: &str| {
                let mut details = error["details"].as_array().unwrap().iter();
                details
                    .find(|it| it["type"] == name)
                    .map(|it| it["debug"].clone())
            };
            let info = json!({"reason": reason.name(), "domain": "quorate.v1", "metadata": {"field": "quantity"}});
            assert_eq!(debug("google.rpc.ErrorInfo"), Some(info));
            let retry = reason.retryable().then(|| json!({"retry_delay": "1.250s"}));
            assert_eq!(debug("google.rpc.RetryInfo"), retry);
        }
    }
}
