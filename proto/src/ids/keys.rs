//! Identifiers of 16 bytes: citizens, sites and requests.

use std::str::FromStr;

use derive_more::{Constructor, Debug, Display};
use minicbor::{Decode, Encode};
use sha2::{Digest as _, Sha256};
use thiserror::Error;
use uuid::Uuid;

use super::{PepperEpoch, RingPosition, SiteCode};

/// Identifies a citizen: the first 16 bytes of a keyed hash of the national ID. Without the gateways' secret, the ID
/// cannot be recovered from it. Only the first two bytes are printed, so that logs do not identify a person.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode, Display)]
#[debug("{self}")]
#[display("{:02x}{:02x}…", hash[0], hash[1])]
pub struct CitizenKey {
    #[cbor(n(0), with = "minicbor::bytes")]
    hash: [u8; 16],
    #[n(1)]
    epoch: PepperEpoch,
}

/// Identifies a site: the first 16 bytes of the SHA-256 hash of "site" followed by the site's code.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode, Constructor, Display,
)]
#[cbor(transparent)]
#[display("{:032x}", u128::from_be_bytes(*_0))]
#[debug("{self}")]
pub struct SiteKey(#[cbor(n(0), with = "minicbor::bytes")] [u8; 16]);

/// Identifies a request that changes something, such as a sale or a void: a UUID that the client generates and reuses
/// for every retry. Never nil.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Display)]
#[cbor(transparent)]
#[display("{}", Uuid::from_bytes(*_0))]
#[debug("{self}")]
pub struct RequestId(#[cbor(n(0), with = "minicbor::bytes")] [u8; 16]);

impl CitizenKey {
    /// The key with these 16 bytes, made with the first pepper.
    #[must_use]
    pub const fn new(hash: [u8; 16]) -> Self {
        Self {
            hash,
            epoch: PepperEpoch::FIRST,
        }
    }

    /// The same bytes, made with the pepper of this epoch.
    #[must_use]
    pub const fn in_epoch(self, epoch: PepperEpoch) -> Self {
        Self { epoch, ..self }
    }

    /// The epoch of the pepper with which it was made.
    #[must_use]
    pub const fn epoch(&self) -> PepperEpoch {
        self.epoch
    }

    /// The 16 bytes.
    #[must_use]
    pub const fn get(self) -> [u8; 16] {
        self.hash
    }

    /// The citizen's ring position: the first 8 bytes, big-endian.
    #[must_use]
    pub const fn position(&self) -> RingPosition {
        position(&self.hash)
    }

    /// The last 8 bytes.
    #[must_use]
    pub const fn rest(&self) -> [u8; 8] {
        let [.., a, b, c, d, e, f, g, h] = self.hash;
        [a, b, c, d, e, f, g, h]
    }
}

impl SiteKey {
    /// The key of the site with this code.
    #[must_use]
    pub fn of(code: &SiteCode) -> Self {
        let digest = Sha256::new()
            .chain_update(b"site")
            .chain_update(code.as_str())
            .finalize();
        let mut bytes = [0; 16];
        bytes.copy_from_slice(&digest[..16]);
        Self(bytes)
    }

    /// The 16 bytes.
    #[must_use]
    pub const fn get(self) -> [u8; 16] {
        self.0
    }

    /// The site's ring position: the first 8 bytes, big-endian.
    #[must_use]
    pub const fn position(&self) -> RingPosition {
        position(&self.0)
    }
}

const fn position(key: &[u8; 16]) -> RingPosition {
    let [a, b, c, d, e, f, g, h, ..] = *key;
    RingPosition(u64::from_be_bytes([a, b, c, d, e, f, g, h]))
}

impl RequestId {
    /// Parses a UUID, with or without hyphens.
    ///
    /// # Errors
    /// The text is empty, not a UUID, or the nil UUID.
    pub fn parse(text: &str) -> Result<Self, RequestIdError> {
        if text.is_empty() {
            return Err(RequestIdError::Missing);
        }
        let uuid = Uuid::try_parse(text).map_err(|_| RequestIdError::NotUuid)?;
        Self::from_bytes(*uuid.as_bytes())
    }

    /// The request id with these 16 bytes.
    ///
    /// # Errors
    /// All bytes are 0.
    pub const fn from_bytes(bytes: [u8; 16]) -> Result<Self, RequestIdError> {
        if u128::from_be_bytes(bytes) == 0 {
            return Err(RequestIdError::Nil);
        }
        Ok(Self(bytes))
    }

    /// The 16 bytes.
    #[must_use]
    pub const fn get(self) -> [u8; 16] {
        self.0
    }

    /// The 16 bytes, borrowed.
    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 16] {
        &self.0
    }
}

impl FromStr for RequestId {
    type Err = RequestIdError;

    fn from_str(text: &str) -> Result<Self, RequestIdError> {
        Self::parse(text)
    }
}

impl TryFrom<&[u8]> for RequestId {
    type Error = RequestIdError;

    fn try_from(bytes: &[u8]) -> Result<Self, RequestIdError> {
        let bytes = <[u8; 16]>::try_from(bytes).map_err(|_| RequestIdError::Length)?;
        Self::from_bytes(bytes)
    }
}

impl<'b, C> Decode<'b, C> for RequestId {
    fn decode(d: &mut minicbor::Decoder<'b>, _: &mut C) -> Result<Self, minicbor::decode::Error> {
        Self::try_from(d.bytes()?).map_err(minicbor::decode::Error::message)
    }
}

/// Why a text or bytes are not a [`RequestId`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum RequestIdError {
    /// The text is empty.
    #[error("a request id is required")]
    Missing,
    /// The text is not a UUID.
    #[error("a request id is a UUID")]
    NotUuid,
    /// There are not 16 bytes.
    #[error("a request id has 16 bytes")]
    Length,
    /// The nil UUID. Most likely, the client did not generate one.
    #[error("the nil UUID is not a request id")]
    Nil,
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn only_valid_request_ids_are_accepted() {
        let text = "0190f3a2-7c1b-7d4e-8f00-1234567890ab";
        let id = RequestId::parse(text).unwrap();
        assert_eq!(id.to_string(), text);
        assert_eq!(RequestId::try_from(&id.get()[..]), Ok(id));
        assert_eq!(RequestId::parse(""), Err(RequestIdError::Missing));
        assert_eq!(RequestId::parse("0190f3a2"), Err(RequestIdError::NotUuid));
        assert_eq!(
            RequestId::parse("00000000-0000-0000-0000-000000000000"),
            Err(RequestIdError::Nil)
        );
        assert_eq!(
            RequestId::try_from(&[1; 15][..]),
            Err(RequestIdError::Length)
        );
    }

    #[test]
    fn a_citizen_key_prints_only_two_bytes() {
        let mut bytes = [0xab; 16];
        bytes[0] = 0x01;
        let key = CitizenKey::new(bytes);
        assert_eq!(format!("{key:?} {key}"), "01ab… 01ab…");
        assert_eq!(key.position(), RingPosition(0x01ab_abab_abab_abab));
        assert_eq!(key.rest(), [0xab; 8]);
    }

    #[test]
    fn a_site_key_is_the_documented_hash() {
        // printf 'siteP-0001' | sha256sum
        let key = SiteKey::of(&SiteCode::parse("P-0001").unwrap());
        assert_eq!(key.to_string(), "7c73606fad8b1048ee25b19649f886b7");
        assert_eq!(
            key.position().get(),
            u64::from_str_radix(&key.to_string()[..16], 16).unwrap()
        );
    }
}
