//! The placement goal changes while counters sell. No sale is lost.

use std::time::Duration;

use anyhow::ensure;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    judge::judge,
    with_cluster,
    workload::{Workload, WorkloadOptions},
};
use quorate_proto::admin::{GetStatusResponse, Health};

use crate::PROGRAM;

const SALES: u64 = 200;
const SALES_TIME_MAX: Duration = Duration::from_secs(60);

/// Sets the number of replicas, and waits until every shard has them and no node keeps another.
async fn resize(cluster: &Cluster, replicas: usize) -> anyhow::Result<()> {
    let command = [
        "admin",
        "placement",
        "--replicas",
        &replicas.to_string(),
        "--watch",
    ];
    let ended = cluster.cli().run(0, &command)?;
    ensure!(ended["state"] == "OPERATION_STATE_DONE", "{ended}");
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
        nodes: 5,
        zones: Some(3),
        shards: 3,
        // New replicas need snapshots.
        log_keep_seconds: Some(0),
        ..ClusterOptions::new(PROGRAM)
    };
    with_cluster(options, async |cluster| {
        let cli = cluster.cli();
        let workload = Workload::start(cluster, WorkloadOptions::with_slips(13))?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        let refused = cli.error(2, &["admin", "placement", "--leader-zones", "moon"])?;
        ensure!(
            refused.contains("the zones are zone-1, zone-2, zone-3"),
            "{refused}"
        );
        let planned = cli.run(0, &["admin", "placement", "--replicas", "5", "--dry-run"])?;
        ensure!(
            planned["moves"].as_array().map(Vec::len) == Some(2 * 4),
            "{planned}"
        );
        let goal = cli.run(0, &["admin", "placement"])?;
        ensure!(goal["replicas"] == 3, "{goal}");

        resize(cluster, 5).await?;
        cluster.node(1).kill();
        cluster.node(3).kill();
        let is_led = async |status: &GetStatusResponse| {
            let mut leaders = status.shards.iter().map(|it| it.leader_node);
            status.shards_without_leader.is_empty() && leaders.all(|it| [2, 4, 5].contains(&it))
        };
        cluster.await_status("three nodes lead", is_led).await?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        cluster.node(1).start(&[])?;
        cluster.node(3).start(&[])?;
        cluster.await_whole().await?;

        resize(cluster, 3).await?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        let report = judge(cluster, &workload.finish().await?, true).await?;
        println!("{report}");
        Ok(())
    });
}
