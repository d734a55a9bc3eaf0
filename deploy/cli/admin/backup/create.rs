//! Copies every shard of a running cluster. A shard whose copy is interrupted is copied again.

use std::{collections::BTreeSet, time::Duration};

use indicatif::ProgressBar;
use quorate_backup::{Archive, Manifest, ShardCopy};
use quorate_client::{AdminClient, Operator};
use quorate_proto::{
    admin::{CopyShardsRequest, CopyShardsResponse, GetStatusRequest},
    backup::{ClusterSettings, StoredRow},
    encoding,
    ids::ShardId,
};

use super::print_new;
use crate::{
    archive::ArchiveArgs,
    context::CliContext,
    exit::{Exit, Failure},
    progress,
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
    let shards = status.shards.iter().map(|shard| shard.shard);
    let mut copying = Copying {
        archive: &archive,
        operator: context.operator()?,
        left: shards.filter(|shard| *shard != 0).collect(),
        copies: Vec::new(),
        bytes_written: 0,
        bar: progress::ticker("rows", context.output),
    };
    let mut failed = 0;
    let last = loop {
        let left = copying.left.len();
        let failure = match copying.copy_left().await {
            Ok(last) => break last,
            Err(failure) => failure,
        };
        failed = if copying.left.len() < left {
            1
        } else {
            failed + 1
        };
        if failure.exit != Exit::Unavailable || failed >= FAILED_ATTEMPTS_MAX {
            return Err(failure);
        }
        tracing::warn!(%failure, left = copying.left.len(), "copying the other shards again");
        context.env.sleep(PAUSE).await;
    };
    copying.bar.finish_and_clear();
    let settings: ClusterSettings = encoding::decode("settings", &last.settings)
        .map_err(|error| Failure::unexpected(format!("cannot read the backup: {error}")))?;
    let manifest = Manifest {
        cluster_id: status.cluster_id,
        created_at_ms: context.env.unix_ms(),
        settings,
        shards: copying.copies,
    };
    let backup = archive.complete(manifest).await?;
    print_new(&backup, copying.bytes_written, context.output)?;
    Ok(Exit::Ok)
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
