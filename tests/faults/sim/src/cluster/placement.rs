//! Judges the placement of a cluster that is at rest, without the product's planner.

use std::collections::BTreeMap;

use quorate_proto::cluster::{ClusterView, ShardInfo};
use quorate_proto::ids::NodeId;

/// What a shard lacks of the placement goal although the nodes could give it; `None`: nothing. All nodes must answer.
pub(super) fn missed_goal(view: &ClusterView) -> Option<String> {
    let usable = view
        .nodes
        .iter()
        .filter(|it| !view.drained.contains(&it.id));
    let zone_of: BTreeMap<NodeId, &str> = usable.map(|it| (it.id, &*it.zone)).collect();
    view.shards.iter().find_map(|info| {
        let what = flaw(view, info, &zone_of)?;
        Some(format!(
            "shard {} {what}: {info:?} {:?} {:?}",
            info.shard, view.goal, view.operations
        ))
    })
}

fn flaw(
    view: &ClusterView,
    info: &ShardInfo,
    zone_of: &BTreeMap<NodeId, &str>,
) -> Option<&'static str> {
    let goal = view.goal.clone().unwrap_or_default();
    let hosts: Vec<NodeId> = info.replicas.iter().map(|(_, node)| *node).collect();
    if hosts.iter().any(|node| !zone_of.contains_key(node)) {
        return Some("has a replica on a drained node");
    }
    if hosts.len() != zone_of.len().min(goal.replicas as usize) {
        return Some("has the wrong number of replicas");
    }
    let in_zone = |zone: &str| hosts.iter().filter(|node| zone_of[*node] == zone).count();
    let fullest = zone_of
        .values()
        .map(|zone| in_zone(zone))
        .max()
        .unwrap_or(0);
    let mut free = zone_of.iter().filter(|(node, _)| !hosts.contains(node));
    if free.any(|(_, zone)| in_zone(zone) + 2 <= fullest) {
        return Some("could be spread more evenly over the zones");
    }
    let mut leading = goal.leader_zones.iter();
    let first = leading.find(|zone| zone_of.values().any(|it| it == zone));
    let leader = info.preferred_leader()?;
    match info.pinned_leader {
        Some(pinned) => (pinned != leader).then_some("has lost its pinned leader"),
        None => first
            .is_some_and(|zone| zone_of[&leader] != zone)
            .then_some("is not to be led from the first zone"),
    }
}
