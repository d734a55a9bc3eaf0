//! `quorate-upgrade`: upgrades clusters of a released program under load, and returns to it. `make test-upgrade` runs it.

#![forbid(unsafe_code)]

mod clerks;
mod scenarios;
mod trial;

use std::{fs, path::PathBuf};

use anyhow::{Context as _, ensure};
use clap::{Parser, ValueEnum};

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
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Scenario {
    /// Upgrade as the manual says, return, and upgrade again
    Rolling,
    /// Replace disks and add a node while the builds are mixed
    Refills,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let Options { old, new, scenario } = Options::parse();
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
        let mut trial = Trial::start(&builds).await?;
        let played = match scenario {
            Scenario::Rolling => scenarios::rolling(&mut trial).await,
            Scenario::Refills => scenarios::refills(&mut trial).await,
        };
        trial.finish(played).await?;
    }
    println!("passed");
    Ok(())
}
