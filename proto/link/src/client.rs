//! Outgoing TLS 1.3 connections as gRPC channels.
//!
//! A channel verifies the server name that the caller asked for, whatever address it dials. Choosing and
//! retrying addresses is up to the caller.

mod acceptance;
mod causes;
mod connector;
mod greeting;
mod names;
mod probe;
mod tunnel;

use std::{sync::Arc, time::Duration};

use rustls::{
    ClientConfig, RootCertStore,
    client::Resumption,
    pki_types::{CertificateDer, ServerName},
};
use tokio::sync::watch;
use tonic::{
    codegen::http::Uri,
    transport::{Channel, Endpoint},
};

pub use causes::{LoggedCauses, RefusedCertificate, cause_of};
use connector::Connector;
use names::Names;
#[doc(hidden)]
pub use probe::Answerer;
pub use tunnel::{HttpProxy, NotAProxy};

use crate::{
    deferral::{self, Deferral},
    env::Env,
    limits,
    tls::{ALPN_HTTP2, CertificateTime, TlsError, TlsMaterial, provider},
};

/// Why a channel could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// The expected server name is not a host name.
    #[error(transparent)]
    Name(#[from] TlsError),
    /// The name was not found, the address does not answer, or the TLS handshake failed. [`cause_of`] says which.
    #[error("cannot connect to {address}")]
    Connect {
        /// The address dialled.
        address: String,
        /// The transport's error.
        #[source]
        source: tonic::transport::Error,
    },
}

/// Timeouts, keepalive and window sizes of a channel.
#[derive(Clone, Copy, Debug)]
pub struct ChannelOptions {
    /// Limit for the TCP connection and the TLS handshake together, for each address of a name. The first look-up of a name has
    /// the same time before that, and goes on for later connections if it takes longer.
    pub connect_timeout: Duration,
    /// Send a ping after this long without a frame; `None` disables pings.
    pub keepalive_interval: Option<Duration>,
    /// Close the connection if a ping is not answered within this time.
    pub keepalive_timeout: Duration,
    /// Also ping while no call is open.
    pub keepalive_while_idle: bool,
    /// HTTP/2 flow-control window of one stream, bytes.
    pub stream_window_bytes: u32,
    /// HTTP/2 flow-control window of the connection, bytes.
    pub connection_window_bytes: u32,
}

impl Default for ChannelOptions {
    /// For calls between processes of one cluster: detects a dead peer within 4 s, and a stream's window
    /// holds what a 10 Gbit/s network carries in a millisecond.
    fn default() -> ChannelOptions {
        ChannelOptions {
            connect_timeout: limits::CONNECT_TIMEOUT,
            keepalive_interval: Some(Duration::from_secs(2)),
            keepalive_timeout: Duration::from_secs(2),
            keepalive_while_idle: true,
            stream_window_bytes: 1 << 20,
            connection_window_bytes: 4 << 20,
        }
    }
}

/// Tells whether a channel has a connection.
#[derive(Debug)]
pub struct Connectivity(watch::Sender<()>);

impl Connectivity {
    /// If not, the channel's next call connects again.
    #[must_use]
    pub fn is_connected(&self) -> bool {
        !self.0.is_closed()
    }
}

/// Opens TLS connections; cheap to clone.
#[derive(Clone)]
pub struct TlsClient {
    /// Each connection uses the newest.
    config: watch::Receiver<Arc<ClientConfig>>,
    names: Arc<Names>,
    proxy: Option<HttpProxy>,
    deferral: Option<Deferral>,
    env: Env,
}

impl TlsClient {
    /// A client that presents a certificate, which does not change.
    ///
    /// # Errors
    /// The material cannot be parsed, or its parts do not match.
    pub fn new(material: &TlsMaterial, env: &Env) -> Result<TlsClient, TlsError> {
        let (_, config) = watch::channel(config_with_certificate(material, env)?);
        Ok(TlsClient::with_config(config, env))
    }

    /// A client without a certificate, such as a terminal. It resumes its TLS sessions.
    ///
    /// # Errors
    /// The authority's certificate cannot be parsed.
    pub fn anonymous(ca_pem: &[u8], env: &Env) -> Result<TlsClient, TlsError> {
        let config = builder(TlsMaterial::roots(ca_pem)?, env)?.with_no_client_auth();
        let resumption = Resumption::in_memory_sessions(limits::TICKETS_KEPT_MAX);
        let (_, config) = watch::channel(finish(config, resumption));
        Ok(TlsClient::with_config(config, env))
    }

    /// The same client, connecting through this proxy; directly if there is none.
    #[must_use]
    pub fn through(self, proxy: Option<HttpProxy>) -> TlsClient {
        TlsClient { proxy, ..self }
    }

    /// The same client, for one channel that an overloaded server may defer.
    #[must_use]
    pub fn deferrable(self, deferral: Deferral) -> TlsClient {
        let deferral = Some(deferral);
        TlsClient { deferral, ..self }
    }

    pub(crate) fn with_config(config: watch::Receiver<Arc<ClientConfig>>, env: &Env) -> TlsClient {
        TlsClient {
            config,
            names: Arc::new(Names::system(env)),
            proxy: None,
            deferral: None,
            env: env.clone(),
        }
    }

    pub(crate) fn config(&self) -> Arc<ClientConfig> {
        self.config.borrow().clone()
    }

    /// Connects to `address` (`host:port`) and verifies that the peer's certificate carries
    /// `server_name`. If the connection is lost, the next call reconnects.
    ///
    /// # Errors
    /// No connection within [`ChannelOptions::connect_timeout`], the peer is not `server_name`, or it refuses
    /// this client's certificate.
    pub async fn connect(
        &self,
        address: &str,
        server_name: &str,
        options: ChannelOptions,
    ) -> Result<Channel, ConnectError> {
        let (endpoint, connector) = self.prepare(address, server_name, options)?;
        connect_now(&endpoint, connector, address).await
    }

    /// As [`TlsClient::connect`], for a slow line or a busy server. The last address of a name has 10 s to accept the connection, and
    /// two minutes for the handshake. Reconnecting has the usual limit.
    ///
    /// # Errors
    /// As for [`TlsClient::connect`].
    pub async fn connect_patiently(
        &self,
        address: &str,
        server_name: &str,
        options: ChannelOptions,
    ) -> Result<(Channel, Connectivity), ConnectError> {
        let (endpoint, mut connector) = self.prepare(address, server_name, options)?;
        connector.is_patient = true;
        let connectivity = Connectivity(connector.connections.clone());
        Ok((
            connect_now(&endpoint, connector, address).await?,
            connectivity,
        ))
    }

    /// As [`TlsClient::connect`], between servers. The first attempt is [patient](TlsClient::connect_patiently), so a long or lossy line
    /// is enough. While it lasts, usual attempts follow each other, so a line that was cut is used as soon as it is repaired.
    ///
    /// # Errors
    /// As for [`TlsClient::connect`].
    #[doc(hidden)]
    pub async fn connect_persistently(
        &self,
        address: &str,
        server_name: &str,
        options: ChannelOptions,
    ) -> Result<Channel, ConnectError> {
        let usual = async {
            self.env.sleep(options.connect_timeout).await;
            loop {
                let timed_out_at = self.env.monotonic() + options.connect_timeout;
                let connected = self.connect(address, server_name, options).await;
                if connected.is_ok() || self.env.monotonic() < timed_out_at {
                    return connected;
                }
            }
        };
        tokio::select! {
            biased;
            patient = self.connect_patiently(address, server_name, options) => Ok(patient?.0),
            connected = usual => connected,
        }
    }

    /// As [`TlsClient::connect`], but connects when the first call is made.
    ///
    /// # Errors
    /// `server_name` is not a host name.
    pub fn connect_lazy(
        &self,
        address: &str,
        server_name: &str,
        options: ChannelOptions,
    ) -> Result<Channel, TlsError> {
        let (endpoint, connector) = self.prepare(address, server_name, options)?;
        Ok(endpoint.connect_with_connector_lazy(connector))
    }

    fn prepare(
        &self,
        address: &str,
        server_name: &str,
        options: ChannelOptions,
    ) -> Result<(Endpoint, Connector), TlsError> {
        let invalid_name = || TlsError::ServerName(server_name.to_owned());
        let name = ServerName::try_from(server_name.to_owned()).map_err(|_| invalid_name())?;
        // With an "http" endpoint tonic adds no TLS of its own; the connector does TLS. The origin makes
        // requests say "https".
        let origin: Uri = format!("https://{server_name}")
            .parse()
            .map_err(|_| invalid_name())?;
        let mut endpoint = Endpoint::from_shared(format!("http://{server_name}"))
            .map_err(|_| invalid_name())?
            .origin(origin)
            .keep_alive_timeout(options.keepalive_timeout)
            .keep_alive_while_idle(options.keepalive_while_idle)
            .initial_stream_window_size(options.stream_window_bytes)
            .initial_connection_window_size(options.connection_window_bytes);
        if let Some(interval) = options.keepalive_interval {
            endpoint = endpoint.http2_keep_alive_interval(interval);
        }
        if self.deferral.is_some() {
            endpoint = endpoint
                .user_agent(deferral::USER_AGENT)
                .expect("it is a valid header");
        }
        let connector = Connector {
            config: self.config.clone(),
            address: self
                .names
                .get(self.proxy.as_ref().map_or(address, HttpProxy::address)),
            tunnel: self.proxy.clone().map(|proxy| (proxy, address.to_owned())),
            name,
            timeout: options.connect_timeout,
            is_patient: false,
            connections: watch::Sender::default(),
            deferral: self.deferral.clone(),
            env: self.env.clone(),
        };
        Ok((endpoint, connector))
    }
}

/// The settings for a service of somebody else, such as an object store, and for another client than [`TlsClient`].
///
/// # Errors
/// TLS 1.3 is not available.
pub fn config_for_others(
    authorities: impl IntoIterator<Item = CertificateDer<'static>>,
    env: &Env,
) -> Result<ClientConfig, TlsError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(authorities);
    Ok(builder(Arc::new(roots), env)?.with_no_client_auth())
}

/// The settings of a client that presents a certificate.
pub(crate) fn config_with_certificate(
    material: &TlsMaterial,
    env: &Env,
) -> Result<Arc<ClientConfig>, TlsError> {
    let config = builder(TlsMaterial::roots(&material.ca_pem)?, env)?
        .with_client_auth_cert(material.chain()?, material.key()?)
        .map_err(TlsError::Mismatch)?;
    // The certificate is presented on every connection.
    Ok(finish(config, Resumption::disabled()))
}

async fn connect_now(
    endpoint: &Endpoint,
    connector: Connector,
    address: &str,
) -> Result<Channel, ConnectError> {
    let channel = endpoint.connect_with_connector(connector).await;
    channel.map_err(|source| ConnectError::Connect {
        address: address.to_owned(),
        source,
    })
}

fn finish(mut config: ClientConfig, resumption: Resumption) -> Arc<ClientConfig> {
    config.alpn_protocols = vec![ALPN_HTTP2.to_vec()];
    config.resumption = resumption;
    Arc::new(config)
}

fn builder(
    roots: Arc<RootCertStore>,
    env: &Env,
) -> Result<rustls::ConfigBuilder<ClientConfig, rustls::client::WantsClientCert>, TlsError> {
    let time = Arc::new(CertificateTime(env.clock.clone()));
    Ok(ClientConfig::builder_with_details(provider(), time)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(TlsError::Mismatch)?
        .with_root_certificates(roots))
}

#[cfg(test)]
mod tests;
