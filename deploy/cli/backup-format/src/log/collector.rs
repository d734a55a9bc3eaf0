//! Gathers the runs for the next segment, and notices gaps.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::{
    backup::ClusterSettings,
    ids::{FoundingId, ShardId},
    log::{EntryId, LogRun},
};

use super::segment::{FORMAT, Segment};

/// The next segment of a cluster's log, while it grows.
#[derive(Debug)]
pub struct Collector {
    founding: FoundingId,
    number: u64,
    /// Never empty: the last run of a shard ends at its position.
    runs: BTreeMap<ShardId, Vec<LogRun>>,
    settings: Option<ClusterSettings>,
    last_gap: Option<u64>,
    bytes: usize,
    has_news: bool,
    /// Whether the news is more than that the shards are quiet.
    has_changes: bool,
}

impl Collector {
    /// Starts a log at this segment, without a position in any shard.
    #[must_use]
    pub const fn new(founding: FoundingId, number: u64) -> Self {
        Self {
            founding,
            number,
            runs: BTreeMap::new(),
            settings: None,
            last_gap: None,
            bytes: 0,
            has_news: false,
            has_changes: false,
        }
    }

    /// Continues the log where a segment ends.
    #[must_use]
    pub fn after(segment: &Segment) -> Self {
        let position = |run: &LogRun| (run.shard, vec![LogRun::empty(run.shard, run.last())]);
        Self {
            runs: segment.runs.iter().map(position).collect(),
            last_gap: segment.last_gap,
            ..Self::new(segment.founding, segment.number + 1)
        }
    }

    /// The number of the next segment.
    #[must_use]
    pub const fn number(&self) -> u64 {
        self.number
    }

    /// The last entry that was received of each shard.
    pub fn positions(&self) -> impl Iterator<Item = (ShardId, EntryId)> {
        let last_runs = self.runs.values().filter_map(|runs| runs.last());
        last_runs.map(|run| (run.shard, run.last()))
    }

    /// About how much memory the entries take, bytes.
    #[must_use]
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds a run. Returns false if entries are missing between it and the shard's run before.
    pub fn add(&mut self, mut run: LogRun) -> bool {
        self.bytes += run.size();
        self.has_news = true;
        self.has_changes |= !run.entries.is_empty();
        let runs = self.runs.entry(run.shard).or_default();
        let is_first = runs.is_empty();
        if let Some(last) = runs.last_mut().filter(|last| last.last() == run.after) {
            last.entries.append(&mut run.entries);
            last.watermark = run.watermark.or(last.watermark);
            return true;
        }
        self.has_changes = true;
        if !(is_first && run.after.is_after_split()) {
            self.last_gap = Some(self.number);
        }
        runs.push(run);
        is_first
    }

    /// Notes the settings that the cluster has now, and its shards with the last merged ones.
    pub fn set_cluster(&mut self, shards: &BTreeSet<ShardId>, settings: ClusterSettings) {
        self.settings = Some(settings);
        (self.has_news, self.has_changes) = (true, true);
        let gone = self.runs.extract_if(.., |shard, _| !shards.contains(shard));
        let gone: Vec<(ShardId, Vec<LogRun>)> = gone.collect();
        // A merged shard may be forgotten once its last entries are in a segment.
        let is_stored = |run: &LogRun| run.after == EntryId::END;
        if !gone.iter().flat_map(|(_, runs)| runs).all(is_stored) {
            self.last_gap = Some(self.number);
        }
    }

    /// Notes that the stored log can no longer be restored, so that only a later base counts.
    pub const fn note_gap(&mut self) {
        self.last_gap = Some(self.number);
        (self.has_news, self.has_changes) = (true, true);
    }

    /// Whether the next segment has more than watermarks.
    #[must_use]
    pub const fn has_changes(&self) -> bool {
        self.has_changes
    }

    /// Ends the segment and starts the next one; `None` if nothing was received since the last one.
    pub fn cut(&mut self) -> Option<Segment> {
        if !self.has_news {
            return None;
        }
        let segment = Segment {
            format: FORMAT,
            founding: self.founding,
            number: self.number,
            runs: std::mem::take(&mut self.runs)
                .into_values()
                .flatten()
                .collect(),
            settings: self.settings.take(),
            last_gap: self.last_gap,
        };
        *self = Self::after(&segment);
        Some(segment)
    }
}
