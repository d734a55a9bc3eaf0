//! The identity provider: its description, the exchange of a code, and the checks of the ID token.
//!
//! Its keys are fetched for each token, and never kept. So a new key works at once, and a withdrawn one stops at once.

mod connection;

use std::{error::Error, iter, time::Duration};

use openidconnect::{
    AdditionalClaims, AuthType, AuthorizationCode, ClientId, ClientSecret, CsrfToken,
    EndpointMaybeSet, EndpointNotSet, EndpointSet, IdToken, IssuerUrl, Nonce,
    OAuth2TokenResponse as _, PkceCodeChallenge, PkceCodeVerifier, RedirectUrl, Scope,
    TokenResponse as _, UserInfoClaims,
    core::{
        CoreAuthPrompt, CoreAuthenticationFlow, CoreClient, CoreClientAuthMethod, CoreGenderClaim,
        CoreIdToken, CoreIdTokenVerifier, CoreJsonWebKeySet, CoreJweContentEncryptionAlgorithm,
        CoreJwsSigningAlgorithm as Algorithm, CoreProviderMetadata,
    },
};
use quorate_gateway::console::staff::SIGNED_IN;
use quorate_link::Env;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use tokio::sync::Mutex;
use zeroize::Zeroizing;

use crate::{address, attempt::Secrets, limits::DISCOVERY_AGE_MAX, people};
use connection::{Connection, NoAnswer};

/// Only those with a public key: with a shared secret, the console could sign tokens itself.
const ALGORITHMS: [Algorithm; 9] = [
    Algorithm::RsaSsaPkcs1V15Sha256,
    Algorithm::RsaSsaPkcs1V15Sha384,
    Algorithm::RsaSsaPkcs1V15Sha512,
    Algorithm::RsaSsaPssSha256,
    Algorithm::RsaSsaPssSha384,
    Algorithm::RsaSsaPssSha512,
    Algorithm::EcdsaP256Sha256,
    Algorithm::EcdsaP384Sha384,
    Algorithm::EdDsa,
];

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
    registration: Registration,
    issuer: IssuerUrl,
    redirect: RedirectUrl,
    connection: Connection,
    /// The last attempt to read its description, and when that ended.
    discovered: Mutex<Option<(Duration, Result<CoreProviderMetadata, ProviderError>)>>,
    env: Env,
}

type Client = CoreClient<
    EndpointSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointMaybeSet,
    EndpointMaybeSet,
>;

/// The claims that the standard does not define, such as groups.
#[derive(Debug, Deserialize, Serialize)]
struct OtherClaims {
    #[serde(flatten)]
    claims: Map<String, Value>,
}

impl AdditionalClaims for OtherClaims {}

type Token = IdToken<OtherClaims, CoreGenderClaim, CoreJweContentEncryptionAlgorithm, Algorithm>;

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
        let client = self.client(self.discover().await?);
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
            request = request.add_prompt(CoreAuthPrompt::Login);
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
        let keys_url = description.jwks_uri().clone();
        let client = self.client(description);
        let exchange = client.exchange_code(AuthorizationCode::new(code.to_owned()))?;
        let tokens = exchange
            .set_pkce_verifier(PkceCodeVerifier::new(secrets.verifier.clone()))
            .request_async(&self.connection)
            .await
            .map_err(failed)?;
        let token = tokens
            .id_token()
            .ok_or_else(|| invalid("it has no ID token"))?;
        let keys = CoreJsonWebKeySet::fetch_async(&keys_url, &self.connection).await;
        let mut claims = self.verify(token, keys.map_err(failed)?, secrets)?;

        let is_complete = needed
            .iter()
            .all(|name| people::claim(&claims, name).is_some());
        if is_complete || client.user_info_url().is_none() {
            return Ok(claims);
        }
        let subject = serde_json::from_value(claims["sub"].clone()).map_err(failed)?;
        let request = client.user_info(tokens.access_token().clone(), Some(subject))?;
        let more: UserInfoClaims<OtherClaims, CoreGenderClaim> = request
            .request_async(&self.connection)
            .await
            .map_err(failed)?;
        let more = serde_json::to_value(more).map_err(failed)?;
        for (name, value) in more.as_object().into_iter().flatten() {
            if claims.get(name).is_none() {
                claims[name] = value.clone();
            }
        }
        Ok(claims)
    }

    /// Checks the signature, the issuer, the audience, the expiry and the nonce.
    fn verify(
        &self,
        token: &CoreIdToken,
        keys: CoreJsonWebKeySet,
        secrets: &Secrets,
    ) -> Result<Value, ProviderError> {
        // The library's client has dropped the claims that it does not know.
        let token: Token = token.to_string().parse().map_err(failed)?;
        let own = ClientId::new(self.registration.client_id.clone());
        let verifier =
            CoreIdTokenVerifier::new_public_client(own.clone(), self.issuer.clone(), keys)
                .set_allowed_algs(ALGORITHMS)
                .set_other_audience_verifier_fn(|_| true);
        let nonce = Nonce::new(secrets.nonce.clone());
        let claims = token.claims(&verifier, &nonce).map_err(failed)?;
        // A token for several audiences must say that it was issued to this one. The library leaves that to its caller.
        let is_own = match claims.authorized_party() {
            Some(party) => *party == own,
            None => claims.audiences().len() == 1,
        };
        if !is_own {
            return Err(invalid("the ID token was issued to another client"));
        }
        serde_json::to_value(claims).map_err(failed)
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

    fn client(&self, description: CoreProviderMetadata) -> Client {
        // The standard's default is the header, and a few providers take the secret only in the body.
        let methods = description.token_endpoint_auth_methods_supported();
        let lacks_header =
            methods.is_some_and(|it| !it.contains(&CoreClientAuthMethod::ClientSecretBasic));
        let place = if lacks_header {
            AuthType::RequestBody
        } else {
            AuthType::BasicAuth
        };
        let id = ClientId::new(self.registration.client_id.clone());
        let secret = self.registration.client_secret.as_deref().cloned();
        CoreClient::from_provider_metadata(description, id, secret.map(ClientSecret::new))
            .set_auth_type(place)
            .set_redirect_uri(self.redirect.clone())
    }
}

impl From<openidconnect::ConfigurationError> for ProviderError {
    fn from(error: openidconnect::ConfigurationError) -> Self {
        failed(error)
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
