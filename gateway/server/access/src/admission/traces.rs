//! The span of a terminal's call, from its headers to its answer.

use http::{Request, Response};
use quorate_link::trace::{Span, TraceParent, Tracer, Value};
use quorate_proto::status::{ErrorReason, reason_of};
use tonic::{Code, Status};

use crate::methods;

/// Begins the span of a call, if it is sampled. An invalid `traceparent` counts as none.
pub(super) fn begin<B>(tracer: &Tracer, request: &Request<B>) -> Span {
    let Some((path, _)) = methods::BY_PATH.get_key_value(request.uri().path()) else {
        return Span::default();
    };
    let parent = request.headers().get(TraceParent::HEADER);
    let parent = parent.and_then(|parent| parent.to_str().ok()?.parse().ok());
    tracer.sample(path.trim_start_matches('/'), parent)
}

/// Ends it with the call's status. An error has that in the headers.
pub(super) fn end<B>(mut span: Span, response: &Response<B>) {
    if !span.is_sampled() {
        return;
    }
    let status = Status::from_header_map(response.headers());
    let code = status.as_ref().map_or(Code::Ok, Status::code);
    span.set("rpc.system", Value::Text("grpc"));
    span.set("rpc.grpc.status_code", Value::Number(code as u64));
    if let Some(status) = status.filter(|_| code != Code::Ok) {
        span.fail(reason_of(&status).map_or(code.description(), ErrorReason::name));
    }
}
