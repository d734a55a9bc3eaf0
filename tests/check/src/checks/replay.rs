//! Checks that the model allows every answer, in log order and in some order that is consistent with real time.

use quorate_proto::sale::DenialReason;

use super::{order, violation};
use crate::{
    case::{Act, Answer, Case, Mismatch, Operation, Run},
    history::Verdict,
    model::{Account, Effect},
    report::{Check, Violation},
    search::{self, DeadEnd, Outcome},
};

/// Checks one citizen. One who `has_moved` to another shard has two logs, and only real time orders them.
pub(crate) fn check(case: &Case<'_>, run: &mut Run<'_>, has_moved: bool) -> Vec<Violation> {
    let mut operations = case.operations(run);
    if has_moved {
        // A void has the time of its shard, and the clock of the second shard may be behind.
        for operation in &mut operations {
            operation
                .stamp
                .take_if(|_| matches!(operation.act, Act::Void { .. }));
        }
    }
    let along_the_log = (!has_moved).then(|| (Check::LogOrder, search::along_the_log(&operations)));
    let along_real_time = (Check::Linearizable, search::along_real_time(&operations));
    let mut found = Vec::new();
    for (check, spans) in along_the_log.into_iter().chain([along_real_time]) {
        match search::search(case, &operations, &spans) {
            Outcome::Found => {}
            Outcome::NotFound(dead_end) => {
                found.push(explain(check, case, &operations, &dead_end));
            }
            Outcome::Inconclusive(why) => {
                let records = operations.iter().filter(|one| one.answered_us.is_none());
                let records = records.map(|one| one.record).take(10);
                found.push(violation(
                    Check::Conclusive,
                    Some(case.citizen),
                    records,
                    why,
                ));
            }
        }
    }
    found
}

fn explain(
    check: Check,
    case: &Case<'_>,
    operations: &[Operation<'_>],
    dead_end: &DeadEnd<Account>,
) -> Violation {
    let operation = &operations[dead_end.operation];
    let at = match operation.place.or(operation.before) {
        Some(at) => format!(" at {}", order::text(at)),
        None => String::new(),
    };
    let why = match dead_end.why {
        Mismatch::BeforeVoid => format!(
            "{}{at} has the time of a void that was decided before it",
            name(operation)
        ),
        Mismatch::TooEarly => format!(
            "{}{at} has a later time than an operation that can only come after it",
            name(operation)
        ),
        Mismatch::Answer => {
            let (answered, expected) = both(case, operation, &dead_end.account);
            let order = match check {
                Check::LogOrder => "in log order",
                _ => "in every order that is consistent with real time",
            };
            format!(
                "{order}: {}{at} was answered {answered}, but the model says {expected}",
                name(operation)
            )
        }
    };
    violation(check, Some(case.citizen), [operation.record], why)
}

fn name(operation: &Operation<'_>) -> &'static str {
    match operation.act {
        Act::Check { .. } => "a check",
        Act::Sell { .. } => "a sale",
        Act::Void { .. } => "a void",
        Act::Slip { .. } => "a slip",
        Act::List => "a list",
    }
}

/// The recorded answer and the model's answer on this account.
fn both(case: &Case<'_>, operation: &Operation<'_>, account: &Account) -> (String, String) {
    let sales = &case.sales;
    let after = |effect: Effect| {
        let mut after = account.clone();
        after.apply(effect);
        after
    };
    match (&operation.act, &operation.answer) {
        (Act::Check { quantity, terms }, Answer::Verdict(verdict, _)) => {
            let decision = account.decide(sales, terms, *quantity);
            let held: Vec<usize> = account.in_window(terms).collect();
            let own = own_verdict(decision.denied, decision.left, terms.limit);
            (
                format!("{} listing {}", given(verdict), given_sales(verdict)),
                format!("{own} listing {}", list(case, held)),
            )
        }
        (Act::Sell { sale, terms }, Answer::Verdict(verdict, _)) => {
            let decision = account.decide(sales, terms, sales[*sale].quantity);
            let effect = account.sell(sales, terms, *sale);
            let left = match effect {
                Effect::Nothing => decision.left,
                _ => after(effect).remaining(sales, terms),
            };
            let held: Vec<usize> = after(effect).in_window(terms).collect();
            let own = own_verdict(decision.denied, left, terms.limit);
            (
                format!("{} listing {}", given(verdict), given_sales(verdict)),
                format!("{own} listing {}", list(case, held)),
            )
        }
        (Act::Void { void, terms }, Answer::Void(reply)) => {
            let effect = account.void(void.sale);
            let done = if effect == Effect::Nothing {
                "refused"
            } else {
                "undone"
            };
            let left = after(effect).remaining(sales, terms);
            let answered = match reply.refused {
                None => "undone".to_owned(),
                Some(refusal) => format!("refused ({refusal:?})"),
            };
            (
                format!("{answered} with {} left", reply.remaining),
                format!("{done} with {left} left"),
            )
        }
        (Act::Slip { sale, terms, now }, Answer::Slip(reply)) => {
            let over_by = account.over_by(sales, terms, *sale);
            let after = after(account.hand_in(*sale));
            let left: Vec<u32> = now
                .iter()
                .map(|terms| after.remaining(sales, terms))
                .collect();
            (
                format!(
                    "{:?}, over by {}, {} left",
                    reply.outcome, reply.over_by, reply.remaining
                ),
                format!("over by {over_by}, {left:?} left"),
            )
        }
        (_, Answer::List(shown, undone)) => (
            format!(
                "{}, of them undone {}",
                list(case, shown.iter()),
                list(case, undone.iter())
            ),
            format!(
                "{}, of them undone {}",
                list(case, account.held.iter()),
                list(case, account.voided.iter())
            ),
        ),
        _ => ("nothing".to_owned(), "otherwise".to_owned()),
    }
}

fn given(verdict: &Verdict) -> String {
    own_verdict(verdict.denied, verdict.remaining, verdict.limit)
}

fn given_sales(verdict: &Verdict) -> String {
    let shown = verdict.purchases.iter();
    bracket(shown.map(|sale| (sale.request.to_string(), sale.quantity)))
}

fn own_verdict(denied: Option<DenialReason>, left: u32, limit: u32) -> String {
    match denied {
        None => format!("granted with {left} of {limit} left"),
        Some(reason) => format!("denied ({reason:?}) with {left} of {limit} left"),
    }
}

fn list(case: &Case<'_>, sales: impl IntoIterator<Item = usize>) -> String {
    let sales = sales.into_iter();
    bracket(sales.map(|sale| (case.sale_id(sale).to_string(), case.sales[sale].quantity)))
}

/// Sales with the last digits of their ids, which are enough to tell one citizen's sales apart.
fn bracket(sales: impl Iterator<Item = (String, u32)>) -> String {
    let sales: Vec<String> = sales
        .map(|(id, quantity)| {
            let tail = id.get(id.len().saturating_sub(6)..).unwrap_or_default();
            format!("…{tail}×{quantity}")
        })
        .collect();
    format!("[{}]", sales.join(" "))
}
