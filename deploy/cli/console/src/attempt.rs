//! An attempt to sign in. Pure.
//!
//! The server stores nothing for it, so unauthenticated callers cannot fill its memory. The browser keeps the attempt's time and a
//! random text. The state, the nonce and the PKCE verifier are keyed hashes of these, under a key that only this process has.

use std::time::Duration;

use data_encoding::BASE64URL_NOPAD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

use crate::limits::ATTEMPT_TIME_MAX;

/// What ties the provider's answers to one attempt. Each has 43 characters, the least that PKCE allows.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Secrets {
    pub(crate) state: String,
    pub(crate) nonce: String,
    pub(crate) verifier: String,
}

/// Makes attempts and recognises them. Times are monotonic.
pub(crate) struct Attempts {
    keyed: Hmac<Sha256>,
}

impl Attempts {
    pub(crate) fn new(key: &str) -> Self {
        let keyed = Hmac::new_from_slice(key.as_bytes()).expect("HMAC takes keys of any length");
        Self { keyed }
    }

    /// The text for the browser, and its secrets.
    pub(crate) fn begin(&self, random: &str, now: Duration) -> (String, Secrets) {
        let attempt = format!("{}.{random}", now.as_secs());
        let secrets = self.secrets(&attempt);
        (attempt, secrets)
    }

    /// `None`: the attempt is too old, or `state` belongs to another.
    pub(crate) fn resume(&self, attempt: &str, state: &str, now: Duration) -> Option<Secrets> {
        let state = BASE64URL_NOPAD.decode(state.as_bytes()).ok()?;
        self.hash("state", attempt).verify_slice(&state).ok()?;
        (Self::age(attempt, now)? <= ATTEMPT_TIME_MAX).then(|| self.secrets(attempt))
    }

    /// How long ago an attempt says that it began.
    pub(crate) fn age(attempt: &str, now: Duration) -> Option<Duration> {
        let began = Duration::from_secs(attempt.split_once('.')?.0.parse().ok()?);
        Some(now.saturating_sub(began))
    }

    fn secrets(&self, attempt: &str) -> Secrets {
        let text =
            |purpose| BASE64URL_NOPAD.encode(&self.hash(purpose, attempt).finalize().into_bytes());
        Secrets {
            state: text("state"),
            nonce: text("nonce"),
            verifier: text("verifier"),
        }
    }

    fn hash(&self, purpose: &str, attempt: &str) -> Hmac<Sha256> {
        let message = format!("{purpose} {attempt}");
        self.keyed.clone().chain_update(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_counts_only_for_its_own_attempt_and_in_time() {
        let (attempts, start) = (Attempts::new("key"), Duration::from_secs(50));
        let (attempt, secrets) = attempts.begin("one", start);
        let (other, _) = attempts.begin("two", start);
        let (state, last) = (secrets.state.clone(), start + ATTEMPT_TIME_MAX);
        // The provider and the address bar show the first two.
        assert!(secrets.verifier != secrets.state && secrets.verifier != secrets.nonce);
        assert_eq!(attempts.resume(&attempt, &state, last), Some(secrets));
        let late = last + Duration::from_secs(1);
        assert_eq!(attempts.resume(&attempt, &state, late), None);
        assert_eq!(attempts.resume("60.one", &state, late), None);
        assert_eq!(attempts.resume(&other, &state, start), None);
        assert_eq!(attempts.resume(&attempt, "", start), None);
        assert_eq!(
            Attempts::new("restarted").resume(&attempt, &state, start),
            None
        );
    }
}
