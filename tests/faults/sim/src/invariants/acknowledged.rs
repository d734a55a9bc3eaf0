//! Acknowledged entries: after every restart, a replica still has the entries that it has acknowledged to a leader, as far
//! as they are committed. Silently truncating a damaged log would break this.

use std::collections::{BTreeMap, BTreeSet};

use quorate_node::seams::ObservedReplica;
use quorate_proto::ids::ShardId;
use quorate_proto::storage::LogId;

use super::{NodeRun, Violation};

#[derive(Default)]
pub(super) struct Acknowledged {
    /// Term and index of the last entry that each replica has acknowledged. An entry of a later term replaces all entries
    /// of earlier terms from its index on, which were not committed.
    acknowledged: BTreeMap<(ShardId, u64), (u64, u64)>,
    /// The highest commit index that each replica has sent as a leader.
    led: BTreeMap<(ShardId, u64), u64>,
    /// The highest entry that was known to be committed in each term. The leaders of later terms have it.
    committed: BTreeMap<ShardId, BTreeMap<u64, u64>>,
    /// Replicas that were checked after the start of their node.
    checked: BTreeSet<(NodeRun, ShardId, u64)>,
}

impl Acknowledged {
    /// Starts a new history of a shard.
    pub(super) fn forget(&mut self, shard: ShardId) {
        self.committed.remove(&shard);
    }

    /// A replica acknowledges all entries up to this one.
    pub(super) fn acknowledges(&mut self, shard: ShardId, replica: u64, entry: &LogId) {
        let known = self.acknowledged.entry((shard, replica)).or_default();
        *known = (*known).max((entry.term, entry.index));
    }

    /// A leader sends this commit index.
    pub(super) fn leads(&mut self, shard: ShardId, replica: u64, index: u64) {
        let led = self.led.entry((shard, replica)).or_default();
        *led = (*led).max(index);
    }

    /// The index up to which a replica is known to have had its log. A leader does not acknowledge its own entries; its
    /// commit index counts instead, because the entries were on a majority.
    pub(super) fn held(&self, shard: ShardId, replica: u64) -> u64 {
        let place = (shard, replica);
        let (_, acknowledged) = self.acknowledged.get(&place).copied().unwrap_or_default();
        acknowledged.max(self.led.get(&place).copied().unwrap_or_default())
    }

    pub(super) fn replica(
        &mut self,
        run: NodeRun,
        seen: &ObservedReplica,
        found: &mut Vec<Violation>,
    ) {
        let (shard, replica) = (seen.shard, seen.replica.get());
        let committed = self.committed.entry(shard).or_default();
        // In term 0 the replica has not read its disk yet.
        if seen.term > 0 && self.checked.insert((run, shard, replica)) {
            let acknowledged = self.acknowledged.get(&(shard, replica)).copied();
            let (term, index) = acknowledged.unwrap_or_default();
            let committed = committed.range(..=term).map(|(_, index)| *index).max();
            let expected = index.min(committed.unwrap_or_default());
            let last = seen.last_index.unwrap_or_default();
            if last < expected {
                found.push(Violation {
                    invariant: "acknowledged entries are kept",
                    detail: format!(
                        "replica {replica} of shard {shard} on node {} has acknowledged entry {expected}, but its log ends at {last}",
                        run.node
                    ),
                });
            }
        }
        if let Some(at) = seen.committed {
            let known = committed.entry(seen.term).or_default();
            *known = (*known).max(at.index);
        }
    }
}
