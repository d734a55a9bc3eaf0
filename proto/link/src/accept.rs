//! The accept loop of a TLS listener.
//!
//! Each handshake runs in its own task. A peer that stalls or fails does not keep others out: when there are too many
//! handshakes, it loses its place (see [`handshakes`](crate::handshakes)).
//! Errors from peers or the operating system do not end the loop. It ends when its stream is dropped.

use std::{io, pin::pin, sync::Arc};

use futures_util::{
    Stream,
    future::{Either, select},
    stream,
};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncRead, AsyncWrite, Interest},
    net::{TcpListener, TcpStream},
    sync::mpsc,
};
use tokio_rustls::LazyConfigAcceptor;

use crate::{
    backlog::{Accepted, Backlog},
    env::Env,
    handshakes::{Handshakes, Place},
    intake::Intake,
    limits,
    proxies::Listener,
    shares::{Network, Shares},
    tls::{ALPN_HTTP1, ALPN_HTTP2, ServerLimits, ServerSettings, TlsServer, TlsStream},
};

impl TlsServer {
    /// Accepts connections, as a stream for tonic's `serve_with_incoming_shutdown`. An item is a connection that
    /// has completed its handshake; failed handshakes are only logged, at debug level. Dropping the stream closes
    /// the listener.
    pub fn incoming(
        self,
        listener: TcpListener,
    ) -> impl Stream<Item = Result<TlsStream, io::Error>> + Send + 'static {
        let (sender, receiver) = mpsc::channel(limits::ACCEPTED_QUEUE_MAX);
        let env = self.env.clone();
        // Dropping the stream drops the receiver, which ends the loop.
        drop(env.spawn("tls-accept", accept_loop(self, listener, sender)));
        stream::unfold(receiver, |mut receiver| async move {
            let stream = receiver.recv().await?;
            Some((Ok(stream), receiver))
        })
    }

    /// Begins TLS on a connection of a listener that speaks only HTTP/1.1, and has its own limits. The client stays anonymous.
    ///
    /// # Errors
    /// The handshake failed.
    pub async fn accept_http1<S: AsyncRead + AsyncWrite + Unpin>(
        self,
        socket: S,
    ) -> io::Result<tokio_rustls::server::TlsStream<S>> {
        let begun = LazyConfigAcceptor::new(rustls::server::Acceptor::default(), socket).await?;
        let settings = self.settings.borrow().clone();
        let mut config = Arc::unwrap_or_clone(settings.config_for(&begun.client_hello(), true));
        config.alpn_protocols = vec![ALPN_HTTP1.to_vec()];
        begun.into_stream(Arc::new(config)).await
    }
}

async fn accept_loop(server: TlsServer, listener: TcpListener, sender: mpsc::Sender<TlsStream>) {
    let TlsServer {
        settings,
        limits:
            ServerLimits {
                connections_max,
                handshakes_max,
                handshake_timeout,
            },
        connections,
        intake,
        proxies,
        offers_http1,
        env,
    } = server;
    let listener = Listener::new(listener, proxies.clone(), env.clone());
    let handshakes = Handshakes::new(handshakes_max, env.clone());
    let connections = connections.unwrap_or_else(|| Shares::new(connections_max));
    let mut backlog = Backlog::new(listener, connections, intake.clone());
    loop {
        let accepted = tokio::select! {
            biased;
            () = sender.closed() => return,
            accepted = accept(&mut backlog, &handshakes, &sender) => accepted,
        };
        let ((socket, address, share), place) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "cannot accept connections");
                env.sleep(limits::ACCEPT_BACKOFF).await;
                continue;
            }
        };
        let handshake = {
            let (settings, sender, env) = (settings.clone(), sender.clone(), env.clone());
            let (proxies, inlet) = (proxies.clone(), intake.as_ref().map(Intake::inlet));
            async move {
                let outcome = {
                    let handshake = async {
                        first_bytes(&env, &socket, &place).await?;
                        proxies.warn_of_header(&socket, address.ip(), &env).await;
                        let settings = settings.borrow().clone();
                        tls_handshake(settings, offers_http1, socket).await
                    };
                    let handshake = place.run(env.timeout(handshake_timeout, handshake));
                    match select(pin!(handshake), pin!(place.replaced())).await {
                        Either::Left((Ok(outcome), _)) => outcome,
                        Either::Left((Err(elapsed), _)) => Err(io::Error::other(elapsed)),
                        Either::Right(((), _)) => Err(io::Error::other("replaced by a newer one")),
                    }
                };
                drop(place);
                match outcome {
                    // Sending fails only after the stream was dropped; the connection is then closed.
                    Ok((stream, is_http2)) => {
                        let stream =
                            TlsStream::new(stream, is_http2, address, proxies, share, inlet);
                        let stream = stream.until_revoked(settings, &env);
                        let _ = sender.send(stream).await;
                    }
                    Err(error) => tracing::debug!(%address, %error, "TLS handshake failed"),
                }
            }
        };
        drop(env.spawn("tls-handshake", handshake));
    }
}

/// Takes the next connection, and finds a place for its handshake.
async fn accept(
    backlog: &mut Backlog,
    handshakes: &Arc<Handshakes>,
    accepted: &mpsc::Sender<TlsStream>,
) -> io::Result<(Accepted, Place)> {
    drop(accepted.reserve().await);
    let (socket, address, share) = backlog.next().await?;
    let place = handshakes.place(Network::of(address.ip())).await;
    Ok(((socket, address, share), place))
}

/// Waits until the peer has sent something. Until then it may lose its place.
async fn first_bytes(env: &Env, socket: &TcpStream, place: &Place) -> io::Result<()> {
    // `readable` would not do: tokio takes a new socket for readable until it has tried to read.
    let mut byte = [0];
    let sent = env.timeout(limits::SILENCE_MAX, socket.peek(&mut byte));
    if let Ok(sent) = sent.await {
        return sent.map(drop);
    }
    place.set_silent(true);
    let sent = env.timeout(limits::FIRST_BYTES_TIMEOUT, socket.peek(&mut byte));
    sent.await.map_err(io::Error::other)??;
    place.set_silent(false);
    Ok(())
}

/// Also returns whether the client speaks HTTP/2.
async fn tls_handshake(
    settings: ServerSettings,
    offers_http1: bool,
    socket: TcpStream,
) -> io::Result<(tokio_rustls::server::TlsStream<TcpStream>, bool)> {
    // The first message of a client that has given up is still readable, and answering it would cost a signature.
    if socket.ready(Interest::READABLE).await?.is_read_closed() {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    // Frames are written whole, so Nagle's algorithm would only add delay.
    socket.set_nodelay(true)?;
    let begun = LazyConfigAcceptor::new(rustls::server::Acceptor::default(), socket).await?;
    let config = settings.config_for(&begun.client_hello(), offers_http1);
    let mut stream = begun.into_stream(config).await?;
    let checked = settings.resumed.check(stream.get_ref().1);
    checked.map_err(io::Error::other)?;
    // In HTTP, clients speak first. A client that stays silent would keep its connection without a time limit.
    let first = stream.fill_buf().await?;
    if first.is_empty() {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    // No method of HTTP/1.1 has this name.
    let has_preface = first.starts_with(b"PRI");
    let chosen = stream.get_ref().1.alpn_protocol();
    let is_http2 = chosen.map_or(has_preface, |chosen| chosen == ALPN_HTTP2);
    Ok((stream, is_http2))
}
