//! HTTPS and JSON: the unary calls of `quorate.v1` by the [Connect protocol](https://connectrpc.com/docs/protocol).
//!
//! A call is translated to gRPC by the descriptors of the contract, so this module knows no service. The translation has two halves, with
//! the guard between them, so that a message is decoded only after its call was admitted:
//!
//! 1. [`Front`] reads the headers, and turns errors into JSON.
//! 2. The guard authenticates and admits the call, as it does for gRPC.
//! 3. [`Messages`] translates the request and the answer.
//!
//! Calls of gRPC pass through both halves unchanged.

mod error;
mod head;
pub(crate) mod json;

use std::{
    collections::BTreeMap,
    convert::Infallible,
    sync::LazyLock,
    task::{Context, Poll},
};

use bytes::{BufMut as _, Bytes, BytesMut};
use futures_util::{
    FutureExt as _,
    future::{BoxFuture, Either},
};
use http::{
    HeaderValue, Request, Response,
    header::{CACHE_CONTROL, CONTENT_TYPE},
};
use http_body_util::{BodyExt as _, Full};
use prost::Message as _;
use prost_reflect::{DescriptorPool, DynamicMessage, MethodDescriptor};
use quorate_gateway_access::{
    admission::{self, ErrorBodies, Gate, Guard, Malformed},
    errors,
};
use quorate_proto::{FILE_DESCRIPTOR_SET, status::ErrorReason};
use tonic::{Code, Status, body::Body, service::Routes};
use tower::Service;

pub use self::error::code;
use self::head::{Call, Codec};
use crate::limits;

const PACKAGE: &str = "quorate.v1";

/// Before each message of gRPC: whether it is compressed, and its length.
const PREFIX_BYTES: usize = 5;

/// Answers concern one person or one site, and no cache may keep them.
const NO_STORE: HeaderValue = HeaderValue::from_static("no-store");

/// The methods of [`PACKAGE`] by their paths, streams included.
static METHODS: LazyLock<BTreeMap<String, MethodDescriptor>> = LazyLock::new(|| {
    let contract = DescriptorPool::decode(FILE_DESCRIPTOR_SET);
    let contract = contract.expect("the descriptors of the contract are valid");
    let mut methods = BTreeMap::new();
    for service in contract.services() {
        if service.package_name() == PACKAGE {
            let path = |it: &MethodDescriptor| format!("/{}/{}", service.full_name(), it.name());
            methods.extend(service.methods().map(|method| (path(&method), method)));
        }
    }
    methods
});

type Answer = Result<Response<Body>, Infallible>;

/// Puts the guard in front of services, for gRPC and for Connect.
pub(super) fn guard(gate: &Gate, error_bodies: &ErrorBodies, routes: Routes) -> Front {
    // Otherwise the first caller would wait for this.
    LazyLock::force(&METHODS);
    Front {
        guard: gate.guard(Messages(routes)),
        error_bodies: error_bodies.clone(),
    }
}

/// Answers a call of gRPC or of Connect by a gRPC service that is always ready. No guard is involved: this is for the sandbox.
pub async fn answer_unguarded(
    mut service: impl Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
    mut request: Request<Body>,
) -> Response<Body> {
    if head::is_grpc(&request) {
        let Ok(response) = service.call(request).await;
        return response;
    }
    match head::translate(&mut request) {
        Ok(call) => {
            let answer = translate(service, call, request).await;
            answer.unwrap_or_else(|status| error::response(&status, None))
        }
        Err(refusal) => error::response(&refusal.status, Some(refusal.http_status)),
    }
}

/// The method at a path such as `/quorate.v1.Ration/Record`.
pub(crate) fn method(path: &str) -> Option<&'static MethodDescriptor> {
    METHODS.get(path)
}

/// The half before the guard.
#[derive(Clone)]
pub(super) struct Front {
    guard: Guard<Messages>,
    error_bodies: ErrorBodies,
}

impl Service<Request<Body>> for Front {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Answer>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.guard.poll_ready(cx)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        if head::is_grpc(&request) {
            return self.guard.call(request);
        }
        let refused_with = match head::translate(&mut request) {
            Ok(call) => {
                request.extensions_mut().insert(call);
                None
            }
            Err(refusal) => {
                request.extensions_mut().insert(Malformed(refusal.status));
                Some(refusal.http_status)
            }
        };
        let rejectable = self.error_bodies.prepare(&mut request);
        let answered = self.guard.call(request);
        async move {
            let response = answered.await?;
            let Some(status) = Status::from_header_map(response.headers()) else {
                return Ok(response);
            };
            drop(response);
            let error = error::response(&status, refused_with);
            Ok(rejectable.reject(error).await)
        }
        .boxed()
    }
}

/// The half behind the guard. It leaves errors in the form of gRPC, in which the guard counts them.
#[derive(Clone)]
struct Messages(Routes);

impl Service<Request<Body>> for Messages {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<<Routes as Service<Request<Body>>>::Future, BoxFuture<'static, Answer>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Service::<Request<Body>>::poll_ready(&mut self.0, cx)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let Some(call) = request.extensions_mut().remove::<Call>() else {
            return Either::Left(self.0.call(request));
        };
        let answered = translate(self.0.clone(), call, request);
        let answered = answered.map(|answer| Ok(answer.unwrap_or_else(Status::into_http)));
        Either::Right(answered.boxed())
    }
}

async fn translate(
    mut routes: impl Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
    call: Call,
    request: Request<Body>,
) -> Result<Response<Body>, Status> {
    let (head, body) = request.into_parts();
    let message = to_grpc(call, &admission::collect_message(body).await?)?;
    let request = Request::from_parts(head, Body::new(Full::new(message)));
    let Ok(response) = routes.call(request).await;
    let answer = from_grpc(call, only_message(response).await?)?;
    let mut response = Response::new(Body::new(Full::new(answer)));
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, call.codec.content_type());
    headers.insert(CACHE_CONTROL, NO_STORE);
    Ok(response)
}

/// The body of a request as that of a gRPC call.
fn to_grpc(call: Call, body: &[u8]) -> Result<Bytes, Status> {
    if body.len() > limits::TERMINAL_MESSAGE_BYTES_MAX {
        return Err(errors::message_too_large());
    }
    let input = call.method.input();
    let message = match call.codec {
        Codec::Json => json::read(&input, body)?,
        // The service would report this as an error of its own, which a terminal must take for an unknown outcome.
        Codec::Proto => DynamicMessage::decode(input.clone(), body).map_err(|_| {
            let name = input.full_name();
            let message = format!("the body is no {name} in binary protobuf; nothing was done");
            errors::invalid(json::WHOLE_BODY, message)
        })?,
    };
    let bytes = message.encoded_len();
    let length = u32::try_from(bytes).map_err(|_| errors::message_too_large())?;
    let mut framed = BytesMut::with_capacity(PREFIX_BYTES + bytes);
    framed.put_u8(0);
    framed.put_u32(length);
    message.encode(&mut framed).expect("the buffer grows");
    Ok(framed.freeze())
}

/// The message in the answer to a unary gRPC call, or its error.
async fn only_message(response: Response<Body>) -> Result<Bytes, Status> {
    let failure = |headers| Status::from_header_map(headers).filter(|it| it.code() != Code::Ok);
    let (head, body) = response.into_parts();
    if let Some(status) = failure(&head.headers) {
        return Err(match status.code() {
            // The router's, which has no message.
            Code::Unimplemented => head::not_served_here(),
            _ => status,
        });
    }
    let collected = body.collect().await?;
    if let Some(status) = collected.trailers().and_then(failure) {
        return Err(status);
    }
    let mut framed = collected.to_bytes();
    if framed.len() < PREFIX_BYTES {
        return Err(untranslatable());
    }
    Ok(framed.split_off(PREFIX_BYTES))
}

fn from_grpc(call: Call, answer: Bytes) -> Result<Bytes, Status> {
    if call.codec == Codec::Proto {
        return Ok(answer);
    }
    let answer = DynamicMessage::decode(call.method.output(), answer);
    let text = answer.ok().and_then(|answer| json::write(&answer).ok());
    text.map(Bytes::from).ok_or_else(untranslatable)
}

fn untranslatable() -> Status {
    let message = "the call was carried out, but its answer cannot be translated";
    errors::plain(ErrorReason::Internal, message)
}
