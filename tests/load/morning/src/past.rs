//! Writes the holders' earlier weeks to the disks of stopped nodes. Selling 50 million times would take hours.
//!
//! The pure ledger makes one record for each kind of holder and day of the week. Each holder gets a copy under the key of their ID,
//! with other request ids, times and sites. The stock of the sites and the totals of the shards get the same sales, as after a
//! restore, so `admin verify` must find that everything adds up. Sales that the ledger would have erased are left out.
//! The sites' lists of sales and daily totals stay empty.

use std::{collections::BTreeMap, fs, num::NonZeroU32, ops::Range, path::Path, thread};

use anyhow::{Context as _, anyhow, bail, ensure};
use futures_util::FutureExt as _;
use hmac::{Hmac, KeyInit as _, Mac as _};
use jiff::{Timestamp, ToSpan as _};
use quorate_client::key_file;
use quorate_core::{
    Overlay, codec, keys,
    ledger::{self, CitizenRecord, RestoredBackup, ShardMeta},
    version,
};
use quorate_harness::cluster::Cluster;
use quorate_node::{
    StorageTuning,
    seams::{Engine as _, Family, RocksEngine, Row},
};
use quorate_proto::{
    backup::BackupId,
    command::{Batch, Command, CommandBody, RecordSale, SettleSale},
    counts::{ShardTotals, SoldUnits},
    id_scheme::IdScheme,
    ids::{CitizenKey, Epoch, ProductId, RequestId, ShardId, SiteKey},
    national_id,
    outcome::Outcome,
    program::Program,
    register::{Entitlement, SetRegisterRow},
    ring::RingRange,
    sale::{Goods, SaleRequest, SaleSite, Terms, VoidBy},
    stock::StockRecord,
};
use quorate_workload::{Holder, Holders, prng::Prng};
use sha2::Sha256;

use crate::{
    country::{self, Country},
    ration::{self, Ration},
};

/// What each site has of each product when the morning begins, whole units.
pub(crate) const OPENING_STOCK: u32 = 1_000_000;

/// At most 100 MiB before compression.
const RECORDS_PER_TABLE: usize = 100_000;
/// Every kind of holder is among so many.
const HOLDERS_OF_ALL_KINDS: u32 = 2000;
/// Sales are made from nine o'clock on, for this long.
const OPEN_MS: u64 = 9 * 60 * 60 * 1000;
/// That of the pure ledger.
const SHARD: ShardId = ShardId(1);
/// All keys of the state are between these.
const FIRST_KEY: [u8; 1] = [0];
const END_KEY: [u8; 1] = [u8::MAX];

type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

/// Holders of one kind have the same row of the register, and buy the same product.
type Kind = (Entitlement, ProductId);

/// What all threads read.
struct Past<'a> {
    ration: Ration,
    country: &'a Country,
    holders: &'a Holders,
    /// As the shards have it, with the rules of its time zone.
    program: Program,
    products: Vec<ProductId>,
    pharmacies: Vec<SaleSite>,
    shards: Vec<(ShardId, RingRange)>,
    /// For each kind, the record of a holder who buys on Mondays, on Tuesdays, and so on.
    models: Vec<(Kind, Vec<CitizenRecord>)>,
}

/// The sums of the records that were written.
struct Sums {
    /// By shard, in the order of [`Past::shards`].
    totals: Vec<ShardTotals>,
    /// By site and product.
    sold: Vec<Vec<SoldUnits>>,
}

/// Stops the nodes, writes the past, and starts them again. Returns the totals of all shards.
pub(crate) async fn plant(
    cluster: &mut Cluster,
    country: &Country,
    ration: Ration,
    holders: &Holders,
) -> anyhow::Result<ShardTotals> {
    let env = cluster.env.clone();
    // A node that is stopped has flushed its state.
    for node in &mut cluster.nodes {
        node.stop(&env).await?;
    }
    let mut nodes = Vec::new();
    for node in &cluster.nodes {
        let data = cluster.path(&node.name).join("data");
        let engine = RocksEngine::open(&data, StorageTuning::default())?;
        nodes.push((data.join("snapshots"), engine));
    }
    let (written, first) = &nodes[0];
    let mut past = Past::new(ration, country, holders, &state_of(first)?)?;
    past.make_models(env.unix_ms())?;
    let pepper = key_file::read_key(&cluster.path("secrets/pepper"))?;
    let (tables, sums) = past.write_records(&past.keys(&pepper)?, first)?;
    let stocks = past.stocks(&sums, env.unix_ms());
    for (directory, _) in &nodes[1..] {
        link(&tables, written, directory)?;
    }
    for (_, engine) in nodes {
        // Each replica keeps its own rows, because it may have stopped at another entry than the others.
        let mut rows = state_of(&engine)?;
        rows.extend(stocks.iter().cloned());
        past.add_totals(&mut rows, &sums)?;
        replace_state(&engine, rows, &tables).await?;
    }
    for node in &mut cluster.nodes {
        node.start(&[])?;
    }
    cluster.await_whole().await?;
    let mut all = ShardTotals::default();
    sums.totals.iter().for_each(|totals| all.add(totals));
    Ok(all)
}

impl<'a> Past<'a> {
    fn new(
        ration: Ration,
        country: &'a Country,
        holders: &'a Holders,
        facts: &Rows,
    ) -> anyhow::Result<Self> {
        let mut shards = Vec::new();
        for shard in (1..=country.size.shards).map(ShardId) {
            let range = ledger::facts(facts, shard)?.range;
            shards.push((shard, range.context("a shard has no range")?));
        }
        let mut programs = ledger::programs(facts, SHARD)?.into_iter();
        let program = programs.find(|it| it.id() == holders.program().id());
        let pharmacies = (0..country.pharmacies()).map(|site| country.pharmacy(site));
        Ok(Self {
            ration,
            country,
            holders,
            program: program.context("a shard lacks the program")?,
            products: holders.program().product_ids().collect(),
            pharmacies: pharmacies.collect(),
            shards,
            models: Vec::new(),
        })
    }

    fn holder(&self, index: u32) -> (Holder, Kind) {
        let holder = self.holders.get(index.into());
        let product = match self.products[..] {
            [only] => only,
            _ => self.holders.sale(index.into(), 1).goods.product,
        };
        let kind = (holder.entitlement, product);
        (holder, kind)
    }

    fn make_models(&mut self, now_ms: i64) -> anyhow::Result<()> {
        let zone = self.program.zone().clone();
        let today = zone
            .to_datetime(Timestamp::from_millisecond(now_ms)?)
            .date();
        let monday = today - today.weekday().to_monday_zero_offset().days();
        for index in 0..self.country.size.holders.min(HOLDERS_OF_ALL_KINDS) {
            let (_, kind) = self.holder(index);
            if self.models.iter().any(|(known, _)| *known == kind) {
                continue;
            }
            let mut by_weekday = Vec::new();
            for weekday in 0..7 {
                let mut times_ms = Vec::new();
                for weeks_ago in (1..=i32::from(self.country.size.weeks)).rev() {
                    let day = monday + (weekday - 7 * weeks_ago).days();
                    times_ms.push(zone.to_timestamp(day.at(9, 0, 0, 0))?.as_millisecond());
                }
                times_ms.retain(|at_ms| *at_ms > now_ms - self.program.erase_after_ms());
                by_weekday.push(self.model(index, &times_ms)?);
            }
            self.models.push((kind, by_weekday));
        }
        Ok(())
    }

    /// The record of this holder after a purchase at each of these times.
    fn model(&self, index: u32, times_ms: &[i64]) -> anyhow::Result<CitizenRecord> {
        let (holder, (entitlement, product)) = self.holder(index);
        let (citizen, program) = (CitizenKey::new([1; 16]), self.program.id());
        let (mut rows, mut prng) = (Rows::new(), Prng::new(index.into()));
        let (range, epoch) = (RingRange::FULL, Epoch(1));
        let founded_ms = times_ms[0] - 1;
        apply(
            &mut rows,
            founded_ms,
            CommandBody::AdoptRange { range, epoch },
        )?;
        apply(
            &mut rows,
            founded_ms,
            CommandBody::PutProgram(self.program.clone()),
        )?;
        if self.holders.need_enrolment() {
            let row = SetRegisterRow {
                citizen,
                program,
                entitlement,
                dated_ms: Some(founded_ms),
            };
            apply(&mut rows, founded_ms, CommandBody::SetRegisterRow(row))?;
        }
        let is_settled = self.ration.is_settled();
        let steps = self.ration.sale(self.holders, index, None).goods.steps;
        let sale = SaleRequest {
            citizen,
            program,
            goods: Goods {
                quantity: NonZeroU32::try_from(steps)?,
                product: is_settled.then_some(product),
            },
            site: self.pharmacies[0],
            claims: holder.claims,
            proxy: None,
            site_suspended: false,
            id_scheme: holder.scheme.parse().unwrap_or(IdScheme::Defined),
            id_mismatch: false,
            terms: is_settled.then(|| {
                Box::new(Terms {
                    or_less: true,
                    card_serial: Some(0),
                    ..Terms::default()
                })
            }),
        };
        let record = |rows: &Rows| -> anyhow::Result<CitizenRecord> {
            let value = rows.get(&keys::citizen(&citizen, &program));
            Ok(codec::decode(value.context("the holder has no record")?)?)
        };
        for &at_ms in times_ms {
            let sold = RecordSale {
                request_id: request_id(at_ms, &mut prng),
                sale: sale.clone(),
            };
            apply(&mut rows, at_ms, CommandBody::RecordSale(sold))?;
            if let Some(last) = record(&rows)?.sales.last().filter(|_| is_settled) {
                let pumped = ration::pumped(last.goods.quantity.get(), prng.u64() as u32);
                let settle = SettleSale {
                    request_id: request_id(at_ms, &mut prng),
                    citizen,
                    program,
                    sale_request_id: last.request_id,
                    by: VoidBy::Site(sale.site.code),
                    claims: holder.claims,
                    lines: vec![(product, pumped)],
                };
                apply(&mut rows, at_ms + 60_000, CommandBody::SettleSale(settle))?;
            }
        }
        let record = record(&rows)?;
        ensure!(
            !record.has_older_sales(),
            "a record has no room for the sales of {} weeks",
            times_ms.len()
        );
        Ok(record)
    }

    /// The key of each holder, as a gateway makes it, and the index of their kind. In the order of the keys.
    fn keys(&self, pepper: &[u8; 32]) -> anyhow::Result<Vec<([u8; 16], u8)>> {
        let mut keyed = Hmac::<Sha256>::new_from_slice(pepper)?;
        let scheme = self.holders.get(0).scheme;
        if self.program.defined_scheme(&scheme).is_some() {
            keyed.update(&[0, scheme.len() as u8]);
        }
        keyed.update(scheme.as_bytes());
        let key_of = |index: usize| {
            let (holder, kind) = self.holder(index as u32);
            let id = national_id::normalize(&holder.id);
            let hash = keyed.clone().chain_update(id.as_bytes()).finalize();
            let kind = self.models.iter().position(|(known, _)| *known == kind);
            let kind = kind.context("a holder is of a rare kind")?;
            Ok((hash.into_bytes()[..16].try_into()?, kind.try_into()?))
        };
        let parts: Vec<Vec<_>> = in_parallel(self.country.size.holders as usize, |holders| {
            holders.map(key_of).collect()
        })?;
        let mut keys = parts.concat();
        keys.sort_unstable();
        Ok(keys)
    }

    /// Returns the names of the tables.
    fn write_records(
        &self,
        keys: &[([u8; 16], u8)],
        engine: &RocksEngine,
    ) -> anyhow::Result<(Vec<String>, Sums)> {
        let chunks: Vec<_> = keys.chunks(RECORDS_PER_TABLE).collect();
        let name = |table: usize| format!("{table}.sst");
        let parts = in_parallel(chunks.len(), |tables| {
            let mut sums = self.no_sums();
            for table in tables {
                let records = chunks[table].iter();
                let rows = records.map(|(key, kind)| self.record(*key, *kind, &mut sums));
                let rows: Vec<Row> = rows.collect::<anyhow::Result<_>>()?;
                let written = engine.write_table(&name(table), &rows).now_or_never();
                written.context("RocksDB writes tables without waiting")??;
            }
            Ok(sums)
        })?;
        let mut sums = self.no_sums();
        for part in parts {
            for (sum, more) in sums.totals.iter_mut().zip(&part.totals) {
                sum.add(more);
            }
            let sold = sums.sold.iter_mut().flatten();
            for (sum, more) in sold.zip(part.sold.iter().flatten()) {
                sum.add(more);
            }
        }
        Ok(((0..chunks.len()).map(name).collect(), sums))
    }

    fn no_sums(&self) -> Sums {
        let of_site = vec![SoldUnits::default(); self.products.len()];
        Sums {
            totals: vec![ShardTotals::default(); self.shards.len()],
            sold: vec![of_site; self.country.size.sites as usize],
        }
    }

    fn record(&self, key: [u8; 16], kind: u8, sums: &mut Sums) -> anyhow::Result<Row> {
        let citizen = CitizenKey::new(key);
        let mut shards = self.shards.iter();
        let shard = shards.position(|(_, range)| range.contains(citizen.position()));
        let totals = &mut sums.totals[shard.context("no shard owns a holder")?];
        let mut prng = Prng::new(citizen.position().get());
        let ((_, product), by_weekday) = &self.models[usize::from(kind)];
        let product = self.products.iter().position(|it| it == product);
        let product = product.context("the program lacks a product")?;
        let mut record = prng.pick(by_weekday).clone();
        for sale in &mut record.sales {
            let (site, later_ms) = (prng.index(self.pharmacies.len()), prng.below(OPEN_MS));
            sale.site = self.pharmacies[site];
            sale.sold_at_ms += later_ms.cast_signed();
            sale.recorded_at_ms = sale.sold_at_ms;
            sale.request_id = request_id(sale.sold_at_ms, &mut prng);
            totals.add_sale(sale);
            if let Some(settlement) = sale.details.as_mut().and_then(|it| it.settlement.as_mut()) {
                settlement.decided_at_ms += later_ms.cast_signed();
                settlement.request_id = request_id(settlement.decided_at_ms, &mut prng);
                settlement.by = VoidBy::Site(sale.site.code);
                totals.add_settlement(sale);
            }
            sums.sold[site][product].add_sale(sale);
        }
        let key = keys::citizen(&citizen, &self.program.id());
        Ok((key, codec::encode(&record)))
    }

    /// Each site has received what it has sold, and [`OPENING_STOCK`].
    fn stocks(&self, sums: &Sums, now_ms: i64) -> Vec<Row> {
        let mut rows = Vec::new();
        for (site, sold) in (0..).zip(&sums.sold) {
            let site = SiteKey::of(&country::code(site));
            for (product, units) in self.products.iter().zip(sold) {
                let steps = self
                    .program
                    .measure(Some(*product))
                    .decimals
                    .steps_per_unit();
                let opening = u64::from(OPENING_STOCK) * u64::from(steps);
                let stock = StockRecord {
                    received: units.sold - units.voided + opening,
                    sold: units.sold,
                    voided: units.voided,
                    updated_at_ms: now_ms,
                    last_received_ms: Some(now_ms),
                    ..StockRecord::default()
                };
                rows.push((keys::stock(&site, product), codec::encode(&stock)));
            }
        }
        rows
    }

    fn add_totals(&self, rows: &mut Rows, sums: &Sums) -> anyhow::Result<()> {
        for ((shard, _), totals) in self.shards.iter().zip(&sums.totals) {
            let mut facts: ShardMeta = ledger::facts(rows, *shard)?;
            facts.totals.add(totals);
            // The sites have these sales already, so the outbox has no rows for them.
            facts.restored = Some(RestoredBackup {
                backup: BackupId::new([1; 16]),
                outbox_rows: totals.outbox_rows(),
                actions: None,
            });
            rows.insert(keys::facts(*shard), codec::encode(&facts));
        }
        Ok(())
    }
}

/// All rows of a node that has no holders yet.
fn state_of(engine: &RocksEngine) -> anyhow::Result<Rows> {
    let mut rows = Rows::new();
    engine.scan(Family::State, &FIRST_KEY, &END_KEY, &mut |key, value| {
        rows.insert(key.to_vec(), value.to_vec());
        Ok(())
    })?;
    Ok(rows)
}

/// Replaces the whole state by these rows and the tables of the records. If an old table were left, RocksDB would put the new ones
/// above it, and each node would rewrite them all during the morning.
async fn replace_state(
    engine: &RocksEngine,
    mut rows: Rows,
    records: &[String],
) -> anyhow::Result<()> {
    let later = rows.split_off(&keys::data_range(RingRange::FULL).0);
    let mut tables = records.to_vec();
    for (table, rows) in [("before.sst", rows), ("after.sst", later)] {
        engine.write_table(table, &Vec::from_iter(rows)).await?;
        tables.push(table.to_owned());
    }
    let all = (FIRST_KEY.to_vec(), END_KEY.to_vec());
    Ok(engine.replace_state(&[all], &tables).await?)
}

/// The nodes share the files of the tables, and so the operating system's cache of them: each would have a machine of its own.
fn link(tables: &[String], from: &Path, to: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(to)?;
    for table in tables {
        fs::hard_link(from.join(table), to.join(table))?;
    }
    Ok(())
}

/// Applies one command to the pure ledger. It must succeed.
fn apply(rows: &mut Rows, time_ms: i64, body: CommandBody) -> anyhow::Result<()> {
    let epoch = Epoch(0);
    let batch = Batch {
        time_ms,
        commands: vec![Command { epoch, body }],
    };
    let mut overlay = Overlay::new(&*rows);
    for outcome in ledger::apply_batch(&mut overlay, SHARD, version::SUPPORTED.last, &batch)? {
        let has_failed = match &outcome {
            Outcome::Record(it) => it.verdict.denied.is_some(),
            Outcome::Settle(it) => it.refused.is_some(),
            other => matches!(other, Outcome::Error(_)),
        };
        if has_failed {
            bail!("the ledger refuses a holder's past: {outcome:?}");
        }
    }
    for (key, value) in overlay.into_writes() {
        match value {
            Some(value) => rows.insert(key, value),
            None => rows.remove(&key),
        };
    }
    Ok(())
}

/// The time and 80 random bits. It compresses no better than the ids of terminals.
fn request_id(at_ms: i64, prng: &mut Prng) -> RequestId {
    let mut bytes = [0; 16];
    bytes[..6].copy_from_slice(&at_ms.to_be_bytes()[2..]);
    prng.fill(&mut bytes[6..]);
    RequestId::from_bytes(bytes).expect("the time is not 0")
}

/// Divides `0..count` among the cores.
fn in_parallel<T: Send>(
    count: usize,
    work: impl Fn(Range<usize>) -> anyhow::Result<T> + Sync,
) -> anyhow::Result<Vec<T>> {
    let (cores, work) = (thread::available_parallelism()?.get(), &work);
    thread::scope(|scope| {
        let part = |core: usize| count * core / cores..count * (core + 1) / cores;
        let threads = (0..cores).map(part).map(|it| scope.spawn(move || work(it)));
        let ended = Vec::from_iter(threads).into_iter().map(|it| it.join());
        ended
            .map(|it| it.map_err(|_| anyhow!("a thread has panicked"))?)
            .collect()
    })
}
