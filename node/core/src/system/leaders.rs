//! Chooses the preferred leader of each shard. The nodes hand their shards over to it, one at a time.
//!
//! A leader that an operator has pinned comes first, then the leading zones of the goal in their order, and then an even spread.

use std::collections::BTreeMap;

use quorate_proto::{
    cluster::{ClusterView, ShardInfo},
    ids::NodeId,
};

/// Replaces the preferred leaders that are no longer among the best choices, and then evens them out again. Called after each change of
/// the view.
pub(super) fn advance(view: &mut ClusterView) {
    let mut is_replaced = false;
    for at in 0..view.shards.len() {
        let best = best_choices(view, &view.shards[at]);
        let info = &mut view.shards[at];
        // A pin ends when its node is drained or has lost the replica.
        info.pinned_leader.take_if(|node| !best.contains(node));
        if !best.is_empty() && info.preferred_leader().is_none_or(|it| !best.contains(&it)) {
            info.chosen_leader = Some(best[at % best.len()]);
            is_replaced = true;
        }
    }
    // Otherwise a leader or a replica that an operator has moved would make other shards change their leaders.
    if is_replaced {
        spread(view);
    }
}

/// Chooses other leaders for data shards, until none has an equally good choice whose node leads at least two shards fewer.
pub(super) fn spread(view: &mut ClusterView) {
    let mut led: BTreeMap<NodeId, usize> = view.nodes.iter().map(|node| (node.id, 0)).collect();
    let choices: Vec<_> = view
        .shards
        .iter()
        .map(|it| best_choices(view, it))
        .collect();
    let shards = view.shards.iter_mut().zip(choices);
    let mut shards: Vec<_> = shards.filter(|(info, _)| !info.shard.is_system()).collect();
    for leader in shards
        .iter()
        .filter_map(|(info, _)| info.preferred_leader())
    {
        *led.entry(leader).or_default() += 1;
    }
    let mut has_changed = true;
    while std::mem::take(&mut has_changed) {
        for (info, choices) in &mut shards {
            if let Some(from) = info.preferred_leader()
                && let Some(&to) = choices.iter().min_by_key(|node| led[*node])
                && led[&to] + 2 <= led[&from]
            {
                info.chosen_leader = Some(to);
                led.extend([(from, led[&from] - 1), (to, led[&to] + 1)]);
                has_changed = true;
            }
        }
    }
}

/// Forgets the leaders that operators have chosen. Returns whether there were any.
pub(super) fn unpin(view: &mut ClusterView) -> bool {
    let pins = view
        .shards
        .iter_mut()
        .filter_map(|it| it.pinned_leader.take());
    pins.count() > 0
}

/// The nodes that may be the preferred leader of a shard, in the order of its replicas.
fn best_choices(view: &ClusterView, info: &ShardInfo) -> Vec<NodeId> {
    let hosts = info.replicas.iter().map(|(_, node)| *node);
    let mut hosts: Vec<NodeId> = hosts.filter(|node| !view.drained.contains(node)).collect();
    if let Some(pinned) = info.pinned_leader.filter(|node| hosts.contains(node)) {
        return vec![pinned];
    }
    if let Some(goal) = &view.goal {
        // A node that does not answer counts as outside the leading zones, so that the next zone takes over.
        let rank = |node: &NodeId| {
            let known = view.nodes.iter().find(|it| it.id == *node);
            let answering = known.filter(|_| !view.unresponsive.contains(node));
            answering.map_or(goal.leader_zones.len(), |it| goal.leader_rank(&it.zone))
        };
        let best = hosts.iter().map(rank).min();
        hosts.retain(|node| Some(rank(node)) == best);
    }
    hosts
}
