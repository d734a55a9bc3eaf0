//! Asks a gateway how it is. That is the cheapest call: it needs no session, permit or node.

use std::future::poll_fn;

use bytes::Bytes;
use http::{Request, header::CONTENT_TYPE};
use http_body_util::{BodyExt as _, Full, Limited};
use quorate_proto::reach::{HAS_MAJORITY_HEADER, NEEDS_MAJORITY_HEADER, NODES_REACHED_HEADER};
use tonic::{body::Body, codegen::Service as _, transport::Channel};

/// The body of an answer: gRPC's prefix, and `HealthCheckResponse { status: NOT_SERVING }`.
const NOT_SERVING: [u8; 7] = [0, 0, 0, 0, 2, 8, 2];

/// What a gateway says about itself. The better of two is the greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Health {
    /// Whether it reaches a majority of the nodes.
    pub(crate) has_majority: bool,
    /// `None` if a busy gateway has rejected the question.
    pub(crate) nodes_reached: Option<u32>,
    /// False only if it says so. A busy gateway may reject the question.
    pub(crate) is_ready: bool,
}

/// `None`: the connection has failed.
pub(crate) async fn check(mut channel: Channel) -> Option<Health> {
    let empty_message = Bytes::from_static(&[0; 5]);
    let request = Request::post("/grpc.health.v1.Health/Check")
        .header(CONTENT_TYPE, "application/grpc")
        .header(NEEDS_MAJORITY_HEADER, "true")
        .body(Body::new(Full::new(empty_message)))
        .expect("the request is valid");
    poll_fn(|context| channel.poll_ready(context)).await.ok()?;
    let (head, body) = channel.call(request).await.ok()?.into_parts();
    let body = Limited::new(body, NOT_SERVING.len()).collect().await;
    let is_ready = !body.is_ok_and(|it| it.to_bytes() == NOT_SERVING[..]);
    let header = |name| head.headers.get(name)?.to_str().ok();
    let nodes_reached = header(NODES_REACHED_HEADER).and_then(|it| it.parse().ok());
    Some(Health {
        has_majority: header(HAS_MAJORITY_HEADER).map_or(is_ready, |it| it == "true"),
        nodes_reached,
        is_ready,
    })
}
