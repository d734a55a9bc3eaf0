//! Writes the checkpoints of a verification, and tells the nodes how long they are needed.

use std::{sync::Arc, time::Duration};

use futures_util::future::{join, join_all};
use quorate_gateway_api::service::Shared;
use quorate_gateway_router::dispatch::Answered;
use quorate_proto::{
    cluster::{SettingChange, ShardInfo},
    command::CommandBody,
    ids::ShardId,
    internal::{KeepCheckpointsRequest, ShardCheckpoint},
    shard_map::ShardMap,
};

use super::state::{Checkpoints, Verification};
use crate::{deferred, limits, settings};

/// Begins a verification: writes the checkpoints of all shards. Does so again if one is split meanwhile.
pub(super) async fn begin(shared: &Shared, map: Arc<ShardMap>, deadline: Duration) -> Verification {
    let write = |map: Arc<ShardMap>| async move { write_all(shared, &map, deadline).await };
    shared.shards.directory.between_splits(map, write).await
}

async fn write_all(shared: &Shared, map: &ShardMap, deadline: Duration) -> Verification {
    let shards = map.shards();
    let write = |info: &ShardInfo| write(shared, info.shard, deadline);
    let (system, first) = join(write(map.system()), join_all(shards.iter().map(write))).await;
    let both = shards.iter().zip(first).map(|(info, sites)| async move {
        Ok(Checkpoints {
            sites: sites?,
            citizens: write(info).await?,
        })
    });
    let system = system.map(|log_index| Checkpoints {
        sites: log_index,
        citizens: log_index,
    });
    Verification::new(map, system, join_all(both).await)
}

/// Writes a checkpoint into the log of a shard, and returns its index, or why there is none. A shard without a leader leaves
/// most of the time to the others.
pub(super) async fn write(
    shared: &Shared,
    shard: ShardId,
    deadline: Duration,
) -> Result<u64, String> {
    let deadline = deferred::step_deadline(shared, limits::CHECKPOINT_TIMEOUT, deadline);
    let log_index = if shard == ShardId::SYSTEM {
        let decided = settings::decide(shared, &SettingChange::Checkpoint, "", deadline).await;
        decided.map(|(outcome, _)| outcome.log_index)
    } else {
        let id = shared.env().random_u64();
        let command = CommandBody::Checkpoint { id };
        let written: Result<Answered<()>, _> = shared.write(shard, command, None, deadline).await;
        written.map(|written| written.position.log_index)
    };
    log_index.map_err(|status| format!("no checkpoint: {}", status.message()))
}

/// Lets the nodes keep these checkpoints for as long as it is polled, and for an hour after that.
pub(super) async fn keep(shared: &Shared, checkpoints: Vec<ShardCheckpoint>) -> ! {
    let request = KeepCheckpointsRequest {
        checkpoints,
        release: false,
    };
    loop {
        send(shared, &request, limits::CHECKPOINT_KEEP_TIMEOUT).await;
        shared.env().sleep(limits::CHECKPOINT_RENEW_INTERVAL).await;
    }
}

/// Lets the nodes free these checkpoints.
pub(super) async fn release(
    shared: &Shared,
    checkpoints: Vec<ShardCheckpoint>,
    time_left: Duration,
) {
    let request = KeepCheckpointsRequest {
        checkpoints,
        release: true,
    };
    let time_limit = limits::CHECKPOINT_KEEP_TIMEOUT.min(time_left / 2);
    send(shared, &request, time_limit).await;
}

/// Sends the request to every node, because replicas may have moved. Errors do no harm: checkpoints expire, and a
/// verification notices those that it lacks.
async fn send(shared: &Shared, request: &KeepCheckpointsRequest, time_limit: Duration) {
    let Some(map) = shared.shards.directory.view() else {
        return;
    };
    let nodes = &shared.shards.nodes;
    let calls = map
        .nodes()
        .map(|info| nodes.keep_checkpoints(info.id, request.clone(), time_limit));
    let calls: Vec<_> = calls.collect();
    let _answers = join_all(calls).await;
}
