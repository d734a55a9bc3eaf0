//! Repairs shards that have lost their majority for good (`docs/internals/adr/0031`).
//!
//! A repaired shard has one new replica. Once that leads and has its rows, the shard gets the others back, one at a time.
//!
//! Invariants: a repair gives up every replica that the shard had; the new ids are higher than any that those replicas, or a
//! system shard that was given up, can know.

use quorate_proto::{
    cluster::{ClusterView, JoiningReplica, ShardInfo},
    deferred::DeferredWrite,
    ids::{Epoch, NodeId, ReplicaId, ShardId},
    repair::{DataRepair, RepairSource, RepairedShard, ShardRepair, SystemRepair},
};

use super::{Decided, check_known, deferred, disks, planner, shard_mut};
use crate::{ledger::versions, limits};

/// The view with which the system shard starts again. `at_ms`: the time for the audit log, Unix milliseconds.
///
/// # Errors
/// It is refused; the reason as a sentence.
pub fn repaired_view(
    mut view: ClusterView,
    repair: &SystemRepair,
    at_ms: i64,
) -> Result<ClusterView, String> {
    // A gateway may have seen a repair whose node has stopped before any other node saw it.
    check_possible(&view, view.repairs().min(repair.repairs_before))?;
    check_known(&view, repair.node)?;
    let number = repair.repairs_before + 1;
    for info in &mut view.shards {
        info.next_replica_id.0 += limits::REPAIR_REPLICA_IDS_SKIPPED;
    }
    let restarted = restart(
        &mut view,
        ShardId::SYSTEM,
        repair.node,
        RepairSource::View,
        number,
    )?;
    view.version = restarted.start();
    let known = view.nodes.iter().map(|info| info.id);
    view.unresponsive = known
        .filter(|it| repair.unresponsive.contains(it))
        .collect();
    deferred::push(
        &mut view,
        DeferredWrite::Action(repair.action.clone()),
        at_ms,
    );
    Ok(view)
}

/// Starts data shards again. A split or a merge that is under way counts as finished: the source catches up on it when it is reopened.
pub(super) fn repair_shards(mut view: ClusterView, repair: &DataRepair, at_ms: i64) -> Decided {
    check_possible(&view, repair.repairs_before)?;
    finish_splits(&mut view, &repair.shards)?;
    for repaired in &repair.shards {
        view.finish_merge(repaired.shard);
    }
    for repaired in &repair.shards {
        if view.merge_of(repaired.shard).is_some() {
            return Err("a merge has begun meanwhile: plan the repair again".to_owned());
        }
        let RepairedShard {
            shard,
            range,
            node,
            source,
        } = *repaired;
        check_known(&view, node)?;
        let info = shard_mut(&mut view, shard)?;
        if info.range != Some(range) || source == RepairSource::View {
            return Err(format!(
                "shard {shard} is not as it was planned: plan the repair again"
            ));
        }
        let restarted = restart(&mut view, shard, node, source, repair.repairs_before + 1)?;
        shard_mut(&mut view, shard)?.epoch = Epoch(restarted.start());
    }
    deferred::push(
        &mut view,
        DeferredWrite::Action(repair.action.clone()),
        at_ms,
    );
    Ok(Some(view))
}

/// Gives a joining replica to each repaired shard that lacks one and can get it now. Called after each change of the view.
pub(super) fn advance(view: &mut ClusterView) {
    for at in 0..view.shards.len() {
        let info = &view.shards[at];
        let is_due = info.replicas_lacking() > 0
            && !info.is_changing_voters()
            && info.joining.is_none()
            && info.splitting.is_none();
        let avoided = info.repair.and_then(|repair| repair.avoided);
        if is_due && let Some(node) = planner::additional_host(view, at, avoided.as_slice()) {
            let info = &mut view.shards[at];
            info.joining = Some(JoiningReplica {
                replica: disks::new_id(info),
                node,
                replaces: planner::NO_NODE,
                operation: 0,
            });
        }
    }
}

/// The lowest id for a new shard. A system shard that was given up may have assigned the next ones.
pub(super) fn first_free_shard(view: &ClusterView) -> ShardId {
    let system = view.shards.iter().find(|info| info.shard.is_system());
    let number = system
        .and_then(|info| info.repair)
        .map_or(0, |it| it.number);
    ShardId(number as u32 * limits::REPAIR_SHARD_IDS_SKIPPED)
}

fn check_possible(view: &ClusterView, repairs_before: u64) -> Result<(), String> {
    if !versions::can_repair(view) {
        let version = view.cluster_version;
        return Err(format!(
            "a repair needs cluster version 4, but the cluster is at {version}"
        ));
    }
    if view.is_being_restored() {
        return Err("a backup is being restored: restore it into another new cluster".to_owned());
    }
    if view.repairs() != repairs_before {
        return Err("another repair was made meanwhile: plan the repair again".to_owned());
    }
    Ok(())
}

fn finish_splits(view: &mut ClusterView, shards: &[RepairedShard]) -> Result<(), String> {
    let is_repaired = |shard: ShardId| shards.iter().any(|it| it.shard == shard);
    let splits = view.shards.iter();
    let splits = splits.filter_map(|info| Some((info.shard, info.splitting?.new_shard)));
    for (old, new) in splits.collect::<Vec<_>>() {
        if is_repaired(old) != is_repaired(new) {
            return Err(format!(
                "shard {new} is being split off from shard {old}: repair both together"
            ));
        }
        if is_repaired(old) {
            view.finish_split(new);
        }
    }
    Ok(())
}

/// Replaces all replicas of a shard by a new one on `node`.
fn restart(
    view: &mut ClusterView,
    shard: ShardId,
    node: NodeId,
    source: RepairSource,
    number: u64,
) -> Result<ShardRepair, String> {
    view.last_repair = Some(number);
    view.loss_dated_ms = None;
    view.absent.retain(|absent| absent.shard != shard);
    let replicas_max = view.replicas_wanted();
    let info = shard_mut(view, shard)?;
    let replica: ReplicaId = disks::new_id(info);
    let repair = ShardRepair {
        number,
        replica,
        pending: Some(source),
        replicas_wanted: (info.replicas.len() + info.replicas_lacking()).min(replicas_max) as u32,
        avoided: None,
    };
    *info = ShardInfo {
        replicas: vec![(replica, node)],
        forming: None,
        refilling: vec![replica],
        joining: None,
        chosen_leader: None,
        pinned_leader: None,
        leaving: None,
        repair: Some(repair),
        ..info.clone()
    };
    Ok(repair)
}
