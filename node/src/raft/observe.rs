//! The status of a replica, for operators and for tests that check the invariants of a cluster.
//!
//! Reads only.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher as _};
use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::{BoxStream, unfold};
use openraft::async_runtime::WatchReceiver as _;
use openraft::type_config::alias::WatchReceiverOf;
use openraft::{EntryPayload, RaftMetrics, ServerState};
use quorate_core::CoreError;
use quorate_core::checkpoint;
use quorate_core::{codec, ledger};
use quorate_proto::command::Batch;
use quorate_proto::counts::ShardTotals;
use quorate_proto::ids::{ClusterVersion, Epoch, NodeId, ReplicaId, ShardId};
use quorate_proto::ring::RingRange;
use tokio::sync::watch;

use super::codec::{AppliedPoint, encode_entry};
use super::group::Group;
use super::replica_stats::OutboxBounds;
use super::types::{Entry, LogId, MemberAddress, TypeConfig};
use crate::storage::StorageError;

/// A position in a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogPosition {
    /// Term of the leader that proposed the entry.
    pub term: u64,
    /// Replica id of that leader.
    pub leader: u64,
    /// Counts entries from 0.
    pub index: u64,
}

pub(super) fn position(id: &LogId) -> LogPosition {
    LogPosition {
        term: id.leader_id.term,
        leader: id.leader_id.node_id,
        index: id.index,
    }
}

/// One entry of a replica's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ObservedEntry {
    /// Its position.
    pub position: LogPosition,
    /// A hash of the entry, the same in every process.
    pub digest: u64,
    /// The leader's clock when it was proposed, Unix milliseconds. Only entries with commands for the ledger have it.
    pub time_ms: Option<i64>,
}

/// Summary of a replica's state. Replicas of a group have the same summary at the same position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedState {
    /// The last applied entry; `None` if there is none.
    pub at: Option<LogPosition>,
    /// SHA-256 over every row.
    pub digest: [u8; 32],
    /// The shard's range and its epoch; `None` if it has none yet.
    pub owns: Option<(RingRange, Epoch)>,
    /// Counted since the shard was created.
    pub totals: ShardTotals,
    /// The version by which the shard decides.
    pub version: ClusterVersion,
}

/// The status of a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedReplica {
    /// The shard.
    pub shard: ShardId,
    /// The replica id.
    pub replica: ReplicaId,
    /// The term of its vote.
    pub term: u64,
    /// The replica that it voted for in that term.
    pub voted_for: u64,
    /// Whether that replica is known to have won the election.
    pub vote_committed: bool,
    /// Whether this replica considers itself the leader.
    pub leads: bool,
    /// The voters. Two sets during a membership change; both must agree then.
    pub voters: Vec<Vec<u64>>,
    /// The entry that set them, committed or not; `None` if there is none.
    pub voters_at: Option<LogPosition>,
    /// All replicas of the group and their nodes.
    pub members: BTreeMap<u64, NodeId>,
    /// Index of the last log entry, synced or not.
    pub last_index: Option<u64>,
    /// The last entry known to be committed.
    pub committed: Option<LogPosition>,
    /// The last applied entry.
    pub applied: Option<LogPosition>,
    /// The last applied entry whose effects are durable.
    pub durable: Option<LogPosition>,
    /// Index of the last entry purged from the log.
    pub purged: Option<u64>,
    /// Whether it leads, or hears from its leader.
    pub is_asleep: bool,
    /// Its outbox.
    pub outbox: OutboxBounds,
    /// Why the replica has stopped; `None` while it runs.
    pub failure: Option<String>,
}

impl Group {
    /// The current status.
    pub(crate) fn observe(&self) -> ObservedReplica {
        let metrics = self.raft().metrics().borrow_watched().clone();
        let membership = metrics.membership_config.membership();
        let voters = membership.get_joint_config().iter();
        ObservedReplica {
            shard: self.shard(),
            replica: self.replica(),
            term: metrics.vote.leader_id.term,
            voted_for: metrics.vote.leader_id.node_id,
            vote_committed: metrics.vote.committed,
            leads: metrics.state == ServerState::Leader
                && metrics.current_leader == Some(metrics.id),
            voters: voters.map(|set| set.iter().copied().collect()).collect(),
            voters_at: metrics.membership_config.log_id().as_ref().map(position),
            members: membership
                .nodes()
                .map(|(replica, address)| (*replica, MemberAddress::node(*address)))
                .collect(),
            last_index: metrics.last_log_index,
            committed: metrics.local_committed.as_ref().map(position),
            applied: self.state().point().log_id.as_ref().map(position),
            durable: self.state().durable_point().log_id.as_ref().map(position),
            purged: self.purged_index(),
            is_asleep: self.is_asleep(),
            outbox: *self.state().stats().outbox().borrow(),
            failure: self.leadership().borrow().failure.clone(),
        }
    }

    /// The current status, then the status after every change, until the replica stops.
    pub(crate) fn observations(self: &Arc<Self>) -> BoxStream<'static, ObservedReplica> {
        let changes = Changes {
            metrics: self.raft().metrics(),
            applied: self.state().watch_applied(),
            durable: self.state().watch_durable(),
            outbox: self.state().stats().outbox(),
        };
        let seen = unfold(
            (Arc::downgrade(self), changes, true),
            |(group, mut changes, first)| async move {
                if !first {
                    changes.next().await?;
                }
                let observed = group.upgrade()?.observe();
                Some((observed, (group, changes, false)))
            },
        );
        seen.boxed()
    }

    /// Entries `[first, end)` of the log. Entries that are purged or not yet written are left out.
    pub(crate) fn observe_entries(
        &self,
        first: u64,
        end: u64,
    ) -> Result<Vec<ObservedEntry>, StorageError> {
        let entries = self.read_log(first, end)?;
        let observed = entries.iter().map(|entry| {
            // This hasher has fixed keys.
            let mut hasher = DefaultHasher::new();
            hasher.write(&encode_entry(entry));
            ObservedEntry {
                position: position(&entry.log_id),
                digest: hasher.finish(),
                time_ms: self.time_of(entry),
            }
        });
        Ok(observed.collect())
    }

    fn time_of(&self, entry: &Entry) -> Option<i64> {
        match &entry.payload {
            EntryPayload::Normal(proposal) if self.shard() != ShardId::SYSTEM => {
                let batch: Batch = codec::decode(&proposal.body).ok()?;
                Some(batch.time_ms)
            }
            _ => None,
        }
    }

    /// Summarizes the current state. Reads every row, so it is only for small states. `None` while it is being replaced.
    pub(crate) fn observe_state(&self) -> Option<Result<ObservedState, CoreError>> {
        self.state().read(|view, point| {
            let summary = checkpoint::summary(view, self.shard())?;
            let facts = ledger::facts(view, self.shard())?;
            Ok(ObservedState {
                at: point.map(position),
                digest: summary.digest,
                owns: facts.range.map(|range| (range, facts.epoch)),
                totals: summary.totals,
                version: facts.version,
            })
        })
    }
}

/// Signals a change of any part of [`ObservedReplica`].
struct Changes {
    metrics: WatchReceiverOf<TypeConfig, RaftMetrics<TypeConfig>>,
    applied: watch::Receiver<u64>,
    durable: watch::Receiver<AppliedPoint>,
    outbox: watch::Receiver<OutboxBounds>,
}

impl Changes {
    /// Waits for the next change; `None` if the replica has stopped.
    async fn next(&mut self) -> Option<()> {
        let changed = tokio::select! {
            biased;
            changed = self.metrics.changed() => changed.is_ok(),
            changed = self.applied.changed() => changed.is_ok(),
            changed = self.durable.changed() => changed.is_ok(),
            changed = self.outbox.changed() => changed.is_ok(),
        };
        // The next observation covers all changes so far.
        self.applied.mark_unchanged();
        self.durable.mark_unchanged();
        self.outbox.mark_unchanged();
        changed.then_some(())
    }
}
