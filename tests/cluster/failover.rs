//! Nodes killed and frozen under load. In each case no acknowledged sale is lost, no person exceeds the limit, repeating a
//! request resolves its unknown outcome, and all replicas are equal at the end.

use std::{sync::Arc, time::Duration};

use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    judge::judge,
    probe::{PROBE_TIME_MAX, citizen_of_each_shard, time_to_first_grant},
    recorder::Recorder,
    with_cluster,
    workload::{Workload, WorkloadOptions},
};

use crate::PROGRAM;

/// Sales that must be granted before and after each fault.
const SALES: u64 = 300;
/// For these sales. Generous, because the machine may be busy: an election takes a second or two.
const SALES_TIME_MAX: Duration = Duration::from_secs(60);

async fn finish(cluster: &Cluster, workload: Workload) -> anyhow::Result<()> {
    workload.await_grants(SALES, SALES_TIME_MAX).await?;
    let report = judge(cluster, &workload.finish().await?, true).await?;
    println!("{report}");
    Ok(())
}

#[test]
fn a_leader_is_killed_under_load() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let workload = Workload::start(cluster, WorkloadOptions::new(1))?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        let leader = cluster.busiest_leader().await?;
        cluster.node(leader).kill();
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        cluster.node(leader).start(&[])?;
        cluster.await_whole().await?;
        finish(cluster, workload).await
    });
}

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
fn each_node_is_killed_in_turn() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        // Short time limits, so that some outcomes are unknown.
        let impatient = WorkloadOptions {
            call_time_limit: Duration::from_millis(400),
            ..WorkloadOptions::new(2)
        };
        let workload = Workload::start(cluster, impatient)?;
        for node in 1..=3 {
            workload.await_grants(SALES, SALES_TIME_MAX).await?;
            cluster.node(node).kill();
            workload.await_grants(SALES, SALES_TIME_MAX).await?;
            cluster.node(node).start(&[])?;
            cluster.await_whole().await?;
        }
        finish(cluster, workload).await
    });
}

#[test]
fn all_nodes_are_killed_at_once_and_restarted() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let workload = Workload::start(cluster, WorkloadOptions::new(3))?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        for node in &mut cluster.nodes {
            node.kill();
        }
        for node in &mut cluster.nodes {
            node.start(&[])?;
        }
        cluster.await_whole().await?;
        finish(cluster, workload).await
    });
}

#[test]
fn a_leader_is_frozen_for_ten_seconds() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let workload = Workload::start(cluster, WorkloadOptions::new(4))?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        let leader = cluster.busiest_leader().await?;
        cluster.node(leader).freeze()?;
        // The process is frozen for ten seconds and does not notice it.
        cluster.env.sleep(Duration::from_secs(10)).await;
        // The others sell without it.
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        cluster.node(leader).thaw()?;
        cluster.await_whole().await?;
        finish(cluster, workload).await
    });
}
