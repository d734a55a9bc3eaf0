//! Operations: changes of the cluster that operators start and that take many steps, such as draining a node.
//!
//! The system shard keeps them and decides every step, so they go on whichever node fails.

mod contract;

use derive_more::Display;
use minicbor::{Decode, Encode};

use crate::{
    encoding::added,
    ids::{NodeId, RingPosition, ShardId},
    merge::ShardMerge,
};

/// A change that was started, and how far it is.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Operation {
    /// Names it.
    #[n(0)]
    pub number: u64,
    /// What it changes.
    #[n(1)]
    pub kind: OperationKind,
    /// Name of the operator, or the event that has started it, such as a node that has joined.
    #[n(2)]
    pub started_by: String,
    /// Moves, splits and merges that are finished.
    #[n(3)]
    pub done: u32,
    /// Moves, splits and merges that remain.
    #[n(4)]
    pub left: u32,
    /// Shards that it is changing now.
    #[n(5)]
    pub changing: Vec<ShardId>,
    /// What it waits for; `None` once it has ended.
    #[n(6)]
    pub waits: Option<Waiting>,
    /// Nodes that did not answer when they were to get a replica, the last one at the end.
    #[n(7)]
    pub silent: Vec<NodeId>,
    /// `None` while it is under way.
    #[n(8)]
    pub result: Option<OperationResult>,
}

/// What an operation changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, Display)]
pub enum OperationKind {
    /// Moves everything that a node leads and has to other nodes. The node gets nothing new afterwards.
    #[n(0)]
    #[display("drain node {node}")]
    DrainNode {
        /// The node.
        #[n(0)]
        node: NodeId,
    },
    /// Allows replicas on a drained node again.
    #[n(1)]
    #[display("return node {node}")]
    ReturnNode {
        /// The node.
        #[n(0)]
        node: NodeId,
    },
    /// Removes a node without replicas from the cluster.
    #[n(2)]
    #[display("remove node {node}")]
    RemoveNode {
        /// The node.
        #[n(0)]
        node: NodeId,
    },
    /// Moves one replica.
    #[n(3)]
    MoveReplica(#[n(0)] ReplicaMove),
    /// Makes another node the leader of a shard.
    #[n(4)]
    #[display("make node {to} the leader of shard {shard}")]
    TransferLeader {
        /// The shard.
        #[n(0)]
        shard: ShardId,
        /// The new leader.
        #[n(1)]
        to: NodeId,
    },
    /// Brings every shard to the placement goal, and gives every node its share of the replicas and leaders.
    #[n(5)]
    #[display("balance")]
    Rebalance,
    /// Splits one shard.
    #[n(6)]
    #[display("split shard {} at {:016x}", _0.shard, _0.at.get())]
    SplitShard(#[n(0)] ShardSplit),
    /// Splits the widest shard in the middle, until the cluster has this many data shards.
    #[n(7)]
    #[display("split until there are {shards} shards")]
    SplitUntil {
        /// Data shards at the end.
        #[n(0)]
        shards: u32,
    },
    /// Merges one shard with its narrower neighbour.
    #[n(8)]
    #[display("merge shard {shard} with a neighbour")]
    MergeShard {
        /// The shard.
        #[n(0)]
        shard: ShardId,
    },
    /// Merges neighbours until the cluster has this many data shards, as even as their boundaries allow.
    #[n(9)]
    #[display("merge until there are {shards} shards")]
    MergeUntil {
        /// Data shards at the end.
        #[n(0)]
        shards: u32,
    },
}

impl OperationKind {
    /// Whether it merges shards.
    #[must_use]
    pub const fn is_merge(self) -> bool {
        matches!(self, Self::MergeShard { .. } | Self::MergeUntil { .. })
    }
}

/// The steps that an operation still needs, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Plan {
    /// Replicas to move.
    #[n(0)]
    pub moves: Vec<ReplicaMove>,
    /// Shards to split.
    #[n(1)]
    pub splits: Vec<ShardSplit>,
    /// Shards to merge.
    #[cbor(n(2), with = "added", has_nil)]
    pub merges: Vec<ShardMerge>,
}

/// A shard and where it is split.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ShardSplit {
    /// The shard. It keeps the positions before `at`.
    #[n(0)]
    pub shard: ShardId,
    /// The first position of the new shard.
    #[n(1)]
    pub at: RingPosition,
}

/// A replica that moves from one node to another. In a plan, it may also be added or removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, Display)]
#[display("move shard {shard} from node {from} to node {to}")]
pub struct ReplicaMove {
    /// The shard.
    #[n(0)]
    pub shard: ShardId,
    /// The node that has a replica of it; 0: none, because the shard gets one more.
    #[n(1)]
    pub from: NodeId,
    /// The node that gets one instead; 0: none, because the shard has one too many.
    #[n(2)]
    pub to: NodeId,
}

/// What an operation waits for.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Waiting {
    /// The shard that it cannot change yet, or is changing.
    #[n(0)]
    pub shard: ShardId,
    /// Why, as a sentence.
    #[n(1)]
    pub reason: String,
}

/// How an operation ended.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum OperationResult {
    /// Everything is changed.
    #[n(0)]
    Done,
    /// An operator has cancelled it. What was changed stays so.
    #[n(1)]
    Cancelled,
    /// It cannot be carried out any more. Gives the reason as a sentence.
    #[n(2)]
    Failed(#[n(0)] String),
}
