//! Handles Raft messages and snapshots of other nodes.

use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use quorate_proto::ids::NodeId;
use quorate_proto::internal::{PeerFrame, SnapshotFrame, SnapshotReply};
use tokio::sync::mpsc;

use crate::failure::Cause;
use crate::limits;
use crate::links::peer_frames;
use crate::raft::{FindGroup, Inbound, SnapshotRefused, receive_snapshot};
use crate::running::RunningNode;
use crate::system::System;

impl RunningNode {
    /// Passes a stream of Raft messages from node `from` to this node's replicas, and returns their replies. Ends it if
    /// a message names another sender.
    pub fn exchange(
        &self,
        from: NodeId,
        mut frames: BoxStream<'static, PeerFrame>,
    ) -> BoxStream<'static, PeerFrame> {
        self.links.heard_from(from);
        let (replies, queue) = mpsc::channel(limits::PEER_QUEUE);
        let groups: Arc<dyn FindGroup> = Arc::clone(&self.replicas) as _;
        let mut inbound = Inbound::new(groups, self.env.clone(), replies);
        let cluster_id = self.system.cluster_id.clone();
        let (rollback, clock) = (Arc::clone(&self.rollback), Arc::clone(&self.system.clock));
        let failure = self.failure.clone();
        self.env.spawn("peer stream", async move {
            while let Some(frame) = frames.next().await {
                if frame.cluster_id != cluster_id {
                    return;
                }
                if frame.from_node != from.get() {
                    let claimed = frame.from_node;
                    tracing::error!(%from, claimed, "a node sent a message in the name of another");
                    return;
                }
                if let Err(rolled_back) = rollback.receive(from, frame.disk.as_ref()) {
                    failure.raise(Cause::new("checking the disk for a rollback", rolled_back));
                    return;
                }
                clock.receive(from, frame.sent_at_ms);
                for envelope in frame.envelopes {
                    inbound.accept(envelope).await;
                }
            }
        });
        let System {
            cluster_id,
            clock,
            this,
            ..
        } = &*self.system;
        let checks = (Arc::clone(&self.rollback), Arc::clone(clock));
        let env = self.env.clone();
        peer_frames(queue, cluster_id.clone(), *this, checks, env, from).boxed()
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
        received.inspect_err(|refused| match refused {
            SnapshotRefused::Storage(error) => self.failure.raise(error.clone()),
            _ => tracing::warn!(%refused, "refused a snapshot"),
        })
    }
}
