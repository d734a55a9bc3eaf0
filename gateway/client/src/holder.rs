//! IDs and cards as one program reads them: which scheme a typed text has, and what it says without a gateway.
//!
//! The gateway checks again, and only the ledger knows whether a card is blocked.

use ed25519_dalek::{Signature, VerifyingKey};
use quorate_proto::{
    card::Card,
    id_scheme::DefinedScheme,
    national_id::{IdFault, Reading},
    v1::ProgramSummary,
};

use crate::{
    device_key::DeviceKey,
    national_id::{IdShapeError, NationalId},
};

/// What an ID or a card says about its holder.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Holder {
    /// `None`: the scheme is not known here.
    pub reading: Option<Reading>,
    /// The card, if one was shown. Its signature is valid.
    pub card: Option<Card>,
}

impl NationalId {
    /// What was typed or scanned for a sale under `program`, which is `None` if it is not known.
    ///
    /// The text of a card is a card. Anything else has the scheme `preferred`, unless the program is extended and does not accept
    /// that scheme, but exactly one other.
    #[must_use]
    pub fn for_program(typed: &str, preferred: &str, program: Option<&ProgramSummary>) -> Self {
        let only = program.and_then(|program| match &program.id_schemes[..] {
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

    /// Whether it is the text of a card.
    #[must_use]
    pub fn is_card(&self) -> bool {
        self.scheme() == Self::CARD
    }

    /// As [`NationalId::read`], but also for the schemes that `program` defines, and with the signature of a card checked against
    /// [`Terminal::card_keys`](crate::Terminal::card_keys).
    ///
    /// # Errors
    /// See [`IdShapeError`].
    pub fn read_for(
        &self,
        program: &ProgramSummary,
        card_keys: &[[u8; 32]],
        now_ms: i64,
    ) -> Result<Holder, IdShapeError> {
        let mut reading = self.read(now_ms)?;
        if let Some(scheme) = definition(program, self.scheme()) {
            let read = scheme.read(&DefinedScheme::normalize(self.number()));
            reading = Some(read.map_err(|fault| {
                if fault == IdFault::CheckDigit {
                    IdShapeError::CheckDigit
                } else {
                    IdShapeError::Form
                }
            })?);
        }
        let card = self.is_card();
        let card = card.then(|| verified(self.number(), program, card_keys));
        let card = card.transpose()?;
        Ok(Holder { reading, card })
    }
}

impl DeviceKey {
    /// A value by which this device recognises a holder on its own slips. Without the private key it reveals nothing of the ID.
    /// A card and the typed ID of its holder have different tags.
    #[must_use]
    pub fn holder_tag(&self, id: &NationalId) -> [u8; 16] {
        let number = DefinedScheme::normalize(id.number());
        let parts = [
            &b"holder-tag"[..],
            id.scheme().as_bytes(),
            number.as_bytes(),
        ];
        self.request_id(&parts).get()
    }
}

/// `None` also for a definition that only a later release can read.
fn definition(program: &ProgramSummary, scheme: &str) -> Option<DefinedScheme> {
    let mut definitions = program.id_scheme_definitions.iter();
    definitions.find(|it| it.name == scheme)?.try_into().ok()
}

fn verified(text: &str, program: &ProgramSummary, keys: &[[u8; 32]]) -> Result<Card, IdShapeError> {
    let card = Card::read(text).map_err(|_| IdShapeError::NotACard)?;
    let (signed, signature) = (card.signed_bytes(), Signature::from_bytes(&card.signature));
    let keys = keys.iter().filter(|key| key.starts_with(&card.key_id));
    let mut keys = keys.filter_map(|key| VerifyingKey::from_bytes(key).ok());
    if !keys.any(|key| key.verify_strict(&signed, &signature).is_ok()) {
        return Err(IdShapeError::CardSignature);
    }
    if card.program.as_str() != program.id {
        return Err(IdShapeError::CardOfOtherProgram);
    }
    Ok(card)
}
