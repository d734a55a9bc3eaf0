//! Cards: signed QR codes that name a holder. The cluster keeps no copy of them.
//!
//! The text of a card is `QRT1` and its bytes in Base32 without padding (RFC 4648), which a QR code stores compactly and any scanner
//! can type. The bytes, with numbers big-endian:
//!
//! ```text
//! key id (4) ‖ length (1) ‖ program ‖ length (1) ‖ class ‖ members (2) ‖ serial (4) ‖ last digit of the ID (1; 255: none)
//!            ‖ the ID, encrypted for the gateways (53) ‖ Ed25519 signature (64)
//! ```
//!
//! The signature is over `quorate-card-v1` and all bytes before it. The key id is the first 4 bytes of the public key.

use data_encoding::BASE32_NOPAD;
use thiserror::Error;

use crate::{
    ids::{ClassId, ProgramId},
    limits, national_id,
};

/// The scheme of a `CitizenId` whose number is the text of a card.
pub const SCHEME: &str = "CARD";

/// Length of the encrypted ID: a nonce (12), the scheme (1), the padded ID and a tag (16).
pub const ENCRYPTED_ID_BYTES: usize = 12 + 1 + limits::DEFINED_ID_CHARACTERS_MAX + 16;

/// Begins the text of every card, and names its format.
const PREFIX: &str = "QRT1";

/// Because of it, the signature of a card is not valid for anything else.
const CONTEXT: &[u8] = b"quorate-card-v1";

const NO_DIGIT: u8 = 255;

const _: () = assert!(4 + 33 + 33 + 2 + 4 + 1 + ENCRYPTED_ID_BYTES + 64 <= limits::CARD_BYTES_MAX);

/// A card whose signature has not been checked.
#[derive(Clone, PartialEq, Eq, derive_more::Debug)]
// Omits what would let a reader of a log use the card.
#[debug("Card {{ program: {program:?}, serial: {serial}, .. }}")]
pub struct Card {
    /// The first bytes of the public key that checks the signature.
    pub key_id: [u8; 4],
    /// It is valid in this program only.
    pub program: ProgramId,
    /// As it was when the card was printed. Only terminals without a connection use it.
    pub class: ClassId,
    /// As `class`.
    pub members: u16,
    /// The card is blocked once the holder's row has a higher one.
    pub serial: u32,
    /// The last digit of the ID, which decides the holder's days.
    pub id_digit: Option<u8>,
    /// Only gateways can decrypt it.
    pub encrypted_id: [u8; ENCRYPTED_ID_BYTES],
    /// Over [`Card::signed_bytes`].
    pub signature: [u8; 64],
}

/// The text is not that of a card.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("this is not a ration card, or only a part of one: scan it again")]
pub struct NotACard;

impl Card {
    /// Whether a scanned or typed text is meant as a card, and not as an ID.
    #[must_use]
    pub fn is_meant(typed: &str) -> bool {
        let text = national_id::normalize(typed);
        text.starts_with(PREFIX) && text.len() > limits::DEFINED_ID_CHARACTERS_MAX
    }

    /// Reads the text of a QR code. White space, dashes and letter case do not matter.
    ///
    /// # Errors
    /// See [`NotACard`].
    pub fn read(typed: &str) -> Result<Self, NotACard> {
        let text = national_id::normalize(typed);
        let encoded = text.strip_prefix(PREFIX).ok_or(NotACard)?;
        let bytes = BASE32_NOPAD.decode(encoded.as_bytes());
        Self::from_bytes(&bytes.map_err(|_| NotACard)?)
    }

    /// The reverse of [`Card::to_bytes`].
    ///
    /// # Errors
    /// See [`NotACard`].
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, NotACard> {
        let mut rest = Rest(bytes);
        let card = Self {
            key_id: rest.array()?,
            program: rest.id()?,
            class: rest.id()?,
            members: u16::from_be_bytes(rest.array()?),
            serial: u32::from_be_bytes(rest.array()?),
            id_digit: match rest.array()? {
                [NO_DIGIT] => None,
                [digit @ 0..=9] => Some(digit),
                _ => return Err(NotACard),
            },
            encrypted_id: rest.array()?,
            signature: rest.array()?,
        };
        rest.0.is_empty().then_some(card).ok_or(NotACard)
    }

    /// The text of its QR code.
    #[must_use]
    pub fn to_text(&self) -> String {
        PREFIX.to_owned() + &BASE32_NOPAD.encode(&self.to_bytes())
    }

    /// At most [`limits::CARD_BYTES_MAX`].
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        [&self.body()[..], &self.signature].concat()
    }

    /// The bytes that a gateway signs.
    #[must_use]
    pub fn signed_bytes(&self) -> Vec<u8> {
        [CONTEXT, &self.body()].concat()
    }

    fn body(&self) -> Vec<u8> {
        let mut bytes = self.key_id.to_vec();
        for id in [self.program.as_bytes(), self.class.as_bytes()] {
            // An id has at most 32 bytes.
            bytes.push(id.len() as u8);
            bytes.extend(id);
        }
        bytes.extend(self.members.to_be_bytes());
        bytes.extend(self.serial.to_be_bytes());
        bytes.push(self.id_digit.unwrap_or(NO_DIGIT));
        bytes.extend(self.encrypted_id);
        bytes
    }
}

/// The bytes of a card that have not been read yet.
struct Rest<'b>(&'b [u8]);

impl Rest<'_> {
    fn array<const N: usize>(&mut self) -> Result<[u8; N], NotACard> {
        let (first, rest) = self.0.split_first_chunk().ok_or(NotACard)?;
        self.0 = rest;
        Ok(*first)
    }

    fn id<Id: std::str::FromStr>(&mut self) -> Result<Id, NotACard> {
        let [length] = self.array()?;
        let (id, rest) = self.0.split_at_checked(length.into()).ok_or(NotACard)?;
        self.0 = rest;
        let id = std::str::from_utf8(id).map_err(|_| NotACard)?;
        id.parse().map_err(|_| NotACard)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn card() -> Card {
        Card {
            key_id: [1, 2, 3, 4],
            program: "fuel".parse().unwrap(),
            class: "car".parse().unwrap(),
            members: 1,
            serial: 7,
            id_digit: Some(4),
            encrypted_id: [5; ENCRYPTED_ID_BYTES],
            signature: [6; 64],
        }
    }

    #[test]
    fn a_card_is_read_as_a_scanner_types_it() {
        let text = card().to_text();
        for typed in [text.clone(), text.to_lowercase(), format!(" {text}\r\n")] {
            assert!(Card::is_meant(&typed));
            assert_eq!(Card::read(&typed), Ok(card()));
        }
        assert!(!Card::is_meant("QRT1234"));
    }

    #[test]
    fn a_part_of_a_card_is_no_card() {
        let text = card().to_text();
        for end in 0..text.len() {
            assert_eq!(Card::read(&text[..end]), Err(NotACard), "{end}");
        }
        assert_eq!(Card::read(&format!("{text}AAAAAAAA")), Err(NotACard));
    }
}
