//! What a shard stores about itself.

use minicbor::{Decode, Encode, bytes::ByteVec};
use quorate_proto::{
    audit::AuditEntry,
    backup::BackupId,
    counts::ShardTotals,
    encoding::{DecodeError, added},
    ids::{ClusterVersion, Epoch, RingPosition, ShardId},
    merge::Merge,
    pepper::Peppers,
    ring::RingRange,
};

use super::upkeep::{erasure::Erasure, predecessors::Predecessors, repair::RepairFacts};
use crate::{
    codec::{Stored, check},
    keys,
};

/// Rows of a source shard's outbox up to and including `seq` have been applied here.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Watermark {
    /// Sequence number, from 1.
    #[n(0)]
    pub seq: u64,
    /// Parts of the ring that had a higher number when they were merged into this shard, each with that number.
    #[cbor(n(1), with = "added", has_nil)]
    pub ahead: Vec<(RingRange, u64)>,
}

/// What a shard stores about itself. Earlier releases decode it for their backups, so it gets no new field that is usually set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct ShardMeta {
    /// Its part of the ring, once adopted.
    #[n(0)]
    pub range: Option<RingRange>,
    /// Generation of the range; 0: none adopted yet.
    #[n(1)]
    pub epoch: Epoch,
    /// Latest time of any batch, Unix milliseconds. Only an operator can set it back.
    #[n(2)]
    pub clock_ms: i64,
    /// Outbox rows ever written, and the sequence number of the newest: they count from 1.
    #[n(3)]
    pub outbox_rows: u64,
    /// Outbox rows up to and including this one have been applied by the shards of their sites.
    #[n(4)]
    pub outbox_acknowledged: u64,
    /// Outbox rows up to and including this one are deleted: a minute after they were acknowledged.
    #[n(5)]
    pub outbox_trimmed: u64,
    /// Acknowledged rows up to and including this one are deleted next.
    #[n(6)]
    pub outbox_trim_next: u64,
    /// When they had been acknowledged, Unix milliseconds.
    #[n(7)]
    pub outbox_trim_since_ms: i64,
    /// Counted since the shard was created.
    #[n(8)]
    pub totals: ShardTotals,
    /// When the clock was set back and why, oldest first; at most [`crate::limits::CLOCK_CORRECTIONS_KEPT_MAX`].
    #[n(9)]
    pub clock_corrections: Vec<ClockCorrection>,
    /// The backup that the shard was filled from; `None`: it started empty.
    #[n(10)]
    pub restored: Option<RestoredBackup>,
    /// The version by which commands are decided: the latest of any batch. A new leader that has not received the newest
    /// cluster view yet does not lower it.
    #[n(11)]
    pub version: ClusterVersion,
    /// As in the cluster view; `None`: the first pepper has not been replaced.
    #[n(12)]
    pub peppers: Option<Peppers>,
    /// Set while the records of retired peppers are being deleted: the last key that was examined.
    #[n(13)]
    pub deleting_after: Option<ByteVec>,
    /// `None` until the first sweep.
    #[n(14)]
    pub erasure: Option<Erasure>,
    /// `None` until a shard of the cluster is repaired.
    #[n(15)]
    pub repairs: Option<RepairFacts>,
    /// The merge for which the shard is frozen. Its state then changes no more.
    #[n(16)]
    pub frozen: Option<Merge>,
    /// `None` unless a merge has started the shard.
    #[n(17)]
    pub heritage: Option<Predecessors>,
}

/// The backup that a shard was filled from.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct RestoredBackup {
    /// Names it.
    #[n(0)]
    pub backup: BackupId,
    /// Sales and voids in it. Their sites have them already, so the outbox has no rows for them.
    #[n(1)]
    pub outbox_rows: u64,
    /// While the shard is being filled: what operators do meanwhile, and have done before. It is added to the audit log
    /// at the end. `None`: the shard has all its rows.
    #[n(2)]
    pub actions: Option<Vec<AuditEntry>>,
}

/// One correction of a shard's clock by an operator.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ClockCorrection {
    /// The shard's clock before, Unix milliseconds.
    #[n(0)]
    pub before_ms: i64,
    /// The time it was set to, Unix milliseconds.
    #[n(1)]
    pub now_ms: i64,
    /// Who did it.
    #[n(2)]
    pub operator: String,
    /// Why.
    #[n(3)]
    pub reason: String,
}

impl Watermark {
    /// Up to which sequence number the rows for a site at this position have been applied.
    #[must_use]
    pub fn at(&self, position: RingPosition) -> u64 {
        let parts = self.ahead.iter().filter(|(it, _)| it.contains(position));
        parts.map(|(_, seq)| *seq).fold(self.seq, u64::max)
    }

    /// Raises it for the whole shard.
    pub(crate) fn raise(&mut self, seq: u64) {
        self.seq = self.seq.max(seq);
        self.ahead.retain(|(_, ahead)| *ahead > seq);
    }
}

impl ShardMeta {
    /// The `[first, end)` key ranges of the shard that has these facts, in key order.
    #[must_use]
    pub fn key_ranges(&self, shard: ShardId) -> Vec<(Vec<u8>, Vec<u8>)> {
        keys::ranges_with(shard, self.range, self.predecessors())
    }

    /// Whether this shard owns the position.
    #[must_use]
    pub fn owns(&self, position: RingPosition) -> bool {
        self.range.is_some_and(|range| range.contains(position))
    }

    /// Whether a sweep is under way.
    #[must_use]
    pub fn is_sweeping(&self) -> bool {
        let erasure = self.erasure.as_ref();
        erasure.is_some_and(|erasure| erasure.sweeping_after.is_some())
    }

    /// Whether the shard is being filled from a backup.
    #[must_use]
    pub fn is_being_restored(&self) -> bool {
        let restored = self.restored.as_ref();
        restored.is_some_and(|restored| restored.actions.is_some())
    }
}

impl Stored for Watermark {
    const NAME: &'static str = "watermark";
}

impl Stored for ShardMeta {
    const NAME: &'static str = "shard facts";

    fn check(&self) -> Result<(), DecodeError> {
        let sequence = [
            self.outbox_trimmed,
            self.outbox_trim_next,
            self.outbox_acknowledged,
            self.outbox_rows,
        ];
        let why =
            "delete an outbox row before it is acknowledged, or acknowledge it before it exists";
        check(sequence.is_sorted(), Self::NAME, why)
    }
}
