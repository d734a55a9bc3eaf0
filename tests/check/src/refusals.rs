//! Refusals that the ledger forgets. A repeat of such a request is decided again, so the request has several decisions.
//!
//! The ledger keeps a citizen's latest denials, and the latest refused voids of each sale. A second decision is accepted only if
//! enough other refusals can have come between the two. Each decision is then checked as an operation of its own.

use std::{collections::BTreeSet, ops::RangeInclusive};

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
    let decisions =
        answered.chunk_by(|earlier, later| !is_decided_again(*earlier, *later, citizen));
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
    fn has_content_of(&self, other: &Self) -> bool;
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

impl RefusalList {
    /// The fewest later refusals that push one out. The void that undid the sale takes one place for good.
    const fn later_refusals_min(self) -> usize {
        match self {
            Self::Denials => limits::DENIALS_KEPT_MAX,
            Self::VoidsOf { .. } => limits::VOID_ATTEMPTS_KEPT_MAX - 1,
        }
    }
}

/// Whether the `later` answer to a request is a new decision, which the ledger may have made after it forgot the `earlier` one.
fn is_decided_again<R: Attempt>(
    (first, earlier): (&R, Answered),
    (again, later): (&R, Answered),
    citizen: &[(usize, &R)],
) -> bool {
    let is_new = (later.kept, later.decided_ms) != (earlier.kept, earlier.decided_ms)
        || (!later.repeated && later.position != earlier.position);
    let is_still_given = first.start_us() > again.end_us();
    if !is_new || is_still_given || !again.has_content_of(first) {
        return false;
    }
    match (earlier.kept, again.list()) {
        (Kept::Never, _) => true,
        (Kept::InList, Some(list)) => {
            let records = citizen.iter().map(|(_, record)| *record);
            let others: Vec<&R> = records
                .filter(|it| it.list() == Some(list) && it.request() != again.request())
                .collect();
            let between = earlier.decided_ms..=later.decided_ms;
            refusals_max(&others, between, again.end_us()) >= list.later_refusals_min()
        }
        (Kept::InList, None) | (Kept::Always, _) => false,
    }
}

/// The most requests of these attempts that can have been refused `between` two times of decision. The second one was answered at `until_us`.
fn refusals_max<R: Attempt>(
    attempts: &[&R],
    between: RangeInclusive<Option<i64>>,
    until_us: u64,
) -> usize {
    let is_resolved = |unknown: &R| {
        attempts.iter().any(|it| {
            it.request() == unknown.request()
                && it.start_us() >= unknown.start_us()
                && it
                    .answered()
                    .is_some_and(|it| it.decided_ms <= *between.end())
        })
    };
    let may_be_refused = |attempt: &R| match attempt.answered() {
        Some(it) => it.kept == Kept::InList && between.contains(&it.decided_ms),
        None => attempt.is_unknown() && attempt.start_us() <= until_us && !is_resolved(attempt),
    };
    let refused = attempts.iter().filter(|it| may_be_refused(it));
    refused
        .map(|it| it.request())
        .collect::<BTreeSet<_>>()
        .len()
}
