//! Reads the file of a register on a thread of its own, at most one batch ahead of the import.

use std::{
    fs,
    ops::ControlFlow,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};

use data_encoding::HEXLOWER;
use jiff::{Timestamp, civil::Date};
use quorate_common::exit::Failure;
use quorate_link::Env;
use quorate_proto::{admin::FileRow, limits::REGISTER_ROWS_PER_REQUEST_MAX, program::Program};
use quorate_tables::{
    Findings, Source, TableError,
    register::{RegisterContext, Repeats},
};
use sha2::{Digest as _, Sha256};
use tokio::sync::{mpsc, oneshot};

/// What is to be read. It can be read several times.
#[derive(Clone)]
pub struct RegisterFile {
    /// For messages.
    pub path: PathBuf,
    /// The table. A pipe must be [buffered](Source::buffered).
    pub source: Source<'static>,
    /// Whose register it is.
    pub program: Program,
    /// That of its IDs.
    pub scheme: String,
    /// Earlier lines are checked, but not passed on.
    pub from_line: u64,
    /// Set by the first reading, so that all readings give a holder the same row, also across midnight.
    pub repeats: Arc<OnceLock<Repeats>>,
}

/// A file that is being read. Dropping `batches` ends that.
pub(crate) struct Reading {
    /// None is empty.
    pub(crate) batches: mpsc::Receiver<Vec<FileRow>>,
    /// Ready after the last batch.
    pub(crate) findings: oneshot::Receiver<Result<Findings, Failure>>,
}

impl RegisterFile {
    /// The SHA-256 hash of its bytes, in hexadecimal digits.
    ///
    /// # Errors
    /// It cannot be read.
    pub fn sha256(&self) -> Result<String, Failure> {
        let mut hash = Sha256::new();
        let read = self.source.for_each_chunk(|chunk| hash.update(chunk));
        read.map_err(|error| unreadable(&self.path, &error))?;
        Ok(HEXLOWER.encode(&hash.finalize()))
    }

    /// Starts the thread. `note` sees each batch there.
    pub(crate) fn read(
        &self,
        env: &Env,
        dated: Date,
        note: impl Fn(&[FileRow]) + Send + 'static,
    ) -> Result<Reading, Failure> {
        let (batch_sender, batches) = mpsc::channel(1);
        let (findings_sender, findings) = oneshot::channel();
        let (file, now_ms) = (self.clone(), env.unix_ms());
        let read = async move {
            let send = |batch: Vec<FileRow>| {
                if batch.is_empty() {
                    return ControlFlow::Continue(());
                }
                note(&batch);
                if batch_sender.blocking_send(batch).is_ok() {
                    ControlFlow::Continue(())
                } else {
                    ControlFlow::Break(())
                }
            };
            let mut batch = Vec::new();
            let read = file.read_holders(now_ms, dated, |row| {
                if row.line >= file.from_line {
                    batch.push(row);
                }
                if batch.len() < REGISTER_ROWS_PER_REQUEST_MAX {
                    return ControlFlow::Continue(());
                }
                send(std::mem::take(&mut batch))
            });
            let _last = send(batch);
            // Nobody waits after an error of the import.
            let _aborted = findings_sender.send(read);
        };
        env.spawn_blocking("register", read)
            .map_err(|error| Failure::unexpected(format!("cannot start a thread: {error}")))?;
        Ok(Reading { batches, findings })
    }

    /// Reads the file on this thread. `dated` is the day whose state it has.
    pub(crate) fn read_holders(
        &self,
        now_ms: i64,
        dated: Date,
        take: impl FnMut(FileRow) -> ControlFlow<()>,
    ) -> Result<Findings, Failure> {
        let context = &RegisterContext {
            program: &self.program,
            scheme: &self.scheme,
            now_ms,
        };
        let failed = |error| unreadable(&self.path, &error);
        let repeats = match self.repeats.get() {
            Some(known) => known,
            None => {
                let found = Repeats::find(&self.source, context, dated).map_err(failed)?;
                self.repeats.get_or_init(|| found)
            }
        };
        repeats
            .read(self.source.clone(), context, take)
            .map_err(failed)
    }
}

/// The failure for a table that cannot be read.
#[must_use]
pub fn unreadable(path: &Path, error: &TableError) -> Failure {
    Failure::usage(format!("cannot read {}: {error}", path.display()))
}

/// The day on which a file was last changed, but no later than today. Unlike today, it is the same when the import is repeated.
#[must_use]
pub fn day_of(path: &Path, program: &Program, now_ms: i64) -> Date {
    let now = Timestamp::from_millisecond(now_ms).unwrap_or_default();
    let changed = fs::metadata(path).and_then(|file| file.modified()).ok();
    let changed = changed.and_then(|time| Timestamp::try_from(time).ok());
    let at = changed.map_or(now, |changed| changed.min(now));
    program.zone().to_datetime(at).date()
}
