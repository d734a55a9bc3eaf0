//! Passes an operator's repair on to the nodes (`docs/internals/adr/0031`).

use std::time::Duration;

use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_gateway_router::{dispatch::Answered, nodes::repair::RepairError};
use quorate_proto::{
    admin::{
        MendRepairRequest, MendRepairResponse, PlanRepairRequest, PlanRepairResponse,
        RefillShardRequest, RepairShardsRequest, RepairShardsResponse,
    },
    command::GatewayCommand,
    encoding,
    ids::ShardId,
    repair::Refill,
};
use tonic::Status;

use super::Admitted;

pub(super) async fn plan(
    shared: &Shared,
    request: &PlanRepairRequest,
    deadline: Duration,
) -> Result<PlanRepairResponse, Status> {
    shared.shard_map(deadline).await?;
    let named: Vec<ShardId> = request.shards.iter().copied().map(ShardId).collect();
    let planned = shared.shards.nodes.plan_repair(&named).await;
    planned.map_err(|error| status(error, shared))
}

/// The repair writes its entries of the audit log itself, together with the change: the shard of the log may be among the lost ones.
pub(super) async fn repair(
    shared: &Shared,
    request: &RepairShardsRequest,
    admitted: &Admitted,
) -> Result<RepairShardsResponse, Status> {
    let nodes = &shared.shards.nodes;
    let repaired = nodes.repair(&request.shards, &admitted.operator, admitted.deadline);
    repaired.await.map_err(|error| status(error, shared))
}

/// A shard takes rows only after a repair that is in the audit log, so the steps have no entries.
pub(super) async fn refill(
    shared: &Shared,
    request: &RefillShardRequest,
    deadline: Duration,
) -> Result<(), Status> {
    let step = encoding::decode("step", &request.step);
    let step: Refill = step.map_err(|error| errors::invalid("step", error.to_string()))?;
    let map = shared.shard_map(deadline).await?;
    if let Some(shard) = step
        .predecessors
        .iter()
        .find(|it| map.shard(**it).is_some())
    {
        return Err(errors::invalid(
            "step",
            format!("shard {shard} was not merged"),
        ));
    }
    let (shard, command) = (ShardId(request.shard), GatewayCommand::Refill(step));
    let _: Answered<()> = shared.write(shard, command, None, deadline).await?;
    Ok(())
}

pub(super) async fn mend(
    shared: &Shared,
    request: &MendRepairRequest,
    deadline: Duration,
) -> Result<MendRepairResponse, Status> {
    let mended = shared.shards.mend_repair(request, deadline).await;
    mended.map_err(|error| status(error, shared))
}

/// For the audit log.
pub(super) fn describe_mending(request: &MendRepairRequest) -> String {
    let verb = match (request.dry_run, request.discard) {
        (true, _) => "list",
        (false, true) => "discard",
        (false, false) => "record",
    };
    format!("{verb} the kept sales of all nodes")
}

fn status(error: RepairError, shared: &Shared) -> Status {
    match error {
        RepairError::Refused(why) => errors::invalid("shards", why),
        RepairError::Unavailable => errors::unavailable(shared.env()),
        RepairError::OutcomeUnknown => errors::outcome_unknown(None),
    }
}
