//! Writes of operators that must not wait for a lost shard: entries of the audit log, revocations and blocked keys.
//!
//! If its shard does not take such a write in a short time, the system shard keeps it, and nodes pass it on when the shard is back.
//! An attempt with an unknown outcome may have been recorded too; making the write twice does no harm.

use std::time::Duration;

use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_gateway_view::directory::Target;
use quorate_gateway_view::versions::Feature;
use quorate_proto::{
    cluster::SettingChange,
    command::GatewayCommand,
    deferred::DeferredWrite,
    outcome::Outcome,
    status::{ErrorReason, reason_of},
};
use tonic::Status;

use super::program;
use crate::limits;

/// Where a write is.
pub(super) enum Written<T> {
    /// In its shard, with this outcome.
    InShard(T),
    /// In the system shard.
    Deferred,
}

/// Makes a write in its shard, or else defers it. `deadline` is by the monotonic clock.
pub(super) async fn write<T: TryFrom<Outcome>>(
    shared: &Shared,
    write: DeferredWrite,
    deadline: Duration,
) -> Result<Written<T>, Status> {
    let position = write.position();
    let command = command(write.clone());
    let in_shard = async |deadline| {
        let written = shared.write(Target::Position(position), command.clone(), None, deadline);
        Ok(Written::InShard(written.await?.answer))
    };
    let map = shared.shard_map(deadline).await?;
    if !Feature::DeferredWrites.is_on(&map) {
        return in_shard(deadline).await;
    }
    let is_lost = map
        .shard_at(position)
        .is_some_and(|info| map.view().lacks_majority(info));
    let patience = if is_lost {
        limits::LOST_SHARD_WAIT
    } else {
        limits::DEFER_AFTER
    };
    let first = match in_shard(step_deadline(shared, patience, deadline)).await {
        Err(status) if is_outage(&status) => status,
        decided => return decided,
    };
    let change = SettingChange::Defer {
        write,
        // Set by the node that proposes it.
        proposed_at_ms: 0,
    };
    let defer_by = step_deadline(shared, limits::DEFER_TIMEOUT, deadline);
    let Err(second) = program::propose(shared, &change, "", defer_by).await else {
        return Ok(Written::Deferred);
    };
    tracing::warn!(
        why = second.message(),
        "a write for a shard that does not answer was not deferred"
    );
    // The system shard may be the one that is lost, and the other one only slow.
    in_shard(deadline).await.map_err(|last: Status| {
        let maybe_done = [first, second]
            .iter()
            .any(|it| reason_of(it) == Some(ErrorReason::OutcomeUnknown));
        if maybe_done && is_outage(&last) {
            errors::outcome_unknown(None)
        } else {
            last
        }
    })
}

/// The deadline of a step that may take `time_max`, and leaves most of the call's time to the steps after it.
pub(super) fn step_deadline(shared: &Shared, time_max: Duration, deadline: Duration) -> Duration {
    let now = shared.env().monotonic();
    now + time_max.min(deadline.saturating_sub(now) / 3)
}

fn command(write: DeferredWrite) -> GatewayCommand {
    match write {
        DeferredWrite::Action(action) => GatewayCommand::RecordAction(action),
        DeferredWrite::Revocation(revocation) => GatewayCommand::RevokeDevice(revocation),
        DeferredWrite::BlockedKey(public_key) => GatewayCommand::BlockKey { public_key },
    }
}

/// Whether the shard has decided nothing, as far as is known.
pub(super) fn is_outage(status: &Status) -> bool {
    use ErrorReason::{DeadlinePassed, OutcomeUnknown, Overloaded, ShardUnavailable};
    matches!(
        reason_of(status),
        Some(DeadlinePassed | OutcomeUnknown | Overloaded | ShardUnavailable)
    )
}
