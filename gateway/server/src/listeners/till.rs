//! A till in a browser: its page, and the services of terminals as gRPC-web and by the [Connect protocol](super::connect).
//!
//! It has a listener of its own, so that the page for everybody and the tills never share an origin. Operators' calls are not
//! served here. National IDs travel over this connection: without TLS, it must not leave the machine.

mod files;
pub(super) mod languages;
pub(super) mod look;

use std::sync::Arc;

use futures_util::FutureExt as _;
use http::{HeaderMap, Request, header::CONTENT_TYPE};
use quorate_gateway_access::{
    admission::{ClientAddress, ErrorBodies},
    errors,
    readiness::NotReady,
};
use quorate_gateway_api::service::Shared;
use quorate_gateway_http::{
    http1::{self, Handler, Handshake, Incoming, TimeShare},
    languages::Languages,
    unbuffered, web,
};
use quorate_link::{Shares, proxies::Listener};
use quorate_proto::status::ErrorReason;
use tonic::{Status, body::Body};
use tonic_web::GrpcWebLayer;
use tower::{Layer as _, Service as _};

use self::files::Files;
use super::{connect, routes};
use crate::limits;

/// Serves until `shutdown`, then finishes the requests in progress.
pub(crate) async fn serve(
    shared: Arc<Shared>,
    languages: &Languages,
    listener: Listener,
    handshake: Option<Handshake>,
    shutdown: impl Future<Output = ()>,
) {
    let env = shared.env().clone();
    let gate = routes::gate(&shared);
    let routes = routes::terminal_routes(shared.clone()).prepare();
    let connect = connect::guard(&gate, &ErrorBodies::new(env.clone()), routes.clone());
    let calls = GrpcWebLayer::new().layer(gate.guard(routes));
    let files = Arc::new(Files::new(languages));
    let share = Arc::new(TimeShare::new(env.clone()));
    let route = move |client, mut request: Request<Incoming>| {
        if is_call(request.headers()) {
            request.extensions_mut().insert(ClientAddress(client));
            let mut calls = calls.clone();
            let answered = async move { calls.call(request.map(Body::new)).await };
            return answered
                .map(|answer| unbuffered(answer.unwrap_or_else(|never| match never {})))
                .boxed();
        }
        // Pages of other sites cannot send its content types either.
        if request.uri().path().starts_with("/quorate.") {
            request.extensions_mut().insert(ClientAddress(client));
            let answered = connect.clone().call(request.map(Body::new));
            return answered
                .map(|answer| answer.unwrap_or_else(|never| match never {}))
                .boxed();
        }
        let (share, files, shared) = (share.clone(), files.clone(), shared.clone());
        let respond = move || {
            let map = shared.shards.directory.view();
            let program = map.as_ref().and_then(|map| map.view().default_program());
            let answer = files.answer(request.uri().path(), request.headers(), program);
            web::respond(answer).map(Body::new)
        };
        async move { share.run(client, respond).await }.boxed()
    };
    let handler: Handler<Body> = Arc::new(move |client, request| {
        // A till has one address. Only a new connection lets its load balancer choose another gateway.
        let cannot_sell = gate
            .readiness
            .state()
            .or_else(NotReady::unless_it_sells)
            .is_err();
        let answered = route(client, request);
        answered
            .map(move |it| http1::closing_if(cannot_sell || found_no_shard(it.headers()), it))
            .boxed()
    });
    let of_terminals = gate.admission.connections.clone();
    let options = http1::Options {
        connections: Shares::with_overflow(limits::TILLS_CONNECTIONS_MAX, of_terminals),
        idle_max: limits::TERMINAL_IDLE_MAX,
        handshake,
        intake: Some(gate.admission.intake.clone()),
    };
    http1::serve(handler, listener, options, env, shutdown).await;
}

/// Whether this is the answer to a call that the shard has not answered. The fault may be this gateway's.
fn found_no_shard(headers: &HeaderMap) -> bool {
    let reason = Status::from_header_map(headers).and_then(|it| errors::own_reason(&it));
    matches!(
        reason,
        Some(ErrorReason::ShardUnavailable | ErrorReason::OutcomeUnknown)
    )
}

/// Pages of other sites cannot send this type without asking first, and they are never allowed to.
fn is_call(headers: &HeaderMap) -> bool {
    let content_type = headers.get(CONTENT_TYPE);
    content_type.is_some_and(|it| it.as_bytes().starts_with(b"application/grpc-web"))
}
