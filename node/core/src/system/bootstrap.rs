//! The first view of a cluster.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::{
    cluster::{ClusterView, NodeInfo, ShardInfo},
    ids::{ClusterVersion, Epoch, NodeId, ReplicaId, ShardId},
    ring::{RingRange, even_split},
};

use super::nodes::check_node;
use crate::limits;

/// A node and its zone.
type Host<'n> = (NodeId, &'n str);

/// Places the system shard on the first nodes, and the data shards round-robin over all of them, each in different zones.
/// The first replica of each shard forms its group, so the first leaders are spread like the shards.
pub(super) fn first_view(
    cluster_id: &str,
    fingerprint: &str,
    shard_count: u32,
    nodes: &[NodeInfo],
    version: ClusterVersion,
) -> Result<ClusterView, String> {
    if cluster_id.is_empty() || fingerprint.is_empty() {
        return Err("a cluster needs an id and a fingerprint".to_owned());
    }
    if !(1..=limits::SHARDS_MAX).contains(&shard_count) {
        return Err(format!(
            "a cluster starts with 1 to {} shards, not {shard_count}",
            limits::SHARDS_MAX,
        ));
    }
    let nodes = unique_nodes(nodes)?;
    let hosts = nodes.values().map(|node| (node.id, &*node.zone));
    let hosts: Vec<Host<'_>> = hosts.collect();

    let mut shards = vec![place(ShardId::SYSTEM, None, &hosts)];
    let mut hosts = zone_by_zone(hosts);
    for (shard, range) in (1..).map(ShardId).zip(even_split(shard_count)) {
        shards.push(place(shard, Some(range), &hosts));
        hosts.rotate_left(1);
    }
    Ok(ClusterView {
        cluster_id: cluster_id.to_owned(),
        fingerprint: fingerprint.to_owned(),
        nodes: nodes.into_values().collect(),
        shards,
        cluster_version: version,
        ..ClusterView::default()
    })
}

/// The nodes by id.
fn unique_nodes(nodes: &[NodeInfo]) -> Result<BTreeMap<NodeId, NodeInfo>, String> {
    if nodes.is_empty() || nodes.len() > limits::NODES_MAX {
        return Err(format!(
            "a cluster starts with 1 to {} nodes, not {}",
            limits::NODES_MAX,
            nodes.len()
        ));
    }
    let mut unique = BTreeMap::new();
    for node in nodes {
        check_node(node)?;
        if unique.insert(node.id, node.clone()).is_some() {
            return Err(format!("node {} is listed twice", node.id));
        }
    }
    Ok(unique)
}

/// The first node of each zone, then the second one of each, and so on.
fn zone_by_zone(hosts: Vec<Host<'_>>) -> Vec<Host<'_>> {
    let mut seen = BTreeMap::<&str, usize>::new();
    let ranked = hosts.into_iter().map(|host| {
        let rank = seen.entry(host.1).or_default();
        *rank += 1;
        (*rank, host)
    });
    let mut ranked: Vec<(usize, Host<'_>)> = ranked.collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, host)| host).collect()
}

/// Up to [`limits::REPLICAS`] of these nodes, given with their zones: the first ones in different zones, and then any.
#[must_use]
pub fn first_hosts(nodes: &[(NodeId, &str)]) -> Vec<NodeId> {
    let (mut left, mut zones, mut chosen) = (nodes.to_vec(), BTreeSet::new(), Vec::new());
    while chosen.len() < limits::REPLICAS && !left.is_empty() {
        let mut others = left.iter();
        let in_new_zone = others.position(|(_, zone)| !zones.contains(zone));
        let (node, zone) = left.remove(in_new_zone.unwrap_or(0));
        zones.insert(zone);
        chosen.push(node);
    }
    chosen
}

/// A shard on the first of these nodes.
fn place(shard: ShardId, range: Option<RingRange>, hosts: &[Host<'_>]) -> ShardInfo {
    let replicas = (1..).map(ReplicaId).zip(first_hosts(hosts)).collect();
    ShardInfo {
        forming: Some(ReplicaId(1)),
        ..ShardInfo::new(shard, range, Epoch(u64::from(range.is_some())), replicas)
    }
}
