//! openraft's state machine: applies committed entries.
//!
//! An entry that cannot be applied is the same on every replica. It closes this replica, and the node continues with the
//! others. It stays in the log, so the replica closes again after a restart, until a version of the program can apply it.
//!
//! Invariant: a reply is sent only after the batch with the entry's writes was written.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use futures_util::{Stream, StreamExt as _};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend};
use quorate_core::{CoreError, Overlay, codec, ledger, system};
use quorate_proto::cluster::{SettingChange, SystemCommand};
use quorate_proto::command::{Batch, CommandBody};
use quorate_proto::ids::ShardId;
use quorate_proto::outcome::Outcome;
use quorate_proto::version::SupportedVersions;
use tokio::sync::Notify;

use super::replica_state::ReplicaState;
use super::snapshot::{SnapshotData, install, meta_of};
use super::split;
use super::types::{
    Applied, LogId, Proposal, Response, Snapshot, SnapshotMeta, StoredMembership, TypeConfig,
};
use crate::limits;
use crate::storage::{StateView, StorageError};

/// Applies the committed entries of one replica.
pub(crate) struct StateMachine {
    state: Arc<ReplicaState>,
    supported: SupportedVersions,
    ranges_changed: Arc<Notify>,
    /// Commands that were applied since it last let other tasks run. openraft does not do so between two calls of `apply`.
    turn_bytes: usize,
}

/// The result of a proposal, and what the node has to do about it.
pub(super) struct Decided {
    applied: Applied,
    is_checkpoint: bool,
    has_frozen: bool,
    /// The shards that were split off.
    pub(super) new_shards: Vec<ShardId>,
}

impl StateMachine {
    pub(crate) fn new(
        state: Arc<ReplicaState>,
        supported: SupportedVersions,
        ranges_changed: Arc<Notify>,
    ) -> Self {
        state.count_writer(true);
        Self {
            state,
            supported,
            ranges_changed,
            turn_bytes: 0,
        }
    }

    fn apply_chunk(
        &self,
        chunk: Vec<Result<EntryResponder<TypeConfig>, io::Error>>,
    ) -> io::Result<()> {
        let began_at = self.state.env.monotonic();
        let view = StateView(&*self.state.engine);
        let mut overlay = Overlay::new(&view);
        let mut point = self.state.point();
        let mut replies = Vec::new();
        let mut has_split = false;
        for item in chunk {
            let (entry, responder) = item?;
            point.log_id = Some(entry.log_id);
            let mut is_checkpoint = false;
            let applied = match entry.payload {
                EntryPayload::Blank => Applied::Nothing,
                EntryPayload::Membership(membership) => {
                    point.membership = StoredMembership::new(Some(entry.log_id), membership);
                    Applied::Nothing
                }
                EntryPayload::Normal(proposal) => {
                    let decided = decide(
                        self.state.group,
                        &mut overlay,
                        self.supported,
                        &proposal,
                        responder.is_some(),
                    )
                    .map_err(|e| self.not_applied(entry.log_id.index, &e))?;
                    is_checkpoint = decided.is_checkpoint;
                    if decided.has_frozen {
                        split::note_last(&mut overlay, self.state.group, entry.log_id);
                    }
                    for new_shard in decided.new_shards {
                        let (shard, members) = (self.state.group, point.membership.membership());
                        split::write_start(&mut overlay, shard, new_shard, entry.log_id, members);
                        has_split = true;
                    }
                    decided.applied
                }
            };
            replies.extend(responder.map(|responder| (responder, applied)));
            if is_checkpoint {
                let decided = std::mem::replace(&mut overlay, Overlay::new(&view));
                self.state.commit_checkpoint(decided, &point)?;
            }
        }
        self.state.commit(overlay, &point)?;
        if has_split {
            self.ranges_changed.notify_one();
        }
        let during = began_at..self.state.env.monotonic();
        for (responder, applied) in replies {
            let during = during.clone();
            responder.send(Response { applied, during });
        }
        Ok(())
    }

    /// Notes why an entry was not applied. openraft stops the replica when it gets the returned error.
    fn not_applied(&self, index: u64, error: &CoreError) -> StorageError {
        let detail = format!("entry {index}: {error}");
        if !error.is_disk_fault() {
            self.state.close(format!(
                "cannot apply {detail}; the replica is closed and keeps its data; install a version that can apply the entry, and restart the node"
            ));
        }
        StorageError::new("applying an entry", detail)
    }
}

/// Applies a proposal to the overlay, unless its version is later than this build's. A violated assertion is an error, too: it would end
/// the process at every start. After an error, the overlay must be discarded. Unless it `is_answered`, its outcomes are incomplete.
pub(super) fn decide(
    group: ShardId,
    overlay: &mut Overlay<'_>,
    supported: SupportedVersions,
    proposal: &Proposal,
    is_answered: bool,
) -> Result<Decided, CoreError> {
    let decided = catch_unwind(AssertUnwindSafe(|| {
        supported.replayed().check(proposal.version)?;
        apply(group, overlay, proposal, is_answered)
    }));
    decided.unwrap_or_else(|panic| {
        let message = panic.downcast_ref::<String>().map(String::as_str);
        let message = message.or_else(|| panic.downcast_ref::<&str>().copied());
        let message = message.unwrap_or("an assertion failed");
        Err(CoreError::Contradiction(message.to_owned()))
    })
}

fn apply(
    group: ShardId,
    overlay: &mut Overlay<'_>,
    proposal: &Proposal,
    is_answered: bool,
) -> Result<Decided, CoreError> {
    if group == ShardId::SYSTEM {
        let command = codec::decode(&proposal.body)?;
        let outcome = system::apply(overlay, proposal.version, &command)?;
        return Ok(Decided {
            applied: Applied::System(outcome),
            is_checkpoint: command == SystemCommand::ChangeSetting(SettingChange::Checkpoint),
            has_frozen: false,
            new_shards: Vec::new(),
        });
    }
    let batch: Batch = codec::decode(&proposal.body)?;
    let outcomes = if is_answered {
        ledger::apply_batch(overlay, group, proposal.version, &batch)?
    } else {
        ledger::apply_batch_unanswered(overlay, group, proposal.version, &batch)?
    };
    let decided = batch.commands.iter().zip(&outcomes);
    let has_frozen = decided.clone().any(|(it, outcome)| {
        matches!((&it.body, outcome), (CommandBody::Freeze(_), Outcome::Done))
    });
    let new_shards = decided.filter_map(|(command, outcome)| match (&command.body, outcome) {
        (CommandBody::Split(split), Outcome::Done) => Some(split.new_shard),
        _ => None,
    });
    Ok(Decided {
        has_frozen,
        new_shards: new_shards.collect(),
        is_checkpoint: batch.has_checkpoint(),
        applied: Applied::Ledger(outcomes),
    })
}

impl Drop for StateMachine {
    fn drop(&mut self) {
        self.state.count_writer(false);
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let point = self.state.point();
        Ok((point.log_id, point.membership))
    }

    async fn apply<Strm>(&mut self, entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let mut chunks = entries.ready_chunks(limits::APPLY_CHUNK_ENTRIES);
        // The stream is always ready while a replica catches up, so nothing else would let other shards use this thread.
        while let Some(ready) = chunks.next().await {
            let mut chunk = Vec::with_capacity(ready.len());
            for item in ready {
                if self.turn_bytes >= limits::APPLY_TURN_BYTES {
                    if !chunk.is_empty() {
                        self.apply_chunk(std::mem::take(&mut chunk))?;
                    }
                    tokio::task::yield_now().await;
                    self.turn_bytes = 0;
                }
                if let Ok((entry, _)) = &item
                    && let EntryPayload::Normal(proposal) = &entry.payload
                {
                    self.turn_bytes += proposal.body.len();
                }
                chunk.push(item);
            }
            self.apply_chunk(chunk)?;
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self::SnapshotBuilder {
        SnapshotBuilder::new(Arc::clone(&self.state))
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: SnapshotData,
    ) -> Result<(), io::Error> {
        install(&self.state, meta, snapshot).await?;
        self.ranges_changed.notify_one();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<SnapshotData>>, io::Error> {
        Ok(SnapshotBuilder::new(Arc::clone(&self.state)).durable())
    }
}

/// Builds snapshots. A snapshot is only a log position until it is sent, so building one copies nothing.
pub(crate) struct SnapshotBuilder {
    state: Arc<ReplicaState>,
}

impl SnapshotBuilder {
    pub(crate) fn new(state: Arc<ReplicaState>) -> Self {
        Self { state }
    }

    /// The snapshot at the durable point; `None` if nothing is durable.
    pub(crate) fn durable(&self) -> Option<Snapshot<SnapshotData>> {
        let point = self.state.durable_point();
        point.log_id?;
        Some(Snapshot {
            meta: meta_of(&point),
            snapshot: SnapshotData::Live,
        })
    }
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = SnapshotData;

    /// openraft purges the log up to this snapshot, except for the entries that are always kept.
    async fn build_snapshot(&mut self) -> Result<Snapshot<SnapshotData>, io::Error> {
        Ok(Snapshot {
            meta: meta_of(&self.state.purgeable_point()),
            snapshot: SnapshotData::Live,
        })
    }
}
