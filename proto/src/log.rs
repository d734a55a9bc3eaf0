//! Committed entries of a shard's log, as an archive receives and stores them.

use minicbor::{Decode, Encode};

use crate::{
    ids::{ClusterVersion, ShardId},
    ring::RingRange,
    storage,
};

/// Identifies an entry of a shard's log, and with it all entries before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct EntryId {
    /// The term of the leader that wrote it.
    #[n(0)]
    pub term: u64,
    /// The replica id of that leader.
    #[n(1)]
    pub leader: u64,
    /// Its position in the log.
    #[n(2)]
    pub index: u64,
}

impl EntryId {
    /// Follows the last entry of a shard that a merge has ended.
    pub const END: Self = Self {
        term: u64::MAX,
        leader: 0,
        index: u64::MAX,
    };

    /// Where the log of a shard begins that was split off, or started by a merge, at the entry `index` of another one.
    #[must_use]
    pub const fn after_split(index: u64) -> Self {
        Self {
            term: 0,
            leader: 0,
            index,
        }
    }

    /// Whether the log of such a shard begins here.
    #[must_use]
    pub fn is_after_split(self) -> bool {
        self.index > 0 && self == Self::after_split(self.index)
    }
}

impl From<storage::LogId> for EntryId {
    fn from(id: storage::LogId) -> Self {
        Self {
            term: id.term,
            leader: id.leader_replica,
            index: id.index,
        }
    }
}

/// A committed entry.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct LogEntry {
    /// Its id.
    #[n(0)]
    pub id: EntryId,
    /// `None`: it is one of Raft's own entries, and changes no rows.
    #[n(1)]
    pub batch: Option<LoggedBatch>,
}

/// A [`Batch`](crate::command::Batch) as the log has it.
#[derive(Clone, PartialEq, Eq, Encode, Decode, derive_more::Debug)]
// Omits the content, which may be about a person.
#[debug("LoggedBatch({} bytes)", bytes.len())]
pub struct LoggedBatch {
    /// By which it is applied.
    #[n(0)]
    pub version: ClusterVersion,
    /// Encoded, with version and checksum.
    #[cbor(n(1), with = "minicbor::bytes")]
    pub bytes: Vec<u8>,
}

/// Consecutive entries of one shard.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct LogRun {
    /// The shard.
    #[n(0)]
    pub shard: ShardId,
    /// The entry before the first one.
    #[n(1)]
    pub after: EntryId,
    /// May be empty.
    #[n(2)]
    pub entries: Vec<LogEntry>,
    /// `None`: the shard may have committed more.
    #[n(3)]
    pub watermark: Option<LogWatermark>,
}

impl LogRun {
    /// A run without entries.
    #[must_use]
    pub const fn empty(shard: ShardId, after: EntryId) -> Self {
        Self {
            shard,
            after,
            entries: Vec::new(),
            watermark: None,
        }
    }

    /// The last entry; if there is none, the one before the run.
    #[must_use]
    pub fn last(&self) -> EntryId {
        self.entries.last().map_or(self.after, |entry| entry.id)
    }

    /// About how much memory its entries take, bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        let batches = self.entries.iter().filter_map(|entry| entry.batch.as_ref());
        size_of_val(&*self.entries) + batches.map(|batch| batch.bytes.len()).sum::<usize>()
    }
}

/// States that the log up to the end of a run has every write that was acknowledged for a range before an instant. Without it,
/// a quiet shard could not be told from one whose entries are missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct LogWatermark {
    /// The shard's range at that instant.
    #[n(0)]
    pub range: RingRange,
    /// By the leader's clock, Unix milliseconds.
    #[n(1)]
    pub until_ms: i64,
}
