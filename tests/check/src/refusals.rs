//! Refusals that the ledger forgets. A repeat of such a request is decided again, so the request has several decisions.
//!
//! The ledger keeps a citizen's latest denials, and the latest refused voids of each sale. A second decision is accepted only if
//! enough other refusals can have come between the two. Each decision is then checked as an operation of its own.

use std::{collections::BTreeSet, ops::RangeInclusive};

use quorate_proto::ids::RequestId;

use crate::{
    history::{Answer, Call, Outcome, Position, Record},
    limits,
    order::Numbered,
};

/// Whether the ledger remembers the answer, at least for a while, and gives it again.
pub(crate) fn is_recorded(call: &Call, answer: &Answer) -> bool {
    let outcome = answer.decision.outcome;
    match call {
        Call::Check(_) | Call::List => false,
        Call::Grant { .. } => outcome == Outcome::Granted,
        Call::Slip { .. } => !matches!(
            outcome,
            Outcome::RequestIdConflict | Outcome::AwaitsConfirmation
        ),
        Call::Settle { .. } => outcome == Outcome::Settled,
        Call::Void { .. } => outcome != Outcome::SaleNotFound,
        _ => true,
    }
}

/// Removes from the attempts of a request the answers that the ledger has forgotten before it decided the request again.
///
/// Returns the attempts of each forgotten decision. An attempt without an answer can belong to any decision, so all have it.
/// `citizen`: all records of the request's citizen.
pub(crate) fn split_off_forgotten<'h>(
    attempts: &mut Vec<Numbered<'h>>,
    citizen: &[Numbered<'h>],
) -> Vec<Vec<Numbered<'h>>> {
    if attempts.len() < 2 {
        return Vec::new();
    }
    let mut answered: Vec<(&Record, Answered)> = attempts
        .iter()
        .filter_map(|(_, record)| Some((*record, Answered::of(record)?)))
        .collect();
    answered.sort_by_key(|(_, it)| (it.decided_ms, it.position.index, it.position.ordinal));
    let decisions =
        answered.chunk_by(|earlier, later| !is_decided_again(*earlier, *later, citizen));
    let attempts_of = |decision: &[(&Record, Answered)]| {
        let belongs = |it: Answered| decision.iter().any(|(_, own)| *own == it);
        let attempts = attempts.iter().copied();
        attempts
            .filter(|(_, record)| Answered::of(record).is_none_or(belongs))
            .collect()
    };
    let mut decisions: Vec<Vec<_>> = decisions.map(attempts_of).collect();
    if let Some(last) = decisions.pop() {
        *attempts = last;
    }
    decisions
}

/// A bounded list in a citizen's record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RefusalList {
    Denials,
    VoidsOf { sale: RequestId },
}

/// A [recorded](is_recorded) answer to an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Answered {
    /// Later refusals can push it out of its [`RefusalList`]. Any other answer is kept for longer than a history lasts.
    is_refusal: bool,
    /// Unix milliseconds; a repeated answer has that of its original. Slips have none.
    decided_ms: Option<i64>,
    repeated: bool,
    position: Position,
}

impl Answered {
    fn of(record: &Record) -> Option<Self> {
        let answer = record
            .reply
            .answer()
            .filter(|answer| is_recorded(&record.call, answer))?;
        let is_success = matches!(answer.decision.outcome, Outcome::Granted | Outcome::Voided);
        Some(Self {
            is_refusal: RefusalList::of(record).is_some() && !is_success,
            decided_ms: answer.decided_ms,
            repeated: answer.repeated,
            position: answer.position?,
        })
    }
}

impl RefusalList {
    /// Where a refusal of the call would be kept.
    const fn of(record: &Record) -> Option<Self> {
        match record.call {
            Call::Sell { .. } => Some(Self::Denials),
            Call::Void { sale, .. } => Some(Self::VoidsOf { sale }),
            _ => None,
        }
    }

    /// The fewest later refusals that push one out. The void that undid the sale takes one place for good.
    const fn later_refusals_min(self) -> usize {
        match self {
            Self::Denials => limits::DENIALS_KEPT_MAX,
            Self::VoidsOf { .. } => limits::VOID_ATTEMPTS_KEPT_MAX - 1,
        }
    }
}

/// Whether the `later` answer to a request is a new decision, which the ledger may have made after it forgot the `earlier` one.
fn is_decided_again(
    (first, earlier): (&Record, Answered),
    (again, later): (&Record, Answered),
    citizen: &[Numbered<'_>],
) -> bool {
    let is_new = (later.is_refusal, later.decided_ms) != (earlier.is_refusal, earlier.decided_ms)
        || (!later.repeated && later.position != earlier.position);
    let is_still_given = first.start_us > again.end_us;
    let is_same_content = (&again.call, again.site) == (&first.call, first.site);
    let may_be_forgotten = earlier.is_refusal && is_new && !is_still_given && is_same_content;
    let Some(list) = RefusalList::of(again).filter(|_| may_be_forgotten) else {
        return false;
    };
    let records = citizen.iter().map(|(_, record)| *record);
    let others: Vec<&Record> = records
        .filter(|other| {
            RefusalList::of(other) == Some(list) && other.call.request() != again.call.request()
        })
        .collect();
    let between = earlier.decided_ms..=later.decided_ms;
    refusals_max(&others, between, again.end_us) >= list.later_refusals_min()
}

/// The most requests of these attempts that can have been refused `between` two times of decision. The second one was answered at `until_us`.
fn refusals_max(
    attempts: &[&Record],
    between: RangeInclusive<Option<i64>>,
    until_us: u64,
) -> usize {
    let is_resolved = |unknown: &Record| {
        attempts.iter().any(|it| {
            it.call.request() == unknown.call.request()
                && it.start_us >= unknown.start_us
                && Answered::of(it).is_some_and(|it| it.decided_ms <= *between.end())
        })
    };
    let may_be_refused = |attempt: &Record| match Answered::of(attempt) {
        Some(it) => it.is_refusal && between.contains(&it.decided_ms),
        None => attempt.reply.is_unknown() && attempt.start_us <= until_us && !is_resolved(attempt),
    };
    let refused = attempts.iter().filter(|it| may_be_refused(it));
    refused
        .map(|it| it.call.request())
        .collect::<BTreeSet<_>>()
        .len()
}
