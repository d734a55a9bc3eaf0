//! Hands over the leadership of this node's groups: before the node stops, and while its clock is wrong.

use std::sync::Arc;

use futures_util::future::join_all;

use super::replica_set::ReplicaSet;
use crate::clock::ClockState;
use crate::limits;
use crate::raft::Group;
use crate::system::System;

/// Keeps a node whose clock is wrong from leading. Runs until the node stops.
pub(crate) async fn run_clock_guard(replicas: Arc<ReplicaSet>) {
    let system = Arc::clone(&replicas.system);
    let mut reported = ClockState::Unconfirmed;
    while !replicas.is_draining() {
        let state = system.clock.state();
        report(state, &mut reported);
        for group in replicas.groups() {
            // Nobody else may be able to lead: this replica may have the longest log, or be the one that forms the group.
            // It then leads until another one has caught up, and decides nothing while its clock is wrong.
            let may_lead = state.may_lead() || group.is_leaderless();
            group.allow_leading(may_lead && !replicas.is_draining());
            if !state.may_lead() {
                group.hand_over(&system.clock.reliable_nodes()).await;
            }
        }
        system.env.sleep(limits::CLOCK_CHECK_INTERVAL).await;
    }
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
    if !group.hand_over(&system.clock.reliable_nodes()).await {
        return;
    }
    let gone = async move { leadership.wait_for(|known| !known.here).await.is_ok() };
    // If it takes longer, the group is already electing another leader.
    let _ = system.env.timeout(limits::HANDOVER_WAIT_MAX, gone).await;
}
