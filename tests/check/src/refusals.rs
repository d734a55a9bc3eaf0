//! Refusals that the ledger forgets. A repeat of such a request is decided again, so the request has several decisions.
//!
//! The ledger keeps a citizen's latest denials, and the latest refused voids of each sale. A second decision is accepted only if
//! enough other refusals can have come between the two. Each decision is then checked as an operation of its own.

use std::collections::BTreeSet;

use quorate_proto::ids::RequestId;

use crate::{checks::order::Positioned, history::Position, limits};

/// Removes from the attempts of a request the answers that the ledger has forgotten before it decided the request again.
///
/// Returns the attempts of each forgotten decision. An attempt without an answer can belong to any decision, so all have it.
/// `citizen`: all records of the request's citizen.
pub(crate) fn split_off_forgotten<'h, R: Attempt>(
    attempts: &mut Vec<(usize, &'h R)>,
    citizen: &[(usize, &'h R)],
) -> Vec<Vec<(usize, &'h R)>> {
    let mut answered: Vec<(&R, Answered)> = attempts
        .iter()
        .filter_map(|(_, record)| Some((*record, record.answered()?)))
        .collect();
    answered.sort_by_key(|(_, it)| (it.decided_ms, it.position.index, it.position.ordinal));
    let decisions = answered.chunk_by(|(_, earlier), (record, later)| {
        !(later.is_another_decision_than(earlier) && may_be_gone(earlier, later, *record, citizen))
    });
    let attempts_of = |decision: &[(&R, Answered)]| {
        let belongs = |it: Answered| decision.iter().any(|(_, own)| *own == it);
        let attempts = attempts.iter().copied();
        attempts
            .filter(|(_, record)| record.answered().is_none_or(belongs))
            .collect()
    };
    let mut decisions: Vec<Vec<_>> = decisions.map(attempts_of).collect();
    if let Some(last) = decisions.pop() {
        *attempts = last;
    }
    decisions
}

/// A record of either format.
pub(crate) trait Attempt: Positioned {
    /// Where a refusal of its call would be kept.
    fn list(&self) -> Option<RefusalList>;
    fn answered(&self) -> Option<Answered>;
    fn is_unknown(&self) -> bool;
}

/// A bounded list in a citizen's record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RefusalList {
    Denials,
    VoidsOf { sale: RequestId },
}

/// The answer to an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Answered {
    pub(crate) kept: Kept,
    /// Unix milliseconds; a repeated answer has that of its original. Slips have none.
    pub(crate) decided_ms: Option<i64>,
    pub(crate) repeated: bool,
    pub(crate) position: Position,
}

/// For how long the ledger repeats an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kept {
    /// Longer than any history.
    Always,
    /// Until later refusals push it out of its [`RefusalList`].
    InList,
    Never,
}

impl Answered {
    fn is_another_decision_than(&self, earlier: &Self) -> bool {
        (self.kept, self.decided_ms) != (earlier.kept, earlier.decided_ms)
            || (!self.repeated && self.position != earlier.position)
    }
}

impl RefusalList {
    /// The fewest later refusals that push one out. The void that undid the sale takes one place for good.
    const fn later_refusals_min(self) -> usize {
        match self {
            Self::Denials => limits::DENIALS_KEPT_MAX,
            Self::VoidsOf { .. } => limits::VOID_ATTEMPTS_KEPT_MAX - 1,
        }
    }
}

/// Whether the ledger can have forgotten the `earlier` answer when it gave the `later` one to the attempt `again`.
fn may_be_gone<R: Attempt>(
    earlier: &Answered,
    later: &Answered,
    again: &R,
    citizen: &[(usize, &R)],
) -> bool {
    let list = match (earlier.kept, again.list()) {
        (Kept::Never, _) => return true,
        (Kept::InList, Some(list)) => list,
        (Kept::InList, None) | (Kept::Always, _) => return false,
    };
    let between = earlier.decided_ms..=later.decided_ms;
    let may_be_refused_between = |other: &R| match other.answered() {
        Some(it) => it.kept == Kept::InList && between.contains(&it.decided_ms),
        // It can be decided at any time after it was sent.
        None => other.is_unknown() && other.start_us() <= again.end_us(),
    };
    let others = citizen.iter().map(|(_, other)| *other);
    let refused: BTreeSet<_> = others
        .filter(|other| other.list() == Some(list) && other.request() != again.request())
        .filter(|other| may_be_refused_between(other))
        .map(Positioned::request)
        .collect();
    refused.len() >= list.later_refusals_min()
}
