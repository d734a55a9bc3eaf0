//! Finds out whether a server runs, whatever it thinks of our certificate and we of its own.

use rustls::{ClientConnection, pki_types::ServerName};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

use super::TlsClient;
use crate::identity::GATEWAY_SERVER_NAME;

/// The types of the records with which a server can answer a greeting: an alert, or its handshake (RFC 8446, section 5.1).
const FIRST_RECORDS: [u8; 2] = [21, 22];

impl TlsClient {
    /// Whether `host:port` answers a greeting in TLS. A load balancer without a server behind it only accepts the connection.
    /// The caller limits the time.
    pub async fn is_answered_at(&self, address: &str) -> bool {
        let first_byte = async {
            let (name, mut greeting) =
                (ServerName::try_from(GATEWAY_SERVER_NAME).ok()?, Vec::new());
            ClientConnection::new(self.config(), name)
                .ok()?
                .write_tls(&mut greeting)
                .ok()?;
            let mut stream = TcpStream::connect(address).await.ok()?;
            stream.write_all(&greeting).await.ok()?;
            stream.read_u8().await.ok()
        };
        first_byte
            .await
            .is_some_and(|it| FIRST_RECORDS.contains(&it))
    }
}
