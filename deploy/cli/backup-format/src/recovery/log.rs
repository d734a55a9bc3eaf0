//! Reads the log that follows a base backup, and finds out how far it reaches.

use std::{collections::BTreeMap, pin::pin};

use futures_util::{StreamExt as _, stream};
use quorate_proto::{
    backup::ClusterSettings,
    command::CommandBody,
    ids::ShardId,
    log::{EntryId, LogWatermark},
    merge::Merge,
    ring::RingRange,
};

use super::head::Head;
use crate::{
    archive::{Archive, Backup},
    error::BackupError,
    limits,
    log::{LogStart, SegmentName, chain::Chain, spool::Spool, watermarks::complete_until_ms},
    verify::row_error,
};

/// The log after a base backup, up to an instant or to its end.
pub(super) struct ArchivedLog {
    spool: Spool,
    /// The last entry in the copy of each shard.
    pub(super) starts: BTreeMap<ShardId, EntryId>,
    /// The shards that merges have started, if the logs of both parts are complete. Each with the entry before its log, if it has one.
    pub(super) merged: BTreeMap<ShardId, Option<EntryId>>,
    /// For each of those merges, the ranges of the copies from which it comes, together.
    pub(super) spans: Vec<RingRange>,
    /// The last entry to replay, of the shards that have any.
    pub(super) last_indexes: BTreeMap<ShardId, u64>,
    /// Up to when each shard is complete, Unix milliseconds.
    pub(super) ends_ms: BTreeMap<ShardId, i64>,
    pub(super) complete_until_ms: i64,
    /// Entries with commands that are replayed.
    pub(super) entries: u64,
    /// `None`: those of the backup.
    pub(super) settings: Option<ClusterSettings>,
    /// The first segment that was not read.
    pub(super) next_segment: u64,
    /// Whether the segments have entries that continue no earlier ones, and are not replayed.
    pub(super) has_gap: bool,
}

impl ArchivedLog {
    /// Reads the segments from `start` on, and before `end_segment`.
    pub(super) async fn read(
        archive: &Archive,
        base: &Backup,
        (start, end_segment): (LogStart, u64),
        to_ms: Option<i64>,
    ) -> Result<Self, BackupError> {
        let mut log = Self {
            spool: Spool::new(limits::SPOOL_MEMORY_BYTES_MAX),
            starts: BTreeMap::new(),
            merged: BTreeMap::new(),
            spans: Vec::new(),
            last_indexes: BTreeMap::new(),
            ends_ms: BTreeMap::new(),
            complete_until_ms: 0,
            entries: 0,
            settings: None,
            next_segment: start.segment,
            has_gap: false,
        };
        let mut names = archive.segments(start).await?;
        names.retain(|name| name.number < end_segment);
        let fault = match log.spool_segments(archive, base, start, names, to_ms).await {
            Err(error @ BackupError::Store(_)) => return Err(error),
            spooled => spooled.err(),
        };
        let until_ms = log.survey(archive, base, to_ms.unwrap_or(i64::MAX)).await?;
        log.complete_until_ms = until_ms;
        let is_short = to_ms.map_or(fault.is_some(), |to_ms| until_ms < to_ms);
        if is_short {
            return Err(BackupError::LogEnds {
                backup: base.name.clone(),
                until_ms,
                fault: fault.map(Box::new),
            });
        }
        Ok(log)
    }

    /// The entries of a shard after `start`.
    pub(super) fn chain(
        &self,
        archive: &Archive,
        shard: ShardId,
        start: EntryId,
    ) -> Result<Chain, BackupError> {
        Ok(Chain::new(start, self.spool.runs(shard, &archive.key)?))
    }

    /// Stops at the first segment that cannot be used, and at the first that is complete beyond `to_ms`.
    async fn spool_segments(
        &mut self,
        archive: &Archive,
        base: &Backup,
        start: LogStart,
        names: Vec<SegmentName>,
        to_ms: Option<i64>,
    ) -> Result<(), BackupError> {
        let segments = stream::iter(names).map(|name| archive.segment(name));
        let mut segments = pin!(segments.buffered(limits::SEGMENTS_READ_AT_ONCE));
        let since_base = base.manifest.created_at_ms()..=to_ms.unwrap_or(i64::MAX);
        let (mut next, mut time_ms) = (start, i64::MIN);
        while let Some(segment) = segments.next().await {
            let segment = segment?;
            if segment.number > next.segment {
                return Err(BackupError::Missing { file: next.files() });
            }
            next.segment = segment.number + 1;
            self.next_segment = next.segment;
            self.has_gap = segment.last_gap >= Some(start.segment);
            time_ms = segment.newest_ms().unwrap_or(time_ms);
            let until_ms = segment.complete_until_ms();
            if segment.settings.is_some() && since_base.contains(&time_ms) {
                self.settings = segment.settings;
            }
            for run in segment.runs {
                self.spool.add(run, &archive.key)?;
            }
            if to_ms.is_some() && until_ms > to_ms {
                break;
            }
        }
        Ok(())
    }

    /// Decodes the entries of every shard and of those that splits and merges have started, and notes the last one that is not after `to_ms`.
    /// Returns up to when all are complete.
    async fn survey(
        &mut self,
        archive: &Archive,
        base: &Backup,
        to_ms: i64,
    ) -> Result<i64, BackupError> {
        let (mut marks, mut left) = (Vec::new(), Vec::new());
        for copy in &base.manifest.shards {
            marks.push(LogWatermark {
                range: copy.range,
                until_ms: copy.clock_ms,
            });
            self.ends_ms.insert(copy.shard, copy.clock_ms);
            let Head {
                applied, frozen, ..
            } = Head::read(archive, copy).await?;
            self.starts.extend(applied.map(|id| (copy.shard, id)));
            left.extend(applied.map(|start| Unread {
                frozen,
                ..Unread::new(copy.shard, start, copy.range)
            }));
        }
        // By the new shard: the span of the part that has ended first.
        let mut halves: BTreeMap<ShardId, RingRange> = BTreeMap::new();
        while let Some(Unread {
            shard,
            start,
            span,
            mut frozen,
        }) = left.pop()
        {
            let chain = self.chain(archive, shard, start)?;
            let mut replayed = 0;
            for (count, committed) in (1..).zip(chain.batches()) {
                let committed = committed.map_err(row_error(shard))?;
                // The last such entry, not the first later one: a wrong clock may have dated some entries ahead.
                if committed.batch.time_ms <= to_ms {
                    self.last_indexes.insert(shard, committed.index);
                    replayed = count;
                }
                // No log begins at a split that was refused, so its chain is empty.
                for command in committed.batch.commands {
                    match command.body {
                        CommandBody::Split(split) => {
                            let start = EntryId::after_split(committed.index);
                            left.push(Unread::new(split.new_shard, start, span));
                        }
                        CommandBody::Freeze(merge) => frozen = Some(merge),
                        _ => {}
                    }
                }
            }
            if let Some(Merge { new_shard, .. }) = frozen.filter(|_| chain.has_ended())
                && let Some(other) = halves.insert(new_shard, span)
            {
                left.extend(self.note_merge(archive, new_shard, span.hull(other))?);
            }
            self.entries += replayed;
            if let Some(last) = chain.watermarks.last() {
                self.ends_ms.insert(shard, last.until_ms.min(to_ms));
            }
            marks.extend(chain.watermarks);
        }
        let until_ms = complete_until_ms(&marks).expect("the copies cover the ring");
        Ok(until_ms.min(to_ms))
    }

    /// Notes a shard whose two parts have ended. Returns its log, if the archive has the beginning.
    fn note_merge(
        &mut self,
        archive: &Archive,
        shard: ShardId,
        span: RingRange,
    ) -> Result<Option<Unread>, BackupError> {
        let runs = self.spool.runs(shard, &archive.key)?;
        let start = runs
            .iter()
            .map(|run| run.after)
            .find(|id| id.is_after_split());
        self.merged.insert(shard, start);
        self.spans.push(span);
        Ok(start.map(|start| Unread::new(shard, start, span)))
    }
}

/// A log that has yet to be surveyed.
struct Unread {
    shard: ShardId,
    start: EntryId,
    /// The ranges of the copies from which the shard comes, together.
    span: RingRange,
    /// The merge for which it is frozen at `start`.
    frozen: Option<Merge>,
}

impl Unread {
    const fn new(shard: ShardId, start: EntryId, span: RingRange) -> Self {
        Self {
            shard,
            start,
            span,
            frozen: None,
        }
    }
}
