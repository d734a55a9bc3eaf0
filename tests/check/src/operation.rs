//! Turns one holder's records into operations, and checks that each request has one content and one answer.
//!
//! All attempts of a request are one operation. The exception is an answer that the ledger does not record, such as a refused
//! settlement, or that it has forgotten ([`crate::refusals`]): the request is decided again, so each such answer is an operation of
//! its own.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::ids::RequestId;

use crate::{
    history::{Answer, Call, Decision, Outcome, Position, answers::SLIP_REJECTION, program::Rule},
    limits,
    model::{Account, Occasion, ration::Terms},
    order::Numbered,
    refusals::{self, is_recorded},
    report::{Check, Violation},
};

/// A read, or the attempts of one request.
#[derive(Clone, Copy)]
pub(crate) struct Operation<'h> {
    /// The attempt with the most informative reply.
    pub(crate) record: Numbered<'h>,
    /// `None`: it may or may not have been executed.
    pub(crate) answer: Option<&'h Answer>,
    /// Unix milliseconds.
    pub(crate) at_ms: i64,
    /// The same for its last attempt without an answer.
    last_ms: i64,
    /// The ledger's time was at least this when it began.
    earliest_ms: i64,
    /// The ledger's time was at most this when it was answered.
    latest_ms: i64,
    /// When it was first requested.
    pub(crate) start_us: u64,
    /// When it was first answered; `None`: never, so it may not have been executed.
    pub(crate) answered_us: Option<u64>,
    /// The log position at which it was decided or read; `None`: unknown.
    pub(crate) place: Option<Position>,
    /// The first log position at which its answer was repeated: it was decided before.
    pub(crate) before: Option<Position>,
    /// Of an answered sale or void.
    pub(crate) stamp: Option<Stamp>,
}

/// When a sale or a void was decided, by the leader's clock. The stamps of one holder never decrease, and a sale that is decided
/// after a void has a later stamp than the void.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Stamp {
    /// Unix milliseconds.
    pub(crate) at_ms: i64,
    /// It undid a sale.
    pub(crate) undid: bool,
}

/// The operations of one holder, by their first start. `clock` estimates the ledger's time at the start of a call.
pub(crate) fn operations<'h>(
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
        if is_slip && let Some(others) = requests.get(&(id, false)) {
            found.extend(reused_id(id, others[0], attempts[0]));
        }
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
            found.push(Violation::new(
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
    // Only these need bounds for their time. Finding the bounds of all would take long for a holder with many calls.
    let is_untimed = |operation: &&mut Operation<'_>| match operation.record.1.call {
        Call::Slip { .. } => true,
        Call::Check(_) | Call::List => false,
        _ => operation.answer.is_none(),
    };
    for operation in operations.iter_mut().filter(is_untimed) {
        let ended = records
            .iter()
            .filter(|(_, it)| it.end_us < operation.start_us);
        let times = ended.filter_map(|(_, it)| it.reply.answer()?.decided_ms);
        operation.earliest_ms = times.max().unwrap_or(operation.earliest_ms);
        let answered_us = operation.answered_us.unwrap_or(u64::MAX);
        let later = records.iter().filter(|(_, it)| it.start_us > answered_us);
        let answers = later.filter_map(|(_, it)| it.reply.answer());
        // A repeated answer has the time of the first one.
        let times = answers.filter_map(|it| it.decided_ms.filter(|_| !it.repeated));
        operation.latest_ms = times.min().unwrap_or(operation.latest_ms);
    }
    operations.sort_by_key(|operation| operation.start_us);
    operations
}

/// A slip may share its id only with the online attempt of the same sale. The ledger does not enforce this after a denial: it records
/// any slip in place of the denial. So the model would not notice a client that gives two sales one id.
fn reused_id(id: RequestId, other: Numbered<'_>, slip: Numbered<'_>) -> Option<Violation> {
    let is_same_sale = match (&other.1.call, slip.1.call.order()) {
        (Call::Sell { order, .. }, Some(sold)) => order.or_less || order.lines == sold.lines,
        _ => false,
    };
    (!is_same_sale).then(|| {
        let why = format!("id {id} names two requests");
        Violation::new(
            Check::OneAnswer,
            Some(slip.1.holder),
            [other.0, slip.0],
            why,
        )
    })
}

/// The requests that a list shows as recorded by a slip.
fn recorded_by_slips(records: &[Numbered<'_>]) -> BTreeSet<RequestId> {
    let answers = records.iter().filter_map(|(_, it)| it.reply.answer());
    let listed = answers.flat_map(|it| &it.decision.purchases);
    listed.filter(|it| it.paper).map(|it| it.request).collect()
}

/// Adds each sale with an unknown outcome once more for every other rule under which it may have been decided. Its time is only
/// estimated, and a sale that is executed twice is recorded once. `None`: there is no such sale.
pub(crate) fn with_other_rules<'h>(
    operations: &[Operation<'h>],
    rules: &[Rule],
) -> Option<Vec<Operation<'h>>> {
    let mut others = Vec::new();
    for sale in operations
        .iter()
        .filter(|it| it.answer.is_none() && it.is_sale())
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
        all.sort_by_key(|operation| operation.start_us);
        all
    })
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
    let unknown = attempts.iter().filter(|(_, it)| it.reply.is_unknown());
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
        found.push(Violation::new(
            check,
            Some(first.holder),
            [number, other],
            why,
        ));
    };
    for (other, record) in attempts {
        if (&record.call, record.site) != (&first.call, first.site) {
            report(Check::OneAnswer, *other, "was sent with two contents");
        }
    }
    operation.start_us = unknown.fold(operation.start_us, |least, it| least.min(it.1.start_us));
    for ((other, record), answer) in answered {
        let (_, original) = original?;
        operation.start_us = operation.start_us.min(record.start_us);
        operation.answered_us = operation.answered_us.min(Some(record.end_us));
        if is_repeated(&record.call, answer) {
            let positions = operation.before.into_iter().chain(answer.position);
            operation.before = positions.min_by_key(|at| (at.index, at.ordinal));
        } else if answer.position != original.position {
            report(Check::DecidedOnce, other, "was decided twice");
        }
        let is_same = is_same(&answer.decision, &original.decision)
            && answer.decided_ms == original.decided_ms;
        if !is_same && answer.decision.outcome != Outcome::Duplicate {
            report(Check::OneAnswer, other, "has two different answers");
        }
    }
    // The repeat of a recorded slip is a duplicate. A rejection would tell the terminal that the sale is not recorded.
    for (other, record) in attempts {
        let is_rejected = record
            .reply
            .failure()
            .is_some_and(|cause| cause.contains(SLIP_REJECTION));
        if is_rejected
            && operation
                .answered_us
                .is_some_and(|answered_us| answered_us < record.start_us)
        {
            report(Check::OneAnswer, *other, "was recorded, and later rejected");
        }
    }
    Some(operation)
}

/// Compares without regard to the order in which sales are listed.
fn is_same(one: &Decision, other: &Decision) -> bool {
    let sorted = |decision: &Decision| {
        let mut sorted = decision.clone();
        sorted.purchases.sort_by_key(|purchase| purchase.request);
        sorted
            .window
            .iter_mut()
            .for_each(|window| window.sales.sort_unstable());
        sorted
    };
    one == other || sorted(one) == sorted(other)
}

/// Whether the request may have taken effect before the position of this answer. Changes of the register do not say.
fn is_repeated(call: &Call, answer: &Answer) -> bool {
    answer.is_repeat() || call.changes_register()
}

impl<'h> Operation<'h> {
    fn new(numbered: Numbered<'h>, answer: Option<&'h Answer>, clock: impl Fn(u64) -> i64) -> Self {
        let record = numbered.1;
        let original = answer.filter(|it| !is_repeated(&record.call, it));
        let decided_ms = answer.and_then(|it| it.decided_ms);
        let at_ms = decided_ms.unwrap_or_else(|| clock(record.start_us));
        let is_stamped = matches!(record.call, Call::Sell { .. } | Call::Void { .. });
        let undid = answer.is_some_and(|answer| answer.decision.outcome == Outcome::Voided);
        Self {
            record: numbered,
            answer,
            at_ms,
            last_ms: at_ms,
            earliest_ms: at_ms - limits::UNKNOWN_TIME_ERROR_MS,
            latest_ms: at_ms + limits::UNKNOWN_TIME_ERROR_MS,
            start_us: record.start_us,
            answered_us: answer.map(|_| record.end_us),
            place: original.and_then(|answer| answer.position),
            before: None,
            stamp: decided_ms
                .filter(|_| is_stamped)
                .map(|at_ms| Stamp { at_ms, undid }),
        }
    }

    pub(crate) const fn is_read(&self) -> bool {
        self.record.1.call.request().is_none()
    }

    pub(crate) const fn is_sale(&self) -> bool {
        matches!(self.record.1.call, Call::Sell { .. })
    }

    pub(crate) fn outcome(&self) -> Option<Outcome> {
        Some(self.answer?.decision.outcome)
    }

    /// Whether its answer shows that it has left the account as it was. Without this, a search would try the concurrent refusals of
    /// an outage in every order.
    pub(crate) fn changes_nothing(&self) -> bool {
        let effective = match self.record.1.call {
            Call::Sell { .. } | Call::Grant { .. } => Outcome::Granted,
            Call::Settle { .. } => Outcome::Settled,
            Call::Void { .. } => Outcome::Voided,
            _ => return self.is_read(),
        };
        self.outcome().is_some_and(|outcome| outcome != effective)
    }

    /// The account after it; `None`: the model does not allow its answer.
    pub(crate) fn applied_to(&self, account: &Account, terms: &Terms<'_>) -> Option<Account> {
        let after = |call: &Call| {
            let mut after = account.clone();
            let own = self.execute_as(call, terms, &mut after);
            self.admits(&own).then_some(after)
        };
        let mut antedated = self.antedated(&terms.program.rules);
        after(&self.record.1.call).or_else(|| antedated.find_map(|slip| after(&slip)))
    }

    /// The first and the last instant at which the ledger may have decided it, Unix milliseconds. The answer to a slip has no time.
    pub(crate) fn decided_ms(&self) -> (i64, i64) {
        let known = self.answer.and_then(|it| it.decided_ms);
        known.map_or((self.earliest_ms, self.latest_ms), |at_ms| (at_ms, at_ms))
    }

    /// The model's decision.
    pub(crate) fn execute(&self, terms: &Terms<'_>, account: &mut Account) -> Decision {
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
        let given = &answer.decision;
        match (&self.record.1.call, given.outcome, own.outcome) {
            // The first answer to the slip is lost, or the sale with its id is recorded.
            (
                Call::Slip { .. },
                Outcome::Duplicate,
                Outcome::Accepted | Outcome::OverQuotaRecorded | Outcome::Duplicate,
            ) => true,
            // Its slip has overtaken the sale.
            (Call::Sell { .. }, Outcome::Granted, Outcome::Duplicate) => answer.repeated,
            _ => is_same(given, own),
        }
    }
}
