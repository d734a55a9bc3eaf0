//! IDs and cards as one program reads them: which scheme a typed text has, and what it says without a gateway.
//!
//! The gateway checks again, and only the ledger knows whether a card is blocked.

use ed25519_dalek::{Signature, VerifyingKey};
use quorate_link::{Env, SealError, SealingKey};
use quorate_proto::{
    card::{self, Card},
    id_scheme::DefinedScheme,
    ids::RequestId,
    national_id::{IdFault, Reading},
    sale::Claims,
    v1::{ProgramSummary, SealedCitizen},
};

use crate::{
    device_key::DeviceKey,
    national_id::{IdShapeError, NationalId},
};

/// Of the tag of a typed ID. Among a week's 7,000 customers of one terminal, one stranger in 2,400 is taken for one of them.
const ID_TAG_BYTES: usize = 3;

/// What an ID or a card says about its holder.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Holder {
    /// `None`: the scheme is not known here.
    pub reading: Option<Reading>,
    /// The card, if one was shown. Its signature is valid.
    pub card: Option<Card>,
}

/// Why a program cannot take an ID or a card. No message shows any part of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum HolderError {
    /// It is no number of its built-in scheme.
    #[error(transparent)]
    Shape(#[from] IdShapeError),
    /// It has none of the shapes of the scheme that the program defines.
    #[error("{}", IdFault::Shape)]
    Form,
    /// It fails a check of such a scheme. A typo would open a new ration.
    #[error("{}", IdFault::CheckDigit)]
    CheckDigit,
    /// The text of a card is incomplete.
    #[error("{}", card::NotACard)]
    NotACard,
    /// None of the known keys has signed the card.
    #[error("the card's signature is not valid")]
    CardSignature,
    /// The card was issued under another program.
    #[error("the card belongs to another program")]
    CardOfOtherProgram,
}

impl NationalId {
    /// What was typed or scanned for a sale under `program`, which is `None` if it is not known.
    ///
    /// The text of a card is a card. Anything else has the scheme `preferred`, unless the program is extended and does not accept
    /// that scheme, but exactly one other.
    #[must_use]
    pub fn for_program(typed: &str, preferred: &str, program: Option<&ProgramSummary>) -> Self {
        let only = program.and_then(|program| match &program.id_schemes[..] {
            // A program in the older form gets the preferred scheme, and denies the sale if it accepts only another one.
            [only] if program.extended => Some(only.as_str()),
            _ => None,
        });
        Self::of_scheme(typed, only.unwrap_or(preferred), program)
    }

    /// As [`NationalId::for_program`], with exactly this scheme for anything that is not a card.
    #[must_use]
    pub fn of_scheme(typed: &str, scheme: &str, program: Option<&ProgramSummary>) -> Self {
        if Card::is_meant(typed) {
            Self::new(Self::CARD, typed)
        } else if program.is_some_and(|program| definition(program, scheme).is_some()) {
            Self::new(scheme, DefinedScheme::normalize(typed).as_str())
        } else {
            Self::new(scheme, typed)
        }
    }

    /// The ID as only gateways can read it, for a request about the sale `sale` that has to be stored.
    ///
    /// # Errors
    /// See [`SealError`].
    pub fn sealed(
        &self,
        key: &SealingKey,
        sale: RequestId,
        env: &Env,
    ) -> Result<SealedCitizen, SealError> {
        Ok(SealedCitizen {
            sealing_key_id: key.id().to_owned(),
            sealed: key.seal(self.scheme(), self.number(), sale, env)?.into(),
        })
    }

    /// Whether it is the text of a card.
    #[must_use]
    pub fn is_card(&self) -> bool {
        self.scheme() == Self::CARD
    }

    /// As [`NationalId::read`], but also for the schemes that `program` defines, and with the signature of a card checked against
    /// [`Terminal::card_keys`](crate::Terminal::card_keys).
    ///
    /// # Errors
    /// See [`HolderError`].
    pub fn read_for(
        &self,
        program: &ProgramSummary,
        card_keys: &[[u8; 32]],
        now_ms: i64,
    ) -> Result<Holder, HolderError> {
        if self.is_card() {
            let card = verified(self.number(), program, card_keys)?;
            let reading = Reading {
                claims: Claims {
                    birth_year: None,
                    id_digit: card.id_digit,
                },
                check_digit_fits: true,
            };
            let (reading, card) = (Some(reading), Some(card));
            return Ok(Holder { reading, card });
        }
        let mut reading = self.read(now_ms)?;
        if let Some(scheme) = definition(program, self.scheme()) {
            let read = scheme.read(&DefinedScheme::normalize(self.number()));
            reading = Some(read.map_err(|fault| {
                if fault == IdFault::CheckDigit {
                    HolderError::CheckDigit
                } else {
                    HolderError::Form
                }
            })?);
        }
        Ok(Holder {
            reading,
            card: None,
        })
    }
}

impl DeviceKey {
    /// A value by which this device recognises a customer again: 16 bytes for a card, or 3 bytes for a typed ID. There are so few IDs
    /// that a thief of the device could try them all, but many have the same 3 bytes: one in 17 million.
    #[must_use]
    pub fn holder_tag(&self, id: &NationalId) -> Vec<u8> {
        if id.is_card() {
            let parts = [&b"card-tag"[..], id.number().as_bytes()];
            return self.request_id(&parts).get().to_vec();
        }
        let number = DefinedScheme::normalize(id.number());
        let parts = [&b"id-tag"[..], id.scheme().as_bytes(), number.as_bytes()];
        self.request_id(&parts).get()[..ID_TAG_BYTES].to_vec()
    }
}

/// `None` also for a definition that only a later release can read.
fn definition(program: &ProgramSummary, scheme: &str) -> Option<DefinedScheme> {
    let mut definitions = program.id_scheme_definitions.iter();
    definitions.find(|it| it.name == scheme)?.try_into().ok()
}

fn verified(text: &str, program: &ProgramSummary, keys: &[[u8; 32]]) -> Result<Card, HolderError> {
    let card = Card::read(text).map_err(|_| HolderError::NotACard)?;
    let (signed, signature) = (card.signed_bytes(), Signature::from_bytes(&card.signature));
    let keys = keys.iter().filter(|key| key.starts_with(&card.key_id));
    let mut keys = keys.filter_map(|key| VerifyingKey::from_bytes(key).ok());
    if !keys.any(|key| key.verify_strict(&signed, &signature).is_ok()) {
        return Err(HolderError::CardSignature);
    }
    if card.program.as_str() != program.id {
        return Err(HolderError::CardOfOtherProgram);
    }
    Ok(card)
}
