//! Lets a terminal call the front with HTTPS and JSON. The gateway's own code translates, so the errors are those of production.

use std::{
    convert::Infallible,
    task::{Context, Poll},
};

use futures_util::{FutureExt as _, future::BoxFuture};
use http::{Request, Response, header};
use tonic::{body::Body, codegen::Service};

use super::relay::Relay;

/// The relay for gRPC and for JSON. It sees only gRPC, so both get the same faults and the same judgement.
#[derive(Clone)]
pub(super) struct WithJson(pub(super) Relay);

impl Service<Request<Body>> for WithJson {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.0.poll_ready(cx)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        // The relay passes the headers on by HTTP/2, where these belong to another connection.
        for name in [header::HOST, header::EXPECT] {
            request.headers_mut().remove(name);
        }
        let answered = quorate_gateway::connect_answer(self.0.clone(), request);
        answered.map(Ok).boxed()
    }
}
