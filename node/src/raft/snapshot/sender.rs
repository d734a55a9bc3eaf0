//! Sends the state of a replica to another replica of its group.
//!
//! The state is read only once the receiver is connected, so the snapshot is as recent as possible. The log is not
//! purged while a snapshot is being sent; otherwise a slow receiver could never catch up from the log afterwards.

use std::sync::Arc;

use futures_util::future::{Either, select};
use futures_util::stream::BoxStream;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use quorate_core::{ReadError, StateReader};
use quorate_link::env::Env;
use quorate_proto::ids::ShardId;
use quorate_proto::internal::{SnapshotFrame, SnapshotHeader, SnapshotReply, SnapshotRow};
use tokio::sync::mpsc;

use super::frames::checksum;
use super::rows::{RowReader, point_of};
use super::throttle::{ActiveSnapshots, Progress, SendPermit, SnapshotThrottle};
use crate::limits;
use crate::raft::codec::{log_id_to_proto, membership_to_proto, vote_to_proto};
use crate::raft::peer::{PeerUnreachable, Route, SharedNetwork};
use crate::raft::replica_state::ReplicaState;
use crate::raft::types::Vote;
use crate::storage::ReadView;

/// Sends snapshots of one replica.
pub(crate) struct SnapshotSender {
    pub(crate) cluster_id: String,
    pub(crate) state: Arc<ReplicaState>,
    pub(crate) peers: SharedNetwork,
    pub(crate) active: Arc<ActiveSnapshots>,
    pub(crate) throttle: Arc<SnapshotThrottle>,
    pub(crate) env: Env,
}

impl SnapshotSender {
    /// Sends the current state and returns the receiver's vote. Keeps the permit until the end.
    pub(crate) async fn send(
        self: &Arc<Self>,
        route: Route,
        vote: Vote,
        _permit: SendPermit,
    ) -> Result<SnapshotReply, PeerUnreachable> {
        let _active = self.active.start(self.env.monotonic());
        let progress = Arc::new(Progress::default());
        let frames = self.frames(route, vote, Arc::clone(&progress));
        let reply = self.peers.send_snapshot(route.node, frames);
        match select(reply, Box::pin(progress.stalled(&self.env))).await {
            Either::Left((reply, _)) => reply,
            Either::Right(((), _)) => {
                Err(PeerUnreachable::new(route.node, "the snapshot has stalled"))
            }
        }
    }

    /// The throttled frames. Reading starts when the first one is requested.
    fn frames(
        self: &Arc<Self>,
        route: Route,
        vote: Vote,
        progress: Arc<Progress>,
    ) -> BoxStream<'static, SnapshotFrame> {
        let (throttle, env) = (Arc::clone(&self.throttle), self.env.clone());
        let sender = Arc::clone(self);
        // If the state cannot be read, the stream is empty, and the receiver reports an incomplete snapshot.
        stream::once(async move { sender.read(route, vote) })
            .filter_map(std::future::ready)
            .flat_map(move |queue| {
                let (throttle, progress) = (Arc::clone(&throttle), Arc::clone(&progress));
                throttle.throttled(queue, progress, env.clone())
            })
            .boxed()
    }

    /// Reads the current state in the background, a few frames ahead of the receiver.
    fn read(self: &Arc<Self>, route: Route, vote: Vote) -> Option<mpsc::Receiver<SnapshotFrame>> {
        let (frames, queue) = mpsc::channel(limits::SNAPSHOT_FRAMES_QUEUED);
        let sender = Arc::clone(self);
        let read: ReadView = Box::new(move |view| {
            async move {
                // A closed queue means that the snapshot was aborted.
                let _ = sender.stream_rows(view, route, vote, &frames).await;
            }
            .boxed()
        });
        let started =
            Arc::clone(&self.state.engine).read_in_background(&self.env, "snapshot", read);
        started
            .inspect_err(|error| tracing::warn!(%error, "cannot read the state for a snapshot"))
            .is_ok()
            .then_some(queue)
    }

    async fn stream_rows(
        &self,
        view: &(dyn StateReader + Sync),
        route: Route,
        vote: Vote,
        frames: &mpsc::Sender<SnapshotFrame>,
    ) -> Result<(), ReadError> {
        let point = point_of(view, route.group)?;
        let header = SnapshotHeader {
            cluster_id: self.cluster_id.clone(),
            group: route.group.get(),
            from_replica: route.from.get(),
            to_replica: route.to.get(),
            vote: Some(vote_to_proto(&vote)),
            last_log_id: point.log_id.as_ref().map(log_id_to_proto),
            membership: Some(membership_to_proto(&point.membership)),
            // Set by the network.
            founding: 0,
        };
        let frame_bytes = self.throttle.frame_bytes;
        send_rows(view, route.group, Some(header), frame_bytes, frames).await
    }
}

/// Sends the rows of a replica in frames of about this size. The first frame has the header, the last one the number of
/// rows.
pub(super) async fn send_rows(
    view: &(dyn StateReader + Sync),
    group: ShardId,
    mut header: Option<SnapshotHeader>,
    frame_bytes: usize,
    frames: &mpsc::Sender<SnapshotFrame>,
) -> Result<(), ReadError> {
    let mut reader = RowReader::new(view, group)?;
    let mut rows_total = 0;
    loop {
        let rows = reader.portion(frame_bytes)?;
        let rows: Vec<SnapshotRow> = rows
            .into_iter()
            .map(|(key, value)| SnapshotRow {
                key: key.into(),
                value: value.into(),
            })
            .collect();
        rows_total += rows.len() as u64;
        let last = rows.is_empty();
        let frame = SnapshotFrame {
            header: header.take(),
            checksum: checksum(&rows),
            rows,
            rows_total: last.then_some(rows_total),
        };
        let queued = frames.send(frame).await;
        queued.map_err(|_| ReadError::new("the snapshot was aborted"))?;
        if last {
            return Ok(());
        }
    }
}
