//! Reads lost shards from the archive, and sends their rows to the repaired ones. One shard is in memory at a time, with those that were merged with it.

use jiff::Timestamp;
use quorate_archive::{place, restore::report};
use quorate_backup_format::{
    Archive, Recovery, RecoveryTarget, Replayed, ReplayedShard, row_error,
};
use quorate_client::AdminClient;
use quorate_common::{context::CliContext, exit::Failure, ui::progress};
use quorate_core::{
    codec,
    distrust::Reapplied,
    keys,
    ledger::{RefillPlan, ShardMeta},
    limits::{RESTORED_BYTES, RESTORED_ROWS_MAX},
};
use quorate_proto::{
    admin::{LostShard, RefillShardRequest, lost_shard::Source},
    encoding,
    ids::{Epoch, RingPosition, ShardId},
    repair::Refill,
    ring::RingRange,
    time::{timestamp, unix_ms},
};

/// The newest state of this cluster in an archive.
pub(super) struct ArchivedShards {
    archive: Archive,
    recovery: Recovery,
}

impl ArchivedShards {
    /// `to`: only up to this instant.
    pub(super) async fn choose(
        archive: Archive,
        to: Option<Timestamp>,
        context: &CliContext,
    ) -> Result<Self, Failure> {
        let status = context.status().await?;
        let target = RecoveryTarget {
            cluster_id: Some(status.cluster_id),
            to_ms: to.map(Timestamp::as_millisecond),
            ..RecoveryTarget::default()
        };
        let recovery = archive
            .recovery(&target)
            .await
            .map_err(place::choice_failure)?;
        Ok(Self { archive, recovery })
    }

    /// Reads all that the archive has of a shard, and makes it the source unless a replica has as much. Returns the later
    /// revocations and blocks that such a replica may lack.
    pub(super) async fn offer(&self, lost: &mut LostShard) -> Result<Option<String>, Failure> {
        let mut offered = LostShard {
            source: Source::Archive.into(),
            source_node: 0,
            ..lost.clone()
        };
        let (replayed, archived) = self.read(&mut offered).await?;
        // The index alone may be one of a log that an earlier repair has replaced.
        let time = |it: &LostShard| it.last_entry_at.map(|at| (at.seconds, at.nanos));
        let is_newer = offered.last_entry > lost.last_entry && time(&offered) > time(lost);
        if lost.source() == Source::Replica && is_newer {
            offered.given_up.push(lost.source_node);
            offered.given_up.sort_unstable();
        }
        if lost.source() == Source::Archive || is_newer {
            *lost = offered;
            return Ok(None);
        }
        Ok(report::applied_again(&replayed.reapplied(archived.shard)))
    }

    /// Sends the rows of a shard that was repaired with this epoch, and opens it. Returns the later revocations and blocks that it has
    /// got.
    pub(super) async fn refill(
        &self,
        lost: &mut LostShard,
        epoch: Epoch,
        context: &CliContext,
    ) -> Result<Reapplied, Failure> {
        let (replayed, archived) = self.read(lost).await?;
        let plan = RefillPlan {
            archived: archived.shard,
            shard: ShardId(lost.shard),
            range: range_of(lost)?,
            epoch,
        };
        let operator = context.operator()?;
        let send = async |step: Refill| {
            let request = RefillShardRequest {
                shard: lost.shard,
                step: encoding::encode(&step).into(),
            };
            let time_limit = context.full_read_time_limit();
            operator
                .change(request, AdminClient::refill_shard, time_limit)
                .await
        };
        let bar = progress::ticker("rows sent", context.output);
        let (mut rows, mut bytes, mut facts) = (Vec::new(), 0, ShardMeta::default());
        for (key, value) in replayed.rows(archived.shard) {
            if key == keys::facts(archived.shard) {
                facts = codec::decode(value)
                    .map_err(|error| row_error(archived.shard)(error.into()))
                    .map_err(place::failure)?;
            }
            let Some(row) = plan.row(key, value) else {
                continue;
            };
            bytes += row.size();
            rows.push(row);
            bar.inc(1);
            if bytes >= RESTORED_BYTES || rows.len() >= RESTORED_ROWS_MAX {
                send(plan.step(std::mem::take(&mut rows))).await?;
                bytes = 0;
            }
        }
        send(plan.step(rows)).await?;
        send(plan.last_step(&facts)).await?;
        bar.finish_and_clear();
        Ok(replayed.reapplied(archived.shard))
    }

    /// Lines about what operators did after the ends of these shards, each after a line break.
    pub(super) fn later(&self, repaired: &[LostShard], reapplied: &Reapplied) -> String {
        let ends = repaired.iter().filter_map(|it| it.last_entry_at.as_ref());
        let first_end_ms = ends.filter_map(unix_ms).min().unwrap_or(i64::MAX);
        let lines = [
            report::applied_again(reapplied).map(|it| format!("Applied again: {it}.")),
            report::refused_blocks(reapplied),
            report::lost_actions(self.recovery.later(), first_end_ms),
        ];
        lines.iter().flatten().map(|it| format!("\n{it}")).collect()
    }

    /// Replays the archived shard that has the range of a lost one, and notes in `lost` where it ends.
    async fn read(&self, lost: &mut LostShard) -> Result<(Replayed, ReplayedShard), Failure> {
        let range = range_of(lost)?;
        let groups = self.recovery.groups();
        let needed = groups.filter(|group| group.iter().any(|copy| copy.range.overlaps(range)));
        let copies: Vec<_> = needed.flatten().cloned().collect();
        let replayed = self.recovery.replay_all(&self.archive, &copies).await;
        let mut replayed = replayed.map_err(place::failure)?;
        let merged = replayed.merge(range, ShardId(lost.shard));
        let whole = replayed.shards().iter().find(|it| it.range.includes(range));
        let archived = merged.map_err(place::failure)?.or(whole.copied());
        let archived = archived.ok_or_else(|| {
            Failure::usage(format!(
                "no shard in the archive has the range of shard {}",
                lost.shard
            ))
            .next("name the archive of this cluster; if it ends before a merge and a split of this range, restore it into a new cluster")
        })?;
        lost.last_entry = archived.log_index;
        lost.last_entry_at = Some(timestamp(archived.complete_until_ms));
        Ok((replayed, archived))
    }
}

fn range_of(lost: &LostShard) -> Result<RingRange, Failure> {
    let range = RingRange::new(
        RingPosition(lost.range_first),
        RingPosition(lost.range_last),
    );
    range.ok_or_else(|| {
        Failure::unexpected(format!(
            "the gateway names no range of shard {}",
            lost.shard
        ))
    })
}
