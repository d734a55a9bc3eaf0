//! Copies the state of a replica for a backup, at the rate of the snapshots that this node sends.

use std::sync::Arc;

use futures_util::stream::BoxStream;
use futures_util::{FutureExt as _, StreamExt as _};
use quorate_link::env::Env;
use quorate_proto::internal::SnapshotFrame;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::rows::point_of;
use super::sender::send_rows;
use super::throttle::{Progress, SnapshotThrottle};
use crate::limits;
use crate::raft::replica_state::ReplicaState;
use crate::storage::{ReadView, StorageError};

/// The rows of the current state, which must be at `log_index` or later. Reading stops if the receiver takes none for
/// [`limits::SNAPSHOT_SILENCE_MAX`]: otherwise the database could not delete the rows that have changed since.
pub(crate) fn copy_rows(
    state: &ReplicaState,
    log_index: u64,
    throttle: &Arc<SnapshotThrottle>,
    env: &Env,
) -> Result<BoxStream<'static, SnapshotFrame>, StorageError> {
    let (frames, queue) = mpsc::channel(limits::SNAPSHOT_FRAMES_QUEUED);
    let (group, frame_bytes) = (state.group, throttle.frame_bytes);
    let read: ReadView = Box::new(move |view| {
        async move {
            // Otherwise the replica was deleted meanwhile, or its state is being replaced, and no frame is sent.
            if point_of(view, group).is_ok_and(|point| point.index() >= log_index) {
                // A closed queue means that the backup was aborted.
                let _ = send_rows(view, group, None, frame_bytes, &frames).await;
            }
        }
        .boxed()
    });
    Arc::clone(&state.engine).read_in_background(env, "backup", read)?;

    let progress = Arc::new(Progress::default());
    let throttled = Arc::clone(throttle).throttled(queue, progress, env.clone());
    let (taken, copy) = mpsc::channel(1);
    let timer = env.clone();
    env.spawn("backup", async move {
        let mut throttled = throttled.boxed();
        while let Some(frame) = throttled.next().await {
            let sent = timer.timeout(limits::SNAPSHOT_SILENCE_MAX, taken.send(frame));
            if !matches!(sent.await, Ok(Ok(()))) {
                return;
            }
        }
    });
    Ok(ReceiverStream::new(copy).boxed())
}
