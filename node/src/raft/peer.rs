//! The network between replicas, as Raft uses it.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use prost::Message as _;
use quorate_proto::ids::{NodeId, ReplicaId, ShardId};
use quorate_proto::internal::{Envelope, SnapshotFrame, SnapshotReply, envelope};
use tokio::sync::mpsc;

use super::send_window::SendWindow;

/// An id that no replica has.
pub(crate) const NO_REPLICA: u64 = u64::MAX;

/// Sender and receiver of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Route {
    pub(crate) group: ShardId,
    pub(crate) from: ReplicaId,
    pub(crate) to: ReplicaId,
    /// The node that hosts `to`.
    pub(crate) node: NodeId,
}

/// What a session is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SessionUse {
    /// One request. The receiver keeps nothing once it has replied.
    Call,
    /// Any number of appends. The receiver is told when the session ends.
    Appends,
}

/// Another node cannot be reached now. The caller retries after a pause.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
#[error("node {node} cannot be reached: {detail}")]
pub struct PeerUnreachable {
    /// The node.
    pub node: NodeId,
    /// Why.
    pub detail: String,
}

impl PeerUnreachable {
    pub(crate) fn new(node: NodeId, detail: impl ToString) -> Self {
        let detail = detail.to_string();
        Self { node, detail }
    }
}

/// Opens sessions to other nodes. The messages of a session arrive in order, or the session ends.
pub(crate) trait PeerNetwork: Send + Sync + 'static {
    /// Opens a session on the connection to `route.node`.
    ///
    /// # Errors
    /// There is no connection yet. One is being opened in the background.
    fn open(&self, route: Route, use_of: SessionUse) -> Result<PeerSession, PeerUnreachable>;

    /// Sends a snapshot on a separate connection and waits for the reply.
    fn send_snapshot(
        &self,
        node: NodeId,
        frames: BoxStream<'static, SnapshotFrame>,
    ) -> BoxFuture<'static, Result<SnapshotReply, PeerUnreachable>>;
}

/// A session with one replica. Dropping it ends it on both sides.
pub(crate) struct PeerSession {
    pub(crate) sender: SessionSender,
    /// Replies in the order of the requests. Closed when the connection or the receiver is lost.
    pub(crate) replies: mpsc::Receiver<Envelope>,
    /// Ends the session when dropped.
    pub(crate) guard: Box<dyn Send + Sync>,
}

/// The sending half of a session.
pub(crate) struct SessionSender {
    pub(crate) route: Route,
    pub(crate) session: u64,
    pub(crate) seq: u64,
    pub(crate) outgoing: mpsc::Sender<Envelope>,
    pub(crate) window: Arc<SendWindow>,
}

impl SessionSender {
    /// Queues a message. Waits while the connection's queue or window is full.
    ///
    /// # Errors
    /// The connection is lost.
    pub(crate) async fn send(&mut self, body: envelope::Body) -> Result<(), PeerUnreachable> {
        let message = Envelope {
            group: self.route.group.get(),
            from_replica: self.route.from.get(),
            to_replica: self.route.to.get(),
            session: self.session,
            seq: self.seq,
            body: Some(body),
        };
        self.seq += 1;
        let lost = || PeerUnreachable::new(self.route.node, "the connection was lost");
        tokio::select! {
            biased;
            () = self.window.reserve(message.encoded_len()) => {}
            () = self.outgoing.closed() => return Err(lost()),
        }
        self.outgoing.send(message).await.map_err(|_| lost())
    }
}

/// The network, as shared by all groups.
pub(crate) type SharedNetwork = Arc<dyn PeerNetwork>;
