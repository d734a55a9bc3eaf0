//! Nodes join and leave, and shards are split, while counters sell. No sale is lost.

use std::{collections::BTreeSet, time::Duration};

use anyhow::ensure;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    judge::judge,
    with_cluster,
    workload::{Workload, WorkloadOptions},
};
use quorate_proto::admin::GetStatusResponse;

use crate::{PROGRAM, backup::Archive};

const SALES: u64 = 300;
const SALES_TIME_MAX: Duration = Duration::from_secs(60);

/// The system shard and eight data shards with three replicas each.
const REPLICAS: u32 = 27;

/// The number of replicas on each node, by node.
fn shares(status: &GetStatusResponse) -> Vec<(u64, u32)> {
    let nodes = status.nodes.iter();
    nodes.map(|node| (node.node_id, node.replicas)).collect()
}

/// Waits until every node has its share, and every shard has its replicas on three nodes.
async fn await_balance(cluster: &Cluster) -> anyhow::Result<()> {
    let is_balanced = async |status: &GetStatusResponse| {
        let shares = shares(status);
        let fair = REPLICAS / shares.len() as u32;
        let total: u32 = shares.iter().map(|(_, replicas)| replicas).sum();
        let spread = status.shards.iter().all(|shard| {
            let voters = shard.replicas.iter().filter(|replica| replica.voter);
            let nodes: BTreeSet<u64> = voters.map(|replica| replica.node_id).collect();
            nodes.len() == 3 && shard.replicas.len() == 3
        });
        let is_fair = |(_, replicas): &(u64, u32)| (fair - 1..=fair + 2).contains(replicas);
        total == REPLICAS && spread && shares.iter().all(is_fair)
    };
    let what = "every node has its share of the replicas";
    cluster.await_status(what, is_balanced).await.map(|_| ())
}

#[test]
fn a_cluster_grows_from_three_to_five_nodes_and_shrinks_again() {
    let options = ClusterOptions {
        joining: 2,
        // New replicas need snapshots.
        log_keep_seconds: Some(0),
        ..ClusterOptions::new(PROGRAM)
    };
    with_cluster(options, async |cluster| {
        let cli = cluster.cli();
        let workload = Workload::start(cluster, WorkloadOptions::with_slips(11))?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        let refused = cli.error(2, &["admin", "node", "drain", "1"])?;
        ensure!(refused.contains("add a node first"), "{refused}");

        for node in [4, 5] {
            cluster.node(node).start(&[])?;
            workload.await_grants(SALES, SALES_TIME_MAX).await?;
        }
        await_balance(cluster).await?;

        // Two founders leave, among them the one that formed the system shard.
        for node in ["1", "2"] {
            let planned = cli.run(0, &["admin", "node", "drain", node, "--dry-run"])?;
            ensure!(planned["operation"].is_null(), "{planned}");
            ensure!(!planned["moves"].is_null(), "{planned}");
            let early = cli.error(2, &["admin", "node", "remove", node])?;
            ensure!(early.contains("drain it first"), "{early}");
            let drained = cli.run(0, &["admin", "node", "drain", node, "--watch"])?;
            ensure!(drained["state"] == "OPERATION_STATE_DONE", "{drained}");
            cluster.node(node.parse()?).kill();
            workload.await_grants(SALES, SALES_TIME_MAX).await?;
            let removed = cli.run(0, &["admin", "node", "remove", node, "--watch"])?;
            ensure!(removed["state"] == "OPERATION_STATE_DONE", "{removed}");
        }
        await_balance(cluster).await?;

        // A removed node does not join again, and found no second cluster.
        cluster.node(1).start(&[])?;
        let env = cluster.env.clone();
        let ended = cluster.node(1).ended(&env, SALES_TIME_MAX).await?;
        ensure!(!ended.success(), "the removed node ended with {ended}");
        cluster.node(4).kill();
        cluster.node(4).start(&[])?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        let report = judge(cluster, &workload.finish().await?, true).await?;
        println!("{report}");
        Ok(())
    });
}

#[test]
fn shards_are_split_while_each_node_is_killed_and_a_backup_is_made() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let cli = cluster.cli();
        let split =
            |arguments: &[&str]| cli.run(0, &[&["admin", "shard", "split"], arguments].concat());
        let workload = Workload::start(cluster, WorkloadOptions::with_slips(12))?;
        workload.await_grants(SALES, SALES_TIME_MAX).await?;
        split(&["--shard", "1", "--watch"])?;
        let planned = split(&["--until", "12", "--dry-run"])?;
        ensure!(
            planned["splits"].as_array().map(Vec::len) == Some(3),
            "{planned}"
        );

        // Among the three are the leader of the system shard, and leaders and followers of the shards that are being split.
        for (node, shards) in [(1, "20"), (2, "32"), (3, "44")] {
            split(&["--until", shards])?;
            cluster.node(node).kill();
            workload.await_grants(SALES, SALES_TIME_MAX).await?;
            cluster.node(node).start(&[])?;
            split(&["--until", shards, "--watch"])?;
            cluster.await_whole().await?;
        }

        let archive = Archive::new(cluster)?;
        split(&["--until", "64"])?;
        archive.create(cluster)?;
        cli.run(0, &archive.arguments(&["admin", "backup", "verify"]))?;
        split(&["--until", "64", "--watch"])?;
        ensure!(cluster.await_whole().await?.shards.len() == 1 + 64);
        let report = judge(cluster, &workload.finish().await?, true).await?;
        println!("{report}");
        Ok(())
    });
}
