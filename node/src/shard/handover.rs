//! Hands over the leadership of this node's groups: before the node stops, while its clock is wrong or its disk hangs, and when
//! more gateways reach another node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_proto::ids::NodeId;

use super::replica_set::ReplicaSet;
use crate::clock::ClockState;
use crate::limits;
use crate::raft::Group;
use crate::system::System;

/// Keeps a node from leading that could not serve its shards. Runs until the node stops.
pub(crate) async fn run_leadership_guard(replicas: Arc<ReplicaSet>) {
    let system = Arc::clone(&replicas.system);
    let mut reported = ClockState::Unconfirmed;
    let mut better_since = BTreeMap::new();
    while !replicas.is_draining() {
        let clock = system.clock.state();
        report(clock, &mut reported);
        let is_fit = clock.may_lead() && !system.health.condition().disk_hangs;
        let successors = if is_fit {
            better_reached(&system, &mut better_since)
        } else {
            system.fit_nodes()
        };
        let groups = replicas.groups();
        for group in &groups {
            // Nobody else may be able to lead: this replica may have the longest log, or be the one that forms the group.
            // It then leads until another one has caught up, and decides nothing while its clock is wrong.
            let may_lead = is_fit || group.is_leaderless();
            group.allow_leading(may_lead && system.contacts.was_dialled());
        }
        if !successors.is_empty() {
            let handovers = join_all(groups.iter().map(|it| it.hand_over_at_once(&successors)));
            // A group that waits for the disk must not delay the next round.
            let time_limit = system.delays().for_call(limits::CLOCK_CHECK_INTERVAL);
            let _ = system.env.timeout(time_limit, handovers).await;
        }
        system.env.sleep(limits::CLOCK_CHECK_INTERVAL).await;
    }
}

/// The nodes that more gateways have reached than this one for some time. `since`: from when on, monotonic time.
fn better_reached(system: &System, since: &mut BTreeMap<NodeId, Duration>) -> BTreeSet<NodeId> {
    let (here, now) = (system.health.condition().gateways, system.env.monotonic());
    let is_better = |node: &NodeId| {
        let condition = system.contacts.condition(*node);
        condition.is_some_and(|it| it.gateways > here)
    };
    let better = system.fit_nodes().into_iter().filter(is_better);
    *since = better
        .map(|node| (node, since.get(&node).copied().unwrap_or(now)))
        .collect();
    let lasting = since
        .iter()
        .filter(|(_, since)| now - **since >= limits::GATEWAY_LOSS_PATIENCE);
    lasting.map(|(node, _)| *node).collect()
}

/// Logs a change from one kind of state to another.
fn report(state: ClockState, reported: &mut ClockState) {
    if std::mem::discriminant(&state) == std::mem::discriminant(reported) {
        return;
    }
    *reported = state;
    match state {
        ClockState::Wrong { .. } => tracing::error!("{state}"),
        ClockState::Suspect { .. } => tracing::warn!("{state}"),
        ClockState::Right { .. } | ClockState::Unconfirmed => tracing::info!("{state}"),
    }
}

/// Hands over every group that this node leads, one after the other, and waits until others lead them. Gives up after
/// [`limits::HANDOVER_TIME_MAX`]; the other nodes then elect leaders as after a crash.
pub(super) async fn hand_over_all(mut groups: Vec<Arc<Group>>, system: Arc<System>) {
    for group in &groups {
        group.allow_leading(false);
    }
    groups.retain(|group| group.leadership().borrow().here);
    let time_for_each =
        (limits::HANDOVER_TIME_MAX - limits::HANDOVER_WAIT_MAX) / (groups.len() as u32 + 1);
    let interval = time_for_each.min(limits::HANDOVER_INTERVAL);
    let all = join_all((0..).zip(groups).map(|(turn, group)| {
        let system = Arc::clone(&system);
        async move {
            system.env.sleep(interval * turn).await;
            hand_over(&group, &system).await;
        }
    }));
    if system
        .env
        .timeout(limits::HANDOVER_TIME_MAX, all)
        .await
        .is_err()
    {
        tracing::warn!("not every group was handed over before the node stops");
    }
}

async fn hand_over(group: &Group, system: &System) {
    let mut leadership = group.leadership();
    if !group.hand_over(&system.reachable_nodes()).await
        && !group.hand_over(&system.fit_nodes()).await
    {
        return;
    }
    let gone = async move { leadership.wait_for(|known| !known.here).await.is_ok() };
    // If it takes longer, the group is already electing another leader.
    let _ = system.env.timeout(limits::HANDOVER_WAIT_MAX, gone).await;
}
