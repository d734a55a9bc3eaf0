//! A listener for browsers: HTTP/1.1 for the public, tills and consoles. It has no TLS, unless the caller adds a [`Handshake`].
//!
//! The number of connections is bounded, and the last ones are shared by address. A client that sends its request or reads
//! its answer too slowly is disconnected. When the gateway stops, requests in progress have [`limits::DRAIN_TIMEOUT`] to
//! finish.

mod in_turn;
mod peer;
mod raw_targets;
mod time_share;
mod write_timeout;

use std::{
    convert::Infallible, error::Error, future::Future, io, net::IpAddr, pin::pin, sync::Arc,
    time::Duration,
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
use quorate_link::{
    Env, Shares, TlsServer, intake::Intake, limits::HANDSHAKE_TIMEOUT, proxies::Listener,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, Join},
    net::TcpStream,
    sync::watch,
};

pub use hyper::body::Incoming;
pub use time_share::TimeShare;

use crate::limits;
use in_turn::InTurn;
use peer::Peer;
use raw_targets::EscapedTargets;
use write_timeout::WriteTimeout;

/// What answers a client's requests.
pub type Handler<B> =
    Arc<dyn Fn(IpAddr, Request<Incoming>) -> BoxFuture<'static, Response<B>> + Send + Sync>;

type Reader = Box<dyn AsyncRead + Send + Unpin>;
type Writer = Box<dyn AsyncWrite + Send + Unpin>;

/// The two halves of a connection.
pub type Halves = (Reader, Writer);

/// Begins TLS on a new connection.
pub type Handshake =
    Arc<dyn Fn(Join<Reader, Writer>) -> BoxFuture<'static, io::Result<Halves>> + Send + Sync>;

/// TLS with the gateway's own certificate.
pub fn handshake(server: TlsServer) -> Handshake {
    Arc::new(move |socket| {
        let accepted = server.clone().accept_http1(socket);
        async move {
            let (reader, writer) = tokio::io::split(accepted.await?);
            let halves: Halves = (Box::new(reader), Box::new(writer));
            Ok(halves)
        }
        .boxed()
    })
}

/// How a listener treats its connections.
#[derive(Clone)]
pub struct Options {
    /// Limits the open connections, and shares them between networks.
    pub connections: Arc<Shares>,
    /// Time to send the head of a request. It includes the time for which a connection is idle. A listed reverse proxy has
    /// [`limits::PROXY_IDLE_MAX`] instead.
    pub idle_max: Duration,
    /// `None`: without TLS.
    pub handshake: Option<Handshake>,
    /// If set, each request has the inlet of its connection as an extension.
    pub intake: Option<Arc<Intake>>,
}

impl Options {
    /// For pages that people visit.
    pub fn new(connections_max: usize, handshake: Option<Handshake>) -> Self {
        Self {
            connections: Shares::new(connections_max),
            idle_max: limits::PUBLIC_REQUEST_TIMEOUT,
            handshake,
            intake: None,
        }
    }
}

/// Serves until `shutdown`, then drains.
pub async fn serve<B>(
    handler: Handler<B>,
    listener: Listener,
    options: Options,
    env: Env,
    shutdown: impl Future<Output = ()>,
) where
    B: Body<Data = Bytes> + Default + Send + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    // Each connection has a receiver.
    let (stop, stopping) = watch::channel(());
    {
        let accepting = accept_loop(handler, listener, options, &env, stopping);
        match select(pin!(shutdown), pin!(accepting)).await {
            Either::Left(((), _)) => {}
            Either::Right((never, _)) => match never {},
        }
    }
    stop.send_replace(());
    let drained = env.timeout(limits::DRAIN_TIMEOUT, stop.closed()).await;
    if drained.is_err() {
        tracing::info!("connections of browsers were still open when the gateway stopped");
    }
}

async fn accept_loop<B>(
    handler: Handler<B>,
    mut listener: Listener,
    options: Options,
    env: &Env,
    stopping: watch::Receiver<()>,
) -> !
where
    B: Body<Data = Bytes> + Default + Send + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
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
        let Some(peer) = Peer::admit(address.ip(), listener.proxies(), &options.connections) else {
            tracing::debug!(%address, "too many connections; closed");
            continue;
        };
        let connection = serve_connection(
            handler.clone(),
            peer,
            socket,
            options.clone(),
            env.clone(),
            stopping.clone(),
        );
        drop(env.spawn("browser-connection", async move {
            if let Err(error) = connection.await {
                tracing::debug!(%address, %error, "connection ended");
            }
        }));
    }
}

async fn serve_connection<B>(
    handler: Handler<B>,
    peer: Peer,
    socket: TcpStream,
    options: Options,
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
    // A proxy that only sends PROXY headers has a connection for each client, so that client decides how long it is idle.
    let idle_max = if peer.proxies.is_reverse_proxy(peer.address) {
        limits::PROXY_IDLE_MAX
    } else {
        options.idle_max
    };
    let inlet = options.intake.as_ref().map(Intake::inlet);
    let (reader, writer) = socket.into_split();
    let (reader, writer): Halves = (Box::new(InTurn(reader, inlet.clone())), Box::new(writer));
    let (reader, writer) = match options.handshake {
        Some(handshake) => {
            // TLS buffers writes, so a client that stops reading would otherwise block a flush for ever.
            let writer: Writer = Box::new(WriteTimeout::new(writer, env.clone()));
            let socket = tokio::io::join(reader, writer);
            let made = env.timeout(HANDSHAKE_TIMEOUT, handshake(socket)).await;
            made.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))??
        }
        None => (reader, writer),
    };
    let answer = move |mut request: Request<Incoming>| {
        let Some(client) = peer.admit_request(request.headers()) else {
            return ready(too_many_requests()).boxed();
        };
        if let Some(inlet) = &inlet {
            request.extensions_mut().insert(inlet.clone());
        }
        handler(client, request)
    };
    let stopped = stopping.changed().map(drop);
    let reader = EscapedTargets::new(reader);
    serve_requests(reader, writer, answer, idle_max, env, stopped).await
}

/// Answers the requests of one connection until `stopped`, and then finishes the one in progress. The terminals' listener uses it too.
pub async fn serve_requests<B>(
    reader: impl AsyncRead + Unpin,
    writer: impl AsyncWrite + Unpin,
    answer: impl Fn(Request<Incoming>) -> BoxFuture<'static, Response<B>>,
    idle_max: Duration,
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
        .header_read_timeout(idle_max)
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

/// Makes a response the last one of its connection, if `closes`.
pub fn closing_if<B>(closes: bool, mut response: Response<B>) -> Response<B> {
    if closes {
        response
            .headers_mut()
            .insert(CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// If the connection were closed without an answer, the proxy would count that as a failure of the gateway.
fn too_many_requests<B: Default>() -> Response<B> {
    let mut response = Response::default();
    *response.status_mut() = StatusCode::TOO_MANY_REQUESTS;
    let headers = response.headers_mut();
    headers.insert(RETRY_AFTER, limits::PUBLIC_RETRY_AFTER_SECONDS.into());
    closing_if(true, response)
}

/// Why a connection ended early. Clients cause this, so it is logged at debug level only.
#[derive(Debug, thiserror::Error)]
pub enum ConnectionError {
    /// The socket has failed.
    #[error("the socket failed: {0}")]
    Socket(#[from] io::Error),
    /// The client has broken the protocol, or the connection has ended early.
    #[error("{0}")]
    Http(#[from] hyper::Error),
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::future::pending;

    use quorate_link::proxies::{Proxies, TrustedProxies};
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::{TcpListener, TcpSocket},
    };

    use super::*;

    #[tokio::test]
    async fn only_a_listed_reverse_proxy_may_be_idle_for_longer() {
        let (env, mut trusted) = (Env::system(), TrustedProxies::default());
        trusted.forwarded_for = vec!["127.0.0.2".parse().unwrap()];
        trusted.proxy_protocol = vec!["127.0.0.3".parse().unwrap()];
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap();
        let listener = Listener::new(socket, Proxies::new(trusted, "proxies"), env.clone());
        let handler: Handler<String> = Arc::new(|_, _| ready(Response::default()).boxed());
        let options = Options {
            idle_max: Duration::from_millis(100),
            ..Options::new(16, None)
        };
        let served = serve(handler, listener, options, env.clone(), pending());
        drop(env.spawn("listener", served));
        let request = "GET / HTTP/1.1\r\nHost: test\r\n\r\n";
        let send = async |host: u8, start: &str| {
            let socket = TcpSocket::new_v4().unwrap();
            socket.bind(([127, 0, 0, host], 0).into()).unwrap();
            let mut socket = socket.connect(address).await.unwrap();
            let bytes = format!("{start}{request}");
            socket.write_all(bytes.as_bytes()).await.unwrap();
            socket
        };

        let mut proxy = send(2, "").await;
        proxy.read_u8().await.unwrap();
        for (host, start) in [(1, ""), (3, "PROXY TCP4 192.0.2.7 127.0.0.1 4711 80\r\n")] {
            let (mut client, mut answer) = (send(host, start).await, Vec::new());
            let closed = env.timeout(Duration::from_secs(60), client.read_to_end(&mut answer));
            assert!(closed.await.is_ok(), "127.0.0.{host} stays connected");
        }
        let last = request.replace("Host:", "Connection: close\r\nHost:");
        proxy.write_all(last.as_bytes()).await.unwrap();
        let mut answers = String::new();
        proxy.read_to_string(&mut answers).await.unwrap();
        assert_eq!(answers.matches("200 OK").count(), 2, "{answers}");
    }
}
