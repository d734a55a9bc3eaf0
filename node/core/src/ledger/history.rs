//! A citizen's record as it was at an earlier time.
//!
//! A repeated request gets its first answer again, with the sales of that time, and several entries may fall into one
//! millisecond. Entries are therefore stamped so that their order can be derived: at equal stamps sales come first,
//! then denials, then voids and settlements; an entry that would break this order is stamped one millisecond after the previous one.
//! [`Account`](super::account::Account) sets the stamps, this module reads them.

use quorate_proto::{
    ids::RuleId,
    program::{Period, Rule},
    quantity::{Amount, Counted},
    sale::{Balance, Sale, SaleKind, Verdict, VerdictDetails, Window},
};

use super::{
    ration::{self, Line},
    record::CitizenRecord,
    rows::KnownProgram,
};
use crate::{error::CoreError, limits};

/// The point in a record's history from which the sales of a window are listed.
#[derive(Clone, Copy, Debug)]
enum Viewpoint {
    /// Right after the sale at this index.
    Sale(usize),
    /// At the denial with this stamp.
    Denial(i64),
}

impl Viewpoint {
    /// Whether a void or a settlement with this stamp had happened by then.
    fn has_seen(self, record: &CitizenRecord, changed_ms: i64) -> bool {
        changed_ms
            < match self {
                Self::Sale(index) => record.sales[index].recorded_at_ms,
                Self::Denial(at_ms) => at_ms,
            }
    }
}

/// The answer to the sale at this index: the same at any later time.
pub(super) fn grant_verdict(
    record: &CitizenRecord,
    index: usize,
    known: &KnownProgram,
) -> Result<Verdict, CoreError> {
    let sale = &record.sales[index];
    let details = sale.details.as_ref().map(|details| VerdictDetails {
        detail: None,
        balance: details.balance.clone(),
        granted: details.asked.map(|_| sale.goods.quantity),
    });
    let window = window_of(details.as_ref(), sale.rule, known, sale.sold_at_ms)?;
    let listed = listed_part(window, known, sale.sold_at_ms)?;
    Ok(Verdict {
        denied: None,
        remaining: sale.remaining,
        limit: sale.limit,
        next_eligible_ms: sale.next_eligible_ms,
        window,
        rule: sale.rule,
        decided_at_ms: sale.sold_at_ms,
        sales: sales_in(record, listed, Viewpoint::Sale(index)),
        details: details.map(Box::new),
    })
}

/// The answer to the denial at this index: the same at any later time.
pub(super) fn denial_verdict(
    record: &CitizenRecord,
    index: usize,
    known: &KnownProgram,
) -> Result<Verdict, CoreError> {
    let denial = &record.denials[index];
    let details = denial.details.as_ref().map(|it| it.verdict.clone());
    let window = window_of(details.as_ref(), denial.rule, known, denial.decided_at_ms)?;
    let listed = listed_part(window, known, denial.decided_at_ms)?;
    Ok(Verdict {
        denied: Some(denial.reason),
        remaining: denial.remaining,
        limit: denial.limit,
        next_eligible_ms: denial.next_eligible_ms,
        window,
        rule: denial.rule,
        decided_at_ms: denial.decided_at_ms,
        sales: sales_in(record, listed, Viewpoint::Denial(denial.decided_at_ms)),
        details: details.map(Box::new),
    })
}

/// Newest first by time of sale: slips may be recorded long after later sales.
pub(super) fn newest_first(sales: &mut [Sale]) {
    sales.sort_by_key(|sale| std::cmp::Reverse(sale.sold_at_ms));
}

/// The part of a window whose sales a verdict at this instant lists. Earlier ones may be erased before it is repeated.
pub(super) fn listed_part(
    window: Option<Window>,
    known: &KnownProgram,
    at_ms: i64,
) -> Result<Option<Window>, CoreError> {
    let Some(window) = window.filter(|_| known.program.is_extended()) else {
        return Ok(window);
    };
    let month = known
        .calendar
        .window(Period::Rolling(limits::WINDOW_DAYS_MAX.into()), at_ms)?;
    Ok(Some(Window {
        start_ms: window.start_ms.max(month.start_ms),
        ..window
    }))
}

/// Sales of the window that are not undone, newest first. Takes the record, so that a check copies no sale.
pub(super) fn sales_now(record: CitizenRecord, window: Option<Window>) -> Vec<Sale> {
    let is_inside = |sale: &Sale| window.is_some_and(|window| window.contains(sale.sold_at_ms));
    let mut sales = record.sales;
    sales.retain(|sale| is_inside(sale) && sale.voided_at_ms().is_none());
    sales.reverse();
    for_verdict(sales)
}

/// Whether the online sale at this index was granted beyond a limit. Dropped sales are missing from the sums, so a correct sale is
/// never reported.
pub(crate) fn exceeded_its_rule(
    record: &CitizenRecord,
    index: usize,
    known: &KnownProgram,
) -> Result<bool, CoreError> {
    let sale = &record.sales[index];
    // The id of a dropped rule may have been given to a new one with another window.
    let is_reused =
        |rule: &Rule| rule.effective_from_ms - sale.sold_at_ms > limits::ENDED_RULE_KEPT_MS;
    let rule = sale.rule.and_then(|id| known.program.rule(id));
    // A slip is recorded whatever the rule says, and an exception can lift it.
    let is_exempt = sale.kind == SaleKind::Paper || sale.over_by > 0;
    let Some(rule) = rule.filter(|rule| !is_reused(rule) && !is_exempt) else {
        return Ok(false);
    };
    let then = |window| sales_in(record, Some(window), Viewpoint::Sale(index));
    let Some(balance) = sale.details.as_ref().and_then(|it| it.balance.as_ref()) else {
        let window = known.calendar.window_of(rule, sale.sold_at_ms)?;
        let counted = window
            .iter()
            .flat_map(|it| counted(record, *it, Viewpoint::Sale(index)));
        return Ok(counted.map(Sale::units).sum::<u64>() > u64::from(sale.limit));
    };
    let lines = |sale: &Sale| -> Vec<Line> {
        let lines = sale.lines().filter(|line| line.kept > 0);
        lines
            .map(|it| Line::new(&known.program, it.product, it.kept.into()))
            .collect()
    };
    let limits = rule.limits(None);
    Ok(balance.standings.iter().any(|standing| {
        let Some(limit) = limits.get(usize::from(standing.limit)) else {
            return false;
        };
        let used = |sale: &Sale| match lines(sale) {
            lines if limit.counts_visits() && !lines.is_empty() => Amount::ONE.into(),
            lines => ration::counted_by(limit, &lines),
        };
        // A limit that the sale does not use may have been exceeded before, by a slip.
        let is_used = limit.counts_visits()
            || sale
                .lines()
                .any(|it| limit.covers(it.product.unwrap_or(known.program.first_product())));
        is_used && then(standing.window).iter().map(used).sum::<Counted>() > standing.allowed.into()
    }))
}

/// Sales of the window that had been made and not undone at the viewpoint, as they were then, newest first.
fn sales_in(record: &CitizenRecord, window: Option<Window>, viewpoint: Viewpoint) -> Vec<Sale> {
    let Some(window) = window else {
        return Vec::new();
    };
    let counted = || counted(record, window, viewpoint);
    // Sales are large, and `collect` would allocate room for at least four.
    let mut sales = Vec::with_capacity(counted().count());
    counted().for_each(|sale| sales.push(sale.clone()));
    for details in sales.iter_mut().filter_map(|sale| sale.details.as_mut()) {
        details
            .settlement
            .take_if(|it| !viewpoint.has_seen(record, it.decided_at_ms));
    }
    for_verdict(sales)
}

/// Sales that count, the last recorded first, as a verdict lists them.
fn for_verdict(mut sales: Vec<Sale>) -> Vec<Sale> {
    for sale in &mut sales {
        // None of the attempts to undo it had succeeded.
        sale.void_attempts.clear();
        sale.copied = None;
        if let Some(details) = &mut sale.details {
            details.balance = None;
            details
                .settlement
                .iter_mut()
                .for_each(|it| it.copied = false);
        }
    }
    newest_first(&mut sales);
    sales
}

/// The window of an answer. Under an extended program it is stored; otherwise it follows from the rule. `None`: the program was
/// closed, or the rule was dropped long after the answer.
fn window_of(
    details: Option<&VerdictDetails>,
    rule: Option<RuleId>,
    known: &KnownProgram,
    at_ms: i64,
) -> Result<Option<Window>, CoreError> {
    let tightest = |balance: &Balance| {
        let mut standings = balance.standings.iter();
        Some(
            standings
                .find(|it| Some(it.limit) == balance.tightest)?
                .window,
        )
    };
    match (details, rule.and_then(|id| known.program.rule(id))) {
        (Some(details), _) => Ok(details.balance.as_ref().and_then(tightest)),
        (None, Some(rule)) => known.calendar.window_of(rule, at_ms),
        (None, None) => Ok(None),
    }
}

/// Sales of the window that had been made and not undone at the viewpoint, the last recorded first.
fn counted(
    record: &CitizenRecord,
    window: Window,
    viewpoint: Viewpoint,
) -> impl Iterator<Item = &Sale> {
    let sales = record.sales.iter().enumerate().rev();
    let sales = sales.filter(move |(index, sale)| {
        let was_made = match viewpoint {
            Viewpoint::Sale(at) => *index <= at,
            Viewpoint::Denial(at_ms) => sale.recorded_at_ms <= at_ms,
        };
        let was_undone = sale
            .voided_at_ms()
            .is_some_and(|at_ms| viewpoint.has_seen(record, at_ms));
        window.contains(sale.sold_at_ms) && was_made && !was_undone
    });
    sales.map(|(_, sale)| sale)
}
