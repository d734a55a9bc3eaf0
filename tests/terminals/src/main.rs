//! `quorate-scenarios`: plays the scenarios at a terminal, or is the adapter of the Rust one.

use std::{env, ffi::OsString, num::NonZeroUsize, ops::Range, path::PathBuf};

use anyhow::{Context as _, ensure};
use clap::Parser;
use quorate_scenarios::{Adapter, Options, play, random, rust_adapter, scenario};

/// Play the life of a sale at a terminal; see tests/terminals/README.md
#[derive(Parser)]
enum Command {
    /// Play scenarios against a cluster on this machine
    Play {
        /// The `quorate` that runs the cluster
        #[arg(long)]
        binary: PathBuf,
        /// Play only these scenarios
        #[arg(long, value_name = "NAME", value_delimiter = ',')]
        only: Vec<String>,
        /// Play random scenarios in place of the written ones, such as 1..9; the end is left out
        #[arg(long, value_parser = seeds, conflicts_with = "only")]
        seeds: Option<Range<u64>>,
        /// Scenarios that run at the same time
        #[arg(long, default_value = "4")]
        parallel: NonZeroUsize,
        /// The command of the adapter [default: that of the Rust terminal]
        #[arg(last = true)]
        adapter: Vec<OsString>,
    },
    /// Be the adapter of the Rust terminal
    Adapter,
}

fn main() -> anyhow::Result<()> {
    let Command::Play {
        binary,
        only,
        seeds,
        parallel,
        mut adapter,
    } = Command::parse()
    else {
        return rust_adapter::serve();
    };
    let mut scenarios = match seeds {
        Some(seeds) => seeds.map(random::scenario).collect(),
        None => scenario::written(),
    };
    for name in &only {
        ensure!(
            scenarios.iter().any(|it| it.name == *name),
            "there is no scenario {name}"
        );
    }
    scenarios.retain(|it| only.is_empty() || only.contains(&it.name));
    if adapter.is_empty() {
        adapter = vec![env::current_exe()?.into(), "adapter".into()];
    }
    let options = Options {
        binary: binary.canonicalize().context("--binary")?,
        adapter: Adapter {
            command: adapter,
            variables: Vec::new(),
        },
        parallel: parallel.get(),
    };
    play(&scenarios, &options)
}

fn seeds(text: &str) -> anyhow::Result<Range<u64>> {
    let (first, end) = text
        .split_once("..")
        .context("write a range, such as 1..9")?;
    let seeds = first.parse()?..end.parse()?;
    ensure!(!seeds.is_empty(), "the range has no seed");
    Ok(seeds)
}
