//! What a node does on its own: it registers itself at every start, creates the replicas that the cluster view places
//! here, and deletes those that were moved away.

use std::sync::Arc;

use quorate_proto::cluster::{NodeInfo, SystemCommand, SystemOutcome};
use quorate_proto::shard_map::{ShardInfo, ShardMap};

use super::plan::{self, LocalNode};
use crate::failure::{Cause, REMOVED};
use crate::limits;
use crate::shard::ReplicaSet;
use crate::storage::StorageError;
use crate::system::System;

/// Registers this node and its disk with the system shard.
///
/// If the cluster refuses it, for example because its configuration differs, the node stops. If the cluster cannot spare
/// the node's lost replicas yet, the node waits.
pub(crate) async fn run_registration(node: NodeInfo, fingerprint: String, system: Arc<System>) {
    let mut view = system.views.subscribe();
    if view.wait_for(Option::is_some).await.is_err() {
        return;
    }
    let command = SystemCommand::RegisterNode {
        node,
        fingerprint,
        has_system_replica: system.replica.borrow().is_some(),
    };
    let mut waits = false;
    loop {
        match system.propose(command.clone()).await {
            Ok(SystemOutcome {
                refused: Some(why),
                refused_for_now: true,
                ..
            }) => {
                if !std::mem::replace(&mut waits, true) {
                    tracing::warn!("this node cannot join the cluster yet: {why}");
                }
            }
            Ok(outcome) => {
                if let Some(why) = outcome.refused {
                    system.failure.raise(Cause::new("joining the cluster", why));
                }
                return;
            }
            Err(error) => tracing::debug!(%error, "not registered yet"),
        }
        system.env.sleep(limits::RECONNECT_PAUSE_MAX).await;
    }
}

/// Opens the replicas that splits have prepared, creates those that each new view places on this node, and deletes those that it
/// has replaced, until the node stops. Stops the node if it was removed from the cluster. If another disk has replaced this one,
/// its replicas stay as they are, and the node stops when their votes are no longer needed.
pub(crate) async fn run_replica_placement(
    incarnation: u64,
    replicas: Arc<ReplicaSet>,
    system: Arc<System>,
) {
    let mut view = system.views.subscribe();
    let mut has_new_ranges = true;
    loop {
        if has_new_ranges && let Err(error) = replicas.open_split_off().await {
            return system.failure.raise(error);
        }
        let known = view.borrow_and_update().clone();
        if let Some(known) = known {
            if known.view().removed.contains(&(system.this, incarnation)) {
                if !known.view().is_refilling(system.this) {
                    return system
                        .failure
                        .raise(Cause::new("following the cluster view", REMOVED));
                }
            } else if let Err(error) = place_replicas(&known, incarnation, &replicas).await {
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
    replicas: &ReplicaSet,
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
    for (shard, replica) in plan::surplus_replicas(shards(), &local()) {
        replicas.remove(shard, replica).await?;
    }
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
