//! The HTTP client for object stores.
//!
//! Invariant: every request of the library passes through here, and goes to a configured endpoint or nowhere. No redirect is
//! followed.

use std::{
    fmt::Display,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
    time::Duration,
};

use futures_util::{FutureExt as _, future::BoxFuture};
use object_store::{
    ClientOptions,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
    },
};
use quorate_link::client::cause_of;
use quorate_shell::exit::Failure;
use reqwest::{Url, redirect};
use rustls::{ClientConfig, RootCertStore, crypto::ring};

use super::settings::Endpoints;

/// For one file, at most 16 MiB.
const REQUEST_TIME_MAX: Duration = Duration::from_secs(120);
const CONNECT_TIME_MAX: Duration = Duration::from_secs(10);

/// Attempts at a store that has never answered. Its address or its certificate is probably wrong, and an operator waits.
const FIRST_ATTEMPTS_MAX: u32 = 3;

/// What an operator can do about a failed connection, by a part of its cause.
const ADVICE: &[(&str, &str)] = &[
    ("UnknownIssuer", "name its authority in AWS_CA_BUNDLE"),
    ("not valid for name", "use a name that its certificate has"),
    (
        "corrupt message",
        "it may speak plain HTTP: see AWS_ENDPOINT_URL",
    ),
    (
        "Connection refused",
        "start it, or correct AWS_ENDPOINT_URL",
    ),
    ("dns error", "correct AWS_ENDPOINT_URL or AWS_REGION"),
];

/// A request got no response. The text names the cause.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct NoResponse(String);

/// Makes the library's clients.
#[derive(Debug)]
pub(super) struct Connector {
    client: reqwest::Client,
    endpoints: Arc<Endpoints>,
}

/// The client for the store, or for the service that issues its credentials.
#[derive(Debug)]
struct Connection {
    client: reqwest::Client,
    endpoints: Arc<Endpoints>,
    has_answered: AtomicBool,
    failures_in_a_row: AtomicU32,
}

impl Connector {
    /// `authorities`: a file with those to trust, beside the system's.
    pub(super) fn new(endpoints: Endpoints, authorities: Option<&Path>) -> Result<Self, Failure> {
        let failed = |error: &dyn Display| {
            Failure::unexpected(format!("cannot connect to object stores: {error}"))
        };
        // Unlike a cluster's own connections, these allow TLS 1.2: some of Amazon's endpoints have nothing newer.
        let tls = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()
            .map_err(|error| failed(&error))?
            .with_root_certificates(roots(authorities)?)
            .with_no_client_auth();
        let client = reqwest::Client::builder()
            .tls_backend_preconfigured(tls)
            .redirect(redirect::Policy::none())
            .connect_timeout(CONNECT_TIME_MAX)
            .timeout(REQUEST_TIME_MAX)
            .build();
        Ok(Self {
            client: client.map_err(|error| failed(&error))?,
            endpoints: Arc::new(endpoints),
        })
    }
}

fn roots(authorities: Option<&Path>) -> Result<RootCertStore, Failure> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if let Some(path) = authorities {
        let found = rustls_native_certs::load_certs_from_paths(Some(path), None);
        let (added, _) = roots.add_parsable_certificates(found.certs);
        if added == 0 {
            let why = found.errors.first().map_or_else(
                || format!("{} has no certificate in PEM", path.display()),
                ToString::to_string,
            );
            return Err(Failure::usage(format!("AWS_CA_BUNDLE: {why}")));
        }
    }
    Ok(roots)
}

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(Connection {
            client: self.client.clone(),
            endpoints: Arc::clone(&self.endpoints),
            has_answered: AtomicBool::new(false),
            failures_in_a_row: AtomicU32::new(0),
        }))
    }
}

impl HttpService for Connection {
    fn call<'s, 'f>(
        &'s self,
        request: HttpRequest,
    ) -> BoxFuture<'f, Result<HttpResponse, HttpError>>
    where
        's: 'f,
    {
        self.send(request).boxed()
    }
}

impl Connection {
    /// The library repeats no request whose error is of an unknown kind.
    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let url = Url::parse(&request.uri().to_string());
        let url = url.map_err(|error| HttpError::new(HttpErrorKind::Unknown, error))?;
        let origin = url.origin().ascii_serialization();
        if !self.endpoints.contain(&url) {
            let refused = NoResponse(format!("{origin} is not a configured endpoint"));
            return Err(HttpError::new(HttpErrorKind::Unknown, refused));
        }
        match self.client.call(request).await {
            Ok(response) => {
                self.has_answered.store(true, Ordering::Relaxed);
                let status = response.status();
                if status.is_server_error() {
                    self.count_failure(&format!("{origin} answers {status}"));
                } else {
                    self.failures_in_a_row.store(0, Ordering::Relaxed);
                }
                Ok(response)
            }
            Err(error) => {
                let why = explain(&origin, &error);
                let is_hopeless = self.count_failure(&why) >= FIRST_ATTEMPTS_MAX
                    && !self.has_answered.load(Ordering::Relaxed);
                let kind = if is_hopeless {
                    HttpErrorKind::Unknown
                } else {
                    error.kind()
                };
                Err(HttpError::new(kind, NoResponse(why)))
            }
        }
    }

    /// Returns the failures in a row. Logs an outage once, when it has outlasted the first attempts.
    fn count_failure(&self, why: &str) -> u32 {
        let failures = self.failures_in_a_row.fetch_add(1, Ordering::Relaxed);
        if failures == FIRST_ATTEMPTS_MAX {
            tracing::warn!("{why}; trying again");
        }
        failures.saturating_add(1)
    }
}

fn explain(origin: &str, error: &HttpError) -> String {
    let cause = cause_of(error);
    let text = format!("cannot reach {origin}: {cause}");
    match ADVICE.iter().find(|(part, _)| cause.contains(part)) {
        Some((_, advice)) => format!("{text}; {advice}"),
        None => text,
    }
}
