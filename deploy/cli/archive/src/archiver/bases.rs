//! Makes a base backup at the start, after a gap, and on the schedule, and prunes the archive after each.

use indicatif::ProgressBar;
use quorate_backup_format::{BackupError, LogStart};
use quorate_common::exit::Failure;

use super::{
    Archiver, Cluster, Retry, limits,
    status::{Topic, finding},
    tenants,
};
use crate::{copy, place};

pub(super) async fn make_all(archiver: &Archiver, cluster: &Cluster) -> ! {
    let (env, status) = (&archiver.context.env, &archiver.status);
    let mut retry = Retry::new("make a base backup", limits::BASE_RETRY_PAUSE_MAX);
    let mut prune_again_at = env.monotonic();
    loop {
        env.sleep(limits::CHECK_INTERVAL).await;
        if status.has_pruning_fault() && env.monotonic() >= prune_again_at {
            prune(archiver, cluster).await;
            prune_again_at = env.monotonic() + limits::PRUNE_RETRY_PAUSE;
        }
        let Some(start) = status.due_base(archiver.settings.base_every_ms) else {
            continue;
        };
        match make(archiver, cluster, start).await {
            Ok(()) => retry.reset(),
            Err(failure) => {
                let note = format!("cannot make a base backup: {}", failure.what);
                status.set_note(Topic::Base, Some(note));
                retry.after(&failure, env).await;
            }
        }
    }
}

async fn make(archiver: &Archiver, cluster: &Cluster, start: LogStart) -> Result<(), Failure> {
    let Archiver {
        archive,
        context,
        status,
        ..
    } = archiver;
    tracing::info!("making a base backup");
    let (backup, bytes_written) = copy::cluster(archive, context, &ProgressBar::hidden()).await?;
    archive
        .link_log(&backup.name, start)
        .await
        .map_err(place::failure)?;
    status.note_base(archive.base(&backup, start));
    tracing::info!(
        backup = backup.name,
        bytes_written,
        "the base backup is complete"
    );
    copy::record(backup.name, context).await;
    prune(archiver, cluster).await;
    if let Ok(all) = archive.tenants().await {
        tenants::note_others(archiver, cluster, &all);
    }
    Ok(())
}

/// Deletes what has expired, if the archive has a period.
async fn prune(archiver: &Archiver, cluster: &Cluster) {
    let Some(keep_ms) = archiver.settings.keep_ms else {
        return;
    };
    let (archive, status) = (&archiver.archive, &archiver.status);
    let pruned = archive.prune_own(&cluster.id, cluster.founding, keep_ms);
    match pruned.await {
        Ok(pruned) => {
            status.set_pruning_fault(None);
            tracing::info!(
                backups = pruned.backups.len(),
                segments = pruned.segments,
                data_files = pruned.data_files,
                store_keeps_versions = pruned.versions_remain,
                "deleted what has expired"
            );
        }
        Err(error) => {
            status.count_store_error(&error);
            let remedy = match error {
                BackupError::Store(_) => "",
                _ => ": bring that file back, or move it out of the archive",
            };
            let fault = format!("nothing is pruned, because {}{remedy}", finding(&error));
            status.set_pruning_fault(Some(fault));
            tracing::error!(%error, "cannot delete what has expired");
        }
    }
    status.note_prune();
}
