//! The key pair that identifies a device.

use ed25519_dalek::{Signer as _, SigningKey};
use hmac::{Hmac, KeyInit as _, Mac as _};
use quorate_link::Env;
use quorate_proto::ids::RequestId;
use sha2::Sha256;
use zeroize::Zeroizing;

/// Prefix of the signed bytes, so that the signature of a login is valid for nothing else.
const LOGIN_CONTEXT: &[u8] = b"quorate-session-v1";

/// An Ed25519 key pair. Never printed; wiped when dropped.
#[derive(Clone, derive_more::Debug)]
#[debug("DeviceKey {{ .. }}")]
pub struct DeviceKey {
    key: SigningKey,
}

impl DeviceKey {
    /// Draws a new key.
    #[must_use]
    pub fn generate(env: &Env) -> Self {
        let mut seed = Zeroizing::new([0; 32]);
        env.random.fill(&mut *seed);
        Self::from_seed(&seed)
    }

    /// The key of this seed, which is the private key.
    #[must_use]
    pub fn from_seed(seed: &[u8; 32]) -> Self {
        Self {
            key: SigningKey::from_bytes(seed),
        }
    }

    /// The private key.
    #[must_use]
    pub fn seed(&self) -> Zeroizing<[u8; 32]> {
        Zeroizing::new(self.key.to_bytes())
    }

    /// What is enrolled at the site.
    #[must_use]
    pub fn public(&self) -> [u8; 32] {
        self.key.verifying_key().to_bytes()
    }

    /// A request id derived from `parts`: the first 16 bytes of their HMAC-SHA256 under the private key, each part
    /// preceded by its length, as a UUID of version 8. The same parts give the same id; without the key the id reveals
    /// nothing of them.
    ///
    /// A terminal that numbers its receipts can find a sale's id again after a crash, without having stored it:
    ///
    /// ```
    /// use quorate_client::DeviceKey;
    /// use quorate_link::Env;
    ///
    /// let key = DeviceKey::generate(&Env::system());
    /// let request_id = key.request_id(&[b"receipt", b"1041"]);
    ///
    /// let after_restart = DeviceKey::from_seed(&key.seed());
    /// assert_eq!(after_restart.request_id(&[b"receipt", b"1041"]), request_id);
    /// assert_ne!(after_restart.request_id(&[b"receipt", b"1042"]), request_id);
    /// ```
    #[must_use]
    pub fn request_id(&self, parts: &[&[u8]]) -> RequestId {
        derived_request_id(&self.seed(), parts)
    }

    /// The signature with which a device answers the challenge of a login.
    #[must_use]
    pub fn sign_challenge(&self, challenge: &[u8]) -> [u8; 64] {
        self.sign(&[LOGIN_CONTEXT, challenge].concat())
    }

    pub(crate) fn sign(&self, message: &[u8]) -> [u8; 64] {
        self.key.sign(message).to_bytes()
    }
}

/// See [`DeviceKey::request_id`].
pub(crate) fn derived_request_id(key: &[u8; 32], parts: &[&[u8]]) -> RequestId {
    let mut block = Zeroizing::new([0; 64]);
    block[..32].copy_from_slice(key);
    let mut mac = Hmac::<Sha256>::new((&*block).into());
    mac.update(b"quorate-request-id-v1");
    for part in parts {
        mac.update(&(part.len() as u64).to_be_bytes());
        mac.update(part);
    }
    let mut bytes = [0; 16];
    bytes.copy_from_slice(&mac.finalize().into_bytes()[..16]);
    let uuid = uuid::Builder::from_custom_bytes(bytes).into_uuid();
    RequestId::from_bytes(uuid.into_bytes()).expect("a UUID of version 8 is not nil")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_is_the_key() {
        let key = DeviceKey::generate(&Env::system());
        let again = DeviceKey::from_seed(&key.seed());
        assert_eq!(again.public(), key.public());
        assert_eq!(again.sign(b"m"), key.sign(b"m"));
        assert_eq!(format!("{key:?}"), "DeviceKey { .. }");
    }

    #[test]
    fn a_request_id_is_of_its_parts_and_its_key() {
        let (one, other) = (
            DeviceKey::from_seed(&[1; 32]),
            DeviceKey::from_seed(&[2; 32]),
        );
        let id = one.request_id(&[b"a", b"bc"]);
        assert_eq!(id, one.request_id(&[b"a", b"bc"]));
        assert_ne!(id, one.request_id(&[b"ab", b"c"]));
        assert_ne!(id, other.request_id(&[b"a", b"bc"]));
        assert_eq!(id.get()[6] >> 4, 8, "version 8");
    }
}
