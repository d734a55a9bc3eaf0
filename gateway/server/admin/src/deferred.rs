//! Writes of operators that must not wait for a lost shard: entries of the audit log, revocations and blocked keys.
//!
//! If its shard does not take such a write in a short time, the system shard keeps it, and nodes pass it on when the shard is back.
//! An attempt with an unknown outcome may have been recorded too; making the write twice does no harm.

use std::time::Duration;

use quorate_gateway_access::errors;
use quorate_gateway_api::service::Shared;
use quorate_gateway_view::directory::Target;
use quorate_proto::{
    cluster::SettingChange,
    command::CommandBody,
    deferred::DeferredWrite,
    ids::RingPosition,
    outcome::Outcome,
    shard_map::ShardMap,
    status::{ErrorReason, reason_of},
};
use tonic::Status;

use super::settings;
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
    let first = match in_shard(attempt_deadline(shared, &map, position, deadline)).await {
        Err(status) if is_outage(&status) => status,
        decided => return decided,
    };
    let change = SettingChange::Defer {
        write,
        // Set by the node that proposes it.
        proposed_at_ms: 0,
    };
    let defer_by = step_deadline(shared, limits::DEFER_TIMEOUT, deadline);
    let Err(second) = settings::propose(shared, &change, "", defer_by).await else {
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

/// Whether the shard at this position has no majority, as far as this gateway knows.
pub(super) fn is_lost(map: &ShardMap, position: RingPosition) -> bool {
    let shard = map.shard_at(position);
    shard.is_some_and(|shard| map.view().lacks_majority(shard))
}

/// The deadline of a write that must not hold up its call. It is sooner if the shard seems lost.
pub(super) fn attempt_deadline(
    shared: &Shared,
    map: &ShardMap,
    position: RingPosition,
    deadline: Duration,
) -> Duration {
    let timeout = if is_lost(map, position) {
        limits::LOST_SHARD_WAIT
    } else {
        limits::DEFER_AFTER
    };
    step_deadline(shared, timeout, deadline)
}

/// The deadline of a step that may take `time_max`, and leaves most of the call's time to the steps after it.
pub(super) fn step_deadline(shared: &Shared, time_max: Duration, deadline: Duration) -> Duration {
    let now = shared.env().monotonic();
    now + time_max.min(deadline.saturating_sub(now) / 3)
}

fn command(write: DeferredWrite) -> CommandBody {
    match write {
        DeferredWrite::Action(action) => CommandBody::RecordAction(action),
        DeferredWrite::Revocation(revocation) => CommandBody::RevokeDevice(revocation),
        DeferredWrite::BlockedKey(public_key) => CommandBody::BlockKey { public_key },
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
