//! Copies every shard of a running cluster, several at a time. A shard whose copy is interrupted is copied again, and one that is
//! split off meanwhile is added. After a merge, all are copied again: the new shard has the counts of shards that may be copied already.

use std::{cell::RefCell, time::Duration};

use futures_util::future::join_all;
use indicatif::ProgressBar;
use quorate_backup_format::{Archive, Backup, Manifest, ShardCopy};
use quorate_client::{AdminClient, Operator};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
};
use quorate_proto::{
    admin::{CopyShardsRequest, GetStatusRequest, GetStatusResponse, RecordBackupRequest},
    backup::{ClusterSettings, StoredRow},
    encoding,
    ids::ShardId,
    ring::RingRange,
};

use crate::place;

/// For the shards of one call together. A gateway notices earlier when a node stops sending.
const TIME_MAX: Duration = Duration::from_secs(24 * 3600);

/// Attempts in a row in which no shard was completed.
const FAILED_ATTEMPTS_MAX: u32 = 5;
const PAUSE: Duration = Duration::from_secs(2);

/// Shards that are copied at the same time, if the cluster has as many nodes. A gateway takes eight calls of one operator.
const CALLS_MAX: usize = 6;

/// Makes a backup, and counts its rows on `bar`. Also returns the bytes written.
pub async fn cluster(
    archive: &Archive,
    context: &CliContext,
    bar: &ProgressBar,
) -> Result<(Backup, u64), Failure> {
    let copying = Copying {
        archive,
        operator: context.operator()?,
        copies: RefCell::default(),
        bar,
    };
    let (cluster_id, settings) = copying.copy_all(context).await?;
    let (shards, written): (_, Vec<u64>) = copying.copies.into_inner().into_iter().unzip();
    let manifest = Manifest {
        cluster_id,
        settings,
        shards,
    };
    Ok((
        archive.complete(manifest).await.map_err(place::failure)?,
        written.iter().sum(),
    ))
}

/// Lets the cluster's metrics show the backup. It is complete whether or not this succeeds.
pub async fn record(backup: String, context: &CliContext) {
    let request = RecordBackupRequest { backup };
    if let Err(failure) = context.change(request, AdminClient::record_backup).await {
        tracing::warn!(%failure, "the backup is complete, but the cluster's metrics may not show it");
    }
}

struct Copying<'a> {
    archive: &'a Archive,
    operator: Operator,
    /// Each with the bytes that were written for it.
    copies: RefCell<Vec<(ShardCopy, u64)>>,
    bar: &'a ProgressBar,
}

impl Copying<'_> {
    /// Copies every shard, in several attempts if necessary. Returns the cluster's id, and its settings at the end.
    async fn copy_all(&self, context: &CliContext) -> Result<(String, ClusterSettings), Failure> {
        let (mut failed, mut known) = (0, Vec::new());
        loop {
            let status = context
                .admin(GetStatusRequest {}, AdminClient::get_status)
                .await?;
            let shards: Vec<u32> = status.shards.iter().map(|it| it.shard).collect();
            let has_merged = !known.iter().all(|shard| shards.contains(shard));
            // A shard that overlaps a copy only in part comes from a merge of shards that no status has listed.
            if has_merged || (self.left(&status).is_empty() && !self.is_whole()) {
                self.copies.borrow_mut().clear();
            }
            known = shards;
            let copied = self.copies.borrow().len();
            let failure = match self.copy_left(&status).await {
                Ok(settings) if self.is_whole() => return Ok((status.cluster_id, settings)),
                Ok(_) => Failure::new(
                    Exit::Unavailable,
                    "a shard was split or merged during the backup",
                ),
                Err(failure) => failure,
            };
            let has_progressed = self.copies.borrow().len() > copied;
            failed = if has_progressed { 1 } else { failed + 1 };
            if failure.exit != Exit::Unavailable || failed >= FAILED_ATTEMPTS_MAX {
                return Err(failure);
            }
            tracing::warn!(%failure, "copying the other shards again");
            context.env.sleep(PAUSE).await;
        }
    }

    fn is_whole(&self) -> bool {
        let copies = self.copies.borrow();
        let width: u128 = copies.iter().map(|(copy, _)| copy.range.width()).sum();
        width == RingRange::FULL.width()
    }

    /// The data shards whose rows are in none of the copies.
    fn left(&self, status: &GetStatusResponse) -> Vec<u32> {
        let copies = self.copies.borrow();
        let is_missing = |range| copies.iter().all(|(copy, _)| !copy.range.overlaps(range));
        let shards = status.shards.iter();
        let missing = shards.filter(|shard| shard.range().is_some_and(is_missing));
        missing.map(|shard| shard.shard).collect()
    }

    /// Copies the shards that are left. Returns the settings that were read last.
    async fn copy_left(&self, status: &GetStatusResponse) -> Result<ClusterSettings, Failure> {
        let left = self.left(status);
        // Each node can copy at the same time. A gateway of 1.2.0 would also answer one call for all shards with a reduced copy.
        let calls = left.len().min(status.nodes.len()).clamp(1, CALLS_MAX);
        let settings = RefCell::default();
        let copied = (0..calls).map(async |call| {
            let shards = left.iter().copied().skip(call).step_by(calls).collect();
            settings.replace(self.copy(shards).await?);
            Ok(())
        });
        let results: Vec<Result<(), Failure>> = join_all(copied).await;
        let failures = results.into_iter().filter_map(Result::err);
        match failures.min_by_key(|failure| failure.exit == Exit::Unavailable) {
            Some(failure) => Err(failure),
            None => Ok(settings.into_inner()),
        }
    }

    /// Copies shards one after the other. Returns the settings after the last one.
    async fn copy(&self, shards: Vec<u32>) -> Result<ClusterSettings, Failure> {
        let request = CopyShardsRequest { shards };
        let pages = self
            .operator
            .pages(request, AdminClient::copy_shards, TIME_MAX);
        let mut pages = pages.await?;
        let mut writer = None;
        while let Some(page) = pages.next().await? {
            if !page.settings.is_empty() {
                return encoding::decode("settings", &page.settings).map_err(|error| {
                    Failure::unexpected(format!("cannot read the backup: {error}"))
                });
            }
            let start = || self.archive.copy_shard(ShardId(page.shard));
            let shard = writer.get_or_insert_with(start);
            self.bar.inc(page.rows.len() as u64);
            for row in page.rows {
                let (key, value) = (row.key.to_vec(), row.value.to_vec());
                shard
                    .add(StoredRow { key, value })
                    .await
                    .map_err(place::failure)?;
            }
            if let Some(rows_total) = page.rows_total
                && let Some(whole) = writer.take()
            {
                let copy = whole.finish(rows_total).await.map_err(place::failure)?;
                self.copies.borrow_mut().push(copy);
            }
        }
        Err(Failure::new(
            Exit::Unavailable,
            "the gateway has stopped sending",
        ))
    }
}
