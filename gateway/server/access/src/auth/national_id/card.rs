//! Issues and opens cards; [`quorate_proto::card`] has their layout.
//!
//! Three keys are derived from each card key: for the Ed25519 signature, for ChaCha20-Poly1305, and for nonces. The plaintext is the
//! scheme (1 byte) and the ID, padded with zeros. The nonce is an HMAC of the plaintext and the visible fields, so a card that is
//! issued again is the same card, and no other two cards share a nonce.
//!
//! Invariant: printed cards last for years, so none of this may change; `proto/vectors/cards.json` pins it.

use chacha20poly1305::{ChaCha20Poly1305, KeyInit as _, aead::Aead as _};
use ed25519_dalek::{Signer as _, SigningKey};
use hmac::Mac as _;
use quorate_link::ClearId;
use quorate_proto::{
    card::{Card, ENCRYPTED_ID_BYTES, NotACard},
    id_scheme::IdScheme,
    ids::ClassId,
    limits::{DEFINED_ID_CHARACTERS_MAX, DEFINED_SCHEMES_MAX},
    program::Program,
};
use subtle::ConstantTimeEq as _;
use zeroize::Zeroizing;

use super::NationalId;
use crate::auth::mac::{self, KeyedMac};

const NONCE_BYTES: usize = 12;

/// The codes of the built-in schemes.
const BUILT_IN: [(u8, IdScheme); 3] = [
    (1, IdScheme::KrRrn),
    (2, IdScheme::TwNid),
    (3, IdScheme::Voucher),
];

/// The code of a program's first defined scheme. The others follow in their order, which no later version of a program changes.
const FIRST_DEFINED: u8 = 128;

const _: () = assert!(DEFINED_SCHEMES_MAX <= (u8::MAX - FIRST_DEFINED) as usize);

/// The keys of cards.
pub struct Cards {
    /// The first issues.
    keys: Vec<CardKey>,
}

struct CardKey {
    signing: SigningKey,
    cipher: ChaCha20Poly1305,
    nonces: KeyedMac,
}

/// What a card shows of the holder's row of the register.
#[derive(Clone, Copy, Debug)]
pub struct Printed {
    /// The holder's class when the card was issued.
    pub class: ClassId,
    /// The size of the household then.
    pub members: u16,
    /// Counts the holder's cards, so that earlier ones can be blocked.
    pub serial: u32,
}

/// Why a card names no holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CardError {
    /// Incomplete, or another QR code.
    #[error(transparent)]
    NotACard(#[from] NotACard),
    /// The gateway's configuration has none.
    #[error("this gateway has no card_keys, so it can neither issue nor check cards")]
    NoKeys,
    /// Of another cluster, or of a retired key.
    #[error("the card was not issued here, or its key was retired: the holder needs a new card")]
    UnknownKey,
    /// Changed after it was signed.
    #[error("the card is damaged or forged: scan it again, and refuse it if this is repeated")]
    Signature,
    /// Valid, but not here.
    #[error("the card belongs to another program")]
    OtherProgram,
    /// The program lacks the scheme.
    #[error("the program does not accept IDs of this scheme")]
    Scheme,
    /// Only a voucher without a MAC can be.
    #[error("the ID is too long for a card")]
    TooLong,
}

impl Cards {
    pub(crate) fn new(keys: &[Zeroizing<[u8; 32]>]) -> Cards {
        let derive = |key: &Zeroizing<[u8; 32]>| {
            let encryption = mac::derive(key, "quorate card encryption v1");
            CardKey {
                signing: SigningKey::from_bytes(&mac::derive(key, "quorate card signature v1")),
                cipher: ChaCha20Poly1305::new((&*encryption).into()),
                nonces: mac::keyed(&mac::derive(key, "quorate card nonces v1")),
            }
        };
        Cards {
            keys: keys.iter().map(derive).collect(),
        }
    }

    /// The keys with which terminals check signatures.
    pub fn public_keys(&self) -> impl Iterator<Item = [u8; 32]> {
        let keys = self.keys.iter();
        keys.map(|key| key.signing.verifying_key().to_bytes())
    }

    /// Signs a card with the first key.
    pub(crate) fn issue(
        &self,
        id: &NationalId,
        program: &Program,
        printed: Printed,
    ) -> Result<Card, CardError> {
        let key = self.keys.first().ok_or(CardError::NoKeys)?;
        let mut plain = Zeroizing::new([0; 1 + DEFINED_ID_CHARACTERS_MAX]);
        plain[0] = scheme_code(id, program).ok_or(CardError::Scheme)?;
        let number = plain.get_mut(1..=id.canonical.len());
        number
            .ok_or(CardError::TooLong)?
            .copy_from_slice(&id.canonical);
        let mut card = Card {
            key_id: key.id(),
            program: program.id(),
            class: printed.class,
            members: printed.members,
            serial: printed.serial,
            id_digit: id.claims.id_digit,
            encrypted_id: [0; ENCRYPTED_ID_BYTES],
            signature: [0; 64],
        };
        let mut nonce = key.nonces.clone();
        nonce.update(&card.signed_bytes());
        nonce.update(&*plain);
        let nonce = nonce.finalize().into_bytes();
        let nonce: [u8; NONCE_BYTES] = std::array::from_fn(|index| nonce[index]);
        let encrypted = key.cipher.encrypt(&nonce.into(), &plain[..]);
        let encrypted = encrypted.expect("25 bytes are far below the cipher's limit");
        card.encrypted_id[..NONCE_BYTES].copy_from_slice(&nonce);
        card.encrypted_id[NONCE_BYTES..].copy_from_slice(&encrypted);
        card.signature = key.signing.sign(&card.signed_bytes()).to_bytes();
        Ok(card)
    }

    /// The ID on a card that one of the keys has signed for this program.
    pub(crate) fn open(&self, card: &Card, program: &Program) -> Result<ClearId, CardError> {
        let key = self.signer(card)?;
        if card.program != program.id() {
            return Err(CardError::OtherProgram);
        }
        let nonce: [u8; NONCE_BYTES] = std::array::from_fn(|index| card.encrypted_id[index]);
        let plain = key
            .cipher
            .decrypt(&nonce.into(), &card.encrypted_id[NONCE_BYTES..]);
        let plain = Zeroizing::new(plain.map_err(|_| CardError::Signature)?);
        let (code, padded) = plain.split_first().ok_or(CardError::Signature)?;
        let number = std::str::from_utf8(padded).map_err(|_| CardError::Signature)?;
        let scheme = scheme_name(*code, program).ok_or(CardError::Scheme)?;
        Ok(ClearId {
            scheme: scheme.to_owned(),
            number: Zeroizing::new(number.trim_end_matches('\0').to_owned()),
        })
    }

    fn signer(&self, card: &Card) -> Result<&CardKey, CardError> {
        if self.keys.is_empty() {
            return Err(CardError::NoKeys);
        }
        let named = || self.keys.iter().filter(|key| key.id() == card.key_id);
        named().next().ok_or(CardError::UnknownKey)?;
        let signed = card.signed_bytes();
        named()
            .find(|key| key.has_signed(&signed, &card.signature))
            .ok_or(CardError::Signature)
    }
}

impl CardKey {
    /// Ed25519 is deterministic, and signing again is faster than verifying. The right signature must stay secret, as that of a MAC.
    fn has_signed(&self, message: &[u8], signature: &[u8; 64]) -> bool {
        self.signing
            .sign(message)
            .to_bytes()
            .ct_eq(signature)
            .into()
    }

    fn id(&self) -> [u8; 4] {
        let [a, b, c, d, ..] = self.signing.verifying_key().to_bytes();
        [a, b, c, d]
    }
}

/// `None`: the program does not accept the scheme.
fn scheme_code(id: &NationalId, program: &Program) -> Option<u8> {
    if let Some(name) = &id.defined_as {
        let mut codes = (FIRST_DEFINED..).zip(program.defined_schemes());
        return codes.find(|(_, it)| it.name == *name).map(|it| it.0);
    }
    let found = BUILT_IN.into_iter().find(|(_, it)| *it == id.scheme);
    found.filter(|_| program.accepts(id.scheme)).map(|it| it.0)
}

fn scheme_name(code: u8, program: &Program) -> Option<&str> {
    if let Some(index) = code.checked_sub(FIRST_DEFINED) {
        return Some(&program.defined_schemes().get(usize::from(index))?.name);
    }
    let found = BUILT_IN.into_iter().find(|(known, _)| *known == code);
    found.map(|(_, scheme)| scheme.name())
}
