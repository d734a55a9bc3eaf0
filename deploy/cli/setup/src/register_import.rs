//! The steps by which a file gets into a register: plan, begin and write. `quorate open` and `admin register import` both take them.
//!
//! Invariant: a pass keeps only one digest for each batch.

use std::{convert::identity, sync::mpsc};

use jiff::civil::Date;
use quorate_client::{AdminClient, AdminError, RegisterImportError};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{output::thousands, progress},
};
use quorate_proto::{
    admin::{
        BeginImportRequest, EffectKind, FileRow, HolderRow, ImportEffect, ImportHolderRowsRequest,
        ImportRegisterRequest, ImportRegisterResponse, ImportRowsRequest, ImportRowsResponse,
        ImportedRow, ListImportsRequest, ListImportsResponse, RefusedRow, RegisterImport,
    },
    limits::{IMPORT_DIALECT_BYTES_MAX, IMPORT_NAME_BYTES_MAX},
    program::Program,
    register::BatchDigest,
    status::ErrorReason,
};
use quorate_tables::{Findings, TableOptions, register::Room};
use tokio::sync::{mpsc::Receiver, oneshot};

use crate::register_file::{Reading, RegisterFile};

/// Refused rows that are kept for the report.
pub const REFUSED_ROWS_KEPT: usize = 10_000;

/// Examples that are kept of each effect.
const EXAMPLES_KEPT: usize = 3;

/// Where no bar is shown, a line is printed after this many rows: about four a minute.
const PROGRESS_ROWS: u64 = 1_000_000;

/// Takes the response to each batch.
type Answered<'a> = Box<dyn FnMut(ImportRowsResponse) + Send + 'a>;

/// One file on its way into a register.
pub struct Importer<'c> {
    /// A registrar's.
    pub context: &'c CliContext,
    /// What is read.
    pub file: RegisterFile,
    /// The day whose state it has.
    pub dated: String,
    /// Whether the cluster stores own sites and next permits, as [`history`] says.
    pub accepts_additions: bool,
}

/// What one pass over a file has done so far, or has found that it would do.
#[derive(Debug, Default)]
pub struct Pass {
    /// By kind and classes. Before cluster version 6 they have no classes, and a dry run has only [`EffectKind::Unspecified`].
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
}

/// The guards, and the last imports of a program. `None`: the cluster or its gateway is too old to number imports.
///
/// # Errors
/// The cluster does not answer, or the caller lacks the role.
pub async fn history(
    program: &Program,
    context: &CliContext,
) -> Result<Option<ListImportsResponse>, Failure> {
    let request = ListImportsRequest {
        program: program.id().to_string(),
        ..ListImportsRequest::default()
    };
    unless_too_old(context.admin(request, AdminClient::list_imports).await)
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

/// `None` if a call was refused because the gateway does not have it, or because it needs cluster version 6.
///
/// # Errors
/// Any other failure.
pub fn unless_too_old<T>(result: Result<T, Failure>) -> Result<Option<T>, Failure> {
    let is_too_old = |failure: &Failure| match failure.reason {
        None => failure.exit == Exit::Usage,
        Some(ErrorReason::InvalidField) => failure.what.contains("needs cluster version"),
        Some(_) => false,
    };
    match result {
        Err(failure) if is_too_old(&failure) => Ok(None),
        result => result.map(Some),
    }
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

    /// Checks or writes the rows as a cluster before version 6 can: without a plan or a number.
    ///
    /// # Errors
    /// As for [`Self::write`], or a row has a first day.
    pub async fn write_unnumbered(&self, dry_run: bool, done: &mut Pass) -> Result<(), Failure> {
        let (line_sender, last_lines) = mpsc::channel();
        let prepare = move |rows: Vec<HolderRow>| {
            let _aborted = line_sender.send(rows.last().map(|it| it.line));
            rows.into_iter().map(for_fifth_version).collect()
        };
        let Reading {
            mut batches,
            findings,
        } = self.file.read(&self.env(), Room::OnePermit, prepare)?;
        if let Some(rows) = batches.recv().await {
            let start = ImportRegisterRequest {
                program: self.program(),
                dated: self.dated.clone(),
                dry_run,
                rows,
            };
            let (operator, mut shown) = (self.context.operator()?, self.progress("done"));
            let done = &mut *done;
            let answered = move |answer: ImportRegisterResponse| {
                done.last_line = last_lines.try_recv().ok().flatten();
                done.add(bare_effects(&answer), answer.refused);
                shown(done);
            };
            let sent = operator.import_register(start, batches, self.context.time_limit, answered);
            sent.await.map_err(|error| failure(error, !dry_run))?;
        }
        done.finish(findings).await
    }

    async fn send(
        &self,
        what: &'static str,
        mut start: ImportRowsRequest,
        pass: &mut Pass,
    ) -> Result<(), Failure> {
        let (is_write, limit) = (start.number > 0, self.context.time_limit);
        let failed = |error| failure(error, is_write);
        if !self.accepts_additions {
            let call = async |rows, batches, answered: Answered<'_>| {
                start.rows = rows;
                let operator = self.context.operator()?;
                let sent = operator.import_rows(start, batches, limit, answered);
                sent.await.map_err(failed)
            };
            return self
                .send_as(what, Room::OnePermit, for_seventh_version, call, pass)
                .await;
        }
        let call = async |rows, batches, answered: Answered<'_>| {
            let mut start = ImportHolderRowsRequest::from(start);
            start.rows = rows;
            let operator = self.context.operator()?;
            let sent = operator.import_holder_rows(start, batches, limit, answered);
            sent.await.map_err(failed)
        };
        // The cluster refuses a date that is none.
        let dated = self.dated.parse().unwrap_or(Date::MAX);
        self.send_as(what, Room::TwoPermits { dated }, identity, call, pass)
            .await
    }

    /// `call` gets the first batch and the channel of the others.
    async fn send_as<Row: Send + 'static>(
        &self,
        what: &'static str,
        room: Room,
        convert: fn(HolderRow) -> Row,
        call: impl AsyncFnOnce(Vec<Row>, Receiver<Vec<Row>>, Answered<'_>) -> Result<(), Failure>,
        pass: &mut Pass,
    ) -> Result<(), Failure> {
        let (fact_sender, facts) = mpsc::channel();
        let prepare = move |rows: Vec<HolderRow>| {
            let _aborted = fact_sender.send((
                BatchDigest::of_holders(&rows),
                rows.last().map(|it| it.line),
            ));
            Ok(rows.into_iter().map(convert).collect())
        };
        let Reading {
            mut batches,
            findings,
        } = self.file.read(&self.env(), room, prepare)?;
        // A file without a valid row does not reach the cluster or its audit log.
        if let Some(rows) = batches.recv().await {
            let (pass, mut shown) = (&mut *pass, self.progress(what));
            let answered = move |answer: ImportRowsResponse| {
                if let Ok((digest, last_line)) = facts.try_recv() {
                    pass.digests.push(digest);
                    pass.last_line = last_line;
                }
                pass.add(answer.effects, answer.refused);
                shown(pass);
            };
            call(rows, batches, Box::new(answered)).await?;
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

fn for_seventh_version(row: HolderRow) -> FileRow {
    FileRow {
        line: row.line,
        citizen: row.citizen,
        values: row.values,
    }
}

fn for_fifth_version(row: HolderRow) -> Result<ImportedRow, Failure> {
    let values = row.values.unwrap_or_default();
    let newer = [
        ("a first day", values.first_day()),
        ("a reference for the feed", values.feed_reference()),
    ];
    if let Some((value, _)) = newer.iter().find(|(_, text)| !text.is_empty()) {
        let what = format!(
            "line {} has {value}, which needs cluster version 6",
            row.line
        );
        return Err(Failure::usage(what).next("finish the upgrade of nodes and gateways first"));
    }
    Ok(ImportedRow {
        line: row.line,
        citizen: row.citizen,
        entitlement: Some((&values).into()),
    })
}

fn bare_effects(answer: &ImportRegisterResponse) -> Vec<ImportEffect> {
    let written = answer.added + answer.replaced + answer.unchanged + answer.outdated;
    let counts = [
        (EffectKind::Added, answer.added),
        (EffectKind::Changed, answer.replaced),
        (EffectKind::Unchanged, answer.unchanged),
        (EffectKind::Outdated, answer.outdated),
        (
            EffectKind::Unspecified,
            answer.valid.saturating_sub(written),
        ),
    ];
    let effect = |(kind, holders): (EffectKind, u32)| ImportEffect {
        kind: kind.into(),
        holders: holders.into(),
        ..ImportEffect::default()
    };
    counts.into_iter().map(effect).collect()
}
