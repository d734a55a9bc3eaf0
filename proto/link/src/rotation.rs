//! Certificates that are replaced while a process runs.
//!
//! Every new connection, incoming or outgoing, uses the newest certificate and authorities. Open connections keep those with
//! which they were opened, unless the client's certificate is revoked. Files that other processes would not accept are not used: the process keeps what it has, and
//! reports why.

use std::{fmt, sync::Arc, time::Duration};

use futures_util::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use rustls::{
    ClientConfig, RootCertStore,
    client::{WebPkiServerVerifier, danger::ServerCertVerifier as _},
    pki_types::{ServerName, UnixTime},
    server::WebPkiClientVerifier,
};
use tokio::sync::watch;
use x509_parser::prelude::ASN1Time;

use crate::{
    certs::{Certificate, History},
    client::{TlsClient, config_with_certificate},
    env::{Elapsed, Env},
    identity::{GATEWAY_SERVER_NAME, IdentityError, NODE_SERVER_NAME, Role, node_server_name},
    limits,
    tls::{ClientAuth, ServerSettings, TlsError, TlsMaterial, TlsServer, provider},
};

/// A value that is read from files, and read again when they change.
pub struct Reloadable<T> {
    /// What was read at the start.
    pub first: T,
    /// What was read after each change, or why nothing could be read.
    pub changes: BoxStream<'static, Result<T, String>>,
}

/// A value that never changes.
impl<T: Send + 'static> From<T> for Reloadable<T> {
    fn from(first: T) -> Self {
        Reloadable {
            first,
            changes: stream::pending().boxed(),
        }
    }
}

impl<T: fmt::Debug> fmt::Debug for Reloadable<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.first.fmt(f)
    }
}

/// The certificates of one process.
pub struct Certificates {
    /// Of every certificate that it uses.
    role: Role,
    cluster_id: String,
    client_auth: ClientAuth,
    server: watch::Sender<ServerSettings>,
    client: watch::Sender<Arc<ClientConfig>>,
    state: watch::Sender<CertificateState>,
    history: watch::Sender<Arc<History>>,
    env: Env,
}

/// What operators should know about the certificates of a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateState {
    /// From when the process's certificate is valid, Unix milliseconds.
    pub valid_from_ms: i64,
    /// When the process's certificate expires, Unix milliseconds.
    pub expires_ms: i64,
    /// When the authority that issued it expires, Unix milliseconds.
    pub authority_expires_ms: i64,
    /// Why the newest files are not used; `None` if they are.
    pub refused: Option<String>,
}

impl Certificates {
    /// Certificates for a process with this role. `client_auth` is for connections to it.
    ///
    /// # Errors
    /// The material cannot be used. It may have expired: the machine's clock can be wrong while it starts.
    pub fn new(
        material: &TlsMaterial,
        role: Role,
        cluster_id: &str,
        client_auth: ClientAuth,
        env: &Env,
    ) -> Result<Arc<Certificates>, TlsError> {
        check_role(material, &role, cluster_id)?;
        let state = CertificateState::of(material)?;
        // Not an error: some peers may not need the missing name, and a process that has run with this certificate must start again.
        if let Err(error) = verify_as_server(material, &role, unix_time(state.valid_from_ms)) {
            tracing::warn!("{error}; issue it again with `quorate pki issue`");
        }
        Ok(Arc::new(Certificates {
            state: watch::Sender::new(state),
            history: watch::Sender::new(History::in_pem(&material.ca_pem).into()),
            server: watch::Sender::new(ServerSettings::new(material, client_auth, env)?),
            client: watch::Sender::new(config_with_certificate(material, env)?),
            role,
            cluster_id: cluster_id.to_owned(),
            client_auth,
            env: env.clone(),
        }))
    }

    /// Accepts connections with the newest certificate.
    pub fn server(&self) -> TlsServer {
        TlsServer::with_settings(self.server.subscribe(), &self.env)
    }

    /// Opens connections with the newest certificate.
    pub fn client(&self) -> TlsClient {
        TlsClient::with_config(self.client.subscribe(), &self.env)
    }

    /// The current state.
    pub fn state(&self) -> CertificateState {
        self.state.borrow().clone()
    }

    /// The history in the `ca` file that is in use.
    pub fn history(&self) -> Arc<History> {
        self.history.borrow().clone()
    }

    /// As [`CertificateState::check_unexpired`], by this machine's clock.
    ///
    /// # Errors
    /// The reason for which the process is not ready.
    pub fn check_unexpired(&self) -> Result<(), String> {
        self.state
            .borrow()
            .check_unexpired(self.env.wall_time().machine_ms)
    }

    /// Uses each change, and logs a warning once a day while there is a reason. Never returns.
    pub async fn follow(self: Arc<Self>, changes: BoxStream<'static, Result<TlsMaterial, String>>) {
        let mut changes = changes.chain(stream::pending());
        let mut newest = None;
        loop {
            for warning in self.state().warnings(self.env.wall_time().machine_ms) {
                tracing::warn!("{warning}");
            }
            let change = self
                .env
                .timeout(limits::EXPIRY_WARNING_INTERVAL, changes.next());
            match change.await {
                Ok(change) => newest = change,
                // The certificate may not have been valid yet.
                Err(Elapsed) if self.state().refused.is_some() => {}
                Err(Elapsed) => continue,
            }
            if let Some(newest) = newest.clone() {
                self.replace(newest);
            }
        }
    }

    fn replace(&self, change: Result<TlsMaterial, String>) {
        let used =
            change.and_then(|material| self.verify(&material).map_err(|error| error.to_string()));
        match used {
            Ok(state) => {
                tracing::info!(
                    expires = date(state.expires_ms),
                    authority_expires = date(state.authority_expires_ms),
                    "new connections use the changed certificate files"
                );
                self.state.send_replace(state);
            }
            Err(why) => self.state.send_modify(|state| state.refused = Some(why)),
        }
    }

    /// Checks files as other processes would now, and uses them.
    ///
    /// # Errors
    /// Some would refuse them, for example because they have expired or lack a name. Nothing is changed.
    pub fn verify(&self, material: &TlsMaterial) -> Result<CertificateState, TlsError> {
        check_role(material, &self.role, &self.cluster_id)?;
        let authorities = TlsMaterial::roots(&material.ca_pem)?;
        let now = unix_time(self.env.wall_time().machine_ms);
        verify(material, authorities, now)?;
        verify_as_server(material, &self.role, now)?;
        let state = CertificateState::of(material)?;
        let server = ServerSettings::new(material, self.client_auth, &self.env)?;
        let client = config_with_certificate(material, &self.env)?;
        self.server.send_replace(server);
        self.client.send_replace(client);
        self.history
            .send_replace(History::in_pem(&material.ca_pem).into());
        Ok(state)
    }
}

impl CertificateState {
    fn of(material: &TlsMaterial) -> Result<CertificateState, TlsError> {
        let mut valid_from_ms = 0;
        let mut expires_ms = i64::MAX;
        for certificate in Certificate::all_in(&material.cert_pem)? {
            valid_from_ms = valid_from_ms.max(certificate.valid_from_ms());
            expires_ms = expires_ms.min(certificate.expires_ms());
        }
        let at = unix_time(valid_from_ms);
        verify(material, TlsMaterial::roots(&material.ca_pem)?, at)?;
        let mut authority_expires_ms = 0;
        for authority in Certificate::all_in(&material.ca_pem).map_err(|_| TlsError::Authority)? {
            let alone = TlsMaterial::roots(authority.pem().as_bytes())?;
            if verify(material, alone, at).is_ok() {
                authority_expires_ms = authority_expires_ms.max(authority.expires_ms());
            }
        }
        Ok(CertificateState {
            valid_from_ms,
            expires_ms,
            authority_expires_ms,
            refused: None,
        })
    }

    /// Whether other processes refuse new connections with this one.
    pub fn is_expired(&self, now_ms: i64) -> bool {
        self.expires_ms <= now_ms
    }

    /// For `GET /ready`. Open connections go on working, so nothing else would show that no new one can be made.
    ///
    /// # Errors
    /// The reason for which the process is not ready.
    pub fn check_unexpired(&self, now_ms: i64) -> Result<(), String> {
        if self.is_expired(now_ms) {
            return Err(format!(
                "its certificate expired on {}: run `quorate pki rotate certificates`",
                date(self.expires_ms)
            ));
        }
        Ok(())
    }

    /// One sentence for each reason to act.
    pub fn warnings(&self, now_ms: i64) -> Vec<String> {
        let warn_at_ms = now_ms.saturating_add(limits::EXPIRY_WARNING.as_millis() as i64);
        let expiries = [
            ("certificate", self.expires_ms),
            ("certificate authority", self.authority_expires_ms),
        ];
        let expiries = expiries
            .into_iter()
            .filter(|(_, expires_ms)| *expires_ms <= warn_at_ms)
            .map(|(what, expires_ms)| {
                let expires = match expires_ms <= now_ms {
                    true => "expired",
                    false => "expires",
                };
                format!("the {what} {expires} on {}", date(expires_ms))
            });
        let refused = self.refused.iter();
        let refused =
            refused.map(|why| format!("the changed certificate files are not used: {why}"));
        let early = (now_ms < self.valid_from_ms).then(|| {
            format!(
                "the certificate is not valid before {}, so others refuse this process: check the clock here, and where it was issued",
                date(self.valid_from_ms)
            )
        });
        expiries.chain(early).chain(refused).collect()
    }
}

fn check_role(material: &TlsMaterial, role: &Role, cluster_id: &str) -> Result<(), TlsError> {
    match material.role(cluster_id) {
        Ok(found) if found == *role => Ok(()),
        Err(IdentityError::Malformed) => Err(TlsError::Certificate),
        _ => Err(TlsError::Role {
            needed: role.uri(cluster_id),
        }),
    }
}

/// Verifies the process's own certificate as others do that trust these authorities.
fn verify(
    material: &TlsMaterial,
    authorities: Arc<RootCertStore>,
    at: UnixTime,
) -> Result<(), TlsError> {
    let chain = material.chain()?;
    let (own, intermediates) = chain.split_first().ok_or(TlsError::Certificate)?;
    let verifier = WebPkiClientVerifier::builder_with_provider(authorities, provider());
    let verifier = verifier.build().map_err(TlsError::Verifier)?;
    let verified = verifier.verify_client_cert(own, intermediates, at);
    verified.map(drop).map_err(TlsError::Unaccepted)
}

/// Verifies the process's own certificate as its clients do, for each name by which they dial it.
fn verify_as_server(material: &TlsMaterial, role: &Role, at: UnixTime) -> Result<(), TlsError> {
    let names = match role {
        Role::Node(id) => vec![node_server_name(*id), NODE_SERVER_NAME.to_owned()],
        Role::Gateway(_) => vec![GATEWAY_SERVER_NAME.to_owned()],
        Role::PublicGateway(_) | Role::Operator(_) => Vec::new(),
    };
    let chain = material.chain()?;
    let (own, intermediates) = chain.split_first().ok_or(TlsError::Certificate)?;
    let authorities = TlsMaterial::roots(&material.ca_pem)?;
    let verifier = WebPkiServerVerifier::builder_with_provider(authorities, provider());
    let verifier = verifier.build().map_err(TlsError::Verifier)?;
    for name in &names {
        let name = ServerName::try_from(&**name).map_err(|_| TlsError::ServerName(name.clone()))?;
        let verified = verifier.verify_server_cert(own, intermediates, &name, &[], at);
        verified.map_err(TlsError::Unaccepted)?;
    }
    Ok(())
}

fn unix_time(unix_ms: i64) -> UnixTime {
    UnixTime::since_unix_epoch(Duration::from_millis(unix_ms.max(0).unsigned_abs()))
}

/// The day in UTC, such as 2027-03-01.
fn date(unix_ms: i64) -> String {
    let time = ASN1Time::from_timestamp(unix_ms / 1000);
    time.map_or_else(
        |_| "an unknown day".to_owned(),
        |time| time.to_datetime().date().to_string(),
    )
}

#[cfg(test)]
mod tests;
