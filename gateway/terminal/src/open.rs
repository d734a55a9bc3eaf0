//! Opens a point of sale from a context file, and a journal from its path.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_client::{Context, ContextError, Terminal};

use crate::{
    file::{DiskFile, OpenError},
    journal::{Journal, JournalError, SharedJournal},
    point_of_sale::PointOfSale,
};

/// Why a point of sale or its journal cannot be opened.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SetupError {
    /// The context cannot be used.
    #[error(transparent)]
    Context(#[from] ContextError),
    /// The journal's file cannot be opened.
    #[error(transparent)]
    File(#[from] OpenError),
    /// It cannot be read.
    #[error("{}: {source}", path.display())]
    Journal {
        /// Of the journal.
        path: PathBuf,
        /// The error.
        source: JournalError,
    },
}

impl PointOfSale<Terminal> {
    /// The terminal of a context file, with its journal and its sealing key. It needs no gateway. Must be called inside the
    /// runtime that will drive its calls.
    ///
    /// # Errors
    /// See [`SetupError`].
    pub fn from_context(path: impl AsRef<Path>) -> Result<Self, SetupError> {
        let context = Context::read(path)?;
        let terminal = context.open_terminal()?;
        let first_key = context.sealing_key()?;
        let journal = SharedJournal::open(context.journal()?)?;
        let env = context.on_cluster_clock(terminal.env());
        Ok(Self::new(terminal, journal, first_key, env))
    }
}

impl SharedJournal {
    /// Opens the journal in this file, or creates an empty one. Logs what it had to skip.
    ///
    /// # Errors
    /// See [`SetupError`].
    pub fn open(path: impl AsRef<Path>) -> Result<Self, SetupError> {
        Self::open_within(path, Duration::ZERO, drop)
    }

    /// The same, but blocks for up to `time_limit` while another program has it open. `sleep` must block the thread for the given
    /// time. It also serves to take the file back after [`SharedJournal::released_while_waiting`].
    ///
    /// # Errors
    /// See [`SetupError`].
    pub fn open_within(
        path: impl AsRef<Path>,
        time_limit: Duration,
        sleep: fn(Duration),
    ) -> Result<Self, SetupError> {
        let path = path.as_ref();
        let opened = Journal::open(Box::new(DiskFile::open_within(path, time_limit, sleep)?));
        let (journal, found) = opened.map_err(|source| SetupError::Journal {
            path: path.to_owned(),
            source,
        })?;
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
        Ok(Self::new(journal))
    }
}
