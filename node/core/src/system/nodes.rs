//! Nodes that join, change their address, or return with an empty disk.

use quorate_proto::{
    cluster::{ClusterView, NodeInfo, ShardInfo, SystemCommand},
    ids::{NodeId, ShardId},
};

use super::{Decided, disks, legacy, operations};
use crate::{ledger::versions, limits};

/// Why the replicas of a node with a new disk cannot be given up yet; `None` if they can, or need not be.
///
/// While another replica of the same shard is being refilled, the old disk may hold the last complete copy. During a split,
/// the replicas of a shard stay the same. In both cases the node joins, and only that shard waits; see [`disks`].
pub(super) fn must_wait(view: &ClusterView, command: &SystemCommand) -> Option<String> {
    let SystemCommand::RegisterNode {
        node,
        has_system_replica,
        ..
    } = command
    else {
        return None;
    };
    let known = view.nodes.iter().find(|other| other.id == node.id)?;
    let is_removed = view.removed.contains(&(node.id, node.incarnation));
    if is_removed && !disks::is_back(view, node) {
        return view.may_need_disk(node.id, node.incarnation).then(|| {
            format!(
                "this data directory of node {} was replaced by one at {}, which is still receiving its copies; if that one is \
                 lost, keep this one, and start the node with another data_dir",
                node.id, known.address
            )
        });
    }
    let hosted = view
        .shards
        .iter()
        .filter(|info| info.replica_on(node.id).is_some());
    let lost = hosted.filter(|info| has_lost(info.shard, known, node, *has_system_replica));
    // The group may or may not exist, and forming it again could create a second group for the same range.
    let forms = |info: &&ShardInfo| info.forming == info.replica_on(node.id);
    if let Some(info) = lost.clone().find(forms).filter(|_| known != node) {
        return Some(format!(
            "node {} lost its disk while it was forming shard {}: it joins once the shard is known to be formed; if that never \
             happens, create the cluster again",
            node.id, info.shard
        ));
    }
    if !is_removed && !versions::tracks_absent_disks(view) {
        return legacy::must_wait(node, lost);
    }
    None
}

/// Whether the node has lost its replica of the shard, if the view places one on it.
fn has_lost(shard: ShardId, known: &NodeInfo, node: &NodeInfo, has_system_replica: bool) -> bool {
    match known.incarnation {
        // An initial node that has never registered cannot have created a replica of a data shard.
        0 => shard == ShardId::SYSTEM && !has_system_replica,
        incarnation => incarnation != node.incarnation,
    }
}

/// Adds a node and gives it its share of the replicas, changes its address, zone or versions, or, if its disk is another one,
/// gives every replica it hosts a new id: the votes and entries that the lost disk had acknowledged under the old id are not
/// known.
pub(super) fn register(
    mut view: ClusterView,
    node: &NodeInfo,
    fingerprint: &str,
    has_system_replica: bool,
) -> Decided {
    check_node(node)?;
    if fingerprint != view.fingerprint {
        return Err(format!(
            "node {} has the cluster configuration {}, this cluster {}: they must be identical",
            node.id,
            shortened(fingerprint),
            shortened(&view.fingerprint),
        ));
    }
    if let Err(unsupported) = node.supported.check(view.cluster_version) {
        return Err(format!("node {}: {}", node.id, unsupported.advice()));
    }
    if disks::is_back(&view, node) {
        view.removed
            .retain(|disk| *disk != (node.id, node.incarnation));
    }
    if view.removed.contains(&(node.id, node.incarnation)) {
        return Err(format!(
            "node {} was removed from the cluster or replaced: to use the machine again, add it as a new node with an empty data directory",
            node.id
        ));
    }
    let known = view.nodes.iter().position(|other| other.id == node.id);
    match known {
        None if view.nodes.len() >= limits::NODES_MAX => {
            Err(format!("a cluster has at most {} nodes", limits::NODES_MAX))
        }
        None => {
            view.nodes.push(node.clone());
            view.nodes.sort_by_key(|node| node.id);
            operations::rebalance(&mut view, &format!("node {}", node.id));
            Ok(Some(view))
        }
        Some(at) if view.nodes[at] == *node => Ok(None),
        Some(at) => {
            let known = std::mem::replace(&mut view.nodes[at], node.clone());
            let is_lost = |shard| has_lost(shard, &known, node, has_system_replica);
            let has_other_disk = ![0, node.incarnation].contains(&known.incarnation);
            if has_other_disk {
                operations::bar_disk(&mut view, (known.id, known.incarnation));
            }
            if has_other_disk && versions::tracks_absent_disks(&view) {
                disks::exchange(&mut view, node.id, known.incarnation, node.incarnation);
            } else {
                replace_replicas(&mut view, node.id, is_lost);
            }
            Ok(Some(view))
        }
    }
}

/// Assigns a new id to every replica that the node has lost.
fn replace_replicas(view: &mut ClusterView, node: NodeId, is_lost: impl Fn(ShardId) -> bool) {
    for info in view.shards.iter_mut().filter(|info| is_lost(info.shard)) {
        if let Some(lost) = info.replica_on(node) {
            let new = disks::new_id(info);
            disks::replace(info, lost, new);
        }
        if let Some(mut joining) = info.joining.filter(|joining| joining.node == node) {
            joining.replica = disks::new_id(info);
            info.joining = Some(joining);
        }
    }
}

/// Sets the unresponsive nodes; `None` if they are the same.
pub(super) fn unresponsive(mut view: ClusterView, nodes: &[NodeId]) -> Option<ClusterView> {
    let known = view.nodes.iter().map(|info| info.id);
    let nodes: Vec<NodeId> = known.filter(|node| nodes.contains(node)).collect();
    (view.unresponsive != nodes).then(|| {
        view.unresponsive = nodes;
        view
    })
}

/// Refuses a node with invalid values.
pub(super) fn check_node(node: &NodeInfo) -> Result<(), String> {
    let id = node.id;
    if id == NodeId(0) {
        return Err("node ids are 1 or more".to_owned());
    }
    if node.address.is_empty() {
        return Err(format!("node {id} has no address"));
    }
    let longest = node.address.len().max(node.zone.len());
    if longest > limits::NODE_TEXT_BYTES_MAX {
        return Err(format!(
            "address and zone of node {id} have at most {} bytes",
            limits::NODE_TEXT_BYTES_MAX
        ));
    }
    Ok(())
}

/// The start of a fingerprint: enough to see a difference.
fn shortened(fingerprint: &str) -> String {
    fingerprint.chars().take(16).collect()
}
