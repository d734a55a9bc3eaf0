//! The method, path and headers of a request. An error never repeats any of them, because a caller may have put an ID there.

use std::collections::BTreeSet;

use http::{
    HeaderMap, HeaderValue, Method, Request, StatusCode, Version,
    header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, TE},
};
use prost_reflect::MethodDescriptor;
use quorate_gateway_access::{admission::TIMEOUT_HEADER, errors};
use tonic::{Code, Status};

use super::METHODS;

const VERSION: &str = "connect-protocol-version";
const TIMEOUT: &str = "connect-timeout-ms";
const PATH: &str = ":path";
const GRPC: &str = "application/grpc";

/// The protocol allows ten digits.
const TIMEOUT_DIGITS_MAX: usize = 10;

/// gRPC allows eight.
const GRPC_TIMEOUT_MS_MAX: u64 = 99_999_999;

/// An extension of a request that has arrived by the Connect protocol.
#[derive(Clone, Copy)]
pub(super) struct Call {
    pub(super) method: &'static MethodDescriptor,
    pub(super) codec: Codec,
}

/// How the messages of a call are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Codec {
    Json,
    Proto,
}

/// A request that is no call.
pub(super) struct Refusal {
    pub(super) status: Status,
    /// More exact than the one that belongs to the code of `status`.
    pub(super) http_status: StatusCode,
}

/// Whether a request is a call of gRPC. Gateways have never required its content type, so `te` also counts.
pub(super) fn is_grpc<B>(request: &Request<B>) -> bool {
    let headers = request.headers();
    request.version() == Version::HTTP_2
        && match headers.get(CONTENT_TYPE) {
            Some(content_type) => content_type.as_bytes().starts_with(GRPC.as_bytes()),
            None => headers.contains_key(TE),
        }
}

/// Checks the head of a request, and changes it into that of a gRPC call.
pub(super) fn translate<B>(request: &mut Request<B>) -> Result<Call, Box<Refusal>> {
    let method = unary_method(request.uri().path())?;
    if request.method() != Method::POST {
        let message = "send this call with POST, and its message as the body";
        return Err(refusal(StatusCode::METHOD_NOT_ALLOWED, ":method", message));
    }
    // Ignoring `?quantity=1` could change a sale.
    if request.uri().query().is_some_and(|query| !query.is_empty()) {
        let message = "a call takes no parameters in its address: send all fields in the body";
        return Err(refusal(StatusCode::BAD_REQUEST, PATH, message));
    }
    let headers = request.headers_mut();
    let codec = Codec::of(headers).ok_or_else(|| {
        let message = "set the header `Content-Type: application/json` and send UTF-8, or `application/proto` for binary \
            protobuf; gRPC needs HTTP/2";
        refusal(StatusCode::UNSUPPORTED_MEDIA_TYPE, CONTENT_TYPE.as_str(), message)
    })?;
    // It is optional, so that curl needs one header less.
    if headers.get(VERSION).is_some_and(|version| version != "1") {
        let message = "only version 1 of the Connect protocol is supported";
        return Err(refusal(StatusCode::BAD_REQUEST, VERSION, message));
    }
    let is_identity = |it: &HeaderValue| it.as_bytes().eq_ignore_ascii_case(b"identity");
    if !headers.get_all(CONTENT_ENCODING).iter().all(is_identity) {
        let message =
            "compressed messages are not accepted: the only supported encoding is identity";
        return Err(refusal(
            StatusCode::NOT_IMPLEMENTED,
            CONTENT_ENCODING.as_str(),
            message,
        ));
    }
    if let Some(timeout) = headers.remove(TIMEOUT) {
        let timeout = grpc_timeout(&timeout).ok_or_else(|| {
            let message = "Connect-Timeout-Ms must be a whole number of milliseconds, such as 5000";
            refusal(StatusCode::BAD_REQUEST, TIMEOUT, message)
        })?;
        headers.insert(TIMEOUT_HEADER, timeout);
    }
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(GRPC));
    headers.remove(CONTENT_LENGTH);
    Ok(Call { method, codec })
}

/// The error for a method of the contract that this listener does not have.
pub(super) fn not_served_here() -> Status {
    let message = "this call needs a client certificate, so it is served only at the gateway's own port for terminals";
    refusal(StatusCode::NOT_IMPLEMENTED, PATH, message).status
}

impl Codec {
    pub(super) fn content_type(self) -> HeaderValue {
        HeaderValue::from_static(self.media_type())
    }

    fn media_type(self) -> &'static str {
        match self {
            Codec::Json => "application/json",
            Codec::Proto => "application/proto",
        }
    }

    fn of(headers: &HeaderMap) -> Option<Codec> {
        let content_type = headers
            .get(CONTENT_TYPE)?
            .to_str()
            .ok()?
            .to_ascii_lowercase();
        let mut parts = content_type.split(';').map(str::trim);
        let media_type = parts.next()?;
        let mut charsets = parts.filter_map(|part| part.strip_prefix("charset="));
        let is_utf8 = charsets.all(|it| matches!(it.trim_matches('"'), "utf-8" | "utf8"));
        let mut codecs = [Codec::Json, Codec::Proto].into_iter();
        codecs.find(|codec| codec.media_type() == media_type && is_utf8)
    }
}

fn unary_method(path: &str) -> Result<&'static MethodDescriptor, Box<Refusal>> {
    match super::method(path) {
        Some(method) if is_unary(method) => Ok(method),
        Some(_) => {
            let message = "this call is a stream, and HTTPS with JSON has only unary calls: use gRPC, or RecordSlips for slips";
            Err(refusal(StatusCode::NOT_IMPLEMENTED, PATH, message))
        }
        None => Err(refusal(StatusCode::NOT_FOUND, PATH, &advice(path))),
    }
}

fn is_unary(method: &MethodDescriptor) -> bool {
    !method.is_client_streaming() && !method.is_server_streaming()
}

/// What a caller with an unknown path may have meant. It is cheap, because anybody can ask for it.
fn advice(path: &str) -> String {
    if path.starts_with("/quorate.admin.") {
        return "the calls of operators are served only as gRPC".to_owned();
    }
    let unary = || METHODS.iter().filter(|(_, method)| is_unary(method));
    let last = path.trim_end_matches('/').rsplit(['/', '.']).next();
    let last = last.unwrap_or_default();
    if let Some((meant, _)) = unary().find(|(_, it)| it.name().eq_ignore_ascii_case(last)) {
        return format!("there is no such call: did you mean {meant}?");
    }
    let service = path.rsplit_once('/').map_or("", |(service, _)| service);
    let siblings = unary().filter(|(it, _)| it.rsplit_once('/').is_some_and(|it| it.0 == service));
    let siblings: Vec<_> = siblings.map(|(_, method)| method.name()).collect();
    if !siblings.is_empty() {
        return format!(
            "this service has no such call; it has {}",
            siblings.join(", ")
        );
    }
    let services: BTreeSet<_> = unary().map(|(_, it)| it.parent_service().name()).collect();
    format!(
        "there is no such call: a path has the form /quorate.v1.SERVICE/METHOD, and the services are {}",
        Vec::from_iter(services).join(", ")
    )
}

fn grpc_timeout(timeout: &HeaderValue) -> Option<HeaderValue> {
    let digits = timeout.to_str().ok()?;
    if digits.len() > TIMEOUT_DIGITS_MAX || !digits.bytes().all(|it| it.is_ascii_digit()) {
        return None;
    }
    let time_ms = digits.parse::<u64>().ok()?.min(GRPC_TIMEOUT_MS_MAX);
    HeaderValue::try_from(format!("{time_ms}m")).ok()
}

/// Every refusal has a reason, because a terminal takes an error without one for a lost answer.
fn refusal(http_status: StatusCode, field: &str, message: &str) -> Box<Refusal> {
    let mut status = errors::invalid(field, message.to_owned());
    // Clients of the protocol expect this code.
    if matches!(
        http_status,
        StatusCode::NOT_FOUND | StatusCode::NOT_IMPLEMENTED
    ) {
        status = Status::with_details(
            Code::Unimplemented,
            message,
            status.details().to_vec().into(),
        );
    }
    Box::new(Refusal {
        status,
        http_status,
    })
}
