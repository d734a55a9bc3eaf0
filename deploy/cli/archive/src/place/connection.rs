//! The HTTP client for object stores.
//!
//! Invariant: every request of the library passes through here, and goes to a configured endpoint or nowhere. No redirect is
//! followed. Every request is idempotent, so one that is too slow is repeated here, on a new connection.

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
    time::Duration,
};

use futures_util::{FutureExt as _, TryStreamExt as _, future::BoxFuture};
use object_store::{
    ClientOptions,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
    },
};
use parking_lot::Mutex;
use quorate_common::exit::Failure;
use quorate_link::{Env, client::cause_of};
use reqwest::{Proxy, Url, redirect};
use rustls::{ClientConfig, RootCertStore};

use super::{
    pace::{Allowance, Pace},
    settings::Endpoints,
};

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
#[derive(Clone, Debug)]
pub(super) struct Connector {
    tls: ClientConfig,
    proxies: Vec<Proxy>,
    endpoints: Arc<Endpoints>,
    env: Env,
}

/// The client for the store, or for the service that issues its credentials.
#[derive(Debug)]
struct Connection {
    connector: Connector,
    /// Has the idle connections.
    client: Mutex<reqwest::Client>,
    pace: Mutex<Pace>,
    has_answered: AtomicBool,
    failures_in_a_row: AtomicU32,
}

impl Connector {
    /// `authorities`: a file with those to trust, beside the system's.
    pub(super) fn new(
        endpoints: Endpoints,
        authorities: Option<&Path>,
        proxies: Vec<Proxy>,
        env: &Env,
    ) -> Result<Self, Failure> {
        // Unlike a cluster's own connections, these allow TLS 1.2: some of Amazon's endpoints have nothing newer.
        let tls = ClientConfig::builder_with_provider(quorate_link::tls::provider())
            .with_safe_default_protocol_versions()
            .map_err(|error| {
                Failure::unexpected(format!("cannot connect to object stores: {error}"))
            })?
            .with_root_certificates(roots(authorities)?)
            .with_no_client_auth();
        Ok(Self {
            tls,
            proxies,
            endpoints: Arc::new(endpoints),
            env: env.clone(),
        })
    }

    fn new_client(&self) -> reqwest::Result<reqwest::Client> {
        let builder = reqwest::Client::builder()
            .tls_backend_preconfigured(self.tls.clone())
            .redirect(redirect::Policy::none())
            .connect_timeout(CONNECT_TIME_MAX);
        let proxies = self.proxies.iter().cloned();
        proxies.fold(builder, |it, proxy| it.proxy(proxy)).build()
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
        let client = self.new_client();
        let client = client.map_err(|error| object_store::Error::Generic {
            store: "S3",
            source: error.into(),
        })?;
        Ok(HttpClient::new(Connection {
            connector: self.clone(),
            client: Mutex::new(client),
            pace: Mutex::default(),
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
        if !self.connector.endpoints.contain(&url) {
            let refused = NoResponse(format!("{origin} is not a configured endpoint"));
            return Err(HttpError::new(HttpErrorKind::Unknown, refused));
        }
        match self.exchange(request, &origin).await {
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
                let kind = match error.kind() {
                    _ if is_hopeless => HttpErrorKind::Unknown,
                    // With these kinds, the library would not repeat a deletion.
                    HttpErrorKind::Timeout | HttpErrorKind::Interrupted => HttpErrorKind::Request,
                    kind => kind,
                };
                Err(HttpError::new(kind, NoResponse(why)))
            }
        }
    }

    /// Repeats a request while it is too slow, each time with a larger allowance.
    async fn exchange(
        &self,
        request: HttpRequest,
        origin: &str,
    ) -> Result<HttpResponse, HttpError> {
        let env = &self.connector.env;
        let began = env.monotonic();
        let first = self.pace.lock().first(began);
        for allowance in first.and_larger() {
            if let Some(response) = self.attempt(request.clone(), allowance).await? {
                return Ok(response);
            }
            let (method, seconds) = (request.method(), (env.monotonic() - began).as_secs());
            tracing::warn!(
                "{origin} has not completed a {method} request in {seconds} s; closing its connections"
            );
            self.failures_in_a_row.fetch_add(1, Ordering::Relaxed);
            // The idle connections may be dead too, as after a firewall has forgotten them.
            let client = self.connector.new_client();
            *self.client.lock() =
                client.map_err(|error| HttpError::new(HttpErrorKind::Unknown, error))?;
        }
        let why = NoResponse("it does not answer in time".to_owned());
        Err(HttpError::new(HttpErrorKind::Timeout, why))
    }

    /// Also reads the body, because the library repeats no list whose body breaks off. `None`: it is too slow.
    async fn attempt(
        &self,
        request: HttpRequest,
        allowance: Allowance,
    ) -> Result<Option<HttpResponse>, HttpError> {
        let env = &self.connector.env;
        let (client, began) = (self.client.lock().clone(), env.monotonic());
        // An upload is timed by its size: the buffers of the kernel hide its progress.
        let sent = request.body().content_length();
        let response = env.timeout(allowance.time_for(sent), client.call(request));
        let Ok(response) = response.await else {
            return Ok(None);
        };
        let (head, body) = response?.into_parts();
        let (mut parts, mut content) = (body.bytes_stream(), Vec::new());
        loop {
            let deadline = began + allowance.time_for(sent + content.len());
            let left = deadline.saturating_sub(env.monotonic());
            let part = env.timeout(left.min(allowance.silence_max()), parts.try_next());
            match part.await {
                Ok(Ok(Some(part))) => content.extend_from_slice(&part),
                Ok(Ok(None)) => break,
                Ok(Err(error)) => return Err(HttpError::new(HttpErrorKind::Interrupted, error)),
                Err(_) => return Ok(None),
            }
        }
        let (bytes, now) = (sent + content.len(), env.monotonic());
        self.pace.lock().note(bytes, now - began, now);
        Ok(Some(HttpResponse::from_parts(head, content.into())))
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
