//! A node that starts with another disk: an empty one, or one that it had started without.
//!
//! The replicas on the disk that has gone become [`AbsentReplica`]s. Each shard refills its replica as soon as it can, whatever
//! the other shards of the node wait for. A disk that returns before then has its replicas back, so a volume that was not mounted
//! for one start costs nothing.
//!
//! Invariants: a replica id is used on one disk only; a shard refills one replica at a time, and none during a split or a merge; if a disk has
//! an absent replica, each of its replicas that a group may still count on is listed.

use quorate_proto::{
    cluster::{AbsentReplica, ClusterView, NodeInfo, ShardInfo},
    ids::{NodeId, ReplicaId, ShardId},
};

use crate::limits;

/// Whether a node registers with an absent disk, on the machine that has started without it. A machine that was replaced by one
/// at another address does not take its place back.
pub(super) fn is_back(view: &ClusterView, node: &NodeInfo) -> bool {
    let mut known = view.nodes.iter();
    view.is_absent_disk(node.id, node.incarnation)
        && known.any(|known| known.id == node.id && known.address == node.address)
}

/// Notes that a node runs with the disk `now` instead of `before`.
pub(super) fn exchange(view: &mut ClusterView, node: NodeId, before: u64, now: u64) {
    let is_here = |absent: &mut AbsentReplica| (absent.node, absent.disk) == (node, now);
    let listed = view.absent.clone();
    let back: Vec<AbsentReplica> = view.absent.extract_if(.., is_here).collect();
    for info in &mut view.shards {
        let shard = info.shard;
        if let Some(mut joining) = info.joining.filter(|joining| joining.node == node) {
            joining.replica = new_id(info);
            info.joining = Some(joining);
        }
        let Some(replica) = info.replica_on(node) else {
            continue;
        };
        if !listed
            .iter()
            .any(|absent| (absent.shard, absent.replica) == (shard, replica))
        {
            view.absent.push(AbsentReplica {
                shard,
                replica,
                node,
                disk: before,
            });
        }
        let returned = back.iter().find(|absent| absent.shard == shard);
        if let Some(returned) = returned.filter(|returned| returned.replica != replica) {
            // Its group may have removed it meanwhile, so the leader has to confirm its vote.
            replace(info, replica, returned.replica);
        }
    }
    forget_surplus_disks(view, node);
}

/// Gives a new id to each absent replica whose shard can refill it now. Called after each change of the view.
pub(super) fn advance(view: &mut ClusterView) {
    for absent in &view.absent {
        let is_merging = view.merge_of(absent.shard).is_some();
        let info = view.shards.iter_mut().find(|it| it.shard == absent.shard);
        if let Some(info) = info
            && info.node_of(absent.replica).is_some()
            && info.splitting.is_none()
            && !is_merging
            && info.refilling_elsewhere(absent.node).is_none()
        {
            let new = new_id(info);
            replace(info, absent.replica, new);
        }
    }
}

/// Forgets the absent replicas that a shard's group has confirmed not to have any more.
pub(super) fn forget_replaced(view: &mut ClusterView, shard: ShardId) {
    if let Some(info) = view.shards.iter().find(|info| info.shard == shard) {
        view.absent
            .retain(|absent| absent.shard != shard || info.node_of(absent.replica).is_some());
    }
}

/// Puts a replica that has yet to get its vote in the place of another one.
pub(super) fn replace(info: &mut ShardInfo, old: ReplicaId, new: ReplicaId) {
    for (replica, _) in info.replicas.iter_mut().filter(|(id, _)| *id == old) {
        *replica = new;
    }
    info.refilling.retain(|id| *id != old);
    info.refilling.push(new);
}

/// An id that the shard has never used.
pub(super) fn new_id(info: &mut ShardInfo) -> ReplicaId {
    let id = info.next_replica_id;
    info.next_replica_id = ReplicaId(id.get() + 1);
    id
}

/// Beyond [`limits::ABSENT_DISKS_MAX`], forgets the oldest disk after the first whose replicas were all replaced. It cannot return.
fn forget_surplus_disks(view: &mut ClusterView, node: NodeId) {
    let mut disks: Vec<u64> = Vec::new();
    for absent in view.absent.iter().filter(|absent| absent.node == node) {
        if !disks.contains(&absent.disk) {
            disks.push(absent.disk);
        }
    }
    let is_placed = |absent: &AbsentReplica| {
        let mut shards = view.shards.iter();
        shards.any(|info| info.shard == absent.shard && info.node_of(absent.replica).is_some())
    };
    let is_replaced = |disk: &&u64| {
        let mut absent = view.absent.iter();
        !absent.any(|absent| (absent.node, absent.disk) == (node, **disk) && is_placed(absent))
    };
    if disks.len() > limits::ABSENT_DISKS_MAX
        && let Some(&disk) = disks.iter().skip(1).find(is_replaced)
    {
        view.absent
            .retain(|absent| (absent.node, absent.disk) != (node, disk));
    }
}
