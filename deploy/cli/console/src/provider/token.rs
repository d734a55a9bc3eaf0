//! Checks what the provider has signed (OpenID Connect Core, section 3.1.3.7). Pure.
//!
//! The library verifies the signature. Its own reader of claims is not used, because it refuses a token in which any standard claim
//! has an unusual type, and many providers send such claims. Only those that decide something are read here.

use std::time::Duration;

use data_encoding::BASE64URL_NOPAD;
use openidconnect::{
    JsonWebKey as _, JsonWebKeyId,
    core::{CoreJsonWebKeySet, CoreJwsSigningAlgorithm as Algorithm},
};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;

use super::{ProviderError, Registration, invalid};
use crate::limits::AUTHENTICATION_SLACK;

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

#[derive(Deserialize)]
struct Header {
    alg: Algorithm,
    kid: Option<JsonWebKeyId>,
    /// Extensions that a reader must understand. We know none.
    crit: Option<Value>,
}

/// The claims of a token that the provider has signed for this client.
pub(super) fn claims_of(
    token: &str,
    keys: &CoreJsonWebKeySet,
    own: &Registration,
) -> Result<Value, ProviderError> {
    let claims = verified(token, keys)
        .ok_or_else(|| invalid("the token has no valid signature of one of its keys"))?;
    let audiences = claims["aud"]
        .as_array()
        .map_or(std::slice::from_ref(&claims["aud"]), Vec::as_slice);
    // A token for several audiences must say that it was issued to this one.
    let is_party = match &claims["azp"] {
        Value::Null => audiences.len() == 1,
        party => *party == own.client_id,
    };
    require(claims["iss"] == own.issuer, "the token has another issuer")?;
    require(
        is_party && audiences.iter().any(|it| *it == own.client_id),
        "the token was issued to another client",
    )?;
    require(
        claims["sub"].as_str().is_some_and(|it| !it.is_empty()),
        "the token has no subject",
    )?;
    Ok(claims)
}

/// Checks that an ID token is current, and belongs to the attempt with this nonce. `now_ms`: Unix milliseconds.
pub(super) fn check_current(claims: &Value, nonce: &str, now_ms: i64) -> Result<(), ProviderError> {
    require(
        seconds(&claims["exp"]).is_some_and(|end| (now_ms as f64) < 1000.0 * end),
        "the ID token has expired",
    )?;
    require(
        seconds(&claims["iat"]).is_some(),
        "the ID token has no time of issue",
    )?;
    require(claims["nonce"] == nonce, "the ID token has another nonce")
}

/// Whether the person has shown their credentials during an attempt of this age. `None`: the provider does not say.
pub(crate) fn is_fresh(claims: &Value, attempt_age: Duration) -> Option<bool> {
    // Both times are by the provider's clock, so ours may differ from it.
    let age = seconds(&claims["iat"])? - seconds(&claims["auth_time"])?;
    Some(age <= (attempt_age + AUTHENTICATION_SLACK).as_secs_f64())
}

fn verified(token: &str, keys: &CoreJsonWebKeySet) -> Option<Value> {
    let (signed, signature) = token.rsplit_once('.')?;
    let (header, claims) = signed.split_once('.')?;
    let (header, signature): (Header, _) = (json(header)?, decoded(signature)?);
    let mut named = keys
        .keys()
        .iter()
        .filter(|key| header.kid.is_none() || key.key_id() == header.kid.as_ref());
    let is_signed = ALGORITHMS.contains(&header.alg)
        && header.crit.is_none()
        && named.any(|key| {
            key.verify_signature(&header.alg, signed.as_bytes(), &signature)
                .is_ok()
        });
    json(claims).filter(|_| is_signed)
}

fn json<T: DeserializeOwned>(part: &str) -> Option<T> {
    serde_json::from_slice(&decoded(part)?).ok()
}

fn decoded(part: &str) -> Option<Vec<u8>> {
    BASE64URL_NOPAD
        .decode(part.trim_end_matches('=').as_bytes())
        .ok()
}

/// Some providers send a number as a string.
fn seconds(claim: &Value) -> Option<f64> {
    claim.as_f64().or_else(|| claim.as_str()?.parse().ok())
}

fn require(holds: bool, otherwise: &str) -> Result<(), ProviderError> {
    holds.then_some(()).ok_or_else(|| invalid(otherwise))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use openidconnect::{PrivateSigningKey as _, core::CoreEdDsaPrivateSigningKey};
    use serde_json::json;

    use super::*;

    /// An Ed25519 key in PKCS #8, whose 32 bytes all have this value.
    fn key(byte: u8) -> CoreEdDsaPrivateSigningKey {
        let head = data_encoding::HEXLOWER
            .decode(b"302e020100300506032b657004220420")
            .unwrap();
        let (label, body) = (
            "PRIVATE KEY",
            data_encoding::BASE64.encode(&[head, vec![byte; 32]].concat()),
        );
        CoreEdDsaPrivateSigningKey::from_ed25519_pem(
            &format!("-----BEGIN {label}-----\n{body}\n-----END {label}-----\n"),
            None,
        )
        .unwrap()
    }

    fn is_accepted(header: Value, changes: &Value, signer: u8) -> bool {
        let mut claims = json!({ "iss": "provider", "aud": "console", "sub": "1", "nonce": "n", "iat": 90, "exp": 101 });
        claims
            .as_object_mut()
            .unwrap()
            .extend(changes.as_object().unwrap().clone());
        let signed = [header, claims]
            .map(|it| BASE64URL_NOPAD.encode(it.to_string().as_bytes()))
            .join(".");
        let signature = key(signer)
            .sign(&Algorithm::EdDsa, signed.as_bytes())
            .unwrap();
        let own = Registration {
            issuer: "provider".to_owned(),
            client_id: "console".to_owned(),
            client_secret: None,
            ca_pem: None,
            scopes: Vec::new(),
            single_sign_on: false,
            origin: String::new(),
        };
        let keys = CoreJsonWebKeySet::new(vec![key(1).as_verification_key()]);
        let claims = claims_of(
            &format!("{signed}.{}", BASE64URL_NOPAD.encode(&signature)),
            &keys,
            &own,
        );
        claims
            .and_then(|it| check_current(&it, "n", 100_000))
            .is_ok()
    }

    #[test]
    fn only_the_claims_that_decide_something_can_refuse_a_token() {
        for (changes, expected) in [
            (
                json!({ "updated_at": "2026-03-01", "email": ["a"], "address": "here", "amr": "pwd" }),
                true,
            ),
            (
                json!({ "aud": ["other", "console"], "azp": "console" }),
                true,
            ),
            (json!({ "aud": ["other", "console"] }), false),
            (json!({ "aud": "other", "azp": "console" }), false),
            (json!({ "azp": "other" }), false),
            (json!({ "iss": "other" }), false),
            (json!({ "nonce": "other" }), false),
            (json!({ "exp": 100 }), false),
        ] {
            assert_eq!(
                is_accepted(json!({ "alg": "EdDSA" }), &changes, 1),
                expected,
                "{changes}"
            );
        }
        for missing in ["iss", "aud", "sub", "nonce", "iat", "exp"] {
            assert!(
                !is_accepted(json!({ "alg": "EdDSA" }), &json!({ missing: null }), 1),
                "{missing}"
            );
        }
    }

    #[test]
    fn a_token_needs_the_signature_of_a_published_key() {
        for (header, signer) in [
            (json!({ "alg": "EdDSA" }), 2),
            (json!({ "alg": "none" }), 1),
            (json!({ "alg": "HS256" }), 1),
            (json!({ "alg": "EdDSA", "kid": "other" }), 1),
            (json!({ "alg": "EdDSA", "crit": ["b64"] }), 1),
        ] {
            assert!(!is_accepted(header.clone(), &json!({}), signer), "{header}");
        }
    }

    #[test]
    fn credentials_from_before_the_attempt_are_not_fresh() {
        let shown_at = |time: Value| {
            is_fresh(
                &json!({ "iat": 1000, "auth_time": time }),
                Duration::from_secs(60),
            )
        };
        assert_eq!(
            [json!(950), json!("900"), Value::Null].map(shown_at),
            [Some(true), Some(false), None]
        );
    }
}
