//! For each invariant, the smallest violations and similar valid cases.
//!
//! A case is a sequence of observations, messages, answers, views and disk contents, as the driver would pass them. It is
//! checked by all invariants and names exactly the violated ones. There is one shard, and replica `n` is on node `n`.

#![allow(clippy::unwrap_used, reason = "tests")]

mod acknowledged;
mod applied;
mod committed;
mod elections;
mod identity;
mod log_matching;
mod outbox;
mod purge;
mod ranges;
mod times;

use quorate_node::seams::{LogPosition, OutboxBounds};
use quorate_proto::counts::ShardTotals;
use quorate_proto::ids::{ClusterVersion, Epoch, NodeId, ReplicaId, RingPosition};
use quorate_proto::internal::{AppendMatched, AppendReply, AppendRequest, Envelope, VoteReply};
use quorate_proto::ring::RingRange;
use quorate_proto::storage::{LogId, Vote};

use super::*;

/// The shard of every case.
const SHARD: ShardId = ShardId::new(1);

/// A name, the steps, and the violated invariants.
type Case = (&'static str, Vec<Step>, &'static [&'static str]);

/// One observation, or a change of a disk.
#[allow(clippy::large_enum_variant, reason = "a test has only a few steps")]
enum Step {
    /// A replica with its whole log.
    Look(NodeRun, ObservedReplica, Vec<ObservedEntry>),
    /// A message from the replica of a node.
    Sends(ProcessId, envelope::Body),
    /// A snapshot from the replica of a node, with this vote.
    SendsSnapshot(ProcessId, Option<Vote>),
    /// A client receives the answer of the entry with this index and term.
    Answered(u64, u64),
    /// The digest of a state at an index.
    Digested(ProcessId, u64, u8),
    /// The range and epoch of a replica.
    Owns(ProcessId, u64, (u64, u64)),
    /// The cluster view of a node.
    Views(ProcessId, ClusterView),
    /// The disk of a node is replaced.
    Loses(ProcessId, u64),
    /// Writes a durable row to the disk of a node.
    Holds(ProcessId, Row),
}

use Step::*;

/// A durable row.
enum Row {
    /// An entry: index and term.
    Entry(u64, u64),
    /// The purged index.
    Purged(u64),
    /// The applied index.
    Applied(u64),
    /// A vote: term and replica.
    Vote(u64, u64),
    /// The mark of a deleted replica.
    Deleted,
}

#[derive(Default)]
struct Disk {
    entries: BTreeMap<u64, u64>,
    purged: u64,
    applied: Option<u64>,
    vote: Option<(u64, u64)>,
    deleted: bool,
}

/// Disks with the rows of a case.
#[derive(Default)]
struct FakeDisks(Mutex<BTreeMap<ProcessId, Disk>>);

impl FakeDisks {
    fn with<T>(&self, node: ProcessId, work: impl FnOnce(&mut Disk) -> T) -> T {
        work(self.0.lock().entry(node).or_default())
    }
}

impl Disks for FakeDisks {
    fn entry(&self, node: ProcessId, _: ShardId, index: u64) -> OnDisk {
        self.with(node, |disk| match disk.entries.get(&index) {
            Some(term) => OnDisk::Entry(*term),
            None if index <= disk.purged => OnDisk::Purged,
            None => OnDisk::Missing,
        })
    }

    fn has(&self, node: ProcessId, _: ShardId, _: u64) -> bool {
        self.with(node, |disk| !disk.deleted)
    }

    fn vote(&self, node: ProcessId, _: ShardId) -> Option<(u64, u64)> {
        self.with(node, |disk| disk.vote)
    }

    fn applied(&self, node: ProcessId, _: ShardId) -> Option<u64> {
        self.with(node, |disk| disk.applied)
    }
}

/// Checks cases.
fn check<const N: usize>(cases: [Case; N]) {
    for (name, steps, broken) in cases {
        let disks = Arc::new(FakeDisks::default());
        let invariants = Invariants::new(Arc::clone(&disks) as _);
        for step in steps {
            take(&invariants, &disks, step);
        }
        let found = invariants.violations();
        let violated: Vec<_> = found.iter().map(|violation| violation.invariant).collect();
        assert_eq!(violated, broken, "{name}: {found:#?}");
    }
}

fn take(invariants: &Invariants, disks: &FakeDisks, step: Step) {
    match step {
        Look(run, seen, mut log) => {
            let first = invariants.entries_wanted(run, SHARD);
            log.retain(|entry| entry.position.index >= first);
            invariants.replica(run, &seen, &log);
        }
        Sends(node, body) => {
            let envelope = Envelope {
                group: SHARD.get(),
                from_replica: node,
                body: Some(body),
                ..Envelope::default()
            };
            let frame = PeerFrame {
                envelopes: vec![envelope],
                ..PeerFrame::default()
            };
            invariants.frame(node, &frame);
        }
        SendsSnapshot(node, vote) => {
            let header = SnapshotHeader {
                group: SHARD.get(),
                from_replica: node,
                vote,
                ..SnapshotHeader::default()
            };
            invariants.snapshot(node, &header);
        }
        Answered(index, term) => invariants.acknowledged(SHARD, index, term),
        Digested(node, index, digest) => {
            let state = ObservedState {
                at: at(1, index),
                digest: [digest; 32],
                owns: None,
                totals: ShardTotals::default(),
                version: ClusterVersion::FIRST,
            };
            invariants.state(run(node, 1), SHARD, &state);
        }
        Owns(node, epoch, (first, last)) => {
            let range = RingRange::new(RingPosition::new(first), RingPosition::new(last));
            let state = ObservedState {
                at: None,
                digest: [0; 32],
                owns: range.map(|range| (range, Epoch::new(epoch))),
                totals: ShardTotals::default(),
                version: ClusterVersion::FIRST,
            };
            invariants.state(run(node, 1), SHARD, &state);
        }
        Views(node, view) => invariants.view(node, &view),
        Loses(node, disk) => invariants.disk_replaced(node, disk),
        Holds(node, row) => disks.with(node, |disk| match row {
            Row::Entry(index, term) => {
                disk.entries.insert(index, term);
            }
            Row::Purged(index) => disk.purged = index,
            Row::Applied(index) => disk.applied = Some(index),
            Row::Vote(term, replica) => disk.vote = Some((term, replica)),
            Row::Deleted => disk.deleted = true,
        }),
    }
}

/// One run of a node on its first disk.
fn run(node: ProcessId, start: u64) -> NodeRun {
    NodeRun {
        node,
        disk: 1,
        start,
    }
}

/// A log position. The leader is the replica with the number of the term.
fn at(term: u64, index: u64) -> Option<LogPosition> {
    Some(LogPosition {
        term,
        leader: term,
        index,
    })
}

/// A replica with an empty log that has read its disk.
fn replica(replica: u64) -> ObservedReplica {
    ObservedReplica {
        shard: SHARD,
        replica: ReplicaId::new(replica),
        term: 1,
        voted_for: 1,
        vote_committed: true,
        leads: false,
        voters: Vec::new(),
        voters_at: None,
        members: (1..=6).map(|id| (id, NodeId::new(id))).collect(),
        last_index: None,
        committed: None,
        applied: None,
        durable: None,
        purged: None,
        is_asleep: false,
        outbox: OutboxBounds::default(),
        failure: None,
    }
}

/// Observes a replica, without its log, in the first run of its node.
fn look(seen: ObservedReplica) -> Step {
    Look(run(seen.replica.get(), 1), seen, Vec::new())
}

/// The same after a restart.
fn look_again(seen: ObservedReplica) -> Step {
    Look(run(seen.replica.get(), 2), seen, Vec::new())
}

fn log_id(index: u64) -> Option<LogId> {
    Some(LogId {
        term: 1,
        leader_replica: 1,
        index,
    })
}

fn vote(term: u64, leader_replica: u64, committed: bool) -> Option<Vote> {
    Some(Vote {
        term,
        leader_replica,
        committed,
    })
}

/// A follower acknowledges entries up to this index.
fn matched(index: u64) -> envelope::Body {
    let log_id = log_id(index);
    envelope::Body::AppendReply(AppendReply {
        result: Some(append_reply::Result::Matched(AppendMatched { log_id })),
        last_log_id: None,
    })
}

/// A leader sends entries or a commit index.
fn append(vote: Option<Vote>, committed: Option<LogId>) -> envelope::Body {
    envelope::Body::Append(AppendRequest {
        vote,
        leader_commit: committed,
        ..AppendRequest::default()
    })
}

/// A replica sends its vote.
fn voted(term: u64, replica: u64) -> envelope::Body {
    envelope::Body::VoteReply(VoteReply {
        vote: vote(term, replica, false),
        ..VoteReply::default()
    })
}
