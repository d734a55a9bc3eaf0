//! A table of one node is damaged in a block that the node does not read at start-up.

use std::{fs, time::Duration};

use anyhow::{Context as _, ensure};
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    with_cluster,
};
use quorate_proto::admin::Health;

use crate::PROGRAM;

const DAMAGED: u64 = 3;
const STOP_TIME_MAX: Duration = Duration::from_secs(60);

/// Sells once to each of the same citizens.
fn sell(cluster: &Cluster) -> anyhow::Result<()> {
    let load = "load --clients 64 --seed 1 --citizens 3000 --count 3000";
    let arguments: Vec<_> = load.split(' ').collect();
    cluster.cli().output(&arguments).map(drop)
}

/// Changes a byte among the citizens' records.
fn damage_largest_table(cluster: &Cluster) -> anyhow::Result<()> {
    let mut tables = Vec::new();
    for file in fs::read_dir(cluster.path(&format!("node-{DAMAGED}/data/db/state")))? {
        let path = file?.path();
        if path.extension().is_some_and(|extension| extension == "sst") {
            tables.push((fs::read(&path)?, path));
        }
    }
    let largest = tables.into_iter().max_by_key(|(bytes, _)| bytes.len());
    let (mut bytes, path) = largest.context("the state has no table")?;
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    Ok(fs::write(path, bytes)?)
}

#[test]
fn damage_is_reported_after_a_verification_and_named_when_it_stops_the_node() {
    let options = ClusterOptions {
        shards: 1,
        ..ClusterOptions::new(PROGRAM)
    };
    with_cluster(options, async |cluster| {
        let env = cluster.env.clone();
        sell(cluster)?;
        cluster.verify().await?;
        cluster.node(DAMAGED).ask_to_end()?;
        cluster.node(DAMAGED).ended(&env, STOP_TIME_MAX).await?;
        damage_largest_table(cluster)?;
        cluster.node(DAMAGED).start(&[])?;
        cluster.await_whole().await?;

        cluster.cli().run(6, &["admin", "verify"])?;
        let status = cluster.status().await?;
        let healths: Vec<_> = status.nodes.iter().map(|node| node.health()).collect();
        ensure!(
            healths == [Health::Ok, Health::Ok, Health::Bad],
            "{status:?}"
        );
        ensure!(status.nodes[2].detail.contains("checksum"), "{status:?}");

        sell(cluster)?;
        cluster.node(DAMAGED).ended(&env, STOP_TIME_MAX).await?;
        let log = cluster.node(DAMAGED).log();
        let last = log.lines().rfind(|line| line.contains("the node stopped"));
        ensure!(last.is_some_and(|line| line.contains("checksum")), "{log}");
        Ok(())
    });
}
