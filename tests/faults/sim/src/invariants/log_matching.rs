//! Log matching: if two logs have an entry with the same index and leader, the entries are equal, and so are all before
//! them.
//!
//! Checked by induction: an entry must always be the same and always follow the same entry. Uncommitted entries can be
//! replaced and are checked again at every observation.

use std::collections::BTreeMap;

use quorate_node::seams::{ObservedEntry, ObservedReplica};
use quorate_proto::ids::ShardId;

use super::{NodeRun, Violation};

/// Group, index, and leader (term and replica) of an entry.
type EntryId = (ShardId, u64, (u64, u64));

#[derive(Default)]
pub(super) struct LogMatching {
    entries: BTreeMap<EntryId, u64>,
    /// The leader of the entry before it.
    before: BTreeMap<EntryId, (u64, u64)>,
    next: BTreeMap<(NodeRun, ShardId), u64>,
}

impl LogMatching {
    /// Starts a new history of a shard.
    pub(super) fn forget(&mut self, shard: ShardId) {
        self.next.retain(|(_, of), _| *of != shard);
    }

    pub(super) fn next(&self, run: NodeRun, shard: ShardId) -> u64 {
        self.next.get(&(run, shard)).copied().unwrap_or(0)
    }

    /// The digest of an entry, if any replica has it.
    pub(super) fn digest(&self, shard: ShardId, index: u64, leader: (u64, u64)) -> Option<u64> {
        self.entries.get(&(shard, index, leader)).copied()
    }

    pub(super) fn entries(
        &mut self,
        run: NodeRun,
        seen: &ObservedReplica,
        entries: &[ObservedEntry],
        found: &mut Vec<Violation>,
    ) {
        let shard = seen.shard;
        let mut last: Option<(u64, (u64, u64))> = None;
        for entry in entries {
            let at = entry.position;
            let leader = (at.term, at.leader);
            let place = (shard, at.index, leader);
            let known = *self.entries.entry(place).or_insert(entry.digest);
            if known != entry.digest {
                found.push(violation(
                    run,
                    place,
                    "differs from that of another replica",
                ));
            }
            if let Some((index, before)) = last
                && index + 1 == at.index
            {
                let known = *self.before.entry(place).or_insert(before);
                if known != before {
                    found.push(violation(
                        run,
                        place,
                        "follows another entry than on another replica",
                    ));
                }
                if before > leader {
                    found.push(violation(run, place, "follows an entry of a later leader"));
                }
            }
            last = Some((at.index, leader));
        }
        let settled = seen.committed.map_or(0, |at| at.index);
        let next = settled.min(last.map_or(0, |(index, _)| index));
        let known = self.next.entry((run, shard)).or_default();
        *known = (*known).max(next);
    }
}

fn violation(run: NodeRun, (shard, index, leader): EntryId, what: &str) -> Violation {
    Violation {
        invariant: "log matching",
        detail: format!(
            "entry {index} of leader {leader:?} in shard {shard} on node {} {what}",
            run.node
        ),
    }
}
