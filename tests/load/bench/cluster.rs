//! Measures a cluster of three nodes and a gateway on this machine: `make bench`.
//!
//! The history of each load is checked, because the figures of an incorrect cluster are worthless. Nodes, gateway and load
//! share the machine's cores. Each figure is the median of several rounds, because single runs vary. The report is printed
//! and written to `dist/results/` as Markdown and JSON.

#[path = "cluster/failover.rs"]
mod failover;
#[path = "cluster/freshness.rs"]
mod freshness;
#[path = "cluster/judge.rs"]
mod judge;
mod output;
#[path = "cluster/report.rs"]
mod report;
#[path = "cluster/throughput.rs"]
mod throughput;

use clap::Parser;
use quorate_harness::{
    cluster::ClusterOptions,
    machine,
    scheme::{self, Scheme},
    with_cluster,
};
use quorate_proto::program::Program;

use judge::Judge;
use report::Report;

/// Measure a cluster on this machine.
#[derive(Parser, Debug)]
struct Options {
    /// Rounds of each measurement; the report has the medians
    #[arg(long, default_value_t = 3)]
    rounds: usize,

    /// Seconds of each round
    #[arg(long, default_value_t = 10)]
    seconds: u64,

    /// Number of people who buy before the memory is measured
    #[arg(long, default_value_t = 1_000_000)]
    citizens: u64,

    /// The ration program: the id of a shipped one, such as lk-fuel-2026, or a file [default: 100 units a week]
    #[arg(long, value_name = "ID|FILE", value_parser = scheme::read, requires = "report_dir")]
    scheme: Option<Program>,

    #[command(flatten)]
    output: output::Output,
}

fn main() {
    let options = Options::parse();
    with_cluster(
        ClusterOptions::new(&options.output.program),
        async |cluster| {
            let machine = machine::describe();
            println!("{machine}");
            let scheme = Scheme::install(cluster, options.scheme.as_ref()).await?;
            let mut judge = Judge::new(cluster, &scheme);
            judge.play_first(cluster)?;
            let loads = throughput::measure(cluster, &options, &mut judge).await?;
            let failovers = failover::measure(cluster, &scheme, options.rounds).await?;
            let freshness =
                freshness::measure(cluster, options.seconds.max(10), &mut judge).await?;
            let filled = throughput::fill(cluster, &scheme, options.citizens).await?;
            let report = Report {
                machine,
                program: options.scheme.as_ref().map(|it| it.id().to_string()),
                rounds: options.rounds,
                seconds: options.seconds,
                loads,
                failovers,
                freshness,
                filled,
                judged_calls: judge.calls,
            };
            options
                .output
                .write("cluster", &report.to_markdown(), &report)
        },
    );
}
