//! Opens one connection for a channel: look-up, TCP, perhaps a tunnel, TLS.

use std::{
    io,
    net::SocketAddr,
    pin::pin,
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
    limits,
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
    /// Whether the next connection may take longer than `timeout`. Later ones may not, because calls wait for them.
    pub(super) is_patient: bool,
    /// Each open connection holds a receiver.
    pub(super) connections: watch::Sender<()>,
    pub(super) deferral: Option<Deferral>,
    pub(super) env: Env,
}

impl Connector {
    /// Tries the addresses in turn, each with its own timeout. After one timeout, those known to be silent are left out.
    async fn connect(&self) -> io::Result<Stream> {
        let Candidates { addresses, stale } = self.address.candidates(self.timeout).await?;
        let (mut failures, mut has_waited) = (Vec::new(), false);
        for (index, candidate) in addresses.iter().enumerate() {
            if has_waited && candidate.silent_at.is_some() {
                break;
            }
            let is_last = addresses[index + 1..]
                .iter()
                .all(|it| it.silent_at.is_some());
            let error = match self.attempt(candidate.address, is_last).await {
                Ok(Ok(stream)) => return Ok(stream),
                Ok(Err(error)) => causes::of_handshake(error),
                Err(Elapsed) => {
                    has_waited = true;
                    io::ErrorKind::TimedOut.into()
                }
            };
            failures.push((candidate.address, error));
        }
        Err(combine(failures, stale))
    }

    async fn attempt(
        &self,
        address: SocketAddr,
        is_last: bool,
    ) -> Result<io::Result<Stream>, Elapsed> {
        let (attempt, mut dial) = (self.address.attempt(address), pin!(self.dial(address)));
        match self.env.timeout(self.timeout, &mut dial).await {
            Ok(outcome) => {
                let outcome = outcome?;
                attempt.answered();
                Ok(outcome)
            }
            Err(Elapsed) if self.is_patient && is_last => {
                // Meanwhile, other connections to this name prefer its other addresses.
                drop(attempt);
                self.env
                    .timeout(limits::PATIENT_CONNECT_TIMEOUT, dial)
                    .await?
            }
            Err(Elapsed) => Err(Elapsed),
        }
    }

    async fn dial(&self, address: SocketAddr) -> Result<io::Result<Stream>, Elapsed> {
        let time = self.timeout.max(limits::PATIENT_TCP_TIMEOUT);
        Ok(
            match self.env.timeout(time, TcpStream::connect(address)).await? {
                Ok(socket) => self.handshake(socket).await,
                Err(error) => Err(error),
            },
        )
    }

    async fn handshake(&self, mut socket: TcpStream) -> io::Result<Stream> {
        // Frames are written whole, so Nagle's algorithm would only add delay.
        socket.set_nodelay(true)?;
        if let Some((_, target)) = &self.tunnel {
            socket = HttpProxy::open_tunnel(socket, target).await?;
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
        let open = self.connections.subscribe();
        let inspector: Inspector = Box::new(move |bytes| {
            let _lives_as_long_as_the_stream = &open;
            notices.iter().for_each(|it| it.read(bytes));
        });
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
        self.is_patient = false;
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
