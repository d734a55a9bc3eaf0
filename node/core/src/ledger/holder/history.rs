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

use super::{account::Account, outside, record::CitizenRecord};
use crate::{
    error::CoreError,
    ledger::{
        rows::KnownProgram,
        rules::ration::{self, Line},
    },
    limits,
    state::StateReader,
};

/// How far an update of the time zone rules can move the start of a day, milliseconds: twice the step of summer time.
const ZONE_SHIFT_MS: i64 = 2 * 60 * 60 * 1000;

/// The point in a record's history from which the sales of a window are listed.
#[derive(Clone, Copy, Debug)]
enum Viewpoint<'s> {
    /// Right after this sale.
    Sale(&'s Sale),
    /// At the denial with this stamp.
    Denial(i64),
    /// After all entries.
    Now,
}

impl Viewpoint<'_> {
    const fn stamp_ms(self) -> i64 {
        match self {
            Self::Sale(sale) => sale.recorded_at_ms,
            Self::Denial(at_ms) => at_ms,
            Self::Now => i64::MAX,
        }
    }

    /// Whether a void or a settlement with this stamp had happened by then.
    const fn has_seen(self, changed_ms: i64) -> bool {
        changed_ms < self.stamp_ms()
    }

    /// Of sales in the order of the record, those that had been made and not undone by then, as they were then.
    fn seen(self, mut sales: Vec<Sale>) -> Vec<Sale> {
        if let Self::Sale(last) = self
            && let Some(index) = sales
                .iter()
                .rposition(|it| it.request_id == last.request_id)
        {
            sales.truncate(index + 1);
        }
        sales.retain(|sale| {
            let was_undone = sale
                .voided_at_ms()
                .is_some_and(|at_ms| self.has_seen(at_ms));
            sale.recorded_at_ms <= self.stamp_ms() && !was_undone
        });
        for sale in &mut sales {
            sale.flags
                .take_if(|it| it.changed_ms.is_some_and(|at_ms| !self.has_seen(at_ms)));
            if let Some(details) = &mut sale.details {
                details
                    .settlement
                    .take_if(|it| !self.has_seen(it.decided_at_ms));
            }
        }
        sales
    }
}

/// The answer to the sale at this index: the same at any later time. Without a `state`, it lists no sales.
pub(crate) fn grant_verdict(
    state: Option<&dyn StateReader>,
    account: &Account,
    index: usize,
    known: &KnownProgram,
) -> Result<Verdict, CoreError> {
    let sale = &account.record.sales[index];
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
        sales: sales_in(state.zip(listed), account, Viewpoint::Sale(sale))?,
        details: details.map(Box::new),
    })
}

/// The same for the denial at this index.
pub(crate) fn denial_verdict(
    state: Option<&dyn StateReader>,
    account: &Account,
    index: usize,
    known: &KnownProgram,
) -> Result<Verdict, CoreError> {
    let denial = &account.record.denials[index];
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
        sales: sales_in(
            state.zip(listed),
            account,
            Viewpoint::Denial(denial.decided_at_ms),
        )?,
        details: details.map(Box::new),
    })
}

/// Newest first by time of sale: slips may be recorded long after later sales.
pub(crate) fn newest_first(sales: &mut [Sale]) {
    sales.sort_by_key(|sale| std::cmp::Reverse(sale.sold_at_ms));
}

/// The part of a window whose sales a verdict at this instant lists. Earlier ones may be erased before it is repeated.
pub(crate) fn listed_part(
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

/// Sales of the window that are not undone, newest first.
pub(crate) fn sales_now(
    state: &dyn StateReader,
    account: &Account,
    window: Option<Window>,
) -> Result<Vec<Sale>, CoreError> {
    sales_in(Some(state).zip(window), account, Viewpoint::Now)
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
    // The days of the sales may have been fixed by other rules of the time zone, so those near the start are left out.
    let then = |window: Window| {
        let counts = |it: &&Sale| {
            window.contains(it.sold_at_ms) && it.sold_at_ms >= window.start_ms + ZONE_SHIFT_MS
        };
        // A slip that was confirmed late is stored for longer than its sum.
        let has_sum = |it: &&Sale| {
            record
                .usage
                .as_ref()
                .zip(it.day)
                .is_none_or(|(usage, day)| usage.counts(day))
        };
        let sales = record.sales[..=index].iter().filter(counts).filter(has_sum);
        Viewpoint::Sale(sale).seen(sales.cloned().collect())
    };
    let Some(balance) = sale.details.as_ref().and_then(|it| it.balance.as_ref()) else {
        let window = known.calendar.window_of(rule, sale.sold_at_ms)?;
        let window = window.filter(|it| sale.sold_at_ms < it.end_ms - ZONE_SHIFT_MS);
        let counted = window.map(then).unwrap_or_default();
        return Ok(counted.iter().map(Sale::units).sum::<u64>() > u64::from(sale.limit));
    };
    let lines = |sale: &Sale| -> Vec<Line> {
        let mut lines = Line::kept(sale, &known.program);
        lines.retain(|line| line.steps > 0);
        lines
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

/// Sales of a window as a verdict at the viewpoint lists them, newest first.
fn sales_in(
    listed: Option<(&dyn StateReader, Window)>,
    account: &Account,
    viewpoint: Viewpoint<'_>,
) -> Result<Vec<Sale>, CoreError> {
    let Some((state, window)) = listed else {
        return Ok(Vec::new());
    };
    let mut sales = outside::sales_in(state, account, window)?;
    // A sale is in its own verdict, also after it has ceased to be one of the last.
    if let Viewpoint::Sale(own) = viewpoint
        && window.contains(own.sold_at_ms)
        && sales.iter().all(|it| it.request_id != own.request_id)
    {
        sales = vec![own.clone()];
    }
    let mut sales = viewpoint.seen(sales);
    // What is removed here can change before the verdict is repeated.
    for sale in &mut sales {
        if let Some(flags) = sale.flags.take() {
            sale.over_by = flags.excess.over_by;
        }
        sale.void_attempts.clear();
        (sale.copied, sale.day) = (None, None);
        if let Some(details) = &mut sale.details {
            details.balance = None;
            details
                .settlement
                .iter_mut()
                .for_each(|it| it.copied = false);
        }
    }
    sales.reverse();
    newest_first(&mut sales);
    Ok(sales)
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
