//! Derives what a record counts from its sales: once, when cluster version 6 first meets it, and when an operator rebuilds it.
//!
//! Both read all rows of the holder.

use std::collections::BTreeSet;

use quorate_proto::ids::RequestId;

use super::{
    account::{self, Account},
    outside::{self, Outside},
};
use crate::{
    error::CoreError,
    keys,
    ledger::{
        facts::ShardMeta,
        legacy,
        rows::{self, KnownProgram},
        rules::usage::Usage,
    },
    state::StateReader,
};

/// Gives a record of an earlier cluster version its usage. Each sale gets its day by today's rules of the time zone. The sums of
/// its older sales are not used: they may have other days, and lack the products.
pub(super) fn convert(
    state: &dyn StateReader,
    account: &mut Account,
    known: &KnownProgram,
) -> Result<(), CoreError> {
    if account.record.older.take().is_some() {
        take_all_sales(state, account, &[])?;
    }
    account.record.usage = Some(count(account, known)?);
    Ok(())
}

/// Restores the invariants of any record. No sum falls, because it may contain erased sales: a rebuild never gives a second ration.
pub(crate) fn rebuild(
    state: &dyn StateReader,
    facts: &ShardMeta,
    account: &mut Account,
    known: &KnownProgram,
) -> Result<(), CoreError> {
    take_all(state, facts, account)?;
    raise_sums(account, known)
}

/// Takes all entries that have rows of their own back into the record. None may have been taken before.
pub(super) fn take_all(
    state: &dyn StateReader,
    facts: &ShardMeta,
    account: &mut Account,
) -> Result<(), CoreError> {
    let range = keys::unsold_requests(&account.key);
    let requests = rows::read(state, &range, usize::MAX, |key, _| {
        Ok(keys::request_of_own_row(key))
    })?;
    let record = &mut account.record;
    record.denials.sort_by_key(|denial| denial.decided_at_ms);
    record.older = None;
    let indexed = record.outside.take().filter(|_| facts.rebuilds_in_order());
    let order = indexed.map(|it| it.last_sales()).unwrap_or_default();
    let mut outside = Box::<Outside>::default();
    outside.request_rows = requests.len() as u64;
    record.outside = Some(outside);
    for id in requests.into_iter().flatten() {
        outside::take_request(state, account, id)?;
    }
    take_all_sales(state, account, &order)
}

/// Makes the sums of a record at least those of its sales.
pub(super) fn raise_sums(account: &mut Account, known: &KnownProgram) -> Result<(), CoreError> {
    let counted = count(account, known)?;
    account
        .record
        .usage
        .get_or_insert_default()
        .raise_to(&counted);
    Ok(())
}

/// `order`: the last of those with rows of their own, as they were recorded.
fn take_all_sales(
    state: &dyn StateReader,
    account: &mut Account,
    order: &[RequestId],
) -> Result<(), CoreError> {
    let mut sales = rows::older_sales(state, &account.key)?;
    account.record.outside.get_or_insert_default().sale_rows = sales.len() as u64;
    let stamps = sales.iter().map(|it| (it.request_id, it.recorded_at_ms));
    account.taken.sales.extend(stamps);
    // The rows are sorted by request id, and sales of one batch share their stamp.
    sales.sort_by_cached_key(|sale| order.iter().position(|it| *it == sale.request_id));
    sales.append(&mut account.record.sales);
    sales.sort_by_key(|sale| sale.recorded_at_ms);
    account.record.sales = sales;
    Ok(())
}

/// What the sales of the record and its totals count. Of sales with the same request id, all but the last are dropped.
fn count(account: &mut Account, known: &KnownProgram) -> Result<Usage, CoreError> {
    let (mut usage, record) = (Usage::default(), &mut account.record);
    for sum in std::mem::take(&mut record.totals) {
        legacy::sale_sums::count(&mut usage, &sum, known)?;
    }
    for sale in &mut record.sales {
        let day = known.calendar.day(sale.sold_at_ms)?.number;
        let day = *sale.day.get_or_insert(day);
        usage.add(day, account::counted_lines(sale));
    }
    let mut ids = BTreeSet::new();
    record.sales.reverse();
    account
        .dropped
        .extend(record.sales.extract_if(.., |it| !ids.insert(it.request_id)));
    record.sales.reverse();
    Ok(usage)
}
