//! Creates the replicas that the cluster view places on this node, and deletes those that were moved away.

use std::sync::Arc;

use quorate_proto::shard_map::{ShardInfo, ShardMap};

use super::merge::{as_decided, follow_merges};
use super::plan::{self, LocalNode};
use super::repair::{follow_repairs, restarting_on};
use crate::failure::{AFTER_REMOVAL, Cause, REMOVED};
use crate::mending::Keeper;
use crate::shard::ReplicaSet;
use crate::storage::StorageError;
use crate::system::System;

/// Opens the replicas that splits have prepared, creates those that each new view places on this node, and deletes those that it
/// has replaced, until the node stops. Stops the node if it was removed from the cluster. If another disk has replaced this one,
/// its replicas stay as they are, and the node stops when their votes are no longer needed.
pub(crate) async fn run_replica_placement(
    incarnation: u64,
    replicas: Arc<ReplicaSet>,
    keeper: Arc<Keeper>,
    system: Arc<System>,
) {
    let mut view = system.views.subscribe();
    let mut has_new_ranges = true;
    loop {
        if has_new_ranges && let Err(error) = replicas.open_split_off().await {
            return system.failure.raise(error);
        }
        let known = view.borrow_and_update().clone();
        if let Some(known) = known.map(|it| as_decided(it, &replicas)) {
            if known.view().removed.contains(&(system.this, incarnation)) {
                if !known.view().may_need_disk(system.this, incarnation) {
                    return system.failure.raise(Cause::new(
                        "following the cluster view",
                        format!("{REMOVED}: {AFTER_REMOVAL}"),
                    ));
                }
            } else if let Err(error) = place_replicas(&known, incarnation, &replicas, &keeper).await
            {
                system.failure.raise(error);
                return;
            }
        }
        has_new_ranges = tokio::select! {
            biased;
            () = replicas.ranges_changed() => true,
            // The sender lives as long as `system`.
            _ = view.changed() => false,
        };
    }
}

async fn place_replicas(
    view: &ShardMap,
    incarnation: u64,
    replicas: &Arc<ReplicaSet>,
    keeper: &Arc<Keeper>,
) -> Result<(), StorageError> {
    let node = replicas.system.this;
    let shards = || view.shards().iter().chain([view.system()]);
    let local = || {
        let groups = replicas.groups();
        let here = groups.iter().map(|group| (group.shard(), group.replica()));
        LocalNode {
            node,
            incarnation,
            replicas: here.collect(),
        }
    };
    follow_merges(view, replicas, keeper).await?;
    follow_repairs(view, incarnation, replicas, keeper).await?;
    let mut surplus = plan::surplus_replicas(shards(), &local());
    surplus.extend(plan::outdated_replicas(view.view(), &local()));
    surplus.retain(|(shard, it)| {
        !view
            .shard(*shard)
            .is_some_and(|info| info.has_given_up(*it))
    });
    for (shard, replica) in surplus {
        replicas.remove(shard, replica).await?;
    }
    // A replica that is on another disk of this node must not be created here.
    let is_absent = |info: &ShardInfo| {
        let replica = info.replica_on(node);
        replica.is_some_and(|replica| view.view().is_absent(info.shard, replica))
    };
    let shards = || shards().filter(|info| !is_absent(info) && restarting_on(info, node).is_none());
    let known_incarnation = view.node(node).map(|node| node.incarnation);
    // A node that has skipped a split with a snapshot needs an empty replica of the new shard, which may have no majority
    // otherwise. On the other nodes, that range is claimed.
    let split_off = shards().filter_map(ShardInfo::parts);
    let split_off: Vec<ShardInfo> = split_off.map(|[_, upper]| upper).collect();
    for new in plan::missing_replicas(known_incarnation, shards().chain(&split_off), &local()) {
        replicas.create(new.hosted, new.form).await?;
    }
    Ok(())
}
