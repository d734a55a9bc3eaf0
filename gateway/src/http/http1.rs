//! A listener for browsers: HTTP/1.1 for the public, tills and consoles. It has no TLS, unless the caller adds a [`Handshake`].
//!
//! The number of connections is bounded, and the last ones are shared by address. A client that sends its request or reads
//! its answer too slowly is disconnected. When the gateway stops, requests in progress have [`limits::DRAIN_TIMEOUT`] to
//! finish.

mod peer;
mod raw_targets;
mod time_share;
mod write_timeout;

use std::{
    convert::Infallible, error::Error, future::Future, io, net::IpAddr, pin::pin, sync::Arc,
};

use bytes::Bytes;
use futures_util::{
    FutureExt as _,
    future::{BoxFuture, Either, ready, select},
};
use http::{
    HeaderValue, Request, Response, StatusCode,
    header::{CONNECTION, RETRY_AFTER},
};
use hyper::{body::Body, server::conn::http1, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use quorate_link::{Env, Shares, limits::HANDSHAKE_TIMEOUT, proxies::Listener};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    sync::{Semaphore, watch},
};

pub(crate) use hyper::body::Incoming;
pub(crate) use time_share::TimeShare;

use crate::limits;
use peer::Peer;
use raw_targets::EscapedTargets;
use write_timeout::WriteTimeout;

/// What answers a client's requests.
pub(crate) type Handler<B> =
    Arc<dyn Fn(IpAddr, Request<Incoming>) -> BoxFuture<'static, Response<B>> + Send + Sync>;

/// The two halves of an encrypted connection.
pub type Halves = (
    Box<dyn AsyncRead + Send + Unpin>,
    Box<dyn AsyncWrite + Send + Unpin>,
);

/// Begins TLS on a new connection.
pub type Handshake = Arc<dyn Fn(TcpStream) -> BoxFuture<'static, io::Result<Halves>> + Send + Sync>;

/// Serves until `shutdown`, then drains.
pub(crate) async fn serve<B>(
    handler: Handler<B>,
    listener: Listener,
    connections_max: usize,
    env: Env,
    shutdown: impl Future<Output = ()>,
) where
    B: Body<Data = Bytes> + Default + Send + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    serve_with(handler, listener, None, connections_max, env, shutdown).await;
}

/// As [`serve`], with TLS if there is a `handshake`.
pub(crate) async fn serve_with<B>(
    handler: Handler<B>,
    listener: Listener,
    handshake: Option<Handshake>,
    connections_max: usize,
    env: Env,
    shutdown: impl Future<Output = ()>,
) where
    B: Body<Data = Bytes> + Default + Send + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    let connections = Arc::new(Semaphore::new(connections_max));
    let (stop, stopping) = watch::channel(());
    {
        let accepting = accept_loop(
            handler,
            listener,
            handshake,
            connections.clone(),
            &env,
            stopping,
        );
        match select(pin!(shutdown), pin!(accepting)).await {
            Either::Left(((), _)) => {}
            Either::Right((never, _)) => match never {},
        }
    }
    drop(stop);
    let all = u32::try_from(connections_max).unwrap_or(u32::MAX);
    let drained = env
        .timeout(limits::DRAIN_TIMEOUT, connections.acquire_many(all))
        .await;
    if drained.is_err() {
        tracing::info!("connections of browsers were still open when the gateway stopped");
    }
}

async fn accept_loop<B>(
    handler: Handler<B>,
    mut listener: Listener,
    handshake: Option<Handshake>,
    connections: Arc<Semaphore>,
    env: &Env,
    stopping: watch::Receiver<()>,
) -> Infallible
where
    B: Body<Data = Bytes> + Default + Send + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    let shares = Shares::new(connections.available_permits());
    loop {
        let (socket, address) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "cannot accept connections of browsers");
                env.sleep(limits::PUBLIC_ACCEPT_PAUSE).await;
                continue;
            }
        };
        // If there are too many, the connection is closed at once, so that the client can try another gateway.
        let Ok(permit) = connections.clone().try_acquire_owned() else {
            tracing::debug!(%address, "too many connections; closed");
            continue;
        };
        let Some(peer) = Peer::admit(address.ip(), listener.proxies(), &shares) else {
            tracing::debug!(%address, "too many connections from this network; closed");
            continue;
        };
        let connection = serve_connection(
            handler.clone(),
            peer,
            socket,
            handshake.clone(),
            env.clone(),
            stopping.clone(),
        );
        drop(env.spawn("browser-connection", async move {
            if let Err(error) = connection.await {
                tracing::debug!(%address, %error, "connection ended");
            }
            drop(permit);
        }));
    }
}

async fn serve_connection<B>(
    handler: Handler<B>,
    peer: Peer,
    socket: TcpStream,
    handshake: Option<Handshake>,
    env: Env,
    mut stopping: watch::Receiver<()>,
) -> Result<(), ConnectionError>
where
    B: Body<Data = Bytes> + Default + Send + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    // Answers are written whole; waiting to fill a segment only adds delay.
    socket.set_nodelay(true)?;
    peer.proxies
        .warn_of_header(&socket, peer.address, &env)
        .await;
    let (reader, writer): Halves = match handshake {
        Some(handshake) => {
            let made = env.timeout(HANDSHAKE_TIMEOUT, handshake(socket)).await;
            made.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))??
        }
        None => {
            let (reader, writer) = socket.into_split();
            (Box::new(reader), Box::new(writer))
        }
    };
    let answer = move |request: Request<Incoming>| match peer.admit_request(request.headers()) {
        Some(client) => handler(client, request),
        None => ready(too_many_requests()).boxed(),
    };
    // Completes when the sender is dropped.
    let stopped = stopping.changed().map(drop);
    serve_requests(EscapedTargets::new(reader), writer, answer, env, stopped).await
}

/// Answers the requests of one connection until `stopped`, and then finishes the one in progress. The terminals' listener uses it too.
pub(crate) async fn serve_requests<B>(
    reader: impl AsyncRead + Unpin,
    writer: impl AsyncWrite + Unpin,
    answer: impl Fn(Request<Incoming>) -> BoxFuture<'static, Response<B>>,
    env: Env,
    stopped: impl Future<Output = ()>,
) -> Result<(), ConnectionError>
where
    B: Body<Data = Bytes> + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    let io = TokioIo::new(tokio::io::join(reader, WriteTimeout::new(writer, env)));
    let service = service_fn(move |request| answer(request).map(Ok::<_, Infallible>));
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(limits::PUBLIC_REQUEST_TIMEOUT)
        .max_buf_size(limits::PUBLIC_REQUEST_BYTES_MAX)
        .serve_connection(io, service);
    let mut connection = pin!(connection);
    match select(connection.as_mut(), pin!(stopped)).await {
        Either::Left((ended, _)) => Ok(ended?),
        Either::Right(_) => {
            connection.as_mut().graceful_shutdown();
            Ok(connection.await?)
        }
    }
}

/// If the connection were closed without an answer, the proxy would count that as a failure of the gateway.
fn too_many_requests<B: Default>() -> Response<B> {
    let mut response = Response::default();
    *response.status_mut() = StatusCode::TOO_MANY_REQUESTS;
    let headers = response.headers_mut();
    headers.insert(RETRY_AFTER, limits::PUBLIC_RETRY_AFTER_SECONDS.into());
    headers.insert(CONNECTION, HeaderValue::from_static("close"));
    response
}

/// Why a connection ended early. Clients cause this, so it is logged at debug level only.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectionError {
    #[error("the socket failed: {0}")]
    Socket(#[from] io::Error),
    #[error("{0}")]
    Http(#[from] hyper::Error),
}
