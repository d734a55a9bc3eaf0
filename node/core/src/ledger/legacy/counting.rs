//! How entries of cluster versions 1 to 5 count sales. A cluster applies them until its upgrade is finished, and a restore replays
//! them from old archives, so the results must never change.
//!
//! There a sale counts in one of three shapes: in the record, in the sums of its [older sales](older_sales), or in the [sums](sale_sums) of erased
//! ones. Each is placed in its day by the time zone rules of the moment.

use std::borrow::Cow;

use quorate_proto::{
    command::RecordSlip,
    ids::RequestId,
    quantity::Counted,
    sale::{Claims, Sale},
};

use super::{older_sales, sale_sums};
use crate::{
    error::CoreError,
    ledger::{
        holder::{
            account::{self, Account, Retired},
            record::DayUnits,
        },
        rows::KnownProgram,
        rules::{
            ration::{Holder, Line, Ration},
            usage::Usage,
        },
    },
    limits,
    state::Overlay,
};

/// What counts, without the live sale of this request.
pub(crate) fn usage(
    account: &Account,
    known: &KnownProgram,
    left_out: Option<RequestId>,
) -> Result<Usage, CoreError> {
    let mut usage = Usage::default();
    for sale in sales(account, known, left_out) {
        let day = known.calendar.day(sale.sold_at_ms)?.number;
        usage.add(day, account::counted_lines(sale));
    }
    for sum in sums(account, known) {
        sale_sums::count(&mut usage, sum, known)?;
    }
    Ok(usage)
}

/// Steps of its first line by which a sale exceeds the ration, in its own windows or in those of later sales which contain it
/// too. Outside every window there is no ration to exceed.
fn over_by(
    account: &Account,
    known: &KnownProgram,
    (holder, left_out): (&Holder<'_>, Option<RequestId>),
    lines: &[Line],
    sold_at_ms: i64,
) -> Result<u32, CoreError> {
    let sold = sales(account, known, left_out).filter(|it| it.lines().any(|line| line.kept > 0));
    let times = sold.map(|it| it.sold_at_ms);
    let times = times.chain(sums(account, known).map(|it| it.last_ms));
    let mut instants: Vec<i64> = times.filter(|at_ms| *at_ms > sold_at_ms).collect();
    instants.push(sold_at_ms);
    instants.sort_unstable();
    let (mut excess, mut same_until_ms) = (Counted::ZERO, i64::MIN);
    for at_ms in instants {
        // All sales of one day under one rule have the same windows.
        if at_ms < same_until_ms {
            continue;
        }
        let change_ms = known.program.next_change_ms(at_ms).unwrap_or(i64::MAX);
        same_until_ms = change_ms.min(known.calendar.day(at_ms)?.span.end_ms);
        if let Some(ration) = Ration::at(known.program.rule_at(at_ms), known, holder, at_ms)? {
            let exceeded = ration.exceeded(lines);
            let inside = exceeded.filter(|(_, share, _)| share.window.contains(sold_at_ms));
            excess = inside.map(|(_, _, by)| by).fold(excess, Ord::max);
        }
    }
    Ok(lines.first().map_or(0, |first| excess.steps_up(first.step)))
}

/// The same for a slip that raises the sale at this index.
pub(super) fn over_by_of_raise(
    account: &Account,
    index: usize,
    slip: &RecordSlip,
    known: &KnownProgram,
) -> Result<u32, CoreError> {
    let (goods, left_out) = (slip.sale.goods, Some(slip.request_id));
    let others = Holder {
        usage: Cow::Owned(usage(account, known, left_out)?),
        ..account.holder(known, slip.sale.claims)?
    };
    let line = Line::new(&known.program, goods.product, goods.quantity.get().into());
    let sold_at_ms = account.record.sales[index].sold_at_ms;
    over_by(account, known, (&others, left_out), &[line], sold_at_ms)
}

/// The excess of a sale that is being recorded.
pub(crate) fn over_by_of_sale(
    account: &Account,
    sale: &Sale,
    claims: Claims,
    known: &KnownProgram,
) -> Result<u32, CoreError> {
    let holder = account.holder(known, claims)?;
    let lines = Line::kept(sale, &known.program);
    over_by(account, known, (&holder, None), &lines, sale.sold_at_ms)
}

/// Keeps the units of the sales that were dropped from a record, and gives its oldest sales rows of their own if it has too many.
pub(crate) fn trim(
    overlay: &mut Overlay<'_>,
    account: &mut Account,
    dropped: &[Sale],
    known: &KnownProgram,
    retired: &mut Retired,
) -> Result<(), CoreError> {
    for sale in dropped {
        fold(account, sale, known)?;
    }
    older_sales::make_room(overlay, &account.key.clone(), account, known, retired)
}

/// Keeps the units of a sale that is being dropped, if a window can still contain it.
pub(super) fn fold(
    account: &mut Account,
    sale: &Sale,
    known: &KnownProgram,
) -> Result<(), CoreError> {
    if can_count(account, sale.sold_at_ms, known) {
        sale_sums::add(&mut account.record.totals, sale, None, known)?;
    }
    Ok(())
}

/// Whether a sale of this instant can be in one window with a sale or a slip that is still to come. It goes by the time
/// by which the shard erases, so a wrong clock loses nothing.
pub(crate) fn can_count(account: &Account, sold_at_ms: i64, known: &KnownProgram) -> bool {
    let (program, horizons) = (&known.program, known.program.horizons());
    let trusted_ms = account.deleted_ms().saturating_add(horizons.sales_ms);
    program.lists_limits() && sold_at_ms > trusted_ms - limits::RETENTION_MS - horizons.window_ms
}

/// Before the fourth cluster version, a sale stays while it is in one window with a younger entry, whose repeated answer lists it.
/// Returns the start of the longest window, by any rule of the program, that holds the instant.
pub(crate) fn longest_window_start(known: &KnownProgram, at_ms: i64) -> Result<i64, CoreError> {
    let mut start_ms = at_ms;
    for rule in known.program.rules() {
        // Closed rules count too.
        if rule
            .window
            .first_day(known.calendar.day(at_ms)?.date)
            .is_some()
        {
            start_ms = start_ms.min(known.calendar.window(rule.window.into(), at_ms)?.start_ms);
        }
    }
    Ok(start_ms)
}

/// The sales in the record that count. Expired ones count only towards lists of limits.
fn sales<'a>(
    account: &'a Account,
    known: &KnownProgram,
    left_out: Option<RequestId>,
) -> impl Iterator<Item = &'a Sale> {
    let (expired, live) = account.record.sales.split_at(account.live_sales_from());
    let expired = if known.program.lists_limits() {
        expired
    } else {
        &[]
    };
    let live = live
        .iter()
        .filter(move |it| Some(it.request_id) != left_out);
    expired
        .iter()
        .chain(live)
        .filter(|sale| sale.void().is_none())
}

fn sums<'a>(account: &'a Account, known: &KnownProgram) -> impl Iterator<Item = &'a DayUnits> {
    let (record, counts_expired) = (&account.record, known.program.lists_limits());
    let older = record.older.iter().flat_map(|older| &older.days);
    let days = older.chain(&record.totals);
    days.filter(move |day| counts_expired || account.is_recent(day.last_ms))
}
