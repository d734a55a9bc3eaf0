//! Serves the console's page, and signs an organisation's staff in to it with the code flow of OpenID Connect.
//!
//! * [`page`]: the files of the page, and who may send its calls.
//! * [`provider`]: the calls to the identity provider, and the checks of its answers.
//! * `attempt`: the state, nonce and PKCE verifier of one attempt.
//! * [`people`]: from the provider's claims to a name and roles.
//! * [`sessions`]: who is signed in, and until when.
//! * [`address`] and [`https`]: where browsers and the provider are reached, and TLS for browsers.
//!
//! Invariants: only signing in needs the provider, so the console starts and sessions go on while it is down. The provider's tokens
//! are dropped once they are checked, and never reach the browser.

#![forbid(unsafe_code)]

pub mod address;
mod attempt;
pub mod https;
pub mod limits;
pub mod page;
pub mod people;
pub mod provider;
pub mod sessions;

use std::collections::BTreeMap;

use crate::page::staff::{Begun, Refusal, SignIn};
use data_encoding::BASE64URL_NOPAD;
use futures_util::{FutureExt as _, future::BoxFuture};
use parking_lot::Mutex;
use quorate_link::{Env, Staff};

use attempt::Attempts;
use people::{People, PersonError};
use provider::{Provider, ProviderError, token};
use sessions::{Lifetimes, Sessions};

/// Signs people in at one provider, and keeps their sessions in memory.
pub struct StaffSignIn {
    provider: Provider,
    people: People,
    attempts: Attempts,
    sessions: Mutex<Sessions>,
    env: Env,
}

impl StaffSignIn {
    /// The provider is first called when somebody signs in.
    pub fn new(provider: Provider, people: People, lifetimes: Lifetimes, env: Env) -> Self {
        Self {
            provider,
            people,
            attempts: Attempts::new(&random_text(&env)),
            sessions: Mutex::new(Sessions::new(lifetimes)),
            env,
        }
    }

    async fn open_session(&self, attempt: &str, query: &str) -> Result<String, Refusal> {
        let answer: BTreeMap<_, _> = form_urlencoded::parse(query.as_bytes()).collect();
        let state = answer.get("state").map_or("", |state| state.as_ref());
        let resumed = self.attempts.resume(attempt, state, self.env.monotonic());
        let secrets = resumed.ok_or(Refusal::Stale)?;
        let Some(code) = answer.get("code") else {
            let shown = |name| Some(answer.get(name)?.chars().take(200).collect::<String>());
            let (error, description) = (shown("error"), shown("error_description"));
            tracing::info!(
                ?error,
                ?description,
                "the provider has not signed a person in"
            );
            return Err(Refusal::Failed);
        };
        let claims = self.provider.redeem(code, &secrets, self.people.claims());
        let claims = claims.await.map_err(refusal_of)?;
        let subject = claims["sub"].as_str().unwrap_or_default();
        let registration = &self.provider.registration;
        let person = self
            .people
            .person(&claims)
            .map(|it| it.with_account(&registration.issuer, subject));
        self.sessions.lock().update(subject, person.as_ref().ok());
        let person = person.map_err(|error| {
            tracing::warn!(subject, "a person is not signed in: {error}");
            match error {
                PersonError::NoRole { .. } => Refusal::NoRole,
                _ => Refusal::Failed,
            }
        })?;
        if !registration.single_sign_on {
            let age = Attempts::age(attempt, self.env.monotonic()).unwrap_or_default();
            check_fresh(subject, token::is_fresh(&claims, age))?;
        }
        let (secret, operator) = (random_text(&self.env), person.to_operator());
        if !self
            .sessions
            .lock()
            .open(&secret, subject, person, self.env.monotonic())
        {
            tracing::warn!(person = %operator, "a person is not signed in: there are too many sessions");
            return Err(Refusal::Full);
        }
        tracing::info!(person = %operator, subject, "signed in");
        Ok(secret)
    }
}

impl SignIn for StaffSignIn {
    fn begin(&self) -> BoxFuture<'_, Result<Begun, Refusal>> {
        async {
            let random = random_text(&self.env);
            let (attempt, secrets) = self.attempts.begin(&random, self.env.monotonic());
            let address = self.provider.address(&secrets).await.map_err(refusal_of)?;
            Ok(Begun { attempt, address })
        }
        .boxed()
    }

    fn finish<'a>(
        &'a self,
        attempt: &'a str,
        query: &'a str,
    ) -> BoxFuture<'a, Result<String, Refusal>> {
        self.open_session(attempt, query).boxed()
    }

    fn person(&self, secret: &str, is_active: bool) -> Option<Staff> {
        let now = self.env.monotonic();
        self.sessions.lock().person(secret, is_active, now)
    }

    fn sign_out(&self, secret: &str) {
        if let Some(person) = self.sessions.lock().end(secret) {
            tracing::info!(person = %person.to_operator(), "signed out");
        }
    }
}

/// Refuses a person whom the provider may only have remembered: somebody else may sit at their computer now.
fn check_fresh(subject: &str, is_fresh: Option<bool>) -> Result<(), Refusal> {
    let why = match is_fresh {
        Some(true) => return Ok(()),
        Some(false) => "has not asked for credentials",
        None => "sends no `auth_time`, so it may not have asked for credentials",
    };
    tracing::warn!(
        subject,
        "a person is not signed in: the provider {why}; see `single_sign_on`"
    );
    Err(Refusal::Remembered)
}

/// Logs the cause, which the browser is not shown.
fn refusal_of(error: ProviderError) -> Refusal {
    tracing::warn!("a person is not signed in: {error}");
    match error {
        ProviderError::Unreachable(_) => Refusal::Unreachable,
        ProviderError::Invalid(_) => Refusal::Failed,
    }
}

/// 256 random bits.
fn random_text(env: &Env) -> String {
    let mut bytes = [0; 32];
    env.random.fill(&mut bytes);
    BASE64URL_NOPAD.encode(&bytes)
}
