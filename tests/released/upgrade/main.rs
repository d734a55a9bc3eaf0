//! `quorate-upgrade`: upgrades clusters of a released program under load, and returns to it. `make test-upgrade` runs it.

#![forbid(unsafe_code)]

mod clerks;
mod leaders;
mod scenarios;
mod timer;
mod trial;

use std::{fs, path::PathBuf};

use anyhow::{Context as _, ensure};
use clap::{Parser, ValueEnum};
use quorate_harness::scheme::{self, FUEL};
use quorate_proto::program::Program;

use trial::{Builds, Trial};

/// Upgrades clusters of a released program under load, and returns to it
#[derive(Debug, Parser)]
struct Options {
    /// The released program, as `tests/released/build.sh` prints it
    #[arg(long, value_name = "PROGRAM")]
    old: PathBuf,
    /// The program under test
    #[arg(long, value_name = "PROGRAM")]
    new: PathBuf,
    /// Only this scenario [default: all]
    #[arg(long, value_enum)]
    scenario: Option<Scenario>,
    /// Only under this ration program: the id of a shipped one, or a file [default: 100 units a week, and then lk-fuel-2026]
    #[arg(long, value_name = "ID|FILE")]
    scheme: Option<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Scenario {
    /// Upgrade as the manual says, return, and upgrade again
    Rolling,
    /// Hand shards over and elect leaders while the builds are mixed
    Leaders,
    /// Replace disks and add a node while the builds are mixed
    Refills,
    /// Back up a new cluster with the old binary, and restore it
    Timer,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let Options {
        old,
        new,
        scenario,
        scheme,
    } = Options::parse();
    let program = scheme.as_deref().map(scheme::read).transpose()?;
    let read = |path: &PathBuf| fs::read(path).with_context(|| path.display().to_string());
    ensure!(
        read(&old)? != read(&new)?,
        "--old and --new are the same program"
    );
    let builds = Builds {
        old: fs::canonicalize(old)?,
        new: fs::canonicalize(new)?,
    };
    let chosen = scenario.as_ref().map(std::slice::from_ref);
    for scenario in chosen.unwrap_or(Scenario::value_variants()) {
        println!("== {scenario:?}");
        match scenario {
            Scenario::Rolling => under_load(&builds, program.as_ref(), scenarios::rolling).await?,
            Scenario::Leaders => under_load(&builds, program.as_ref(), leaders::run).await?,
            Scenario::Refills => under_load(&builds, program.as_ref(), scenarios::refills).await?,
            Scenario::Timer => timer::run(&builds).await?,
        }
    }
    println!("passed");
    Ok(())
}

/// Plays a scenario. If no program is chosen, plays it again with fuel.
async fn under_load(
    builds: &Builds,
    program: Option<&Program>,
    scenario: impl AsyncFn(&mut Trial) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let play = async |mut trial: Trial| {
        let played = scenario(&mut trial).await;
        trial.finish(played).await
    };
    play(Trial::start(builds, program).await?).await?;
    if program.is_none() {
        println!("== again, under {FUEL}");
        play(Trial::start(builds, Some(&scheme::read(FUEL)?)).await?).await?;
    }
    Ok(())
}
