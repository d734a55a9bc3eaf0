//! Opens the context's terminal and its journal.

use quorate_client::Terminal;
use quorate_link::Env;
use quorate_terminal::{Journal, PointOfSale, SharedJournal, file};

use crate::{context::CliContext, exit::Failure};

/// The journal of the context's terminal. Logs what it had to skip.
pub(super) fn journal(context: &CliContext) -> Result<SharedJournal, Failure> {
    let path = context.file.journal()?;
    let file = file::DiskFile::open(&path).map_err(|error| match error {
        file::OpenError::InUse(_) => {
            Failure::usage(error.to_string()).next("use the program that has it open, or end it")
        }
        file::OpenError::Io { .. } => Failure::usage(error.to_string()),
    })?;
    let opened = Journal::open(Box::new(file));
    let (journal, found) =
        opened.map_err(|error| Failure::unexpected(format!("{}: {error}", path.display())))?;
    let path = path.display();
    if found.torn_bytes > 0 {
        let bytes = found.torn_bytes;
        tracing::warn!(%path, bytes, "an interrupted write was removed; it was never confirmed");
    }
    if found.damaged_bytes > 0 {
        let bytes = found.damaged_bytes;
        tracing::warn!(%path, bytes, "a part of the journal is damaged; all other slips are intact");
    }
    if found.unknown_records > 0 {
        let records = found.unknown_records;
        tracing::warn!(%path, records, "some records were written by a later version");
    }
    Ok(SharedJournal::new(journal))
}

/// The context's terminal with its journal.
pub(super) fn point_of_sale(context: &CliContext) -> Result<PointOfSale<Terminal>, Failure> {
    let terminal = context.terminal()?;
    let first_key = context.file.sealing_key()?;
    let journal = journal(context)?;
    Ok(PointOfSale::new(terminal, journal, first_key, env(context)))
}

/// With the clock of the cluster, if the cluster has a clock of its own.
pub(super) fn env(context: &CliContext) -> Env {
    match context.file.value.clock {
        Some(clock) => context.env.on_set_clock(clock.into()),
        None => context.env.clone(),
    }
}
