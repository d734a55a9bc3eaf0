//! Measures what it costs to be able to recover: `make bench-recovery`.
//!
//! The reports are printed and written to `dist/results/` as Markdown and JSON.

#[path = "recovery/archiver.rs"]
mod archiver;
mod output;
#[path = "recovery/people.rs"]
mod people;
#[path = "recovery/sizes.rs"]
mod sizes;

use std::{
    fs::{self, File},
    os::unix::fs::PermissionsExt as _,
    process::Child,
    time::Duration,
};

use anyhow::{Context as _, ensure};
use clap::{Parser, Subcommand};
use data_encoding::HEXLOWER;
use quorate_harness::cluster::{Cluster, ClusterOptions};
use serde_json::Value;

/// The key of all archives, and its file in the cluster's directory.
const KEY: [u8; 32] = [0x5a; 32];
const KEY_FILE: &str = "backup.key";

/// Measure backups, restores, verifications and the archiver.
#[derive(Parser, Debug)]
struct Options {
    #[command(subcommand)]
    mode: Mode,
}

#[derive(Subcommand, Debug)]
enum Mode {
    /// Time and memory of a restore, a verification and a backup
    Sizes(sizes::Options),
    /// Sales a second with and without an archiver
    Archiver(archiver::Options),
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    match Options::parse().mode {
        Mode::Sizes(options) => sizes::run(&options).await,
        Mode::Archiver(options) => archiver::run(&options).await,
    }
}

/// Starts a cluster that copies its shards at the default rate, and writes [`KEY_FILE`].
async fn start_cluster(program: &str, shards: u32) -> anyhow::Result<Cluster> {
    let options = ClusterOptions {
        shards,
        snapshot_mib_per_second: None,
        ..ClusterOptions::new(program)
    };
    let cluster = Cluster::start(options).await?;
    let key = cluster.path(KEY_FILE);
    fs::write(&key, HEXLOWER.encode(&KEY))?;
    fs::set_permissions(&key, fs::Permissions::from_mode(0o600))?;
    Ok(cluster)
}

/// A command of the program. It is killed when this is dropped.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ended_before = self.0.kill();
        let _status = self.0.wait();
    }
}

/// Runs a command that must succeed, and returns its output. Meanwhile, calls `observe` with its process id at each interval.
async fn run_observed(
    cluster: &Cluster,
    arguments: &[&str],
    interval: Duration,
    mut observe: impl FnMut(u32) -> anyhow::Result<()>,
) -> anyhow::Result<Value> {
    let output = cluster.path("output.json");
    let mut command = cluster.cli().command(arguments);
    let mut running = Running(command.stdout(File::create(&output)?).spawn()?);
    let status = loop {
        if let Some(status) = running.0.try_wait()? {
            break status;
        }
        observe(running.0.id())?;
        cluster.env.sleep(interval).await;
    };
    let output = fs::read_to_string(output)?;
    ensure!(
        status.success(),
        "{arguments:?} ended with {status}: {output}"
    );
    serde_json::from_str(&output).with_context(|| format!("{arguments:?} printed {output}"))
}
