//! The placement goal changes while counters sell. No sale is lost.

use anyhow::ensure;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    with_cluster,
    workload::WorkloadOptions,
};
use quorate_proto::admin::{GetStatusResponse, Health};
use serde_json::json;

use crate::{
    checks::{Fields as _, Text as _},
    commands::Commands as _,
    sales::Sales,
    setup::{kill_nodes, start_nodes, with_nodes},
    station::rows,
};

/// Sets the number of replicas, and waits until every shard has them and no node keeps another.
async fn resize(cluster: &Cluster, replicas: usize) -> anyhow::Result<()> {
    let ended = cluster.ok(&format!("admin placement --replicas {replicas} --watch"))?;
    ended.has(json!({"state": "OPERATION_STATE_DONE"}))?;
    let is_reached = async |status: &GetStatusResponse| {
        let hosted: u32 = status.nodes.iter().map(|node| node.replicas).sum();
        status.health() == Health::Ok
            && status.shards.iter().all(|it| it.replicas.len() == replicas)
            && hosted as usize == replicas * status.shards.len()
    };
    cluster
        .await_status("the goal is reached", is_reached)
        .await
        .map(drop)
}

#[test]
fn five_replicas_survive_two_failures_and_become_three_again() {
    let options = ClusterOptions {
        zones: Some(3),
        // New replicas need snapshots.
        log_keep_seconds: Some(0),
        ..with_nodes(5, 3)
    };
    with_cluster(options, async |cluster| {
        let sales = Sales::start(cluster, WorkloadOptions::with_slips(13)).await?;
        let refused = cluster.refusal("admin placement --leader-zones moon")?;
        refused.says("the zones are zone-1, zone-2, zone-3")?;
        let planned = cluster.ok("admin placement --replicas 5 --dry-run")?;
        ensure!(rows(&planned["moves"]).count() == 2 * 4, "{planned}");
        cluster.ok("admin placement")?.has(json!({"replicas": 3}))?;

        resize(cluster, 5).await?;
        kill_nodes(cluster, &[1, 3]);
        let is_led = async |status: &GetStatusResponse| {
            let mut leaders = status.shards.iter().map(|it| it.leader_node);
            status.shards_without_leader.is_empty() && leaders.all(|it| [2, 4, 5].contains(&it))
        };
        cluster.await_status("three nodes lead", is_led).await?;
        sales.go_on().await?;
        start_nodes(cluster, &[1, 3])?;
        cluster.await_whole().await?;

        resize(cluster, 3).await?;
        sales.finish(cluster).await
    });
}
