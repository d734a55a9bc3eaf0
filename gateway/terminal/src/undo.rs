//! Undoing a slip: what the journal keeps of it, and what that means. Pure.
//!
//! A terminal cannot know whether a slip, or the online attempt before it, has reached the cluster, and a void that overtakes a
//! slip does not stop it. So the intent is stored, the slip is uploaded as any other, and then the sale is voided.
//!
//! Invariant: the void is sent only when no upload of the slip can be recorded after it.

use quorate_client::SignedSlip;
use quorate_proto::{
    ids::RequestId,
    v1::{SlipOutcome, SlipRejection, VoidRefusal, VoidRequest, VoidResponse},
};

use crate::{journal::JournalError, resend::Resend, slips::Entry};

/// The clerk's decision to undo a slip.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Undo {
    /// Names the void, however often it is sent.
    pub request_id: RequestId,
    /// The answer to the void; `None`: it waits.
    pub answer: Option<VoidResponse>,
}

/// How far the undoing of a slip has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum UndoState {
    /// It is in the journal, and [`hand_in`](crate::hand_in) carries it out.
    Waiting,
    /// The sale is undone in the ledger, or was never recorded and never will be.
    Undone,
    /// The ledger keeps the sale. An operator can undo it.
    Refused(VoidRefusal),
}

/// Why a slip is not undone.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum UndoError {
    /// The sale was made online, or its slip was settled long ago.
    #[error("this terminal has no slip of that sale")]
    NoSlip,
    /// The void was given the request id of the sale.
    #[error("a void needs a request id of its own")]
    SameRequestId,
    /// The decision could not be stored.
    #[error(transparent)]
    Journal(#[from] JournalError),
}

impl Undo {
    pub(crate) fn state(&self, entry: &Entry, resend: Option<Resend>) -> UndoState {
        let Some(answer) = &self.answer else {
            return UndoState::Waiting;
        };
        // A slip that awaits confirmation is not found either, although the cluster has it.
        let may_be_lost = matches!(resend, Some(Resend::VoidOnly | Resend::TooOld))
            && !entry.awaits_confirmation();
        match answer.refusal() {
            VoidRefusal::Unspecified | VoidRefusal::AlreadyVoided => UndoState::Undone,
            VoidRefusal::SaleNotFound if may_be_lost || !entry.is_accepted() => UndoState::Undone,
            refusal => UndoState::Refused(refusal),
        }
    }

    /// The void, with the ID as it is sealed on the slip.
    pub(crate) fn request(&self, slip: &SignedSlip) -> VoidRequest {
        VoidRequest {
            request_id: self.request_id.to_string(),
            citizen: None,
            program: slip.message().program.clone(),
            sale_request_id: slip.message().request_id.clone(),
            sealed_citizen: Some(slip.sealed_citizen()),
        }
    }

    /// The answer for a sale that the ledger cannot have.
    pub(crate) fn not_found(&self) -> VoidResponse {
        VoidResponse {
            request_id: self.request_id.to_string(),
            refusal: VoidRefusal::SaleNotFound.into(),
            ..VoidResponse::default()
        }
    }
}

impl Entry {
    /// Whether the cluster has the slip: recorded, or kept for an operator.
    #[must_use]
    pub fn is_accepted(&self) -> bool {
        let outcome = self.settled.as_ref().map(|it| it.answer.outcome());
        outcome.is_some_and(|outcome| outcome != SlipOutcome::Rejected)
    }

    fn awaits_confirmation(&self) -> bool {
        let outcome = self.settled.as_ref().map(|it| it.answer.outcome());
        outcome == Some(SlipOutcome::AwaitsConfirmation)
    }

    /// Whether the slip's request id belongs to another sale, which a void would undo.
    pub(crate) fn names_another_sale(&self) -> bool {
        let rejection = self.settled.as_ref().map(|it| it.answer.rejection());
        rejection == Some(SlipRejection::RequestIdConflict)
    }

    /// Whether the slip is settled, or its last upload was rejected for its content, as every gateway would.
    pub(crate) fn may_be_voided(&self) -> bool {
        let rejection = self.refused.as_ref().map(|it| it.answer.rejection());
        let is_wrong = matches!(
            rejection,
            Some(
                SlipRejection::TooOld
                    | SlipRejection::InTheFuture
                    | SlipRejection::ClockBehind
                    | SlipRejection::InvalidId
                    | SlipRejection::UnknownProgram
                    | SlipRejection::UnknownProduct
            )
        );
        self.settled.is_some() || (is_wrong && self.last_error.is_none())
    }
}
