//! The layout of every key on disk. Numbers are big-endian, so keys sort in numeric order.
//!
//! State family:
//! ```text
//! 0x00 ‖ group (4) ‖ kind (1) ‖ …                         facts of a group
//!        kind 0x01 applied point, 0x02 shard facts, 0x03 program ‖ id, 0x04 cluster view,
//!        0x05 day counts ‖ program ‖ 0x00 ‖ yyyymmdd (4) ‖ site type (1) ‖ region,
//!        0x06 shadow counts ‖ program ‖ 0x00 ‖ rule, 0x07 retired units ‖ site code ‖ 0x00 ‖ product,
//!        0x08 watermark ‖ source group (4), 0x09 log id of the last split or of the freeze,
//!        0x0a earlier version of a program ‖ id ‖ 0x00 ‖ replaced at (8),
//!        0x0b switch of the feed, 0x0c bounds of the feed, 0x0d row of the feed ‖ position of its last event (8),
//!        0x0e notes on the books
//! 0x01 ‖ ring position (8) ‖ kind (1) ‖ rest of key (8) ‖ epoch of the pepper (2) ‖ …
//!                                                         data, by position and not by group: a split copies no data
//!        kind 0x01 citizen record ‖ program id,
//!        0x02 sale that the citizen record has no room for ‖ program id ‖ 0x00 ‖ request id (16),
//!        0x03 denial and early voids that it has no room for ‖ program id ‖ 0x00 ‖ request id (16)
//! 0x02 ‖ group (4) ‖ sequence (8)                          outbox rows
//! 0x03 ‖ kind (1) ‖ ring position (8) ‖ rest of key (8) ‖ … sites, by position too
//!        kind 0x01 site record, 0x02 stock ‖ product, 0x03 stock journal,
//!        0x04 sale ‖ sold at (8) ‖ request id (16) ‖ line (1; not for the first),
//!        0x05 flagged sale ‖ sold at (8) ‖ request id (16) ‖ tag (4; if it has one) ‖ line (1; not for the first),
//!        0x06 sessions,
//!        0x08 what was counted of a sale ‖ request id (16) ‖ line (1),
//!        0x09 totals of a stock at the start of a day ‖ product ‖ 0x00 ‖ days since 1970 (4),
//!        0x0a totals of a stock when its present program took over ‖ product
//! 0x03 ‖ 0x07 ‖ public key (32)                            revoked keys of devices, by their first 8 bytes
//! 0x04 ‖ ring position (8) ‖ 0x01 ‖ rest of key (8) ‖ epoch of the pepper (2) ‖ program id ‖ 0x00 ‖ request id (16)
//!                                                         slips that await an operator's confirmation
//! 0x05 ‖ ring position (8) ‖ kind (1) ‖ …                 the audit log
//!        kind 0x01 last entry, 0x02 entry ‖ number (8), 0x03 guards of imports,
//!        0x04 import ‖ program id ‖ 0x00 ‖ complement of its number (4), so that the newest comes first,
//!        0x05 work of the help desk ‖ days since 1970 (4) ‖ operator, 0x06 counted work ‖ days since 1970 (4) ‖ fingerprint (8),
//!        0x07 calls of a portal ‖ days since 1970 (4) ‖ name; only these rows have another position than that of the log
//! 0x06 ‖ ring position (8) ‖ 0x01 ‖ rest of key (8) ‖ epoch of the pepper (2) ‖ program id
//!                                                         notes of records that are set aside
//! ```
//! The keys of the log family are in [`raft`].

pub mod raft;

use std::ops::RangeInclusive;

use quorate_proto::{
    audit,
    counts::DayKey,
    ids::{
        CitizenKey, PepperEpoch, ProductId, ProgramId, RequestId, RingPosition, RuleId, ShardId,
        SiteCode, SiteKey, SiteType,
    },
    ring::RingRange,
    set_aside::RecordName,
    site::Region,
    stock::SiteSale,
    time::LocalDay,
};

const FACTS: u8 = 0x00;
const DATA: u8 = 0x01;
const OUTBOX: u8 = 0x02;
const SITES: u8 = 0x03;
const UNCONFIRMED: u8 = 0x04;
const AUDIT: u8 = 0x05;
const SET_ASIDE: u8 = 0x06;

const FACT_APPLIED: u8 = 0x01;
const FACT_SHARD: u8 = 0x02;
const FACT_PROGRAM: u8 = 0x03;
const FACT_VIEW: u8 = 0x04;
const FACT_DAY_COUNTS: u8 = 0x05;
const FACT_SHADOW_COUNTS: u8 = 0x06;
const FACT_RETIRED: u8 = 0x07;
const FACT_WATERMARK: u8 = 0x08;
const FACT_LAST_SPLIT: u8 = 0x09;
const FACT_EARLIER_PROGRAM: u8 = 0x0a;
const FACT_FEED_SWITCH: u8 = 0x0b;
const FACT_FEED_BOUNDS: u8 = 0x0c;
const FACT_FEED_ROW: u8 = 0x0d;
const FACT_BOOK_NOTES: u8 = 0x0e;

/// Separates two texts in a key; neither contains it.
const SEPARATOR: u8 = 0x00;

const DATA_CITIZEN: u8 = 0x01;
const DATA_OLDER_SALE: u8 = 0x02;
const DATA_UNSOLD_REQUEST: u8 = 0x03;

const SITE_RECORD: u8 = 0x01;
const SITE_STOCK: u8 = 0x02;
const SITE_JOURNAL: u8 = 0x03;
const SITE_SALE: u8 = 0x04;
const SITE_OVER_QUOTA: u8 = 0x05;
const SITE_SESSIONS: u8 = 0x06;
const SITE_REVOKED_KEY: u8 = 0x07;
const SITE_COUNTED: u8 = 0x08;
const SITE_DAY_TOTALS: u8 = 0x09;
const SITE_SHARES: u8 = 0x0a;

const AUDIT_LAST: u8 = 0x01;
const AUDIT_ENTRY: u8 = 0x02;
const AUDIT_GUARDS: u8 = 0x03;
const AUDIT_IMPORT: u8 = 0x04;
const AUDIT_DESK_DAY: u8 = 0x05;
const AUDIT_DESK_WORK: u8 = 0x06;
const AUDIT_PORTAL_DAY: u8 = 0x07;

/// Kinds of site keys.
const SITE_KINDS: RangeInclusive<u8> = SITE_RECORD..=SITE_SHARES;

/// Bytes of the key of a revoked public key: family, kind and public key.
const REVOKED_KEY: usize = 2 + 32;

/// Bytes of a fact's key before the part that names it within its kind.
const FACT_SUFFIX_AT: usize = 1 + 4 + 1;

/// Bytes of a data key before its kind.
const DATA_KIND_AT: usize = 1 + 8;

/// Bytes of a data key before the epoch of the pepper: family, position, kind and the rest of the citizen's key.
const DATA_EPOCH_AT: usize = DATA_KIND_AT + 1 + 8;

/// Bytes of a data key before the program id.
const DATA_PROGRAM_AT: usize = DATA_EPOCH_AT + 2;

/// Bytes of an older sale's key after the program id: separator and request id.
const OLDER_SALE_SUFFIX: usize = 1 + 16;

/// Bytes of a site key before the part that differs by kind: family, kind and site.
const SITE_PREFIX: usize = 2 + 16;

/// Bytes of the key of a sale in its site's list: prefix, time, request id.
const SITE_SALE_KEY: usize = SITE_PREFIX + 8 + 16;
/// The same for a line after the first.
const SITE_LINE_KEY: usize = SITE_SALE_KEY + 1;
/// The same with the tag of a flagged slip.
const SITE_TAGGED_KEY: usize = SITE_LINE_KEY + 4;
/// Bytes of the key of what a site has counted of a line: prefix, request id, line.
const SITE_COUNTED_KEY: usize = SITE_PREFIX + 16 + 1;

/// The last log entry that is applied to the state of this group.
#[must_use]
pub fn applied(shard: ShardId) -> Vec<u8> {
    fact(shard, FACT_APPLIED, &[])
}

/// The log entry that last split this shard, or that has frozen it for a merge.
#[must_use]
pub fn last_split(shard: ShardId) -> Vec<u8> {
    fact(shard, FACT_LAST_SPLIT, &[])
}

/// The `[first, end)` range of the facts of all shards with a higher id.
#[must_use]
pub fn facts_after(shard: ShardId) -> (Vec<u8>, Vec<u8>) {
    (
        prefix_range(group_key(FACTS, shard, &[])).1,
        vec![FACTS + 1],
    )
}

/// Facts that a shard stores about itself.
#[must_use]
pub fn facts(shard: ShardId) -> Vec<u8> {
    fact(shard, FACT_SHARD, &[])
}

/// A program as this shard applies it.
#[must_use]
pub fn program(shard: ShardId, program: &ProgramId) -> Vec<u8> {
    fact(shard, FACT_PROGRAM, program.as_bytes())
}

/// Range of all programs of a shard.
#[must_use]
pub fn programs(shard: ShardId) -> (Vec<u8>, Vec<u8>) {
    prefix_range(fact(shard, FACT_PROGRAM, &[]))
}

/// The version of a program that this shard replaced at this instant, Unix milliseconds.
#[must_use]
pub fn earlier_program(shard: ShardId, program: &ProgramId, replaced_ms: i64) -> Vec<u8> {
    let time = u64::try_from(replaced_ms).unwrap_or(0).to_be_bytes();
    fact(
        shard,
        FACT_EARLIER_PROGRAM,
        &two_texts(program.as_bytes(), &time),
    )
}

/// Range of the earlier versions of all programs of a shard.
#[must_use]
pub fn earlier_programs(shard: ShardId) -> (Vec<u8>, Vec<u8>) {
    prefix_range(fact(shard, FACT_EARLIER_PROGRAM, &[]))
}

/// The cluster view, a fact of the system shard.
#[must_use]
pub fn cluster_view() -> Vec<u8> {
    fact(ShardId::SYSTEM, FACT_VIEW, &[])
}

/// Sales and denials of one day, site type and region.
#[must_use]
pub fn day_counts(shard: ShardId, program: &ProgramId, day: &DayKey) -> Vec<u8> {
    let mut key = day_prefix(shard, program, day.date);
    key.push(day.site_type.get());
    key.extend_from_slice(day.region.as_str().as_bytes());
    key
}

/// Range of the day counts of a program between two local dates, as yyyymmdd, both inclusive.
#[must_use]
pub fn day_counts_between(
    shard: ShardId,
    program: &ProgramId,
    first_date: u32,
    last_date: u32,
) -> (Vec<u8>, Vec<u8>) {
    (
        day_prefix(shard, program, first_date),
        day_prefix(shard, program, last_date.saturating_add(1)),
    )
}

/// The day of a key that [`day_counts`] made for this program.
#[must_use]
pub fn day_of(key: &[u8], program: &ProgramId) -> Option<DayKey> {
    let rest = key.get(FACT_SUFFIX_AT + program.as_bytes().len() + 1..)?;
    let (date, rest) = rest.split_first_chunk::<4>()?;
    let (site_type, region) = rest.split_first()?;
    Some(DayKey {
        date: u32::from_be_bytes(*date),
        site_type: SiteType::try_from(u32::from(*site_type)).ok()?,
        region: Region::new(std::str::from_utf8(region).ok()?)?,
    })
}

/// What one shadow rule would have decided.
#[must_use]
pub fn shadow_counts(shard: ShardId, program: &ProgramId, rule: &RuleId) -> Vec<u8> {
    let suffix = two_texts(program.as_bytes(), rule.as_bytes());
    fact(shard, FACT_SHADOW_COUNTS, &suffix)
}

/// Range of the shadow counts of a program.
#[must_use]
pub fn shadow_counts_of(shard: ShardId, program: &ProgramId) -> (Vec<u8>, Vec<u8>) {
    let suffix = two_texts(program.as_bytes(), b"");
    prefix_range(fact(shard, FACT_SHADOW_COUNTS, &suffix))
}

/// The rule of a key that [`shadow_counts`] made for this program.
#[must_use]
pub fn rule_of_shadow(key: &[u8], program: &ProgramId) -> Option<RuleId> {
    let rule = key.get(FACT_SUFFIX_AT + program.as_bytes().len() + 1..)?;
    RuleId::parse(std::str::from_utf8(rule).ok()?).ok()
}

/// Units of a site and product whose sales were dropped from this shard's citizen records.
#[must_use]
pub fn retired_units(shard: ShardId, site: &SiteCode, product: &ProductId) -> Vec<u8> {
    let suffix = two_texts(site.as_bytes(), product.as_bytes());
    fact(shard, FACT_RETIRED, &suffix)
}

/// The site and product of a key that [`retired_units`] made.
#[must_use]
pub fn site_of_retired(key: &[u8]) -> Option<(SiteCode, ProductId)> {
    let text = std::str::from_utf8(key.get(FACT_SUFFIX_AT..)?).ok()?;
    let (site, product) = text.split_once(char::from(SEPARATOR))?;
    Some((SiteCode::parse(site).ok()?, ProductId::parse(product).ok()?))
}

/// The `[first, end)` range of all that a shard has counted: by day, for shadow rules, and as retired units.
pub(crate) fn counts(shard: ShardId) -> (Vec<u8>, Vec<u8>) {
    let end = prefix_range(fact(shard, FACT_RETIRED, &[])).1;
    (fact(shard, FACT_DAY_COUNTS, &[]), end)
}

/// The program of a key that [`day_counts`] or [`shadow_counts`] made.
pub(crate) fn program_of_counts(key: &[u8]) -> Option<ProgramId> {
    let text = key
        .get(FACT_SUFFIX_AT..)?
        .split(|it| *it == SEPARATOR)
        .next()?;
    ProgramId::parse(std::str::from_utf8(text).ok()?).ok()
}

/// Whether a shard writes its feed.
#[must_use]
pub fn feed_switch(shard: ShardId) -> Vec<u8> {
    fact(shard, FACT_FEED_SWITCH, &[])
}

/// The range that has only that row.
pub(crate) fn feed_switches(shard: ShardId) -> (Vec<u8>, Vec<u8>) {
    prefix_range(feed_switch(shard))
}

/// Which positions a shard's feed has.
#[must_use]
pub fn feed_bounds(shard: ShardId) -> Vec<u8> {
    fact(shard, FACT_FEED_BOUNDS, &[])
}

/// The row of a shard's feed whose last event has this position.
#[must_use]
pub fn feed_row(shard: ShardId, position: u64) -> Vec<u8> {
    fact(shard, FACT_FEED_ROW, &position.to_be_bytes())
}

/// The `[first, end)` range of the rows of a shard's feed that end after this position.
pub(crate) fn feed_rows_after(shard: ShardId, position: u64) -> (Vec<u8>, Vec<u8>) {
    let end = prefix_range(fact(shard, FACT_FEED_ROW, &[])).1;
    (feed_row(shard, position.saturating_add(1)), end)
}

/// The position in a key that [`feed_row`] made.
pub(crate) fn position_in_feed(key: &[u8]) -> Option<u64> {
    let position = key.get(FACT_SUFFIX_AT..)?.try_into().ok()?;
    Some(u64::from_be_bytes(position))
}

/// What concerns the books of all sites of a shard.
#[must_use]
pub fn book_notes(shard: ShardId) -> Vec<u8> {
    fact(shard, FACT_BOOK_NOTES, &[])
}

/// The range that has only that row.
pub(crate) fn all_book_notes(shard: ShardId) -> (Vec<u8>, Vec<u8>) {
    prefix_range(book_notes(shard))
}

/// One citizen in one program.
#[must_use]
pub fn citizen(citizen: &CitizenKey, program: &ProgramId) -> Vec<u8> {
    let position = citizen.position().get().to_be_bytes();
    let rest = citizen.rest();
    let epoch = citizen.epoch().get().to_be_bytes();
    let program = program.as_bytes();
    [
        &[DATA][..],
        &position,
        &[DATA_CITIZEN],
        &rest,
        &epoch,
        program,
    ]
    .concat()
}

/// The holder in the key of a record, or of one of its rows.
pub(crate) fn citizen_of(key: &[u8]) -> Option<CitizenKey> {
    let position = position_of(key)?.get().to_be_bytes();
    let rest: &[u8; 8] = key.get(DATA_KIND_AT + 1..)?.first_chunk()?;
    let hash = [position, *rest].concat().try_into().ok()?;
    Some(CitizenKey::new(hash).in_epoch(epoch_of_citizen_key(key)?))
}

/// One sale that the citizen record at `record_key` has no room for.
#[must_use]
pub fn older_sale(record_key: &[u8], request: RequestId) -> Vec<u8> {
    with_request(older_sales(record_key).0, request)
}

/// The `[first, end)` range of the sales that the citizen record at `record_key` has no room for.
#[must_use]
pub fn older_sales(record_key: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let mut prefix = two_texts(record_key, b"");
    prefix[DATA_KIND_AT] = DATA_OLDER_SALE;
    prefix_range(prefix)
}

/// The denial and the early voids of one request that the citizen record at `record_key` has no room for.
#[must_use]
pub fn unsold_request(record_key: &[u8], request: RequestId) -> Vec<u8> {
    with_request(unsold_requests(record_key).0, request)
}

/// The `[first, end)` range of those rows.
#[must_use]
pub fn unsold_requests(record_key: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let mut prefix = two_texts(record_key, b"");
    prefix[DATA_KIND_AT] = DATA_UNSOLD_REQUEST;
    prefix_range(prefix)
}

/// The request id of a key that [`older_sale`] or [`unsold_request`] made.
#[must_use]
pub fn request_of_own_row(key: &[u8]) -> Option<RequestId> {
    RequestId::from_bytes(*key.last_chunk().filter(|_| is_own_row(key))?).ok()
}

/// The key of the citizen record, from a key that [`older_sale`] or [`unsold_request`] made.
pub(crate) fn record_of_own_row(key: &[u8]) -> Option<Vec<u8>> {
    is_own_row(key).then(|| {
        let mut record_key = key[..key.len() - OLDER_SALE_SUFFIX].to_vec();
        record_key[DATA_KIND_AT] = DATA_CITIZEN;
        record_key
    })
}

fn is_own_row(key: &[u8]) -> bool {
    matches!(
        StateKind::of(key),
        Some(StateKind::OlderSale | StateKind::UnsoldRequest)
    )
}

/// The note that the citizen record at `record_key` is set aside.
#[must_use]
pub fn set_aside(record_key: &[u8]) -> Vec<u8> {
    [&[SET_ASIDE], &record_key[1..]].concat()
}

/// The `[first, end)` range of those notes on this part of the ring.
#[must_use]
pub fn set_aside_in(range: RingRange) -> (Vec<u8>, Vec<u8>) {
    position_range(&[SET_ASIDE], range)
}

/// The holder and the program of a key that [`citizen`] made.
pub(crate) fn name_of_record(key: &[u8]) -> Option<RecordName> {
    let program = program_of_citizen_key(key)?;
    Some(RecordName::new(citizen_of(key)?, program))
}

/// One slip of the citizen with this record that awaits confirmation.
#[must_use]
pub fn unconfirmed_slip(record_key: &[u8], request: RequestId) -> Vec<u8> {
    with_request(unconfirmed_slips(record_key).0, request)
}

/// The `[first, end)` range of the slips of the citizen with this record that await confirmation.
#[must_use]
pub fn unconfirmed_slips(record_key: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let mut prefix = two_texts(record_key, b"");
    prefix[0] = UNCONFIRMED;
    prefix_range(prefix)
}

/// The `[first, end)` range of the slips on this part of the ring that await confirmation.
#[must_use]
pub fn unconfirmed_in(range: RingRange) -> (Vec<u8>, Vec<u8>) {
    position_range(&[UNCONFIRMED], range)
}

/// The last entry of the audit log.
#[must_use]
pub fn last_audit_entry() -> Vec<u8> {
    audit_key(AUDIT_LAST, &[])
}

/// One entry of the audit log.
#[must_use]
pub fn audit_entry(number: u64) -> Vec<u8> {
    audit_key(AUDIT_ENTRY, &number.to_be_bytes())
}

/// The `[first, end)` range of the audit log after this entry.
#[must_use]
pub fn audit_entries_after(number: u64) -> (Vec<u8>, Vec<u8>) {
    let end = prefix_range(audit_key(AUDIT_ENTRY, &[])).1;
    (audit_entry(number.saturating_add(1)), end)
}

/// What the cluster demands of imports.
#[must_use]
pub fn import_guards() -> Vec<u8> {
    audit_key(AUDIT_GUARDS, &[])
}

/// One import into a register.
#[must_use]
pub fn import(program: &ProgramId, number: u32) -> Vec<u8> {
    let suffix = two_texts(program.as_bytes(), &(!number).to_be_bytes());
    audit_key(AUDIT_IMPORT, &suffix)
}

/// The `[first, end)` range of the imports into a register up to this number, newest first.
#[must_use]
pub fn imports_through(program: &ProgramId, number: u32) -> (Vec<u8>, Vec<u8>) {
    (import(program, number), import(program, 0))
}

/// What an operator has done at the help desk on a day. Without a name, it precedes all rows of that day.
pub(crate) fn desk_day(day: LocalDay, operator: &str) -> Vec<u8> {
    audit_key(
        AUDIT_DESK_DAY,
        &[&day_bytes(day), operator.as_bytes()].concat(),
    )
}

/// The note that one piece of work was counted on a day.
pub(crate) fn desk_work(day: LocalDay, fingerprint: u64) -> Vec<u8> {
    audit_key(
        AUDIT_DESK_WORK,
        &[&day_bytes(day)[..], &fingerprint.to_be_bytes()].concat(),
    )
}

/// What a portal has done on a day, in the shard whose range began at this position. Without a name, it precedes all rows of that day.
pub(crate) fn portal_day(position: RingPosition, day: LocalDay, portal: &str) -> Vec<u8> {
    let (position, kind) = (position.get().to_be_bytes(), [AUDIT_PORTAL_DAY]);
    [
        &[AUDIT][..],
        &position,
        &kind,
        &day_bytes(day),
        portal.as_bytes(),
    ]
    .concat()
}

/// A `[first, end)` range with all such rows on this part of the ring.
pub(crate) fn portal_days_in(range: RingRange) -> (Vec<u8>, Vec<u8>) {
    let (mut first, end) = position_range(&[AUDIT], range);
    first.push(AUDIT_PORTAL_DAY);
    (first, end)
}

/// No ledger has a day before 1970.
fn day_bytes(day: LocalDay) -> [u8; 4] {
    u32::try_from(day.number()).unwrap_or(0).to_be_bytes()
}

fn audit_key(kind: u8, suffix: &[u8]) -> Vec<u8> {
    let position = audit::POSITION.get().to_be_bytes();
    [&[AUDIT][..], &position, &[kind], suffix].concat()
}

/// Up to which row the outbox of another shard has been applied by this one.
#[must_use]
pub fn watermark(shard: ShardId, source: ShardId) -> Vec<u8> {
    fact(shard, FACT_WATERMARK, &source.get().to_be_bytes())
}

/// Range of all watermarks of a shard.
#[must_use]
pub fn watermarks(shard: ShardId) -> (Vec<u8>, Vec<u8>) {
    prefix_range(fact(shard, FACT_WATERMARK, &[]))
}

/// The shard whose outbox a watermark key is about.
#[must_use]
pub fn source_of_watermark(key: &[u8]) -> Option<ShardId> {
    if StateKind::of(key) != Some(StateKind::Watermark) {
        return None;
    }
    let source = key.get(6..)?.try_into().ok()?;
    Some(ShardId(u32::from_be_bytes(source)))
}

/// One outbox row. Sequence numbers of a shard start at 1.
#[must_use]
pub fn outbox(shard: ShardId, sequence: u64) -> Vec<u8> {
    group_key(OUTBOX, shard, &sequence.to_be_bytes())
}

/// Range of all outbox rows of a shard.
#[must_use]
pub fn outbox_rows(shard: ShardId) -> (Vec<u8>, Vec<u8>) {
    prefix_range(group_key(OUTBOX, shard, &[]))
}

/// The sequence number of an outbox key of this shard.
#[must_use]
pub fn outbox_sequence(key: &[u8]) -> Option<u64> {
    if StateKind::of(key) != Some(StateKind::Outbox) {
        return None;
    }
    key.last_chunk().copied().map(u64::from_be_bytes)
}

/// One site.
#[must_use]
pub fn site_at(site: &SiteKey) -> Vec<u8> {
    site_key(SITE_RECORD, site, &[])
}

/// One product at one site.
#[must_use]
pub fn stock(site: &SiteKey, product: &ProductId) -> Vec<u8> {
    site_key(SITE_STOCK, site, product.as_bytes())
}

/// The `[first, end)` range of every product at one site.
#[must_use]
pub fn stocks(site: &SiteKey) -> (Vec<u8>, Vec<u8>) {
    prefix_range(site_key(SITE_STOCK, site, &[]))
}

/// The totals of one product at one site when its present program took over.
pub(crate) fn shares(site: &SiteKey, product: &ProductId) -> Vec<u8> {
    site_key(SITE_SHARES, site, product.as_bytes())
}

/// The totals of one product at one site at the start of a day.
#[must_use]
pub fn day_totals(site: &SiteKey, product: &ProductId, day: LocalDay) -> Vec<u8> {
    site_key(
        SITE_DAY_TOTALS,
        site,
        &two_texts(product.as_bytes(), &day_bytes(day)),
    )
}

/// The `[first, end)` range of those totals from this day on.
pub(crate) fn day_totals_from(
    site: &SiteKey,
    product: &ProductId,
    day: LocalDay,
) -> (Vec<u8>, Vec<u8>) {
    (
        day_totals(site, product, day),
        all_day_totals(site, product).1,
    )
}

/// The `[first, end)` range of those totals before this day.
pub(crate) fn day_totals_before(
    site: &SiteKey,
    product: &ProductId,
    day: LocalDay,
) -> (Vec<u8>, Vec<u8>) {
    (
        all_day_totals(site, product).0,
        day_totals(site, product, day),
    )
}

fn all_day_totals(site: &SiteKey, product: &ProductId) -> (Vec<u8>, Vec<u8>) {
    let suffix = two_texts(product.as_bytes(), b"");
    prefix_range(site_key(SITE_DAY_TOTALS, site, &suffix))
}

/// The day of a key that [`day_totals`] made.
#[must_use]
pub fn day_of_totals(key: &[u8]) -> Option<LocalDay> {
    let is_totals = StateKind::of(key) == Some(StateKind::DayTotals);
    LocalDay::new(i32::from_be_bytes(*key.last_chunk().filter(|_| is_totals)?))
}

/// Changes that one site made to its stock.
#[must_use]
pub fn journal(site: &SiteKey) -> Vec<u8> {
    site_key(SITE_JOURNAL, site, &[])
}

/// Terminals that are logged in at one site.
#[must_use]
pub fn sessions(site: &SiteKey) -> Vec<u8> {
    site_key(SITE_SESSIONS, site, &[])
}

/// A revoked key of a device. Its first 8 bytes are its ring position.
#[must_use]
pub fn revoked_key(public_key: &[u8; 32]) -> Vec<u8> {
    [&[SITES, SITE_REVOKED_KEY][..], public_key].concat()
}

/// One sale in its site's list.
#[must_use]
pub fn site_sale(site: &SiteKey, sold_at_ms: i64, request: RequestId) -> Vec<u8> {
    with_request(sale_prefix(SITE_SALE, site, sold_at_ms), request)
}

/// One line of a sale in its site's list; `None`: the first.
#[must_use]
pub fn site_line(site: &SiteKey, sold_at_ms: i64, request: RequestId, line: Option<u8>) -> Vec<u8> {
    let mut key = site_sale(site, sold_at_ms, request);
    key.extend(line);
    key
}

/// The `[first, end)` range of a site's sales made at `from_ms` or later and before `to_ms`.
#[must_use]
pub fn site_sales(site: &SiteKey, from_ms: i64, to_ms: i64) -> (Vec<u8>, Vec<u8>) {
    (
        sale_prefix(SITE_SALE, site, from_ms),
        sale_prefix(SITE_SALE, site, to_ms),
    )
}

/// One line of a sale that is beyond the ration or irregular, in its site's list of those; `None`: the first.
#[must_use]
pub fn over_quota(
    site: &SiteKey,
    sold_at_ms: i64,
    request: RequestId,
    line: Option<u8>,
) -> Vec<u8> {
    let mut key = with_request(sale_prefix(SITE_OVER_QUOTA, site, sold_at_ms), request);
    key.extend(line);
    key
}

/// The `[first, end)` range of all flagged lines with this time and request id.
pub(crate) fn flagged_lines(
    site: &SiteKey,
    sold_at_ms: i64,
    request: RequestId,
) -> (Vec<u8>, Vec<u8>) {
    prefix_range(over_quota(site, sold_at_ms, request, None))
}

/// As [`over_quota`], with the tag of the line.
pub(crate) fn flagged_line(
    site: &SiteKey,
    sold_at_ms: i64,
    request: RequestId,
    line: &SiteSale,
) -> Vec<u8> {
    let mut key = over_quota(site, sold_at_ms, request, None);
    key.extend(
        line.flag
            .and_then(|it| it.tag)
            .into_iter()
            .flat_map(u32::to_be_bytes),
    );
    key.extend(line.line);
    key
}

/// What a site has counted of one line of a sale; `None`: the first.
#[must_use]
pub fn counted_line(site: &SiteKey, request: RequestId, line: Option<u8>) -> Vec<u8> {
    let mut key = site_key(SITE_COUNTED, site, request.as_bytes());
    key.push(line.unwrap_or(0));
    key
}

/// The `[first, end)` range of what one site has counted.
pub(crate) fn counted_lines(site: &SiteKey) -> (Vec<u8>, Vec<u8>) {
    prefix_range(site_key(SITE_COUNTED, site, &[]))
}

/// The same for the sites on this part of the ring.
pub(crate) fn counted_lines_in(range: RingRange) -> (Vec<u8>, Vec<u8>) {
    position_range(&[SITES, SITE_COUNTED], range)
}

/// The request id of a key that [`counted_line`] made.
pub(crate) fn request_of_counted(key: &[u8]) -> Option<RequestId> {
    RequestId::from_bytes(*key.get(SITE_PREFIX..)?.first_chunk()?).ok()
}

/// The `[first, end)` range of a site's paper sales beyond the ration made before `to_ms`.
#[must_use]
pub fn over_quotas(site: &SiteKey, to_ms: i64) -> (Vec<u8>, Vec<u8>) {
    (
        site_key(SITE_OVER_QUOTA, site, &[]),
        sale_prefix(SITE_OVER_QUOTA, site, to_ms),
    )
}

/// The `[first, end)` range of the site records on this part of the ring.
#[must_use]
pub fn sites_in(range: RingRange) -> (Vec<u8>, Vec<u8>) {
    position_range(&[SITES, SITE_RECORD], range)
}

/// The `[first, end)` range of the stock of the sites on this part of the ring.
#[must_use]
pub fn stocks_in(range: RingRange) -> (Vec<u8>, Vec<u8>) {
    position_range(&[SITES, SITE_STOCK], range)
}

/// The `[first, end)` ranges of the rows on this part of the ring that are erased by age, in key order: citizens, the changes
/// and the lists of sales of sites, what they have counted, unconfirmed slips.
pub(crate) fn erased_by_age(range: RingRange) -> [(Vec<u8>, Vec<u8>); 6] {
    [
        data_range(range),
        position_range(&[SITES, SITE_JOURNAL], range),
        position_range(&[SITES, SITE_SALE], range),
        over_quota_in(range),
        counted_lines_in(range),
        unconfirmed_in(range),
    ]
}

/// The `[first, end)` range of the paper sales beyond the ration on this part of the ring.
#[must_use]
pub fn over_quota_in(range: RingRange) -> (Vec<u8>, Vec<u8>) {
    position_range(&[SITES, SITE_OVER_QUOTA], range)
}

/// The `[first, end)` range of the site records and the stock of every shard: what the public sees of sites.
#[must_use]
pub fn shown() -> (Vec<u8>, Vec<u8>) {
    (vec![SITES, SITE_RECORD], vec![SITES, SITE_STOCK + 1])
}

/// The site of a site key.
#[must_use]
pub fn site_of(key: &[u8]) -> Option<SiteKey> {
    if key.first() != Some(&SITES) || key.get(1) == Some(&SITE_REVOKED_KEY) {
        return None;
    }
    let bytes = key.get(2..SITE_PREFIX)?;
    <[u8; 16]>::try_from(bytes).ok().map(SiteKey::new)
}

/// The product of a stock key.
#[must_use]
pub fn product_of(key: &[u8]) -> Option<ProductId> {
    if StateKind::of(key) != Some(StateKind::Stock) {
        return None;
    }
    let text = std::str::from_utf8(&key[SITE_PREFIX..]).ok()?;
    ProductId::parse(text).ok()
}

/// When the sale of this key was made, and its request id.
#[must_use]
pub fn sale_of(key: &[u8]) -> Option<(i64, RequestId)> {
    let kind = StateKind::of(key);
    if !matches!(kind, Some(StateKind::SiteSale | StateKind::OverQuotaSale)) {
        return None;
    }
    let (time, request) = key[SITE_PREFIX..SITE_SALE_KEY].split_first_chunk::<8>()?;
    let sold_at_ms = i64::try_from(u64::from_be_bytes(*time)).ok()?;
    Some((sold_at_ms, RequestId::try_from(request).ok()?))
}

/// The `[first, end)` key ranges that a shard owns, in key order: facts, data, outbox, sites, unconfirmed slips,
/// audit log, notes of records that are set aside. One that comes from a merge owns more: see [`ranges_with`].
#[must_use]
pub fn ranges(shard: ShardId, range: Option<RingRange>) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut ranges = vec![prefix_range(group_key(FACTS, shard, &[]))];
    ranges.extend(range.map(data_range));
    ranges.push(outbox_rows(shard));
    if let Some(range) = range {
        ranges.extend(SITE_KINDS.map(|kind| position_range(&[SITES, kind], range)));
        ranges.push(unconfirmed_in(range));
        ranges.push(position_range(&[AUDIT], range));
        ranges.push(set_aside_in(range));
    }
    ranges
}

/// The same, with the facts and the outboxes of these merged shards.
#[must_use]
pub fn ranges_with(
    shard: ShardId,
    range: Option<RingRange>,
    predecessors: impl IntoIterator<Item = ShardId>,
) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut all = ranges(shard, range);
    all.extend(predecessors.into_iter().flat_map(|it| ranges(it, None)));
    all.sort_unstable();
    all
}

/// The shard of a row that outlasts its merge: a count, a part of its feed, or a row of its outbox. `None` for any other row.
#[must_use]
pub fn shard_of_inheritable(key: &[u8]) -> Option<ShardId> {
    use StateKind as Kind;
    let is_inheritable = matches!(
        Kind::of(key)?,
        Kind::DayCounts
            | Kind::ShadowCounts
            | Kind::Retired
            | Kind::FeedBounds
            | Kind::FeedRow
            | Kind::Outbox
    );
    let shard = ShardId(u32::from_be_bytes(*key.get(1..)?.first_chunk()?));
    (is_inheritable && !shard.is_system()).then_some(shard)
}

/// The `[first, end)` key range of the citizens on this part of the ring.
#[must_use]
pub fn data_range(range: RingRange) -> (Vec<u8>, Vec<u8>) {
    position_range(&[DATA], range)
}

/// The ring position of a row that is stored by position; `None`: the row belongs to a group.
#[must_use]
pub fn position_of(key: &[u8]) -> Option<RingPosition> {
    let at = match *key.first()? {
        DATA | UNCONFIRMED | AUDIT | SET_ASIDE => 1,
        SITES => 2,
        _ => return None,
    };
    let position = key.get(at..)?.first_chunk()?;
    Some(RingPosition(u64::from_be_bytes(*position)))
}

/// The shard of a fact; `None`: the key is of another kind.
#[must_use]
pub fn shard_of_fact(key: &[u8]) -> Option<ShardId> {
    let (&FACTS, rest) = key.split_first()? else {
        return None;
    };
    Some(ShardId(u32::from_be_bytes(*rest.first_chunk()?)))
}

/// The key of the same fact of another shard; `None`: the key is of another kind.
#[must_use]
pub fn fact_of(shard: ShardId, key: &[u8]) -> Option<Vec<u8>> {
    shard_of_fact(key)?;
    Some(group_key(FACTS, shard, &key[5..]))
}

/// The kind of value at a state key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StateKind {
    /// The applied point of a group.
    Applied,
    /// The log entry that last split a shard, or that has frozen it.
    LastSplit,
    /// The facts of a shard.
    Facts,
    /// A program.
    Program,
    /// The cluster view.
    ClusterView,
    /// Up to which row another shard's outbox was applied.
    Watermark,
    /// Sales and denials of a day.
    DayCounts,
    /// What a shadow rule would have decided.
    ShadowCounts,
    /// Units whose sales were dropped from citizen records.
    Retired,
    /// A citizen record.
    Citizen,
    /// A sale that a citizen record has no room for.
    OlderSale,
    /// A site record.
    Site,
    /// One product at one site.
    Stock,
    /// Changes that a site made to its stock.
    StockJournal,
    /// A sale in its site's list.
    SiteSale,
    /// A line of a sale that is beyond the ration or irregular, in its site's list.
    OverQuotaSale,
    /// Terminals that are logged in at a site.
    Sessions,
    /// A revoked key of a device.
    RevokedKey,
    /// An outbox row.
    Outbox,
    /// A slip that awaits confirmation.
    UnconfirmedSlip,
    /// An entry of the audit log, or a copy of the last one.
    AuditEntry,
    /// A version of a program that was replaced.
    EarlierProgram,
    /// The denial and the early voids of a request that a citizen record has no room for.
    UnsoldRequest,
    /// What a site has counted of one line of a sale.
    CountedLine,
    /// The note that a citizen record is set aside.
    SetAside,
    /// What the cluster demands of imports.
    ImportGuards,
    /// An import into a register.
    Import,
    /// The totals of a stock at the start of a day.
    DayTotals,
    /// Whether a shard writes its feed.
    FeedSwitch,
    /// Which positions a shard's feed has.
    FeedBounds,
    /// The events of one batch.
    FeedRow,
    /// What concerns the books of all sites of a shard.
    BookNotes,
    /// The totals of a stock when its present program took over.
    Shares,
    /// What an operator has done at the help desk on a day, or a portal.
    DeskDay,
    /// The note that one piece of that work was counted.
    DeskWork,
}

impl StateKind {
    /// The kind of this key; `None`: it is not a key of this layout.
    #[must_use]
    pub fn of(key: &[u8]) -> Option<Self> {
        match (*key.first()?, key.len()) {
            (FACTS, 6..) => match key[5] {
                FACT_APPLIED => Some(Self::Applied),
                FACT_LAST_SPLIT => Some(Self::LastSplit),
                FACT_SHARD => Some(Self::Facts),
                FACT_PROGRAM => Some(Self::Program),
                FACT_VIEW => Some(Self::ClusterView),
                FACT_WATERMARK => Some(Self::Watermark),
                FACT_DAY_COUNTS => Some(Self::DayCounts),
                FACT_SHADOW_COUNTS => Some(Self::ShadowCounts),
                FACT_RETIRED => Some(Self::Retired),
                FACT_EARLIER_PROGRAM => Some(Self::EarlierProgram),
                FACT_FEED_SWITCH => Some(Self::FeedSwitch),
                FACT_FEED_BOUNDS => Some(Self::FeedBounds),
                FACT_FEED_ROW => Some(Self::FeedRow),
                FACT_BOOK_NOTES => Some(Self::BookNotes),
                _ => None,
            },
            (DATA, DATA_PROGRAM_AT..) => match key[DATA_KIND_AT] {
                DATA_CITIZEN => Some(Self::Citizen),
                _ if key.len() < DATA_PROGRAM_AT + OLDER_SALE_SUFFIX => None,
                DATA_OLDER_SALE => Some(Self::OlderSale),
                DATA_UNSOLD_REQUEST => Some(Self::UnsoldRequest),
                _ => None,
            },
            (OUTBOX, 13) => Some(Self::Outbox),
            (SITES, 2..) => match (key[1], key.len()) {
                (SITE_RECORD, SITE_PREFIX) => Some(Self::Site),
                (SITE_STOCK, 19..) => Some(Self::Stock),
                (SITE_JOURNAL, SITE_PREFIX) => Some(Self::StockJournal),
                (SITE_SALE, SITE_SALE_KEY | SITE_LINE_KEY) => Some(Self::SiteSale),
                (SITE_OVER_QUOTA, SITE_SALE_KEY..=SITE_TAGGED_KEY) => Some(Self::OverQuotaSale),
                (SITE_COUNTED, SITE_COUNTED_KEY) => Some(Self::CountedLine),
                (SITE_DAY_TOTALS, 24..) => Some(Self::DayTotals),
                (SITE_SHARES, 19..) => Some(Self::Shares),
                (SITE_SESSIONS, SITE_PREFIX) => Some(Self::Sessions),
                (SITE_REVOKED_KEY, REVOKED_KEY) => Some(Self::RevokedKey),
                _ => None,
            },
            (UNCONFIRMED, 37..) => Some(Self::UnconfirmedSlip),
            (AUDIT, 10..) => match (key[9], key.len()) {
                (AUDIT_GUARDS, 10) => Some(Self::ImportGuards),
                (AUDIT_IMPORT, 16..) => Some(Self::Import),
                (AUDIT_DESK_DAY | AUDIT_PORTAL_DAY, 14..) => Some(Self::DeskDay),
                (AUDIT_DESK_WORK, 22) => Some(Self::DeskWork),
                (AUDIT_LAST, 10) | (AUDIT_ENTRY, 18) => Some(Self::AuditEntry),
                _ => None,
            },
            (SET_ASIDE, DATA_PROGRAM_AT..) => Some(Self::SetAside),
            _ => None,
        }
    }
}

/// The program of the key of a citizen record, or of a row for which it has no room.
pub(crate) fn program_of_citizen_key(key: &[u8]) -> Option<ProgramId> {
    let end = match StateKind::of(key)? {
        StateKind::Citizen => key.len(),
        StateKind::OlderSale | StateKind::UnsoldRequest => key.len() - OLDER_SALE_SUFFIX,
        _ => return None,
    };
    let text = std::str::from_utf8(&key[DATA_PROGRAM_AT..end]).ok()?;
    ProgramId::parse(text).ok()
}

/// The key of the same row about another citizen. A shorter key is returned as it is.
pub(crate) fn with_citizen(mut key: Vec<u8>, citizen: &CitizenKey) -> Vec<u8> {
    if key.len() >= DATA_PROGRAM_AT {
        key[1..DATA_KIND_AT].copy_from_slice(&citizen.position().get().to_be_bytes());
        key[DATA_KIND_AT + 1..DATA_EPOCH_AT].copy_from_slice(&citizen.rest());
        key[DATA_EPOCH_AT..DATA_PROGRAM_AT].copy_from_slice(&citizen.epoch().0.to_be_bytes());
    }
    key
}

/// The epoch of the pepper in the key of a citizen record, an older sale or an unconfirmed slip.
pub(crate) fn epoch_of_citizen_key(key: &[u8]) -> Option<PepperEpoch> {
    let epoch = key.get(DATA_EPOCH_AT..)?.first_chunk()?;
    Some(PepperEpoch(u16::from_be_bytes(*epoch)))
}

/// Describes the row. Citizens are never identified: only the first two bytes of the key are shown.
#[must_use]
pub fn describe(key: &[u8]) -> String {
    let group = || match key.get(1..5) {
        Some(&[a, b, c, d]) => u32::from_be_bytes([a, b, c, d]),
        _ => 0,
    };
    let of_shard = |what: &str| format!("{what} of shard {}", group());
    let at =
        |what: &str, index: usize| format!("{what} at {:02x}{:02x}…", key[index], key[index + 1]);
    match StateKind::of(key) {
        Some(StateKind::Applied) => of_shard("applied point"),
        Some(StateKind::LastSplit) => of_shard("last split"),
        Some(StateKind::Facts) => of_shard("row of facts"),
        Some(StateKind::Program) => {
            let id = String::from_utf8_lossy(&key[6..]);
            format!("program \"{id}\" of shard {}", group())
        }
        Some(StateKind::ClusterView) => "cluster view".to_owned(),
        Some(StateKind::DayCounts) => of_shard("counts of a day"),
        Some(StateKind::ShadowCounts) => of_shard("counts of a shadow rule"),
        Some(StateKind::Retired) => of_shard("retired units"),
        Some(StateKind::Citizen) => at("citizen record", 1),
        Some(StateKind::OlderSale) => at("older sale", 1),
        Some(StateKind::Watermark) => of_shard("watermark"),
        Some(StateKind::Site) => at("site record", 2),
        Some(StateKind::Stock | StateKind::Shares) => at("stock", 2),
        Some(StateKind::StockJournal) => at("list of stock changes", 2),
        Some(StateKind::SiteSale | StateKind::OverQuotaSale | StateKind::CountedLine) => {
            at("sale of the site", 2)
        }
        Some(StateKind::DayTotals) => at("totals of a day", 2),
        Some(StateKind::FeedSwitch | StateKind::FeedBounds | StateKind::FeedRow) => {
            of_shard("row of the feed")
        }
        Some(StateKind::Sessions) => at("sessions of the site", 2),
        Some(StateKind::RevokedKey) => at("revoked key", 2),
        Some(StateKind::Outbox) => of_shard("outbox row"),
        Some(StateKind::UnconfirmedSlip) => at("unconfirmed slip", 1),
        Some(StateKind::AuditEntry) => "entry of the audit log".to_owned(),
        Some(StateKind::BookNotes) => of_shard("notes on the books"),
        Some(StateKind::DeskDay | StateKind::DeskWork) => "work of the help desk".to_owned(),
        Some(StateKind::ImportGuards) => "guards of imports".to_owned(),
        Some(StateKind::Import) => "import into a register".to_owned(),
        Some(StateKind::EarlierProgram) => of_shard("earlier program"),
        Some(StateKind::UnsoldRequest) => at("older request", 1),
        Some(StateKind::SetAside) => at("note of the record", 1),
        None => format!("row of an unknown kind, {} bytes of key", key.len()),
    }
}

fn group_key(family: u8, shard: ShardId, rest: &[u8]) -> Vec<u8> {
    [&[family][..], &shard.get().to_be_bytes(), rest].concat()
}

fn fact(shard: ShardId, kind: u8, suffix: &[u8]) -> Vec<u8> {
    [&[FACTS][..], &shard.get().to_be_bytes(), &[kind], suffix].concat()
}

fn day_prefix(shard: ShardId, program: &ProgramId, date: u32) -> Vec<u8> {
    let suffix = two_texts(program.as_bytes(), &date.to_be_bytes());
    fact(shard, FACT_DAY_COUNTS, &suffix)
}

/// A text without the separator, the separator, and what follows.
fn two_texts(first: &[u8], second: &[u8]) -> Vec<u8> {
    [first, &[SEPARATOR], second].concat()
}

/// The `[first, end)` range of every key that starts with `prefix`. The first byte of a key is never 255.
fn prefix_range(prefix: Vec<u8>) -> (Vec<u8>, Vec<u8>) {
    let mut end = prefix.clone();
    while let Some(last) = end.pop() {
        if last < u8::MAX {
            end.push(last + 1);
            break;
        }
    }
    (prefix, end)
}

/// The `[first, end)` range of the keys with this prefix and a position on this part of the ring.
fn position_range(prefix: &[u8], range: RingRange) -> (Vec<u8>, Vec<u8>) {
    let at = |position: RingPosition| [prefix, &position.get().to_be_bytes()].concat();
    let (_, end) = prefix_range(at(range.last()));
    (at(range.first()), end)
}

fn with_request(mut prefix: Vec<u8>, request: RequestId) -> Vec<u8> {
    prefix.extend_from_slice(request.as_bytes());
    prefix
}

/// The prefix of sales made at this instant. Stored times are never negative; the start of a range may be, and counts
/// as 0.
fn sale_prefix(kind: u8, site: &SiteKey, at_ms: i64) -> Vec<u8> {
    site_key(kind, site, &u64::try_from(at_ms).unwrap_or(0).to_be_bytes())
}

fn site_key(kind: u8, site: &SiteKey, rest: &[u8]) -> Vec<u8> {
    [&[SITES, kind][..], &site.get(), rest].concat()
}

#[cfg(test)]
mod tests;
