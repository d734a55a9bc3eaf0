//! Finds out whether a server runs, whatever it thinks of our certificate and we of its own.

use std::io;

use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::{HttpProxy, TlsClient};
use crate::identity::{GATEWAY_SERVER_NAME, Identity};

/// Who has answered in TLS.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answerer {
    /// A gateway with a valid certificate of the cluster with this id.
    Gateway(String),
    /// A server that has refused the handshake, or whose certificate is not that of a gateway, or is not valid here.
    Unknown,
}

impl TlsClient {
    /// Begins a handshake with `host:port`. `None`: no server answers; a load balancer without one only accepts the connection.
    /// The caller limits the time.
    #[doc(hidden)]
    pub async fn answerer_at(&self, address: &str) -> Option<Answerer> {
        match self.cluster_at(address).await {
            Ok(id) => Some(id.map_or(Answerer::Unknown, Answerer::Gateway)),
            Err(error) => match error.get_ref()?.downcast_ref::<rustls::Error>()? {
                // A proxy without a server can answer in HTTP.
                rustls::Error::InvalidMessage(_) => None,
                _ => Some(Answerer::Unknown),
            },
        }
    }

    async fn cluster_at(&self, address: &str) -> io::Result<Option<String>> {
        let dialled = self.proxy.as_ref().map_or(address, HttpProxy::address);
        let mut socket = TcpStream::connect(dialled).await?;
        if self.proxy.is_some() {
            socket = HttpProxy::open_tunnel(socket, address).await?;
        }
        let name = ServerName::try_from(GATEWAY_SERVER_NAME).map_err(io::Error::other)?;
        let handshake = TlsConnector::from(self.config()).connect(name, socket);
        let stream = handshake.await?;
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
        let identity = chain.first().and_then(|it| Identity::read(it).ok());
        Ok(identity.map(Identity::into_cluster_id))
    }
}
