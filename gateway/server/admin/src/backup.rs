//! Copies shards for a backup, and fills the shards of a new cluster from one. Rows pass through as they are.
//!
//! Each shard is copied at one log entry, from a replica that has everything that was committed when its turn came.
//! Followers go first, because leaders have more to do.

use std::{collections::BTreeSet, future::ready, sync::Arc, time::Duration};

use futures_util::{
    Stream, StreamExt as _, TryStreamExt as _,
    stream::{self, BoxStream},
};
use quorate_gateway_access::{admission, errors};
use quorate_gateway_api::service::Shared;
use quorate_gateway_router::{dispatch::Answered, nodes::NodeCallError};
use quorate_proto::{
    admin::{
        CopyShardsRequest, CopyShardsResponse, RestoreBackupRequest, RestoreBackupResponse,
        RestoreStart, ShardRow, restore_backup_request::Step,
    },
    backup::{BackupId, ClusterSettings, Restore},
    cluster::SettingChange,
    command::GatewayCommand,
    encoding::{self, DecodeError},
    ids::{NodeId, ShardId},
    internal::SnapshotFrame,
    query::Query,
    shard_map::ShardMap,
};
use tonic::{Status, Streaming};

use super::{Admitted, pepper, program};
use crate::limits;

type Copied = BoxStream<'static, Result<CopyShardsResponse, Status>>;

/// The rows of these shards, one shard after the other, and then the settings of the cluster.
pub(super) async fn copy(
    shared: Arc<Shared>,
    request: CopyShardsRequest,
    admitted: Admitted,
) -> Result<impl Stream<Item = Result<CopyShardsResponse, Status>> + Send + 'static, Status> {
    let map = shared.shard_map(step_deadline(&shared)).await?;
    let standalone = is_standalone(&request, &map);
    let last = {
        let shared = shared.clone();
        async move {
            // The call counts among those of operators until its end.
            let _admitted = admitted;
            settings(&shared, standalone).await
        }
    };
    Ok(stream::iter(request.shards)
        .then(move |shard| copy_shard(shared.clone(), ShardId(shard), standalone))
        .try_flatten()
        .chain(stream::once(last)))
}

/// Whether the copy is a whole backup on which no log will be replayed.
///
/// Release 0.2.0 asks for all shards in one call, and refuses every field that it does not know, so such a copy avoids later fields
/// where a restore loses nothing by it. Later releases divide the shards among one call for each node, and must go on doing so:
/// their archivers replay the log on a copy, and need it exactly as it is stored.
fn is_standalone(request: &CopyShardsRequest, map: &ShardMap) -> bool {
    let all: BTreeSet<u32> = map.shards().iter().map(|it| it.shard.get()).collect();
    let asked: BTreeSet<u32> = request.shards.iter().copied().collect();
    let can_be_divided = all.len() > 1 && map.nodes().len() > 1;
    can_be_divided && asked == all
}

async fn settings(shared: &Shared, standalone: bool) -> Result<CopyShardsResponse, Status> {
    let map = shared.shard_map(step_deadline(shared)).await?;
    let mut settings = ClusterSettings::from(map.view());
    if standalone && let Some(default) = settings.chosen_default.take() {
        settings.put_first(default);
    }
    Ok(CopyShardsResponse {
        settings: encoding::encode(&settings).into(),
        ..CopyShardsResponse::default()
    })
}

async fn copy_shard(
    shared: Arc<Shared>,
    shard: ShardId,
    standalone: bool,
) -> Result<Copied, Status> {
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
        let opened = shared
            .shards
            .nodes
            .copy_shard(node, shard, log_index, standalone)
            .await;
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
) -> Copied {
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
                Ok(Some(Ok(frame))) => frame,
                Ok(Some(Err(error))) => {
                    let why = error.to_string();
                    return Err(errors::not_copied(shard, &why, shared.env()));
                }
                Ok(None) | Err(_) => {
                    let why = "the node has stopped sending";
                    return Err(errors::not_copied(shard, why, shared.env()));
                }
            };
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

/// The first message of a restore, which identifies the backup.
pub(super) async fn start(
    steps: &mut Streaming<RestoreBackupRequest>,
) -> Result<RestoreStart, Status> {
    let first = steps.message().await.map_err(admission::with_reason)?;
    match first.and_then(|first| first.step) {
        Some(Step::Start(start)) => Ok(start),
        _ => Err(errors::invalid("start", "a restore begins with its start")),
    }
}

/// Tells the whole cluster that it is being filled from this backup. Refuses one that these gateways could not use.
pub(super) async fn begin(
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
    program::propose(shared, &change, "backup_id", admitted.deadline).await?;
    Ok(backup)
}

/// Takes the steps of a restore, several at once, and answers them in order. The first answer is that to the start.
pub(super) fn restore(
    shared: Arc<Shared>,
    steps: Streaming<RestoreBackupRequest>,
    admitted: Admitted,
    backup: BackupId,
) -> impl Stream<Item = Result<RestoreBackupResponse, Status>> + Send + 'static {
    let taken = steps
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
    stream::once(ready(Ok(RestoreBackupResponse {}))).chain(taken)
}

async fn take(shared: &Shared, step: Option<Step>, backup: BackupId) -> Result<(), Status> {
    let malformed =
        |field: &'static str| move |error: DecodeError| errors::invalid(field, error.to_string());
    match step {
        Some(Step::Shard(part)) => {
            let step: Restore =
                encoding::decode("step", &part.step).map_err(malformed("shard.step"))?;
            let (shard, command) = (ShardId(part.shard), GatewayCommand::Restore(step));
            let _: Answered<()> = shared
                .write(shard, command, None, step_deadline(shared))
                .await?;
            Ok(())
        }
        Some(Step::Settings(bytes)) => {
            let settings = encoding::decode("settings", &bytes).map_err(malformed("settings"))?;
            let change = SettingChange::FinishRestore { backup, settings };
            program::propose(shared, &change, "settings", step_deadline(shared)).await?;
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
