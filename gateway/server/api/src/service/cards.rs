//! What operators and portals both need to issue a card.

use quorate_gateway_access::errors;
use quorate_link::ClearId;
use quorate_proto::{program::Program, status::ErrorReason};
use tonic::Status;

use super::Shared;

/// Fails unless this gateway can issue cards of this program.
pub fn ensure_issuable(shared: &Shared, program: &Program) -> Result<(), Status> {
    if program.cards().is_none() {
        return Err(errors::invalid("program", "the program has no cards"));
    }
    if shared.auth.keys().cards.public_keys().next().is_none() {
        let why = "this gateway has no card_keys: `quorate pki key add card-keys` makes the first";
        return Err(errors::plain(ErrorReason::InvalidField, why));
    }
    Ok(())
}

/// A second copy of an ID: one finds the holder's row, and the other goes onto the card.
#[must_use]
pub fn copy(id: &ClearId) -> ClearId {
    ClearId {
        scheme: id.scheme.clone(),
        number: id.number.clone(),
    }
}
