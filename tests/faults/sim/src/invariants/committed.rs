//! Committed entries: an index has only one committed entry. When an entry is committed, applied, or its answer reaches a
//! client, it and all entries before it are synced on a quorum.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use quorate_node::seams::ObservedReplica;
use quorate_proto::ids::ShardId;

use super::log_matching::LogMatching;
use super::members::{Members, Voters};
use super::{Disks, NodeRun, Violation};

#[derive(Default)]
pub(super) struct Committed {
    entries: BTreeMap<(ShardId, u64), (u64, u64)>,
    /// Entries up to this index have been checked to be durable.
    checked: BTreeMap<ShardId, u64>,
}

impl Committed {
    /// Starts a new history of a shard.
    pub(super) fn forget(&mut self, shard: ShardId) {
        self.entries.retain(|(of, _), _| *of != shard);
        self.checked.remove(&shard);
    }

    pub(super) fn replica(
        &mut self,
        run: NodeRun,
        seen: &ObservedReplica,
        logs: &LogMatching,
        found: &mut Vec<Violation>,
    ) {
        for at in [seen.committed, seen.applied].into_iter().flatten() {
            let leader = (at.term, at.leader);
            let place = (seen.shard, at.index);
            let known = *self.entries.entry(place).or_insert(leader);
            if known == leader {
                continue;
            }
            let digests = [known, leader].map(|leader| logs.digest(seen.shard, at.index, leader));
            found.push(Violation {
                invariant: "one committed entry",
                detail: format!(
                    "node {} has committed entry {} of shard {} from leader {leader:?}, another node from {known:?} (digests {digests:?})",
                    run.node, at.index, seen.shard
                ),
            });
        }
    }

    /// An entry is committed or applied: it and all unchecked entries before it must be durable.
    pub(super) fn durable(
        &mut self,
        disks: &dyn Disks,
        members: &Members,
        shard: ShardId,
        index: u64,
        term: u64,
        found: &mut Vec<Violation>,
    ) {
        let checked = self.checked.entry(shard).or_default();
        if index <= *checked || members.in_force().next().is_none() {
            return;
        }
        let entries = *checked + 1..=index;
        if is_durable(disks, members, shard, entries, term, found) {
            *checked = index;
        }
    }

    /// A client has received the answer that this entry decided: the entry must be durable, even if it was checked
    /// before.
    pub(super) fn answered(
        &mut self,
        disks: &dyn Disks,
        members: &Members,
        shard: ShardId,
        index: u64,
        term: u64,
        found: &mut Vec<Violation>,
    ) {
        if members.in_force().next().is_some() {
            is_durable(disks, members, shard, index..=index, term, found);
        }
    }
}

/// Whether these entries, the last one with this term, are durable: synced on a majority of every current set of voters.
fn is_durable(
    disks: &dyn Disks,
    members: &Members,
    shard: ShardId,
    entries: RangeInclusive<u64>,
    term: u64,
    found: &mut Vec<Violation>,
) -> bool {
    let index = *entries.end();
    let holds = |replica: &u64| {
        let of_its_term = |at| (at == index).then_some(term);
        let held = |at| members.holds(disks, *replica, shard, at, of_its_term(at));
        entries.clone().rev().all(held)
    };
    let majority = |set: &Vec<u64>| {
        let holders = set.iter().filter(|replica| holds(replica));
        2 * holders.count() > set.len()
    };
    let durable = members.in_force().any(|sets| sets.iter().all(majority));
    if !durable {
        let holders: Vec<u64> = members.replicas().filter(holds).collect();
        let voters: Vec<&Voters> = members.in_force().collect();
        found.push(Violation {
            invariant: "committed means durable on a quorum",
            detail: format!(
                "entries {entries:?} (term {term}) of shard {shard} are committed, and synced at {holders:?} of {voters:?}"
            ),
        });
    }
    durable
}
