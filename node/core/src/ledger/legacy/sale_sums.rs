//! Sums of sales by day and product, for sales that are no longer in the record but still count. They name no site.

use quorate_proto::{
    ids::{ProductId, RuleId},
    sale::Sale,
};

use crate::{
    error::CoreError,
    ledger::{holder::record::DayUnits, rows::KnownProgram, rules::usage::Usage},
};

/// Counts a sale, unless it was undone. `rule` keeps it apart from sales of the same day under other rules.
pub(super) fn add(
    days: &mut Vec<DayUnits>,
    sale: &Sale,
    rule: Option<RuleId>,
    known: &KnownProgram,
) -> Result<(), CoreError> {
    for (product, units, is_further) in counted_lines(sale) {
        let index = position(days, sale, rule, product, known)?.unwrap_or_else(|| {
            days.push(DayUnits {
                last_ms: sale.sold_at_ms,
                sales: 0,
                units: 0,
                rule,
                product,
                further_lines: None,
            });
            days.len() - 1
        });
        let day = &mut days[index];
        day.last_ms = day.last_ms.max(sale.sold_at_ms);
        day.sales += 1;
        day.units += units;
        if is_further {
            *day.further_lines.get_or_insert(0) += 1;
        }
    }
    Ok(())
}

/// Stops counting a sale that was added with its own rule. Returns false if the sum of its day does not have it, as after an update
/// of the time zone rules. The sums must then be discarded.
pub(super) fn subtract(
    days: &mut Vec<DayUnits>,
    sale: &Sale,
    known: &KnownProgram,
) -> Result<bool, CoreError> {
    for (product, units, is_further) in counted_lines(sale) {
        let Some(index) = position(days, sale, sale.rule, product, known)? else {
            return Ok(false);
        };
        let day = &mut days[index];
        if day.units < units || (is_further && day.further_lines == Some(0)) {
            return Ok(false);
        }
        day.sales -= 1;
        day.units -= units;
        day.further_lines = day.further_lines.map(|lines| lines - u64::from(is_further));
        // A sum stays as long as any of its sales. Otherwise a later slip of that day would start a smaller sum, and
        // subtracting an earlier sale from it would overflow.
        if day.sales == 0 {
            days.remove(index);
        }
    }
    Ok(true)
}

/// Adds a sum to what counts.
pub(crate) fn count(
    usage: &mut Usage,
    sum: &DayUnits,
    known: &KnownProgram,
) -> Result<(), CoreError> {
    let visits = sum.sales.saturating_sub(sum.further_lines.unwrap_or(0));
    let day = known.calendar.day(sum.last_ms)?.number;
    usage.add_sum(day, sum.product, sum.units, visits);
    Ok(())
}

/// The product and the units of each line that counts, and whether another line is the sale's visit. Sums from before a program
/// was extended have all its products together, so its sales of that time are summed up as its first product.
fn counted_lines(sale: &Sale) -> impl Iterator<Item = (Option<ProductId>, u64, bool)> + '_ {
    let lines = sale
        .lines()
        .filter(|line| line.kept > 0 && sale.void().is_none());
    lines.enumerate().map(|(index, line)| {
        let product = line.product.filter(|_| sale.details.is_some());
        (product, line.kept.into(), index > 0)
    })
}

fn position(
    days: &[DayUnits],
    sale: &Sale,
    rule: Option<RuleId>,
    product: Option<ProductId>,
    known: &KnownProgram,
) -> Result<Option<usize>, CoreError> {
    let day = known.calendar.day(sale.sold_at_ms)?.span;
    let mut days = days.iter();
    Ok(days.position(|it| day.contains(it.last_ms) && (it.rule, it.product) == (rule, product)))
}
