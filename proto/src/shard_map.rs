//! The nodes and shards of a cluster view, validated and indexed for routing and placement.
//!
//! Invariants, checked once in [`ShardMap::new`]: the ranges of the data shards cover the ring without a gap or
//! overlap; ids are unique; every replica is on a known node, and no node has two of a shard. Leadership is not part of
//! the map.

use std::collections::{BTreeMap, BTreeSet};

use thiserror::Error;

pub use crate::cluster::{NodeInfo, ShardInfo};
use crate::{
    cluster::ClusterView,
    ids::ProductId,
    ids::{NodeId, ProgramId, RingPosition, ShardId},
    program::{Measure, Program},
    quantity::Decimals,
};

/// A validated cluster view.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardMap {
    /// Nodes ascend by id. The system shard comes first, then the data shards in ring order.
    view: ClusterView,
    /// The index of each shard in the view.
    index: BTreeMap<ShardId, usize>,
}

impl ShardMap {
    /// Validates and indexes a view.
    ///
    /// # Errors
    /// The view violates an invariant.
    pub fn new(view: &ClusterView) -> Result<Self, ShardMapError> {
        let mut view = view.clone();
        view.nodes.sort_by_key(|node| node.id);
        if let Some(pair) = view.nodes.windows(2).find(|pair| pair[0].id == pair[1].id) {
            return Err(ShardMapError::NodeTwice(pair[0].id));
        }
        view.shards
            .sort_by_key(|info| (!info.shard.is_system(), info.range));
        let mut index = BTreeMap::new();
        for (at, info) in view.shards.iter().enumerate() {
            check_replicas(info, &view.nodes)?;
            if index.insert(info.shard, at).is_some() {
                return Err(ShardMapError::ShardTwice(info.shard));
            }
        }
        match view.shards.split_first() {
            Some((first, data)) if first.shard.is_system() => check_cover(data)?,
            _ => return Err(ShardMapError::NoSystemShard),
        }
        Ok(Self { view, index })
    }

    /// The cluster view.
    #[must_use]
    pub fn view(&self) -> &ClusterView {
        &self.view
    }

    /// All programs, ordered by id.
    #[must_use]
    pub fn programs(&self) -> &[Program] {
        &self.view.programs
    }

    /// All programs: the default, then the others by id.
    pub fn programs_default_first(&self) -> impl Iterator<Item = &Program> {
        let default = self.view.default_program();
        let is_other = move |it: &&Program| Some(it.id()) != default.map(Program::id);
        let others = self.programs().iter().filter(is_other);
        default.into_iter().chain(others)
    }

    /// The program with this id.
    #[must_use]
    pub fn program(&self, id: &ProgramId) -> Option<&Program> {
        self.programs().iter().find(|program| program.id() == *id)
    }

    /// The measure of a product, by any program that has it: they all agree on its decimals.
    #[must_use]
    pub fn measure(&self, product: ProductId) -> Option<Measure<'_>> {
        let program = self.programs().iter().find(|it| it.has_product(product))?;
        Some(program.measure(Some(product)))
    }

    /// The decimals of a product, also of a removed program; none if no program has had it.
    #[must_use]
    pub fn decimals(&self, product: ProductId) -> Decimals {
        let program = self.view.all_programs().find(|it| it.has_product(product));
        program.map_or(Decimals::NONE, |it| it.measure(Some(product)).decimals)
    }

    /// The version of the view. Every change increases it.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.view.version
    }

    /// The id of the cluster.
    #[must_use]
    pub fn cluster_id(&self) -> &str {
        &self.view.cluster_id
    }

    /// The data shard whose range contains this position. In a valid map, there is always one.
    #[must_use]
    pub fn shard_at(&self, position: RingPosition) -> Option<&ShardInfo> {
        let shards = self.shards();
        let after = shards
            .partition_point(|shard| shard.range.is_some_and(|range| range.first() <= position));
        let shard = shards.get(after.checked_sub(1)?)?;
        shard
            .range
            .is_some_and(|range| range.contains(position))
            .then_some(shard)
    }

    /// The shard with this id. It can be the system shard.
    #[must_use]
    pub fn shard(&self, shard: ShardId) -> Option<&ShardInfo> {
        self.view.shards.get(*self.index.get(&shard)?)
    }

    /// The system shard.
    #[must_use]
    pub fn system(&self) -> &ShardInfo {
        &self.view.shards[0]
    }

    /// The data shards, in ring order.
    #[must_use]
    pub fn shards(&self) -> &[ShardInfo] {
        &self.view.shards[1..]
    }

    /// Whether every position belongs to the same shard and epoch in both maps of a cluster. Only splits, merges and repairs change them.
    #[must_use]
    pub fn has_same_ranges(&self, other: &Self) -> bool {
        let id = |info: &ShardInfo| info.shard;
        let (own, others) = (self.shards().iter(), other.shards().iter());
        own.map(id).eq(others.map(id)) && self.view.repairs() == other.view.repairs()
    }

    /// If a merge has ended the shard that began at this position, the shard that has the position now.
    ///
    /// A shard that this map does not know yet has a higher id than all of its shards, and one that was merged a lower id than its successors.
    #[must_use]
    pub fn successor_of(&self, shard: ShardId, first: RingPosition) -> Option<&ShardInfo> {
        let owner = self.shard_at(first).filter(|owner| owner.shard > shard);
        owner.filter(|_| self.shard(shard).is_none())
    }

    /// This map after the merge that is under way; `None` if there is none.
    #[must_use]
    pub fn after_merge(&self) -> Option<Self> {
        let new_shard = self.view.merging.as_ref()?.new_shard;
        let mut view = self.view.clone();
        view.finish_merge(new_shard)
            .then(|| Self::new(&view).ok())?
    }

    /// All nodes, ordered by id.
    pub fn nodes(&self) -> impl ExactSizeIterator<Item = &NodeInfo> {
        self.view.nodes.iter()
    }

    /// The node with this id.
    #[must_use]
    pub fn node(&self, node: NodeId) -> Option<&NodeInfo> {
        find_node(&self.view.nodes, node)
    }
}

/// A node in a list that ascends by id.
fn find_node(nodes: &[NodeInfo], node: NodeId) -> Option<&NodeInfo> {
    let found = nodes.binary_search_by_key(&node, |info| info.id);
    found.ok().map(|at| &nodes[at])
}

fn check_replicas(info: &ShardInfo, nodes: &[NodeInfo]) -> Result<(), ShardMapError> {
    let shard = info.shard;
    let (mut ids, mut hosts) = (BTreeSet::new(), BTreeSet::new());
    for (replica, node) in info.placed() {
        if find_node(nodes, node).is_none() {
            return Err(ShardMapError::UnknownNode { shard, node });
        }
        if !ids.insert(replica) || !hosts.insert(node) || replica >= info.next_replica_id {
            return Err(ShardMapError::ReplicaReused(shard));
        }
    }
    if info.replicas.is_empty() {
        return Err(ShardMapError::NoReplica(shard));
    }
    match info.forming {
        Some(replica) if !ids.contains(&replica) => Err(ShardMapError::FormingUnknown(shard)),
        _ => Ok(()),
    }
}

/// Checks that the data shards, sorted by range, cover the ring: each must start right after the previous one.
fn check_cover(shards: &[ShardInfo]) -> Result<(), ShardMapError> {
    let mut expected = Some(RingPosition(0));
    for shard in shards {
        let range = shard.range.ok_or(ShardMapError::NoRange(shard.shard))?;
        match expected {
            Some(expected) if range.first() == expected => {}
            Some(expected) if range.first() > expected => {
                return Err(ShardMapError::Gap { position: expected });
            }
            _ => {
                return Err(ShardMapError::Overlap {
                    position: range.first(),
                });
            }
        }
        expected = range.last().get().checked_add(1).map(RingPosition);
    }
    match expected {
        None => Ok(()),
        Some(position) => Err(ShardMapError::Gap { position }),
    }
}

/// The invariant that a cluster view violates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum ShardMapError {
    /// Node ids are unique.
    #[error("node {0} is listed twice")]
    NodeTwice(NodeId),
    /// Shard ids are unique.
    #[error("shard {0} is listed twice")]
    ShardTwice(ShardId),
    /// There is a system shard.
    #[error("the system shard (shard 0) is missing")]
    NoSystemShard,
    /// Every data shard has a range.
    #[error("shard {0} has no range")]
    NoRange(ShardId),
    /// The ranges of the data shards cover the ring.
    #[error("no shard owns ring position {:016x}", position.get())]
    Gap {
        /// The first position without an owner.
        position: RingPosition,
    },
    /// The ranges of the data shards do not overlap.
    #[error("two shards own ring position {:016x}", position.get())]
    Overlap {
        /// The first position with two owners.
        position: RingPosition,
    },
    /// Every replica is on a node of the view.
    #[error("shard {shard} has a replica on node {node}, which the view does not list")]
    UnknownNode {
        /// The shard.
        shard: ShardId,
        /// The missing node.
        node: NodeId,
    },
    /// Replica ids are unique and lower than the next one, and no node has two replicas of the shard.
    #[error("shard {0} uses a replica id or a node twice, or an id that was never assigned")]
    ReplicaReused(ShardId),
    /// Every shard has a replica.
    #[error("shard {0} has no replica")]
    NoReplica(ShardId),
    /// The forming replica is one of the shard's replicas.
    #[error("the forming replica of shard {0} is not one of its replicas")]
    FormingUnknown(ShardId),
}

#[cfg(test)]
mod tests;
