//! A replica of a shard's Raft group. The rest of the node uses Raft through this handle.
//!
//! There are no retries or queues here: a proposal is submitted once, and the caller handles the result.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::{ClientWriteError, Fatal, LinearizableReadError, RaftError};
use openraft::impls::OneshotResponder;
use openraft::raft::linearizable_read::LinearizerOption;
use openraft::raft::{ClientWriteResult, ReadPolicy};
use openraft::type_config::alias::OneshotReceiverOf;
use openraft::{ConfigError, Raft, ServerState};
use parking_lot::Mutex;
use quorate_core::CoreError;
use quorate_core::ledger::{self, ShardMeta};
use quorate_core::version::{Logged, encode_for_log};
use quorate_link::env::Env;
use quorate_proto::encoding::DecodeError;
use quorate_proto::ids::{ClusterVersion, Epoch, NodeId, ReplicaId, ShardId};
use quorate_proto::internal::SnapshotFrame;
use tokio::sync::{Notify, Semaphore, mpsc, watch};

use super::check_quorum::CheckQuorum;
use super::codec::AppliedPoint;
use super::election::Candidacy;
use super::handover::WaitingHandover;
use super::log::{ForgedTerm, GroupLog};
use super::network::GroupNetwork;
use super::options;
use super::peer::SharedNetwork;
use super::replica_state::ReplicaState;
use super::snapshot::{
    ActiveSnapshots, SnapshotData, SnapshotSender, SnapshotThrottle, SpooledSnapshot, copy_rows,
    finish_interrupted_install, meta_of, owned_ranges,
};
use super::state_machine::StateMachine;
use super::types::{Applied, Entry, MemberAddress, Proposal, Snapshot, TypeConfig, Vote};
use super::vitals::EntryAges;
use crate::limits;
use crate::storage::{Engine, KeyRange, LogQueue, StateView, StorageError};
use crate::version::KnownVersion;

/// What the groups of a node share.
pub(crate) struct GroupParts {
    pub(crate) cluster_id: String,
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) queue: LogQueue,
    pub(crate) peers: SharedNetwork,
    /// Limits the digests that are computed at the same time.
    pub(crate) digests: Arc<Semaphore>,
    /// Entries that stay in the log until [`Group::expire_log`] purges them.
    pub(crate) log_keep_entries: u64,
    /// How long entries stay in the log after they are durable in the state.
    pub(crate) log_keep_time: Duration,
    /// Recent entries of all logs that are kept in memory, bytes.
    pub(crate) log_caches_bytes: usize,
    /// How many entries a follower may be behind before it gets a snapshot.
    pub(crate) follower_lag_entries: u64,
    pub(crate) snapshots: Arc<SnapshotThrottle>,
    pub(crate) version: Arc<KnownVersion>,
    /// Notified when a split, a merge or a snapshot may have changed the range of a replica.
    pub(crate) ranges_changed: Arc<Notify>,
    pub(crate) env: Env,
}

/// The group's leader, as known to this replica.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Leadership {
    pub(crate) term: u64,
    /// The node that hosts the leader.
    pub(crate) leader: Option<NodeId>,
    /// The leader itself. A replica with a higher id can replace it within the term.
    pub(crate) leader_replica: Option<ReplicaId>,
    /// Whether this replica is the leader.
    pub(crate) here: bool,
    /// Why the replica has stopped; `None` while it runs.
    pub(crate) failure: Option<String>,
}

/// The result of a proposal.
#[derive(Debug)]
pub(crate) enum Proposed {
    /// Committed and applied at this position.
    Applied {
        term: u64,
        index: u64,
        outcome: Applied,
        /// When it was applied. Monotonic time.
        during: Range<Duration>,
    },
    /// It is not in the log and never will be.
    NotLeader(Option<NodeId>),
    /// It may have been committed, or may be later.
    Unknown,
}

/// An encoded command that every replica can decode.
pub(crate) struct CheckedProposal(Proposal);

impl CheckedProposal {
    /// Encodes a batch or a command of the system shard, which will be applied by this version.
    ///
    /// # Errors
    /// Replicas could not decode it. In the log, it would close them.
    pub(crate) fn new(version: ClusterVersion, command: &impl Logged) -> Result<Self, DecodeError> {
        let body = encode_for_log(version, command)?.into();
        Ok(Self(Proposal { version, body }))
    }
}

/// A submitted proposal.
pub(crate) struct Pending(
    /// An error is a result that was known at once.
    Result<OneshotReceiverOf<TypeConfig, ClientWriteResult<TypeConfig>>, Proposed>,
);

impl Pending {
    /// Waits for the result.
    pub(crate) async fn outcome(self) -> Proposed {
        match self.0 {
            Ok(outcome) => outcome.await.map_or(Proposed::Unknown, proposed),
            Err(known) => known,
        }
    }
}

/// A linearizable read is not possible. Contains the node that leads the group, if it is known.
#[derive(Debug)]
pub(crate) struct ReadRefused(pub(crate) Option<NodeId>);

/// A handle to this node's replica of one Raft group.
pub(crate) struct Group {
    shard: ShardId,
    replica: ReplicaId,
    /// The shard's epoch when this replica was created.
    pub(super) created_at: Epoch,
    raft: Raft<TypeConfig, StateMachine>,
    state: Arc<ReplicaState>,
    pub(super) log: GroupLog,
    leadership: watch::Receiver<Leadership>,
    pub(super) active_snapshots: Arc<ActiveSnapshots>,
    throttle: Arc<SnapshotThrottle>,
    follower_lag_entries: u64,
    too_far_behind: watch::Sender<BTreeSet<u64>>,
    version: Arc<KnownVersion>,
    pub(super) env: Env,
    closing: AtomicBool,
    pub(super) check_quorum: CheckQuorum,
    pub(super) candidacy: Mutex<Candidacy>,
    /// See [`Group::planned_handovers`].
    pub(super) handovers: OnceLock<mpsc::Sender<WaitingHandover>>,
    pub(super) entry_ages: Mutex<EntryAges>,
    /// When this replica was opened. Monotonic time, as the next field.
    pub(super) opened_at: Duration,
    /// When the leader sent its last message, milliseconds; 0 if it sent none since then.
    pub(super) led_at_ms: AtomicU64,
    /// The highest log index that a leader has reported as committed since then.
    pub(super) leader_committed: AtomicU64,
}

impl Group {
    /// Opens the replica from disk and starts it. Finishes an interrupted snapshot installation first. The replica holds no
    /// election until [`Group::allow_leading`] is called.
    ///
    /// If a committed entry cannot be applied, the replica is opened but does not run. [`Leadership::failure`] says why.
    pub(crate) async fn open(
        shard: ShardId,
        replica: ReplicaId,
        created_at: Epoch,
        parts: &GroupParts,
    ) -> Result<Self, StorageError> {
        let (engine, env) = (&parts.engine, &parts.env);
        finish_interrupted_install(&**engine, shard).await?;
        let state = Arc::new(ReplicaState::open(
            shard,
            Arc::clone(engine),
            parts.queue.clone(),
            Arc::clone(&parts.digests),
            parts.log_keep_time,
            env.clone(),
        )?);
        let mut log = GroupLog::open(shard, Arc::clone(engine), parts.queue.clone())?;
        if let Some(applied) = state.point().log_id {
            log.remove_outdated_end(&applied)
                .await
                .map_err(|e| StorageError::new("comparing a log with the state", e))?;
        }
        let active_snapshots = Arc::<ActiveSnapshots>::default();
        let too_far_behind = watch::Sender::default();
        let check_quorum = CheckQuorum::default();
        let network = || GroupNetwork {
            group: shard,
            replica,
            snapshots: Arc::new(SnapshotSender {
                cluster_id: parts.cluster_id.clone(),
                state: Arc::clone(&state),
                peers: Arc::clone(&parts.peers),
                active: Arc::clone(&active_snapshots),
                throttle: Arc::clone(&parts.snapshots),
                env: env.clone(),
            }),
            peers: Arc::clone(&parts.peers),
            log: log.clone(),
            too_far_behind: too_far_behind.clone(),
            check_quorum: check_quorum.clone(),
            env: env.clone(),
        };
        let start = || {
            start_raft(
                replica,
                options::raft_config(&parts.cluster_id, shard, parts.log_keep_entries),
                network(),
                log.clone(),
                StateMachine::new(
                    Arc::clone(&state),
                    parts.version.supported,
                    Arc::clone(&parts.ranges_changed),
                ),
            )
        };
        let mut started = start().await;
        if started.is_err() && state.closed().is_some() {
            // Without the committed position, openraft applies nothing while it starts.
            log.forget_committed();
            started = start().await;
        }
        let raft = started.map_err(|e| StorageError::new("opening a replica", e))?;
        if state.closed().is_some()
            && let Err(error) = raft.shutdown().await
        {
            tracing::warn!(%shard, %error, "a closed replica did not stop cleanly");
        }
        let leadership = watch_leadership(&raft, Arc::clone(&state), env);
        let candidacy = Mutex::new(Candidacy::new(log.vote(), env));
        Ok(Self {
            shard,
            replica,
            created_at,
            raft,
            state,
            log,
            leadership,
            active_snapshots,
            throttle: Arc::clone(&parts.snapshots),
            follower_lag_entries: parts.follower_lag_entries,
            too_far_behind,
            version: Arc::clone(&parts.version),
            closing: AtomicBool::new(false),
            check_quorum,
            candidacy,
            handovers: OnceLock::new(),
            entry_ages: Mutex::default(),
            opened_at: env.monotonic(),
            led_at_ms: AtomicU64::new(0),
            leader_committed: AtomicU64::new(0),
            env: env.clone(),
        })
    }

    pub(crate) fn shard(&self) -> ShardId {
        self.shard
    }

    pub(crate) fn replica(&self) -> ReplicaId {
        self.replica
    }

    pub(super) fn raft(&self) -> &Raft<TypeConfig, StateMachine> {
        &self.raft
    }

    /// The applied state.
    pub(crate) fn state(&self) -> &Arc<ReplicaState> {
        &self.state
    }

    /// The shard's facts as applied here. `None` while a snapshot replaces the rows.
    pub(crate) fn facts(&self) -> Option<Result<ShardMeta, CoreError>> {
        self.state.read(|state, _| ledger::facts(state, self.shard))
    }

    /// The current leader, then every change.
    pub(crate) fn leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.clone()
    }

    /// Forms the group with its first members, unless it exists. Must be called on one replica only.
    pub(crate) async fn form(&self, members: BTreeMap<u64, MemberAddress>) -> Result<(), String> {
        match self.raft.is_initialized().await {
            Ok(true) => Ok(()),
            Ok(false) => self
                .raft
                .initialize(members)
                .await
                .map_err(|e| e.to_string()),
            Err(error) => Err(error.to_string()),
        }
    }

    /// The version of new log entries.
    pub(crate) fn cluster_version(&self) -> ClusterVersion {
        self.version.cluster()
    }

    /// Submits a proposal. Proposals of one caller enter the log in the order of the calls.
    pub(crate) async fn submit(&self, proposal: CheckedProposal) -> Pending {
        // A leader that is cut off refuses, so that the caller knows that nothing was recorded.
        let leads = self.leadership.borrow().here;
        let is_cut_off = leads && !self.is_confirmed_within(limits::ELECTION_MAX);
        // Callers repeat a refused proposal, so all their work waits until the cluster is migrated.
        if is_cut_off || proposal.0.version < self.version.supported.first {
            return Pending(Err(Proposed::NotLeader(None)));
        }
        let (responder, outcome) = OneshotResponder::new_pair();
        let accepted = self.raft.client_write_ff(proposal.0, Some(responder)).await;
        Pending(accepted.map(|()| outcome).or(Err(Proposed::Unknown)))
    }

    /// Confirms that this replica leads, and waits until it has applied everything that was committed before the call.
    ///
    /// # Errors
    /// This replica does not lead, or cannot confirm it in time.
    pub(crate) async fn linearize(&self) -> Result<(), ReadRefused> {
        let (round_trip, step) = self.delays();
        // The heartbeat of this read may have to wait for the answer to an earlier one.
        let read_index = LinearizerOption::from(ReadPolicy::ReadIndex)
            .with_wait_timeout(limits::ELECTION_MAX + 2 * round_trip);
        let confirmed =
            async {
                let linearizer = self.raft.get_read_linearizer(read_index).await.map_err(
                    |error| match error {
                        RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)) => {
                            ReadRefused(forward.leader_node.map(MemberAddress::node))
                        }
                        _ => ReadRefused(None),
                    },
                )?;
                let ready = linearizer.await_ready(&self.raft).await;
                ready.map(|_| ()).map_err(|_| ReadRefused(None))
            };
        // A new leader first commits an entry.
        let timeout = limits::LINEARIZE_TIMEOUT + 4 * step;
        let confirmed = self.env.timeout(timeout, confirmed).await;
        confirmed.unwrap_or(Err(ReadRefused(None)))
    }

    /// The rows of the current state, for a backup. It must be at `log_index` or later.
    ///
    /// # Errors
    /// The state cannot be read.
    pub(crate) fn copy_rows(
        &self,
        log_index: u64,
    ) -> Result<BoxStream<'static, SnapshotFrame>, StorageError> {
        copy_rows(&self.state, log_index, &self.throttle, &self.env)
    }

    /// Installs a received snapshot. Returns this replica's vote, for the sender.
    pub(crate) async fn install_snapshot(
        &self,
        vote: Vote,
        point: AppliedPoint,
        spooled: SpooledSnapshot,
    ) -> Result<Vote, String> {
        let snapshot = Snapshot {
            meta: meta_of(&point),
            snapshot: SnapshotData::Received(spooled),
        };
        self.raft
            .install_full_snapshot(vote, snapshot)
            .await
            .map(|response| response.vote)
            .map_err(|fatal| fatal.to_string())
    }

    /// Checks the vote in a message from another replica.
    ///
    /// # Errors
    /// Elections cannot have reached its term.
    pub(super) fn check_term(&self, from: ReplicaId, vote: &Vote) -> Result<(), ForgedTerm> {
        self.log.check_term(from, vote)
    }

    /// Notes that the state is durable up to `point`. Purges old log entries, unless a snapshot is being sent.
    pub(crate) async fn flushed(&self, point: AppliedPoint) {
        if point.log_id.is_none() {
            return;
        }
        self.state.mark_durable(point);
        if self.active_snapshots.blocks_purge(self.env.monotonic()) {
            return;
        }
        if let Err(fatal) = self.raft.trigger().snapshot().await {
            tracing::debug!(shard = %self.shard, %fatal, "log not purged: the replica has stopped");
        }
        self.end_slow_streams();
    }

    /// Ends the append streams of followers that are too far behind. openraft keeps every entry that an open stream still
    /// has to send, so a slow disk of one follower would fill the disk of the leader. Once the stream has ended, openraft
    /// purges the log and sends a snapshot.
    fn end_slow_streams(&self) {
        let members = self.members();
        let followers = members.matched.iter();
        let slow: BTreeSet<u64> = followers
            .filter(|(_, matched)| {
                members.last_index.saturating_sub(**matched) > self.follower_lag_entries
                    || self.log.bytes_after(**matched) > limits::FOLLOWER_LAG_BYTES_MAX
            })
            .map(|(replica, _)| *replica)
            .collect();
        if !slow.is_empty() {
            self.too_far_behind.send_replace(slow);
        }
    }

    /// Saves which entries are committed. A replica that is closed then finds the reason again when the node starts, even
    /// if no other replica runs.
    pub(crate) async fn save_committed(&self) -> Result<(), StorageError> {
        self.log.write_committed().await
    }

    /// Sets the size of the log's cache on a node with this many groups, which share `total_bytes`.
    pub(crate) fn share_log_cache(&self, total_bytes: usize, groups: usize) {
        let share = total_bytes / groups.max(1);
        self.log.limit_cache(share.min(limits::LOG_CACHE_BYTES));
    }

    /// Index of the last purged entry.
    pub(super) fn purged_index(&self) -> Option<u64> {
        self.log.purged()
    }

    /// Entries `[first, end)` of the log. Entries that are purged or not yet written are left out.
    pub(super) fn read_log(&self, first: u64, end: u64) -> Result<Vec<Entry>, StorageError> {
        self.log.read(first, end, usize::MAX)
    }

    /// Whether [`Group::shutdown`] was called.
    pub(crate) fn closing(&self) -> bool {
        self.closing.load(Ordering::Relaxed)
    }

    /// Stops the replica for good, and waits until nothing writes to its log or state.
    pub(crate) async fn stop(&self) {
        self.shutdown().await;
        self.state.released().await;
    }

    /// The same. Returns the key ranges of its state.
    pub(crate) async fn retire(&self) -> Result<Vec<KeyRange>, StorageError> {
        self.stop().await;
        // Otherwise a crash could undo a split, and leave rows that belong to no replica.
        self.state.flush().await?;
        let owned = owned_ranges(&StateView(&*self.state.engine), self.shard);
        owned.map_err(|e| StorageError::new("deleting a replica", e))
    }

    /// Stops the replica. Its state machine may still apply entries when this returns.
    pub(crate) async fn shutdown(&self) {
        self.closing.store(true, Ordering::Relaxed);
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(shard = %self.shard, %error, "a replica did not stop cleanly");
        }
    }
}

fn proposed(result: ClientWriteResult<TypeConfig>) -> Proposed {
    match result {
        Ok(response) => Proposed::Applied {
            term: response.log_id.leader_id.term,
            index: response.log_id.index,
            outcome: response.data.applied,
            during: response.data.during,
        },
        Err(ClientWriteError::ForwardToLeader(forward)) => {
            Proposed::NotLeader(forward.leader_node.map(MemberAddress::node))
        }
        Err(ClientWriteError::LogEntryDiscarded(_)) => Proposed::Unknown,
        Err(
            ClientWriteError::ChangeMembershipError(_) | ClientWriteError::PreconditionFailed(_),
        ) => Proposed::NotLeader(None),
    }
}

/// Not `async`: every crate that awaits an `async fn` compiles its body again, and this one contains all of openraft.
fn start_raft(
    replica: ReplicaId,
    config: Arc<openraft::Config>,
    network: GroupNetwork,
    log: GroupLog,
    machine: StateMachine,
) -> BoxFuture<'static, Result<Raft<TypeConfig, StateMachine>, RaftError<TypeConfig, ConfigError>>>
{
    Box::pin(Raft::new(replica.get(), config, network, log, machine))
}

/// Derives the leadership from openraft's metrics. If openraft panics, only the closed channel shows it.
fn watch_leadership(
    raft: &Raft<TypeConfig, StateMachine>,
    state: Arc<ReplicaState>,
    env: &Env,
) -> watch::Receiver<Leadership> {
    let (sender, receiver) = watch::channel(Leadership::default());
    let mut metrics = raft.server_metrics();
    let all_metrics = raft.metrics();
    env.spawn("leadership", async move {
        loop {
            let now = {
                let metrics = metrics.borrow_watched();
                let leader = metrics.current_leader.and_then(|replica| {
                    let membership = metrics.membership_config.membership();
                    membership.get_node(&replica).map(|address| address.node())
                });
                Leadership {
                    term: metrics.vote.leader_id.term,
                    leader,
                    leader_replica: metrics.current_leader.map(ReplicaId::new),
                    here: metrics.state == ServerState::Leader
                        && metrics.current_leader == Some(metrics.id),
                    failure: None,
                }
            };
            sender.send_if_modified(|known| {
                let changed = *known != now;
                *known = now;
                changed
            });
            if metrics.changed().await.is_err() {
                let failure = match (state.closed(), &all_metrics.borrow_watched().running_state) {
                    (Some(reason), _) => reason.to_owned(),
                    (None, Err(Fatal::StorageError(error))) => error.to_string(),
                    (None, _) => "the replica has stopped".to_owned(),
                };
                sender.send_modify(|known| {
                    known.here = false;
                    known.leader = None;
                    known.failure = Some(failure);
                });
                return;
            }
        }
    });
    receiver
}
