//! Passes an operator's repair on to the nodes, and mends it when the lost nodes return (`docs/internals/adr/0031`).

use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_gateway_router::{dispatch::Answered, nodes::repair::RepairError};
use quorate_proto::{
    admin::{
        MendRepairRequest, MendRepairResponse, PlanRepairRequest, PlanRepairResponse,
        RefillShardRequest, RefillShardResponse, RepairShardsRequest, RepairShardsResponse,
    },
    audit::OperatorAction,
    command::CommandBody,
    deferred::DeferredWrite,
    encoding,
    ids::ShardId,
    repair::Refill,
};
use tonic::Status;

use crate::{AdminService, Admitted, Unrecorded, deferred, limits};

impl AdminService {
    /// Records the sales that nodes have kept, without waiting for an operator. `gateway` is this gateway's name. Never returns.
    ///
    /// All gateways do this without coordination. A sale counts once, because each of its commands has a fixed request id.
    pub async fn mend_repairs(self, gateway: String) {
        let (shared, request) = (&*self.shared, MendRepairRequest::default());
        let (env, subject) = (shared.env(), describe_mending(&request));
        let entry = OperatorAction::new(&format!("gateway {gateway}"), "mend-repair", &subject);
        let (mut pause, mut is_unaudited) = (limits::MENDING_PAUSE_MIN, false);
        loop {
            env.sleep(pause).await;
            let began = env.monotonic();
            let deadline = began + limits::MENDING_TIMEOUT;
            // It fails only while this gateway has no cluster view.
            let mended = shared.shards.mend_repair(&request, deadline).await;
            let MendRepairResponse {
                recorded,
                settled,
                voided,
                awaiting_confirmation,
                ..
            } = mended.unwrap_or_default();
            let took = env.monotonic().saturating_sub(began);
            pause = (took * limits::MENDING_PAUSE_FACTOR)
                .clamp(limits::MENDING_PAUSE_MIN, limits::MENDING_PAUSE_MAX);
            if recorded + settled + voided + awaiting_confirmation > 0 {
                tracing::info!(
                    recorded,
                    settled,
                    voided,
                    awaiting_confirmation,
                    "mended a repair"
                );
                is_unaudited = true;
            }
            // Unlike an operator's call, this is audited afterwards: most searches change nothing, and entries are never deleted.
            if is_unaudited {
                let write = DeferredWrite::Action(entry.clone());
                let deadline = env.monotonic() + limits::ADMIN_TIMEOUT_DEFAULT;
                let written = deferred::write::<()>(shared, write, deadline).await;
                is_unaudited = written.is_err();
            }
        }
    }
}

pub(super) async fn plan(
    shared: &Shared,
    request: PlanRepairRequest,
    admitted: Admitted,
) -> Result<PlanRepairResponse, Status> {
    shared.shard_map(admitted.deadline).await?;
    let named: Vec<ShardId> = request.shards.iter().copied().map(ShardId).collect();
    let planned = shared.shards.nodes.plan_repair(&named).await;
    planned.map_err(|error| status(error, shared))
}

/// The repair writes its entries of the audit log itself, together with the change: the shard of the log may be among the lost ones.
pub(super) async fn repair(
    shared: &Shared,
    request: RepairShardsRequest,
    call: Unrecorded,
) -> Result<RepairShardsResponse, Status> {
    let admitted = call.admitted;
    let nodes = &shared.shards.nodes;
    let repaired = nodes.repair(&request.shards, &admitted.operator, admitted.deadline);
    repaired.await.map_err(|error| status(error, shared))
}

/// A shard takes rows only after a repair that is in the audit log, so the steps have no entries.
pub(super) async fn refill(
    shared: &Shared,
    request: RefillShardRequest,
    call: Unrecorded,
) -> Result<RefillShardResponse, Status> {
    let admitted = call.admitted;
    let step = encoding::decode("step", &request.step);
    let step: Refill = step.map_err(|error| errors::invalid("step", error.to_string()))?;
    let map = shared.shard_map(admitted.deadline).await?;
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
    let (shard, command) = (ShardId(request.shard), CommandBody::Refill(step));
    let _: Answered<()> = shared
        .write(shard, command, None, admitted.deadline)
        .await?;
    Ok(RefillShardResponse {})
}

pub(super) async fn mend(
    shared: &Shared,
    request: MendRepairRequest,
    call: Unrecorded,
) -> Result<MendRepairResponse, Status> {
    let admitted = call.record(shared, &describe_mending(&request)).await?;
    let mended = shared.shards.mend_repair(&request, admitted.deadline).await;
    mended.map_err(|error| status(error, shared))
}

/// For the audit log.
fn describe_mending(request: &MendRepairRequest) -> String {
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
