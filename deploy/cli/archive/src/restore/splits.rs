//! Finds the shards that a restore fills, although the new cluster may be splitting them.
//!
//! Once a restore has begun, the cluster starts no operation that splits shards, and a shard that has rows of the backup does not
//! split. Only what was under way before can change the ranges.

use std::time::Duration;

use quorate_client::{AdminClient, Operator};
use quorate_common::{context::CliContext, exit::Failure};
use quorate_proto::{
    admin::{GetStatusRequest, ListOperationsRequest, OperationState, operation_kind::Kind},
    ids::ShardId,
    ring::RingRange,
};

use super::{POLL_INTERVAL, data_shards};

/// A split of an empty shard that takes longer is not waited for: an interrupted restore may have closed that shard.
const SPLIT_TIME_MAX: Duration = Duration::from_secs(30);

/// How long a split that a shard has made may take to appear in the status.
const REPORT_TIME_MAX: Duration = Duration::from_secs(5);

/// The data shards, once the splits that are under way have ended or stalled.
pub(super) async fn settled_shards(
    context: &CliContext,
) -> Result<Vec<(ShardId, RingRange)>, Failure> {
    let (operator, env) = (context.operator()?, &context.env);
    let (mut before, mut give_up) = (None, Duration::ZERO);
    while let left @ 1.. = splits_left(&operator, context).await? {
        if before.replace(left) != Some(left) {
            give_up = env.monotonic() + SPLIT_TIME_MAX;
            let line = format!("waiting for splits of shards: {left} left");
            context.output.print_progress(&line);
        } else if env.monotonic() > give_up {
            break;
        }
        env.sleep(POLL_INTERVAL).await;
    }
    shards(&operator, context).await
}

/// Whether one of these shards has been split. That explains why it refuses rows. The last split of a cancelled operation is
/// noticed only here.
pub(super) async fn have_changed(
    known: &[(ShardId, RingRange)],
    context: &CliContext,
) -> Result<bool, Failure> {
    let (operator, env) = (context.operator()?, &context.env);
    let give_up = env.monotonic() + REPORT_TIME_MAX;
    while shards(&operator, context).await? == known {
        if env.monotonic() > give_up {
            return Ok(false);
        }
        env.sleep(POLL_INTERVAL).await;
    }
    Ok(true)
}

async fn splits_left(operator: &Operator, context: &CliContext) -> Result<u32, Failure> {
    let method = AdminClient::list_operations;
    let list = operator.call(ListOperationsRequest {}, method, context.time_limit);
    let operations = list.await?.operations;
    let splitting = operations.iter().filter(|operation| {
        let kind = operation.kind.as_ref().and_then(|it| it.kind.as_ref());
        operation.state() == OperationState::UnderWay
            && matches!(kind, Some(Kind::SplitShard(_) | Kind::SplitUntil(_)))
    });
    Ok(splitting.map(|operation| operation.steps_left).sum())
}

async fn shards(
    operator: &Operator,
    context: &CliContext,
) -> Result<Vec<(ShardId, RingRange)>, Failure> {
    let method = AdminClient::get_status;
    let status = operator.call(GetStatusRequest {}, method, context.time_limit);
    data_shards(&status.await?)
}
