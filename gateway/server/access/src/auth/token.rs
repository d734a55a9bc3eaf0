//! The session token: PASETO v4.local, encrypted and authenticated with keys that all gateways of the cluster share.
//!
//! The cluster id is an implicit assertion: it binds the token to the cluster without making it longer. A gateway
//! decrypts a token once and then remembers its session.

use std::collections::HashMap;

use jiff::Timestamp;
use parking_lot::Mutex;
use pasetors::{
    Local,
    keys::SymmetricKey,
    token::UntrustedToken,
    version4::{LocalToken, V4},
};
use quorate_proto::{
    ids::{DeviceId, SiteCode, SiteType},
    sale::SaleSite,
    site::{KeyId, Region},
};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::{Session, mac};
use crate::limits;

/// Seals and opens tokens.
pub struct Tokens {
    /// The first seals, all open.
    keys: Vec<SymmetricKey<V4>>,
    assertion: String,
    opened: Mutex<Opened>,
}

/// Sessions by token. Those that were not used while as many others were are forgotten.
#[derive(Default)]
struct Opened {
    recent: HashMap<Box<str>, Session>,
    older: HashMap<Box<str>, Session>,
}

impl Opened {
    fn get(&mut self, token: &str) -> Option<Session> {
        if let Some(session) = self.recent.get(token) {
            return Some(*session);
        }
        let (token, session) = self.older.remove_entry(token)?;
        self.insert(token, session);
        Some(session)
    }

    fn insert(&mut self, token: Box<str>, session: Session) {
        if self.recent.len() >= limits::OPENED_TOKENS_MAX / 2 {
            self.older = std::mem::take(&mut self.recent);
        }
        self.recent.insert(token, session);
    }
}

/// Why a token is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// Damaged, forged, or of another cluster.
    #[error("the session token is not valid here; open a session")]
    Invalid,
    /// It was valid.
    #[error("the session has expired; open a new one")]
    Expired,
}

/// The sealed content. Names are those that PASETO registers where it has one.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Claims<'a> {
    /// The site's code.
    sub: &'a str,
    /// The device.
    dev: &'a str,
    /// The id of the device's key.
    key: u64,
    /// The site's type, as a number.
    typ: u32,
    /// The site's region.
    reg: std::borrow::Cow<'a, str>,
    iat: Timestamp,
    exp: Timestamp,
}

impl Tokens {
    /// With at least one key.
    pub fn new(token_keys: &[Zeroizing<[u8; 32]>], cluster_id: &str) -> Tokens {
        let key = |token_key: &Zeroizing<[u8; 32]>| {
            let key = mac::derive(token_key, "quorate session token v1");
            SymmetricKey::from(&*key).expect("the library accepts 32 bytes")
        };
        Tokens {
            keys: token_keys.iter().map(key).collect(),
            assertion: format!("quorate-session-v1:{cluster_id}"),
            opened: Mutex::default(),
        }
    }

    /// Seals a session. `None` if a time is beyond the calendar or the library has no randomness.
    pub fn seal(&self, session: &Session, now_ms: i64) -> Option<String> {
        let claims = Claims {
            sub: session.site.code.as_str(),
            dev: session.device.as_str(),
            key: session.key.0,
            typ: u32::from(session.site.site_type.get()),
            reg: session.site.region.as_str().into(),
            iat: Timestamp::from_millisecond(now_ms).ok()?,
            exp: Timestamp::from_millisecond(session.expires_ms).ok()?,
        };
        let payload = serde_json::to_vec(&claims).ok()?;
        let assertion = Some(self.assertion.as_bytes());
        LocalToken::encrypt(&self.keys[0], &payload, None, assertion).ok()
    }

    /// Opens a token.
    pub fn verify(&self, token: &str, now_ms: i64) -> Result<Session, TokenError> {
        let known = self.opened.lock().get(token);
        let session = match known {
            Some(session) => session,
            None => {
                let session = self.open(token).ok_or(TokenError::Invalid)?;
                self.opened.lock().insert(token.into(), session);
                session
            }
        };
        if now_ms >= session.expires_ms {
            return Err(TokenError::Expired);
        }
        Ok(session)
    }

    fn open(&self, token: &str) -> Option<Session> {
        if token.len() > limits::TOKEN_BYTES_MAX {
            return None;
        }
        let token = UntrustedToken::<Local, V4>::try_from(token).ok()?;
        if !token.untrusted_footer().is_empty() {
            return None;
        }
        let assertion = Some(self.assertion.as_bytes());
        let mut keys = self.keys.iter();
        let trusted =
            keys.find_map(|key| LocalToken::decrypt(key, &token, None, assertion).ok())?;
        session_of(trusted.payload())
    }
}

/// The session that a decrypted token describes.
pub fn session_of(claims: &str) -> Option<Session> {
    let claims: Claims<'_> = serde_json::from_str(claims).ok()?;
    Some(Session {
        site: SaleSite {
            code: SiteCode::parse(claims.sub).ok()?,
            site_type: SiteType::try_from(claims.typ).ok()?,
            region: Region::new(&claims.reg)?,
        },
        device: DeviceId::parse(claims.dev).ok()?,
        key: KeyId(claims.key),
        expires_ms: claims.exp.as_millisecond(),
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    const NOW: i64 = 1_584_241_200_000;

    fn session() -> Session {
        Session {
            site: SaleSite {
                code: SiteCode::parse("11841176").unwrap(),
                site_type: SiteType::PHARMACY,
                region: Region::new("서울특별시 \"quoted\"").unwrap(),
            },
            device: DeviceId::parse("till-1").unwrap(),
            key: KeyId(u64::MAX),
            expires_ms: NOW + 60_000,
        }
    }

    fn tokens(key: u8, cluster_id: &str) -> Tokens {
        Tokens::new(&[[key; 32].into()], cluster_id)
    }

    #[test]
    fn the_longest_session_fits_into_a_token() {
        let mut session = session();
        session.site.code = SiteCode::parse(&"1".repeat(32)).unwrap();
        session.device = DeviceId::parse(&"d".repeat(64)).unwrap();
        // JSON doubles each of these.
        let region = "\"".repeat(quorate_proto::limits::REGION_BYTES_MAX);
        session.site.region = Region::new(&region).unwrap();
        let tokens = tokens(1, &"c".repeat(64));
        let sealed = tokens.seal(&session, NOW).unwrap();
        assert_eq!(tokens.verify(&sealed, NOW), Ok(session));
    }

    #[test]
    fn the_first_key_seals_and_all_open() {
        let rotating = Tokens::new(&[[2; 32].into(), [1; 32].into()], "demo");
        let (old, new) = (tokens(1, "demo"), tokens(2, "demo"));
        let sealed = |tokens: &Tokens| tokens.seal(&session(), NOW).unwrap();
        assert_eq!(rotating.verify(&sealed(&old), NOW), Ok(session()));
        assert_eq!(new.verify(&sealed(&rotating), NOW), Ok(session()));
        assert!(old.verify(&sealed(&rotating), NOW).is_err());
    }

    #[test]
    fn a_token_contains_the_session_until_it_expires() {
        let tokens = tokens(1, "demo");
        let sealed = tokens.seal(&session(), NOW).unwrap();
        assert!(sealed.starts_with("v4.local."));
        assert_eq!(tokens.verify(&sealed, NOW), Ok(session()));
        assert_eq!(tokens.verify(&sealed, NOW + 59_999), Ok(session()));
        assert_eq!(
            tokens.verify(&sealed, NOW + 60_000),
            Err(TokenError::Expired)
        );
    }

    #[test]
    fn sessions_that_are_used_are_remembered() {
        let mut opened = Opened::default();
        for number in 0..2 * limits::OPENED_TOKENS_MAX {
            opened.insert(number.to_string().into(), session());
            assert_eq!(opened.get("0"), Some(session()));
        }
        assert_eq!(opened.get("1"), None);
        assert!(opened.recent.len() + opened.older.len() <= limits::OPENED_TOKENS_MAX);
    }

    #[test]
    fn another_key_or_cluster_cannot_read_it() {
        let sealed = tokens(1, "demo").seal(&session(), NOW).unwrap();
        for other in [tokens(2, "demo"), tokens(1, "other")] {
            assert_eq!(other.verify(&sealed, NOW), Err(TokenError::Invalid));
        }
    }

    #[test]
    fn a_modified_token_is_refused() {
        let tokens = tokens(1, "demo");
        let sealed = tokens.seal(&session(), NOW).unwrap();
        for at in 0..sealed.len() {
            let mut tampered = sealed.clone().into_bytes();
            tampered[at] = if tampered[at] == b'A' { b'B' } else { b'A' };
            let tampered = String::from_utf8(tampered).unwrap();
            assert_eq!(
                tokens.verify(&tampered, NOW),
                Err(TokenError::Invalid),
                "character {at}"
            );
        }
        for invalid in ["", "v4.local.", "v4.local.AAAA", "v4.public.AAAA", "."] {
            assert_eq!(tokens.verify(invalid, NOW), Err(TokenError::Invalid));
        }
        let with_footer = format!("{sealed}.Zm9vdGVy");
        assert_eq!(tokens.verify(&with_footer, NOW), Err(TokenError::Invalid));
        let long = format!("{sealed}{}", "A".repeat(limits::TOKEN_BYTES_MAX));
        assert_eq!(tokens.verify(&long, NOW), Err(TokenError::Invalid));
    }
}
