//! Changes of the placement goal.

use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_proto::{
    admin::{self, SetPlacementRequest, SetPlacementResponse},
    cluster::{ClusterView, SettingChange},
    ids::NodeId,
    operation::OperationKind,
    placement::GoalChange,
};
use tonic::Status;

use super::{operations::marked_if_planned, settings};
use crate::Unrecorded;

/// What an operator wants to change, as the audit log names it.
fn subject(request: &SetPlacementRequest) -> String {
    let change = change_of(request);
    let replicas = change.replicas.map(|count| format!("{count} replicas"));
    let leaders = change.leader_zones.map(|zones| match &*zones {
        [] => "leaders in all zones".to_owned(),
        zones => format!("leaders in {}", zones.join(", ")),
    });
    let parts: Vec<String> = replicas.into_iter().chain(leaders).collect();
    marked_if_planned(parts.join("; "), request.dry_run)
}

/// Changes the goal, or only plans that.
pub(super) async fn set(
    shared: &Shared,
    request: SetPlacementRequest,
    call: Unrecorded,
) -> Result<SetPlacementResponse, Status> {
    let admitted = call.record(shared, &subject(&request)).await?;
    if request.all_zones_lead && !request.leader_zones.is_empty() {
        return Err(errors::invalid(
            "all_zones_lead",
            "it contradicts `leader_zones`",
        ));
    }
    let change = change_of(&request);
    let command = SettingChange::ChangeGoal {
        change: change.clone(),
        operator: admitted.operator.clone(),
        dry_run: request.dry_run,
    };
    let before = shared.shards.directory.view();
    if let Some(view) = before.as_ref().map(|map| map.view()) {
        check_can_shrink(view, &change, |node| shared.shards.nodes.is_open(node))?;
    }
    let (outcome, map) = settings::decide(shared, &command, "placement", admitted.deadline).await?;
    let view = map.view();
    // Return the rebalance only if this call started it, or if it is still running.
    let is_new = before.is_none_or(|before| before.view().goal != view.goal);
    let mut operations = view.operations.iter().rev();
    let rebalance = operations.find(|it| it.kind == OperationKind::Rebalance);
    let rebalance = rebalance.filter(|it| !request.dry_run && (is_new || it.result.is_none()));
    Ok(SetPlacementResponse {
        placement: Some(
            change
                .applied_to(view.goal.clone().unwrap_or_default())
                .into(),
        ),
        operation: rebalance.map(admin::Operation::from),
        moves: outcome.plan.moves.into_iter().map(Into::into).collect(),
    })
}

/// Refuses fewer replicas while the cluster has yet to notice that a node is down. It would keep that node's replicas, and remove
/// living ones.
fn check_can_shrink(
    view: &ClusterView,
    change: &GoalChange,
    is_connected: impl Fn(NodeId) -> bool,
) -> Result<(), Status> {
    let shrinks = change
        .replicas
        .is_some_and(|count| (count as usize) < view.replicas_wanted());
    let mut nodes = view.nodes.iter().map(|it| it.id);
    let unnoticed = nodes.find(|node| !is_connected(*node) && !view.unresponsive.contains(node));
    let Some(node) = unnoticed.filter(|_| shrinks) else {
        return Ok(());
    };
    let why = format!(
        "node {node} does not answer this gateway, and the cluster does not count it as unresponsive yet: try again in ten seconds, \
         or through another gateway"
    );
    Err(errors::invalid("replicas", why))
}

fn change_of(request: &SetPlacementRequest) -> GoalChange {
    let names_leaders = request.all_zones_lead || !request.leader_zones.is_empty();
    GoalChange {
        replicas: Some(request.replicas).filter(|count| *count > 0),
        leader_zones: names_leaders.then(|| request.leader_zones.clone()),
    }
}

#[cfg(test)]
mod tests {
    use quorate_gateway_view::fixtures::view_with_programs;
    use quorate_proto::placement::PlacementGoal;

    use super::*;

    #[test]
    fn shards_shrink_only_once_the_cluster_knows_which_nodes_are_down() {
        let mut view = view_with_programs(1, "demo", 1, Vec::new()).view().clone();
        view.goal = Some(PlacementGoal {
            replicas: 5,
            leader_zones: Vec::new(),
        });
        let is_allowed = |view: &ClusterView, replicas| {
            let change = GoalChange {
                replicas,
                leader_zones: None,
            };
            check_can_shrink(view, &change, |node| node != NodeId(2)).is_ok()
        };
        assert!(!is_allowed(&view, Some(3)));
        assert!(is_allowed(&view, Some(5)) && is_allowed(&view, None));
        view.unresponsive.push(NodeId(2));
        assert!(is_allowed(&view, Some(3)));
    }
}
