//! A node that lost its disk joins again: it gets new replica ids, catches up by snapshot, and has the same data as the
//! others.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    with_cluster,
    workload::WorkloadOptions,
};
use quorate_proto::admin::GetStatusResponse;

use crate::{checks::Text as _, sales::Sales, setup::with_shards};

const REPLACED: u64 = 3;

/// More entries than a log retains, so that an empty replica needs a snapshot.
const ENTRIES: u64 = 3_000;

/// The replica ids of each shard, and which of them is on the replaced node.
fn replicas(status: &GetStatusResponse) -> BTreeMap<u32, (BTreeSet<u64>, Option<u64>)> {
    let shards = status.shards.iter().map(|shard| {
        let replicas = || shard.replicas.iter();
        let ids = replicas().map(|replica| replica.replica_id).collect();
        let there = replicas().find(|replica| replica.node_id == REPLACED);
        (shard.shard, (ids, there.map(|replica| replica.replica_id)))
    });
    shards.collect()
}

/// Waits until the nodes that survive have purged the log of each data shard.
async fn logs_are_purged(cluster: &Cluster) -> anyhow::Result<()> {
    // Each step has a deadline of its own, so a slow machine fails only if the logs stop growing.
    for entries in (0..=ENTRIES).step_by(500) {
        let long = async |status: &GetStatusResponse| {
            let data = status.shards.iter().filter(|shard| shard.shard != 0);
            data.flat_map(|shard| &shard.replicas)
                .all(|replica| replica.applied_index > entries)
        };
        cluster.await_status("every log grows", long).await?;
    }
    for node in [1, 2] {
        for shard in 1..=cluster.shards() {
            let purged = format!("purged the log shard={shard} ");
            cluster.await_logged(node, &purged).await?;
        }
    }
    Ok(())
}

#[test]
fn a_wiped_node_is_replaced_under_new_replica_ids() {
    let options = ClusterOptions {
        log_keep_seconds: Some(0),
        ..with_shards(2)
    };
    with_cluster(options.logging_flushes(), async |cluster| {
        let busy = WorkloadOptions {
            clients: 24,
            interval: Duration::from_millis(2),
            ..WorkloadOptions::new(6)
        };
        let sales = Sales::start(cluster, busy).await?;
        logs_are_purged(cluster).await?;
        let before = replicas(&cluster.await_whole().await?);
        cluster.node(REPLACED).kill();
        cluster.wipe(REPLACED)?;
        sales.go_on().await?;
        // The option founds no cluster, because there is one already.
        cluster.node(REPLACED).start(&["--bootstrap"])?;
        cluster
            .await_status("every replica on the node is a new one", async |status| {
                replicas(status).iter().all(|(shard, (ids, there))| {
                    let (old_ids, _) = &before[shard];
                    ids.len() == 3 && there.is_some_and(|id| !old_ids.contains(&id))
                })
            })
            .await?;
        for (shard, (ids, _)) in replicas(&cluster.await_whole().await?) {
            let (old_ids, old) = &before[&shard];
            let newest = old_ids.last().copied().unwrap_or_default();
            let added: Vec<_> = ids.difference(old_ids).collect();
            assert!(
                added.iter().all(|id| **id > newest) && old.is_none_or(|old| !ids.contains(&old)),
                "shard {shard}: a replica id was used again: {old_ids:?} became {ids:?}"
            );
        }
        sales.finish(cluster).await?;
        cluster.node(REPLACED).log().says("installing a snapshot")?;
        Ok(())
    });
}
