//! Measures how the rate of sales depends on the number of citizens on disk: `make bench`.
//!
//! Selling to millions would take hours. So some customers buy once, the nodes are stopped, and copies of their records are
//! added under new keys. When RocksDB has compacted them, the customers buy again, each with a record that must be read from a
//! table: with the tables in the operating system's cache, and without. The clusters take turns.
//!
//! With `--compare`, two binaries take turns as the nodes of one cluster instead, without the cache, and no page is written.
//!
//! The report is printed and written to `dist/results/` as Markdown and JSON.

mod output;

use std::{
    fmt::Write as _,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use clap::Parser;
use quorate_core::keys;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions, program_id},
    machine, median,
    targets::Targets,
};
use quorate_node::{
    StorageTuning,
    seams::{Engine as _, Family, RocksEngine, Row},
};
use quorate_proto::{
    ids::CitizenKey,
    ring::{RingRange, even_split},
};
use rustix::fs::{Advice, fadvise};
use serde::Serialize;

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

/// Measure sales with millions of citizens on disk.
#[derive(Parser, Debug)]
struct Options {
    /// Numbers of citizens, millions
    #[arg(long, value_delimiter = ',', default_value = "1,10,50")]
    millions: Vec<u32>,

    /// Compare two binaries as nodes, with the last number of citizens and without the cache
    #[arg(long, num_args = 2, value_names = ["BEFORE", "AFTER"])]
    compare: Vec<PathBuf>,

    #[command(flatten)]
    output: output::Output,
}

#[derive(Debug, Serialize)]
struct Report {
    machine: machine::Machine,
    populations: Vec<Population>,
}

/// Sales a second in each round.
#[derive(Debug, Default, Serialize)]
struct Population {
    millions: u32,
    cached: Vec<f64>,
    uncached: Vec<f64>,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let mut clusters: Vec<(Cluster, Population)> = Vec::new();
    for &millions in &options.millions {
        println!("starting the cluster for {millions} million");
        let cluster = match clusters.first() {
            Some((first, _)) => first.twin(&format!("millions-{millions}")).await?,
            None => Cluster::start(ClusterOptions::new(&options.output.program)).await?,
        };
        sell(&cluster, 0, 2 * ROUNDS * CUSTOMERS)?;
        let population = Population {
            millions,
            ..Population::default()
        };
        clusters.push((cluster, population));
    }
    clusters[0].0.env.sleep(FLUSH_TIME).await;
    for (cluster, Population { millions, .. }) in &mut clusters {
        println!("writing {millions} million records");
        populate(cluster, *millions * 1_000_000).await?;
    }
    println!("waiting until they are compacted");
    for (cluster, _) in &clusters {
        await_idle(cluster).await?;
    }
    if let ([before, after], Some((cluster, _))) = (&options.compare[..], clusters.last_mut()) {
        return compare(cluster, [before, after]).await;
    }
    for round in 0..ROUNDS {
        for (cluster, population) in &mut clusters {
            for_each_table(cluster, |mut table| {
                io::copy(&mut table, &mut io::sink()).map(drop)
            })?;
            let rate = sell(cluster, round * CUSTOMERS, CUSTOMERS)?;
            println!(
                "{} million, cached: {rate:.0} sales a second",
                population.millions
            );
            population.cached.push(rate);
        }
    }
    for round in ROUNDS..2 * ROUNDS {
        for (cluster, population) in &mut clusters {
            for_each_table(cluster, uncache)?;
            let rate = sell(cluster, round * CUSTOMERS, CUSTOMERS)?;
            println!(
                "{} million, not cached: {rate:.0} sales a second",
                population.millions
            );
            population.uncached.push(rate);
        }
    }
    let report = Report {
        machine: machine::describe(),
        populations: clusters
            .into_iter()
            .map(|(_, population)| population)
            .collect(),
    };
    options
        .output
        .write("population", &report.to_markdown(), &report)
}

/// Prints the rates of pairs of loads, one with each binary, and the median of their ratios.
async fn compare(cluster: &mut Cluster, binaries: [&Path; 2]) -> anyhow::Result<()> {
    let (env, mut ratios) = (cluster.env.clone(), Vec::new());
    for round in 0..ROUNDS {
        let mut rates = [0.0; 2];
        // The order alternates, so that a trend favours neither.
        for turn in [round % 2, 1 - round % 2] {
            let binary = binaries[turn as usize];
            for node in 1..=3 {
                cluster.node(node).stop(&env).await?;
            }
            for node in 1..=3 {
                cluster.node(node).install(binary);
                cluster.node(node).start(&[])?;
            }
            cluster.await_whole().await?;
            await_idle(cluster).await?;
            for_each_table(cluster, uncache)?;
            let before = cluster.node_cpu_time()?;
            let rate = sell(cluster, (2 * round + turn) * CUSTOMERS, CUSTOMERS)?;
            let spent = cluster.node_cpu_time()?.saturating_sub(before) / CUSTOMERS;
            let (name, spent_us) = (binary.display(), spent.as_micros());
            println!("{name}: {rate:.0} sales a second, {spent_us} µs of the nodes for each");
            rates[turn as usize] = rate;
        }
        ratios.push(rates[1] / rates[0]);
    }
    println!("after / before: {ratios:.2?}");
    println!("median: {:.2}", median(ratios));
    Ok(())
}

/// Removes a file from the operating system's cache.
fn uncache(file: File) -> io::Result<()> {
    Ok(fadvise(file, 0, None, Advice::DontNeed)?)
}

/// Sells once to each of these customers. Returns the sales a second.
fn sell(cluster: &Cluster, first: u32, count: u32) -> anyhow::Result<f64> {
    let line = format!(
        "load --clients 256 --connections 8 --seed 1 --first-citizen {first} --citizens {count} --count {count}"
    );
    let result = cluster.cli().run(0, &line.split(' ').collect::<Vec<_>>())?;
    result["sales"]["per_second"]
        .as_f64()
        .context("the load reports no rate")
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

impl Report {
    fn to_markdown(&self) -> String {
        let mut text = format!(
            "# Sales by the number of citizens\n\n{}. 256 clients, medians of {ROUNDS} rounds. Before each round, the tables are read \
             into the operating system's cache, or removed from it.\n\n\
             | citizens, millions | sales a second, cached | of the first row | not cached | of the first row |\n\
             |---:|---:|---:|---:|---:|\n",
            self.machine
        );
        let medians =
            |it: &Population| [&it.cached, &it.uncached].map(|rates| median(rates.clone()));
        let mut lowest = [f64::INFINITY; 2];
        for population in &self.populations {
            let _ = write!(text, "| {} |", population.millions);
            let rates = medians(population).into_iter();
            for ((rate, first), lowest) in rates.zip(medians(&self.populations[0])).zip(&mut lowest)
            {
                let _ = write!(text, " {rate:.0} | {:.2} |", rate / first);
                *lowest = lowest.min(rate / first);
            }
            text.push('\n');
        }
        let mut targets = Targets::default();
        for (tables, lowest) in ["cached", "not cached"].into_iter().zip(lowest) {
            let target = format!("{tables}: at least {RATIO_MIN} of the first row");
            targets.add(&target, &format!("{lowest:.2}"), lowest >= RATIO_MIN);
        }
        format!("{text}\n{targets}")
    }
}
