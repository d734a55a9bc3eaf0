//! Makes a base backup at the start, after a gap, and on the schedule.

use std::convert::Infallible;

use indicatif::ProgressBar;
use quorate_backup::LogStart;

use super::{Archiver, Retry, limits, status::Base};
use crate::{archive::copy, exit::Failure};

pub(super) async fn make_all(archiver: &Archiver) -> Infallible {
    let env = &archiver.context.env;
    let mut retry = Retry::new("make a base backup", limits::BASE_RETRY_PAUSE_MAX);
    loop {
        env.sleep(limits::CHECK_INTERVAL).await;
        if let Some(start) = archiver.status.due_base(archiver.file.base_every_ms()) {
            match make(archiver, start).await {
                Ok(()) => retry.reset(),
                Err(failure) => retry.after(&failure, env).await,
            }
        }
    }
}

async fn make(archiver: &Archiver, start: LogStart) -> Result<(), Failure> {
    let Archiver {
        archive, context, ..
    } = archiver;
    tracing::info!("making a base backup");
    let (backup, bytes_written) = copy::cluster(archive, context, &ProgressBar::hidden()).await?;
    archive.link_log(&backup.name, start).await?;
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
    Ok(())
}
