//! Sales that a citizen record has no room for.
//!
//! A record holds the last [`limits::SALES_KEPT_MAX`] sales. An older one gets a row of its own, named by its request
//! id, and the record keeps its units, summed up by day: decisions are the same wherever a sale is stored. A request
//! that names such a sale first takes it back into the record, so that repeats and voids do not depend on it either.
//!
//! Invariants: a request id has at most one row, because it is taken back before it is used again; a sale is in the
//! record or in a row, never in both; the sums by day are those of the rows, without sales that were undone.

use quorate_proto::{ids::RequestId, sale::Sale};

use super::{
    account::{Account, Retired},
    record::{DayUnits, OlderSales},
    rows::{self, KnownProgram},
};
use crate::{
    codec,
    error::CoreError,
    keys, limits,
    state::{Overlay, StateReader},
};

/// Takes the sale of this request back into the record, if it has a row of its own. The row is deleted when the record
/// is written.
pub(super) fn take_back(
    state: &dyn StateReader,
    key: &[u8],
    account: &mut Account,
    id: RequestId,
    known: &KnownProgram,
) -> Result<(), CoreError> {
    let Some(older) = &mut account.record.older else {
        return Ok(());
    };
    if account.taken_back.contains(&id) {
        return Ok(());
    }
    let sale: Option<Sale> = rows::load(state, &keys::older_sale(key, id))?;
    if let Some(sale) = sale {
        subtract(older, &sale, known)?;
        account.taken_back.push(id);
        account.insert_oldest(sale);
    }
    Ok(())
}

/// Moves the oldest sales out of a record that holds too many, and deletes some rows that expired long ago. Called before
/// the record is written.
pub(super) fn make_room(
    overlay: &mut Overlay<'_>,
    key: &[u8],
    account: &mut Account,
    known: &KnownProgram,
    retired: &mut Retired,
) -> Result<(), CoreError> {
    let excess = account.record.sales.len();
    let excess = excess.saturating_sub(limits::SALES_KEPT_MAX);
    if account.record.older.is_none() && excess == 0 {
        return Ok(());
    }
    let mut older = account.record.older.take().unwrap_or_default();
    for id in account.taken_back.drain(..) {
        overlay.delete(keys::older_sale(key, id));
        older.rows -= 1;
    }
    let oldest: Vec<Sale> = account.record.sales.drain(..excess).collect();
    for sale in oldest {
        // After its retention time a request id may name another sale.
        let mut kept = account.record.sales.iter();
        if account.is_deletable(&sale) || kept.any(|kept| kept.request_id == sale.request_id) {
            retired.add(&sale, known);
            continue;
        }
        store(overlay, key, &mut older, &sale, known)?;
    }
    delete_old(overlay, key, account, &mut older, known, retired)?;
    account.record.older = Some(older).filter(|older| older.rows > 0);
    Ok(())
}

/// Gives a sale a row of its own.
pub(super) fn store(
    overlay: &mut Overlay<'_>,
    key: &[u8],
    older: &mut OlderSales,
    sale: &Sale,
    known: &KnownProgram,
) -> Result<(), CoreError> {
    add(older, sale, known)?;
    older.rows += 1;
    rows::store(overlay, keys::older_sale(key, sale.request_id), sale);
    Ok(())
}

/// Deletes the rows that expired long ago among the next few.
fn delete_old(
    overlay: &mut Overlay<'_>,
    key: &[u8],
    account: &Account,
    older: &mut OlderSales,
    known: &KnownProgram,
    retired: &mut Retired,
) -> Result<(), CoreError> {
    let (mut first, end) = keys::older_sales(key);
    if let Some(checked) = older.checked {
        first = keys::older_sale(key, checked);
        first.push(0);
    }
    let (rows, more) = rows::page(&*overlay, &first, &end, limits::OLDER_SALES_CHECKED_MAX)?;
    let last = rows.last().filter(|_| more);
    older.checked = last.and_then(|(row, _)| keys::request_of_older_sale(row));
    for (row, value) in rows {
        let sale: Sale = codec::decode(&value).map_err(|fault| rows::damaged(&row, fault))?;
        if account.is_deletable(&sale) {
            subtract(older, &sale, known)?;
            retired.add(&sale, known);
            older.rows -= 1;
            overlay.delete(row);
        }
    }
    Ok(())
}

/// Counts a sale, unless it was undone.
fn add(older: &mut OlderSales, sale: &Sale, known: &KnownProgram) -> Result<(), CoreError> {
    if sale.voided_at_ms().is_some() {
        return Ok(());
    }
    let units = u64::from(sale.quantity());
    match day_of(older, sale, known)? {
        Some(index) => {
            let day = &mut older.days[index];
            day.last_ms = day.last_ms.max(sale.sold_at_ms);
            day.sales += 1;
            day.units += units;
        }
        None => older.days.push(DayUnits {
            last_ms: sale.sold_at_ms,
            sales: 1,
            units,
            rule: sale.rule,
        }),
    }
    Ok(())
}

/// Stops counting a sale.
fn subtract(older: &mut OlderSales, sale: &Sale, known: &KnownProgram) -> Result<(), CoreError> {
    if sale.voided_at_ms().is_some() {
        return Ok(());
    }
    let index = day_of(older, sale, known)?.ok_or_else(|| {
        let id = sale.request_id;
        CoreError::Contradiction(format!(
            "the older sale {id} is missing in the sum of its day"
        ))
    })?;
    let day = &mut older.days[index];
    day.sales -= 1;
    day.units -= u64::from(sale.quantity());
    // A sum stays as long as any of its sales. Otherwise a later slip of that day would start a smaller sum, and
    // subtracting an earlier sale from it would overflow.
    if day.sales == 0 {
        older.days.remove(index);
    }
    Ok(())
}

/// The sum that holds this sale: of the same local day and the same rule.
fn day_of(
    older: &OlderSales,
    sale: &Sale,
    known: &KnownProgram,
) -> Result<Option<usize>, CoreError> {
    let day = known.calendar.day(sale.sold_at_ms)?.span;
    let mut days = older.days.iter();
    Ok(days.position(|it| day.contains(it.last_ms) && it.rule == sale.rule))
}
