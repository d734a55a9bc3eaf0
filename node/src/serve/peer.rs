//! Handles Raft messages and snapshots of other nodes.

use std::pin::Pin;
use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use quorate_proto::ids::NodeId;
use quorate_proto::internal::{
    CallBackResponse, NodeProcess, PeerFrame, SnapshotFrame, SnapshotReply,
};
use tokio::sync::mpsc;

use crate::limits;
use crate::links::{Direction, peer_frames};
use crate::raft::{FindGroup, Inbound, SnapshotRefused, receive_snapshot};
use crate::running::RunningNode;

impl RunningNode {
    /// Passes a stream of Raft messages from node `from` to this node's replicas, and returns their replies. Ends it at the first
    /// frame that is not from that node of this cluster.
    pub fn exchange(
        &self,
        from: NodeId,
        mut frames: BoxStream<'static, PeerFrame>,
    ) -> BoxStream<'static, PeerFrame> {
        let (replies, queue) = mpsc::channel(limits::PEER_QUEUE);
        let groups: Arc<dyn FindGroup> = Arc::clone(&self.replicas) as _;
        let mut inbound = Inbound::new(groups, self.env.clone(), replies);
        let (headers, mut links) = (self.headers.clone(), Some(Arc::clone(&self.links)));
        self.env.spawn("peer stream", async move {
            while let Some(frame) = frames.next().await
                && headers.accept(from, &frame, Direction::Accepted).is_ok()
            {
                if let Some(links) = links.take() {
                    headers.system.contacts.set_dialled();
                    links.heard_from(from);
                }
                for envelope in frame.envelopes {
                    inbound.accept(envelope).await;
                }
            }
        });
        peer_frames(queue, self.headers.clone(), from).boxed()
    }

    /// Which process this is.
    #[must_use]
    pub fn identify(&self) -> NodeProcess {
        self.system.process
    }

    /// Dials node `from` at an address that it wants to use, and says which process answers there.
    pub async fn call_back(&self, from: NodeId, address: String) -> CallBackResponse {
        let found = self.system.identify(from, address).await;
        CallBackResponse {
            found: found.as_ref().ok().copied(),
            detail: found.err().unwrap_or_default(),
        }
    }

    /// Receives and installs a snapshot from another node. Durable on return.
    ///
    /// # Errors
    /// The snapshot was not installed; see [`SnapshotRefused`].
    pub async fn install_snapshot(
        &self,
        frames: BoxStream<'static, SnapshotFrame>,
    ) -> Result<SnapshotReply, SnapshotRefused> {
        let Ok(_permit) = self.incoming_snapshots.try_acquire() else {
            return Err(SnapshotRefused::Busy);
        };
        let mut frames = frames.peekable();
        let first = Pin::new(&mut frames).peek();
        let first = self.env.timeout(limits::SNAPSHOT_SILENCE_MAX, first).await;
        let first = first.ok().flatten().ok_or(SnapshotRefused::Incomplete)?;
        if let Some(header) = &first.header
            && !self.system.accepts_call(header.founding)
        {
            let other = format!("{} of another founding", header.cluster_id);
            return Err(SnapshotRefused::ForeignCluster(other));
        }
        // Random, because files of an earlier snapshot may still exist after a restart.
        let name = format!("incoming-{:016x}", self.env.random_u64());
        let received = receive_snapshot(
            frames,
            &self.system.cluster_id,
            &*self.replicas,
            Arc::clone(&self.engine),
            name,
            &self.env,
        )
        .await;
        let received = received.inspect(|_| self.system.health.accepted_snapshot());
        received.inspect_err(|refused| match refused {
            SnapshotRefused::Storage(error) => self.failure.raise(error.clone()),
            // Its sender tries again and again, so the health reports it.
            SnapshotRefused::NoRoom => self.system.health.refused_snapshot(),
            _ => tracing::warn!(%refused, "refused a snapshot"),
        })
    }
}
