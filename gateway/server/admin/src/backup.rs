//! Copies shards for a backup, and fills the shards of a new cluster from one. Rows pass through as they are.
//!
//! Each shard is copied at one log entry, from a replica that has everything that was committed when its turn came.
//! Followers go first, because leaders have more to do.

use std::{future::ready, sync::Arc, time::Duration};

use futures_util::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, BoxStream},
};
use quorate_gateway_access::{admission, errors};
use quorate_gateway_api::service::Shared;
use quorate_gateway_router::{dispatch::Answered, nodes::NodeCallError};
use quorate_proto::{
    admin::{
        CopyShardsRequest, CopyShardsResponse, ListKeysRequest, ListKeysResponse,
        RecordBackupRequest, RecordBackupResponse, RestoreBackupRequest, RestoreBackupResponse,
        RestoreStart, ShardRow, restore_backup_request::Step,
    },
    backup::{BackupId, ClusterSettings, Restore},
    cluster::SettingChange,
    command::CommandBody,
    encoding::{self, DecodeError},
    ids::{NodeId, ShardId},
    internal::SnapshotFrame,
    query::Query,
};
use tonic::{Status, Streaming};

use super::{Admitted, pepper, settings};
use crate::{Responses, Unrecorded, limits};

/// The rows of these shards, one shard after the other, and then the settings of the cluster.
pub(super) async fn copy(
    shared: &Arc<Shared>,
    request: CopyShardsRequest,
    call: Unrecorded,
) -> Result<Responses<CopyShardsResponse>, Status> {
    if shared.is_being_restored() {
        let why = "a backup is being restored into this cluster: complete the restore first";
        return Err(errors::invalid("shards", why));
    }
    let subject = format!("{} shards, for a backup", request.shards.len());
    let admitted = call.record(shared, &subject).await?;
    let (shared, for_settings) = (shared.clone(), shared.clone());
    let last = async move {
        // The call counts among those of operators until its end.
        let _admitted = admitted;
        settings(&for_settings).await
    };
    let copies =
        stream::iter(request.shards).then(move |shard| copy_shard(shared.clone(), ShardId(shard)));
    Ok(copies.try_flatten().chain(stream::once(last)).boxed())
}

async fn settings(shared: &Shared) -> Result<CopyShardsResponse, Status> {
    let map = shared.shard_map(step_deadline(shared)).await?;
    Ok(CopyShardsResponse {
        settings: encoding::encode(&ClusterSettings::from(map.view())).into(),
        ..CopyShardsResponse::default()
    })
}

async fn copy_shard(
    shared: Arc<Shared>,
    shard: ShardId,
) -> Result<Responses<CopyShardsResponse>, Status> {
    let deadline = step_deadline(&shared);
    let now: Answered<()> = shared.read(shard, Query::LogPosition, deadline).await?;
    let map = shared.shard_map(deadline).await?;
    let leader = shared.shards.directory.leader(shard);
    let leader = leader.map(|leader| leader.node);
    let replicas = map.shard(shard).map_or(&[][..], |info| &info.replicas);
    let mut nodes: Vec<NodeId> = replicas.iter().map(|(_, node)| *node).collect();
    nodes.sort_by_key(|node| Some(*node) == leader);
    let mut why = "it has no replica".to_owned();
    for node in nodes {
        let log_index = now.position.log_index;
        let opened = shared.shards.nodes.copy_shard(node, shard, log_index).await;
        match opened {
            Ok(frames) => return Ok(responses(shared, shard, frames)),
            Err(error) => why = format!("node {node}: {error}"),
        }
    }
    Err(errors::not_copied(shard, &why, shared.env()))
}

/// Passes the frames on until the last one. A node that stops sending ends the stream with an error.
fn responses(
    shared: Arc<Shared>,
    shard: ShardId,
    frames: BoxStream<'static, Result<SnapshotFrame, NodeCallError>>,
) -> Responses<CopyShardsResponse> {
    stream::try_unfold(Some(frames), move |frames| {
        let shared = shared.clone();
        async move {
            let Some(mut frames) = frames else {
                return Ok(None);
            };
            let next = shared
                .env()
                .timeout(limits::COPY_SILENCE_MAX, frames.next());
            let frame = match next.await {
                Ok(Some(frame)) => frame.map_err(|error| error.to_string()),
                Ok(None) | Err(_) => Err("the node has stopped sending".to_owned()),
            };
            let frame = frame.map_err(|why| errors::not_copied(shard, &why, shared.env()))?;
            let is_last = frame.rows_total.is_some();
            let rows = frame.rows.into_iter().map(|row| ShardRow {
                key: row.key,
                value: row.value,
            });
            let response = CopyShardsResponse {
                shard: shard.get(),
                rows: rows.collect(),
                rows_total: frame.rows_total,
                ..CopyShardsResponse::default()
            };
            Ok(Some((response, (!is_last).then_some(frames))))
        }
    })
    .boxed()
}

/// Tells the whole cluster that it is being filled from this backup. Refuses one that these gateways could not use.
async fn begin(
    shared: &Shared,
    start: &RestoreStart,
    admitted: &Admitted,
) -> Result<BackupId, Status> {
    for name in &start.peppers {
        pepper::own(shared, "peppers", name)?;
    }
    let backup = <[u8; 16]>::try_from(&*start.backup_id);
    let backup = backup.map_err(|_| errors::invalid("backup_id", "has 16 bytes"))?;
    let backup = BackupId::new(backup);
    let change = SettingChange::BeginRestore { backup };
    settings::propose(shared, &change, "backup_id", admitted.deadline).await?;
    Ok(backup)
}

/// Takes the steps of a restore, several at once, and answers them in order. The first answer is that to the start.
pub(super) async fn restore(
    shared: &Arc<Shared>,
    mut request: Streaming<RestoreBackupRequest>,
    call: Unrecorded,
) -> Result<Responses<RestoreBackupResponse>, Status> {
    let first = request.message().await.map_err(admission::with_reason)?;
    let Some(Step::Start(start)) = first.and_then(|first| first.step) else {
        return Err(errors::invalid("start", "a restore begins with its start"));
    };
    let subject = format!("backup {}", start.backup);
    let admitted = call.record(shared, &subject).await?;
    let (backup, shared) = (begin(shared, &start, &admitted).await?, shared.clone());
    let taken = request
        .map(move |step| {
            // The call counts among those of operators until its end.
            let _admitted = &admitted;
            let shared = shared.clone();
            async move {
                let step = step.map_err(admission::with_reason)?.step;
                take(&shared, step, backup).await?;
                Ok(RestoreBackupResponse {})
            }
        })
        .buffered(limits::RESTORE_STEPS_AT_ONCE);
    let started = stream::once(ready(Ok(RestoreBackupResponse {})));
    Ok(started.chain(taken).boxed())
}

async fn take(shared: &Shared, step: Option<Step>, backup: BackupId) -> Result<(), Status> {
    let malformed =
        |field: &'static str| move |error: DecodeError| errors::invalid(field, error.to_string());
    match step {
        Some(Step::Shard(part)) => {
            let step: Restore =
                encoding::decode("step", &part.step).map_err(malformed("shard.step"))?;
            let (shard, command) = (ShardId(part.shard), CommandBody::Restore(step));
            let _: Answered<()> = shared
                .write(shard, command, None, step_deadline(shared))
                .await?;
            Ok(())
        }
        Some(Step::Settings(bytes)) => {
            let settings = encoding::decode("settings", &bytes).map_err(malformed("settings"))?;
            let change = SettingChange::FinishRestore { backup, settings };
            settings::propose(shared, &change, "settings", step_deadline(shared)).await?;
            Ok(())
        }
        Some(Step::Start(_)) => Err(errors::invalid("start", "a restore is started only once")),
        None => Err(errors::invalid("step", "a step is required")),
    }
}

/// A backup or a restore may take hours. Only its steps have deadlines.
fn step_deadline(shared: &Shared) -> Duration {
    shared.env().monotonic() + limits::ADMIN_TIMEOUT_DEFAULT
}

/// Notes in the audit log that a backup is complete.
pub(super) async fn record(
    shared: &Shared,
    request: RecordBackupRequest,
    call: Unrecorded,
) -> Result<RecordBackupResponse, Status> {
    let subject = format!("backup {}", request.backup);
    let _admitted = call.record(shared, &subject).await?;
    Ok(RecordBackupResponse {})
}

/// The names of the keys that a restore of a backup will need.
pub(super) async fn list_keys(
    shared: &Shared,
    _: ListKeysRequest,
    _: Unrecorded,
) -> Result<ListKeysResponse, Status> {
    let files = shared.auth.keys().files().into();
    Ok(ListKeysResponse { files })
}
