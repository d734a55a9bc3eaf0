//! Corrects the clock of a shard.

use quorate_gateway_access::errors;
use quorate_gateway_api::{parse, service::Shared};
use quorate_proto::{
    admin::{SetClockBackRequest, SetClockBackResponse},
    command::{CommandBody, SetClockBack},
    ids::ShardId,
    limits::CORRECTION_TEXT_BYTES_MAX,
    outcome::ClockOutcome,
    time::timestamp,
};
use tonic::Status;

use crate::Unrecorded;

/// Sets the shard's clock back to its leader's time, if it is ahead.
pub(super) async fn set_back(
    shared: &Shared,
    request: SetClockBackRequest,
    call: Unrecorded,
) -> Result<SetClockBackResponse, Status> {
    let subject = format!("shard {}: {}", request.shard, request.reason);
    let admitted = call.record(shared, &subject).await?;
    let map = &*shared.shard_map(admitted.deadline).await?;
    let shard = ShardId::new(request.shard);
    if !map.shards().iter().any(|info| info.shard == shard) {
        let message = "there is no such data shard; `quorate admin status` lists them";
        return Err(errors::invalid("shard", message));
    }
    let reason = request.reason;
    let reason = parse::required_line("reason", &reason, CORRECTION_TEXT_BYTES_MAX)?;
    let command = CommandBody::SetClockBack(SetClockBack {
        operator: admitted.operator.clone(),
        reason,
    });
    let answered = shared
        .write(shard, command, None, admitted.deadline)
        .await?;
    let ClockOutcome { before_ms, now_ms } = answered.answer;
    Ok(SetClockBackResponse {
        before: Some(timestamp(before_ms)),
        now: Some(timestamp(now_ms)),
    })
}
