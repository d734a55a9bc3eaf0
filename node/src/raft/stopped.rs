//! Reads the last state of a replica that does not run.
//!
//! Every entry of its log is applied, in memory. While a majority is lost, nobody can say which of the last entries were
//! acknowledged to a client, and a sale that is kept although nobody got an answer does less harm than one that is lost.
//!
//! Invariant: nothing is written.

use openraft::EntryPayload;
use quorate_core::version::SUPPORTED;
use quorate_core::{Overlay, ReadError, StateReader as _, VisitRow, codec, keys};
use quorate_proto::ids::ShardId;
use quorate_proto::version::SupportedVersions;

use super::codec::{AppliedPoint, applied_to_proto, decode_entry};
use super::observe::{LogPosition, position};
use super::snapshot::{owned_ranges, point_of};
use super::split;
use super::state_machine::decide;
use super::types::Entry;
use crate::storage::{Engine, Family, KeyRange, StateView, StorageError};

const ACTION: &str = "reading a log";

/// The last entry that a replica has; `None`: it has none, or is the rest of an incomplete installation.
pub(crate) fn last_entry(
    engine: &dyn Engine,
    group: ShardId,
) -> Result<Option<LogPosition>, StorageError> {
    let installing = keys::raft::installing(group);
    if engine.get(Family::Log, &installing)?.is_some() {
        return Ok(None);
    }
    let point = read_point(engine, group)?;
    let mut last = point.log_id;
    let (first, end) = entries_after(engine, group, &point)?;
    // What follows a damaged entry is not read.
    let _damaged = engine.scan(Family::Log, &first, &end, &mut |_, bytes| {
        last = Some(read_entry(bytes)?.log_id);
        Ok(())
    });
    Ok(last.as_ref().map(position))
}

/// The shards that are split off by entries of this log that are not applied yet.
pub(crate) fn pending_splits(
    engine: &dyn Engine,
    group: ShardId,
) -> Result<Vec<ShardId>, StorageError> {
    Ok(replay(&StateView(engine), group, SUPPORTED)?.new_shards)
}

/// Calls `visit` for every row of `shard`, in key order, as they are after the last entry of `group`: the same shard, or the one
/// from which it is split off. Returns why later entries could not be applied; `None`: all were.
pub(crate) fn read_to_last_entry(
    engine: &dyn Engine,
    group: ShardId,
    shard: ShardId,
    visit: VisitRow<'_>,
) -> Result<Option<String>, ReadError> {
    let view = StateView(engine);
    let replayed = replay(&view, group, SUPPORTED).map_err(ReadError::new)?;
    for (first, end) in owned_ranges(&replayed.state, shard)? {
        replayed.state.scan(&first, &end, &mut *visit)?;
    }
    Ok(replayed.not_applied)
}

/// The result of applying the rest of a log.
pub(super) struct Replayed<'v> {
    pub(super) state: Overlay<'v>,
    pub(super) new_shards: Vec<ShardId>,
    /// Why later entries could not be applied.
    pub(super) not_applied: Option<String>,
}

/// Applies the rest of a log in memory.
pub(super) fn replay<'v>(
    view: &'v StateView<'_>,
    group: ShardId,
    supported: SupportedVersions,
) -> Result<Replayed<'v>, StorageError> {
    let engine = view.0;
    let mut point = read_point(engine, group)?;
    let (first, end) = entries_after(engine, group, &point)?;
    let mut overlay = Overlay::new(view);
    let mut new_shards = Vec::new();
    let applied = engine.scan(Family::Log, &first, &end, &mut |_, bytes| {
        let entry = read_entry(bytes)?;
        let next = point.log_id.map_or(0, |id| id.index + 1);
        if entry.log_id.index != next {
            return Err(StorageError::new(
                ACTION,
                format!("entry {next} is missing"),
            ));
        }
        if let EntryPayload::Normal(proposal) = &entry.payload {
            let mut decided = Overlay::new(&overlay);
            let result = decide(group, &mut decided, supported, proposal, false)
                .map_err(|error| StorageError::new(ACTION, format!("entry {next}: {error}")))?;
            for new_shard in result.new_shards {
                split::write_start(
                    &mut decided,
                    group,
                    new_shard,
                    entry.log_id,
                    point.membership.membership(),
                );
                new_shards.push(new_shard);
            }
            for (key, value) in decided.into_writes() {
                match value {
                    Some(value) => overlay.put(key, value),
                    None => overlay.delete(key),
                }
            }
        }
        point.log_id = Some(entry.log_id);
        Ok(())
    });
    overlay.put(keys::applied(group), codec::seal(&applied_to_proto(&point)));
    Ok(Replayed {
        state: overlay,
        new_shards,
        not_applied: applied.err().map(|error| error.to_string()),
    })
}

fn read_point(engine: &dyn Engine, group: ShardId) -> Result<AppliedPoint, StorageError> {
    point_of(&StateView(engine), group).map_err(|error| StorageError::new(ACTION, error))
}

fn read_entry(bytes: &[u8]) -> Result<Entry, StorageError> {
    decode_entry(bytes.to_vec()).map_err(|error| StorageError::new(ACTION, error))
}

/// The keys of the entries that are not applied yet. There are none if the log still has the entries that the state has
/// replaced.
fn entries_after(
    engine: &dyn Engine,
    group: ShardId,
    point: &AppliedPoint,
) -> Result<KeyRange, StorageError> {
    let end = keys::raft::group(group).1;
    let Some(applied) = point.log_id else {
        return Ok((keys::raft::entry(group, 0), end));
    };
    let logged = engine.get(Family::Log, &keys::raft::entry(group, applied.index))?;
    let is_outdated = match logged {
        Some(bytes) => read_entry(&bytes)?.log_id != applied,
        None => false,
    };
    Ok(match is_outdated {
        true => (end.clone(), end),
        false => (keys::raft::entry(group, applied.index + 1), end),
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::collections::BTreeMap;

    use futures_util::FutureExt as _;
    use openraft::entry::RaftEntry as _;
    use quorate_core::ledger;
    use quorate_proto::command::{Batch, Command, CommandBody, Split};
    use quorate_proto::ids::{ClusterVersion, Epoch};
    use quorate_proto::ring::RingRange;
    use tempfile::TempDir;

    use super::*;
    use crate::raft::codec::encode_entry;
    use crate::raft::types::{LeaderId, LogId, Proposal};
    use crate::storage::{RocksEngine, RowOp, StorageTuning};

    const GROUP: ShardId = ShardId::new(1);

    fn id(index: u64) -> LogId {
        let leader = LeaderId {
            term: 3,
            node_id: 1,
        };
        LogId::new(leader, index)
    }

    /// An entry that adopts the whole ring at this time.
    fn entry(index: u64, time_ms: i64) -> Entry {
        let (range, epoch) = (RingRange::FULL, Epoch::new(1));
        entry_with(index, time_ms, CommandBody::AdoptRange { range, epoch })
    }

    fn entry_with(index: u64, time_ms: i64, body: CommandBody) -> Entry {
        let epoch = Epoch::new(0);
        let batch = Batch {
            time_ms,
            commands: vec![Command { epoch, body }],
        };
        let proposal = Proposal {
            version: ClusterVersion::FIRST,
            body: codec::encode(&batch).into(),
        };
        Entry::new(id(index), EntryPayload::Normal(proposal))
    }

    fn write(engine: &RocksEngine, index: u64, bytes: Vec<u8>) {
        let row = RowOp::Put(keys::raft::entry(GROUP, index), bytes);
        engine
            .write_log(vec![row], true)
            .now_or_never()
            .unwrap()
            .unwrap();
    }

    /// The shard's clock in its last state, and why later entries were not applied.
    fn read(engine: &RocksEngine) -> (i64, Option<String>) {
        let mut rows = BTreeMap::new();
        let not_applied = read_to_last_entry(engine, GROUP, GROUP, &mut |key, value| {
            rows.insert(key.to_vec(), value.to_vec());
            Ok(())
        });
        let facts = ledger::facts(&rows, GROUP).unwrap();
        (facts.clock_ms, not_applied.unwrap())
    }

    #[test]
    fn entries_are_applied_up_to_the_first_that_cannot_be() {
        let dir = TempDir::new().unwrap();
        let engine = RocksEngine::open(dir.path(), StorageTuning::default()).unwrap();
        assert_eq!(last_entry(&engine, GROUP).unwrap(), None);
        for index in 0..4 {
            let time_ms = 100 + i64::try_from(index).unwrap();
            write(&engine, index, encode_entry(&entry(index, time_ms)));
        }
        assert_eq!(last_entry(&engine, GROUP).unwrap(), Some(position(&id(3))));
        assert_eq!(read(&engine), (103, None));

        write(&engine, 5, encode_entry(&entry(5, 105)));
        let (clock_ms, not_applied) = read(&engine);
        assert_eq!(clock_ms, 103);
        assert!(not_applied.unwrap().contains("entry 4 is missing"));
        write(&engine, 2, b"damaged".to_vec());
        assert_eq!(read(&engine).0, 101);
        assert_eq!(last_entry(&engine, GROUP).unwrap(), Some(position(&id(1))));
    }

    #[test]
    fn a_shard_that_is_split_off_only_in_the_log_can_be_read() {
        let dir = TempDir::new().unwrap();
        let engine = RocksEngine::open(dir.path(), StorageTuning::default()).unwrap();
        let (at, new_shard) = (RingRange::FULL.middle(), ShardId::new(2));
        let split = entry_with(1, 100, CommandBody::Split(Split { at, new_shard }));
        write(&engine, 0, encode_entry(&entry(0, 100)));
        write(&engine, 1, encode_entry(&split));
        assert_eq!(pending_splits(&engine, GROUP).unwrap(), [new_shard]);
        let mut found = Vec::new();
        let read = read_to_last_entry(&engine, GROUP, new_shard, &mut |key, _| {
            found.push(key.to_vec());
            Ok(())
        });
        assert_eq!(read, Ok(None));
        assert_eq!(found, [keys::applied(new_shard), keys::facts(new_shard)]);
    }

    #[test]
    fn a_replica_that_was_being_replaced_has_no_state() {
        let dir = TempDir::new().unwrap();
        let engine = RocksEngine::open(dir.path(), StorageTuning::default()).unwrap();
        write(&engine, 0, encode_entry(&entry(0, 100)));
        let row = RowOp::Put(keys::raft::installing(GROUP), b"marker".to_vec());
        let written = engine.write_log(vec![row], true).now_or_never();
        written.unwrap().unwrap();
        assert_eq!(last_entry(&engine, GROUP).unwrap(), None);
    }
}
