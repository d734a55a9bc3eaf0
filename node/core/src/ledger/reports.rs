//! What operators and other systems read.
//!
//! This file answers reports page by page: sales by day, shadow rules, the sales of a person or a site, and slips beyond the ration.
//!
//! | file | job |
//! |---|---|
//! | [`tallies`] | sums up the counts for those reports during a batch |
//! | [`feed`] | a shard's sales, settlements and voids, for other systems |
//! | [`audit`] | the audit log |
//! | [`desk`] | the work of the help desk by operator and day |
//! | [`portal_days`] | the calls of portals by day |

pub(super) mod audit;
pub(super) mod desk;
pub(super) mod feed;
pub(super) mod portal_days;
pub(super) mod tallies;

use std::collections::BTreeMap;

use quorate_proto::{
    command::RecordSlip,
    counts::{DayCounts, DayKey, ShadowCounts, ShadowRow},
    encoding::DecodeError,
    ids::{ClusterVersion, ProgramId, ShardId, SiteKey},
    query::{Page, PageRequest, TimeRange},
    sale::{Sale, SaleKind},
    site::{SiteProfile, SiteRecord},
    stock::{ListedSale, SiteSale},
};

use super::{
    facts::ShardMeta,
    holder::{account::Account, history, outside},
    rows::{self, Row},
    sales::kept_slip::UnconfirmedSlip,
};
use crate::{
    codec::{self, Stored},
    error::CoreError,
    keys, limits,
    state::StateReader,
};

/// Each line with its site, if that was imported.
type FlaggedPage = Page<(Option<SiteProfile>, ListedSale)>;

/// Sales and denials by day, between two local dates as yyyymmdd, both inclusive.
pub(super) fn daily(
    state: &dyn StateReader,
    shard: (ShardId, &ShardMeta),
    program: &ProgramId,
    (first_date, last_date): (u32, u32),
    page: &PageRequest,
) -> Result<Page<(DayKey, DayCounts)>, CoreError> {
    let range_of = |shard| keys::day_counts_between(shard, program, first_date, last_date);
    let name = |key: &[u8]| keys::day_of(key, program);
    read_counts(state, shard, range_of, page, name, DayCounts::add)
}

/// Every shadow rule of a program that was counted.
pub(super) fn shadows(
    state: &dyn StateReader,
    shard: (ShardId, &ShardMeta),
    program: &ProgramId,
) -> Result<Vec<ShadowRow>, CoreError> {
    let range_of = |shard| keys::shadow_counts_of(shard, program);
    let all = PageRequest {
        after: Vec::new(),
        rows_max: u32::MAX,
    };
    let name = |key: &[u8]| keys::rule_of_shadow(key, program);
    let counted = read_counts(state, shard, range_of, &all, name, ShadowCounts::add)?;
    let rows = counted.rows.into_iter();
    Ok(rows
        .map(|(rule, counts)| ShadowRow { rule, counts })
        .collect())
}

/// One page of counts, with those of the predecessors that the sweep has not moved yet. `name` says what a key counts.
fn read_counts<Name, Counts: Stored + Default>(
    state: &dyn StateReader,
    (shard, facts): (ShardId, &ShardMeta),
    range_of: impl Fn(ShardId) -> (Vec<u8>, Vec<u8>),
    page: &PageRequest,
    name: impl Fn(&[u8]) -> Option<Name>,
    add: fn(&mut Counts, &Counts),
) -> Result<Page<(Name, Counts)>, CoreError> {
    let rows_max = page.rows_max as usize;
    let own = continue_after(range_of(shard).0, &page.after).min(range_of(shard).1);
    // By the keys that they have once they are moved, so a page may follow one from before that.
    let mut sums: BTreeMap<Vec<u8>, Counts> = BTreeMap::new();
    let mut has_more = false;
    let key_in = |shard, key: &[u8]| keys::fact_of(shard, key).expect("counts are facts");
    for source in facts.predecessors().chain([shard]) {
        let (found, more) =
            rows::page(state, &key_in(source, &own), &range_of(source).1, rows_max)?;
        has_more |= more;
        for (key, value) in found {
            let counts = rows::decode(&key, &value)?;
            add(sums.entry(key_in(shard, &key)).or_default(), &counts);
        }
    }
    has_more |= sums.len() > rows_max;
    let (mut rows, mut next) = (Vec::new(), Vec::new());
    for (key, counts) in sums.into_iter().take(rows_max) {
        let malformed = || rows::damaged(&key, DecodeError::invalid("key", "names nothing"));
        rows.push((name(&key).ok_or_else(malformed)?, counts));
        if has_more {
            next = key;
        }
    }
    Ok(Page { rows, next })
}

/// What a person bought: their last sales, then the older ones, then slips that are not confirmed. Nearly everybody has a single
/// page.
pub(super) fn citizen_sales(
    state: &dyn StateReader,
    mut account: Account,
    (version, now_ms): (ClusterVersion, i64),
    after: &[u8],
) -> Result<Page<Sale>, CoreError> {
    let page = PageRequest {
        after: after.to_vec(),
        rows_max: limits::LISTED_SCANNED_MAX as u32,
    };
    outside::take_sales(state, &mut account, usize::MAX, |_| true)?;
    let (key, mut rows, mut next) = (&account.key, Vec::new(), Vec::new());
    if after.is_empty() {
        let live = &account.record.sales[account.live_sales_from()..];
        rows.extend(live.iter().rev().cloned());
    }
    if account.record.has_older_sales() {
        let older = read_page(state, keys::older_sales(key), &page, rows::value::<Sale>)?;
        let is_further = |sale: &Sale| !account.taken.sales.contains_key(&sale.request_id);
        rows.extend(
            older
                .rows
                .into_iter()
                .filter(|it| account.is_live(it) && is_further(it)),
        );
        next = older.next;
    }
    if next.is_empty() {
        let range = keys::unconfirmed_slips(key);
        let slips = read_page(state, range, &page, rows::value::<UnconfirmedSlip>)?;
        let live = slips
            .rows
            .into_iter()
            .filter(|slip| slip.is_live(version, now_ms));
        rows.extend(live.map(UnconfirmedSlip::into_sale));
        next = slips.next;
    }
    history::newest_first(&mut rows);
    Ok(Page { rows, next })
}

/// What a site sold, oldest first.
pub(super) fn site_sales(
    state: &dyn StateReader,
    site: &SiteKey,
    sold: TimeRange,
    page: &PageRequest,
) -> Result<Page<ListedSale>, CoreError> {
    let range = keys::site_sales(site, sold.from_ms, sold.to_ms);
    read_page(state, range, page, listed)
}

/// Sales beyond the ration, site by site, and then slips that await confirmation.
pub(super) fn over_quota(
    state: &dyn StateReader,
    facts: &ShardMeta,
    sold: TimeRange,
    page: &PageRequest,
) -> Result<FlaggedPage, CoreError> {
    let unconfirmed = facts.range.map(keys::unconfirmed_in).unwrap_or_default();
    if page.after >= unconfirmed.0 {
        return unconfirmed_slips(state, facts, unconfirmed, sold, page);
    }
    let mut found = irregular(state, facts, sold, page)?;
    found.rows.retain(|(_, listed)| listed.sale.over_by > 0);
    if found.next.is_empty()
        && !rows::page(state, &unconfirmed.0, &unconfirmed.1, 1)?
            .0
            .is_empty()
    {
        found.next = unconfirmed.0;
    }
    Ok(found)
}

/// Lines of sales that are beyond the ration or irregular, site by site. Sales of other times are skipped, at most
/// [`limits::LISTED_SCANNED_MAX`] rows for one query, so a page may be empty and not the last.
pub(super) fn irregular(
    state: &dyn StateReader,
    facts: &ShardMeta,
    sold: TimeRange,
    page: &PageRequest,
) -> Result<FlaggedPage, CoreError> {
    let rows_max = page.rows_max as usize;
    let (first, end) = facts.range.map(keys::over_quota_in).unwrap_or_default();
    let first = continue_after(first, &page.after).min(end.clone());
    let (mut rows, more) = rows::page(state, &first, &end, limits::LISTED_SCANNED_MAX)?;
    let mut next = next_page(&rows, more);
    let sold = sold.from_ms..sold.to_ms;
    rows.retain(|(key, _)| {
        keys::sale_of(key).is_none_or(|(sold_at_ms, _)| sold.contains(&sold_at_ms))
    });
    if rows.len() > rows_max {
        rows.truncate(rows_max);
        next = next_page(&rows, true);
    }
    let mut sales = Vec::with_capacity(rows.len());
    let mut last_site: Option<(SiteKey, Option<SiteProfile>)> = None;
    for (key, value) in rows {
        let site = keys::site_of(&key).ok_or_else(|| {
            rows::damaged(&key, DecodeError::invalid("key", "does not name a site"))
        })?;
        let sale = listed(&key, &value).map_err(|fault| rows::damaged(&key, fault))?;
        if sale.sale.fault().is_none() {
            continue;
        }
        // The sales of one site are next to each other.
        let profile = match last_site.take() {
            Some((last, profile)) if last == site => profile,
            _ => {
                let record: Option<SiteRecord> = rows::load(state, &keys::site_at(&site))?;
                record.map(|site| site.profile)
            }
        };
        last_site = Some((site, profile.clone()));
        sales.push((profile, sale));
    }
    Ok(Page { rows: sales, next })
}

/// Paper sales that await confirmation. The sites may belong to other shards, so only what the slip says is known of
/// them.
fn unconfirmed_slips(
    state: &dyn StateReader,
    facts: &ShardMeta,
    range: (Vec<u8>, Vec<u8>),
    sold: TimeRange,
    page: &PageRequest,
) -> Result<FlaggedPage, CoreError> {
    let slips = read_page(state, range, page, rows::value::<UnconfirmedSlip>)?;
    let sold = sold.from_ms..sold.to_ms;
    let awaited = slips.rows.into_iter().filter(|it| {
        it.is_awaited()
            && it.is_live(facts.version, facts.clock_ms)
            && sold.contains(&it.sold_at_ms())
    });
    let mut rows = Vec::new();
    for kept in awaited {
        let UnconfirmedSlip { slip, product, .. } = &kept;
        let (sale, site) = (&slip.sale, slip.sale.site);
        rows.push((
            Some(SiteProfile {
                code: site.code,
                name: String::new(),
                address: String::new(),
                site_type: site.site_type,
                region: site.region,
                coordinates: None,
            }),
            ListedSale {
                request_id: slip.request_id,
                sold_at_ms: kept.sold_at_ms(),
                sale: SiteSale {
                    program: sale.program,
                    product: *product,
                    quantity: sale.goods.quantity.get(),
                    kind: SaleKind::Paper,
                    over_by: 0,
                    voided_at_ms: None,
                    line: None,
                    granted: None,
                    flag: None,
                },
                awaits_confirmation: true,
            },
        ));
    }
    Ok(Page {
        rows,
        next: slips.next,
    })
}

/// The slips that await confirmation, with the keys of their people.
pub(super) fn awaited_slips(
    state: &dyn StateReader,
    facts: &ShardMeta,
    page: &PageRequest,
) -> Result<Page<RecordSlip>, CoreError> {
    let range = facts.range.map(keys::unconfirmed_in).unwrap_or_default();
    let Page { rows, next } = read_page(state, range, page, rows::value::<UnconfirmedSlip>)?;
    let awaited = rows.into_iter().filter(UnconfirmedSlip::is_awaited);
    Ok(Page {
        rows: awaited.map(|stored| stored.slip).collect(),
        next,
    })
}

/// One page of a range.
pub(super) fn read_page<T>(
    state: &dyn StateReader,
    (first, end): (Vec<u8>, Vec<u8>),
    page: &PageRequest,
    decode: impl Fn(&[u8], &[u8]) -> Result<T, DecodeError>,
) -> Result<Page<T>, CoreError> {
    let first = continue_after(first, &page.after).min(end.clone());
    let (rows, more) = rows::page(state, &first, &end, page.rows_max as usize)?;
    Ok(Page {
        next: next_page(&rows, more),
        rows: rows::decoded(rows, decode)?,
    })
}

/// Starts after the last key of the previous page, but never before the range.
pub(super) fn continue_after(first: Vec<u8>, after: &[u8]) -> Vec<u8> {
    if after < first.as_slice() {
        return first;
    }
    let mut next = after.to_vec();
    next.push(0);
    next
}

pub(super) fn next_page(rows: &[Row], more: bool) -> Vec<u8> {
    match rows.last() {
        Some((key, _)) if more => key.clone(),
        _ => Vec::new(),
    }
}

fn listed(key: &[u8], value: &[u8]) -> Result<ListedSale, DecodeError> {
    let (sold_at_ms, request_id) =
        keys::sale_of(key).ok_or_else(|| DecodeError::invalid("key", "does not name a sale"))?;
    Ok(ListedSale {
        request_id,
        sold_at_ms,
        sale: codec::decode(value)?,
        awaits_confirmation: false,
    })
}
