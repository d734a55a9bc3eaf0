//! The steps by which a file gets into a register: plan, begin and write. `quorate open` and `admin register import` both take them.
//!
//! Invariant: a pass keeps only one digest for each batch.

use std::sync::mpsc;

use jiff::civil::Date;
use quorate_client::{AdminClient, AdminError, RegisterImportError};
use quorate_common::{
    context::CliContext,
    exit::Failure,
    ui::{output::thousands, progress},
};
use quorate_proto::{
    admin::{
        BeginImportRequest, EffectKind, FileRow, ImportEffect, ImportRowsRequest,
        ImportRowsResponse, ListImportsRequest, ListImportsResponse, RefusedRow, RegisterImport,
    },
    limits::{IMPORT_DIALECT_BYTES_MAX, IMPORT_NAME_BYTES_MAX},
    program::Program,
    register::BatchDigest,
};
use quorate_tables::{Findings, TableOptions};
use tokio::sync::oneshot;

use crate::register_file::{Reading, RegisterFile};

/// Refused rows that are kept for the report.
pub const REFUSED_ROWS_KEPT: usize = 10_000;

/// Examples that are kept of each effect.
const EXAMPLES_KEPT: usize = 3;

/// Where no bar is shown, a line is printed after this many rows: about four a minute.
const PROGRESS_ROWS: u64 = 1_000_000;

/// One file on its way into a register.
pub struct Importer<'c> {
    /// A registrar's.
    pub context: &'c CliContext,
    /// What is read.
    pub file: RegisterFile,
    /// The day whose state it has.
    pub dated: String,
}

/// What one pass over a file has done so far, or has found that it would do.
#[derive(Debug, Default)]
pub struct Pass {
    /// By kind and classes.
    pub effects: Vec<ImportEffect>,
    /// The first rows that the cluster has refused.
    pub refused: Vec<RefusedRow>,
    /// The number of all of them.
    pub refused_count: u64,
    /// What the reader has to say. It is set at the end.
    pub findings: Findings,
    /// The line of the last row that has an answer.
    pub last_line: Option<u64>,
    /// Of the batches that have an answer.
    digests: Vec<[u8; 32]>,
    /// What the plan has assumed, so that the import does the same.
    ends_unlisted: bool,
    /// Whether a row has an own site or a next permit.
    has_additions: bool,
}

/// The guards, and the last imports of a program.
///
/// # Errors
/// The cluster does not answer, or the caller lacks the role.
pub async fn history(
    program: &Program,
    context: &CliContext,
) -> Result<ListImportsResponse, Failure> {
    let request = ListImportsRequest {
        program: program.id().to_string(),
        ..ListImportsRequest::default()
    };
    context.admin(request, AdminClient::list_imports).await
}

/// The newest of the last imports whose file had this SHA-256 hash. Only a gateway can tell, because the stored hashes are keyed.
///
/// # Errors
/// As for [`history`].
pub async fn original(
    program: &Program,
    file_sha256: &str,
    context: &CliContext,
) -> Result<Option<RegisterImport>, Failure> {
    let request = ListImportsRequest {
        program: program.id().to_string(),
        file_sha256: file_sha256.to_owned(),
        ..ListImportsRequest::default()
    };
    let imports = context
        .admin(request, AdminClient::list_imports)
        .await?
        .imports;
    Ok(imports.into_iter().find(|it| it.file_sha256 == file_sha256))
}

impl Importer<'_> {
    /// Finds out what the file would do. Nothing is written. `ends_unlisted` is as in [`BeginImportRequest`].
    ///
    /// # Errors
    /// The file cannot be read, or the cluster does not answer.
    pub async fn plan(&self, ends_unlisted: bool) -> Result<Pass, Failure> {
        let start = ImportRowsRequest {
            program: self.program(),
            dated: self.dated.clone(),
            ends_unlisted,
            ..ImportRowsRequest::default()
        };
        let mut plan = Pass {
            ends_unlisted,
            ..Pass::default()
        };
        self.send("planned", start, &mut plan).await?;
        if plan.has_additions {
            let (operator, limit) = (self.context.operator()?, self.context.time_limit);
            operator.require_upgraded_gateways(limit).await?;
        }
        Ok(plan)
    }

    /// Gives the planned rows a number, or proposes them. `approves`: the number of another operator's proposal, or 0.
    ///
    /// # Errors
    /// The cluster refuses it, or does not answer.
    pub async fn begin(
        &self,
        plan: &Pass,
        file_sha256: &str,
        is_complete: bool,
        approves: u32,
    ) -> Result<RegisterImport, Failure> {
        let name = self.file.path.file_name().unwrap_or_default();
        let mut file_name = name.to_string_lossy().replace(char::is_control, " ");
        file_name.truncate(file_name.floor_char_boundary(IMPORT_NAME_BYTES_MAX));
        let request = BeginImportRequest {
            program: self.program(),
            dated: self.dated.clone(),
            file_name,
            file_sha256: file_sha256.to_owned(),
            is_complete,
            batch_digests: plan.digests.iter().map(|it| it.to_vec().into()).collect(),
            approves,
            dialect: self.dialect(plan),
            ends_unlisted: plan.ends_unlisted,
        };
        let begun = self.context.change(request, AdminClient::begin_import);
        Ok(begun.await?.import.unwrap_or_default())
    }

    /// Writes the rows of an import that has begun.
    ///
    /// # Errors
    /// As for [`Self::plan`], or the file has changed since then. `done` says how far it came.
    pub async fn write(&self, number: u32, plan: &Pass, done: &mut Pass) -> Result<(), Failure> {
        let start = ImportRowsRequest {
            program: self.program(),
            number,
            batch_digests: plan.digests.iter().map(|it| it.to_vec().into()).collect(),
            ..ImportRowsRequest::default()
        };
        self.send("written", start, done).await?;
        if done.digests != plan.digests {
            return Err(Failure::usage(
                "the file was cut short while it was imported",
            ));
        }
        Ok(())
    }

    async fn send(
        &self,
        what: &'static str,
        mut start: ImportRowsRequest,
        pass: &mut Pass,
    ) -> Result<(), Failure> {
        let (is_write, limit) = (start.number > 0, self.context.time_limit);
        let (fact_sender, facts) = mpsc::channel();
        let note = move |rows: &[FileRow]| {
            let has_additions = rows.iter().any(|row| row.additions.is_some());
            let last_line = rows.last().map(|row| row.line);
            let _aborted = fact_sender.send((BatchDigest::of(rows), last_line, has_additions));
        };
        // The cluster refuses a date that is none.
        let dated = self.dated.parse().unwrap_or(Date::MAX);
        let Reading {
            mut batches,
            findings,
        } = self.file.read(&self.env(), dated, note)?;
        // A file without a valid row does not reach the cluster or its audit log.
        if let Some(rows) = batches.recv().await {
            start.rows = rows;
            let (pass, mut shown) = (&mut *pass, self.progress(what));
            let answered = move |answer: ImportRowsResponse| {
                if let Ok((digest, last_line, has_additions)) = facts.try_recv() {
                    pass.digests.push(digest);
                    pass.last_line = last_line;
                    pass.has_additions |= has_additions;
                }
                pass.add(answer.effects, answer.refused);
                shown(pass);
            };
            let operator = self.context.operator()?;
            let sent = operator.import_rows(start, batches, limit, answered);
            sent.await.map_err(|error| failure(error, is_write))?;
        }
        pass.finish(findings).await
    }

    /// Shows how far a pass is, until it is dropped.
    fn progress(&self, what: &'static str) -> impl FnMut(&Pass) + Send + use<> {
        let output = self.context.output;
        let bar = progress::ticker("rows", output).with_finish(progress::CLEAR);
        move |pass| {
            let (before, rows) = (bar.position(), pass.rows());
            bar.set_position(rows);
            if bar.is_hidden() && before / PROGRESS_ROWS < rows / PROGRESS_ROWS {
                let (rows, line) = (thousands(rows), pass.last_line.unwrap_or(0) + 1);
                output.print_progress(&format!("{rows} rows {what}; next is line {line}"));
            }
        }
    }

    /// What the cluster remembers for the next file of this origin.
    fn dialect(&self, plan: &Pass) -> String {
        let fitting = |options: &_| {
            let text = toml::to_string::<TableOptions>(options).ok();
            text.filter(|it| it.len() <= IMPORT_DIALECT_BYTES_MAX)
        };
        let options = self.file.source.remembered(&plan.findings.dialect);
        // Without its header, later files must name their unread columns again.
        let without_header = TableOptions {
            header: None,
            ..options.clone()
        };
        let text = fitting(&options).or_else(|| fitting(&without_header));
        text.unwrap_or_default()
    }

    fn program(&self) -> String {
        self.file.program.id().to_string()
    }

    fn env(&self) -> quorate_link::Env {
        self.context.file.on_cluster_clock(&self.context.env)
    }
}

impl Pass {
    /// The rows that were sent and not refused: one for each holder.
    #[must_use]
    pub fn rows(&self) -> u64 {
        self.effects.iter().map(|it| it.holders).sum()
    }

    /// The rows with one of these effects.
    #[must_use]
    pub fn count(&self, kinds: &[EffectKind]) -> u64 {
        let effects = self.effects.iter().filter(|it| kinds.contains(&it.kind()));
        effects.map(|it| it.holders).sum()
    }

    /// The rows that the reader or the cluster has refused.
    #[must_use]
    pub const fn left_out(&self) -> u64 {
        self.refused_count + self.findings.bad_count as u64
    }

    fn add(&mut self, effects: Vec<ImportEffect>, refused: Vec<RefusedRow>) {
        self.refused_count += refused.len() as u64;
        self.refused.extend(refused);
        self.refused.truncate(REFUSED_ROWS_KEPT);
        for effect in effects {
            let found = self.effects.binary_search_by(|it| {
                (it.kind, &it.class, &it.becomes).cmp(&(
                    effect.kind,
                    &effect.class,
                    &effect.becomes,
                ))
            });
            match found {
                Err(at) => self.effects.insert(at, effect),
                Ok(at) => {
                    let sum = &mut self.effects[at];
                    sum.holders += effect.holders;
                    sum.endable += effect.endable;
                    sum.made_permanent += effect.made_permanent;
                    sum.grown += effect.grown;
                    sum.examples.extend(effect.examples);
                    sum.examples.truncate(EXAMPLES_KEPT);
                }
            }
        }
    }

    async fn finish(
        &mut self,
        findings: oneshot::Receiver<Result<Findings, Failure>>,
    ) -> Result<(), Failure> {
        let read = findings.await;
        self.findings = read.map_err(|_| Failure::unexpected("the reading thread has ended"))??;
        Ok(())
    }
}

fn failure(error: RegisterImportError, is_write: bool) -> Failure {
    match error.source {
        // Earlier rows may be in place, which the code for an outage would deny.
        AdminError::Unavailable(outage) if is_write && error.rows_done > 0 => {
            AdminError::OutcomeUnknown(outage).into()
        }
        AdminError::OutcomeUnknown(outage) if !is_write => AdminError::Unavailable(outage).into(),
        cause => cause.into(),
    }
}
