//! Nodes killed and frozen under load. In each case no acknowledged sale is lost, no person exceeds the limit, repeating a
//! request resolves its unknown outcome, and all replicas are equal at the end. Each sale reaches the stock of its site exactly once.

use std::{sync::Arc, time::Duration};

use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    judge::judge,
    probe::{PROBE_TIME_MAX, citizen_of_each_shard, time_to_first_grant},
    recorder::Recorder,
    with_cluster,
    workload::WorkloadOptions,
};

use crate::{PROGRAM, sales::Sales};

#[test]
fn every_shard_of_a_dead_leader_grants_again() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let mut citizens = citizen_of_each_shard(cluster, 0).await?;
        let leader = cluster.busiest_leader().await?;
        let led = cluster.led_by(leader).await?;
        citizens.retain(|shard, _| led.contains(shard));
        let recorder = Arc::new(Recorder::new(cluster, PROBE_TIME_MAX));
        let times = time_to_first_grant(cluster, &recorder, &citizens, |cluster| {
            cluster.node(leader).kill();
            Ok(())
        });
        let times = times.await?;
        println!("node {leader} is dead; shards grant again after {times:?}");
        assert_eq!(times.len(), led.len(), "shards that were asked");
        cluster.node(leader).start(&[])?;
        cluster.await_whole().await?;
        recorder.list_everybody(&cluster.terminal(0)?).await?;
        let report = judge(cluster, &recorder.take(), true).await?;
        assert_eq!(report.grants, times.len() as u64);
        Ok(())
    });
}

#[test]
fn a_leader_is_frozen_for_ten_seconds() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let sales = Sales::start(cluster, WorkloadOptions::new(4)).await?;
        let leader = cluster.busiest_leader().await?;
        cluster.node(leader).freeze()?;
        // The process is frozen for ten seconds and does not notice it.
        cluster.env.sleep(Duration::from_secs(10)).await;
        // The others sell without it.
        sales.go_on().await?;
        cluster.node(leader).thaw()?;
        cluster.await_whole().await?;
        sales.finish(cluster).await
    });
}

/// So the leaders of the buyers' shards and of the sites' shards are killed.
async fn kill_each_node(cluster: &mut Cluster, sales: Sales) -> anyhow::Result<()> {
    for node in 1..=3 {
        sales.go_on_without(cluster, node).await?;
        cluster.await_whole().await?;
        sales.go_on().await?;
    }
    sales.finish(cluster).await
}

#[test]
fn each_node_is_killed_in_turn() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        // Short time limits, so that some outcomes are unknown.
        let mut impatient = WorkloadOptions::new(2);
        impatient.call_time_limit = Duration::from_millis(400);
        let sales = Sales::start(cluster, impatient).await?;
        kill_each_node(cluster, sales).await
    });
}

#[test]
fn each_node_is_killed_during_deliveries() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let sales = Sales::from_stock(cluster, 21).await?;
        kill_each_node(cluster, sales).await
    });
}

/// The outbox relays resume from the shards' state, and gateways have none.
#[test]
fn all_nodes_are_killed_at_once_and_then_all_processes() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let sales = Sales::from_stock(cluster, 22).await?;
        for gateways in [0, 1] {
            let mut processes = Vec::from_iter(&mut cluster.nodes);
            processes.extend(&mut cluster.gateways[..gateways]);
            for process in &mut processes {
                process.kill();
            }
            processes
                .into_iter()
                .try_for_each(|process| process.start(&[]))?;
            cluster.await_whole().await?;
            sales.go_on().await?;
        }
        sales.finish(cluster).await
    });
}
