//! The gateway's metrics, in the OpenMetrics text format over plain HTTP/1.1 at `GET /metrics`, and `GET /ready` for load
//! balancers that cannot call gRPC's health service.
//!
//! Invariant: no name, label or value identifies a citizen, a site or a device. The listener has no TLS and no
//! authentication: it is off by default, and meant for the local machine or an operator's network.

use std::{collections::VecDeque, convert::Infallible, fmt, future::ready, sync::Arc};

use http::{HeaderValue, Method, Request, Response, StatusCode, header::CONTENT_TYPE};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use prometheus_client::{
    encoding::text::encode,
    metrics::{counter::Counter, gauge::Gauge},
    registry::Registry,
};
use quorate_link::{CertificateMetrics, CertificateState, Certificates, Env, TaskHandle};
use tokio::net::{TcpListener, TcpStream};

use crate::{
    limits,
    readiness::{Readiness, State},
};

/// The metrics of a gateway that has just started, from which `docs/reference/metrics.md` is generated.
#[must_use]
pub fn metric_registry() -> Registry {
    Metrics::new().registry
}

/// The metrics of one gateway.
pub(crate) struct Metrics {
    registry: Registry,
    /// Look-ups that were refused because the device had used up its budget.
    pub(crate) lookups_refused: Counter,
    /// Whether changed files of keys cannot be used.
    pub(crate) key_files_refused: Gauge,
    certificate: CertificateMetrics,
}

impl Metrics {
    pub(crate) fn new() -> Metrics {
        let lookups_refused: Counter = Counter::default();
        let mut registry = Registry::with_prefix("quorate_gateway");
        registry.register(
            "lookups_refused",
            "Look-ups of people that were refused, because the device had made too many without selling",
            lookups_refused.clone(),
        );
        let key_files_refused = Gauge::default();
        registry.register(
            "key_files_refused",
            "1 if changed files with keys or peppers cannot be used",
            key_files_refused.clone(),
        );
        quorate_link::log::register(&mut registry);
        Metrics {
            certificate: CertificateMetrics::register(&mut registry),
            registry,
            lookups_refused,
            key_files_refused,
        }
    }

    fn text(&self, certificate: &CertificateState) -> Result<String, fmt::Error> {
        self.certificate.set(certificate);
        let mut text = String::new();
        encode(&mut text, &self.registry)?;
        Ok(text)
    }
}

/// Serves until the task is aborted. A new connection is always accepted, so idle clients cannot keep a probe waiting.
pub(crate) async fn serve(
    metrics: Arc<Metrics>,
    certificates: Arc<Certificates>,
    readiness: Arc<Readiness>,
    listener: TcpListener,
    env: Env,
) {
    let mut connections: VecDeque<TaskHandle> = VecDeque::new();
    loop {
        let socket = match listener.accept().await {
            Ok((socket, _)) => socket,
            Err(error) => {
                tracing::warn!(%error, "cannot accept a metrics connection");
                env.sleep(limits::PUBLIC_ACCEPT_PAUSE).await;
                continue;
            }
        };
        let (metrics, certificates) = (metrics.clone(), certificates.clone());
        let (readiness, timer) = (readiness.clone(), env.clone());
        if connections.len() >= limits::METRICS_CONNECTIONS_MAX
            && let Some(oldest) = connections.pop_front()
        {
            oldest.abort();
        }
        connections.push_back(env.spawn("metrics-connection", async move {
            let served = serve_connection(metrics, certificates, readiness, socket);
            // Collectors poll rarely and can reconnect.
            let _ = timer
                .timeout(limits::METRICS_CONNECTION_TIME_MAX, served)
                .await;
        }));
    }
}

async fn serve_connection(
    metrics: Arc<Metrics>,
    certificates: Arc<Certificates>,
    readiness: Arc<Readiness>,
    socket: TcpStream,
) {
    let service = service_fn(move |request: Request<Incoming>| {
        let text = || metrics.text(&certificates.state());
        ready(Ok::<_, Infallible>(respond(
            text,
            readiness.state(),
            &request,
        )))
    });
    let connection = http1::Builder::new()
        .keep_alive(false)
        .serve_connection(TokioIo::new(socket), service);
    if let Err(error) = connection.await {
        tracing::debug!(%error, "a metrics connection failed");
    }
}

fn respond(
    metrics: impl FnOnce() -> Result<String, fmt::Error>,
    readiness: State,
    request: &Request<Incoming>,
) -> Response<String> {
    let answer = |status, text: String| {
        let mut response = Response::new(text);
        *response.status_mut() = status;
        response
    };
    match (request.method(), request.uri().path()) {
        (&Method::GET | &Method::HEAD, "/metrics") => match metrics() {
            Ok(text) => {
                let mut response = answer(StatusCode::OK, text);
                let format = "application/openmetrics-text; version=1.0.0; charset=utf-8";
                let format = HeaderValue::from_static(format);
                response.headers_mut().insert(CONTENT_TYPE, format);
                response
            }
            Err(error) => answer(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()),
        },
        // HAProxy probes with OPTIONS by default.
        (&Method::GET | &Method::HEAD | &Method::OPTIONS, "/ready") => match readiness {
            Ok(()) => answer(StatusCode::OK, "ready\n".to_owned()),
            Err(why) => answer(
                StatusCode::SERVICE_UNAVAILABLE,
                format!("not ready: {why}\n"),
            ),
        },
        (_, "/metrics" | "/ready") => {
            answer(StatusCode::METHOD_NOT_ALLOWED, "use GET\n".to_owned())
        }
        _ => answer(
            StatusCode::NOT_FOUND,
            "metrics are at /metrics\n".to_owned(),
        ),
    }
}
