//! Sending a settled slip again, because the cluster may have lost it. Pure.
//!
//! Invariants: a slip that the clerk has undone is not uploaded again, so it cannot come back as a sale; neither is one that was
//! rejected; a slip that is sent again keeps its time, because the ledger may have it.

use quorate_proto::v1::{SlipOutcome, UploadSlipsResponse};

/// What became of a slip after the cluster's history had changed. A slip that the cluster still had has no such state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Resend {
    /// The cluster may have lost it. [`hand_in`](crate::hand_in) uploads it again.
    Waiting,
    /// It was undone, so only its void is sent again. [`Slips::undo_state`](crate::Slips::undo_state) has the outcome.
    VoidOnly,
    /// The cluster had lost it, and has it again. If an operator or another terminal had undone it, that must be repeated.
    Recovered,
    /// The cluster does not have it, and it is too old to be recorded.
    TooOld,
}

impl Resend {
    /// The state of a slip whose second upload has a final answer. `None`: the cluster still had it.
    pub(crate) fn after(first: &UploadSlipsResponse, second: &UploadSlipsResponse) -> Option<Self> {
        let is_new = match second.outcome() {
            SlipOutcome::Accepted | SlipOutcome::OverQuotaRecorded => true,
            // This answer is the same whether or not the cluster had it. Either way an operator sees the slip.
            SlipOutcome::AwaitsConfirmation => first.outcome() != SlipOutcome::AwaitsConfirmation,
            _ => false,
        };
        is_new.then_some(Self::Recovered)
    }
}

/// Whether the second answer to a slip says more than the first. A duplicate does if an operator has confirmed the slip since.
pub(crate) fn supersedes(first: &UploadSlipsResponse, second: &UploadSlipsResponse) -> bool {
    second.outcome() != SlipOutcome::Duplicate || first.outcome() == SlipOutcome::AwaitsConfirmation
}
