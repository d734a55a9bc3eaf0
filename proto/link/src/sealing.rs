//! Encryption of national IDs on offline slips, so that a terminal can store them and only a gateway can read them.
//!
//! Uses HPKE (RFC 9180) in base mode with X25519, HKDF-SHA256 and ChaCha20-Poly1305. The plaintext is padded to a
//! fixed length and bound to the slip's request id, so a sealed ID does not reveal its length and cannot be copied to
//! another slip. A decrypted number is wiped when dropped and never appears in debug output or errors.

use std::fmt;

use data_encoding::HEXLOWER;
use hpke::{
    Deserializable as _, Kem as _, OpModeR, OpModeS, Serializable as _, aead::ChaCha20Poly1305,
    kdf::HkdfSha256, kem::X25519HkdfSha256, single_shot_open, single_shot_seal_with_rng,
};
use quorate_proto::{
    card::{self, Card},
    ids::RequestId,
};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use crate::{Env, env::EnvRng, limits};

/// Separates this use from any other use of the same key.
const CONTEXT: &[u8] = b"quorate-slip-citizen-v1";

/// Length of the encapsulated key, the first part of a sealed ID.
const ENCAPSULATED_BYTES: usize = 32;
/// Length of the authentication tag, the last part of a sealed ID.
const TAG_BYTES: usize = 16;

/// Length of every sealed ID.
pub const SEALED_BYTES: usize = ENCAPSULATED_BYTES + limits::SEALED_TEXT_BYTES + TAG_BYTES;

/// Length of every sealed card.
pub const SEALED_CARD_BYTES: usize =
    ENCAPSULATED_BYTES + limits::SEALED_CARD_TEXT_BYTES + TAG_BYTES;

/// The gateways' public key, to which IDs are sealed.
#[derive(Clone, PartialEq, Eq)]
pub struct SealingKey {
    id: String,
    public: [u8; 32],
}

/// The gateways' secret key, which opens sealed IDs.
pub struct SealingSecret {
    secret: <X25519HkdfSha256 as hpke::Kem>::PrivateKey,
    public: SealingKey,
}

/// A decrypted national ID.
pub struct ClearId {
    /// The ID scheme, such as "KR-RRN".
    pub scheme: String,
    /// The number as written on the card.
    pub number: Zeroizing<String>,
}

/// Why sealing failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SealError {
    /// Scheme and number are longer than any valid ID.
    #[error("the ID is too long to be sealed")]
    TooLong,
    /// The public key is not a valid X25519 point.
    #[error("the gateways' sealing key is invalid")]
    Key,
}

/// The sealed ID belongs to another key or slip, or is damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the sealed ID cannot be opened")]
pub struct UnsealError;

impl SealingKey {
    /// Takes an X25519 public key. Its id is the first 8 bytes of its SHA-256, in hexadecimal.
    #[must_use]
    pub fn from_public(public: [u8; 32]) -> Self {
        let id = HEXLOWER.encode(&Sha256::digest(public)[..8]);
        Self { id, public }
    }

    /// The key's id, which every slip carries.
    #[must_use]
    pub fn id(&self) -> &str {
        &self.id
    }

    /// The X25519 public key.
    #[must_use]
    pub const fn public(&self) -> &[u8; 32] {
        &self.public
    }

    /// Seals an ID for the slip with this request id. The result is different on every call.
    ///
    /// # Errors
    /// See [`SealError`].
    pub fn seal(
        &self,
        scheme: &str,
        number: &str,
        request_id: RequestId,
        env: &Env,
    ) -> Result<Vec<u8>, SealError> {
        let text = pack(scheme, number).ok_or(SealError::TooLong)?;
        let public = <X25519HkdfSha256 as hpke::Kem>::PublicKey::from_bytes(&self.public)
            .map_err(|_| SealError::Key)?;
        let (encapsulated, sealed) =
            single_shot_seal_with_rng::<ChaCha20Poly1305, HkdfSha256, X25519HkdfSha256>(
                &OpModeS::Base,
                &public,
                &info(request_id),
                &text[..],
                &[],
                &mut EnvRng(env.random.clone()),
            )
            .map_err(|_| SealError::Key)?;
        Ok([&encapsulated.to_bytes()[..], &sealed].concat())
    }
}

impl fmt::Debug for SealingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SealingKey").field(&self.id).finish()
    }
}

impl SealingSecret {
    /// Takes an X25519 secret key: any 32 random bytes.
    #[must_use]
    pub fn from_bytes(bytes: &[u8; 32]) -> Self {
        let secret = <X25519HkdfSha256 as hpke::Kem>::PrivateKey::from_bytes(bytes)
            .expect("any 32 bytes are an X25519 secret key");
        let public = X25519HkdfSha256::sk_to_pk(&secret).to_bytes();
        Self {
            secret,
            public: SealingKey::from_public(public.into()),
        }
    }

    /// The public key.
    #[must_use]
    pub const fn public(&self) -> &SealingKey {
        &self.public
    }

    /// Decrypts an ID that was sealed for the slip with this request id.
    ///
    /// # Errors
    /// See [`UnsealError`].
    pub fn open(&self, sealed: &[u8], request_id: RequestId) -> Result<ClearId, UnsealError> {
        if ![SEALED_BYTES, SEALED_CARD_BYTES].contains(&sealed.len()) {
            return Err(UnsealError);
        }
        let (encapsulated, sealed) = sealed.split_at(ENCAPSULATED_BYTES);
        let encapsulated = <X25519HkdfSha256 as hpke::Kem>::EncappedKey::from_bytes(encapsulated)
            .map_err(|_| UnsealError)?;
        let open = |info: &[u8], aad: &[u8]| {
            single_shot_open::<ChaCha20Poly1305, HkdfSha256, X25519HkdfSha256>(
                &OpModeR::Base,
                &self.secret,
                &encapsulated,
                info,
                sealed,
                aad,
            )
        };
        // Terminals of release 2891c27 bind the request id through `aad`. A slip does not say which way it was sealed.
        let text = open(&info(request_id), &[]).or_else(|_| open(CONTEXT, request_id.as_bytes()));
        let text = Zeroizing::new(text.map_err(|_| UnsealError)?);
        unpack(&text).ok_or(UnsealError)
    }
}

/// Omits the secret key.
impl fmt::Debug for SealingSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SealingSecret")
            .field(&self.public.id)
            .finish()
    }
}

/// Omits the number.
impl fmt::Debug for ClearId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClearId")
            .field("scheme", &self.scheme)
            .finish_non_exhaustive()
    }
}

/// HPKE's `info` parameter, which binds the result to the slip. The `aad` parameter is empty, because some libraries do not
/// offer it.
fn info(request_id: RequestId) -> Vec<u8> {
    [CONTEXT, request_id.as_bytes()].concat()
}

/// Encodes each part as its length (1 byte) and its bytes, followed by zeros. A card is packed as its bytes, not as its text.
fn pack(scheme: &str, number: &str) -> Option<Zeroizing<Vec<u8>>> {
    let card = Card::read(number).ok().filter(|_| scheme == card::SCHEME);
    let card = card.map(|card| card.to_bytes());
    let (number, padded_bytes) = match &card {
        Some(card) => (&card[..], limits::SEALED_CARD_TEXT_BYTES),
        None => (number.as_bytes(), limits::SEALED_TEXT_BYTES),
    };
    let mut text = Zeroizing::new(vec![0; padded_bytes]);
    let mut at = 0;
    for part in [scheme.as_bytes(), number] {
        let end = at + 1 + part.len();
        if end > text.len() {
            return None;
        }
        text[at] = u8::try_from(part.len()).ok()?;
        text[at + 1..end].copy_from_slice(part);
        at = end;
    }
    Some(text)
}

/// The reverse of [`pack`]. `None` if the text is malformed: anyone who has the public key can seal arbitrary bytes.
pub(crate) fn unpack(text: &[u8]) -> Option<ClearId> {
    let (scheme, rest) = part(text)?;
    let (number, rest) = part(rest)?;
    if rest.iter().any(|byte| *byte != 0) {
        return None;
    }
    let number =
        if text.len() == limits::SEALED_CARD_TEXT_BYTES && scheme == card::SCHEME.as_bytes() {
            Card::from_bytes(number).ok()?.to_text()
        } else {
            std::str::from_utf8(number).ok()?.to_owned()
        };
    Some(ClearId {
        scheme: std::str::from_utf8(scheme).ok()?.to_owned(),
        number: Zeroizing::new(number),
    })
}

fn part(text: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = text.split_first()?;
    rest.split_at_checked(usize::from(*length))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    const NUMBER: &str = "900101-1234568";

    fn request(byte: u8) -> RequestId {
        RequestId::from_bytes([byte; 16]).unwrap()
    }

    fn sealed(key: &SealingKey, env: &Env) -> Vec<u8> {
        key.seal("KR-RRN", NUMBER, request(1), env).unwrap()
    }

    #[test]
    fn a_sealed_id_opens_only_with_its_key_and_slip() {
        let env = Env::system();
        let secret = SealingSecret::from_bytes(&[7; 32]);
        let bytes = sealed(secret.public(), &env);
        assert_eq!(bytes.len(), SEALED_BYTES);
        let clear = secret.open(&bytes, request(1)).unwrap();
        assert_eq!(clear.scheme, "KR-RRN");
        assert_eq!(*clear.number, NUMBER);
        assert!(!format!("{clear:?}").contains("900101"));

        assert_eq!(secret.open(&bytes, request(2)).err(), Some(UnsealError));
        let other = SealingSecret::from_bytes(&[8; 32]);
        assert_eq!(other.open(&bytes, request(1)).err(), Some(UnsealError));
    }

    #[test]
    fn an_id_with_the_request_id_as_aad_opens_only_with_its_slip() {
        let secret = SealingSecret::from_bytes(&[7; 32]);
        let (encapsulated, text) =
            single_shot_seal_with_rng::<ChaCha20Poly1305, HkdfSha256, X25519HkdfSha256>(
                &OpModeS::Base,
                &X25519HkdfSha256::sk_to_pk(&secret.secret),
                CONTEXT,
                &pack("KR-RRN", NUMBER).unwrap()[..],
                request(1).as_bytes(),
                &mut EnvRng(Env::system().random),
            )
            .unwrap();
        let bytes = [&encapsulated.to_bytes()[..], &text].concat();
        assert_eq!(*secret.open(&bytes, request(1)).unwrap().number, NUMBER);
        assert_eq!(secret.open(&bytes, request(2)).err(), Some(UnsealError));
    }

    #[test]
    fn a_changed_or_truncated_id_does_not_open() {
        let env = Env::system();
        let secret = SealingSecret::from_bytes(&[7; 32]);
        let bytes = sealed(secret.public(), &env);
        for at in [0, 31, 32, SEALED_BYTES - 1] {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert!(secret.open(&changed, request(1)).is_err(), "byte {at}");
        }
        for length in [0, 1, 48, SEALED_BYTES - 1] {
            assert!(secret.open(&bytes[..length], request(1)).is_err());
        }
        let longer = [&bytes[..], &[0]].concat();
        assert!(secret.open(&longer, request(1)).is_err());
    }

    #[test]
    fn sealed_ids_have_equal_lengths_and_unique_bytes() {
        let env = Env::system();
        let secret = SealingSecret::from_bytes(&[7; 32]);
        let key = secret.public();
        let short = key.seal("VOUCHER", "AB12CD", request(1), &env).unwrap();
        let long = sealed(key, &env);
        assert_eq!(short.len(), long.len());
        assert_ne!(long, sealed(key, &env));
        assert!(!long.windows(6).any(|bytes| bytes == b"900101"));
        let too_long = key.seal("KR-RRN", &"9".repeat(96), request(1), &env);
        assert_eq!(too_long, Err(SealError::TooLong));
    }

    #[test]
    fn a_key_id_is_the_hash_of_the_key() {
        // Alice's keys from RFC 7748, section 6.1. KEY_ID was computed with sha256sum from the public key.
        let secret = [
            0x77, 0x07, 0x6d, 0x0a, 0x73, 0x18, 0xa5, 0x7d, 0x3c, 0x16, 0xc1, 0x72, 0x51, 0xb2,
            0x66, 0x45, 0xdf, 0x4c, 0x2f, 0x87, 0xeb, 0xc0, 0x99, 0x2a, 0xb1, 0x77, 0xfb, 0xa5,
            0x1d, 0xb9, 0x2c, 0x2a,
        ];
        let secret = SealingSecret::from_bytes(&secret);
        let key = secret.public();
        assert_eq!(key.public()[..4], [0x85, 0x20, 0xf0, 0x09]);
        assert_eq!(key.id(), KEY_ID);
        assert_eq!(*key, SealingKey::from_public(*key.public()));
        assert_eq!(format!("{secret:?}"), format!("SealingSecret({KEY_ID:?})"));
    }

    const KEY_ID: &str = "300c9c9603b92a4b";

    #[test]
    fn an_invalid_public_key_is_rejected() {
        let key = SealingKey::from_public([0; 32]);
        let sealed = key.seal("KR-RRN", NUMBER, request(1), &Env::system());
        assert_eq!(sealed, Err(SealError::Key));
    }
}
