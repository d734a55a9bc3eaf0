//! The decision to undo an online sale, until the ledger has carried it out. Pure. [`crate::undo`] does the same for slips.

use quorate_proto::v1::{VoidRefusal, VoidRequest, VoidResponse};

use crate::undo::UndoState;

/// Its encoding is part of the journal's format.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct StoredVoid {
    /// It has the ID in sealed form only. `None` removes the void from the journal.
    #[prost(message, optional, tag = "1")]
    pub(crate) request: Option<VoidRequest>,
    /// When it was stored, Unix milliseconds by the ledger's clock.
    #[prost(int64, tag = "2")]
    pub(crate) at_ms: i64,
    /// Why the ledger keeps the sale. Without one, the void waits.
    #[prost(enumeration = "VoidRefusal", optional, tag = "3")]
    pub(crate) refusal: Option<i32>,
    /// The sale had no answer, or the cluster may have lost it, so the ledger need not have it.
    #[prost(bool, tag = "4")]
    pub(crate) may_lack_sale: bool,
}

impl StoredVoid {
    /// What the journal keeps after this answer: nothing, unless the ledger keeps the sale.
    pub(crate) fn answered(self, answer: &VoidResponse) -> Self {
        let is_absent = self.may_lack_sale && answer.refusal() == VoidRefusal::SaleNotFound;
        if answer.voided || is_absent || answer.refusal() == VoidRefusal::AlreadyVoided {
            return Self::default();
        }
        Self {
            refusal: Some(answer.refusal),
            ..self
        }
    }

    pub(crate) const fn waits(&self) -> bool {
        self.refusal.is_none()
    }

    pub(crate) fn state(&self) -> UndoState {
        if self.waits() {
            UndoState::Waiting
        } else {
            UndoState::Refused(self.refusal())
        }
    }
}
