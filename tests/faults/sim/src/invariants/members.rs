//! The voters of a group: the committed ones, and proposed ones that may be in force.
//!
//! A change of voters takes effect when it is proposed. Until it is committed, a quorum of either the old or the new voters
//! may have agreed to an entry. A proposal that was replaced in the log no longer counts.

use std::collections::BTreeMap;

use quorate_node::seams::{LogPosition, ObservedReplica};
use quorate_proto::ids::ShardId;

use super::{Disks, OnDisk};
use crate::net::ProcessId;

/// Sets of replicas; a quorum is a majority of each set.
pub(super) type Voters = Vec<Vec<u64>>;

/// The members of one group.
#[derive(Default)]
pub(super) struct Members {
    /// The last committed voters, and the index of their entry.
    settled: Option<(u64, Voters)>,
    /// There are no newer committed voters up to this index.
    settled_up_to: u64,
    /// Later voters, which may be committed or replaced.
    proposed: BTreeMap<LogPosition, Voters>,
    nodes: BTreeMap<u64, ProcessId>,
    /// Replicas on lost disks, and the index up to which they had their log. They count until they are replaced.
    lost: BTreeMap<u64, u64>,
    /// Replicas on damaged disks, and the index up to which they had their log before.
    damaged: BTreeMap<u64, u64>,
}

impl Members {
    /// Updates the members from an observed replica.
    pub(super) fn replica(&mut self, seen: &ObservedReplica) {
        let nodes = seen.members.iter();
        self.nodes
            .extend(nodes.map(|(replica, node)| (*replica, node.get())));
        let Some(at) = seen.voters_at.filter(|_| !seen.voters.is_empty()) else {
            return;
        };
        let committed = seen.committed.map(|at| at.index);
        match committed {
            Some(committed) if at.index <= committed => {
                if self
                    .settled
                    .as_ref()
                    .is_none_or(|(known, _)| *known < at.index)
                {
                    self.settled = Some((at.index, seen.voters.clone()));
                }
                self.settled_up_to = self.settled_up_to.max(committed);
                self.proposed.retain(|at, _| at.index > committed);
            }
            _ if self.settled.is_none() || at.index > self.settled_up_to => {
                self.proposed.insert(at, seen.voters.clone());
            }
            _ => {}
        }
    }

    /// Notes that the disk of a replica was lost, which had its log up to this index.
    pub(super) fn lost(&mut self, replica: u64, held: u64) {
        self.lost.entry(replica).or_insert(held);
    }

    /// Notes that the disk of a replica was damaged, which had its log up to this index.
    pub(super) fn damaged(&mut self, replica: u64, held: u64) {
        self.damaged.insert(replica, held);
    }

    /// Notes that the disk of a replica is in its node again.
    pub(super) fn returned(&mut self, replica: u64) {
        self.lost.remove(&replica);
    }

    /// The voters that may be in force. A quorum of one of them must have agreed to a newly committed entry.
    pub(super) fn in_force(&self) -> impl Iterator<Item = &Voters> {
        let settled = self.settled.as_ref().map(|(_, voters)| voters);
        settled.into_iter().chain(self.proposed.values())
    }

    /// All known replicas.
    pub(super) fn replicas(&self) -> impl Iterator<Item = u64> {
        self.nodes.keys().copied()
    }

    /// Whether a replica has synced an entry; if `term` is given, with this term.
    pub(super) fn holds(
        &self,
        disks: &dyn Disks,
        replica: u64,
        shard: ShardId,
        index: u64,
        term: Option<u64>,
    ) -> bool {
        if self
            .damaged
            .get(&replica)
            .is_some_and(|held| index <= *held)
        {
            return true;
        }
        if let Some(held) = self.lost.get(&replica) {
            return index <= *held;
        }
        let node = self.nodes.get(&replica);
        node.is_some_and(|node| match disks.entry(*node, shard, index) {
            OnDisk::Entry(found) => term.is_none_or(|term| found == term),
            OnDisk::Purged => true,
            OnDisk::Missing => false,
        })
    }
}
