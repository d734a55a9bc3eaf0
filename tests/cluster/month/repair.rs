//! A repair after which one of two shards lacks the last sales, and the other has them.
//!
//! | the shard that is behind has | the sale is |
//! |---|---|
//! | the station | paid: delivered again, or booked as `corrected` |
//! | the holder | paid, and pointed out as `lost` |
//! | both | in no book of the ledger; `recheck_from` warns of it |

use std::{fs, path::Path, time::Duration};

use anyhow::{Context as _, Result, ensure};
use quorate_harness::{archive::Archive, cluster::Cluster, shelves::drained};
use quorate_link::CLOCK_SPEED_MAX;
use serde_json::{Value, json};

use super::{PAUSE, read_feed, station::Station};
use crate::{
    checks::{Fields as _, until},
    commands::{Commands as _, feed_reader},
    station::rows,
};

/// It is repaired from a replica that was down. The other shard is repaired from a backup with all sales.
pub(super) const SHARD_BEHIND: u32 = 1;

/// An outbox keeps its last deliveries, and repeats them after a repair. Those of the first round are gone by then.
const ROUNDS: u8 = 3;

/// A verification reports differences only if its checkpoints are less than 50 s apart. At full speed, that is 14 ms.
const SLOWDOWN: u32 = 12;

/// More than the minute for which an outbox keeps a delivery, on the slower clock.
const ROUND_PAUSE: Duration = Duration::from_millis(250);

const SURVIVOR: u64 = 3;
const LOST_NODES: [u64; 2] = [1, 2];

/// Restores everything into a cluster whose clock continues more slowly.
pub(super) async fn slow_successor(old: &mut Cluster) -> Result<Cluster> {
    let archive = Archive::new(old)?;
    archive.create(old)?;
    let mut new = old.successor(2).await?;
    // The clock is fixed when a cluster is founded, so it is founded again.
    new.kill_all();
    (1..=3).try_for_each(|node| new.wipe(node))?;
    let (file, now_ms) = (new.path("cluster.toml"), new.env.unix_ms());
    let mut lines = Vec::new();
    for line in fs::read_to_string(&file)?.lines() {
        lines.push(match line.split_once(" = ") {
            Some(("speed", _)) => format!("speed = {}", CLOCK_SPEED_MAX / SLOWDOWN),
            Some(("started_real_ms", started)) => {
                let passed_ms = (now_ms - started.parse::<i64>()?) * i64::from(SLOWDOWN);
                format!("started_real_ms = {}", now_ms - passed_ms)
            }
            _ => line.to_owned(),
        });
    }
    fs::write(file, lines.join("\n"))?;
    for process in new.nodes.iter_mut().chain(&mut new.gateways) {
        process.start(&[])?;
    }
    new.founder_as(new.operator()?).found().await?;
    new.await_whole().await?;
    archive.restore(&new, None, 0)?;
    new.await_whole().await?;
    Ok(new)
}

/// Loses two of three nodes, repairs the shards, and accepts the differences.
pub(super) async fn lose_sales(
    cluster: &mut Cluster,
    stations: &mut [Station],
    feed: &Path,
) -> Result<()> {
    drained(cluster).await?;
    // After a verification, every replica has every earlier sale.
    cluster.verify().await?;
    let (cli, env) = (cluster.cli(), cluster.env.clone());
    cluster.node(SURVIVOR).stop(&env).await?;
    for round in 0..ROUNDS {
        for (number, station) in stations.iter_mut().enumerate() {
            station
                .sell_before_the_repair(&format!("ZZR{round}{number}"))
                .await?;
        }
        drained(cluster).await?;
        env.sleep(ROUND_PAUSE).await;
    }
    read_feed(&feed_reader(cluster)?, feed)?;
    let archive = Archive::new(cluster)?;
    archive.create(cluster)?;
    for node in LOST_NODES {
        cluster.node(node).kill();
        cluster.wipe(node)?;
    }
    // A restarted node trusts its clock only beside another, so the empty ones start before the repair.
    for node in &mut cluster.nodes {
        node.start(&[])?;
    }
    let is_noticed = || {
        let plan = cli.ok("admin shard repair --dry-run").unwrap_or_default();
        let is_survivors = |it: &&Value| it["shard"] != 0 && it["source_node"] == SURVIVOR;
        rows(&plan["shards"]).filter(is_survivors).count() == 2
    };
    until(&env, "one node has the shards", is_noticed).await?;

    cli.ok(&format!(
        "admin shard repair --yes --shard 0 --shard {SHARD_BEHIND}"
    ))?;
    let from_archive = archive.arguments(&["admin", "shard", "repair", "--yes", "--from"]);
    let other = cli.run(0, &from_archive)?;
    let sources = rows(&other["shards"]).map(|shard| &shard["source"]);
    ensure!(sources.eq(["SOURCE_ARCHIVE"]), "{other}");
    cluster.await_whole().await?;
    drained(cluster).await?;

    let shown = accept(cluster, &[]).await?;
    let code = shown["code"]
        .as_str()
        .context("the repair has left no difference")?;
    let confirmed = accept(cluster, &["--confirm", code, "--reason", "repair"]).await?;
    confirmed.has(json!({"accepted": true}))
}

/// Runs `admin stock accept`. It asks to be run again if its checkpoints are 50 s apart, which is 167 ms on this clock.
async fn accept(cluster: &Cluster, options: &[&str]) -> Result<Value> {
    let arguments = [&["admin", "stock", "accept", "--all"], options].concat();
    let end = cluster.env.monotonic() + cluster.settles_in();
    loop {
        match cluster.cli().run(0, &arguments) {
            Err(error)
                if error.to_string().contains("verify again") && cluster.env.monotonic() < end =>
            {
                cluster.env.sleep(PAUSE).await
            }
            ended => return ended,
        }
    }
}
