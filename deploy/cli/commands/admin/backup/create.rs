//! Copies every shard of a running cluster. A shard whose copy is interrupted is copied again, and one that is split off
//! meanwhile is added.

use std::{collections::BTreeSet, time::Duration};

use indicatif::ProgressBar;
use quorate_backup::{Archive, Manifest, ShardCopy};
use quorate_client::{AdminClient, Operator};
use quorate_proto::{
    admin::{
        CopyShardsRequest, CopyShardsResponse, GetStatusRequest, GetStatusResponse,
        RecordBackupRequest,
    },
    backup::{ClusterSettings, StoredRow},
    encoding,
    ids::ShardId,
    ring::RingRange,
};

use super::print_new;
use crate::{
    archive::ArchiveArgs,
    commands::admin::majority,
    context::CliContext,
    exit::{Exit, Failure},
    ui::progress,
};

/// For all shards together. A gateway notices earlier when a node stops sending.
const TIME_MAX: Duration = Duration::from_secs(24 * 3600);

/// Attempts in a row in which no shard was completed.
const FAILED_ATTEMPTS_MAX: u32 = 5;
const PAUSE: Duration = Duration::from_secs(2);

pub(super) async fn run(args: &ArchiveArgs, context: &CliContext) -> Result<Exit, Failure> {
    let archive = args.open(&context.env)?;
    archive.check().await?;
    let method = AdminClient::get_status;
    let status = context.admin(GetStatusRequest {}, method).await?;
    let mut copying = Copying {
        archive: &archive,
        operator: context.operator()?,
        left: not_copied(&status, &[]),
        copies: Vec::new(),
        bytes_written: 0,
        bar: progress::ticker("rows", context.output),
    };
    let bar = copying.bar.clone();
    let report = || async {
        let advice = majority::current_advice(context).await;
        let why = advice.as_deref().unwrap_or("still trying");
        bar.suspend(|| tracing::warn!("the backup makes no progress; {why}"));
    };
    let stalls = progress::watch_stalls(
        || bar.position(),
        progress::STALL_TIME,
        report,
        &context.env,
    );
    let last = tokio::select! {
        biased;
        last = copying.copy_all(context) => last?,
        never = stalls => match never {},
    };
    copying.bar.finish_and_clear();
    let settings: ClusterSettings = encoding::decode("settings", &last.settings)
        .map_err(|error| Failure::unexpected(format!("cannot read the backup: {error}")))?;
    let manifest = Manifest {
        cluster_id: status.cluster_id,
        settings,
        shards: copying.copies,
    };
    let backup = archive.complete(manifest).await?;
    print_new(&backup, copying.bytes_written, context.output)?;
    record(backup.name, context).await;
    Ok(Exit::Ok)
}

/// Lets the cluster's metrics show the backup. It is complete whether or not this succeeds.
async fn record(backup: String, context: &CliContext) {
    let request = RecordBackupRequest { backup };
    if let Err(failure) = context.change(request, AdminClient::record_backup).await {
        tracing::warn!(%failure, "the backup is complete, but the cluster's metrics may not show it");
    }
}

/// The data shards whose rows are in none of the copies.
fn not_copied(status: &GetStatusResponse, copies: &[ShardCopy]) -> BTreeSet<u32> {
    let is_missing = |range| copies.iter().all(|copy| !copy.range.overlaps(range));
    let missing = status
        .shards
        .iter()
        .filter(|shard| shard.range().is_some_and(is_missing));
    missing.map(|shard| shard.shard).collect()
}

struct Copying<'a> {
    archive: &'a Archive,
    operator: Operator,
    left: BTreeSet<u32>,
    copies: Vec<ShardCopy>,
    bytes_written: u64,
    bar: ProgressBar,
}

impl Copying<'_> {
    /// Copies every shard, in several attempts if necessary. Returns the last message.
    async fn copy_all(&mut self, context: &CliContext) -> Result<CopyShardsResponse, Failure> {
        let mut failed = 0;
        loop {
            let copied = self.copies.len();
            let failure = match self.copy_left().await {
                Ok(last) if self.is_whole() => return Ok(last),
                Ok(_) => {
                    let status = context
                        .admin(GetStatusRequest {}, AdminClient::get_status)
                        .await?;
                    self.left = not_copied(&status, &self.copies);
                    Failure::new(Exit::Unavailable, "a shard was split during the backup")
                }
                Err(failure) => failure,
            };
            failed = if self.copies.len() > copied {
                1
            } else {
                failed + 1
            };
            if failure.exit != Exit::Unavailable || failed >= FAILED_ATTEMPTS_MAX {
                return Err(failure);
            }
            tracing::warn!(%failure, left = self.left.len(), "copying the other shards again");
            context.env.sleep(PAUSE).await;
        }
    }

    fn is_whole(&self) -> bool {
        self.copies
            .iter()
            .map(|copy| copy.range.width())
            .sum::<u128>()
            == RingRange::FULL.width()
    }

    /// Copies the shards that are left. Returns the last message.
    async fn copy_left(&mut self) -> Result<CopyShardsResponse, Failure> {
        let request = CopyShardsRequest {
            shards: self.left.iter().copied().collect(),
        };
        let pages = self
            .operator
            .pages(request, AdminClient::copy_shards, TIME_MAX);
        let mut pages = pages.await?;
        let mut writer = None;
        while let Some(page) = pages.next().await? {
            if !page.settings.is_empty() {
                return Ok(page);
            }
            let start = || self.archive.copy_shard(ShardId(page.shard));
            let shard = writer.get_or_insert_with(start);
            self.bar.inc(page.rows.len() as u64);
            for row in page.rows {
                let (key, value) = (row.key.to_vec(), row.value.to_vec());
                shard.add(StoredRow { key, value }).await?;
            }
            if let Some(rows_total) = page.rows_total
                && let Some(whole) = writer.take()
            {
                let (copy, bytes) = whole.finish(rows_total).await?;
                self.copies.push(copy);
                self.bytes_written += bytes;
                self.left.remove(&page.shard);
            }
        }
        Err(Failure::new(
            Exit::Unavailable,
            "the gateway has stopped sending",
        ))
    }
}
