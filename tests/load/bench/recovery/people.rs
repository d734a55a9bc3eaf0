//! Writes a backup with any number of people, from one with a single sale.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use anyhow::Context as _;
use quorate_backup_format::{Archive, Backup, ShardCopy};
use quorate_core::{
    codec,
    keys::{self, StateKind},
    ledger::{CitizenRecord, ShardFacts},
};
use quorate_harness::cluster::program_id;
use quorate_proto::{
    backup::StoredRow,
    counts::ShardTotals,
    ids::{CitizenKey, RequestId, SiteCode},
};

const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// Writes a copy of the newest backup of `source` in which each of `people` has bought one unit, at one of the `sites`.
pub(crate) async fn write(
    source: &Archive,
    target: &Archive,
    people: u64,
    sites: &[SiteCode],
) -> anyhow::Result<Backup> {
    let mut manifest = source.backup(None).await?.manifest;
    let mut shards = Vec::new();
    for copy in &manifest.shards {
        let mut rows = Vec::new();
        for file in 0..copy.files() {
            rows.extend(source.read_rows(copy, file).await?);
        }
        shards.push(rows);
    }
    let mut rows = shards.iter().flatten();
    let buyer = rows.find(|row| StateKind::of(&row.key) == Some(StateKind::Citizen));
    let buyer: CitizenRecord = codec::decode(&buyer.context("nobody has bought")?.value)?;
    let count = shards.len() as u64;
    for (number, (copy, rows)) in (0..).zip(manifest.shards.iter_mut().zip(shards)) {
        let own = people * (number + 1) / count - people * number / count;
        *copy = write_shard(target, copy, rows, own, &buyer, sites).await?;
    }
    Ok(target.complete(manifest).await?)
}

/// Writes the rows of a shard, with `people` in place of its citizens. A restore counts the stock from their records.
async fn write_shard(
    target: &Archive,
    copy: &ShardCopy,
    mut rows: Vec<StoredRow>,
    people: u64,
    buyer: &CitizenRecord,
    sites: &[SiteCode],
) -> anyhow::Result<ShardCopy> {
    rows.retain(|row| {
        let kind = StateKind::of(&row.key);
        !matches!(kind, Some(StateKind::Citizen | StateKind::Outbox))
    });
    let facts = rows
        .iter_mut()
        .find(|row| row.key == keys::facts(copy.shard));
    let facts = facts.context("the shard has no facts")?;
    facts.value = codec::encode(&ShardFacts {
        totals: ShardTotals {
            grants: people,
            units_granted: people,
            ..ShardTotals::default()
        },
        outbox_rows: people,
        outbox_acknowledged: people,
        outbox_trimmed: people,
        outbox_trim_next: people,
        ..codec::decode(&facts.value)?
    });
    let rows_total = rows.len() as u64 + people;
    let (first_citizen, _) = keys::data_range(copy.range);
    let later = rows.split_off(rows.partition_point(|row| row.key < first_citizen));
    let citizens = (0..people).map(|number| {
        let offset = copy.range.width() * u128::from(number) / u128::from(people);
        citizen(copy.range.first().get() + offset as u64, buyer, sites)
    });
    let mut writer = target.copy_shard(copy.shard);
    for row in rows.into_iter().chain(citizens).chain(later) {
        writer.add(row).await?;
    }
    Ok(writer.finish(rows_total).await?.0)
}

/// The person at a ring position, with the buyer's sale at another site and time.
fn citizen(position: u64, buyer: &CitizenRecord, sites: &[SiteCode]) -> StoredRow {
    // Real keys and request ids are random, so they must not compress.
    let [rest, request, choice] = [1, 2, 3].map(|stream| scrambled(position.wrapping_add(stream)));
    let join = |high: u64, low: u64| ((u128::from(high) << 64) | u128::from(low)).to_be_bytes();
    let mut record = buyer.clone();
    let sale = &mut record.sales[0];
    sale.request_id = RequestId::from_bytes(join(request, choice)).expect("it is not nil");
    sale.site.code = sites[choice as usize % sites.len()];
    sale.sold_at_ms -= (choice >> 32).cast_signed() % (7 * DAY_MS);
    sale.recorded_at_ms = sale.sold_at_ms;
    StoredRow {
        key: keys::citizen(&CitizenKey::new(join(position, rest)), &program_id()),
        value: codec::encode(&record),
    }
}

fn scrambled(number: u64) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(number)
}
