//! TLS 1.3 for listeners, and the key material that servers and clients use.
//!
//! Only TLS 1.3 is accepted, with HTTP/2 and, where a listener asks for it, HTTP/1.1. Certificates are checked against the time of the [`Env`]'s clock.
//!
//! Where every client has a certificate, it is presented on every connection. Where clients may connect without one,
//! as terminals do, they can resume a TLS session with a ticket. The server stores nothing for that: the ticket contains
//! the session, encrypted with a key that only this process has. Another gateway makes a full handshake instead. A
//! resumed connection has the client certificate of the first one, or none, and the certificate is checked again.
//!
//! A client's certificate is refused if a revocation list among the authorities names it, or if its name is revoked. Its open
//! connections are closed.

mod revoked_names;

use std::{
    fmt, io,
    net::{IpAddr, SocketAddr},
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use futures_util::task::AtomicWaker;
use parking_lot::Mutex;
use rustls::{
    CertificateError, HandshakeKind, RootCertStore, ServerConfig, ServerConnection,
    crypto::{
        CryptoProvider, SupportedKxGroup,
        ring::{self, kx_group},
    },
    pki_types::{CertificateDer, PrivateKeyDer, UnixTime, pem::PemObject as _},
    server::{
        ClientHello, NoServerSessionStorage, WebPkiClientVerifier, danger::ClientCertVerifier,
    },
    time_provider::TimeProvider,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
    sync::{oneshot, watch},
};
use tonic::{codegen::http::HeaderMap, transport::server::Connected};
use zeroize::Zeroizing;

use self::revoked_names::RevokedNames;
use crate::{
    certs::{Certificate, History, Trust},
    deferral,
    env::{BoxFuture, Clock, Env},
    gathered::Gathered,
    identity::{Identity, IdentityError, Role, role_of},
    intake::{Inlet, Intake},
    limits,
    proxies::Proxies,
    shares::{Share, Shares},
};

/// HTTP/2, which every listener offers.
pub(crate) const ALPN_HTTP2: &[u8] = b"h2";

pub(crate) const ALPN_HTTP1: &[u8] = b"http/1.1";

/// The certificates and private key of one process, in PEM.
#[derive(Clone, PartialEq, Eq)]
pub struct TlsMaterial {
    /// The trusted authorities, one or more, and their revocation lists. The system's trust store is not used.
    pub ca_pem: Vec<u8>,
    /// This process's certificate, followed by any intermediate certificates.
    pub cert_pem: Vec<u8>,
    /// The private key of this process's certificate.
    pub key_pem: Zeroizing<Vec<u8>>,
}

/// Omits the key.
impl fmt::Debug for TlsMaterial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TlsMaterial").finish_non_exhaustive()
    }
}

/// Why a TLS configuration is invalid.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// The authorities' certificates cannot be parsed, or there are none.
    #[error("the certificate authority's PEM contains no usable certificate")]
    Authority,
    /// This process's certificate cannot be parsed.
    #[error("the certificate's PEM contains no usable certificate")]
    Certificate,
    /// This process's key cannot be parsed.
    #[error("the key's PEM contains no usable private key")]
    Key,
    /// The parts can be parsed, but do not match, for example the key and the certificate.
    #[error("the certificate, key and authority do not match")]
    Mismatch(#[source] rustls::Error),
    /// The certificate has another role than this process needs, or none.
    #[error("the certificate must have the identity {needed}")]
    Role {
        /// The URI of the role.
        needed: String,
    },
    /// Processes that trust the same authorities would not accept this process's certificate.
    #[error("other processes would not accept the certificate: {0}")]
    Unaccepted(rustls::Error),
    /// Client certificates cannot be verified with these authorities.
    #[error("client certificates cannot be verified with this authority: {0}")]
    Verifier(#[source] rustls::client::VerifierBuilderError),
    /// The system returned no random numbers for the key of session tickets.
    #[error("cannot create a key for TLS session tickets")]
    TicketKey(#[source] rustls::Error),
    /// The expected server name is not a host name.
    #[error("{0:?} is not a valid server name")]
    ServerName(String),
}

/// Editors on Windows put a byte order mark before the first line, which would hide the first block.
pub(crate) fn without_bom(pem: &[u8]) -> &[u8] {
    pem.strip_prefix("\u{feff}".as_bytes()).unwrap_or(pem)
}

impl TlsMaterial {
    pub(crate) fn roots(ca_pem: &[u8]) -> Result<Arc<RootCertStore>, TlsError> {
        let mut roots = RootCertStore::empty();
        for certificate in CertificateDer::pem_slice_iter(without_bom(ca_pem)) {
            let certificate = certificate.map_err(|_| TlsError::Authority)?;
            roots.add(certificate).map_err(|_| TlsError::Authority)?;
        }
        if roots.is_empty() {
            return Err(TlsError::Authority);
        }
        Ok(Arc::new(roots))
    }

    /// The role that this process's certificate gives it in `cluster_id`.
    ///
    /// # Errors
    /// The certificate cannot be parsed, or grants no role in this cluster.
    pub fn role(&self, cluster_id: &str) -> Result<Role, IdentityError> {
        let chain = self.chain().map_err(|_| IdentityError::Malformed)?;
        let own = chain.first().ok_or(IdentityError::Malformed)?;
        role_of(own, cluster_id)
    }

    pub(crate) fn chain(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let chain = CertificateDer::pem_slice_iter(without_bom(&self.cert_pem))
            .collect::<Result<Vec<_>, _>>()
            .map_err(|_| TlsError::Certificate)?;
        if chain.is_empty() {
            return Err(TlsError::Certificate);
        }
        Ok(chain)
    }

    pub(crate) fn key(&self) -> Result<PrivateKeyDer<'static>, TlsError> {
        PrivateKeyDer::from_pem_slice(without_bom(&self.key_pem)).map_err(|_| TlsError::Key)
    }
}

/// The groups for key exchange that we prefer. The default of rustls, P-384, takes many times as long.
static CHEAP_GROUPS: [&dyn SupportedKxGroup; 2] = [kx_group::X25519, kx_group::SECP256R1];

/// The cryptography provider. It is named explicitly, because rustls's process-wide default depends on what else
/// is linked in.
#[doc(hidden)]
#[must_use]
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but that would add 2 KB to each handshake on a slow line"
)]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(CryptoProvider {
        // A client begins with the first.
        kx_groups: [&CHEAP_GROUPS[..], &[kx_group::SECP384R1]].concat(),
        ..ring::default_provider()
    })
}

/// Adapts a [`Clock`] to rustls. Certificates are issued by the machine's time, so a trial's clock does not apply to them.
pub(crate) struct CertificateTime(pub(crate) Arc<dyn Clock>);

impl fmt::Debug for CertificateTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CertificateTime")
    }
}

impl TimeProvider for CertificateTime {
    fn current_time(&self) -> Option<UnixTime> {
        let unix_ms = u64::try_from(self.0.wall_time().machine_ms).ok()?;
        Some(UnixTime::since_unix_epoch(Duration::from_millis(unix_ms)))
    }
}

/// Whether clients must present a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientAuth {
    /// Clients without a certificate of a trusted authority are rejected.
    Required,
    /// Clients may connect without a certificate; one that is presented must be valid. They can resume sessions.
    Optional,
}

/// Limits of one listener.
#[derive(Clone, Copy, Debug)]
pub struct ServerLimits {
    /// Open connections. Further ones are closed immediately. The last ones are shared by address: see [`Shares`](crate::Shares).
    pub connections_max: usize,
    /// Concurrent handshakes. A further connection replaces one that stalls, or waits.
    pub handshakes_max: usize,
    /// Time limit for one handshake.
    pub handshake_timeout: Duration,
}

impl Default for ServerLimits {
    fn default() -> ServerLimits {
        ServerLimits {
            connections_max: limits::CONNECTIONS_MAX,
            handshakes_max: limits::HANDSHAKES_MAX,
            handshake_timeout: limits::HANDSHAKE_TIMEOUT,
        }
    }
}

/// What a handshake of a server needs.
#[derive(Clone)]
pub(crate) struct ServerSettings {
    cheap: Configs,
    costly: Configs,
    pub(crate) resumed: ResumedClients,
}

impl ServerSettings {
    pub(crate) fn new(
        material: &TlsMaterial,
        client_auth: ClientAuth,
        env: &Env,
    ) -> Result<ServerSettings, TlsError> {
        let roots = TlsMaterial::roots(&material.ca_pem)?;
        let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider())
            .with_crls(Trust::revocation_lists(&material.ca_pem)?)
            // An authority that has revoked nothing has no list.
            .allow_unknown_revocation_status();
        let verifier = match client_auth {
            ClientAuth::Required => verifier,
            ClientAuth::Optional => verifier.allow_unauthenticated(),
        };
        let verifier = Arc::new(RevokedNames {
            inner: verifier.build().map_err(TlsError::Verifier)?,
            history: History::in_pem(&material.ca_pem),
        });
        let time: Arc<dyn TimeProvider> = Arc::new(CertificateTime(env.clock.clone()));
        let ticketer = (client_auth == ClientAuth::Optional).then(ring::Ticketer::new);
        let ticketer = ticketer.transpose().map_err(TlsError::TicketKey)?;
        let configs = |groups: &[&'static dyn SupportedKxGroup]| {
            let provider = CryptoProvider {
                kx_groups: groups.to_vec(),
                ..Arc::unwrap_or_clone(provider())
            };
            let mut config = ServerConfig::builder_with_details(provider.into(), time.clone())
                .with_protocol_versions(&[&rustls::version::TLS13])
                .map_err(TlsError::Mismatch)?
                .with_client_cert_verifier(verifier.clone())
                .with_single_cert(material.chain()?, material.key()?)
                .map_err(TlsError::Mismatch)?;
            config.session_storage = Arc::new(NoServerSessionStorage {});
            // Each connection, resumed or not, pays for the next one.
            config.send_tls13_tickets = usize::from(ticketer.is_some());
            if let Some(ticketer) = &ticketer {
                config.ticketer = Arc::clone(ticketer);
            }
            Ok::<_, TlsError>(Configs::of(config))
        };
        Ok(ServerSettings {
            cheap: configs(&CHEAP_GROUPS)?,
            costly: configs(&[kx_group::SECP384R1])?,
            resumed: ResumedClients { verifier, time },
        })
    }

    /// A server of rustls that knows P-384 chooses it for nearly every client, at the price of a second round trip. So ours knows it only
    /// for a client that has no other group.
    pub(crate) fn config_for(
        &self,
        hello: &ClientHello<'_>,
        offers_http1: bool,
    ) -> Arc<ServerConfig> {
        let offered = hello.named_groups().unwrap_or_default();
        let has_cheap = CHEAP_GROUPS.iter().any(|it| offered.contains(&it.name()));
        let configs = if has_cheap { &self.cheap } else { &self.costly };
        Arc::clone(if offers_http1 {
            &configs.with_http1
        } else {
            &configs.http2
        })
    }
}

/// One configuration, without and with the offer of HTTP/1.1.
#[derive(Clone)]
struct Configs {
    http2: Arc<ServerConfig>,
    with_http1: Arc<ServerConfig>,
}

impl Configs {
    fn of(mut config: ServerConfig) -> Configs {
        config.alpn_protocols = vec![ALPN_HTTP2.to_vec()];
        let http2 = Arc::new(config.clone());
        config.alpn_protocols.push(ALPN_HTTP1.to_vec());
        Configs {
            http2,
            with_http1: Arc::new(config),
        }
    }
}

/// Accepts TLS connections; cheap to clone.
#[derive(Clone)]
pub struct TlsServer {
    /// Each handshake uses the newest.
    pub(crate) settings: watch::Receiver<ServerSettings>,
    pub(crate) limits: ServerLimits,
    /// `None`: it has [`ServerLimits::connections_max`] of its own.
    pub(crate) connections: Option<Arc<Shares>>,
    pub(crate) intake: Option<Arc<Intake>>,
    pub(crate) proxies: Arc<Proxies>,
    pub(crate) offers_http1: bool,
    pub(crate) env: Env,
}

impl TlsServer {
    /// A server with the default [`ServerLimits`]. Its certificate does not change.
    ///
    /// # Errors
    /// The material cannot be parsed, or its parts do not match.
    pub fn new(
        material: &TlsMaterial,
        client_auth: ClientAuth,
        env: &Env,
    ) -> Result<TlsServer, TlsError> {
        let settings = ServerSettings::new(material, client_auth, env)?;
        let (_, settings) = watch::channel(settings);
        Ok(TlsServer::with_settings(settings, env))
    }

    pub(crate) fn with_settings(settings: watch::Receiver<ServerSettings>, env: &Env) -> TlsServer {
        TlsServer {
            settings,
            limits: ServerLimits::default(),
            connections: None,
            intake: None,
            proxies: Arc::default(),
            offers_http1: false,
            env: env.clone(),
        }
    }

    /// The same server with other limits.
    pub fn with_limits(self, limits: ServerLimits) -> TlsServer {
        TlsServer { limits, ..self }
    }

    /// The same server, whose connections count among these instead of against [`ServerLimits::connections_max`].
    pub fn with_connections(self, connections: Arc<Shares>) -> TlsServer {
        TlsServer {
            connections: Some(connections),
            ..self
        }
    }

    /// The same server, whose handshakes and reads wait for their turns.
    pub fn with_intake(self, intake: Arc<Intake>) -> TlsServer {
        TlsServer {
            intake: Some(intake),
            ..self
        }
    }

    /// The same server behind these proxies.
    pub fn behind(self, proxies: Arc<Proxies>) -> TlsServer {
        TlsServer { proxies, ..self }
    }

    /// The same server, which also accepts clients of HTTP/1.1. The caller tells them apart by [`TlsStream::is_http2`].
    pub fn with_http1(self) -> TlsServer {
        TlsServer {
            offers_http1: true,
            ..self
        }
    }
}

/// Checks the client certificate of a resumed connection again: TLS takes it from the ticket, and does not notice that it
/// has expired since.
#[derive(Clone)]
pub(crate) struct ResumedClients {
    verifier: Arc<dyn ClientCertVerifier>,
    time: Arc<dyn TimeProvider>,
}

impl ResumedClients {
    pub(crate) fn check(&self, session: &ServerConnection) -> Result<(), rustls::Error> {
        let certificates = match session.handshake_kind() {
            Some(HandshakeKind::Resumed) => session.peer_certificates(),
            _ => None,
        };
        self.verify(certificates.unwrap_or_default())
    }

    fn verify(&self, chain: &[CertificateDer<'_>]) -> Result<(), rustls::Error> {
        let Some((own, intermediates)) = chain.split_first() else {
            return Ok(());
        };
        let now = self.time.current_time();
        let now = now.ok_or(rustls::Error::FailedToGetCurrentTime)?;
        self.verifier
            .verify_client_cert(own, intermediates, now)
            .map(drop)
    }
}

/// The peer of a connection. Every request that arrives on it carries this as an extension.
#[derive(Clone, Debug)]
pub struct PeerInfo {
    address: Option<SocketAddr>,
    proxies: Arc<Proxies>,
    reading: Arc<Reading>,
    identity: Option<Arc<Result<Identity, IdentityError>>>,
    certificate_expires_ms: Option<i64>,
}

/// Lets the server stop reading from a connection, for some time or for good.
#[derive(Default)]
struct Reading {
    is_closed: AtomicBool,
    /// The monotonic time at which a pause ends, and its timer.
    pause: Mutex<Option<(Duration, BoxFuture<'static, ()>)>>,
    /// The task that reads from the connection.
    reader: AtomicWaker,
    inlet: Option<Inlet>,
}

impl Reading {
    fn poll_allowed(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.reader.register(cx.waker());
        if self.is_closed.load(Ordering::Acquire) {
            let closed = io::Error::new(io::ErrorKind::ConnectionAborted, "closed by the server");
            return Poll::Ready(Err(closed));
        }
        let mut pause = self.pause.lock();
        if let Some((_, timer)) = &mut *pause {
            ready!(timer.as_mut().poll(cx));
            *pause = None;
        }
        Poll::Ready(Ok(()))
    }
}

impl fmt::Debug for Reading {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reading").finish_non_exhaustive()
    }
}

impl PeerInfo {
    /// Closes the connection, with all calls on it.
    pub fn disconnect(&self) {
        self.reading.is_closed.store(true, Ordering::Release);
        self.reading.reader.wake();
    }

    /// Reads nothing from the connection before this monotonic time. Answers are still sent.
    pub fn pause_reading(&self, until: Duration, env: &Env) {
        let mut pause = self.reading.pause.lock();
        if pause.as_ref().is_none_or(|(end, _)| *end < until) {
            let timer = env.clock.sleep(until.saturating_sub(env.monotonic()));
            *pause = Some((until, timer));
            drop(pause);
            // It may be waiting for the timer that was replaced.
            self.reading.reader.wake();
        }
    }

    /// `None` unless the server has an [`Intake`].
    pub fn inlet(&self) -> Option<&Inlet> {
        self.reading.inlet.as_ref()
    }

    /// The peer's address; behind a proxy with the PROXY protocol, that of its client.
    pub fn address(&self) -> Option<SocketAddr> {
        self.address
    }

    /// The client of a request with these headers, if the peer is a proxy that ends TLS; see [`Proxies::forwarded_client`].
    pub fn forwarded_client(&self, headers: &HeaderMap) -> Option<IpAddr> {
        self.proxies.forwarded_client(self.address?.ip(), headers)
    }

    /// Whether the peer is a listed proxy that ends TLS.
    #[doc(hidden)]
    pub fn is_reverse_proxy(&self) -> bool {
        self.address
            .is_some_and(|it| self.proxies.is_reverse_proxy(it.ip()))
    }

    /// Whether the peer has a certificate of a trusted authority.
    pub fn has_certificate(&self) -> bool {
        self.identity.is_some()
    }

    /// When the peer's certificate expires, Unix milliseconds.
    pub fn certificate_expires_ms(&self) -> Option<i64> {
        self.certificate_expires_ms
    }

    /// The identity in the peer's certificate; `None` without a certificate.
    pub(crate) fn identity(&self) -> Option<&Result<Identity, IdentityError>> {
        self.identity.as_deref()
    }
}

/// An accepted connection that has completed its handshake.
#[derive(Debug)]
pub struct TlsStream {
    stream: Gathered<tokio_rustls::server::TlsStream<TcpStream>>,
    peer: PeerInfo,
    is_http2: bool,
    /// What the client was last told.
    is_deferred: bool,
    /// Counts towards `connections_max` until the connection closes.
    _share: Share,
    /// Ends the task that waits for a revocation, when it is dropped.
    revocation_watch: Option<oneshot::Sender<()>>,
}

impl TlsStream {
    pub(crate) fn new(
        stream: tokio_rustls::server::TlsStream<TcpStream>,
        is_http2: bool,
        address: SocketAddr,
        proxies: Arc<Proxies>,
        share: Share,
        inlet: Option<Inlet>,
    ) -> TlsStream {
        let (_, session) = stream.get_ref();
        // Parse the certificate once per connection instead of once per request.
        let certificate = session.peer_certificates().and_then(<[_]>::first);
        let identity = certificate.map(|certificate| Arc::new(Identity::read(certificate)));
        let peer = PeerInfo {
            certificate_expires_ms: certificate
                .and_then(Certificate::from_der)
                .map(|it| it.expires_ms()),
            address: Some(address),
            proxies,
            reading: Arc::new(Reading {
                inlet,
                ..Reading::default()
            }),
            identity,
        };
        TlsStream {
            stream: Gathered::new(stream),
            peer,
            is_http2,
            is_deferred: false,
            _share: share,
            revocation_watch: None,
        }
    }

    /// Whether the client has chosen HTTP/2 in the handshake, or has chosen nothing and begun with the preface of HTTP/2.
    pub fn is_http2(&self) -> bool {
        self.is_http2
    }

    /// Closes this connection as soon as newer settings revoke the client's certificate.
    pub(crate) fn until_revoked(
        mut self,
        mut settings: watch::Receiver<ServerSettings>,
        env: &Env,
    ) -> TlsStream {
        let (_, session) = self.stream.get_ref().get_ref();
        let Some(chain) = session.peer_certificates().map(<[_]>::to_vec) else {
            return self;
        };
        let (open, closed) = oneshot::channel();
        self.revocation_watch = Some(open);
        let peer = self.peer.clone();
        let watch = async move {
            let revoked = rustls::Error::InvalidCertificate(CertificateError::Revoked);
            let revokes = |it: &ServerSettings| it.resumed.verify(&chain) == Err(revoked.clone());
            let is_revoked = tokio::select! {
                biased;
                _ = closed => false,
                found = settings.wait_for(revokes) => found.is_ok(),
            };
            if is_revoked {
                tracing::warn!(address = ?peer.address, "closing a connection: its certificate is revoked");
                peer.disconnect();
            }
        };
        drop(env.spawn("revocation", watch));
        self
    }
}

impl Connected for TlsStream {
    type ConnectInfo = PeerInfo;

    fn connect_info(&self) -> PeerInfo {
        self.peer.clone()
    }
}

impl AsyncRead for TlsStream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Self { stream, peer, .. } = self.get_mut();
        ready!(peer.reading.poll_allowed(cx))?;
        let Some(inlet) = peer.inlet() else {
            return Pin::new(stream).poll_read(cx, buf);
        };
        let (socket, _) = stream.get_ref().get_ref();
        let mut in_turn = ready!(inlet.poll_read_turn(socket, cx));
        Pin::new(stream).poll_read(&mut in_turn, buf)
    }
}

impl AsyncWrite for TlsStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
        // HTTP/2 flushes whenever its task is woken, and only between frames.
        let is_deferred = self.peer.inlet().is_some_and(Inlet::is_deferred);
        if std::mem::replace(&mut self.is_deferred, is_deferred) == is_deferred {
            return Poll::Ready(Ok(()));
        }
        let (_, session) = self.stream.get_mut().get_mut();
        io::Write::write_all(&mut session.writer(), deferral::notice(is_deferred))?;
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

#[cfg(test)]
mod tests;
