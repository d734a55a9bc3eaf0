//! A verification is interrupted under sales, and continued after a split and a restart.

use std::{fs, time::Duration};

use anyhow::{Context as _, bail, ensure};
use prost::Message as _;
use quorate_harness::{cluster::Cluster, with_cluster, workload::WorkloadOptions};
use quorate_proto::admin::{RunVerificationRequest, run_verification_response::Event};
use sha2::{Digest as _, Sha256};

use crate::{checks::until, commands::Commands as _, sales::Sales, setup::with_shards};

const SHARDS: usize = 4;
const TIME_MAX: Duration = Duration::from_secs(60);

/// The checkpoints that a node keeps: each has a thread.
fn checkpoints(pid: u32) -> usize {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter();
    let names = threads
        .flatten()
        .flatten()
        .map(|thread| fs::read_to_string(thread.path().join("comm")));
    names
        .flatten()
        .filter(|name| name == "checkpoint\n")
        .count()
}

/// Begins a verification, and kills the gateway when it has sent the first state. Returns a progress file with that state.
async fn interrupted(cluster: &mut Cluster) -> anyhow::Result<Vec<u8>> {
    for _ in 0..20 {
        let before = cluster.node_pids()?.into_iter().map(checkpoints).max();
        let mut verification = cluster.operator()?.verification(&[], TIME_MAX).await?;
        let mut parts = Vec::new();
        loop {
            if let Event::Saved(saved) = verification.next().await? {
                let part = RunVerificationRequest { saved: saved.part };
                parts.extend(part.encode_length_delimited_to_vec());
                if saved.last {
                    break;
                }
            }
        }
        cluster.gateways[0].kill();
        cluster.gateways[0].start(&[])?;
        cluster.await_whole().await?;
        // A cluster of this size may have been verified before the kill.
        let after = cluster.node_pids()?.into_iter().map(checkpoints).min();
        if after > before {
            return Ok([
                b"quorate verification 1\n",
                &parts[..],
                &Sha256::digest(&parts),
            ]
            .concat());
        }
    }
    bail!("every verification ended before it was interrupted")
}

#[test]
fn a_verification_is_continued_after_a_split_and_the_restart_of_a_node() {
    with_cluster(with_shards(SHARDS as u32), async |cluster| {
        let (cli, file) = (cluster.cli(), cluster.path("progress"));
        let verify = format!("admin verify --progress-file {}", file.display());
        let sales = Sales::start(cluster, WorkloadOptions::with_slips(41)).await?;
        cli.ok(&verify)?;
        ensure!(!file.exists());
        let pids = cluster.node_pids()?;
        let are_freed = || pids.iter().all(|pid| checkpoints(*pid) == 0);
        until(&cluster.env, "the checkpoints are freed", are_freed).await?;

        let saved = interrupted(cluster).await?;
        cli.ok("admin shard split --shard 1 --watch")?;
        sales.go_on_without(cluster, 1).await?;
        cluster.await_whole().await?;

        for other in [&saved[..saved.len() - 1], b"code,name\n"] {
            fs::write(&file, other)?;
            cli.refusal(&verify)?;
            ensure!(fs::read(&file)? == other);
        }
        fs::write(&file, saved)?;
        let continued = cli.ok(&verify)?;
        let shards = continued["shards"].as_array().context("no shards")?;
        ensure!(shards.len() == 1 + SHARDS, "it started again: {continued}");
        ensure!(!file.exists());
        sales.finish(cluster).await
    });
}
