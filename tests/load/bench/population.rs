//! How the rate of sales depends on the number of citizens on disk.
//!
//! Selling to millions would take hours. So some customers buy once, the nodes are stopped, and copies of their records are
//! added under new keys. When RocksDB has compacted them, the customers buy again, each with a record that must be read from a
//! table: with the tables in the operating system's cache, and without. The clusters take turns.
//!
//! With `--compare`, two binaries take turns as the nodes of one cluster instead, without the cache.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::ensure;
use clap::Args;
use quorate_core::keys;
use quorate_harness::cluster::{Cluster, ClusterOptions, program_id};
use quorate_meter::{figure::median, figures, report::Report};
use quorate_node::{
    StorageTuning,
    seams::{Engine as _, Family, RocksEngine, Row},
};
use quorate_proto::{
    ids::CitizenKey,
    ring::{RingRange, even_split},
};
use rustix::fs::{Advice, fadvise};

use crate::bench;

const ROUNDS: u32 = 5;
/// Target: the rate with any population, divided by that with the smallest.
const RATIO_MIN: f64 = 0.85;
/// Each measurement has customers of its own.
const CUSTOMERS: u32 = 20_000;

/// About 64 MiB before compression, as RocksDB's own tables.
const RECORDS_PER_TABLE: u32 = 500_000;

/// Until the nodes have flushed their state.
const FLUSH_TIME: Duration = Duration::from_secs(40);

/// Nodes that use less of a core than this are not compacting.
const IDLE_CORES: f64 = 0.1;
const IDLE_TIME: Duration = Duration::from_secs(5);

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Numbers of citizens, millions
    #[arg(long, value_delimiter = ',', default_value = "1,10,50")]
    millions: Vec<u32>,

    /// Compare two binaries as nodes, with the last number of citizens and without the cache
    #[arg(long, num_args = 2, value_names = ["BEFORE", "AFTER"])]
    compare: Vec<PathBuf>,
}

pub(crate) async fn run(
    options: &Options,
    first: ClusterOptions,
    report: &mut Report,
) -> anyhow::Result<()> {
    let mut clusters: Vec<(Cluster, u32)> = Vec::new();
    for &millions in &options.millions {
        let cluster = match clusters.first() {
            Some((first, _)) => first.twin(&format!("millions-{millions}")).await?,
            None => Cluster::start(first.clone()).await?,
        };
        sell(&cluster, 0, 2 * ROUNDS).await?;
        clusters.push((cluster, millions));
    }
    clusters[0].0.env.sleep(FLUSH_TIME).await;
    for (cluster, millions) in &mut clusters {
        println!("writing {millions} million records");
        populate(cluster, *millions * 1_000_000).await?;
    }
    println!("waiting until they are compacted");
    for (cluster, _) in &clusters {
        await_idle(cluster).await?;
    }
    if let ([before, after], Some((cluster, _))) = (&options.compare[..], clusters.last_mut()) {
        return compare(cluster, [before, after], report).await;
    }
    let mut rates = vec![[Vec::new(), Vec::new()]; clusters.len()];
    for round in 0..2 * ROUNDS {
        for ((cluster, _), [cached, uncached]) in clusters.iter().zip(&mut rates) {
            let (prepare, rates): (fn(_) -> _, _) = if round < ROUNDS {
                (cache, cached)
            } else {
                (uncache, uncached)
            };
            for_each_table(cluster, prepare)?;
            rates.push(sell(cluster, round, 1).await?);
        }
    }
    for ((_, millions), [cached, uncached]) in clusters.iter().zip(&rates) {
        report.add_row("populations", &figures! { millions, cached, uncached });
    }
    for (kind, tables) in ["cached", "uncached"].into_iter().enumerate() {
        let medians = Vec::from_iter(rates.iter().map(|rates| median(rates[kind].clone())));
        let lowest = medians.iter().copied().fold(f64::INFINITY, f64::min);
        report.targets.at_least(
            &format!("{tables} sales of any row, against the first"),
            RATIO_MIN,
            lowest / medians[0],
        );
    }
    Ok(())
}

/// Reports the rates of pairs of loads, one with each binary, and the median of their ratios.
async fn compare(
    cluster: &mut Cluster,
    binaries: [&Path; 2],
    report: &mut Report,
) -> anyhow::Result<()> {
    let (env, mut ratios) = (cluster.env.clone(), Vec::new());
    for round in 0..ROUNDS {
        let mut rates = [0.0; 2];
        // The order alternates, so that a trend favours neither.
        for turn in [round % 2, 1 - round % 2] {
            let binary = binaries[turn as usize];
            for node in &mut cluster.nodes {
                node.stop(&env).await?;
                node.install(binary);
            }
            cluster
                .nodes
                .iter_mut()
                .try_for_each(|node| node.start(&[]))?;
            cluster.await_whole().await?;
            await_idle(cluster).await?;
            for_each_table(cluster, uncache)?;
            let before = cluster.node_cpu_time()?;
            let per_second = sell(cluster, 2 * round + turn, 1).await?;
            let spent = cluster.node_cpu_time()?.saturating_sub(before) / CUSTOMERS;
            report.add_row(
                "loads",
                &figures! { binary, per_second, nodes_us_per_sale: spent.as_micros() },
            );
            rates[turn as usize] = per_second;
        }
        ratios.push(rates[1] / rates[0]);
    }
    report.add(figures! { after_against_before: ratios, median: median(ratios.clone()) });
    Ok(())
}

/// Reads a file into the operating system's cache.
fn cache(mut file: File) -> io::Result<()> {
    io::copy(&mut file, &mut io::sink()).map(drop)
}

/// Removes a file from the operating system's cache.
fn uncache(file: File) -> io::Result<()> {
    Ok(fadvise(file, 0, None, Advice::DontNeed)?)
}

/// Sells once to each customer of so many rounds. Returns the sales a second.
async fn sell(cluster: &Cluster, first_round: u32, rounds: u32) -> anyhow::Result<f64> {
    let (first, count) = (first_round * CUSTOMERS, rounds * CUSTOMERS);
    bench::sell(
        cluster,
        &format!(
            "--clients 256 --seed 1 --first-citizen {first} --citizens {count} --count {count}"
        ),
    )
    .await
}

/// Adds this many records to the state of every node. The totals of the shards do not include them.
async fn populate(cluster: &mut Cluster, citizens: u32) -> anyhow::Result<()> {
    let mut nodes: Vec<(PathBuf, RocksEngine)> = Vec::new();
    for node in 1..=3 {
        cluster.node(node).kill();
        let data = cluster.path(&format!("node-{node}/data"));
        nodes.push((
            data.join("snapshots"),
            RocksEngine::open(&data, StorageTuning::default())?,
        ));
    }
    let (written, source) = &nodes[0];
    let mut tables = Vec::new();
    for range in even_split(citizens / RECORDS_PER_TABLE) {
        let table = format!("{}.sst", tables.len());
        source.write_table(&table, &filled(source, range)?).await?;
        for (directory, _) in &nodes[1..] {
            fs::create_dir_all(directory)?;
            fs::hard_link(written.join(&table), directory.join(&table))?;
        }
        tables.push(table);
    }
    for (node, (_, engine)) in (1..).zip(nodes) {
        engine
            .replace_state(&[keys::data_range(RingRange::FULL)], &tables)
            .await?;
        drop(engine);
        cluster.node(node).start(&[])?;
    }
    cluster.await_whole().await.map(drop)
}

async fn await_idle(cluster: &Cluster) -> anyhow::Result<()> {
    loop {
        let before = cluster.node_cpu_time()?;
        cluster.env.sleep(IDLE_TIME).await;
        let spent = cluster.node_cpu_time()?.saturating_sub(before);
        if spent < IDLE_TIME.mul_f64(IDLE_CORES) {
            return Ok(());
        }
    }
}

/// Visits the tables of all nodes' state.
fn for_each_table(cluster: &Cluster, visit: impl Fn(File) -> io::Result<()>) -> anyhow::Result<()> {
    for node in 1..=3 {
        for file in fs::read_dir(cluster.path(&format!("node-{node}/data/db/state")))? {
            match File::open(file?.path()) {
                // It was compacted meanwhile.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                table => visit(table?)?,
            }
        }
    }
    Ok(())
}

/// The records of a range, and [`RECORDS_PER_TABLE`] copies of them under other keys.
fn filled(engine: &RocksEngine, range: RingRange) -> anyhow::Result<Vec<Row>> {
    let (first, end) = keys::data_range(range);
    let mut rows: Vec<Row> = Vec::new();
    engine.scan(Family::State, &first, &end, &mut |key, value| {
        rows.push((key.to_vec(), value.to_vec()));
        Ok(())
    })?;
    ensure!(!rows.is_empty(), "no customer is in {range}");
    let (program, distance) = (program_id(), range.width() / u128::from(RECORDS_PER_TABLE));
    for number in 0..RECORDS_PER_TABLE {
        let position = u128::from(range.first().get()) + u128::from(number) * distance;
        let citizen = CitizenKey::new((position << 64).to_be_bytes());
        rows.push((
            keys::citizen(&citizen, &program),
            rows[number as usize].1.clone(),
        ));
    }
    rows.sort();
    Ok(rows)
}
