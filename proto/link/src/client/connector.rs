//! Opens one connection for a channel: look-up, TCP, perhaps a tunnel, TLS.

use std::{
    io,
    net::SocketAddr,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use futures_util::FutureExt as _;
use hyper_util::rt::TokioIo;
use rustls::{ClientConfig, pki_types::ServerName};
use tokio::{net::TcpStream, sync::watch};
use tokio_rustls::{TlsConnector, client::TlsStream};
use tokio_util::io::InspectReader;
use tonic::codegen::http::Uri;
use tower::Service;

use super::{
    acceptance::Accepted,
    causes,
    names::{Candidates, Name},
    tunnel::HttpProxy,
};
use crate::{
    deferral::{Deferral, NoticeReader},
    env::{BoxFuture, Elapsed, Env},
    gathered::Gathered,
};

type Stream = Gathered<InspectReader<Accepted<TlsStream<TcpStream>>, Inspector>>;
type Inspector = Box<dyn FnMut(&[u8]) + Send>;

/// Dials a fixed `host:port` and verifies a fixed server name.
#[derive(Clone)]
pub(super) struct Connector {
    pub(super) config: watch::Receiver<Arc<ClientConfig>>,
    pub(super) address: Arc<Name>,
    /// If `address` is that of a proxy: the proxy, and the `host:port` behind it.
    pub(super) tunnel: Option<(HttpProxy, String)>,
    pub(super) name: ServerName<'static>,
    pub(super) timeout: Duration,
    pub(super) deferral: Option<Deferral>,
    pub(super) env: Env,
}

impl Connector {
    /// Tries the addresses in turn, each with its own timeout. After one timeout, those known to be silent are left out.
    async fn connect(&self) -> io::Result<Stream> {
        let Candidates { addresses, stale } = self.address.candidates(self.timeout).await?;
        let (mut failures, mut has_waited) = (Vec::new(), false);
        for candidate in &addresses {
            if has_waited && candidate.silent_at.is_some() {
                break;
            }
            let attempt = self.address.attempt(candidate.address);
            let dial = self.dial(candidate.address);
            let error = match self.env.timeout(self.timeout, dial).await {
                Ok(outcome) => {
                    attempt.answered();
                    match outcome {
                        Ok(stream) => return Ok(stream),
                        Err(error) => causes::of_handshake(error),
                    }
                }
                Err(Elapsed) => {
                    has_waited = true;
                    io::ErrorKind::TimedOut.into()
                }
            };
            failures.push((candidate.address, error));
        }
        Err(combine(failures, stale))
    }

    async fn dial(&self, address: SocketAddr) -> io::Result<Stream> {
        let mut socket = TcpStream::connect(address).await?;
        // Frames are written whole, so Nagle's algorithm would only add delay.
        socket.set_nodelay(true)?;
        if let Some((proxy, target)) = &self.tunnel {
            proxy.open_tunnel(&mut socket, target).await?;
        }
        let config = self.config.borrow().clone();
        let has_certificate = config.client_auth_cert_resolver.has_certs();
        let handshake = TlsConnector::from(config).connect(self.name.clone(), socket);
        let stream = handshake.await?;
        let stream = if has_certificate {
            Accepted::wait(stream).await?
        } else {
            Accepted::at_once(stream)
        };
        let notices = self.deferral.clone().map(NoticeReader);
        let inspector: Inspector =
            Box::new(move |bytes| notices.iter().for_each(|it| it.read(bytes)));
        Ok(Gathered::new(InspectReader::new(stream, inspector)))
    }
}

/// One error for all addresses. `stale`: why they are from an earlier look-up.
fn combine(mut failures: Vec<(SocketAddr, io::Error)>, stale: Option<String>) -> io::Error {
    if failures.len() == 1 && stale.is_none() {
        return failures.remove(0).1;
    }
    let each = failures.iter();
    let each = each.map(|(address, error)| format!("{address}: {error}"));
    let stale = stale.map(|why| format!("the last known addresses were used, because {why}"));
    io::Error::other(each.chain(stale).collect::<Vec<_>>().join("; "))
}

impl Service<Uri> for Connector {
    type Response = TokioIo<Stream>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    /// Ignores the URI: the address is fixed.
    fn call(&mut self, _: Uri) -> Self::Future {
        let connector = self.clone();
        let connect = async move {
            match (connector.connect().await, &connector.tunnel) {
                (Err(error), Some((proxy, _))) => {
                    let text = format!("through the proxy {proxy}: {error}");
                    Err(io::Error::new(error.kind(), text))
                }
                (connected, _) => connected.map(TokioIo::new),
            }
        };
        connect.boxed()
    }
}
