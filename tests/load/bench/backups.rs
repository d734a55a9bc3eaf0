//! Backups with more data than a benchmark could sell: any number of buyers, or a month of daily totals at every site.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use anyhow::{Context as _, Result};
use quorate_backup_format::{Directory, ShardCopy};
use quorate_core::{
    codec,
    keys::{self, StateKind},
    ledger::{CitizenRecord, ShardMeta, Totals},
};
use quorate_harness::{
    archive::Archive,
    cluster::{Cluster, program_id},
};
use quorate_proto::{
    backup::StoredRow,
    books::{Books, Movements, Parts},
    counts::ShardTotals,
    ids::{CitizenKey, ProductId, RequestId, SiteCode, SiteKey},
    stock::{StockOffset, StockRecord},
    time::LocalDay,
};

/// The days of the month.
pub(crate) const DAYS: u64 = 30;
const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// The key that [`Archive::new`] writes.
const KEY: [u8; 32] = [0x5a; 32];

/// The rows of a backup, shard by shard.
type Shards = [Vec<StoredRow>];

/// Makes a backup, and writes a second archive with other rows. `rows_of` gets a shard, its index, and the rows of all shards. It returns
/// the number of that shard's new rows, and these rows in the order of their keys.
async fn rewrite<Rows: Iterator<Item = StoredRow>>(
    cluster: &Cluster,
    rows_of: impl Fn(&ShardCopy, usize, &Shards) -> Result<(u64, Rows)>,
) -> Result<Archive> {
    let mut archive = Archive::new(cluster)?;
    archive.create(cluster)?;
    let open = |archive: &Archive| {
        quorate_backup_format::Archive::new(Directory::new(archive.place.as_ref()), &KEY)
    };
    let source = open(&archive);
    archive.place += "-filled";
    let (target, mut manifest, mut shards) = (
        open(&archive),
        source.backup(None).await?.manifest,
        Vec::new(),
    );
    for copy in &manifest.shards {
        let rows = shards.push_mut(Vec::new());
        for file in 0..copy.files() {
            rows.extend(source.read_rows(copy, file).await?);
        }
    }
    for (index, copy) in manifest.shards.iter_mut().enumerate() {
        let ((count, rows), mut writer) = (
            rows_of(copy, index, &shards)?,
            target.copy_shard(copy.shard),
        );
        for row in rows {
            writer.add(row).await?;
        }
        *copy = writer.finish(count).await?.0;
    }
    target.complete(manifest).await?;
    Ok(archive)
}

/// From a cluster with a single sale, a backup in which each of `people` has bought one unit, at one of the `sites`.
pub(crate) async fn with_buyers(
    cluster: &Cluster,
    people: u64,
    sites: &[SiteCode],
) -> Result<Archive> {
    rewrite(cluster, |copy, index, shards| {
        let buyer = shards
            .iter()
            .flatten()
            .find(|row| StateKind::of(&row.key) == Some(StateKind::Citizen));
        let buyer = codec::decode(&buyer.context("nobody has bought")?.value)?;
        let first = |index: usize| people * index as u64 / shards.len() as u64;
        shard_with_buyers(
            copy,
            shards[index].clone(),
            first(index + 1) - first(index),
            buyer,
            sites,
        )
    })
    .await
}

/// The rows of a shard, with `people` in place of its citizens. A restore counts the stock from their records.
fn shard_with_buyers<'a>(
    &ShardCopy { shard, range, .. }: &ShardCopy,
    mut rows: Vec<StoredRow>,
    people: u64,
    buyer: CitizenRecord,
    sites: &'a [SiteCode],
) -> Result<(u64, impl Iterator<Item = StoredRow> + use<'a>)> {
    rows.retain(|row| {
        let kind = StateKind::of(&row.key);
        !matches!(kind, Some(StateKind::Citizen | StateKind::Outbox))
    });
    let facts = rows.iter_mut().find(|row| row.key == keys::facts(shard));
    let facts = facts.context("the shard has no facts")?;
    facts.value = codec::encode(&ShardMeta {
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
    let (first_citizen, _) = keys::data_range(range);
    let later = rows.split_off(rows.partition_point(|row| row.key < first_citizen));
    let citizens = (0..people).map(move |number| {
        let offset = range.width() * u128::from(number) / u128::from(people);
        citizen(range.first().get() + offset as u64, &buyer, sites)
    });
    Ok((rows_total, rows.into_iter().chain(citizens).chain(later)))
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

/// Replaces a cluster by one in which these of its sites have a month, with sales on every `step_days`-th day. Also returns the command
/// that prints the month's statements.
pub(crate) async fn restore_month(
    empty: &mut Cluster,
    codes: &[SiteCode],
    step_days: usize,
) -> Result<(Cluster, String)> {
    let sites = Vec::from_iter(codes.iter().map(SiteKey::of));
    let first_day = LocalDay::of_utc(empty.env.unix_ms()).plus(-1 - DAYS as i32);
    let filled = rewrite(empty, |copy, index, shards| {
        let mut rows = shards[index].clone();
        for site in sites
            .iter()
            .filter(|site| copy.range.contains(site.position()))
        {
            for product in ["petrol", "diesel"] {
                rows.extend(month_of(site, &product.parse()?, first_day, step_days));
            }
        }
        rows.sort_by(|one, other| one.key.cmp(&other.key));
        Ok((rows.len() as u64, rows.into_iter()))
    });
    let filled = filled.await?;
    let cluster = empty.successor(empty.shards()).await?;
    filled
        .restore(&cluster, None, 0)
        .context("the month cannot be restored")?;
    cluster.await_whole().await?;
    Ok((
        cluster,
        format!(
            "admin report sites --format csv --from {}",
            first_day.date()
        ),
    ))
}

/// A stock, and its totals at the start of each day. Its sales count as an accepted difference, because no holder has them.
fn month_of(
    site: &SiteKey,
    product: &ProductId,
    first_day: LocalDay,
    step_days: usize,
) -> Vec<StoredRow> {
    let (mut stock, mut rows) = (StockRecord::default(), Vec::new());
    for number in (0..DAYS).step_by(step_days) {
        let day = first_day.plus(number as i32);
        let (key, value) = (
            keys::day_totals(site, product, day),
            codec::encode(&Totals::new(Movements::of(&stock), Vec::new())),
        );
        rows.push(StoredRow { key, value });
        let sold = 1_000_000 + site.position().get().rotate_left(number as u32) % 2_000_000;
        stock.received += 2_000_000;
        stock.sold += sold;
        stock.voided += sold / 9;
        let parts = Parts {
            sold_on_paper: stock.sold.cast_signed() / 50,
            ..Parts::default()
        };
        stock.books = Some(Books {
            day,
            unbooked_day: None,
            program: None,
            acceptance: None,
            parts,
        });
    }
    stock.accepted = Some(StockOffset::new(
        stock.sold.cast_signed(),
        stock.voided.cast_signed(),
    ));
    let (key, value) = (keys::stock(site, product), codec::encode(&stock));
    rows.push(StoredRow { key, value });
    rows
}
