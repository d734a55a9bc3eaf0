//! The error that ends a gateway. Those of single calls are in `errors`.

use std::{io, net::SocketAddr};

use quorate_gateway_access::auth::InvalidKeys;
use quorate_link::TlsError;

/// Why a gateway cannot start, or stopped.
#[derive(Debug, thiserror::Error)]
pub enum GatewayError {
    /// A value of the configuration is invalid.
    #[error("{field} {why}")]
    Config {
        /// The value's name in [`GatewayConfig`].
        field: &'static str,
        /// What it must be.
        why: &'static str,
    },
    /// The certificate's role does not fit the clients that the gateway is configured to serve.
    #[error(
        "a gateway that serves {clients} needs a certificate with the identity {needed}, but {found}"
    )]
    Role {
        /// Whom it serves.
        clients: &'static str,
        /// The URI that the certificate must have.
        needed: String,
        /// What the certificate has instead.
        found: String,
    },
    /// The certificate, key or authority cannot be used.
    #[error("the gateway's certificates cannot be used")]
    Tls(#[from] TlsError),
    /// The address is in use or does not belong to this machine.
    #[error("cannot listen on {address}")]
    Listen {
        /// As configured.
        address: SocketAddr,
        /// The error of the operating system.
        #[source]
        source: io::Error,
    },
    /// The server stopped.
    #[error("cannot serve")]
    Serve(#[source] Box<dyn std::error::Error + Send + Sync>),
}

impl From<InvalidKeys> for GatewayError {
    fn from(InvalidKeys { field }: InvalidKeys) -> Self {
        let why = InvalidKeys::WHY;
        Self::Config { field, why }
    }
}
