//! Reads the file of a register on a thread of its own, at most one batch ahead of the import.

use std::{fs, ops::ControlFlow, path::Path};

use jiff::{Timestamp, civil::Date};
use quorate_files::{
    Findings, Source, TableError,
    register::{self, RegisterContext},
};
use quorate_link::Env;
use quorate_proto::{admin::ImportedRow, limits::REGISTER_ROWS_PER_REQUEST_MAX, program::Program};
use quorate_shell::exit::Failure;
use tokio::sync::{mpsc, oneshot};

/// What is to be read.
pub struct RegisterFile {
    /// The table.
    pub source: Source<'static>,
    /// Whose register it is.
    pub program: Program,
    /// That of its IDs.
    pub scheme: String,
    /// Earlier lines are checked, but not passed on.
    pub from_line: u64,
}

/// A file that is being read. Dropping `batches` ends that.
pub struct Reading {
    /// None is empty.
    pub batches: mpsc::Receiver<Vec<ImportedRow>>,
    /// The last line of each batch. It is here before its batch.
    pub last_lines: std::sync::mpsc::Receiver<u64>,
    /// Ready after the last batch.
    pub findings: oneshot::Receiver<Result<Findings, TableError>>,
}

impl RegisterFile {
    /// Starts the thread.
    pub fn read(self, env: &Env) -> Result<Reading, Failure> {
        let (batch_sender, batches) = mpsc::channel(1);
        let (line_sender, last_lines) = std::sync::mpsc::channel();
        let (findings_sender, findings) = oneshot::channel();
        let now_ms = env.unix_ms();
        let read = async move {
            let send = |batch: Vec<ImportedRow>| {
                let Some(last) = batch.last() else {
                    return ControlFlow::Continue(());
                };
                if line_sender.send(last.line).is_err()
                    || batch_sender.blocking_send(batch).is_err()
                {
                    return ControlFlow::Break(());
                }
                ControlFlow::Continue(())
            };
            let context = RegisterContext {
                program: &self.program,
                scheme: &self.scheme,
                now_ms,
            };
            let mut batch = Vec::new();
            let read = register::read(self.source, &context, |row| {
                if row.line >= self.from_line {
                    batch.push(row);
                }
                if batch.len() < REGISTER_ROWS_PER_REQUEST_MAX {
                    return ControlFlow::Continue(());
                }
                send(std::mem::take(&mut batch))
            });
            // Nobody waits after an error of the import.
            let _aborted = (send(batch), findings_sender.send(read));
        };
        env.spawn_blocking("register", read)
            .map_err(|error| Failure::unexpected(format!("cannot start a thread: {error}")))?;
        Ok(Reading {
            batches,
            last_lines,
            findings,
        })
    }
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
