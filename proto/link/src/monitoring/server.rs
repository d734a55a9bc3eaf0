//! Serves `/metrics`, `/live` and `/ready` over plain HTTP/1.1.
//!
//! There is no TLS and no authentication: the listener is off by default, and meant for the local machine or an operator's
//! network. Requests change nothing. The server has its own thread, so it answers while a hung disk blocks all others.
//!
//! Some load balancers begin their probes with a header of the PROXY protocol. No answer depends on the client's address, so such a
//! header is skipped, whoever sends it.

use std::{
    collections::VecDeque,
    convert::Infallible,
    future::{poll_fn, ready},
    io,
    pin::pin,
    sync::Arc,
    task::Poll,
};

use futures_util::{FutureExt as _, StreamExt as _, future::select, stream};
use http::{
    HeaderMap, HeaderValue, Method, Request, Response, StatusCode,
    header::{ACCEPT, CONTENT_TYPE},
};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use tokio::{
    io::AsyncReadExt as _,
    net::{TcpListener, TcpStream},
    runtime::Builder,
    sync::oneshot,
};

use super::{Page, workers::WorkerWatch};
use crate::{
    env::{BoxFuture, Env},
    limits,
    proxies::header,
};

const OPENMETRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
const PROMETHEUS_TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";

/// A node or a gateway. No method may wait for a disk or for the network.
pub trait Monitored: Send + Sync + 'static {
    /// Its metrics now.
    fn metrics(&self) -> Page;

    /// Whether it is ready.
    ///
    /// # Errors
    /// Why it is not.
    fn readiness(&self) -> Result<(), String>;
}

/// Serves until it is dropped.
#[derive(Debug)]
pub struct Server {
    _stop: oneshot::Sender<()>,
}

/// A process, with the metrics that the server measures itself.
struct Watched {
    process: Arc<dyn Monitored>,
    workers: Arc<WorkerWatch>,
    env: Env,
}

impl Monitored for Watched {
    fn metrics(&self) -> Page {
        let mut page = self.process.metrics();
        self.workers.add_to(&mut page, self.env.monotonic());
        page
    }

    fn readiness(&self) -> Result<(), String> {
        self.process.readiness()
    }
}

impl Server {
    /// Starts the server's thread, and a task that measures how long the workers of the current runtime are blocked.
    ///
    /// # Errors
    /// The thread cannot be created.
    pub fn start(
        listener: TcpListener,
        process: Arc<dyn Monitored>,
        env: &Env,
    ) -> io::Result<Self> {
        let (listener, timer) = (listener.into_std()?, env.clone());
        let (stop, stopped) = oneshot::channel();
        let stopped = stopped.shared();
        let watch_stopped = stopped.clone();
        let workers = Arc::new(WorkerWatch::new());
        let process = Watched {
            process,
            workers: workers.clone(),
            env: env.clone(),
        };
        let run = move || {
            let runtime = Builder::new_current_thread().enable_all().build()?;
            runtime.block_on(async {
                let listener = TcpListener::from_std(listener)?;
                select(stopped, pin!(serve(&listener, &process, &timer))).await;
                io::Result::Ok(())
            })
        };
        env.spawn_blocking("monitoring", async move {
            if let Err(error) = run() {
                tracing::error!(%error, "cannot serve metrics and probes");
            }
        })?;
        let timer = env.clone();
        drop(env.spawn("worker watch", async move {
            select(watch_stopped, pin!(workers.run(&timer))).await;
        }));
        Ok(Self { _stop: stop })
    }
}

/// Never returns. A new connection is always accepted, so idle clients cannot keep a probe waiting.
async fn serve(listener: &TcpListener, process: &dyn Monitored, env: &Env) {
    let mut sockets = pin!(stream::repeat(()).then(|()| accept(listener, env)));
    let mut connections: VecDeque<BoxFuture<'_, ()>> = VecDeque::new();
    poll_fn(|cx| {
        while let Poll::Ready(Some(socket)) = sockets.poll_next_unpin(cx) {
            if connections.len() >= limits::METRICS_CONNECTIONS_MAX {
                connections.pop_front();
            }
            let served = serve_connection(socket, process);
            let served = env.timeout(limits::METRICS_CONNECTION_TIME_MAX, served);
            connections.push_back(served.map(drop).boxed());
        }
        connections.retain_mut(|connection| connection.poll_unpin(cx).is_pending());
        Poll::Pending
    })
    .await
}

async fn accept(listener: &TcpListener, env: &Env) -> TcpStream {
    loop {
        match listener.accept().await {
            Ok((socket, _)) => return socket,
            Err(error) => tracing::warn!(%error, "cannot accept a metrics connection"),
        }
        env.sleep(limits::METRICS_ACCEPT_PAUSE).await;
    }
}

async fn serve_connection(mut socket: TcpStream, process: &dyn Monitored) {
    let (mut reader, writer) = socket.split();
    let start = match header::skip(&mut reader).await {
        Ok(start) => start,
        Err(error) => return tracing::debug!(%error, "a metrics connection failed"),
    };
    let socket = tokio::io::join(start.as_slice().chain(reader), writer);
    let service = service_fn(|request| ready(Ok::<_, Infallible>(respond(&request, process))));
    let connection = http1::Builder::new()
        .keep_alive(false)
        .serve_connection(TokioIo::new(socket), service);
    if let Err(error) = connection.await {
        tracing::debug!(%error, "a metrics connection failed");
    }
}

fn respond(request: &Request<Incoming>, process: &dyn Monitored) -> Response<String> {
    let plain = |status, text: &str| {
        let mut response = Response::new(format!("{text}\n"));
        *response.status_mut() = status;
        response
    };
    let reads = matches!(*request.method(), Method::GET | Method::HEAD);
    // HAProxy probes with OPTIONS by default.
    let probes = reads || request.method() == Method::OPTIONS;
    match request.uri().path() {
        "/metrics" if reads => metrics(&process.metrics(), request.headers()),
        "/live" if probes => plain(StatusCode::OK, "live"),
        "/ready" if probes => match process.readiness() {
            Ok(()) => plain(StatusCode::OK, "ready"),
            Err(why) => plain(
                StatusCode::SERVICE_UNAVAILABLE,
                &format!("not ready: {why}"),
            ),
        },
        "/metrics" | "/live" | "/ready" => plain(StatusCode::METHOD_NOT_ALLOWED, "use GET"),
        _ => plain(
            StatusCode::NOT_FOUND,
            "metrics are at /metrics, probes at /live and /ready",
        ),
    }
}

/// OpenMetrics, unless the client asks only for the older format.
fn metrics(page: &Page, headers: &HeaderMap) -> Response<String> {
    let accepted = headers.get(ACCEPT).and_then(|it| it.to_str().ok());
    if accepted.is_some_and(|it| it.contains("text/plain") && !it.contains("openmetrics")) {
        typed(PROMETHEUS_TEXT, page.prometheus_text())
    } else {
        typed(OPENMETRICS, page.openmetrics())
    }
}

fn typed(content_type: &'static str, body: String) -> Response<String> {
    let mut response = Response::new(body);
    let content_type = HeaderValue::from_static(content_type);
    response.headers_mut().insert(CONTENT_TYPE, content_type);
    response
}
