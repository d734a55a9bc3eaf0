//! Makes a base backup at the start, after a gap, and on the schedule, and prunes the archive after each.

use std::{collections::BTreeSet, convert::Infallible};

use indicatif::ProgressBar;
use quorate_backup::LogStart;
use quorate_shell::exit::Failure;

use super::{Archiver, Retry, limits, status::Base};
use crate::{copy, place};

pub(super) async fn make_all(archiver: &Archiver) -> Infallible {
    let env = &archiver.context.env;
    let mut retry = Retry::new("make a base backup", limits::BASE_RETRY_PAUSE_MAX);
    let mut next_inspection = env.monotonic();
    loop {
        env.sleep(limits::CHECK_INTERVAL).await;
        if env.monotonic() >= next_inspection {
            inspect(archiver).await;
            next_inspection = env.monotonic() + limits::INSPECTION_INTERVAL;
        }
        if let Some(start) = archiver.status.due_base(archiver.settings.base_every_ms) {
            match make(archiver, start).await {
                Ok(()) => retry.reset(),
                Err(failure) => retry.after(&failure, env).await,
            }
        }
    }
}

/// Treats segments that somebody has deleted as a gap.
async fn inspect(archiver: &Archiver) {
    let Some((start, end)) = archiver.status.needed_segments() else {
        return;
    };
    match archiver.archive.segments(start).await {
        Ok(names) => {
            let stored: BTreeSet<u64> = names.iter().map(|name| name.number).collect();
            if let Some(number) = (start.segment..end).find(|it| !stored.contains(it)) {
                tracing::error!(number, "a segment is missing from the archive");
                archiver.status.discard_base();
            }
        }
        Err(error) => tracing::warn!(%error, "cannot check that the log is still there"),
    }
}

async fn make(archiver: &Archiver, start: LogStart) -> Result<(), Failure> {
    let Archiver {
        archive, context, ..
    } = archiver;
    tracing::info!("making a base backup");
    let (backup, bytes_written) = copy::cluster(archive, context, &ProgressBar::hidden()).await?;
    archive
        .link_log(&backup.name, start)
        .await
        .map_err(place::failure)?;
    archiver.status.note_base(Base {
        first_segment: start.segment,
        created_at_ms: backup.manifest.created_at_ms(),
    });
    tracing::info!(
        backup = backup.name,
        bytes_written,
        "the base backup is complete"
    );
    copy::record(backup.name, context).await;
    if let Some(keep_ms) = archiver.settings.keep_ms {
        prune(archiver, keep_ms).await;
    }
    Ok(())
}

/// What a failure leaves is deleted after the next base backup.
async fn prune(archiver: &Archiver, keep_ms: i64) {
    match archiver.archive.prune(keep_ms, false).await {
        Ok(pruned) => tracing::info!(
            backups = pruned.backups.len(),
            segments = pruned.segments,
            data_files = pruned.data_files,
            store_keeps_versions = pruned.versions_remain,
            "deleted what has expired"
        ),
        Err(error) => {
            archiver.status.count_store_error();
            tracing::error!(%error, "cannot delete what has expired");
        }
    }
}
