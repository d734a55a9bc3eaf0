//! Entries that a record has no room for.
//!
//! The record is read and written with every sale, so it stays small: once it is full, all its sales, denials and early voids get
//! rows of their own, named by their request ids. A request that names such an entry first takes it back into the record, so the
//! other modules see no difference. It returns to its row when the record is written.
//!
//! Invariants: an entry is in the record or in a row, never in both; a request id has at most one sale.

use std::collections::{BTreeMap, BTreeSet};

use minicbor::{Decode, Encode};
use quorate_proto::{
    encoding::added,
    ids::RequestId,
    sale::{Balance, Sale, Window},
};

use super::{
    account::{self, Account},
    record::{CitizenRecord, Denial, EarlyVoid},
};
use crate::{
    codec::{self, ENTRY_BYTES, Stored},
    error::CoreError,
    keys,
    ledger::rows,
    limits,
    state::{Overlay, StateReader},
};

/// About how many bytes the standing of one limit has when it is encoded.
const STANDING_BYTES: usize = 32;

/// What a record knows of its entries that have rows of their own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Outside {
    /// Rows with a sale.
    #[n(0)]
    pub sale_rows: u64,
    /// Rows with an [`UnsoldRequest`].
    #[n(1)]
    pub request_rows: u64,
    /// The last [`limits::SALES_KEPT_MAX`], in the order in which they were recorded.
    #[n(2)]
    sales: Vec<IndexedSale>,
    /// All denials with their stamps, oldest first.
    #[n(3)]
    denials: Vec<(i64, RequestId)>,
    /// The latest stamp of a sale, Unix milliseconds; see [`super::history`].
    #[n(4)]
    pub(super) sold_ms: Option<i64>,
    /// That of a denial.
    #[n(5)]
    pub(super) denied_ms: Option<i64>,
    /// That of a void or a settlement.
    #[n(6)]
    pub(crate) changed_ms: Option<i64>,
}

/// Enough of a sale to tell whether a command needs its row.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) struct IndexedSale {
    #[n(0)]
    request_id: RequestId,
    /// Unix milliseconds.
    #[n(1)]
    pub(crate) sold_at_ms: i64,
    /// How much later it was recorded, milliseconds.
    #[n(2)]
    delay_ms: i64,
    /// Whether it counts, and is beyond the ration.
    #[n(3)]
    pub(crate) is_over: bool,
    /// The [`fingerprint`] of its settlement and of each attempt to undo it.
    #[cbor(n(4), with = "added", has_nil)]
    changes: Vec<u32>,
    /// Unix milliseconds.
    #[n(5)]
    pub(crate) voided_at_ms: Option<i64>,
}

/// What is known of a request id under which nothing was sold.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct UnsoldRequest {
    /// Its last denial.
    #[n(0)]
    pub denial: Option<Denial>,
    /// The attempts of sites to undo it.
    #[n(1)]
    pub voids: Vec<EarlyVoid>,
}

/// The rows that were taken back into a record.
#[derive(Debug, Default)]
pub(crate) struct Taken {
    /// Each with its stamp, which tells it from a later sale with the same id.
    pub(crate) sales: BTreeMap<RequestId, i64>,
    pub(crate) requests: BTreeSet<RequestId>,
}

/// Takes back whatever was recorded under this request id.
pub(crate) fn take_back(
    state: &dyn StateReader,
    account: &mut Account,
    id: RequestId,
) -> Result<(), CoreError> {
    if account.record.outside.is_some() {
        take_sale(state, account, id)?;
        take_request(state, account, id)?;
        let wanted = fingerprint(id);
        take_sales(state, account, usize::MAX, |it| {
            it.changes.contains(&wanted)
        })?;
    }
    Ok(())
}

/// Takes back at most `max` more of the last sales that are wanted. The index may be out of date for those that are taken already.
pub(crate) fn take_sales(
    state: &dyn StateReader,
    account: &mut Account,
    max: usize,
    is_wanted: impl Fn(&IndexedSale) -> bool,
) -> Result<(), CoreError> {
    let indexed = account.record.outside.iter().flat_map(|it| &it.sales);
    let in_rows = indexed.filter(|it| !account.taken.sales.contains_key(&it.request_id));
    let wanted = in_rows.rev().filter(|it| is_wanted(it)).take(max);
    let ids: Vec<_> = wanted.map(|it| it.request_id).collect();
    ids.into_iter()
        .try_for_each(|id| take_sale(state, account, id))
}

/// Takes back all denials.
pub(crate) fn take_denials(
    state: &dyn StateReader,
    account: &mut Account,
) -> Result<(), CoreError> {
    let indexed = account.record.outside.iter().flat_map(|it| &it.denials);
    let ids: Vec<_> = indexed.rev().map(|(_, id)| *id).collect();
    ids.into_iter()
        .try_for_each(|id| take_request(state, account, id))
}

/// Takes back the denial and the early voids of a request.
pub(super) fn take_request(
    state: &dyn StateReader,
    account: &mut Account,
    id: RequestId,
) -> Result<(), CoreError> {
    let record = &mut account.record;
    let has_rows = record
        .outside
        .as_ref()
        .is_some_and(|it| it.request_rows > 0);
    if !has_rows || account.taken.requests.contains(&id) {
        return Ok(());
    }
    let row = rows::load(state, &keys::unsold_request(&account.key, id))?;
    if let Some(UnsoldRequest { denial, voids }) = row {
        account.taken.requests.insert(id);
        if let Some(denial) = denial {
            let index = record
                .denials
                .partition_point(|it| it.decided_at_ms < denial.decided_at_ms);
            record.denials.insert(index, denial);
        }
        if !voids.is_empty() {
            record.early_voids.get_or_insert_default().extend(voids);
        }
    }
    Ok(())
}

fn take_sale(
    state: &dyn StateReader,
    account: &mut Account,
    id: RequestId,
) -> Result<(), CoreError> {
    let outside = account.record.outside.as_ref();
    if outside.is_none_or(|it| it.sale_rows == 0) || account.taken.sales.contains_key(&id) {
        return Ok(());
    }
    if let Some(sale) = rows::load::<Sale>(state, &keys::older_sale(&account.key, id))? {
        account.taken.sales.insert(id, sale.recorded_at_ms);
        let index = place_of(account, &sale);
        account.record.sales.insert(index, sale);
    }
    Ok(())
}

/// Where a sale that is taken back belongs among those in the record. Sales of one batch share their stamp, so the index orders
/// those: before it come the ones that have left it, and after it the ones without a row.
fn place_of(account: &Account, sale: &Sale) -> usize {
    let indexed = account
        .record
        .outside
        .as_ref()
        .map_or(&[][..], |it| &it.sales);
    let rank = |sale: &Sale| {
        let position = indexed
            .iter()
            .position(|it| it.request_id == sale.request_id);
        (!account.taken.has(sale), position)
    };
    account.record.sales.partition_point(|other| {
        let order = other.recorded_at_ms.cmp(&sale.recorded_at_ms);
        order.then_with(|| rank(other).cmp(&rank(sale))).is_lt()
    })
}

/// Those of the holder's last [`limits::SALES_KEPT_MAX`] sales that were made in a window, in the order in which they were recorded.
///
/// Only the leader lists sales. A contradiction must not make it decide otherwise than its followers, so a missing row is left out.
pub(super) fn sales_in(
    state: &dyn StateReader,
    account: &Account,
    window: Window,
) -> Result<Vec<Sale>, CoreError> {
    let record = &account.record;
    let indexed = record.outside.as_ref().map_or(&[][..], |it| &it.sales);
    let is_indexed = |sale: &&Sale| {
        account.taken.has(sale) && indexed.iter().any(|it| it.request_id == sale.request_id)
    };
    let (taken, own): (Vec<_>, Vec<_>) = record.sales.iter().partition(is_indexed);
    let own = &own[own.len().saturating_sub(limits::SALES_KEPT_MAX)..];
    let indexed = &indexed[(indexed.len() + own.len()).saturating_sub(limits::SALES_KEPT_MAX)..];
    let indexed = indexed.iter().filter(|it| window.contains(it.sold_at_ms));
    let own = own.iter().filter(|it| window.contains(it.sold_at_ms));

    // Sales are large, and a growing vector would have room for at least four.
    let mut sales = Vec::with_capacity(indexed.clone().count() + own.clone().count());
    for IndexedSale { request_id, .. } in indexed {
        if account.taken.sales.contains_key(request_id) {
            let found = taken.iter().find(|it| it.request_id == *request_id);
            sales.extend(found.copied().cloned());
            continue;
        }
        let key = keys::older_sale(&account.key, *request_id);
        let sale = state.get(&key)?.as_deref().map(codec::decode_for_query);
        sales.extend(
            sale.transpose()
                .map_err(|fault| rows::damaged(&key, fault))?,
        );
    }
    sales.extend(own.copied().cloned());
    Ok(sales)
}

/// Those of a holder's last sales that have rows of their own and were recorded from this instant on, Unix milliseconds.
pub(crate) fn recorded_since(
    state: &dyn StateReader,
    key: &[u8],
    record: &CitizenRecord,
    from_ms: i64,
) -> Result<Vec<Sale>, CoreError> {
    let indexed = record.outside.iter().flat_map(|it| &it.sales);
    indexed
        .filter(|it| it.sold_at_ms + it.delay_ms >= from_ms)
        .filter_map(|it| rows::load(state, &keys::older_sale(key, it.request_id)).transpose())
        .collect()
}

/// When the first of the holder's last [`limits::SALES_KEPT_MAX`] sales was recorded, wherever they are stored. Unix milliseconds.
pub(crate) fn last_sales_from_ms(account: &Account) -> i64 {
    let record = &account.record;
    let indexed = record.outside.iter().flat_map(|it| &it.sales);
    let own = record.sales.iter().filter(|it| !account.taken.has(it));
    let stamps = indexed
        .map(|it| it.sold_at_ms + it.delay_ms)
        .chain(own.map(|it| it.recorded_at_ms));
    stamps
        .rev()
        .take(limits::SALES_KEPT_MAX)
        .last()
        .unwrap_or(i64::MIN)
}

/// Whether the entries of a record take too much room.
pub(crate) fn is_full(record: &CitizenRecord) -> bool {
    let details_bytes = |balance: Option<&Balance>| {
        ENTRY_BYTES + balance.map_or(0, |it| it.standings.len() * STANDING_BYTES)
    };
    let sales = record.sales.iter().filter_map(|it| it.details.as_ref());
    let denials = record.denials.iter().filter_map(|it| it.details.as_ref());
    let balances = sales.map(|it| it.balance.as_ref());
    let balances = balances.chain(denials.map(|it| it.verdict.balance.as_ref()));
    let voids = record.early_voids.as_ref().map_or(0, Vec::len);
    let entries = record.sales.len() + record.denials.len() + voids;
    entries * ENTRY_BYTES + balances.map(details_bytes).sum::<usize>()
        > limits::RECORD_ENTRIES_BYTES_MAX
}

/// Returns the entries that were taken back to their rows, and with `all` gives rows to the others too. Called before the record
/// is written.
pub(crate) fn write_back(
    overlay: &mut Overlay<'_>,
    account: &mut Account,
    all: bool,
) -> Result<(), CoreError> {
    let (key, record) = (&account.key, &mut account.record);
    if record.outside.is_none() && !all {
        return Ok(());
    }
    let (mut outside, taken) = (record.outside.take().unwrap_or_default(), &account.taken);
    let sale_rows = outside.sale_rows.checked_sub(taken.sales.len() as u64);
    let request_rows = outside
        .request_rows
        .checked_sub(taken.requests.len() as u64);
    (outside.sale_rows, outside.request_rows) = sale_rows
        .zip(request_rows)
        .ok_or_else(|| rows::bad_record(key, "has more rows than it counts"))?;

    let sales: Vec<_> = record
        .sales
        .extract_if(.., |it| all || taken.has(it))
        .collect();
    outside.write_sales(overlay, key, taken, &sales);

    let moves = |id| all || taken.requests.contains(&id);
    let denials = record
        .denials
        .extract_if(.., |it| moves(it.request_id))
        .collect();
    let mut voids = record.early_voids.take().unwrap_or_default();
    let moved = voids
        .extract_if(.., |it| moves(it.sale_request_id))
        .collect();
    record.early_voids = (!voids.is_empty()).then_some(voids);
    outside.write_requests(overlay, key, taken, denials, moved);
    outside.drop_denials(overlay, key, record.denials.len())?;

    record.outside = Some(outside).filter(|it| it.sale_rows > 0 || it.request_rows > 0);
    Ok(())
}

impl Outside {
    /// The same before any of its rows is copied to another record.
    pub(super) fn without_rows(self) -> Self {
        Self {
            sale_rows: 0,
            request_rows: 0,
            ..self
        }
    }

    /// The indexed sales, in the order in which they were recorded.
    pub(super) fn last_sales(&self) -> Vec<RequestId> {
        self.sales.iter().map(|it| it.request_id).collect()
    }

    fn write_sales(
        &mut self,
        overlay: &mut Overlay<'_>,
        key: &[u8],
        taken: &Taken,
        sales: &[Sale],
    ) {
        let kept: BTreeSet<_> = sales
            .iter()
            .filter(|it| taken.has(it))
            .map(|it| it.request_id)
            .collect();
        for id in taken.sales.keys().filter(|id| !kept.contains(id)) {
            overlay.delete(keys::older_sale(key, *id));
            self.sales.retain(|it| it.request_id != *id);
        }
        for sale in sales {
            rows::store(overlay, keys::older_sale(key, sale.request_id), sale);
            self.sale_rows += 1;
            self.sold_ms = self.sold_ms.max(Some(sale.recorded_at_ms));
            self.changed_ms = self.changed_ms.max(account::last_change_ms(sale));
            match self
                .sales
                .iter_mut()
                .find(|it| it.request_id == sale.request_id)
            {
                Some(indexed) => *indexed = sale.into(),
                None => {
                    let is_earlier =
                        |it: &IndexedSale| it.sold_at_ms + it.delay_ms <= sale.recorded_at_ms;
                    self.sales
                        .insert(self.sales.partition_point(is_earlier), sale.into());
                    self.sales
                        .drain(..self.sales.len().saturating_sub(limits::SALES_KEPT_MAX));
                }
            }
        }
    }

    fn write_requests(
        &mut self,
        overlay: &mut Overlay<'_>,
        key: &[u8],
        taken: &Taken,
        denials: Vec<Denial>,
        voids: Vec<EarlyVoid>,
    ) {
        let mut requests = BTreeMap::<RequestId, UnsoldRequest>::new();
        for denial in denials {
            let entry @ (at_ms, id) = (denial.decided_at_ms, denial.request_id);
            if !self.denials.contains(&entry) {
                // After its retention time, a request id can be denied again.
                self.denials.retain(|(_, other)| *other != id);
                self.denials
                    .insert(self.denials.partition_point(|it| it.0 <= at_ms), entry);
            }
            self.denied_ms = self.denied_ms.max(Some(at_ms));
            requests.entry(id).or_default().denial = Some(denial);
        }
        for void in voids {
            requests
                .entry(void.sale_request_id)
                .or_default()
                .voids
                .push(void);
        }
        for id in &taken.requests {
            overlay.delete(keys::unsold_request(key, *id));
            if requests.get(id).is_none_or(|it| it.denial.is_none()) {
                self.denials.retain(|(_, other)| other != id);
            }
        }
        self.request_rows += requests.len() as u64;
        for (id, request) in &requests {
            rows::store(overlay, keys::unsold_request(key, *id), request);
        }
    }

    /// Drops the oldest denials if there are too many with the `own` ones of the record. Their early voids stay.
    fn drop_denials(
        &mut self,
        overlay: &mut Overlay<'_>,
        key: &[u8],
        own: usize,
    ) -> Result<(), CoreError> {
        let surplus = (self.denials.len() + own).saturating_sub(limits::DENIALS_KEPT_MAX);
        for (_, id) in self.denials.drain(..surplus.min(self.denials.len())) {
            let row = keys::unsold_request(key, id);
            let Some(mut request) = rows::load::<UnsoldRequest>(&*overlay, &row)? else {
                continue;
            };
            request.denial = None;
            if request.voids.is_empty() {
                overlay.delete(row);
                self.request_rows = self.request_rows.saturating_sub(1);
            } else {
                rows::store(overlay, row, &request);
            }
        }
        Ok(())
    }
}

impl From<&Sale> for IndexedSale {
    fn from(sale: &Sale) -> Self {
        let attempts = sale.void_attempts.iter().map(|it| it.request_id);
        let changes = attempts.chain(sale.settlement().map(|it| it.request_id));
        Self {
            request_id: sale.request_id,
            sold_at_ms: sale.sold_at_ms,
            delay_ms: sale.recorded_at_ms - sale.sold_at_ms,
            is_over: sale.over_by_as_settled() > 0 && sale.void().is_none(),
            changes: changes.map(fingerprint).collect(),
            voided_at_ms: sale.voided_at_ms(),
        }
    }
}

impl UnsoldRequest {
    /// The stamps of its entries, Unix milliseconds.
    pub(crate) fn times_ms(&self) -> impl Iterator<Item = i64> {
        let denied = self.denial.iter().map(|it| it.decided_at_ms);
        denied.chain(self.voids.iter().map(|it| it.decided_at_ms))
    }
}

impl Stored for UnsoldRequest {
    const NAME: &'static str = "older request";
}

impl Taken {
    fn has(&self, sale: &Sale) -> bool {
        self.sales.get(&sale.request_id) == Some(&sale.recorded_at_ms)
    }
}

/// A quarter of the size of a request id. If two have the same, a row is only read in vain.
fn fingerprint(id: RequestId) -> u32 {
    crc32c::crc32c(id.as_bytes())
}
