//! Invariants that are checked during a run, each in its own file. Complete histories are checked by `quorate-check`.
//!
//! Input: every change of a replica, every message between nodes, every cluster view, and every answer to a client. The
//! checks do not influence the run.

mod acknowledged;
mod applied;
mod committed;
mod elections;
mod identity;
mod log_matching;
mod members;
mod outbox;
mod purge;
mod ranges;
mod repairs;
mod times;

pub use purge::LOG_ENTRIES_MAX;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use quorate_node::seams::{ObservedEntry, ObservedReplica, ObservedState};
use quorate_proto::cluster::ClusterView;
use quorate_proto::ids::ShardId;
use quorate_proto::internal::{PeerFrame, SnapshotHeader, append_reply, envelope};

use crate::net::ProcessId;
use crate::net::peers::MessageObserver;

/// A violated invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The invariant.
    pub invariant: &'static str,
    /// What was observed.
    pub detail: String,
}

/// One run of a node, from its start until it stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeRun {
    /// The node.
    pub node: ProcessId,
    /// Number of its disk.
    pub disk: u64,
    /// Unique among all starts of nodes.
    pub start: u64,
}

/// What a power cut now would leave of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnDisk {
    /// The entry, of this term.
    Entry(u64),
    /// Purged, because it is part of the durable state.
    Purged,
    /// Not there.
    Missing,
}

/// The content of disks after a power cut now.
pub trait Disks: Send + Sync + 'static {
    /// An entry of a log.
    fn entry(&self, node: ProcessId, shard: ShardId, index: u64) -> OnDisk;

    /// Whether a node still has a replica, and did not delete it. Its last messages may be on their way.
    fn has(&self, node: ProcessId, shard: ShardId, replica: u64) -> bool;

    /// A vote: its term and replica.
    fn vote(&self, node: ProcessId, shard: ShardId) -> Option<(u64, u64)>;

    /// The applied index of a state; `None`: there is no state. While a snapshot is being installed, it is the index of the
    /// snapshot, because a restart completes the installation.
    fn applied(&self, node: ProcessId, shard: ShardId) -> Option<u64>;
}

/// All invariants. Cheap to clone.
#[derive(Clone)]
pub struct Invariants {
    shared: Arc<Shared>,
}

struct Shared {
    disks: Arc<dyn Disks>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    acknowledged: acknowledged::Acknowledged,
    elections: elections::Elections,
    identity: identity::Identity,
    log_matching: log_matching::LogMatching,
    committed: committed::Committed,
    applied: applied::Applied,
    ranges: ranges::Ranges,
    repairs: repairs::Repairs,
    outbox: outbox::Outbox,
    times: times::Times,
    /// The voters of each group.
    members: BTreeMap<ShardId, members::Members>,
    /// Processes whose disks are not of the cluster.
    strangers: BTreeSet<ProcessId>,
    found: Vec<Violation>,
}

impl State {
    /// Starts a new history of a shard that was repaired.
    fn forget(&mut self, shard: ShardId) {
        self.acknowledged.forget(shard);
        self.applied.forget(shard);
        self.committed.forget(shard);
        self.log_matching.forget(shard);
        self.outbox.forget(shard);
        self.members.remove(&shard);
        if shard.is_system() {
            self.ranges.forget_epochs();
        }
    }
}

impl Invariants {
    /// Invariants that check disks through `disks`.
    pub fn new(disks: Arc<dyn Disks>) -> Self {
        Self {
            shared: Arc::new(Shared {
                disks,
                state: Mutex::default(),
            }),
        }
    }

    /// The violations so far.
    #[must_use]
    pub fn violations(&self) -> Vec<Violation> {
        self.lock().found.clone()
    }

    /// Whether there is a violation.
    #[must_use]
    pub fn has_violations(&self) -> bool {
        !self.lock().found.is_empty()
    }

    /// Reports a violation found by the driver.
    pub fn report(&self, invariant: &'static str, detail: String) {
        self.lock().found.push(Violation { invariant, detail });
    }

    /// Number of elections, without the first of each group.
    #[must_use]
    pub fn elections(&self) -> u64 {
        self.lock().elections.count()
    }

    /// Checks a replica, with the new entries of its log. See [`Invariants::entries_wanted`].
    pub fn replica(&self, run: NodeRun, seen: &ObservedReplica, entries: &[ObservedEntry]) {
        let state = &mut *self.lock();
        let found = &mut state.found;
        let disks = &*self.shared.disks;
        state.acknowledged.replica(run, seen, found);
        state.identity.replica(run, seen, found);
        state.elections.replica(run, seen, found);
        state.log_matching.entries(run, seen, entries, found);
        state.applied.replica(run, seen, found);
        purge::replica(disks, run, seen, found);
        state.outbox.replica(run, seen, found);
        state
            .committed
            .replica(run, seen, &state.log_matching, found);
        let members = state.members.entry(seen.shard).or_default();
        members.replica(seen);
        // Applied entries are committed, even if the replica's commit index is older.
        let known = [seen.committed, seen.applied].into_iter().flatten();
        // The start of a group that was split off has term 0. It was committed in the log of the old shard.
        for at in known.filter(|at| at.term > 0) {
            state
                .committed
                .durable(disks, members, seen.shard, at.index, at.term, found);
        }
    }

    /// Whether a repair has given up a replica. It is not checked any more.
    #[must_use]
    pub fn has_given_up(&self, shard: ShardId, replica: u64) -> bool {
        self.lock().repairs.has_given_up(shard, replica)
    }

    /// The first index of the entries to pass to [`Invariants::replica`].
    pub fn entries_wanted(&self, run: NodeRun, shard: ShardId) -> u64 {
        self.lock().log_matching.next(run, shard)
    }

    /// Checks the times of entries that a node has in its log at the true time `now_ms`.
    pub fn entry_times(&self, shard: ShardId, entries: &[ObservedEntry], now_ms: i64) {
        let state = &mut *self.lock();
        state
            .times
            .entries(shard, entries, now_ms, &mut state.found);
    }

    /// Checks the state of a replica.
    pub fn state(&self, run: NodeRun, shard: ShardId, seen: &ObservedState) {
        let state = &mut *self.lock();
        let found = &mut state.found;
        if let Some(at) = seen.at {
            state
                .applied
                .digest(run, shard, at.index, seen.digest, found);
        }
        if let Some((range, epoch)) = seen.owns {
            state.ranges.owns(run, shard, range, epoch, found);
        }
    }

    /// Checks the entry whose answer a client has received.
    pub fn acknowledged(&self, shard: ShardId, index: u64, term: u64) {
        let state = &mut *self.lock();
        let found = &mut state.found;
        state.repairs.answered(shard, term, found);
        let members = state.members.entry(shard).or_default();
        state
            .committed
            .answered(&*self.shared.disks, members, shard, index, term, found);
    }

    /// Notes that a row on the disk of a node is about to be damaged. What the node has acknowledged of it may still be on its way.
    pub fn disk_damaged(&self, node: ProcessId, disk: u64) {
        let mut state = self.lock();
        for (shard, replica) in state.identity.on(node, disk) {
            let held = self.held(
                state.acknowledged.held(shard, replica),
                node,
                shard,
                replica,
            );
            state
                .members
                .entry(shard)
                .or_default()
                .damaged(replica, held);
        }
    }

    /// The last entry that a replica has synced. A leader counts its own sync without sending an acknowledgement.
    fn held(&self, acknowledged: u64, node: ProcessId, shard: ShardId, replica: u64) -> u64 {
        let (disks, mut held) = (&self.shared.disks, acknowledged);
        while disks.has(node, shard, replica)
            && disks.entry(node, shard, held + 1) != OnDisk::Missing
        {
            held += 1;
        }
        held
    }

    /// Notes that a node gets another disk: a new one, or one that it had before. Call it while it still has the last one.
    pub fn disk_replaced(&self, node: ProcessId, disk: u64) {
        let state = &mut *self.lock();
        for (shard, replica) in state.identity.lost(node, disk) {
            let held = self.held(
                state.acknowledged.held(shard, replica),
                node,
                shard,
                replica,
            );
            state.members.entry(shard).or_default().lost(replica, held);
        }
        for (shard, replica) in state.identity.on(node, disk) {
            state.members.entry(shard).or_default().returned(replica);
        }
    }

    /// Notes whether a process runs on a disk that is not of the cluster. Its messages are then not checked: no node may act on
    /// them.
    pub fn set_stranger(&self, process: ProcessId, is_stranger: bool) {
        let strangers = &mut self.lock().strangers;
        if is_stranger {
            strangers.insert(process);
        } else {
            strangers.remove(&process);
        }
    }

    /// Checks a cluster view of a node.
    pub fn view(&self, node: ProcessId, view: &ClusterView) {
        let state = &mut *self.lock();
        for shard in state.repairs.view(view) {
            state.forget(shard);
        }
        state.ranges.view(node, view, &mut state.found);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.shared.state.lock()
    }
}

impl MessageObserver for Invariants {
    fn frame(&self, from: ProcessId, frame: &PeerFrame) {
        let state = &mut *self.lock();
        if state.strangers.contains(&from) {
            return;
        }
        let found = &mut state.found;
        for envelope in &frame.envelopes {
            let shard = ShardId::new(envelope.group);
            let replica = envelope.from_replica;
            if state.repairs.has_given_up(shard, replica) {
                continue;
            }
            let vote = match &envelope.body {
                Some(envelope::Body::Append(append) | envelope::Body::Heartbeat(append)) => {
                    if let Some(id) = &append.leader_commit {
                        state.acknowledged.leads(shard, replica, id.index);
                    }
                    if let Some(vote) = &append.vote {
                        state.elections.leads(shard, replica, vote, found);
                    }
                    &append.vote
                }
                Some(envelope::Body::AppendReply(reply)) => {
                    if let Some(append_reply::Result::Matched(matched)) = &reply.result
                        && let Some(id) = &matched.log_id
                    {
                        state.acknowledged.acknowledges(shard, replica, id);
                    }
                    // These replies contain no vote of the sender.
                    &None
                }
                Some(envelope::Body::Vote(request)) => &request.vote,
                Some(envelope::Body::VoteReply(reply)) => &reply.vote,
                // These messages contain no vote of the sender.
                Some(
                    envelope::Body::PreVote(_)
                    | envelope::Body::TransferLeader(_)
                    | envelope::Body::TransferLeaderReply(_)
                    | envelope::Body::End(_)
                    | envelope::Body::Refused(_),
                )
                | None => &None,
            };
            if let Some(vote) = vote {
                let disks = &*self.shared.disks;
                state
                    .elections
                    .sends(disks, from, (shard, replica), vote, found);
            }
        }
    }

    fn snapshot(&self, from: ProcessId, header: &SnapshotHeader) {
        let state = &mut *self.lock();
        if state.strangers.contains(&from) {
            return;
        }
        let found = &mut state.found;
        let (shard, replica) = (ShardId::new(header.group), header.from_replica);
        if let Some(id) = &header.last_log_id {
            state.acknowledged.leads(shard, replica, id.index);
        }
        if let Some(vote) = &header.vote {
            let disks = &*self.shared.disks;
            state.elections.leads(shard, replica, vote, found);
            state
                .elections
                .sends(disks, from, (shard, replica), vote, found);
        }
    }
}

#[cfg(test)]
mod tests;
