//! Turns one holder's records into operations, and checks that each request has one content and one answer.
//!
//! All attempts of a request are one operation. The exception is an answer that the ledger does not record, such as a refused
//! settlement, or that it has forgotten ([`crate::refusals`]): the request is decided again, so each such answer is an operation of
//! its own.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::ids::RequestId;

use super::{
    history::{Answer, Call, Decision, Outcome, Record, Reply},
    model::{Account, Occasion},
    program::Rule,
    ration::Terms,
};
use crate::{
    case::{Mismatch, Stamp},
    checks::violation,
    limits,
    refusals::{self, Answered, Attempt, Kept, RefusalList},
    report::{Check, Violation},
    search::{Searched, Timing},
};

/// Where the number of a log stands in a stamp, above 40 bits of its index and 16 of the ordinal.
const LOG_SHIFT: u32 = 56;

/// A record with its index in the history.
pub(super) type Numbered<'h> = (usize, &'h Record);

/// A read, or the attempts of one request.
#[derive(Clone, Copy)]
pub(super) struct Operation<'h> {
    /// The attempt with the most informative reply.
    pub(super) record: Numbered<'h>,
    /// `None`: it may or may not have been executed.
    pub(super) answer: Option<&'h Answer>,
    /// Unix milliseconds.
    pub(super) at_ms: i64,
    /// The same for its last attempt without an answer.
    last_ms: i64,
    /// The ledger's time was at least this when it began.
    earliest_ms: i64,
    /// The ledger's time was at most this when it was answered.
    latest_ms: i64,
    pub(super) timing: Timing,
}

/// The operations of one holder, by their first start. `clock` estimates the ledger's time at the start of a call.
pub(super) fn operations<'h>(
    records: &[Numbered<'h>],
    clock: impl Fn(u64) -> i64,
    found: &mut Vec<Violation>,
) -> Vec<Operation<'h>> {
    let mut operations = Vec::new();
    // A slip can have the id of a sale.
    let mut requests: BTreeMap<(RequestId, bool), Vec<Numbered<'h>>> = BTreeMap::new();
    for &(number, record) in records {
        if let Some(request) = record.call.request() {
            let is_slip = matches!(record.call, Call::Slip { .. });
            requests
                .entry((request, is_slip))
                .or_default()
                .push((number, record));
        }
        if let Some(answer) = record
            .reply
            .answer()
            .filter(|it| !is_recorded(&record.call, it))
        {
            operations.push(Operation::new((number, record), Some(answer), &clock));
        }
    }
    for (&(id, _), attempts) in &mut requests {
        for forgotten in refusals::split_off_forgotten(attempts, records) {
            operations.extend(of_request(id, &forgotten, &clock, found));
        }
    }
    let on_paper = recorded_by_slips(records);
    for (&(id, is_slip), attempts) in &requests {
        let Some(operation) = of_request(id, attempts, &clock, found) else {
            continue;
        };
        // The answer to a slip also resolves the sale with its id.
        let mut related = attempts
            .iter()
            .chain(requests.get(&(id, true)).into_iter().flatten());
        if related.all(|(_, record)| record.reply.answer().is_none()) {
            let (number, record) = operation.record;
            let why = format!("the outcome of {id} is still unknown");
            found.push(violation(
                Check::Resolved,
                Some(record.holder),
                [number],
                why,
            ));
        }
        // Such a sale was not granted before its slip, so it has no effect. An outage leaves too many to try in every order.
        let is_replaced = !is_slip && operation.answer.is_none() && on_paper.contains(&id);
        operations.extend((!is_replaced).then_some(operation));
    }
    for operation in &mut operations {
        let ended = records
            .iter()
            .filter(|(_, it)| it.end_us < operation.timing.start_us);
        let times = ended.filter_map(|(_, it)| it.reply.answer()?.decided_ms);
        operation.earliest_ms = times.max().unwrap_or(operation.earliest_ms);
        let answered_us = operation.timing.answered_us.unwrap_or(u64::MAX);
        let later = records.iter().filter(|(_, it)| it.start_us > answered_us);
        let answers = later.filter_map(|(_, it)| it.reply.answer());
        // A repeated answer has the time of the first one.
        let times = answers.filter_map(|it| it.decided_ms.filter(|_| !it.repeated));
        operation.latest_ms = times.min().unwrap_or(operation.latest_ms);
    }
    operations.sort_by_key(|operation| operation.timing.start_us);
    operations
}

/// The requests that a list shows as recorded by a slip.
fn recorded_by_slips(records: &[Numbered<'_>]) -> BTreeSet<RequestId> {
    let answers = records.iter().filter_map(|(_, it)| it.reply.answer());
    let listed = answers.flat_map(|it| &it.decision.purchases);
    listed.filter(|it| it.paper).map(|it| it.request).collect()
}

/// Adds each sale with an unknown outcome once more for every other rule under which it may have been decided. Its time is only
/// estimated, and a sale that is executed twice is recorded once. `None`: there is no such sale.
pub(super) fn with_other_rules<'h>(
    operations: &[Operation<'h>],
    rules: &[Rule],
) -> Option<Vec<Operation<'h>>> {
    let mut others = Vec::new();
    for sale in operations
        .iter()
        .filter(|it| it.answer.is_none() && matches!(it.record.1.call, Call::Sell { .. }))
    {
        let starts = rules.iter().map(|rule| rule.from_ms);
        let error_ms = limits::UNKNOWN_TIME_ERROR_MS;
        let possible = sale.at_ms - error_ms..=sale.last_ms + error_ms;
        let near = starts.filter(|from_ms| possible.contains(from_ms));
        others.extend(near.map(|from_ms| Operation {
            at_ms: from_ms - i64::from(from_ms <= sale.at_ms),
            ..*sale
        }));
    }
    (!others.is_empty()).then(|| {
        let mut all = [operations, &others].concat();
        all.sort_by_key(|operation| operation.timing.start_us);
        all
    })
}

/// The shards that have decided the operations, by their first answer.
pub(super) fn logs(operations: &[Operation<'_>]) -> Vec<u32> {
    let timings = operations.iter().map(|it| it.timing);
    let mut answers: Vec<_> = timings
        .filter_map(|it| Some((it.answered_us?, it.place?.shard)))
        .collect();
    answers.sort_unstable();
    let mut seen = BTreeSet::new();
    let shards = answers.into_iter().map(|(_, shard)| shard);
    shards.filter(|shard| seen.insert(*shard)).collect()
}

/// `None`: no attempt can have changed anything.
fn of_request<'h>(
    id: RequestId,
    attempts: &[Numbered<'h>],
    clock: impl Fn(u64) -> i64,
    found: &mut Vec<Violation>,
) -> Option<Operation<'h>> {
    let answered = attempts.iter().filter_map(|&(number, record)| {
        let answer = record
            .reply
            .answer()
            .filter(|it| is_recorded(&record.call, it))?;
        Some(((number, record), answer))
    });
    let original = answered
        .clone()
        .min_by_key(|((_, record), answer)| is_repeated(&record.call, answer));
    let unknown = attempts
        .iter()
        .filter(|(_, it)| matches!(it.reply, Reply::Unknown { .. }));
    let mut operation = match original {
        Some((record, answer)) => Operation::new(record, Some(answer), &clock),
        None => Operation {
            last_ms: unknown.clone().map(|it| clock(it.1.end_us)).max()?,
            ..Operation::new(*unknown.clone().next()?, None, &clock)
        },
    };
    let (number, first) = operation.record;
    let mut report = |check, other: usize, what: &str| {
        let why = format!("request {id} {what}");
        found.push(violation(check, Some(first.holder), [number, other], why));
    };
    for (other, record) in attempts {
        if (&record.call, record.site) != (&first.call, first.site) {
            report(Check::OneAnswer, *other, "was sent with two contents");
        }
    }
    let timing = &mut operation.timing;
    timing.start_us = unknown.fold(timing.start_us, |least, it| least.min(it.1.start_us));
    for ((other, record), answer) in answered {
        let (_, original) = original?;
        timing.start_us = timing.start_us.min(record.start_us);
        timing.answered_us = timing.answered_us.min(Some(record.end_us));
        if is_repeated(&record.call, answer) {
            let positions = timing.before.into_iter().chain(answer.position);
            timing.before = positions.min_by_key(|at| (at.index, at.ordinal));
        } else if answer.position != original.position {
            report(Check::DecidedOnce, other, "was decided twice");
        }
        let is_same =
            (&answer.decision, answer.decided_ms) == (&original.decision, original.decided_ms);
        if !is_same && answer.decision.outcome != Outcome::Duplicate {
            report(Check::OneAnswer, other, "has two different answers");
        }
    }
    Some(operation)
}

/// Whether the ledger remembers the answer, and gives it again.
fn is_recorded(call: &Call, answer: &Answer) -> bool {
    let outcome = answer.decision.outcome;
    match call {
        Call::Check(_) | Call::List => false,
        Call::Sell { .. }
        | Call::Register { .. }
        | Call::Import { .. }
        | Call::Undo { .. }
        | Call::Correct { .. }
        | Call::Hold { .. }
        | Call::Block { .. } => true,
        Call::Grant { .. } => outcome == Outcome::Granted,
        Call::Slip { .. } => !matches!(
            outcome,
            Outcome::RequestIdConflict | Outcome::AwaitsConfirmation
        ),
        Call::Settle { .. } => outcome == Outcome::Settled,
        Call::Void { .. } => outcome != Outcome::SaleNotFound,
    }
}

/// Whether the request may have taken effect before the position of this answer. Changes of the register do not say.
fn is_repeated(call: &Call, answer: &Answer) -> bool {
    answer.repeated || answer.decision.outcome == Outcome::Duplicate || call.changes_register()
}

impl Attempt for Record {
    fn list(&self) -> Option<RefusalList> {
        match self.call {
            Call::Sell { .. } => Some(RefusalList::Denials),
            Call::Void { sale, .. } => Some(RefusalList::VoidsOf { sale }),
            _ => None,
        }
    }

    /// An answer that is never recorded is an operation already, and is left out.
    fn answered(&self) -> Option<Answered> {
        let answer = self
            .reply
            .answer()
            .filter(|it| is_recorded(&self.call, it))?;
        let is_refusal = self.list().is_some()
            && !matches!(answer.decision.outcome, Outcome::Granted | Outcome::Voided);
        Some(Answered {
            kept: if is_refusal {
                Kept::InList
            } else {
                Kept::Always
            },
            decided_ms: answer.decided_ms,
            repeated: answer.repeated,
            position: answer.position?,
        })
    }

    fn is_unknown(&self) -> bool {
        matches!(self.reply, Reply::Unknown { .. })
    }

    fn has_content_of(&self, other: &Self) -> bool {
        (&self.call, self.site) == (&other.call, other.site)
    }
}

impl<'h> Operation<'h> {
    fn new(numbered: Numbered<'h>, answer: Option<&'h Answer>, clock: impl Fn(u64) -> i64) -> Self {
        let record = numbered.1;
        let original = answer.filter(|it| !is_repeated(&record.call, it));
        let decided_ms = answer.and_then(|it| it.decided_ms);
        let at_ms = decided_ms.unwrap_or_else(|| clock(record.start_us));
        Self {
            record: numbered,
            answer,
            at_ms,
            last_ms: at_ms,
            earliest_ms: at_ms - limits::UNKNOWN_TIME_ERROR_MS,
            latest_ms: at_ms + limits::UNKNOWN_TIME_ERROR_MS,
            timing: Timing {
                start_us: record.start_us,
                answered_us: answer.map(|_| record.end_us),
                place: original.and_then(|it| it.position),
                before: None,
                stamp: None,
                is_read: record.call.request().is_none(),
            },
        }
    }

    /// The same operation, which a search may only take in the order of these logs, if its place there is known.
    pub(super) fn in_log_order(&self, logs: &[u32]) -> Self {
        let stamp = self.timing.place.map(|at| {
            let log = logs.iter().take_while(|it| **it != at.shard).count() as u64;
            // A read comes after every command of its entry.
            let ordinal = if self.timing.is_read {
                u16::MAX
            } else {
                at.ordinal as u16
            };
            Stamp {
                at_ms: (log << LOG_SHIFT | at.index << u16::BITS | u64::from(ordinal))
                    .cast_signed(),
                sale: false,
                undid: false,
            }
        });
        Self {
            timing: Timing {
                stamp,
                ..self.timing
            },
            ..*self
        }
    }

    /// The first and the last instant at which the ledger may have decided it, Unix milliseconds. The answer to a slip has no time.
    pub(super) fn decided_ms(&self) -> (i64, i64) {
        let known = self.answer.and_then(|it| it.decided_ms);
        known.map_or((self.earliest_ms, self.latest_ms), |at_ms| (at_ms, at_ms))
    }

    /// The model's decision.
    pub(super) fn execute(&self, terms: &Terms<'_>, account: &mut Account) -> Decision {
        self.execute_as(&self.record.1.call, terms, account)
    }

    fn execute_as(&self, call: &Call, terms: &Terms<'_>, account: &mut Account) -> Decision {
        let occasion = Occasion {
            terms,
            site: self.record.1.site,
            at_ms: self.at_ms,
            decided_ms: self.decided_ms(),
            answered: self.answer.map(|it| &it.decision),
        };
        account.execute(call, occasion)
    }

    /// A slip counts as sold no later than its upload, whose time no answer has. So this dates it just before each rule that the
    /// ledger may not have reached by then.
    fn antedated(&self, rules: &[Rule]) -> impl Iterator<Item = Call> {
        let starts = rules.iter().rev().map(|rule| rule.from_ms);
        starts.filter_map(|from_ms| match &self.record.1.call {
            Call::Slip {
                request,
                order,
                sold_ms,
            } if self.earliest_ms < from_ms && from_ms <= *sold_ms => Some(Call::Slip {
                request: *request,
                order: order.clone(),
                sold_ms: from_ms - 1,
            }),
            _ => None,
        })
    }

    /// Whether the recorded answer is that of the model.
    fn admits(&self, own: &Decision) -> bool {
        let Some(answer) = self.answer else {
            return true;
        };
        let mut given = answer.decision.clone();
        given.purchases.sort_by_key(|it| it.request);
        match (&self.record.1.call, given.outcome, own.outcome) {
            // The first answer to the slip is lost, or the sale with its id is recorded.
            (
                Call::Slip { .. },
                Outcome::Duplicate,
                Outcome::Accepted | Outcome::OverQuotaRecorded | Outcome::Duplicate,
            ) => true,
            // Its slip has overtaken the sale.
            (Call::Sell { .. }, Outcome::Granted, Outcome::Duplicate) => answer.repeated,
            _ => given == *own,
        }
    }
}

impl<'h> Searched for Operation<'h> {
    type Case = Terms<'h>;
    type Account = Account;
    /// The account before.
    type Effect = Account;

    fn timing(&self) -> Timing {
        self.timing
    }

    /// Without this, the search would try the concurrent refusals of an outage in every order.
    fn changes_nothing(&self) -> bool {
        let outcome = self.answer.map(|it| it.decision.outcome);
        let effective = match self.record.1.call {
            Call::Sell { .. } | Call::Grant { .. } => Outcome::Granted,
            Call::Settle { .. } => Outcome::Settled,
            Call::Void { .. } => Outcome::Voided,
            _ => return self.timing.is_read,
        };
        outcome.is_some_and(|it| it != effective)
    }

    fn apply(
        &self,
        terms: &Terms<'h>,
        account: &mut Account,
        _: Option<Stamp>,
    ) -> Result<Account, Mismatch> {
        let after = |call: &Call| {
            let mut after = account.clone();
            let own = self.execute_as(call, terms, &mut after);
            self.admits(&own).then_some(after)
        };
        let mut antedated = self.antedated(&terms.program.rules);
        let after = after(&self.record.1.call).or_else(|| antedated.find_map(|it| after(&it)));
        Ok(std::mem::replace(account, after.ok_or(Mismatch::Answer)?))
    }

    fn has_changed(account: &Account, before: &Account) -> bool {
        account != before
    }

    fn undo(account: &mut Account, before: Account) {
        *account = before;
    }
}
