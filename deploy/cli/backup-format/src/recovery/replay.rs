//! Applies the archived log to the copy of one shard, with the code by which its replicas did.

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

/// The rows of a copied shard, and of the shards that were split off from it since.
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
    /// Reads one of the copies of [`Recovery::base`] into memory, replays its log, and applies later revocations and blocks.
    ///
    /// # Errors
    /// A file is missing or damaged, or an entry cannot be applied.
    pub async fn replay(
        &self,
        archive: &Archive,
        copy: &ShardCopy,
    ) -> Result<Replayed, BackupError> {
        let mut rows = Rows::default();
        for file in 0..copy.files() {
            rows.extend(archive.read_rows(copy, file).await?);
        }
        let log = self.log.as_ref();
        let start = log.and_then(|log| log.starts.get(&copy.shard).copied());
        let (mut shards, mut left) = (Vec::new(), vec![(copy.shard, start)]);
        while let Some((shard, start)) = left.pop() {
            let mut log_index = start.map_or(copy.log_index, |start| start.index);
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
                    left.extend(new.into_iter().map(|shard| (shard, start)));
                }
            }
            let facts = ledger::facts(&rows, shard).map_err(row_error(shard))?;
            let end_ms = log.and_then(|log| log.ends_ms.get(&shard).copied());
            shards.push(ReplayedShard {
                shard,
                range: facts.range.unwrap_or(copy.range),
                log_index,
                complete_until_ms: end_ms.unwrap_or(facts.clock_ms),
            });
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

    /// The later revocations and blocks that one of [`Replayed::shards`] has got.
    #[must_use]
    pub fn reapplied(&self, shard: ShardId) -> Reapplied {
        self.reapplied.get(&shard).cloned().unwrap_or_default()
    }

    /// The keys and values of one of [`Replayed::shards`], in key order.
    pub fn rows(&self, shard: ShardId) -> impl Iterator<Item = (&[u8], &[u8])> {
        let found = self.shards.iter().find(|it| it.shard == shard);
        let ranges = keys::ranges(shard, found.map(|it| it.range)).into_iter();
        ranges.flat_map(|(first, end)| self.rows.range(&first, &end))
    }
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
