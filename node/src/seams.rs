//! The interface for simulations: what a simulator replaces, calls and observes. The node program does not use it.
//!
//! A simulated node is a [`RunningNode`] started from [`NodeParts`]: the production code between the transport and the
//! disk. The simulator provides
//!
//! * an [`Env`](quorate_link::env::Env) for time, randomness and tasks. It must also pass it to
//!   [`with_current_env`](quorate_link::env::with_current_env) whenever it polls a task of the node, because openraft
//!   accesses these through static functions;
//! * an [`Engine`] for the disk;
//! * [`Calls`] for the network. Each call goes to the method of the same name on another [`RunningNode`]. Gateways use
//!   [`RunningNode::serve_gateway`], [`RunningNode::watch`], [`RunningNode::watch_sites`] and
//!   [`RunningNode::change_setting`].
//!
//! To simulate a power cut, stop the disk, then drop every task and every handle of the node. A node for which
//! [`RunningNode::failed`] returns an error has stopped and must be shut down, as its process would be.
//!
//! Nothing here changes how the node behaves.

pub use crate::calls::{Calls, SystemError};
pub use crate::failure::StartError;
pub use crate::raft::{
    LogPosition, ObservedEntry, ObservedReplica, ObservedState, OutboxBounds, PeerUnreachable,
    SnapshotRefused,
};
pub use crate::running::{NodeParts, RunningNode};
pub use crate::serve::{CopyRefused, ForeignCluster};
pub use crate::shard::Upkeep;
pub use crate::storage::{
    DiskSpace, Engine, Family, KeyRange, ReadView, RocksEngine, Row, RowOp, StorageError, VisitRow,
};
pub use crate::system::AddressBook;

use futures_util::stream::BoxStream;
use quorate_core::CoreError;
use quorate_proto::ids::ShardId;

impl RunningNode {
    /// The shards with a replica on this node, including the system shard, in order.
    #[must_use]
    pub fn shards(&self) -> Vec<ShardId> {
        let groups = self.replicas.groups();
        groups.iter().map(|group| group.shard()).collect()
    }

    /// The current status of a replica.
    #[must_use]
    pub fn observe(&self, shard: ShardId) -> Option<ObservedReplica> {
        self.replicas.group(shard).map(|group| group.observe())
    }

    /// The status of a replica, now and after every change, until it stops. Changes in quick succession may be reported
    /// as one. The stream does not keep the node alive.
    #[must_use]
    pub fn observations(&self, shard: ShardId) -> Option<BoxStream<'static, ObservedReplica>> {
        self.replicas.group(shard).map(|group| group.observations())
    }

    /// Entries `[first, end)` of a shard's log. Entries that are purged or not yet written are left out.
    ///
    /// # Errors
    /// The log cannot be read, or is damaged.
    pub fn observe_entries(
        &self,
        shard: ShardId,
        first: u64,
        end: u64,
    ) -> Result<Vec<ObservedEntry>, StorageError> {
        match self.replicas.group(shard) {
            Some(group) => group.observe_entries(first, end),
            None => Ok(Vec::new()),
        }
    }

    /// A summary of a shard's current state; `None` if this node has no replica of it, or is installing a snapshot. Reads every row.
    ///
    /// # Errors
    /// The state cannot be read, or is damaged.
    pub fn observe_state(&self, shard: ShardId) -> Result<Option<ObservedState>, CoreError> {
        let group = self.replicas.group(shard);
        group.and_then(|group| group.observe_state()).transpose()
    }
}
