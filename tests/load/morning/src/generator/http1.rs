//! The HTTP/1.1 connections of one web client. As in a browser, a request takes an idle connection or opens one, and a request that
//! is given up closes its connection.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use quorate_link::{certs::GATEWAY_SERVER_NAME, client::config_for_others};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
};
use tokio_rustls::{
    TlsConnector,
    rustls::pki_types::{CertificateDer, pem::PemObject as _},
};

use super::shared::Shared;

type Connection = SendRequest<Full<Bytes>>;

trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

pub(super) struct Pool {
    addresses: Vec<String>,
    /// Each failure moves the next connection to the next address, as a load balancer would.
    failures: AtomicUsize,
    tls: Option<TlsConnector>,
    idle: Mutex<Vec<Connection>>,
}

impl Pool {
    pub(super) fn plain(addresses: Vec<String>) -> Self {
        Self {
            addresses,
            failures: AtomicUsize::new(0),
            tls: None,
            idle: Mutex::default(),
        }
    }

    pub(super) fn with_tls(addresses: Vec<String>, shared: &Shared) -> anyhow::Result<Self> {
        let authority = CertificateDer::from_pem_slice(shared.part.authority_pem.as_bytes())?;
        let mut config = config_for_others([authority], &shared.env)?;
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(Self {
            tls: Some(Arc::new(config).into()),
            ..Self::plain(addresses)
        })
    }

    /// `None`: no connection can be made.
    pub(super) async fn take(&self, shared: &Shared) -> Option<Connection> {
        loop {
            let Some(mut idle) = self.idle.lock().pop() else {
                break;
            };
            if idle.ready().await.is_ok() {
                return Some(idle);
            }
        }
        self.or_next_address(Box::pin(self.connect(shared)).await)
    }

    /// Returns the whole answer, and keeps the connection. `None`: it broke.
    pub(super) async fn send(
        &self,
        mut connection: Connection,
        request: Request<Bytes>,
    ) -> Option<Response<Bytes>> {
        let exchange = async {
            let (head, body) = connection
                .send_request(request.map(Full::new))
                .await?
                .into_parts();
            Ok(Response::from_parts(head, body.collect().await?.to_bytes()))
        };
        let answer = self.or_next_address(exchange.await)?;
        self.idle.lock().push(connection);
        Some(answer)
    }

    fn or_next_address<T>(&self, result: anyhow::Result<T>) -> Option<T> {
        self.failures
            .fetch_add(result.is_err().into(), Ordering::Relaxed);
        result.ok()
    }

    async fn connect(&self, shared: &Shared) -> anyhow::Result<Connection> {
        let address = &self.addresses[self.failures.load(Ordering::Relaxed) % self.addresses.len()];
        let socket = TcpStream::connect(address).await?;
        socket.set_nodelay(true)?;
        shared.notes.lock().counts.web_connections += 1;
        let socket: Box<dyn Socket> = match &self.tls {
            Some(tls) => Box::new(tls.connect(GATEWAY_SERVER_NAME.try_into()?, socket).await?),
            None => Box::new(socket),
        };
        let (connection, driver) = http1::handshake(TokioIo::new(socket)).await?;
        shared.env.spawn("http1", async {
            let _request_gets_the_error = driver.await;
        });
        Ok(connection)
    }
}
