//! The challenge that a device signs to open a session.
//!
//! Layout: version (1) ‖ nonce (16) ‖ expiry, Unix milliseconds, big-endian (8) ‖ tag (32). The tag is an HMAC of
//! everything before it, the cluster, the site and the device, each preceded by its length. Another device cannot use
//! the challenge.

use ed25519_dalek::{Signature, VerifyingKey};
use hmac::Mac as _;
use quorate_link::Env;
use quorate_proto::ids::{DeviceId, SiteCode};
use zeroize::Zeroizing;

use super::mac::{self, KeyedMac};
use crate::limits;

/// What a device signs: this, then the challenge.
const SIGNED_PREFIX: &[u8] = b"quorate-session-v1";

const VERSION: u8 = 1;
const BODY_BYTES: usize = 1 + 16 + 8;
const TAG_BYTES: usize = 32;

/// Bytes of a challenge.
const CHALLENGE_BYTES: usize = BODY_BYTES + TAG_BYTES;

/// Issues and checks challenges.
pub struct Challenger {
    /// One for each key. The first issues, all check.
    keyed: Vec<KeyedMac>,
}

/// A challenge and when it expires, Unix milliseconds.
pub struct Challenge {
    pub bytes: [u8; CHALLENGE_BYTES],
    pub expires_ms: i64,
}

/// Why a challenge is not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChallengeError {
    /// Issued by another cluster, or for another site or device.
    #[error("the challenge was not issued for this site and device")]
    Foreign,
    /// Two minutes have passed.
    #[error("the challenge has expired; request a new one")]
    Expired,
}

impl Challenger {
    /// With at least one key.
    pub fn new(token_keys: &[Zeroizing<[u8; 32]>], cluster_id: &str) -> Challenger {
        let keyed = |token_key: &Zeroizing<[u8; 32]>| {
            let mut keyed = mac::keyed(&mac::derive(token_key, "quorate challenge v1"));
            update_with_length(&mut keyed, cluster_id.as_bytes());
            keyed
        };
        Challenger {
            keyed: token_keys.iter().map(keyed).collect(),
        }
    }

    /// A new challenge for this device.
    pub fn issue(&self, site: &SiteCode, device: &DeviceId, env: &Env) -> Challenge {
        let lifetime_ms = limits::CHALLENGE_LIFETIME.as_millis() as i64;
        let expires_ms = env.unix_ms().saturating_add(lifetime_ms);
        let mut bytes = [0; CHALLENGE_BYTES];
        bytes[0] = VERSION;
        env.random.fill(&mut bytes[1..17]);
        bytes[17..BODY_BYTES].copy_from_slice(&expires_ms.to_be_bytes());
        let tag = mac_of(&self.keyed[0], &bytes[..BODY_BYTES], site, device).finalize();
        bytes[BODY_BYTES..].copy_from_slice(&tag.into_bytes());
        Challenge { bytes, expires_ms }
    }

    /// Checks that the challenge was issued for this device and has not expired.
    pub fn check(
        &self,
        challenge: &[u8],
        site: &SiteCode,
        device: &DeviceId,
        now_ms: i64,
    ) -> Result<(), ChallengeError> {
        if challenge.len() != CHALLENGE_BYTES || challenge[0] != VERSION {
            return Err(ChallengeError::Foreign);
        }
        let (body, tag) = challenge.split_at(BODY_BYTES);
        let issued = |keyed| mac_of(keyed, body, site, device).verify_slice(tag).is_ok();
        if !self.keyed.iter().any(issued) {
            return Err(ChallengeError::Foreign);
        }
        let mut expires_ms = [0; 8];
        expires_ms.copy_from_slice(&body[17..]);
        if now_ms >= i64::from_be_bytes(expires_ms) {
            return Err(ChallengeError::Expired);
        }
        Ok(())
    }
}

fn mac_of(keyed: &KeyedMac, body: &[u8], site: &SiteCode, device: &DeviceId) -> KeyedMac {
    let mut mac = keyed.clone();
    update_with_length(&mut mac, body);
    update_with_length(&mut mac, site.as_bytes());
    update_with_length(&mut mac, device.as_bytes());
    mac
}

fn update_with_length(mac: &mut KeyedMac, part: &[u8]) {
    mac.update(&(part.len() as u64).to_be_bytes());
    mac.update(part);
}

/// Reads a device's public key. A weak key is refused: forged signatures would be valid under it.
pub fn public_key(bytes: &[u8]) -> Option<VerifyingKey> {
    let key = VerifyingKey::from_bytes(bytes.try_into().ok()?).ok()?;
    (!key.is_weak()).then_some(key)
}

/// Whether the device with this public key signed this challenge.
pub fn signed_challenge(public: &[u8], challenge: &[u8], signature: &[u8]) -> bool {
    signed_by(public, &[SIGNED_PREFIX, challenge].concat(), signature)
}

/// Whether the device with this public key signed this message, which must start with a prefix that no other kind of
/// message has. Strict: refuses weak keys and non-canonical signatures.
pub fn signed_by(public: &[u8], message: &[u8], signature: &[u8]) -> bool {
    let Some(key) = public_key(public) else {
        return false;
    };
    Signature::from_slice(signature)
        .is_ok_and(|signature| key.verify_strict(message, &signature).is_ok())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use ed25519_dalek::{Signer as _, SigningKey};

    use super::*;

    fn site(code: &str) -> SiteCode {
        SiteCode::parse(code).unwrap()
    }

    fn device(id: &str) -> DeviceId {
        DeviceId::parse(id).unwrap()
    }

    fn challenger(keys: &[u8], cluster_id: &str) -> Challenger {
        let keys: Vec<_> = keys.iter().map(|key| [*key; 32].into()).collect();
        Challenger::new(&keys, cluster_id)
    }

    #[test]
    fn a_challenge_is_valid_for_one_device_until_it_expires() {
        let env = Env::system();
        let challenger = challenger(&[1], "demo");
        let (a, one) = (site("A"), device("1"));
        let challenge = challenger.issue(&a, &one, &env);
        let (bytes, expires_ms) = (&challenge.bytes, challenge.expires_ms);
        let check = |by: &Challenger, site: &SiteCode, device: &DeviceId, now_ms: i64| {
            by.check(bytes, site, device, now_ms)
        };

        assert_eq!(check(&challenger, &a, &one, expires_ms - 1), Ok(()));
        assert_eq!(
            check(&challenger, &a, &one, expires_ms),
            Err(ChallengeError::Expired)
        );
        for (other_site, other_device) in [("A", "2"), ("B", "1"), ("A1", "1"), ("1", "A")] {
            assert_eq!(
                check(&challenger, &site(other_site), &device(other_device), 0),
                Err(ChallengeError::Foreign)
            );
        }
        for other in [
            self::challenger(&[2], "demo"),
            self::challenger(&[1], "other"),
        ] {
            assert_eq!(check(&other, &a, &one, 0), Err(ChallengeError::Foreign));
        }
        // While the key is replaced.
        let rotating = self::challenger(&[2, 1], "demo");
        assert_eq!(check(&rotating, &a, &one, 0), Ok(()));
    }

    #[test]
    fn a_modified_challenge_is_refused() {
        let challenger = challenger(&[1], "demo");
        let (site, device) = (site("A"), device("1"));
        let original = challenger.issue(&site, &device, &Env::system()).bytes;
        for at in 0..CHALLENGE_BYTES {
            let mut tampered = original;
            tampered[at] ^= 1;
            assert_eq!(
                challenger.check(&tampered, &site, &device, 0),
                Err(ChallengeError::Foreign),
                "byte {at}"
            );
        }
        for length in [0, 1, BODY_BYTES, CHALLENGE_BYTES - 1] {
            assert!(
                challenger
                    .check(&original[..length], &site, &device, 0)
                    .is_err()
            );
        }
    }

    #[test]
    fn each_challenge_is_different() {
        let challenger = challenger(&[1], "demo");
        let issue = || {
            challenger
                .issue(&site("A"), &device("1"), &Env::system())
                .bytes
        };
        assert_ne!(issue(), issue());
    }

    #[test]
    fn only_signatures_of_the_device_are_valid() {
        let key = SigningKey::from_bytes(&[5; 32]);
        let other = SigningKey::from_bytes(&[6; 32]);
        let challenge = [9; CHALLENGE_BYTES];
        let message = [SIGNED_PREFIX, &challenge].concat();
        let signature = key.sign(&message).to_bytes();
        let public = key.verifying_key().to_bytes();

        assert!(signed_challenge(&public, &challenge, &signature));
        let bare = key.sign(&challenge).to_bytes();
        assert!(
            !signed_challenge(&public, &challenge, &bare),
            "without the prefix"
        );
        let foreign = other.sign(&message).to_bytes();
        assert!(!signed_challenge(&public, &challenge, &foreign));
        assert!(!signed_challenge(&public, &challenge, &signature[..63]));
        assert!(!signed_challenge(&public[..31], &challenge, &signature));
        assert!(!signed_challenge(&[], &challenge, &signature));
    }

    #[test]
    fn weak_keys_are_refused() {
        // The neutral element of the curve: forged signatures are valid under it.
        let mut neutral = [0; 32];
        neutral[0] = 1;
        assert!(public_key(&neutral).is_none());
        assert!(public_key(&SigningKey::from_bytes(&[5; 32]).verifying_key().to_bytes()).is_some());
    }
}
