//! One node has a damaged record, which it does not read at start-up.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use quorate_core::keys;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    with_cluster,
};
use quorate_node::{
    StorageTuning,
    seams::{Engine as _, Family, RocksEngine},
};
use quorate_proto::{admin::Health, ring::even_split};

use crate::PROGRAM;

const DAMAGED: u64 = 3;
const STOP_TIME_MAX: Duration = Duration::from_secs(60);

/// Sells once to each of the same citizens.
fn sell(cluster: &Cluster) -> anyhow::Result<()> {
    let load = "load --clients 8 --seed 1 --citizens 100 --count 100";
    let arguments: Vec<_> = load.split(' ').collect();
    cluster.cli().output(&arguments).map(drop)
}

/// Changes a bit in the record of a citizen. Damage to a table would not do: RocksDB may find it first, when it compacts the table.
async fn damage_a_record(cluster: &Cluster) -> anyhow::Result<()> {
    let data = cluster.path(&format!("node-{DAMAGED}/data"));
    let engine = RocksEngine::open(&data, StorageTuning::default())?;
    let (first, end) = keys::data_range(even_split(1)[0]);
    let key = engine.first_key(Family::State, &first, &end)?;
    let key = key.context("no citizen has a record")?;
    let mut record = engine.get(Family::State, &key)?.context("no record")?;
    record[1] ^= 1;
    engine.write_state([(key, Some(record))].into())?;
    Ok(engine.flush_state().await?)
}

/// A failed digest must reach the node's status, not only the caller of `admin verify`. The cause of the later stop is in
/// openraft's error.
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
        damage_a_record(cluster).await?;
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
