//! The connections of the terminals' listener that speak HTTP/1.1, and so only the [Connect protocol](super::connect).
//!
//! tonic could serve them, but would keep 400 KiB of unfinished headers for each.

use std::{convert::Infallible, sync::Arc};

use futures_util::FutureExt as _;
use http::{Request, Response};
use quorate_gateway_access::readiness::Readiness;
use quorate_gateway_http::http1::{self, Incoming};
use quorate_link::{Env, TlsStream};
use tokio::sync::watch;
use tonic::{body::Body, transport::server::Connected as _};
use tower::Service;

use crate::limits;

/// Serves each connection in a task of its own.
pub(super) struct Http1Clients<S> {
    service: S,
    readiness: Arc<Readiness>,
    /// Each connection has a receiver.
    stop: watch::Sender<bool>,
    env: Env,
}

impl<S> Http1Clients<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>
        + Clone
        + Send
        + 'static,
    S::Future: Send,
{
    pub(super) fn new(service: S, readiness: Arc<Readiness>, env: Env) -> Self {
        let stop = watch::Sender::new(false);
        Self {
            service,
            readiness,
            stop,
            env,
        }
    }

    /// Serves a connection until it is idle for too long, is as old as those of HTTP/2 get, or [`Self::drain`] is called.
    pub(super) fn serve(&self, connection: TlsStream) {
        let (service, peer) = (self.service.clone(), connection.connect_info());
        let (address, readiness) = (peer.address(), self.readiness.clone());
        let idle_max = if peer.is_reverse_proxy() {
            limits::PROXY_IDLE_MAX
        } else {
            limits::TERMINAL_IDLE_MAX
        };
        let (clock, mean) = (self.env.clone(), limits::CONNECTION_AGE_MEAN);
        let old_at = clock.monotonic() + mean * 5 / 6 + clock.random_up_to(mean / 3);
        let answer = move |mut request: Request<Incoming>| {
            request.extensions_mut().insert(peer.clone());
            // An answer announces the end. Closing an old connection while it is idle could fail a request that is on its way.
            let closes = readiness.stays_unready() || clock.monotonic() >= old_at;
            let answered = service.clone().call(request.map(Body::new));
            answered
                .map(|it| it.unwrap_or_else(|never| match never {}))
                .map(move |it| http1::closing_if(closes, it))
                .boxed()
        };
        let (mut stopping, env) = (self.stop.subscribe(), self.env.clone());
        drop(self.env.spawn("http1-connection", async move {
            let stopped = stopping.wait_for(|stop| *stop).map(drop);
            let (reader, writer) = tokio::io::split(connection);
            let served = http1::serve_requests(reader, writer, answer, idle_max, env, stopped);
            if let Err(error) = served.await {
                tracing::debug!(?address, %error, "connection ended");
            }
        }));
    }

    /// Closes all connections, and returns when the calls in progress are finished.
    pub(super) async fn drain(&self) {
        self.stop.send_replace(true);
        self.stop.closed().await;
    }
}
