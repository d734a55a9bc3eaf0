//! A cluster whose sites have a month of daily totals.

use anyhow::{Context as _, Result};
use jiff::civil::Date;
use quorate_backup_format::{Archive, Directory};
use quorate_core::{codec, keys, ledger::Totals};
use quorate_harness::{archive, cluster::Cluster};
use quorate_proto::{
    backup::StoredRow,
    books::{Books, Movements, Parts},
    ids::{ProductId, SiteCode, SiteKey},
    stock::{StockOffset, StockRecord},
    time::LocalDay,
};

pub(crate) const DAYS: u64 = 30;

/// That of [`archive::Archive`].
const KEY: [u8; 32] = [0x5a; 32];

/// Replaces a cluster by one in which these of its sites have a month, with sales on every `step_days`-th day. Also returns its first day.
pub(crate) async fn restore(
    empty: &mut Cluster,
    codes: impl Iterator<Item = String>,
    step_days: usize,
) -> Result<(Cluster, Date)> {
    let sites = codes.map(|code| Ok(SiteKey::of(&SiteCode::parse(&code)?)));
    let sites = sites.collect::<Result<Vec<_>>>()?;

    let seed = archive::Archive::new(empty)?;
    seed.create(empty)?;
    let filled = archive::Archive {
        place: empty.path("filled").display().to_string(),
        key: seed.key.clone(),
        variables: Vec::new(),
    };
    let [source, target] =
        [&seed, &filled].map(|it| Archive::new(Directory::new(it.place.as_ref()), &KEY));
    let first_day = LocalDay::of_utc(empty.env.unix_ms()).plus(-1 - DAYS as i32);
    let mut manifest = source.backup(None).await?.manifest;
    for copy in &mut manifest.shards {
        let mut rows = Vec::new();
        for file in 0..copy.files() {
            rows.extend(source.read_rows(copy, file).await?);
        }
        for site in sites.iter().filter(|it| copy.range.contains(it.position())) {
            for product in ["petrol", "diesel"] {
                rows.extend(month_of(site, &product.parse()?, first_day, step_days));
            }
        }
        rows.sort_by(|one, other| one.key.cmp(&other.key));
        let (mut writer, count) = (target.copy_shard(copy.shard), rows.len() as u64);
        for row in rows {
            writer.add(row).await?;
        }
        *copy = writer.finish(count).await?.0;
    }
    target.complete(manifest).await?;

    let cluster = empty.successor(empty.shards()).await?;
    filled
        .restore(&cluster, None, 0)
        .context("the month cannot be restored")?;
    cluster.await_whole().await?;
    Ok((cluster, first_day.date()))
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
