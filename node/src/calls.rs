//! Calls from one node to another.
//!
//! `transport` implements [`Calls`] over TLS; the simulator implements it over its own network.

use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use quorate_proto::cluster::{SystemCommand, SystemOutcome};
use quorate_proto::ids::NodeId;
use quorate_proto::internal::{
    AwaitMergeRequest, AwaitMergeResponse, CallBackResponse, ClusterEvent, CompareSalesRequest,
    CompareSalesResponse, DeliverStockRequest, DeliverStockResponse, NodeProcess, PeerFrame,
    SnapshotFrame, SnapshotReply,
};

use crate::raft::PeerUnreachable;

/// A call in progress.
pub(crate) type Call<T, E = PeerUnreachable> = BoxFuture<'static, Result<T, E>>;

/// Calls from one node to another. Any call may fail or hang, so callers need a timeout unless stated otherwise.
pub trait Calls: Send + Sync + 'static {
    /// Opens a stream of Raft messages. The returned replies end when the connection is lost. The connection is closed
    /// when `frames` ends or the replies are dropped. Both directions keep their order.
    fn exchange(
        &self,
        node: NodeId,
        frames: BoxStream<'static, PeerFrame>,
    ) -> Call<BoxStream<'static, PeerFrame>>;

    /// Sends a snapshot on a separate connection and waits for the reply.
    fn install_snapshot(
        &self,
        node: NodeId,
        frames: BoxStream<'static, SnapshotFrame>,
    ) -> Call<SnapshotReply>;

    /// Dials a node at this address instead of its known ones, and asks which process it is.
    fn identify(&self, node: NodeId, address: String) -> Call<NodeProcess>;

    /// Asks a node to dial the caller at this address.
    fn call_back(&self, node: NodeId, address: String) -> Call<CallBackResponse>;

    /// Proposes to the system shard. The node must lead it. `founding`: the caller's; 0 if it has none.
    fn propose_system(
        &self,
        node: NodeId,
        founding: u64,
        command: SystemCommand,
    ) -> Call<SystemOutcome, SystemError>;

    /// The node's cluster view, then every newer one, until the connection is lost.
    fn watch(&self, node: NodeId) -> Call<BoxStream<'static, ClusterEvent>, SystemError>;

    /// Delivers outbox rows to shards that the node leads.
    fn deliver_stock(
        &self,
        node: NodeId,
        request: DeliverStockRequest,
    ) -> Call<DeliverStockResponse>;

    /// Asks how far a node is with a merge.
    fn await_merge(&self, node: NodeId, request: AwaitMergeRequest) -> Call<AwaitMergeResponse>;

    /// Asks what a shard that the node leads lacks of these sales.
    fn compare_sales(
        &self,
        node: NodeId,
        request: CompareSalesRequest,
    ) -> Call<CompareSalesResponse>;
}

/// Why a proposal to the system shard has no outcome.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
pub enum SystemError {
    /// No leader of the system shard was found in time. Nothing was changed.
    #[error("no leader of the system shard was found in time")]
    Unavailable,
    /// It may have been recorded, or may be later.
    #[error("the outcome of the proposal is unknown")]
    OutcomeUnknown,
    /// Another node leads the system shard. Nothing was changed.
    #[error("another node leads the system shard")]
    NotLeader,
    /// The command is invalid. Nothing was changed, and repeating it is useless.
    #[error("the command is invalid: {0}")]
    Malformed(String),
}
