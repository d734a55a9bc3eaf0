//! Operations: changes of the cluster that go on without the operator who has started them.

use std::time::Duration;

use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_proto::{
    admin::{
        self, CancelOperationRequest, CancelOperationResponse, GatewayState, Health,
        ListOperationsRequest, ListOperationsResponse, StartOperationRequest,
        StartOperationResponse,
    },
    cluster::SettingChange,
    ids::NodeId,
    operation::{Operation, OperationKind},
    shard_map::ShardMap,
};
use tonic::Status;

use super::{Admitted, settings, status};
use crate::Unrecorded;

/// What an operator wants to start, as the audit log names it.
fn subject(request: &StartOperationRequest) -> String {
    let kind = request.kind.as_ref();
    let kind = kind.and_then(OperationKind::from_contract);
    let kind = kind.map_or_else(|| "nothing".to_owned(), |kind| kind.to_string());
    marked_if_planned(kind, request.dry_run)
}

/// The audit log must not show a dry run as a change.
pub(super) fn marked_if_planned(subject: String, dry_run: bool) -> String {
    match dry_run {
        true => format!("{subject} (only planned)"),
        false => subject,
    }
}

/// Starts an operation, or only plans it.
pub(super) async fn start(
    shared: &Shared,
    request: StartOperationRequest,
    call: Unrecorded,
) -> Result<StartOperationResponse, Status> {
    let admitted = call.record(shared, &subject(&request)).await?;
    let kind = request.kind.as_ref();
    let kind = kind.and_then(OperationKind::from_contract);
    let kind = kind.ok_or_else(|| errors::invalid("kind", "an operation is required"))?;
    if kind.is_merge() {
        check_can_merge(shared, admitted.deadline).await?;
    }
    let command = SettingChange::StartOperation {
        kind,
        operator: admitted.operator.clone(),
        dry_run: request.dry_run,
    };
    let (outcome, map) = settings::decide(shared, &command, "kind", admitted.deadline).await?;
    let mut operations = map.view().operations.iter().rev();
    let started = operations.find(|operation| operation.kind == kind && !request.dry_run);
    Ok(StartOperationResponse {
        operation: started.map(admin::Operation::from),
        moves: outcome.plan.moves.into_iter().map(Into::into).collect(),
        splits: outcome.plan.splits.into_iter().map(Into::into).collect(),
        merges: outcome.plan.merges.into_iter().map(Into::into).collect(),
    })
}

/// Refuses a merge while gateways run different releases.
async fn check_can_merge(shared: &Shared, deadline: Duration) -> Result<(), Status> {
    let map = shared.shard_map(deadline).await?;
    let gateways = status::collect(shared, &map, deadline).await.gateways;
    let own = gateways
        .iter()
        .find(|it| it.answering)
        .map(|it| &it.release);
    let mut running = gateways
        .iter()
        .filter(|it| it.state() != GatewayState::Gone);
    // One that has just connected has reported no release.
    let Some(other) = running.find(|it| Some(&it.release) != own) else {
        return Ok(());
    };
    let why = format!(
        "gateway {} is not known to run the same release as this one: finish the upgrade first",
        other.name
    );
    Err(errors::invalid("kind", why))
}

pub(super) async fn cancel(
    shared: &Shared,
    request: CancelOperationRequest,
    call: Unrecorded,
) -> Result<CancelOperationResponse, Status> {
    let number = request.number;
    let admitted = call.record(shared, &format!("operation {number}")).await?;
    let command = SettingChange::CancelOperation { number };
    let map = settings::propose(shared, &command, "number", admitted.deadline).await?;
    let mut operations = map.view().operations.iter();
    let cancelled = operations.find(|operation| operation.number == number);
    Ok(CancelOperationResponse {
        operation: cancelled.map(admin::Operation::from),
    })
}

/// The operations, as far as this gateway knows, and whether they can go on.
pub(super) async fn list(
    shared: &Shared,
    _: ListOperationsRequest,
    admitted: Admitted,
) -> Result<ListOperationsResponse, Status> {
    let map = &*shared.shard_map(admitted.deadline).await?;
    let operations: &[Operation] = &map.view().operations;
    let system = status::of_system(shared, map, admitted.deadline).await;
    // A leader is enough: it has the votes of a majority.
    let (health, detail) = match system.leader_node {
        0 => (system.health(), system.detail),
        _ => (Health::Ok, String::new()),
    };
    let is_connected = |node| shared.shards.nodes.is_open(node);
    let explained = |operation| explained(operation, map, is_connected);
    Ok(ListOperationsResponse {
        operations: operations.iter().map(explained).collect(),
        health: health.into(),
        detail,
    })
}

/// Adds to the reason for which an operation waits that a node of that shard is down. The cluster notices this only after a minute.
fn explained(
    operation: &Operation,
    map: &ShardMap,
    is_connected: impl Fn(NodeId) -> bool,
) -> admin::Operation {
    let mut explained = admin::Operation::from(operation);
    let shard = operation.waits.as_ref().and_then(|it| map.shard(it.shard));
    let nodes = shard.into_iter().flat_map(|info| info.placed());
    for (_, node) in nodes.filter(|(_, node)| !is_connected(*node)) {
        explained.detail += &format!("; node {node} does not answer");
    }
    explained
}

#[cfg(test)]
mod tests {
    use quorate_proto::{ids::ShardId, operation::Waiting};

    use quorate_gateway_view::fixtures::view_with_programs;

    use super::*;

    #[test]
    fn an_operation_names_the_nodes_of_its_shard_that_are_down() {
        let map = view_with_programs(1, "demo", 2, Vec::new());
        let operation = Operation {
            number: 1,
            kind: OperationKind::Rebalance,
            started_by: "kim".to_owned(),
            done: 0,
            left: 1,
            changing: Vec::new(),
            waits: Some(Waiting {
                shard: ShardId(1),
                reason: "it is copied".to_owned(),
            }),
            silent: Vec::new(),
            result: None,
        };
        let detail = |down| explained(&operation, &map, |node| node != NodeId(down)).detail;
        assert_eq!(detail(3), "it is copied; node 3 does not answer");
        assert_eq!(detail(9), "it is copied");
    }
}
