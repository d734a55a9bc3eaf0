//! Sales that a citizen record has no room for.
//!
//! A record holds the last [`limits::SALES_KEPT_MAX`] sales. An older one gets a row of its own, named by its request
//! id, and the record keeps its units, summed up by day. A request that names such a sale first takes it back into the record.
//!
//! Invariants: a request id has at most one row, because it is taken back before it is used again; a sale is in the
//! record or in a row, never in both; the sums by day are those of the rows, without sales that were undone.

use quorate_proto::{ids::RequestId, sale::Sale};

use super::{counting::fold, sale_sums};
use crate::{
    error::CoreError,
    keys,
    ledger::{
        holder::{
            account::{Account, Retired},
            record::OlderSales,
        },
        rows::{self, KnownProgram},
    },
    limits,
    state::{Overlay, StateReader},
};

/// Takes the sale of this request back into the record, if it has a row of its own. The row is deleted when the record
/// is written.
pub(crate) fn take_back(
    state: &dyn StateReader,
    account: &mut Account,
    id: RequestId,
    known: &KnownProgram,
) -> Result<(), CoreError> {
    let Some(older) = &mut account.record.older else {
        return Ok(());
    };
    if account.taken.sales.contains_key(&id) {
        return Ok(());
    }
    let sale: Option<Sale> = rows::load(state, &keys::older_sale(&account.key, id))?;
    if let Some(sale) = sale {
        account.taken.sales.insert(id, sale.recorded_at_ms);
        if !sale_sums::subtract(&mut older.days, &sale, known)? {
            let is_taken = |id| account.taken.sales.contains_key(&id);
            recount(state, &account.key, older, is_taken, known)?;
        }
        account.insert_oldest(sale);
    }
    Ok(())
}

/// Sums up the rows again, except for those that are taken back. Release 0.3.0 closes the replica instead, so no replica has ever
/// applied such an entry in another way.
fn recount(
    state: &dyn StateReader,
    key: &[u8],
    older: &mut OlderSales,
    is_taken: impl Fn(RequestId) -> bool,
    known: &KnownProgram,
) -> Result<(), CoreError> {
    older.days.clear();
    let sales = rows::older_sales(state, key)?;
    for sale in sales.iter().filter(|sale| !is_taken(sale.request_id)) {
        sale_sums::add(&mut older.days, sale, sale.rule, known)?;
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
    for id in std::mem::take(&mut account.taken.sales).into_keys() {
        overlay.delete(keys::older_sale(key, id));
        older.rows -= 1;
    }
    let oldest: Vec<Sale> = account.record.sales.drain(..excess).collect();
    for sale in oldest {
        // After its retention time a request id may name another sale.
        let mut kept = account.record.sales.iter();
        if account.is_deletable(&sale) || kept.any(|kept| kept.request_id == sale.request_id) {
            fold(account, &sale, known)?;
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
pub(crate) fn store(
    overlay: &mut Overlay<'_>,
    key: &[u8],
    older: &mut OlderSales,
    sale: &Sale,
    known: &KnownProgram,
) -> Result<(), CoreError> {
    sale_sums::add(&mut older.days, sale, sale.rule, known)?;
    older.rows += 1;
    rows::store(overlay, keys::older_sale(key, sale.request_id), sale);
    Ok(())
}

/// Deletes the rows that expired long ago among the next few.
fn delete_old(
    overlay: &mut Overlay<'_>,
    key: &[u8],
    account: &mut Account,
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
    older.checked = last.and_then(|(row, _)| keys::request_of_own_row(row));
    for (row, value) in rows {
        let sale: Sale = rows::decode(&row, &value)?;
        if account.is_deletable(&sale) {
            overlay.delete(row);
            if !sale_sums::subtract(&mut older.days, &sale, known)? {
                recount(&*overlay, key, older, |_| false, known)?;
            }
            fold(account, &sale, known)?;
            retired.add(&sale, known);
            older.rows -= 1;
        }
    }
    Ok(())
}
