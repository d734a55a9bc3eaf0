//! The placement goal: operators change it, and the system shard keeps it (`docs/internals/adr/0045`).
//!
//! Invariant: while a step towards the goal is possible, a balance is under way.

use quorate_proto::{
    cluster::ClusterView,
    operation::{OperationKind, ReplicaMove},
    placement::{GoalChange, PlacementGoal},
};

use super::{Decided, leaders, operations, planner};
use crate::limits;

/// Who has started a balance that no operator and no new node has asked for.
const STARTED_BY: &str = "placement goal";

/// Starts a balance if a shard can come closer to the goal, and chooses the leaders. Called after each change of the view.
pub(super) fn advance(view: &mut ClusterView) {
    // An initial node has no incarnation until it has registered, and cannot take replicas or lead before then.
    if view.nodes.iter().any(|node| node.incarnation == 0) {
        return;
    }
    if !operations::has_started(view, &OperationKind::Rebalance) && planner::can_improve(view) {
        operations::rebalance(view, STARTED_BY);
        operations::advance(view);
    }
    leaders::advance(view);
}

/// Changes the goal for an operator, and starts the balance that reaches it.
pub(super) fn change(
    mut view: ClusterView,
    change: &GoalChange,
    operator: &str,
    dry_run: bool,
) -> Decided {
    let goal = checked(&view, change)?;
    if dry_run {
        return Ok(None);
    }
    // Naming the zones asks for leaders in them, also if the zones are the same as before.
    let has_unpinned = change.leader_zones.is_some() && leaders::unpin(&mut view);
    if view.goal.as_ref() == Some(&goal) && !has_unpinned {
        return Ok(None);
    }
    set(&mut view, goal);
    operations::rebalance(&mut view, operator);
    Ok(Some(view))
}

/// The steps that a change needs; none if it is refused.
pub(super) fn plan(view: &ClusterView, change: &GoalChange) -> Vec<ReplicaMove> {
    let Ok(goal) = checked(view, change) else {
        return Vec::new();
    };
    let mut view = view.clone();
    set(&mut view, goal);
    planner::moves(&view, &OperationKind::Rebalance, &[])
}

/// Takes the goal of the nodes' configuration, unless the cluster has one. It is kept even if the nodes cannot reach it: the status
/// then says what is missing.
pub(super) fn adopt(mut view: ClusterView, goal: &PlacementGoal) -> Decided {
    if view.goal.is_some() {
        return Ok(None);
    }
    goal.check()?;
    set(&mut view, goal.clone());
    Ok(Some(view))
}

fn set(view: &mut ClusterView, goal: PlacementGoal) {
    // Otherwise a repaired shard would grow back to a number that the goal takes away again.
    for repair in view.shards.iter_mut().filter_map(|it| it.repair.as_mut()) {
        repair.replicas_wanted = repair.replicas_wanted.min(goal.replicas);
    }
    view.goal = Some(goal);
}

/// The goal after a change.
///
/// # Errors
/// The change is invalid, or these nodes cannot reach it; the reason as a sentence.
fn checked(view: &ClusterView, change: &GoalChange) -> Result<PlacementGoal, String> {
    let goal = change.applied_to(view.goal.clone().unwrap_or_default());
    goal.check()?;
    let mut zones: Vec<&str> = view.nodes.iter().map(|it| &*it.zone).collect();
    zones.sort_unstable();
    zones.dedup();
    let mut named = change.leader_zones.iter().flatten();
    if let Some(zone) = named.find(|zone| !zones.contains(&zone.as_str())) {
        return Err(format!(
            "no node is in the zone {zone:?}; the zones are {}",
            zones.join(", ")
        ));
    }
    let replicas = goal.replicas as usize;
    if replicas > view.replicas_wanted() {
        let usable = view.nodes.len().saturating_sub(view.drained.len());
        let needed = (view.shards.len() * replicas).div_ceil(limits::REPLICAS_PER_NODE_MAX);
        let needed = needed.max(replicas);
        if usable < needed {
            return Err(format!(
                "{replicas} replicas of each shard need {needed} nodes that are not drained, and there are {usable}: add nodes first"
            ));
        }
    }
    Ok(goal)
}
