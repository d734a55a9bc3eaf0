//! The Raft side of a merge (`docs/internals/adr/0046`).
//!
//! The new group starts as one that was split off does. Its index is the later of those at which its parts were frozen, so the log
//! positions of a holder's sales keep rising.

use quorate_core::{CoreError, Overlay, StateReader, codec, keys, ledger};
use quorate_proto::command::{Batch, Command, CommandBody};
use quorate_proto::ids::{Epoch, NodeId, ReplicaId, ShardId};
use quorate_proto::log::{EntryId, LogEntry, LogRun};
use quorate_proto::merge::Merge;
use quorate_proto::repair::Reopen;
use quorate_proto::shard_map::ShardInfo;
use quorate_proto::version::SupportedVersions;

use super::codec::log_id_from_proto;
use super::group::Group;
use super::snapshot::point_of;
use super::split::{NO_LEADER, voters_of, write_first_point};
use super::stopped::replay;
use super::types::{LeaderId, LogId, MemberAddress};
use crate::storage::{Engine, StateView, StorageError};

/// In the id at which a group starts that a repair has merged. Its state may differ from what the archived logs of the parts lead to, so
/// an archiver must not take it for their continuation.
const REPAIRER: LeaderId = LeaderId {
    term: 0,
    node_id: 1,
};

/// Replaces the states of two frozen replicas that have stopped by the first state of the new shard, in one write.
pub(crate) fn merge_frozen(engine: &dyn Engine, merge: &Merge) -> Result<(), StorageError> {
    let view = StateView(engine);
    let mut overlay = Overlay::new(&view);
    let mut index = 0;
    for part in merge.parts {
        index = frozen_at(&view, part).map_err(failed)?.index.max(index);
    }
    ledger::merge(&mut overlay, &merge.parts, merge.new_shard, None).map_err(failed)?;
    let voters = merge.replicas.iter();
    let voters = voters.map(|(replica, node)| (replica.get(), MemberAddress(node.get())));
    let start = LogId::new(NO_LEADER, index);
    write_first_point(&mut overlay, merge.new_shard, start, voters.collect());
    engine.write_state(overlay.into_writes())
}

/// Merges stopped replicas that have missed a merge, as the source of a repair. As there, every entry of their logs counts.
///
/// The result is a replica of `repaired` that the repair has given up: it has the id `own`, and an epoch from before the repair.
pub(crate) fn merge_logs(
    engine: &dyn Engine,
    parts: &[ShardId],
    repaired: &ShardInfo,
    (own, here): (ReplicaId, NodeId),
    supported: SupportedVersions,
) -> Result<(), StorageError> {
    let view = StateView(engine);
    let mut overlay = Overlay::new(&view);
    let (mut all, mut index, mut epoch) = (parts.to_vec(), 0, Epoch(0));
    for &part in parts {
        let committed = ledger::facts(&view, part).map_err(failed)?;
        let replayed = replay(&view, part, supported)?;
        if let Some(cause) = replayed.not_applied {
            tracing::error!(shard = %part, cause, "the end of a log is not merged");
        }
        all.extend(replayed.new_shards);
        overlay.extend(replayed.state.into_writes());
        index = point_of(&overlay, part).map_err(failed)?.index().max(index);
        epoch = committed.epoch.next().max(epoch);
        reopen(&mut overlay, part, &committed, repaired.epoch).map_err(failed)?;
    }
    // The other voters keep it from electing itself before the repair takes it over.
    let first = point_of(&overlay, parts[0]).map_err(failed)?;
    let mut voters = voters_of(first.membership.membership());
    voters.retain(|_, address| address.node() != here);
    voters.insert(own.get(), MemberAddress(here.get()));
    ledger::merge(&mut overlay, &all, repaired.shard, Some(epoch)).map_err(failed)?;
    let start = LogId::new(REPAIRER, index);
    write_first_point(&mut overlay, repaired.shard, start, voters);
    engine.write_state(overlay.into_writes())
}

/// Gives the outbox rows of a part that were not committed other numbers, because sites may have applied different rows under theirs.
fn reopen(
    overlay: &mut Overlay<'_>,
    part: ShardId,
    committed: &ledger::ShardMeta,
    epoch: Epoch,
) -> Result<(), CoreError> {
    let reopen = committed.range.map(|range| Command {
        epoch: Epoch(0),
        body: CommandBody::Reopen(Reopen {
            range,
            epoch,
            outbox_rows: Some(committed.outbox_rows),
        }),
    });
    let batch = Batch {
        time_ms: committed.clock_ms,
        commands: Vec::from_iter(reopen),
    };
    ledger::apply_batch_unanswered(overlay, part, committed.version, &batch).map(drop)
}

fn frozen_at(state: &dyn StateReader, shard: ShardId) -> Result<LogId, CoreError> {
    let missing = || CoreError::Contradiction(format!("shard {shard} is not frozen"));
    let row = state.get(&keys::last_split(shard))?.ok_or_else(missing)?;
    Ok(log_id_from_proto(&codec::open("last split", row)?))
}

fn failed(error: impl std::fmt::Display) -> StorageError {
    StorageError::new("merging two shards", error)
}

impl Group {
    /// The merge for which this replica is frozen; `None` also while its state cannot be read.
    pub(crate) fn frozen(&self) -> Option<Merge> {
        self.facts()?.ok()?.frozen
    }

    /// The committed entries of a replica that was merged. The run that reaches the last one ends with [`EntryId::END`].
    pub(crate) fn last_run(&self, after: Option<EntryId>) -> Result<Option<LogRun>, StorageError> {
        let Some(applied) = self.state().point().log_id else {
            return Ok(None);
        };
        let run = match after.filter(|it| it.index > applied.index) {
            // Another replica has had later entries. They come after the freeze, and change nothing.
            Some(after) => Some(LogRun::empty(self.shard(), after)),
            None => self.committed_run(after, &applied, None)?,
        };
        Ok(run.map(|mut run| {
            if run.last().index >= applied.index {
                run.entries.push(LogEntry {
                    id: EntryId::END,
                    batch: None,
                });
            }
            run
        }))
    }
}
