//! The identity provider: its description, the exchange of a code, and the checks of the ID token.
//!
//! Its keys are fetched for each token, and never kept. So a new key works at once, and a withdrawn one stops at once.

mod connection;
pub(crate) mod token;

use std::{error::Error, iter, time::Duration};

use crate::page::staff::SIGNED_IN;
use data_encoding::BASE64;
use openidconnect::{
    ClientId, CsrfToken, IssuerUrl, Nonce, PkceCodeChallenge, PkceCodeVerifier, RedirectUrl, Scope,
    core::{
        CoreAuthPrompt, CoreAuthenticationFlow, CoreClient, CoreClientAuthMethod,
        CoreJsonWebKeySet, CoreProviderMetadata,
    },
    http::{
        Request,
        header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE},
        request::Builder,
    },
};
use quorate_link::Env;
use serde_json::Value;
use tokio::sync::Mutex;
use zeroize::Zeroizing;

use crate::{address, attempt::Secrets, limits::DISCOVERY_AGE_MAX, people};
use connection::{Connection, NoAnswer};

/// How the console is registered at its provider.
pub struct Registration {
    /// The provider's address, exactly as its tokens have it.
    pub issuer: String,
    /// The console's id there.
    pub client_id: String,
    /// `None`: it is a public client.
    pub client_secret: Option<Zeroizing<String>>,
    /// The authorities of the provider's certificate, in PEM. `None`: those of the system.
    pub ca_pem: Option<Vec<u8>>,
    /// The scopes besides `openid`.
    pub scopes: Vec<String>,
    /// Whether a session at the provider is enough. Otherwise it is asked to authenticate the person again.
    pub single_sign_on: bool,
    /// The console's [origin](address::origin).
    pub origin: String,
}

/// Why the provider has confirmed nobody.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ProviderError {
    /// No connection, no answer in time, or an error of its server.
    #[error("the provider does not answer: {0}")]
    Unreachable(String),
    /// It refuses, or its answer fails a check.
    #[error("the provider's answer is not accepted: {0}")]
    Invalid(String),
}

/// One provider.
pub struct Provider {
    pub(crate) registration: Registration,
    issuer: IssuerUrl,
    redirect: RedirectUrl,
    connection: Connection,
    /// The last attempt to read its description, and when that ended.
    discovered: Mutex<Option<(Duration, Result<CoreProviderMetadata, ProviderError>)>>,
    env: Env,
}

impl Provider {
    /// Calls nobody yet.
    ///
    /// # Errors
    /// What is wrong with the registration.
    pub fn new(registration: Registration, env: Env) -> Result<Self, String> {
        let url = address::parse(&registration.issuer).map_err(|why| format!("`issuer`: {why}"))?;
        if registration.client_id.is_empty() {
            return Err("`client_id` is empty".to_owned());
        }
        let redirect = RedirectUrl::new(format!("{}{SIGNED_IN}", registration.origin));
        Ok(Self {
            issuer: IssuerUrl::new(registration.issuer.clone()).map_err(|it| it.to_string())?,
            redirect: redirect.map_err(|it| it.to_string())?,
            connection: Connection::new(&url, registration.ca_pem.as_deref())?,
            discovered: Mutex::default(),
            registration,
            env,
        })
    }

    /// Reads its description and its keys.
    ///
    /// # Errors
    /// See [`ProviderError`].
    pub async fn probe(&self) -> Result<(), ProviderError> {
        self.discover().await.map(drop)
    }

    /// The page at which a person signs in.
    pub(crate) async fn address(&self, secrets: &Secrets) -> Result<String, ProviderError> {
        let id = ClientId::new(self.registration.client_id.clone());
        let client = CoreClient::from_provider_metadata(self.discover().await?, id, None)
            .set_redirect_uri(self.redirect.clone());
        let state = CsrfToken::new(secrets.state.clone());
        let nonce = Nonce::new(secrets.nonce.clone());
        let verifier = PkceCodeVerifier::new(secrets.verifier.clone());
        let scopes = self.registration.scopes.iter().filter(|it| *it != "openid");
        let mut request = client
            .authorize_url(
                CoreAuthenticationFlow::AuthorizationCode,
                || state,
                || nonce,
            )
            .add_scopes(scopes.cloned().map(Scope::new))
            .set_pkce_challenge(PkceCodeChallenge::from_code_verifier_sha256(&verifier));
        if !self.registration.single_sign_on {
            // A provider may ignore the prompt. `max_age` obliges it to say when it last saw the credentials.
            request = request
                .add_prompt(CoreAuthPrompt::Login)
                .set_max_age(Duration::ZERO);
        }
        Ok(request.url().0.into())
    }

    /// The claims about the person who has got this code. If the token lacks one that is `needed`, the provider is asked for more.
    pub(crate) async fn redeem(
        &self,
        code: &str,
        secrets: &Secrets,
        needed: [&str; 2],
    ) -> Result<Value, ProviderError> {
        let description = self.discover().await?;
        let tokens = self.exchange(code, secrets, &description).await?;
        let token = tokens["id_token"]
            .as_str()
            .ok_or_else(|| invalid("it has no ID token"))?;
        let keys = CoreJsonWebKeySet::fetch_async(description.jwks_uri(), &self.connection);
        let keys = keys.await.map_err(failed)?;
        let mut claims = token::claims_of(token, &keys, &self.registration)?;
        token::check_current(&claims, &secrets.nonce, self.env.wall_time().machine_ms)?;

        let is_complete = needed
            .iter()
            .all(|name| people::claim(&claims, name).is_some());
        let Some(url) = description.userinfo_endpoint().filter(|_| !is_complete) else {
            return Ok(claims);
        };
        let bearer = format!(
            "Bearer {}",
            tokens["access_token"].as_str().unwrap_or_default()
        );
        let answer = self
            .call(
                Request::get(url.as_str()).header(AUTHORIZATION, bearer),
                String::new(),
            )
            .await?;
        // The user info is plain JSON, or a signed token.
        let more: Value = serde_json::from_str(&answer)
            .or_else(|_| token::claims_of(answer.trim(), &keys, &self.registration))?;
        if more["sub"] != claims["sub"] {
            return Err(invalid("the user info is about another subject"));
        }
        for (name, value) in more.as_object().into_iter().flatten() {
            if claims.get(name).is_none() {
                claims[name] = value.clone();
            }
        }
        Ok(claims)
    }

    /// Exchanges a code for tokens (RFC 6749, section 4.1.3). The library would refuse an answer whose unused fields have other types.
    async fn exchange(
        &self,
        code: &str,
        secrets: &Secrets,
        description: &CoreProviderMetadata,
    ) -> Result<Value, ProviderError> {
        let url = description
            .token_endpoint()
            .ok_or_else(|| invalid("it has no token endpoint"))?;
        let mut request =
            Request::post(url.as_str()).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("code_verifier", &secrets.verifier),
            ("redirect_uri", &self.redirect),
        ];
        // The standard's default is the header, and a few providers take the secret only in the body.
        let methods = description.token_endpoint_auth_methods_supported();
        let takes_header =
            methods.is_none_or(|it| it.contains(&CoreClientAuthMethod::ClientSecretBasic));
        let id = self.registration.client_id.as_str();
        match self.registration.client_secret.as_deref() {
            Some(secret) if takes_header => {
                let pair = [id, secret]
                    .map(|it| String::from_iter(form_urlencoded::byte_serialize(it.as_bytes())));
                request = request.header(
                    AUTHORIZATION,
                    format!("Basic {}", BASE64.encode(pair.join(":").as_bytes())),
                );
            }
            Some(secret) => form.extend([("client_id", id), ("client_secret", secret)]),
            None => form.push(("client_id", id)),
        }
        let body = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(form)
            .finish();
        serde_json::from_str(&self.call(request, body).await?).map_err(failed)
    }

    /// The body of a successful answer.
    async fn call(&self, request: Builder, body: String) -> Result<String, ProviderError> {
        let request = request
            .header(ACCEPT, "application/json")
            .body(body.into_bytes());
        let answer = self
            .connection
            .send(request.map_err(failed)?)
            .await
            .map_err(failed)?;
        if !answer.status().is_success() {
            let said: Value = serde_json::from_slice(answer.body()).unwrap_or_default();
            return Err(invalid(&format!(
                "{}: {} {}",
                answer.status(),
                said["error"],
                said["error_description"]
            )));
        }
        String::from_utf8(answer.into_body()).map_err(failed)
    }

    /// Callers that arrive meanwhile share the result.
    async fn discover(&self) -> Result<CoreProviderMetadata, ProviderError> {
        let mut last = self.discovered.lock().await;
        if let Some((at, result)) = &*last
            && self.env.monotonic() < *at + DISCOVERY_AGE_MAX
        {
            return result.clone();
        }
        let found = CoreProviderMetadata::discover_async(self.issuer.clone(), &self.connection);
        let result = found.await.map_err(failed).and_then(|description| {
            // Only the browser goes there, so the connection does not check it.
            let page = description.authorization_endpoint().url();
            self.connection.permit(page).map_err(failed)?;
            Ok(description)
        });
        *last = Some((self.env.monotonic(), result.clone()));
        result
    }
}

fn invalid(why: &str) -> ProviderError {
    ProviderError::Invalid(why.to_owned())
}

/// The library's errors say only which step has failed, and their sources say why.
fn failed(error: impl Error + 'static) -> ProviderError {
    let first: &(dyn Error + 'static) = &error;
    let causes: Vec<_> = iter::successors(Some(first), |&it| it.source()).collect();
    if let Some(NoAnswer::Silent(why)) = causes.iter().find_map(|it| it.downcast_ref()) {
        return ProviderError::Unreachable(why.clone());
    }
    let texts: Vec<_> = causes.iter().map(ToString::to_string).collect();
    ProviderError::Invalid(texts.join(": ").replace(char::is_control, " "))
}
