//! The benchmarks of a cluster on this machine: `make bench`. `docs/internals/benchmarks.md` describes their methods.
//!
//! Each benchmark is a row of the table below, and a module whose `run` adds figures and targets to a report. They share [`bench`] for
//! clusters, commands and the sales beside the measured work, and [`backups`] for data that would take too long to sell.

mod backups;
mod bench;
mod country;
mod freshness;

use std::path::PathBuf;

use anyhow::Result;
use clap::{CommandFactory as _, Parser, Subcommand};
use quorate_harness::cluster::ClusterOptions;
use quorate_meter::{machine, report::Report, until_signal};

/// Each row has the module of a benchmark, its subcommand, and the title of its page.
macro_rules! benchmarks {
    ($($name:ident $command:ident $title:literal)*) => {
        #[derive(Subcommand, Debug)]
        enum Benchmark {
            $(#[command(about = $title)] $command($name::Options),)*
        }

        impl Benchmark {
            /// Returns the name and the title of the report.
            async fn run(&self, cluster: ClusterOptions, report: &mut Report) -> Result<(&str, &str)> {
                match self {
                    $(Self::$command(options) => $name::run(options, cluster, report).await.map(|()| (stringify!($name), $title)),)*
                }
            }
        }
    };
}

mod archiver;
mod cluster;
mod growth;
mod lockout;
mod population;
mod portal;
mod register;
mod restore;
mod scaling;
mod sites;
mod statements;
mod terminals;

benchmarks! {
    archiver Archiver "Sales with and without an archiver"
    cluster Cluster "Throughput, latency, failover and freshness"
    growth Growth "More nodes, and more shards"
    lockout Lockout "The lockout of a revoked device"
    population Population "Sales by the number of citizens on disk"
    portal Portal "Registrations at a portal"
    register Register "The import of a register beside sales"
    restore Restore "Restore, verification and backup by the number of people"
    scaling Scaling "Splits, moves and restarts under load"
    sites Sites "Work on many sites beside sales"
    statements Statements "Statements and the feed"
    terminals Terminals "What connected terminals cost a gateway"
}

/// Measure a cluster on this machine. Without a command, all benchmarks run at their full size
#[derive(Parser, Debug)]
struct Arguments {
    #[command(subcommand)]
    benchmark: Option<Benchmark>,

    /// The binary to measure
    #[arg(long, global = true, value_name = "FILE", default_value = env!("CARGO_BIN_EXE_quorate"))]
    program: String,

    /// Where the reports are written
    #[arg(long, global = true, default_value = "dist/results")]
    report_dir: PathBuf,

    /// Passed by `cargo bench`; ignored
    #[arg(long, global = true, hide = true)]
    bench: bool,
}

#[tokio::main]
async fn main() -> Result<()> {
    let Arguments {
        benchmark,
        program,
        report_dir,
        ..
    } = Arguments::parse();
    let at_full_size =
        |command: &clap::Command| Arguments::parse_from(["", command.get_name()]).benchmark;
    let benchmarks = match benchmark {
        Some(chosen) => vec![chosen],
        None => Arguments::command()
            .get_subcommands()
            .filter_map(at_full_size)
            .collect(),
    };
    machine::allow_all_files()?;
    for benchmark in benchmarks {
        println!("== {benchmark:?}");
        let mut report = Report::default();
        let (name, title) =
            until_signal(benchmark.run(ClusterOptions::new(&program), &mut report)).await?;
        report.write(&report_dir, name, title)?;
    }
    println!("written to {}", report_dir.display());
    Ok(())
}
