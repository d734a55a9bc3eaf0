//! `quorate-scenarios`: plays the scenarios at a terminal, or is the adapter of the Rust one.

use std::{env, ffi::OsString, num::NonZeroUsize, ops::Range, path::PathBuf};

use anyhow::{Context as _, ensure};
use clap::{Args, Parser};
use quorate_scenarios::{
    Adapter, Options, lines, play, random, rust_adapter,
    scenario::{self, Scenario},
};

/// Play the life of a sale at a terminal; see tests/clients/terminals/README.md
#[derive(Parser)]
enum Command {
    /// Play scenarios against a cluster on this machine
    Play {
        #[command(flatten)]
        examined: Examined,
        /// Play only these scenarios
        #[arg(long, value_name = "NAME", value_delimiter = ',')]
        only: Vec<String>,
        /// Play random scenarios in place of the written ones, such as 1..9; the end is left out
        #[arg(long, value_parser = seeds, conflicts_with = "only")]
        seeds: Option<Range<u64>>,
    },
    /// Measure the share of checked customers on four lines that break
    Lines(Examined),
    /// Be the adapter of the Rust terminal
    Adapter,
}

#[derive(Args)]
struct Examined {
    /// The `quorate` that runs the cluster
    #[arg(long)]
    binary: PathBuf,
    /// Scenarios or lines that run at the same time
    #[arg(long, default_value = "4")]
    parallel: NonZeroUsize,
    /// The command of the adapter [default: that of the Rust terminal]
    #[arg(last = true)]
    adapter: Vec<OsString>,
}

fn main() -> anyhow::Result<()> {
    match Command::parse() {
        Command::Play {
            examined,
            only,
            seeds,
        } => play(&chosen(&only, seeds)?, &options(examined)?),
        Command::Lines(examined) => lines::measure(&options(examined)?),
        Command::Adapter => rust_adapter::serve(),
    }
}

fn chosen(only: &[String], seeds: Option<Range<u64>>) -> anyhow::Result<Vec<Scenario>> {
    let mut scenarios = match seeds {
        Some(seeds) => seeds.map(random::scenario).collect(),
        None => scenario::written(),
    };
    for name in only {
        ensure!(
            scenarios.iter().any(|it| it.name == *name),
            "there is no scenario {name}"
        );
    }
    scenarios.retain(|it| only.is_empty() || only.contains(&it.name));
    Ok(scenarios)
}

fn options(examined: Examined) -> anyhow::Result<Options> {
    let Examined {
        binary,
        parallel,
        mut adapter,
    } = examined;
    if adapter.is_empty() {
        adapter = vec![env::current_exe()?.into(), "adapter".into()];
    }
    Ok(Options {
        binary: binary.canonicalize().context("--binary")?,
        adapter: Adapter {
            command: adapter,
            variables: Vec::new(),
        },
        parallel: parallel.get(),
    })
}

fn seeds(text: &str) -> anyhow::Result<Range<u64>> {
    let (first, end) = text
        .split_once("..")
        .context("write a range, such as 1..9")?;
    let seeds = first.parse()?..end.parse()?;
    ensure!(!seeds.is_empty(), "the range has no seed");
    Ok(seeds)
}
