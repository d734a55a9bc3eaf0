//! Dates back what a wrong clock has recorded in the future, so that it takes none of the holder's later rations.
//!
//! Invariants: only an operator's correction of the clock causes it; entries keep their order; no sale ceases to count.

use std::collections::BTreeSet;

use quorate_proto::{limits::DAY_MS, sale::SaleKind};

use super::{account::Account, outside::UnsoldRequest, rebuild, record::CitizenRecord};
use crate::{
    error::CoreError,
    ledger::{facts::ShardMeta, rows::KnownProgram},
    limits,
    state::StateReader,
};

/// Moves the entries of a record that are still ahead to the time at which the clock was set back.
pub(super) fn redate(
    state: &dyn StateReader,
    facts: &ShardMeta,
    account: &mut Account,
    known: &KnownProgram,
) -> Result<(), CoreError> {
    let ahead_ms = account.now_ms + limits::STAMP_AHEAD_MS_MAX;
    let correction = facts
        .clock_corrections
        .iter()
        .rfind(|it| it.before_ms > ahead_ms);
    let Some(correction) = correction.filter(|_| facts.redates_records()) else {
        return Ok(());
    };
    let last_sale = account
        .record
        .usage
        .as_ref()
        .and_then(|it| it.days().next_back());
    // An update of the time zone can leave a sale one day ahead. The holder's next entries are then stamped with the start of that day.
    let today = known.calendar.day(account.now_ms)?;
    let start_of_tomorrow = today.span.end_ms..today.span.end_ms + 1000;
    let is_wrong = |stamp: i64| stamp > ahead_ms && !start_of_tomorrow.contains(&stamp);
    let is_ahead = is_wrong(account.decision_ms())
        || last_sale > Some(today.number.plus(1))
        || stamps(&mut account.record).any(|it| is_wrong(*it));
    if !is_ahead {
        return Ok(());
    }

    rebuild::take_all(state, facts, account)?;
    let (record, now_ms) = (&mut account.record, account.now_ms);
    let all: BTreeSet<i64> = stamps(record).map(|it| *it).collect();
    let (right, wrong): (Vec<_>, Vec<_>) = all.into_iter().partition(|it| *it <= now_ms);
    let to_ms = right
        .last()
        .map_or(correction.now_ms, |last| correction.now_ms.max(last + 1));
    for stamp in stamps(record).chain(account.taken.sales.values_mut()) {
        if let Ok(rank) = wrong.binary_search(stamp) {
            *stamp = to_ms + rank as i64;
        }
    }

    let day = known.calendar.day(to_ms)?.number;
    for sale in &mut record.sales {
        if sale.sold_at_ms > sale.recorded_at_ms {
            sale.misdated
                .get_or_insert(Box::new((sale.sold_at_ms, sale.day.unwrap_or(day))));
            if sale.kind == SaleKind::Paper {
                sale.postdated_ms.get_or_insert(sale.sold_at_ms);
            }
            sale.sold_at_ms = sale.recorded_at_ms;
        }
        sale.day = sale.day.min(Some(day));
    }
    record
        .grants
        .iter_mut()
        .for_each(|grant| grant.day = grant.day.min(day));
    record.usage.get_or_insert_default().move_back_to(day);
    account.is_redated = true;
    rebuild::raise_sums(account, known)
}

/// The same for the early voids in a row of their own, of which the record knows no stamp. Returns whether one has moved.
pub(crate) fn redate_voids(facts: &ShardMeta, request: &mut UnsoldRequest, now_ms: i64) -> bool {
    // A right stamp can be at the start of tomorrow.
    let ahead_ms = now_ms + limits::STAMP_AHEAD_MS_MAX + DAY_MS;
    let mut corrections = facts.clock_corrections.iter();
    let correction = corrections.rfind(|it| it.before_ms > ahead_ms);
    let Some(correction) = correction.filter(|_| facts.redates_void_rows()) else {
        return false;
    };
    let mut has_moved = false;
    for void in &mut request.voids {
        if void.decided_at_ms > ahead_ms {
            (void.decided_at_ms, has_moved) = (correction.now_ms, true);
        }
    }
    has_moved
}

/// The stamps that order the entries of a record, Unix milliseconds.
fn stamps(record: &mut CitizenRecord) -> impl Iterator<Item = &mut i64> {
    let sales = record.sales.iter_mut().flat_map(|sale| {
        let voids = sale
            .void_attempts
            .iter_mut()
            .map(|it| &mut it.decided_at_ms);
        let settlement = sale.details.as_mut().and_then(|it| it.settlement.as_mut());
        let flagged = sale.flags.as_mut().and_then(|it| it.changed_ms.as_mut());
        voids
            .chain(settlement.map(|it| &mut it.decided_at_ms))
            .chain(flagged)
            .chain([&mut sale.recorded_at_ms])
    });
    let denials = record.denials.iter_mut().map(|it| &mut it.decided_at_ms);
    let early_voids = record
        .early_voids
        .iter_mut()
        .flatten()
        .map(|it| &mut it.decided_at_ms);
    let grants = record
        .grants
        .iter_mut()
        .filter_map(|it| Some(&mut it.order.as_mut()?.decided_at_ms));
    sales.chain(denials).chain(early_voids).chain(grants)
}
