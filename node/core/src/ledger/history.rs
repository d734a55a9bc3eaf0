//! A citizen's record as it was at an earlier time.
//!
//! A repeated request gets its first answer again, with the sales of that time, and several entries may fall into one
//! millisecond. Entries are therefore stamped so that their order can be derived: at equal stamps sales come first,
//! then denials, then voids; an entry that would break this order is stamped one millisecond after the previous one.
//! [`Account`](super::account::Account) sets the stamps, this module reads them.

use quorate_proto::{
    program::Rule,
    sale::{Sale, Verdict, Window},
};

use super::{record::CitizenRecord, rows::KnownProgram};
use crate::{error::CoreError, limits};

/// The point in a record's history from which the sales of a window are listed.
#[derive(Clone, Copy, Debug)]
enum Viewpoint {
    /// Right after the sale at this index.
    Sale(usize),
    /// At the denial with this stamp.
    Denial(i64),
}

/// The answer to the sale at this index: the same at any later time.
pub(super) fn grant_verdict(
    record: &CitizenRecord,
    index: usize,
    known: &KnownProgram,
) -> Result<Verdict, CoreError> {
    let sale = &record.sales[index];
    let window = window_of_sale(sale, known)?;
    Ok(Verdict {
        denied: None,
        remaining: sale.remaining,
        limit: sale.limit,
        next_eligible_ms: sale.next_eligible_ms,
        window,
        rule: sale.rule,
        decided_at_ms: sale.sold_at_ms,
        sales: sales_in(record, window, Viewpoint::Sale(index)),
    })
}

/// The answer to the denial at this index: the same at any later time.
pub(super) fn denial_verdict(
    record: &CitizenRecord,
    index: usize,
    known: &KnownProgram,
) -> Result<Verdict, CoreError> {
    let denial = &record.denials[index];
    let window = match denial.rule.and_then(|id| known.program.rule(id)) {
        Some(rule) => window_of(rule, known, denial.decided_at_ms)?,
        None => None,
    };
    Ok(Verdict {
        denied: Some(denial.reason),
        remaining: denial.remaining,
        limit: denial.limit,
        next_eligible_ms: denial.next_eligible_ms,
        window,
        rule: denial.rule,
        decided_at_ms: denial.decided_at_ms,
        sales: sales_in(record, window, Viewpoint::Denial(denial.decided_at_ms)),
    })
}

/// Newest first by time of sale: slips may be recorded long after later sales.
pub(super) fn newest_first(sales: &mut [Sale]) {
    sales.sort_by_key(|sale| std::cmp::Reverse(sale.sold_at_ms));
}

/// Sales of the window that are not undone, newest first. Takes the record, so that a check copies no sale.
pub(super) fn sales_now(record: CitizenRecord, window: Option<Window>) -> Vec<Sale> {
    let is_inside = |sale: &Sale| window.is_some_and(|window| window.contains(sale.sold_at_ms));
    let mut sales = record.sales;
    sales.retain(|sale| is_inside(sale) && sale.voided_at_ms().is_none());
    sales.reverse();
    for_verdict(sales)
}

/// Sales of the window that had been made and not undone at the viewpoint, newest first.
fn sales_in(record: &CitizenRecord, window: Option<Window>, viewpoint: Viewpoint) -> Vec<Sale> {
    let Some(window) = window else {
        return Vec::new();
    };
    let counted = || counted(record, window, viewpoint);
    // Sales are large, and `collect` would allocate room for at least four.
    let mut sales = Vec::with_capacity(counted().count());
    counted().for_each(|sale| sales.push(sale.clone()));
    for_verdict(sales)
}

/// Sales that count, the last recorded first, as a verdict lists them.
fn for_verdict(mut sales: Vec<Sale>) -> Vec<Sale> {
    for sale in &mut sales {
        // None of the attempts to undo it had succeeded.
        sale.void_attempts.clear();
        sale.copied = None;
    }
    newest_first(&mut sales);
    sales
}

/// The window in which a sale was made; `None`: the program was closed, and it is a slip, or its rule was dropped long after it.
fn window_of_sale(sale: &Sale, known: &KnownProgram) -> Result<Option<Window>, CoreError> {
    match sale.rule.and_then(|id| known.program.rule(id)) {
        Some(rule) => window_of(rule, known, sale.sold_at_ms),
        None => Ok(None),
    }
}

fn window_of(rule: &Rule, known: &KnownProgram, at_ms: i64) -> Result<Option<Window>, CoreError> {
    if rule.closed {
        return Ok(None);
    }
    known.calendar.window(rule.window, at_ms)
}

/// Units that counted in the window of a sale right after it was granted, including itself. Dropped sales are missing
/// from the sum, so it is never too high.
pub(crate) fn units_at_grant(
    record: &CitizenRecord,
    index: usize,
    known: &KnownProgram,
) -> Result<u64, CoreError> {
    let sale = &record.sales[index];
    // The id of a dropped rule may have been given to a new one with another window.
    let is_reused =
        |rule: &Rule| rule.effective_from_ms - sale.sold_at_ms > limits::ENDED_RULE_KEPT_MS;
    let rule = sale.rule.and_then(|id| known.program.rule(id));
    let Some(window) = window_of_sale(sale, known)?.filter(|_| !rule.is_some_and(is_reused)) else {
        return Ok(0);
    };
    let counted = counted(record, window, Viewpoint::Sale(index));
    Ok(counted.map(|sale| u64::from(sale.quantity())).sum())
}

/// Sales of the window that had been made and not undone at the viewpoint, the last recorded first.
fn counted(
    record: &CitizenRecord,
    window: Window,
    viewpoint: Viewpoint,
) -> impl Iterator<Item = &Sale> {
    let sales = record.sales.iter().enumerate().rev();
    let sales = sales.filter(move |(index, sale)| {
        let voided = sale.voided_at_ms();
        window.contains(sale.sold_at_ms)
            && match viewpoint {
                Viewpoint::Sale(at) => {
                    let recorded_ms = record.sales[at].recorded_at_ms;
                    *index <= at && voided.is_none_or(|voided_ms| voided_ms >= recorded_ms)
                }
                Viewpoint::Denial(at_ms) => {
                    sale.recorded_at_ms <= at_ms
                        && voided.is_none_or(|voided_ms| voided_ms >= at_ms)
                }
            }
    });
    sales.map(|(_, sale)| sale)
}
