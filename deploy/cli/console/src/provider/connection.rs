//! The HTTP client for the provider.
//!
//! Invariant: every request of the library passes through here. It has TLS, unless the issuer itself is on loopback without it.
//! No redirect is followed, and no proxy is taken from the environment.

use futures_util::{FutureExt as _, future::BoxFuture};
use openidconnect::{AsyncHttpClient, HttpRequest, HttpResponse, url::Url};
use quorate_link::client::cause_of;
use reqwest::redirect;
use rustls::{
    ClientConfig, RootCertStore,
    pki_types::{CertificateDer, pem::PemObject as _},
};

use crate::{
    address,
    limits::{PROVIDER_ANSWER_BYTES_MAX, PROVIDER_TIME_MAX},
};

/// Why a request has no answer for the library.
#[derive(Debug, thiserror::Error)]
pub(super) enum NoAnswer {
    #[error("{0}")]
    Silent(String),
    #[error("it names {0}, which has no TLS")]
    Unprotected(String),
    #[error("it has more than {PROVIDER_ANSWER_BYTES_MAX} bytes")]
    TooLarge,
}

pub(super) struct Connection {
    client: reqwest::Client,
    /// Whether the issuer has plain HTTP.
    is_trial: bool,
}

impl Connection {
    /// Fails with what is wrong about the authorities.
    pub(super) fn new(issuer: &Url, ca_pem: Option<&[u8]>) -> Result<Self, String> {
        let mut roots = RootCertStore::empty();
        let (added, _) = roots.add_parsable_certificates(match ca_pem {
            Some(pem) => CertificateDer::pem_slice_iter(pem).flatten().collect(),
            None => rustls_native_certs::load_native_certs().certs,
        });
        if added == 0 && ca_pem.is_some() {
            return Err("`ca` has no certificate in PEM".to_owned());
        }
        let tls = ClientConfig::builder_with_provider(quorate_link::tls::provider())
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let client = reqwest::Client::builder()
            .tls_backend_preconfigured(tls)
            .redirect(redirect::Policy::none())
            .no_proxy()
            .timeout(PROVIDER_TIME_MAX)
            // A code works once, so its request cannot be repeated if an idle connection turns out to be dead.
            .pool_max_idle_per_host(0)
            .user_agent("quorate")
            .build();
        Ok(Self {
            client: client.map_err(|error| error.to_string())?,
            is_trial: issuer.scheme() == "http",
        })
    }

    /// Refuses an address at which a password or a token would travel in the clear.
    pub(super) fn permit(&self, url: &Url) -> Result<(), NoAnswer> {
        if url.scheme() == "https" || (self.is_trial && address::is_protected(url)) {
            return Ok(());
        }
        Err(NoAnswer::Unprotected(url.to_string()))
    }

    pub(super) async fn send(&self, request: HttpRequest) -> Result<HttpResponse, NoAnswer> {
        let url = request.uri().to_string();
        let silent =
            |error: reqwest::Error| NoAnswer::Silent(format!("{url}: {}", cause_of(&error)));
        let request = reqwest::Request::try_from(request).map_err(silent)?;
        self.permit(request.url())?;
        let mut response = self.client.execute(request).await.map_err(silent)?;
        if response.status().is_server_error() {
            return Err(NoAnswer::Silent(format!("{url}: {}", response.status())));
        }
        let mut answer = HttpResponse::default();
        *answer.status_mut() = response.status();
        *answer.headers_mut() = response.headers().clone();
        while let Some(part) = response.chunk().await.map_err(silent)? {
            if answer.body().len() + part.len() > PROVIDER_ANSWER_BYTES_MAX {
                return Err(NoAnswer::TooLarge);
            }
            answer.body_mut().extend_from_slice(&part);
        }
        Ok(answer)
    }
}

impl<'c> AsyncHttpClient<'c> for Connection {
    type Error = NoAnswer;
    type Future = BoxFuture<'c, Result<HttpResponse, NoAnswer>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        self.send(request).boxed()
    }
}
