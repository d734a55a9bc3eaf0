//! The repair of shards that have lost their majority for good (`docs/internals/adr/0031`).
//!
//! Repairs are numbered through the whole cluster. The replicas that a repair gives up may still run, so every counter that they
//! can advance continues far ahead of them, at [`ShardRepair::start`].

use minicbor::{Decode, Encode, bytes::ByteVec};

use crate::{
    audit::OperatorAction,
    backup::StoredRow,
    encoding::added,
    ids::{Epoch, NodeId, ReplicaId, ShardId},
    limits,
    ring::RingRange,
};

/// The last repair of a shard, or of the shard from which it was split off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ShardRepair {
    /// Counts the repairs of the cluster from 1. Shards that are repaired together share it.
    #[n(0)]
    pub number: u64,
    /// The replica with which the shard has started again. All replicas with lower ids are given up.
    #[n(1)]
    pub replica: ReplicaId,
    /// Where that replica gets its rows; `None` once it has them and leads.
    #[n(2)]
    pub pending: Option<RepairSource>,
    /// How many replicas the shard had before. It gets as many again.
    #[n(3)]
    pub replicas_wanted: u32,
    /// The last node that did not answer when it was to get one of them.
    #[n(4)]
    pub avoided: Option<NodeId>,
}

impl ShardRepair {
    /// The first term and epoch of the repaired shard; for the system shard, the first version of the view.
    #[must_use]
    pub const fn start(&self) -> u64 {
        self.number * limits::REPAIR_STEP
    }
}

/// Where the first replica of a repaired shard gets its rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum RepairSource {
    /// From the replica that is left on its node, with all entries of its log.
    #[n(0)]
    Replica,
    /// From the archive, in the steps of a [`Refill`].
    #[n(1)]
    Archive,
    /// From the cluster view, which is all that the system shard stores.
    #[n(2)]
    View,
}

/// Repairs data shards, all or none of them.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct DataRepair {
    /// The number of repairs before this one. With another number it is refused, so it is never made twice.
    #[n(0)]
    pub repairs_before: u64,
    /// Of a shard that is being split, both parts.
    #[n(1)]
    pub shards: Vec<RepairedShard>,
    /// For the audit log, whose shard may be among them.
    #[n(2)]
    pub action: OperatorAction,
}

/// One shard of a [`DataRepair`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RepairedShard {
    /// The shard.
    #[n(0)]
    pub shard: ShardId,
    /// The range for which the source was chosen.
    #[n(1)]
    pub range: RingRange,
    /// Where it starts again.
    #[n(2)]
    pub node: NodeId,
    /// Not [`RepairSource::View`].
    #[n(3)]
    pub source: RepairSource,
}

/// Repairs the system shard. No log can record this, so a single node decides it.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct SystemRepair {
    /// The number of repairs before this one, as far as the gateway knows.
    #[n(0)]
    pub repairs_before: u64,
    /// Where the system shard starts again.
    #[n(1)]
    pub node: NodeId,
    /// The nodes that do not answer.
    #[n(2)]
    pub unresponsive: Vec<NodeId>,
    /// For the audit log.
    #[n(3)]
    pub action: OperatorAction,
}

/// The first command of a data shard after its repair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Reopen {
    /// Adopted if the shard has no range.
    #[n(0)]
    pub range: RingRange,
    /// The new epoch. Replicas that were given up never reach it, so they refuse every command and query.
    #[n(1)]
    pub epoch: Epoch,
    /// The last outbox row that is known to have been committed. `None`: the shard is empty, and waits for a [`Refill`].
    #[n(2)]
    pub outbox_rows: Option<u64>,
}

/// A step of filling a repaired shard from the archive. Every step can be repeated.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Refill {
    /// That of the repair. The steps of an earlier one are refused.
    #[n(0)]
    pub epoch: Epoch,
    /// Rows to add.
    #[n(1)]
    pub rows: Vec<StoredRow>,
    /// In the last step: the stored facts of the archived shard. The shard then opens.
    #[n(2)]
    pub facts: Option<ByteVec>,
    /// The merged shards to which some of the rows belong.
    #[cbor(n(3), with = "added", has_nil)]
    pub predecessors: Vec<ShardId>,
}

/// What a node has, for the plan of a repair.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Inventory {
    /// The [`incarnation`](crate::cluster::NodeInfo::incarnation) of its disk.
    #[n(0)]
    pub disk: u64,
    /// The version of its cluster view.
    #[n(1)]
    pub view_version: u64,
    /// The nodes that have answered it in the last seconds.
    #[n(2)]
    pub heard: Vec<NodeId>,
    /// Its replicas that run.
    #[n(3)]
    pub replicas: Vec<HeldReplica>,
    /// Its replicas that have had a message from their leader in the last seconds, and the leader's node.
    #[cbor(n(4), with = "added", has_nil)]
    pub followers: Vec<(ShardId, ReplicaId, NodeId)>,
}

/// A replica in an [`Inventory`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HeldReplica {
    /// Its shard.
    #[n(0)]
    pub shard: ShardId,
    /// The replica.
    #[n(1)]
    pub replica: ReplicaId,
    /// The range in its state; `None` for the system shard, or if it has received no rows yet.
    #[n(2)]
    pub range: Option<RingRange>,
    /// The term of its last log entry.
    #[n(3)]
    pub last_term: u64,
    /// The index of that entry.
    #[n(4)]
    pub last_index: u64,
    /// The time of its last command, Unix milliseconds; 0 for the system shard.
    #[n(5)]
    pub last_time_ms: i64,
    /// The voters of its group, as its log has them. Two sets while they change.
    #[n(6)]
    pub voters: Vec<Vec<(ReplicaId, NodeId)>>,
    /// Whether it waits for steps of a [`Refill`].
    #[n(7)]
    pub is_refilling: bool,
}
