//! What the nodes' reports say about the network, and how much of the cluster this gateway can judge.

use std::collections::{BTreeMap, BTreeSet};

use quorate_gateway_router::nodes::NodeCallError;
use quorate_proto::{
    admin::{GatewayState, Health, LinkStatus, NodeStatus, ZoneLine},
    cluster::ShardInfo,
    ids::NodeId,
    shard_map::ShardMap,
};

use super::{Reports, gateways::Gateways};

/// Every link of the nodes that have answered, with the node that reports it.
pub(super) fn links(reports: &Reports) -> impl Iterator<Item = (NodeId, &LinkStatus)> {
    let answered = reports
        .iter()
        .filter_map(|(node, it)| Some((*node, it.as_ref().ok()?)));
    answered.flat_map(|(node, it)| it.links.iter().map(move |link| (node, link)))
}

/// The pairs of nodes that both answer this gateway, but cannot replicate to each other. The lower id comes first.
pub(super) fn broken_links(reports: &Reports) -> BTreeSet<(NodeId, NodeId)> {
    let answers = |node: NodeId| reports.get(&node).is_some_and(Result::is_ok);
    let broken = links(reports).filter(|(_, link)| !link.up && answers(NodeId(link.node_id)));
    broken.map(|(node, link)| pair(node, link)).collect()
}

/// The longest round trip between each two zones.
pub(super) fn zone_lines(nodes: &[NodeStatus]) -> Vec<ZoneLine> {
    let zone_of: BTreeMap<u64, &str> = nodes.iter().map(|it| (it.node_id, &*it.zone)).collect();
    let mut longest = BTreeMap::<(&str, &str), u64>::new();
    for node in nodes {
        for link in node.links.iter().filter(|it| it.up && it.round_trip_us > 0) {
            let zone = &*node.zone;
            if let Some(&other) = zone_of.get(&link.node_id).filter(|other| **other != zone) {
                let known = longest
                    .entry((zone.min(other), zone.max(other)))
                    .or_default();
                *known = link.round_trip_us.max(*known);
            }
        }
    }
    let line = |((zone, other), round_trip_us): ((&str, &str), u64)| ZoneLine {
        zone: zone.to_owned(),
        other_zone: other.to_owned(),
        round_trip_us,
    };
    longest.into_iter().map(line).collect()
}

/// Both ends of a link, the lower id first.
pub(super) fn pair(node: NodeId, link: &LinkStatus) -> (NodeId, NodeId) {
    let other = NodeId(link.node_id);
    (node.min(other), node.max(other))
}

/// Whether a node is silent only towards this gateway.
pub(super) fn answers_only_nodes(node: NodeId, reports: &Reports) -> bool {
    let is_silent = matches!(reports.get(&node), Some(Err(error)) if !error.was_answered());
    is_silent && links(reports).any(|(_, link)| link.up && link.node_id == node.get())
}

/// Whether the process of a node is known not to run. A firewall can refuse connections too, so this holds only if no node reaches it,
/// and no gateway is missing that could be selling with it.
pub(super) fn is_stopped(node: NodeId, reports: &Reports, gateways: &Gateways) -> bool {
    let mut selling = gateways.list.iter().filter(|it| !it.public);
    matches!(reports.get(&node), Some(Err(NodeCallError::NotListening)))
        && !answers_only_nodes(node, reports)
        && selling.all(|it| it.state() != GatewayState::Gone)
}

/// Whether this gateway reaches at most half of the nodes that have replicas, while the others may be the majority of a shard.
pub(super) fn is_cut_off(map: &ShardMap, nodes: &[NodeStatus]) -> bool {
    let shards = &map.view().shards;
    let placed = shards.iter().flat_map(ShardInfo::placed);
    let hosts: BTreeSet<u64> = placed.map(|(_, node)| node.get()).collect();
    let silent = nodes
        .iter()
        .filter(|it| it.health() == Health::Unknown && hosts.contains(&it.node_id));
    let may_run = |node: NodeId| {
        let mut silent = silent.clone();
        silent.any(|it| it.node_id == node.get() && !it.stopped)
    };
    2 * silent.clone().count() >= hosts.len() && shards.iter().any(|it| it.has_majority(may_run))
}
