//! Operations: changes of the cluster that go on without the operator who has started them.

use quorate_proto::{
    admin::{
        self, CancelOperationResponse, Health, ListOperationsResponse, StartOperationRequest,
        StartOperationResponse,
    },
    cluster::SettingChange,
    operation::{Operation, OperationKind},
    shard_map::ShardMap,
};
use tonic::Status;

use super::{Admitted, program, status};
use crate::{errors, service::Shared};

/// What an operator wants to start, as the audit log names it.
pub(super) fn subject(request: &StartOperationRequest) -> String {
    let kind = request.kind.as_ref();
    let kind = kind.and_then(OperationKind::from_contract);
    let kind = kind.map_or_else(|| "nothing".to_owned(), |kind| kind.to_string());
    match request.dry_run {
        true => format!("{kind} (only planned)"),
        false => kind,
    }
}

/// Starts an operation, or only plans it.
pub(super) async fn start(
    shared: &Shared,
    request: &StartOperationRequest,
    admitted: &Admitted,
) -> Result<StartOperationResponse, Status> {
    let kind = request.kind.as_ref();
    let kind = kind.and_then(OperationKind::from_contract);
    let kind = kind.ok_or_else(|| errors::invalid("kind", "an operation is required"))?;
    let command = SettingChange::StartOperation {
        kind,
        operator: admitted.operator.clone(),
        dry_run: request.dry_run,
    };
    let (outcome, map) = program::decide(shared, &command, "kind", admitted.deadline).await?;
    let mut operations = map.view().operations.iter().rev();
    let started = operations.find(|operation| operation.kind == kind && !request.dry_run);
    Ok(StartOperationResponse {
        operation: started.map(admin::Operation::from),
        moves: outcome.plan.moves.into_iter().map(Into::into).collect(),
        splits: outcome.plan.splits.into_iter().map(Into::into).collect(),
    })
}

pub(super) async fn cancel(
    shared: &Shared,
    number: u64,
    admitted: &Admitted,
) -> Result<CancelOperationResponse, Status> {
    let command = SettingChange::CancelOperation { number };
    let map = program::propose(shared, &command, "number", admitted.deadline).await?;
    let mut operations = map.view().operations.iter();
    let cancelled = operations.find(|operation| operation.number == number);
    Ok(CancelOperationResponse {
        operation: cancelled.map(admin::Operation::from),
    })
}

/// The operations, as far as this gateway knows, and whether they can go on.
pub(super) async fn list(shared: &Shared, map: &ShardMap) -> ListOperationsResponse {
    let operations: &[Operation] = &map.view().operations;
    let system = status::of_system(shared, map).await;
    // A leader is enough: it has the votes of a majority.
    let (health, detail) = match system.leader_node {
        0 => (system.health(), system.detail),
        _ => (Health::Ok, String::new()),
    };
    ListOperationsResponse {
        operations: operations.iter().map(admin::Operation::from).collect(),
        health: health.into(),
        detail,
    }
}
