//! TLS for browsers, with a certificate of the organisation and not of the cluster.

use std::sync::Arc;

use crate::page::staff::{Halves, Handshake};
use futures_util::{FutureExt as _, StreamExt as _};
use parking_lot::Mutex;
use quorate_link::{Env, Reloadable};
use rustls::{
    ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
};
use tokio_rustls::TlsAcceptor;
use zeroize::Zeroizing;

/// A certificate for the console's host name.
#[derive(Clone, PartialEq, Eq)]
pub struct Identity {
    /// The certificate, followed by any intermediate ones.
    pub cert_pem: Vec<u8>,
    /// Its private key.
    pub key_pem: Zeroizing<Vec<u8>>,
}

impl Identity {
    /// # Errors
    /// Why no connection could be accepted with it.
    pub fn check(&self) -> Result<(), String> {
        self.acceptor().map(drop)
    }

    fn acceptor(&self) -> Result<TlsAcceptor, String> {
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&self.cert_pem).collect();
        let chain = chain.ok().filter(|chain| !chain.is_empty());
        let chain = chain.ok_or("`cert` has no certificate in PEM")?;
        let key = PrivateKeyDer::from_pem_slice(&self.key_pem);
        let key = key.map_err(|_| "`key` has no private key in PEM")?;
        let config = ServerConfig::builder_with_provider(quorate_link::tls::provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .and_then(|it| it.with_no_client_auth().with_single_cert(chain, key))
            .map_err(|error| format!("`cert` and `key` cannot be used together: {error}"))?;
        Ok(Arc::new(config).into())
    }
}

/// Accepts connections with the latest identity that was usable, so a renewal ends no session.
///
/// # Errors
/// Why the first identity cannot be used.
pub fn handshake(identity: Reloadable<Identity>, env: &Env) -> Result<Handshake, String> {
    let acceptor = Arc::new(Mutex::new(identity.first.acceptor()?));
    let (latest, mut changes) = (acceptor.clone(), identity.changes);
    drop(env.spawn("https-certificate", async move {
        while let Some(change) = changes.next().await {
            match change.and_then(|identity| identity.acceptor()) {
                Ok(renewed) => {
                    *latest.lock() = renewed;
                    tracing::info!("the certificate for browsers was read again");
                }
                Err(why) => tracing::warn!("keeping the certificate for browsers: {why}"),
            }
        }
    }));
    Ok(Arc::new(move |socket| {
        let accepted = acceptor.lock().accept(socket);
        async move {
            let (reader, writer) = tokio::io::split(accepted.await?);
            let halves: Halves = (Box::new(reader), Box::new(writer));
            Ok(halves)
        }
        .boxed()
    }))
}
