//! Measures what idle replicas cost a node: `make bench`.
//!
//! Starts clusters of three nodes and a gateway with different numbers of shards. Every node has a replica of every shard.
//! Once the cluster is idle, the CPU time and the memory of the nodes are read. The report is printed and written to
//! `docs/internals/results/` as Markdown and JSON.

mod output;

use std::{fmt::Write as _, time::Duration};

use clap::Parser;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    machine, with_cluster,
};
use quorate_link::Env;
use serde::Serialize;

const PROGRAM: &str = env!("CARGO_BIN_EXE_quorate");

/// The end of the start: memory that is used once, and log entries that are flushed.
const SETTLING_TIME: Duration = Duration::from_secs(40);

// Target, for 300 replicas.
const CORE_PERCENT_MAX: f64 = 10.0;
const TARGET_REPLICAS: u32 = 300;

/// Measure idle replicas.
#[derive(Parser, Debug)]
struct Options {
    /// Numbers of shards: one cluster for each
    #[arg(long, value_delimiter = ',', default_value = "1,100,300")]
    shards: Vec<u32>,

    /// Seconds of each measurement
    #[arg(long, default_value_t = 30)]
    seconds: u64,

    #[command(flatten)]
    output: output::Output,
}

#[derive(Debug, Serialize)]
struct Report {
    machine: machine::Machine,
    seconds: u64,
    clusters: Vec<Idle>,
}

/// An idle cluster. The values are averages of its nodes.
#[derive(Debug, Serialize)]
struct Idle {
    /// Replicas of data shards on each node.
    replicas: u32,
    /// CPU time, percent of a core.
    core_percent: f64,
    resident_mib: f64,
    /// From the start of the first node until every shard had a leader, the program and three voters.
    start_seconds: f64,
}

fn main() {
    let options = Options::parse();
    let mut report = Report {
        machine: machine::describe(),
        seconds: options.seconds,
        clusters: Vec::new(),
    };
    for shards in &options.shards {
        let cluster = ClusterOptions {
            shards: *shards,
            settles_in: Duration::from_secs(300),
            ..ClusterOptions::new(PROGRAM)
        };
        let env = Env::system();
        let started = env.monotonic();
        with_cluster(cluster, async |cluster| {
            let start_seconds = (env.monotonic() - started).as_secs_f64();
            println!("{shards} shards after {start_seconds:.1} s");
            let idle = measure(cluster, *shards, options.seconds, start_seconds).await?;
            report.clusters.push(idle);
            Ok(())
        });
    }
    if let Err(error) = options
        .output
        .write("replicas", &report.to_markdown(), &report)
    {
        panic!("{error:#}");
    }
}

async fn measure(
    cluster: &Cluster,
    shards: u32,
    seconds: u64,
    start_seconds: f64,
) -> anyhow::Result<Idle> {
    let pids = cluster.node_pids()?;
    cluster.env.sleep(SETTLING_TIME).await;
    let before = cluster.node_cpu_time()?;
    let started = cluster.env.monotonic();
    cluster.env.sleep(Duration::from_secs(seconds)).await;
    let passed = cluster.env.monotonic() - started;
    let spent = cluster.node_cpu_time()? - before;
    let memory = pids.iter().map(|pid| machine::resident_bytes(*pid));
    let memory: u64 = memory.sum::<anyhow::Result<u64>>()?;
    let nodes = pids.len() as f64;
    Ok(Idle {
        replicas: shards,
        core_percent: 100.0 * spent.as_secs_f64() / passed.as_secs_f64() / nodes,
        resident_mib: memory as f64 / f64::from(1 << 20) / nodes,
        start_seconds,
    })
}

impl Report {
    fn to_markdown(&self) -> String {
        let mut text = format!(
            "# Idle replicas\n\n\
             Three nodes and a gateway without sales, for {} s. {}. Target: {TARGET_REPLICAS} replicas use at most \
             {CORE_PERCENT_MAX:.0}% of a core.\n\n\
             | replicas on each node | CPU time of a node | | memory of a node | start of the cluster |\n\
             |---:|---:|---|---:|---:|\n",
            self.seconds, self.machine
        );
        for idle in &self.clusters {
            let reached = match idle.core_percent <= CORE_PERCENT_MAX {
                _ if idle.replicas < TARGET_REPLICAS => "",
                true => "reached",
                false => "**missed**",
            };
            let _ = writeln!(
                text,
                "| {} | {:.1}% of a core | {reached} | {:.0} MiB | {:.1} s |",
                idle.replicas, idle.core_percent, idle.resident_mib, idle.start_seconds
            );
        }
        text
    }
}
