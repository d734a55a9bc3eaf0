//! A backup timer that nobody has upgraded: the old binary backs up a new cluster, and the new binary restores that backup.

use anyhow::ensure;
use quorate_harness::{
    archive::Archive,
    citizens,
    cli::Cli,
    cluster::{Cluster, ClusterOptions},
};

use crate::trial::Builds;

/// Not the first program by id.
const DEFAULT_PROGRAM: &str = "water";
const PROGRAM_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/record/input/water.yaml");

pub(crate) async fn run(builds: &Builds) -> anyhow::Result<()> {
    let mut cluster = Cluster::start(ClusterOptions::new(&builds.new.to_string_lossy())).await?;
    let cli = cluster.cli();
    cli.run(0, &["admin", "program", "apply", PROGRAM_FILE, "--now"])?;
    cli.run(0, &["admin", "program", "default", DEFAULT_PROGRAM])?;
    let (old, archive) = (
        Cli::new(&builds.old, &cluster.context()),
        Archive::new(&cluster)?,
    );
    old.run(0, &["sell", &citizens::number(1)])?;
    old.run(0, &archive.arguments(&["admin", "backup", "create"]))?;

    let successor = cluster.successor(1).await?;
    let restored = archive.restore(&successor, None, 0)?;
    ensure!(restored["sales"] == 1, "the sale is lost: {restored}");
    let default = successor.cli().run(0, &["admin", "program", "default"])?;
    ensure!(
        default["default_program"] == DEFAULT_PROGRAM,
        "the default program is lost: {default}"
    );
    Ok(())
}
