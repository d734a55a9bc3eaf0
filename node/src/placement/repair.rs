//! Carries out this node's part of the repairs in the cluster view (`docs/internals/adr/0031`).
//!
//! Invariant: a replica that was given up is kept until the repaired shard has its rows and leads, unless it is in the way. If the
//! repair fails, it may be the source of the next one. Its later sales are kept after that too (`crate::mending`).

use std::sync::Arc;

use quorate_core::ledger::ShardMeta;
use quorate_proto::cluster::SystemCommand;
use quorate_proto::command::{Batch, Command, CommandBody, Split};
use quorate_proto::ids::{Epoch, NodeId};
use quorate_proto::repair::{Reopen, RepairSource, ShardRepair};
use quorate_proto::shard_map::{ShardInfo, ShardMap};

use super::merge;
use crate::limits;
use crate::mending::Keeper;
use crate::raft::{FirstEntries, Group};
use crate::shard::{Hosted, ReplicaSet};
use crate::storage::StorageError;

/// Deletes the replicas that repairs have given up, and opens those with which shards start again on this node.
pub(super) async fn follow_repairs(
    view: &ShardMap,
    incarnation: u64,
    replicas: &Arc<ReplicaSet>,
    keeper: &Arc<Keeper>,
) -> Result<(), StorageError> {
    let node = replicas.system.this;
    let is_own_disk = view
        .node(node)
        .is_some_and(|it| it.incarnation == incarnation);
    if view.view().repairs() == 0 || !is_own_disk {
        return Ok(());
    }
    delete_given_up(view, replicas, keeper).await?;
    for info in &view.view().shards {
        if let Some((repair, source)) = restarting_on(info, node) {
            restart(view, info, (repair, source), replicas).await?;
        }
    }
    Ok(())
}

/// The repair and its source, if the shard is to start again on this node.
pub(super) fn restarting_on(info: &ShardInfo, node: NodeId) -> Option<(ShardRepair, RepairSource)> {
    let repair = info
        .repair
        .filter(|it| info.replica_on(node) == Some(it.replica))?;
    Some((repair, repair.pending?))
}

async fn delete_given_up(
    view: &ShardMap,
    replicas: &ReplicaSet,
    keeper: &Arc<Keeper>,
) -> Result<(), StorageError> {
    let groups = replicas.groups();
    // An old majority may have split off shards that this view has never had. Only these need the claims, which read every replica.
    let has_unknown = groups.iter().any(|it| view.shard(it.shard()).is_none());
    let claims = has_unknown.then(|| replicas.claims()).transpose()?;
    let claims = claims.unwrap_or_default();
    for group in groups {
        let (shard, replica) = (group.shard(), group.replica());
        let owner = || view.shard_at(claims.get(&shard)?.first());
        let Some(info) = view.shard(shard).or_else(owner) else {
            continue;
        };
        let is_in_the_way = restarting_on(info, replicas.system.this)
            .is_some_and(|(_, source)| source != RepairSource::Replica);
        if !info.has_given_up(replica) || (info.pending_repair().is_some() && !is_in_the_way) {
            continue;
        }
        // The plan has seen a replica that is in the way, and has found the archive newer.
        if shard.is_system() || is_in_the_way {
            replicas.remove(shard, replica).await?;
        } else {
            keeper.give_up(shard, replica).await?;
        }
    }
    Ok(())
}

async fn restart(
    view: &ShardMap,
    info: &ShardInfo,
    (repair, source): (ShardRepair, RepairSource),
    replicas: &Arc<ReplicaSet>,
) -> Result<(), StorageError> {
    if source == RepairSource::Replica && replicas.group(info.shard).is_none() {
        let parts = merge::parts_of(info, view, replicas)?;
        replicas.merge_for_repair(&parts, info).await?;
    }
    let facts = match replicas.group(info.shard) {
        Some(group) if !info.has_given_up(group.replica()) => return Ok(()),
        Some(group) => Some(settled_facts(&group, replicas).await?),
        // The source has yet to be split off.
        None if source == RepairSource::Replica => return Ok(()),
        None => None,
    };
    let version = view.view().cluster_version;
    let mut entries = FirstEntries::new(repair.start(), repair.replica, version);
    // These come first, so that each new shard has a replica that was given up, and is repaired in its turn.
    let splits = facts
        .iter()
        .flat_map(|facts| missed_splits(view, info, facts));
    let splits: Vec<CommandBody> = splits.collect();
    if !splits.is_empty() {
        entries.push(&batch(splits, facts.as_ref()))?;
    }
    entries.push_sole_voter(replicas.system.this);
    match info.range {
        None => entries.push(&SystemCommand::AdoptView(Box::new(view.view().clone())))?,
        Some(range) => {
            let reopen = CommandBody::Reopen(Reopen {
                range,
                epoch: info.epoch,
                outbox_rows: facts.as_ref().map(|facts| facts.outbox_rows),
            });
            entries.push(&batch(vec![reopen], facts.as_ref()))?;
        }
    }
    let new = Hosted {
        shard: info.shard,
        replica: repair.replica,
        range: info.range,
        epoch: info.epoch,
    };
    replicas.restart_alone(new, entries).await
}

/// The facts of a replica. Waits while a snapshot replaces its state.
async fn settled_facts(group: &Group, replicas: &ReplicaSet) -> Result<ShardMeta, StorageError> {
    loop {
        if let Some(facts) = group.facts() {
            return facts.map_err(|error| StorageError::new("repairing a shard", error));
        }
        replicas.system.env.sleep(limits::RECONCILE_RETRY).await;
    }
}

/// The splits that leave a replica with the range that its shard has in the view. Those that its log has already are refused.
fn missed_splits(view: &ShardMap, info: &ShardInfo, facts: &ShardMeta) -> Vec<CommandBody> {
    let others = view
        .shards()
        .iter()
        .rev()
        .filter(|it| it.shard != info.shard);
    let splits = others.filter_map(|other| {
        let (at, new_shard) = (other.range?.first(), other.shard);
        facts
            .owns(at)
            .then_some(CommandBody::Split(Split { at, new_shard }))
    });
    splits.collect()
}

/// A batch that leaves the shard's clock as it is: this node may have no other one to compare its own with.
fn batch(bodies: Vec<CommandBody>, facts: Option<&ShardMeta>) -> Batch {
    let command = |body| Command {
        epoch: Epoch(0),
        body,
    };
    Batch {
        time_ms: facts.map_or(0, |facts| facts.clock_ms),
        commands: bodies.into_iter().map(command).collect(),
    }
}
