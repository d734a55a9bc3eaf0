//! The merge of two neighbouring shards into a new one (`docs/internals/adr/0046`).

use minicbor::{Decode, Encode};

use crate::{
    cluster::{AbsentReplica, ClusterView, ShardInfo},
    ids::{NodeId, ReplicaId, ShardId},
    limits,
    ring::RingRange,
};

/// Two neighbours that an operation plans to merge.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ShardMerge {
    /// In ring order.
    #[n(0)]
    pub parts: [ShardId; 2],
    /// The shard that takes their place.
    #[n(1)]
    pub new_shard: ShardId,
}

/// A merge that has begun. It cannot be taken back, and both shards keep their replicas until it is finished.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Merge {
    /// The two shards, in ring order.
    #[n(0)]
    pub parts: [ShardId; 2],
    /// Higher than the id of every earlier shard.
    #[n(1)]
    pub new_shard: ShardId,
    /// The replicas of the new shard. They are on the nodes of both parts, and their ids are higher than any of those.
    #[n(2)]
    pub replicas: Vec<(ReplicaId, NodeId)>,
}

/// A shard that a merge has ended.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct MergedShard {
    /// The shard as it was at its end.
    #[n(0)]
    pub info: ShardInfo,
    /// The number of repairs in the cluster at that time.
    #[n(1)]
    pub repairs: u64,
}

impl Merge {
    /// The replica of the new shard on this node.
    #[must_use]
    pub fn replica_on(&self, node: NodeId) -> Option<ReplicaId> {
        let here = self.replicas.iter().find(|(_, host)| *host == node);
        here.map(|(replica, _)| *replica)
    }
}

impl ClusterView {
    /// The merge that is under way, if this shard is one of its parts.
    #[must_use]
    pub fn merge_of(&self, shard: ShardId) -> Option<&Merge> {
        self.merging.as_ref().filter(|it| it.parts.contains(&shard))
    }

    /// The shard with this id, if it is among [`Self::merged`].
    #[must_use]
    pub fn merged_shard(&self, shard: ShardId) -> Option<&MergedShard> {
        self.merged.iter().find(|it| it.info.shard == shard)
    }

    /// Replaces the shards that are being merged into `new_shard` by that one. Returns false if there is no such merge.
    pub fn finish_merge(&mut self, new_shard: ShardId) -> bool {
        let Some((at, new)) = self.merged_info().filter(|(_, it)| it.shard == new_shard) else {
            return false;
        };
        self.merging = None;
        let parts: Vec<ShardInfo> = self.shards.splice(at..at + 2, [new.clone()]).collect();
        let of_parts = |it: &mut AbsentReplica| parts.iter().any(|part| part.shard == it.shard);
        let mut absent: Vec<AbsentReplica> = self.absent.extract_if(.., of_parts).collect();
        // Both parts have the same absent disks, and the new shard may have started on any of them.
        absent.retain(|it| it.shard == parts[0].shard);
        self.absent.extend(absent.into_iter().filter_map(|it| {
            Some(AbsentReplica {
                shard: new_shard,
                replica: new.replica_on(it.node)?,
                ..it
            })
        }));
        let repairs = self.repairs();
        let ended = parts.into_iter().map(|info| MergedShard { info, repairs });
        self.merged.extend(ended);
        let surplus = self.merged.len().saturating_sub(limits::MERGED_SHARDS_MAX);
        self.merged.drain(..surplus);
        true
    }

    /// The new shard of the merge that is under way, and the index of its lower part.
    fn merged_info(&self) -> Option<(usize, ShardInfo)> {
        let merge = self.merging.as_ref()?;
        let mut pairs = self.shards.array_windows().enumerate();
        let (at, [lower, upper]) =
            pairs.find(|(_, [lower, upper])| [lower.shard, upper.shard] == merge.parts)?;
        let new = ShardInfo {
            shard: merge.new_shard,
            range: Some(RingRange::joined([lower.range?, upper.range?])?),
            epoch: lower.epoch.max(upper.epoch).next(),
            replicas: merge.replicas.clone(),
            next_replica_id: lower.next_replica_id.max(upper.next_replica_id),
            repair: None,
            ..lower.clone()
        };
        Some((at, new))
    }
}
