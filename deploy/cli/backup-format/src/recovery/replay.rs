//! Applies the archived log to copies of shards, with the code by which their replicas did.

use std::collections::BTreeMap;

use quorate_core::{CoreError, Overlay, distrust::Reapplied, keys, ledger};
use quorate_proto::{
    command::CommandBody, ids::ShardId, log::EntryId, outcome::Outcome, ring::RingRange,
};

use super::{Recovery, rows::Rows};
use crate::{
    archive::Archive, error::BackupError, log::chain::Committed, manifest::ShardCopy,
    verify::row_error,
};

/// The rows of some copied shards, or of those that splits and merges have made of them since.
pub struct Replayed {
    rows: Rows,
    shards: Vec<ReplayedShard>,
    reapplied: BTreeMap<ShardId, Reapplied>,
}

/// A shard at the end of a replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplayedShard {
    /// The shard.
    pub shard: ShardId,
    /// Its part of the ring.
    pub range: RingRange,
    /// The last entry in its rows. Its applied point is not brought up to date.
    pub log_index: u64,
    /// It has every write that was acknowledged before this instant, Unix milliseconds.
    pub complete_until_ms: i64,
}

impl Recovery {
    /// The copies of [`Recovery::base`], in the groups that can be replayed by themselves. Those whose shards were merged since are in one group.
    pub fn groups(&self) -> impl Iterator<Item = &[ShardCopy]> {
        let spans = self.log.as_ref().map_or(&[][..], |log| &log.spans);
        self.base.manifest.shards.chunk_by(move |one, next| {
            let has_both = |span: &RingRange| span.includes(one.range.hull(next.range));
            spans.iter().any(has_both)
        })
    }

    /// Reads one of the copies of [`Recovery::base`] into memory, replays its log, and applies later revocations and blocks. It ends where the
    /// shard is merged with that of another copy.
    ///
    /// # Errors
    /// A file is missing or damaged, or an entry cannot be applied.
    pub async fn replay(
        &self,
        archive: &Archive,
        copy: &ShardCopy,
    ) -> Result<Replayed, BackupError> {
        self.replay_all(archive, std::slice::from_ref(copy)).await
    }

    /// The same for several copies, which are whole [groups](Self::groups).
    ///
    /// # Errors
    /// See [`Self::replay`].
    pub async fn replay_all(
        &self,
        archive: &Archive,
        copies: &[ShardCopy],
    ) -> Result<Replayed, BackupError> {
        let (mut rows, mut left) = (Rows::default(), Vec::new());
        let log = self.log.as_ref();
        for copy in copies {
            for file in 0..copy.files() {
                rows.extend(archive.read_rows(copy, file).await?);
            }
            let start = log.and_then(|log| log.starts.get(&copy.shard).copied());
            left.push((copy.shard, start, copy.log_index));
        }
        rows.sort();
        let mut shards: Vec<ReplayedShard> = Vec::new();
        while let Some((shard, start, mut log_index)) = left.pop() {
            if let (Some(log), Some(start)) = (log, start)
                && let Some(&last) = log.last_indexes.get(&shard)
            {
                for committed in log.chain(archive, shard, start)?.batches() {
                    let committed = committed.map_err(row_error(shard))?;
                    if committed.index > last {
                        break;
                    }
                    log_index = committed.index;
                    let new = apply(&mut rows, shard, &committed).map_err(row_error(shard))?;
                    let start = Some(EntryId::after_split(log_index));
                    left.extend(new.into_iter().map(|shard| (shard, start, log_index)));
                }
            }
            let facts = ledger::facts(&rows, shard).map_err(row_error(shard))?;
            let end_ms = log.and_then(|log| log.ends_ms.get(&shard).copied());
            let copied = copies
                .iter()
                .find(|it| it.shard == shard)
                .map(|it| it.range);
            shards.extend(facts.range.or(copied).map(|range| ReplayedShard {
                shard,
                range,
                log_index,
                complete_until_ms: end_ms.unwrap_or(facts.clock_ms),
            }));
            let is_final = |part: &ShardId| {
                let other = ledger::facts(&rows, *part).ok().and_then(|it| it.frozen);
                other == facts.frozen && shards.iter().any(|it| it.shard == *part)
            };
            if let Some(merge) = facts
                .frozen
                .as_ref()
                .filter(|it| it.parts.iter().all(is_final))
                && let Some(&start) = log.and_then(|log| log.merged.get(&merge.new_shard))
            {
                let new = merge_shards(&mut rows, &mut shards, &merge.parts, merge.new_shard)?;
                left.push((new.shard, start, start.map_or(new.log_index, |it| it.index)));
            }
        }
        shards.sort_by_key(|shard| shard.range);
        let mut reapplied = BTreeMap::new();
        for shard in shards.iter().map(|it| it.shard) {
            let done = reapplied.entry(shard).or_default();
            let writes = self.later.distrust.apply(&rows, shard, done);
            rows.write(writes.map_err(row_error(shard))?);
        }
        Ok(Replayed {
            rows,
            shards,
            reapplied,
        })
    }
}

impl Replayed {
    /// By range.
    #[must_use]
    pub fn shards(&self) -> &[ReplayedShard] {
        &self.shards
    }

    /// Merges the shards that make up this range into one, for an archive that ends before their merge. `None` if no shards do.
    ///
    /// # Errors
    /// Their rows are damaged.
    pub fn merge(
        &mut self,
        range: RingRange,
        new_shard: ShardId,
    ) -> Result<Option<ReplayedShard>, BackupError> {
        let parts = self.shards.iter().filter(|it| it.range.overlaps(range));
        let is_whole = RingRange::joined(parts.clone().map(|it| it.range)) == Some(range);
        let parts: Vec<ShardId> = parts.map(|it| it.shard).collect();
        if !is_whole || parts.iter().any(|part| *part >= new_shard) {
            return Ok(None);
        }
        let new = merge_shards(&mut self.rows, &mut self.shards, &parts, new_shard)?;
        let mut reapplied = Reapplied::default();
        for part in parts {
            reapplied.add(&self.reapplied(part));
        }
        self.reapplied.insert(new_shard, reapplied);
        self.shards.push(new);
        self.shards.sort_by_key(|shard| shard.range);
        Ok(Some(new))
    }

    /// The later revocations and blocks that one of [`Replayed::shards`] has got.
    #[must_use]
    pub fn reapplied(&self, shard: ShardId) -> Reapplied {
        self.reapplied.get(&shard).cloned().unwrap_or_default()
    }

    /// The keys and values of one of [`Replayed::shards`], in key order.
    pub fn rows(&self, shard: ShardId) -> impl Iterator<Item = (&[u8], &[u8])> {
        let found = self.shards.iter().find(|it| it.shard == shard);
        // The replay has read these facts.
        let facts = ledger::facts(&self.rows, shard).unwrap_or_default();
        let ranges = keys::ranges_with(shard, found.map(|it| it.range), facts.predecessors());
        let ranges = ranges.into_iter();
        ranges.flat_map(|(first, end)| self.rows.range(&first, &end))
    }
}

/// Takes the parts out of `shards`, and returns the new one.
fn merge_shards(
    rows: &mut Rows,
    shards: &mut Vec<ReplayedShard>,
    parts: &[ShardId],
    new_shard: ShardId,
) -> Result<ReplayedShard, BackupError> {
    let mut overlay = Overlay::new(&*rows);
    ledger::merge(&mut overlay, parts, new_shard, None).map_err(row_error(new_shard))?;
    rows.write(overlay.into_writes());
    let parts = shards.extract_if(.., |it| parts.contains(&it.shard));
    let merged = parts.reduce(|one, other| ReplayedShard {
        shard: new_shard,
        range: one.range.hull(other.range),
        log_index: one.log_index.max(other.log_index),
        complete_until_ms: one.complete_until_ms.min(other.complete_until_ms),
    });
    Ok(ReplayedShard {
        shard: new_shard,
        ..merged.expect("a merge has parts")
    })
}

/// Returns the shards that the entry has split off.
fn apply(rows: &mut Rows, shard: ShardId, entry: &Committed) -> Result<Vec<ShardId>, CoreError> {
    let mut overlay = Overlay::new(&*rows);
    let outcomes =
        ledger::apply_batch_unanswered(&mut overlay, shard, entry.version, &entry.batch)?;
    rows.write(overlay.into_writes());
    let decided = entry.batch.commands.iter().zip(outcomes);
    let new_shards = decided.filter_map(|(command, outcome)| match (&command.body, outcome) {
        (CommandBody::Split(split), Outcome::Done) => Some(split.new_shard),
        _ => None,
    });
    Ok(new_shards.collect())
}
