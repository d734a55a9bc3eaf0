//! The log of one group: recent entries in memory, all entries on disk, written by the node's log committer.
//!
//! Invariants: an entry can be read as soon as `append` returns; it stays in memory at least until it is durable;
//! changes reach the disk in the order in which they were made; a vote can be read only once it is durable.

use std::collections::VecDeque;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::{Arc, Mutex, MutexGuard};

use data_encoding::HEXLOWER;
use openraft::OptionalSend;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use quorate_core::{codec, keys};
use quorate_proto::ids::{ReplicaId, ShardId};
use quorate_proto::storage as pb;

use super::codec::{
    decode_entry, encode_entry, log_id_from_proto, log_id_to_proto, vote_from_proto, vote_to_proto,
};
use super::types::{Entry, LogId, TypeConfig, Vote};
use crate::limits;
use crate::storage::{Engine, Family, LogOp, LogQueue, RowOp, StorageError};

/// The log of one group. Cheap to clone; clones share the same log.
#[derive(Clone)]
pub(crate) struct GroupLog {
    shared: Arc<Shared>,
}

struct Shared {
    group: ShardId,
    engine: Arc<dyn Engine>,
    queue: LogQueue,
    tail: Mutex<Tail>,
}

/// The part of the log that is kept in memory.
#[derive(Default)]
struct Tail {
    /// The last one that is durable.
    vote: Option<Vote>,
    is_saving_vote: bool,
    committed: Option<LogId>,
    /// Whether `committed` is newer than on disk.
    committed_changed: bool,
    purged: Option<LogId>,
    /// The last entries of the log, without gaps.
    cache: VecDeque<Cached>,
    cache_bytes: usize,
    /// How large the cache may become, apart from entries that are not durable.
    cache_bytes_max: usize,
    /// The last entry; if there is none, the last purged one.
    last: Option<LogId>,
    size: LogSize,
    /// Counts calls of `append`. Tells whether the latest version of an entry that was written twice is durable.
    appends: u64,
    appends_durable: u64,
}

/// The size of the entries that were appended since the log was opened.
#[derive(Default)]
struct LogSize {
    /// Of all entries, including those that are purged.
    bytes: u64,
    /// Entries, about [`limits::LOG_SIZE_STEP`] apart: index, and `bytes` up to and including it.
    steps: VecDeque<(u64, u64)>,
}

impl LogSize {
    fn append(&mut self, index: u64, bytes: usize) {
        self.bytes += bytes as u64;
        let last = self.steps.back().map_or(0, |(_, bytes)| *bytes);
        if self.bytes - last >= limits::LOG_SIZE_STEP {
            self.steps.push_back((index, self.bytes));
        }
    }

    fn truncate(&mut self, keep_below: u64) {
        while self
            .steps
            .pop_back_if(|(index, _)| *index >= keep_below)
            .is_some()
        {}
    }

    fn purge(&mut self, upto: u64) {
        while self.steps.get(1).is_some_and(|(index, _)| *index <= upto) {
            self.steps.pop_front();
        }
    }

    /// Approximate size of the entries after this one. Entries from before the log was opened are not counted.
    fn after(&self, index: u64) -> u64 {
        let earlier = self.steps.partition_point(|(step, _)| *step <= index);
        let before = earlier.checked_sub(1).map_or(0, |step| self.steps[step].1);
        self.bytes - before
    }
}

struct Cached {
    entry: Entry,
    bytes: usize,
    append: u64,
}

impl Tail {
    /// Index of the first cached entry, or of the next entry to append if none is cached.
    fn cache_first(&self) -> u64 {
        self.cache.front().map_or_else(
            || next_index(&self.last),
            |cached| cached.entry.log_id.index,
        )
    }

    fn push(&mut self, entry: Entry, bytes: usize) {
        self.last = Some(entry.log_id);
        self.size.append(entry.log_id.index, bytes);
        self.cache_bytes += bytes;
        let append = self.appends;
        self.cache.push_back(Cached {
            entry,
            bytes,
            append,
        });
    }

    fn evict(&mut self) {
        let is_durable = |cached: &mut Cached| cached.append <= self.appends_durable;
        while self.cache_bytes > self.cache_bytes_max
            && let Some(cached) = self.cache.pop_front_if(is_durable)
        {
            self.cache_bytes -= cached.bytes;
        }
    }

    fn truncate(&mut self, last: Option<LogId>) {
        let keep_below = next_index(&last);
        self.size.truncate(keep_below);
        let is_cut = |cached: &mut Cached| cached.entry.log_id.index >= keep_below;
        while let Some(cached) = self.cache.pop_back_if(is_cut) {
            self.cache_bytes -= cached.bytes;
        }
        self.last = last;
    }

    fn purge(&mut self, upto: LogId) {
        let is_purged = |cached: &mut Cached| cached.entry.log_id.index <= upto.index;
        while let Some(cached) = self.cache.pop_front_if(is_purged) {
            self.cache_bytes -= cached.bytes;
        }
        self.purged = Some(upto);
        self.size.purge(upto.index);
        if next_index(&self.last) <= upto.index {
            self.last = Some(upto);
        }
    }
}

/// The term of a message is higher than elections can have made it.
#[derive(Clone, Copy, Debug, thiserror::Error, PartialEq, Eq)]
#[error("no election can have reached term {term}")]
pub(crate) struct ForgedTerm {
    term: u64,
}

/// A replica that has never voted knows nothing to compare a term with. If it accepts a forged one, the others refuse its
/// messages.
fn is_possible_term(known: Option<u64>, term: u64) -> bool {
    known.is_none_or(|known| term.saturating_sub(known) <= limits::TERM_STEP_MAX)
}

fn id_row(key: Vec<u8>, id: &LogId) -> RowOp {
    RowOp::Put(key, codec::seal(&log_id_to_proto(id)))
}

fn next_index(id: &Option<LogId>) -> u64 {
    id.as_ref().map_or(0, |id| id.index + 1)
}

impl GroupLog {
    /// Reads the state of the group's log from disk.
    pub(crate) fn open(
        group: ShardId,
        engine: Arc<dyn Engine>,
        queue: LogQueue,
    ) -> Result<Self, StorageError> {
        let purged: Option<pb::LogId> = read_record(&*engine, &keys::raft::purged(group))?;
        let committed: Option<pb::LogId> = read_record(&*engine, &keys::raft::committed(group))?;
        let vote: Option<pb::Vote> = read_record(&*engine, &keys::raft::vote(group))?;
        let purged = purged.as_ref().map(log_id_from_proto);
        let tail = Tail {
            vote: vote.as_ref().map(vote_from_proto),
            committed: committed.as_ref().map(log_id_from_proto),
            purged,
            last: last_entry_id(&*engine, group, next_index(&purged))?.or(purged),
            cache_bytes_max: limits::LOG_CACHE_BYTES,
            ..Tail::default()
        };
        Ok(Self {
            shared: Arc::new(Shared {
                group,
                engine,
                queue,
                tail: Mutex::new(tail),
            }),
        })
    }

    fn tail(&self) -> MutexGuard<'_, Tail> {
        self.shared
            .tail
            .lock()
            .expect("no thread panics while it holds this lock")
    }

    /// Checks the vote in a message from another replica.
    ///
    /// # Errors
    /// Elections cannot have reached its term; see [`limits::TERM_STEP_MAX`].
    pub(super) fn check_term(&self, from: ReplicaId, vote: &Vote) -> Result<(), ForgedTerm> {
        let known = self.tail().vote.map(|vote| vote.leader_id.term);
        let term = vote.leader_id.term;
        if is_possible_term(known, term) {
            return Ok(());
        }
        tracing::error!(group = %self.shared.group, %from, term, ?known, "refused a forged message");
        Err(ForgedTerm { term })
    }

    /// The last vote that is durable. Others learn of no later one.
    pub(super) fn vote(&self) -> Option<Vote> {
        self.tail().vote
    }

    /// Whether a later vote waits for its sync.
    pub(super) fn is_saving_vote(&self) -> bool {
        self.tail().is_saving_vote
    }

    /// The last entry; if there is none, the last purged one.
    pub(super) fn last(&self) -> Option<LogId> {
        self.tail().last
    }

    /// Whether the whole log is durable and ends with `last`, and the last vote is this one.
    pub(super) fn is_durable_at(&self, vote: &Vote, last: Option<LogId>) -> bool {
        let tail = self.tail();
        tail.vote.as_ref() == Some(vote)
            && tail.last == last
            && tail.appends == tail.appends_durable
    }

    /// Index of the last purged entry.
    pub(super) fn purged(&self) -> Option<u64> {
        self.tail().purged.map(|id| id.index)
    }

    /// The last purged entry.
    pub(super) fn purged_id(&self) -> Option<LogId> {
        self.tail().purged
    }

    /// Forgets which entries are committed, until the leader sends it again.
    pub(super) fn forget_committed(&self) {
        self.tail().committed = None;
    }

    /// Saves which entries are committed.
    pub(super) async fn write_committed(&self) -> Result<(), StorageError> {
        let committed = self.tail().committed;
        let Some(committed) = committed else {
            return Ok(());
        };
        let row = id_row(keys::raft::committed(self.shared.group), &committed);
        let queue = &self.shared.queue;
        queue
            .write_synced("saving the committed position", row)
            .await
    }

    /// Sets how many bytes of recent entries are kept in memory.
    pub(super) fn limit_cache(&self, bytes_max: usize) {
        let mut tail = self.tail();
        tail.cache_bytes_max = bytes_max;
        tail.evict();
    }

    /// Approximate size of the entries after this one, bytes.
    pub(super) fn bytes_after(&self, index: u64) -> u64 {
        self.tail().size.after(index)
    }

    /// Removes the end of the log if it contradicts the last applied entry.
    ///
    /// A power cut can take the newest part of the log and leave the state that was made from it. The log may then end with
    /// entries of an earlier leader, which were never committed. openraft would refuse to open it.
    pub(super) async fn remove_outdated_end(&mut self, applied: &LogId) -> io::Result<()> {
        let id_at = |index| -> io::Result<Option<LogId>> {
            let entries = self.read(index, index + 1, usize::MAX)?;
            Ok(entries.first().map(|entry| entry.log_id))
        };
        match id_at(applied.index)? {
            Some(id) if id != *applied => {}
            _ => return Ok(()),
        }
        let last = match applied.index.checked_sub(1) {
            Some(previous) => id_at(previous)?.or(self.tail().purged),
            None => None,
        };
        tracing::warn!(
            group = %self.shared.group, ?applied,
            "removing log entries that were replaced before a power cut"
        );
        self.truncate_after(last).await
    }

    async fn queue_rows(&self, rows: Vec<RowOp>) -> Result<(), StorageError> {
        self.shared.queue.push(LogOp { rows, done: None }).await
    }

    /// Entries `[first, end)`: about `bytes_max` bytes of them, but at least one.
    pub(super) fn read(
        &self,
        first: u64,
        end: u64,
        bytes_max: usize,
    ) -> Result<Vec<Entry>, StorageError> {
        let mut entries = Vec::new();
        let mut bytes = 0;
        let cached_from = {
            let tail = self.tail();
            let first = first.max(next_index(&tail.purged));
            let cached_from = tail.cache_first();
            if first >= cached_from {
                let skip = usize::try_from(first - cached_from).unwrap_or(usize::MAX);
                for cached in tail.cache.iter().skip(skip) {
                    if cached.entry.log_id.index >= end || (bytes >= bytes_max && bytes > 0) {
                        break;
                    }
                    bytes += cached.bytes;
                    entries.push(cached.entry.clone());
                }
                return Ok(entries);
            }
            cached_from
        };
        let bytes = self.read_rows(first, end.min(cached_from), bytes_max, &mut entries)?;
        if bytes < bytes_max && end > cached_from {
            entries.extend(self.read(cached_from, end, bytes_max - bytes)?);
        }
        Ok(entries)
    }

    /// Reads entries from disk until they have at least `bytes_max` bytes. Returns their size.
    fn read_rows(
        &self,
        first: u64,
        end: u64,
        bytes_max: usize,
        entries: &mut Vec<Entry>,
    ) -> Result<usize, StorageError> {
        const FULL: &str = "reading up to the size limit";
        let mut bytes = 0;
        let scanned = self.shared.engine.scan(
            Family::Log,
            &keys::raft::entry(self.shared.group, first),
            &keys::raft::entry(self.shared.group, end),
            &mut |key, value| {
                if bytes >= bytes_max {
                    return Err(StorageError::new(FULL, ""));
                }
                bytes += value.len();
                entries.push(decode_entry(value.to_vec()).map_err(|e| damaged(key, e))?);
                Ok(())
            },
        );
        match scanned {
            Err(error) if error.action != FULL => Err(error),
            _ => Ok(bytes),
        }
    }
}

fn damaged(key: &[u8], error: impl std::fmt::Display) -> StorageError {
    let row = HEXLOWER.encode(key);
    StorageError::new("reading the log", format!("row {row} is damaged: {error}"))
}

fn read_record<M: prost::Message + Default>(
    engine: &dyn Engine,
    key: &[u8],
) -> Result<Option<M>, StorageError> {
    engine
        .get(Family::Log, key)?
        .map(|bytes| codec::open("log record", bytes).map_err(|e| damaged(key, e)))
        .transpose()
}

/// The id of the last entry on disk. Reads every entry; a gap or damage is an error.
fn last_entry_id(
    engine: &dyn Engine,
    group: ShardId,
    first: u64,
) -> Result<Option<LogId>, StorageError> {
    let mut last: Option<LogId> = None;
    let scanned = engine.scan(
        Family::Log,
        &keys::raft::entry(group, first),
        &keys::raft::entry(group, u64::MAX),
        &mut |key, value| {
            let id = decode_entry(value.to_vec())
                .map_err(|e| damaged(key, e))?
                .log_id;
            let expected = last.map_or(first, |id| id.index + 1);
            if id.index != expected {
                let found = format!("entry {expected} is missing before {}", id.index);
                return Err(damaged(key, found));
            }
            last = Some(id);
            Ok(())
        },
    );
    scanned?;
    Ok(last)
}

impl RaftLogReader<TypeConfig> for GroupLog {
    async fn try_get_log_entries<RB>(&mut self, range: RB) -> Result<Vec<Entry>, io::Error>
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (first, end) = bounds(&range);
        Ok(self.read(first, end, usize::MAX)?)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.tail().vote)
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, io::Error> {
        Ok(self.read(start, end, limits::APPEND_BYTES)?)
    }
}

fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let first = match range.start_bound() {
        Bound::Included(first) => *first,
        Bound::Excluded(before) => before + 1,
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(last) => last + 1,
        Bound::Excluded(end) => *end,
        Bound::Unbounded => u64::MAX,
    };
    (first, end)
}

impl RaftLogStorage<TypeConfig> for GroupLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let tail = self.tail();
        Ok(LogState {
            last_purged_log_id: tail.purged,
            last_log_id: tail.last,
        })
    }

    async fn get_log_reader(&mut self) -> Self::LogReader {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let row = RowOp::Put(
            keys::raft::vote(self.shared.group),
            codec::seal(&vote_to_proto(vote)),
        );
        let queue = &self.shared.queue;
        self.tail().is_saving_vote = true;
        queue.write_synced("saving a vote", row).await?;
        let mut tail = self.tail();
        (tail.vote, tail.is_saving_vote) = (Some(*vote), false);
        Ok(())
    }

    /// Written with the next entries. After a restart, the position on disk may be older; the leader sends the new one.
    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        let mut tail = self.tail();
        tail.committed = committed.or(tail.committed);
        tail.committed_changed = true;
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(self.tail().committed)
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: IOFlushed<TypeConfig>,
    ) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let (rows, append) = {
            let mut tail = self.tail();
            tail.appends += 1;
            let mut rows = Vec::new();
            for entry in entries {
                let bytes = encode_entry(&entry);
                let key = keys::raft::entry(self.shared.group, entry.log_id.index);
                let index = entry.log_id.index;
                assert!(
                    tail.last.is_none_or(|last| last.index + 1 == index),
                    "entry {index} must follow {:?}",
                    tail.last
                );
                tail.push(entry, bytes.len());
                rows.push(RowOp::Put(key, bytes));
            }
            if let Some(committed) = tail.committed
                && std::mem::take(&mut tail.committed_changed)
            {
                rows.push(id_row(keys::raft::committed(self.shared.group), &committed));
            }
            (rows, tail.appends)
        };
        let log = self.clone();
        let done = Box::new(move |result: Result<(), StorageError>| {
            if result.is_ok() {
                let mut tail = log.tail();
                tail.appends_durable = tail.appends_durable.max(append);
                tail.evict();
            }
            callback.io_completed(result.map_err(io::Error::from));
        });
        let op = LogOp {
            rows,
            done: Some(done),
        };
        Ok(self.shared.queue.push(op).await?)
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        let rows = {
            let mut tail = self.tail();
            let end = next_index(&tail.last);
            if next_index(&last_log_id) >= end {
                return Ok(());
            }
            tail.truncate(last_log_id);
            self.delete_rows(next_index(&last_log_id), end)
        };
        Ok(self.queue_rows(rows).await?)
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        let rows = {
            let mut tail = self.tail();
            let first = next_index(&tail.purged);
            // After a snapshot, `log_id` may be far past the end of the log. Only rows that exist are deleted.
            let end = next_index(&tail.last).min(log_id.index + 1);
            tail.purge(log_id);
            let mut rows = self.delete_rows(first, end);
            rows.push(id_row(keys::raft::purged(self.shared.group), &log_id));
            rows
        };
        tracing::debug!(shard = %self.shared.group, last = log_id.index, "purged the log");
        Ok(self.queue_rows(rows).await?)
    }
}

impl GroupLog {
    fn delete_rows(&self, first: u64, end: u64) -> Vec<RowOp> {
        (first..end)
            .map(|index| RowOp::Delete(keys::raft::entry(self.shared.group, index)))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_term_that_no_election_can_have_reached_is_refused() {
        let years_away = 7 + limits::TERM_STEP_MAX;
        for possible in [0, 7, 8, years_away] {
            assert!(is_possible_term(Some(7), possible), "{possible}");
        }
        for forged in [years_away + 1, 1 << 60, u64::MAX] {
            assert!(!is_possible_term(Some(7), forged), "{forged}");
            assert!(is_possible_term(None, forged), "nothing is known yet");
        }
    }

    #[test]
    fn the_size_of_a_log_is_known_to_one_step() {
        let step = limits::LOG_SIZE_STEP;
        let half = usize::try_from(step / 2).expect("a step fits in memory");
        let mut size = LogSize::default();
        for index in 0..100 {
            size.append(index, half);
        }
        assert_eq!(size.after(99), 0);
        assert_eq!(size.after(49), 25 * step);
        assert_eq!(size.after(50), 25 * step, "rounded up");
        size.purge(60);
        assert_eq!(size.after(79), 10 * step);
        size.truncate(90);
        assert_eq!(size.after(79), 10 * step);
        assert!(size.steps.len() <= 16, "{:?}", size.steps);
    }
}
