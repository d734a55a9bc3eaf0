//! The exact parts of answers: lines, the standing of each limit, and settlements.

use quorate_gateway_router::dispatch::Answered;
use quorate_proto::{
    ids::{RequestId, RuleId},
    outcome::SettleOutcome,
    program::Program,
    sale::{Goods, LineBalance, SaleRequest, Settlement, Standing, Verdict},
    time::timestamp,
    v1,
};

use super::Reader;

/// A verdict with only the fields of the balance, for a request of these lines.
pub(super) fn verdict(
    verdict: &Verdict,
    asked: impl Iterator<Item = Goods>,
    program: &Program,
) -> v1::Verdict {
    let details = verdict.details.as_deref();
    let balance = details.and_then(|details| details.balance.as_ref());
    let asked = asked.enumerate().map(|(index, goods)| LineBalance {
        product: goods.product.unwrap_or_else(|| program.first_product()),
        quantity: details
            .and_then(|it| it.granted)
            .unwrap_or(goods.quantity)
            .get(),
        // An answer that is repeated from before the program took lines has no balance.
        remaining: balance
            .and_then(|it| it.remaining.get(index).copied())
            .unwrap_or(verdict.remaining),
    });
    let standings = balance.map(|it| standings(&it.standings, it.tightest, verdict.rule, program));
    v1::Verdict {
        detail: details.and_then(|it| it.detail).map_or(0, i32::from),
        lines: lines(&asked.collect::<Vec<_>>(), program),
        standings: standings.unwrap_or_default(),
        holder_class: balance.map(|it| it.class.to_string()).unwrap_or_default(),
        members: balance.map_or(0, |it| it.members.into()),
        ..v1::Verdict::default()
    }
}

/// What is left of the limits of a rule. If this gateway does not know the rule, they are not described.
pub fn standings(
    standings: &[Standing],
    tightest: Option<u8>,
    rule: Option<RuleId>,
    program: &Program,
) -> Vec<v1::Standing> {
    let rule = rule.and_then(|id| program.rule(id));
    let limits = rule.map(|rule| rule.limits(None)).unwrap_or_default();
    let standing = |standing: &Standing| v1::Standing {
        limit: limits.get(usize::from(standing.limit)).map(Into::into),
        allowed: standing.allowed.to_string(),
        remaining: standing.left.to_string(),
        window_start: Some(timestamp(standing.window.start_ms)),
        window_end: Some(timestamp(standing.window.end_ms)),
        tightest: tightest == Some(standing.limit),
    };
    standings.iter().map(standing).collect()
}

/// Says in a repeated answer that its sale was settled since.
///
/// A terminal may read only `undone_at` and the verdict, so these say as much as is true: nothing more may be
/// pumped, and a sale of which nothing was handed over is undone.
pub fn add_settlement(
    response: &mut v1::RecordResponse,
    settlement: &Settlement,
    sale: &SaleRequest,
    reader: &Reader,
) {
    response.settled_at = Some(timestamp(settlement.decided_at_ms));
    if settlement.quantities.iter().all(|steps| *steps == 0) {
        response.undone_at = response.undone_at.or(response.settled_at);
    }
    let or_less = sale.terms.as_ref().is_some_and(|terms| terms.or_less);
    let granted = response.verdict.iter_mut().flat_map(|it| &mut it.lines);
    for ((granted, goods), steps) in granted.zip(sale.lines()).zip(&settlement.quantities) {
        let line = |quantity| v1::Line {
            product: granted.product.clone(),
            quantity,
        };
        let decimals = reader.decimals(goods.product);
        response.settled_lines.push(line(decimals.text(*steps)));
        response.granted_lines.push(line(granted.quantity.clone()));
        if or_less {
            granted.quantity = decimals.text(0);
        }
    }
}

/// The answer to a settlement.
pub fn settled(
    answered: Answered<SettleOutcome>,
    program: &Program,
    request_id: RequestId,
) -> v1::SettleResponse {
    let settled = answered.answer;
    v1::SettleResponse {
        settled: settled.refused.is_none(),
        refusal: settled.refused.map_or(0, i32::from),
        lines: lines(&settled.lines, program),
        decided_at: Some(timestamp(settled.decided_at_ms)),
        position: Some(answered.position),
        request_id: request_id.to_string(),
        repeated_answer: settled.repeated,
    }
}

/// The balance of each line of a sale, in the units of its program.
pub fn lines(lines: &[LineBalance], program: &Program) -> Vec<v1::LineBalance> {
    let line = |line: &LineBalance| {
        let decimals = program.measure(Some(line.product)).decimals;
        v1::LineBalance {
            product: line.product.to_string(),
            quantity: decimals.text(line.quantity),
            remaining: decimals.text(line.remaining),
        }
    };
    lines.iter().map(line).collect()
}
