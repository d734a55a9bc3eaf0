//! Checks of requests and answers that do not depend on log positions: one answer per request, no acknowledged sale is
//! lost, every listed sale was requested, verdicts have the right window, and no window exceeds the limit.

use quorate_proto::{ids::RequestId, sale::Window};

use super::violation;
use crate::{
    calendar::Frame,
    case::{Case, Request, Run, fits},
    history::{Call, Purchase, Record, Reply, VoidReply},
    report::{Check, Violation},
};

/// Checks one citizen.
pub(crate) fn check(case: &Case<'_>, run: &mut Run<'_>) -> Vec<Violation> {
    let mut found = Vec::new();
    for request in case.decisions() {
        one_answer(case, request, &mut found);
    }
    one_use(case, &mut found);
    for &(number, record) in case.records {
        if !fits(record) {
            let why = "the reply is of another kind than the call, or ended before it began";
            found.push(of(case, Check::FittingReply, [number], why));
        }
        if let Some(purchases) = record.reply.purchases() {
            nothing_from_nowhere(case, number, record, purchases, &mut found);
        }
        if let Reply::Verdict(_) = &record.reply {
            window(case, run, number, record, &mut found);
        }
    }
    nothing_lost(case, &mut found);
    no_window_over(case, run, &mut found);
    found
}

fn of(
    case: &Case<'_>,
    check: Check,
    records: impl IntoIterator<Item = usize>,
    why: impl Into<String>,
) -> Violation {
    violation(check, Some(case.citizen), records, why)
}

/// All attempts of a request have the same content, decision and answer, and one of them was answered.
fn one_answer(case: &Case<'_>, request: &Request<'_>, found: &mut Vec<Violation>) {
    let id = request.id;
    let Some((answer_at, answer)) = request.answer else {
        if request.maybe_done && !resolved_by_slip(case, request) {
            let attempts = request.attempts.iter().map(|(number, _)| *number);
            let why = format!("the outcome of {id} is still unknown");
            found.push(of(case, Check::Resolved, attempts, why));
        }
        return;
    };
    for &(number, record) in &request.attempts {
        if record.call != *request.call {
            let why = format!("request {id} was sent with two contents");
            found.push(of(case, Check::OneAnswer, [answer_at, number], why));
        }
        if number == answer_at || !fits(record) {
            continue;
        }
        if let Some(difference) = difference(answer, record) {
            let why = format!("request {id} was answered twice, and {difference} differ");
            found.push(of(case, Check::OneAnswer, [answer_at, number], why));
        }
        let fresh = record.reply.position().is_some() && !record.reply.repeated();
        if fresh && request.fresh && record.reply.position() != answer.reply.position() {
            let why = format!("request {id} was decided twice");
            found.push(of(case, Check::DecidedOnce, [answer_at, number], why));
        }
    }
}

/// Whether a slip with the same id was recorded: its answer resolves an unknown outcome online.
pub(crate) fn resolved_by_slip(case: &Case<'_>, request: &Request<'_>) -> bool {
    let same = case.sale_requests(request.id).iter();
    let mut slips = same.filter(|other| matches!(other.call, Call::Slip { .. }));
    slips.any(Request::is_recorded)
}

/// An id names one request, except that a sale tried online may be uploaded as a slip with the same id.
fn one_use(case: &Case<'_>, found: &mut Vec<Violation>) {
    for pair in case.requests.windows(2) {
        let [one, other] = pair else { continue };
        if one.id != other.id {
            continue;
        }
        let same_sale = match (one.call, other.call) {
            (Call::Sell { quantity, .. }, Call::Slip { quantity: also, .. }) => quantity == also,
            _ => false,
        };
        if !same_sale {
            let why = format!("id {} names two requests", one.id);
            let records = [one.attempts[0].0, other.attempts[0].0];
            found.push(of(case, Check::OneAnswer, records, why));
        }
    }
}

/// The difference between two answers to one request, other than position and repetition.
fn difference(one: &Record, other: &Record) -> Option<&'static str> {
    match (&one.reply, &other.reply) {
        (Reply::Verdict(one), Reply::Verdict(other)) => {
            if one.denied != other.denied {
                Some("the decisions")
            } else if (one.remaining, one.limit) != (other.remaining, other.limit) {
                Some("the balances")
            } else if one.decided_ms != other.decided_ms {
                Some("the times of decision")
            } else if one.window_ms != other.window_ms {
                Some("the windows")
            } else if !same_sales(&one.purchases, &other.purchases) {
                Some("the purchases")
            } else {
                None
            }
        }
        (Reply::Voided(one), Reply::Voided(other)) => {
            let outcome = |reply: &VoidReply| {
                (
                    reply.refused,
                    reply.quantity,
                    reply.remaining,
                    reply.decided_ms,
                )
            };
            (outcome(one) != outcome(other)).then_some("the outcomes of a void")
        }
        (Reply::HandedIn(one), Reply::HandedIn(other)) => {
            let differ = one.recorded() != other.recorded();
            differ.then_some("the outcomes of a slip")
        }
        _ => None,
    }
}

/// Compares sales without regard to their order.
fn same_sales(one: &[Purchase], other: &[Purchase]) -> bool {
    let sorted = |sales: &[Purchase]| {
        let mut sales = sales.to_vec();
        sales.sort_unstable();
        sales
    };
    one == other || sorted(one) == sorted(other)
}

/// Each listed sale was requested with this quantity, was not denied, and is listed once.
fn nothing_from_nowhere(
    case: &Case<'_>,
    number: usize,
    record: &Record,
    purchases: &[Purchase],
    found: &mut Vec<Violation>,
) {
    for (at, purchase) in purchases.iter().enumerate() {
        let id = purchase.request;
        let requests = case.sale_requests(id);
        let mut goods = requests.iter().filter(|request| is_sale(request));
        let problem = if purchases[..at].iter().any(|other| other.request == id) {
            "is listed twice"
        } else if requests.is_empty() {
            "was never requested"
        } else if !goods.clone().any(|_| true) {
            "is not a sale"
        } else if goods
            .clone()
            .all(|request| quantity(request) != Some(purchase.quantity))
        {
            "is listed with another quantity"
        } else if goods
            .clone()
            .all(|request| requested_us(request) > record.end_us)
        {
            "was requested later"
        } else if !goods.any(Request::may_be_recorded) {
            "was denied, rejected or not done"
        } else {
            continue;
        };
        let attempts = requests.iter().map(|request| request.attempts[0].0);
        let records = attempts.chain([number]);
        let why = format!("sale {id} is listed and {problem}");
        found.push(of(case, Check::NothingFromNowhere, records, why));
    }
}

fn is_sale(request: &Request<'_>) -> bool {
    quantity(request).is_some()
}

fn quantity(request: &Request<'_>) -> Option<u32> {
    match *request.call {
        Call::Sell { quantity, .. } | Call::Slip { quantity, .. } => Some(quantity),
        _ => None,
    }
}

fn requested_us(request: &Request<'_>) -> u64 {
    let starts = request.attempts.iter().map(|(_, record)| record.start_us);
    starts.min().unwrap_or(u64::MAX)
}

/// A verdict has the window of the rule in force at the time of the decision.
fn window(
    case: &Case<'_>,
    run: &mut Run<'_>,
    number: usize,
    record: &Record,
    found: &mut Vec<Violation>,
) {
    let Reply::Verdict(verdict) = &record.reply else {
        return;
    };
    let expected = match run.calendar.frame(verdict.decided_ms) {
        Frame::Closed => None,
        Frame::Open { window, .. } => Some(window),
        Frame::AsAnswered { .. } => match verdict.window_ms {
            Some(window) if window.contains(verdict.decided_ms) => Some(window),
            _ => {
                let why = "the window of the verdict does not contain the time of the decision";
                found.push(of(case, Check::Window, [number], why));
                return;
            }
        },
    };
    if verdict.window_ms != expected {
        let text = |window: Option<Window>| match window {
            Some(window) => format!("{} to {}", window.start_ms, window.end_ms),
            None => "none".to_owned(),
        };
        let why = format!(
            "the verdict has the window {} ms, the rule in force at {} has {} ms",
            text(verdict.window_ms),
            verdict.decided_ms,
            text(expected)
        );
        found.push(of(case, Check::Window, [number], why));
    }
}

/// Every list that started after a sale was acknowledged contains it, and there is such a list.
fn nothing_lost(case: &Case<'_>, found: &mut Vec<Violation>) {
    let recorded: Vec<(&Request<'_>, u64)> = case
        .requests
        .iter()
        .filter(|request| request.is_recorded())
        .filter_map(|request| Some((request, request.answered_us?)))
        .collect();
    let mut last_list_us = None;
    for &(number, record) in case.records {
        let Reply::Listed(list) = &record.reply else {
            continue;
        };
        last_list_us = last_list_us.max(Some(record.start_us));
        for (request, answered_us) in &recorded {
            let missing = || list.purchases.iter().all(|sale| sale.request != request.id);
            if *answered_us < record.start_us && missing() {
                let why = format!("sale {} was acknowledged and is missing", request.id);
                let answer = request.answer.map(|(record, _)| record);
                let records = answer.into_iter().chain([number]);
                found.push(of(case, Check::NothingLost, records, why));
            }
        }
    }
    let last = recorded.iter().max_by_key(|(_, answered_us)| *answered_us);
    if let Some((request, answered_us)) = last
        && last_list_us.is_none_or(|list_us| list_us <= *answered_us)
    {
        let why = "the citizen was not listed after the last sale";
        let answer = request.answer.map(|(record, _)| record);
        found.push(of(case, Check::Audited, answer, why));
    }
}

/// The last list: its index in the history, and its sales.
pub(crate) fn last_list<'h>(case: &Case<'h>) -> Option<(usize, &'h [Purchase])> {
    let lists = case.records.iter().filter_map(|&(number, record)| {
        let list = match &record.reply {
            Reply::Listed(list) => list,
            _ => return None,
        };
        Some((record.start_us, number, list))
    });
    let (_, number, list) = lists.max_by_key(|(start_us, ..)| *start_us)?;
    Some((number, &list.purchases))
}

/// The online sales in the last list do not exceed the limit of any window. When each was made, the earlier ones in its
/// window were already recorded. Slips are recorded whatever the rule says.
fn no_window_over(case: &Case<'_>, run: &mut Run<'_>, found: &mut Vec<Violation>) {
    let Some((list, purchases)) = last_list(case) else {
        return;
    };
    let online = |id: RequestId| {
        let mut requests = case.sale_requests(id).iter();
        requests.find(|request| request.verdict().is_some_and(|verdict| verdict.granted()))
    };
    let held: Vec<(&Request<'_>, u32)> = purchases
        .iter()
        .filter(|sale| !sale.voided)
        .filter_map(|sale| Some((online(sale.request)?, sale.quantity)))
        .collect();
    for (request, _) in &held {
        let Some(verdict) = request.verdict() else {
            continue;
        };
        let Some(window) = verdict.window_ms else {
            continue;
        };
        let until_ms = verdict.decided_ms;
        let counted = held.iter().filter(|(other, _)| {
            other.verdict().is_some_and(|other| {
                window.contains(other.decided_ms) && other.decided_ms <= until_ms
            })
        });
        let units: u64 = counted.map(|(_, quantity)| u64::from(*quantity)).sum();
        let limit = match run.calendar.frame(until_ms) {
            Frame::Closed => 0,
            Frame::Open { rule, .. } | Frame::AsAnswered { rule } => rule.limit_for(case.born),
        };
        // Sales at the same time may be of different windows; the last one counts all.
        if units > u64::from(limit) {
            let why = format!("holds {units} units in one window, the rule allows {limit}");
            let answer = request.answer.map(|(record, _)| record);
            let records = answer.into_iter().chain([list]);
            found.push(of(case, Check::OverQuota, records, why));
            return;
        }
    }
}
