//! Reads the file of a register on a thread of its own, at most one batch ahead of the import.

use std::ops::ControlFlow;

use quorate_files::{
    Findings, Source, TableError,
    register::{self, RegisterContext},
};
use quorate_link::Env;
use quorate_proto::{admin::ImportedRow, limits::REGISTER_ROWS_PER_REQUEST_MAX, program::Program};
use quorate_shell::exit::Failure;
use tokio::sync::{mpsc, oneshot};

/// What is to be read.
pub(super) struct RegisterFile {
    pub(super) source: Source<'static>,
    pub(super) program: Program,
    pub(super) scheme: String,
    /// Earlier lines are checked, but not passed on.
    pub(super) from_line: u64,
}

/// A file that is being read. Dropping `batches` ends that.
pub(super) struct Reading {
    /// None is empty.
    pub(super) batches: mpsc::Receiver<Vec<ImportedRow>>,
    /// The last line of each batch. It is here before its batch.
    pub(super) last_lines: std::sync::mpsc::Receiver<u64>,
    /// Ready after the last batch.
    pub(super) findings: oneshot::Receiver<Result<Findings, TableError>>,
}

impl RegisterFile {
    pub(super) fn read(self, env: &Env) -> Result<Reading, Failure> {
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
