//! Imports a file of one batch into a register, with or without a number, and undoes it.

use std::{
    collections::HashMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use quorate_check::extended::{
    answers,
    history::{Outcome, Reply},
};
use quorate_client::{AdminClient, AdminError, Operator, RequestId};
use quorate_proto::{
    admin::{
        BeginImportRequest, EffectKind, FileRow, ImportRegisterRequest, ImportRowsRequest,
        ImportState, ImportedRow, RefusedRow, UndoImportRequest,
    },
    ids::ProgramId,
    register::BatchDigest,
};
use tokio::sync::mpsc;

use crate::{EnrolError, OperatorCalls, requests::IMPORTED_TWICE, send::REASON};

/// The numbers that a cluster has given to the imports of a run, by their ids in its history.
#[derive(Default)]
pub struct ImportNumbers(Mutex<HashMap<RequestId, Numbered>>);

#[derive(Clone, Copy, Default)]
struct Numbered {
    /// `None`: the import has yet to begin.
    number: Option<u32>,
    /// A repair has closed an earlier import of the same file, which may have written some rows.
    was_closed: bool,
}

/// The rows of an import.
pub(crate) struct File {
    /// Its day, such as `1970-01-02`.
    pub(crate) dated: String,
    /// Their lines count from 1.
    pub(crate) rows: Vec<FileRow>,
}

/// An operator who imports into one register.
#[derive(Clone, Copy)]
pub(crate) struct Importer<'a> {
    pub(crate) operator: &'a Operator,
    pub(crate) program: ProgramId,
    /// For each call, and for the silence of a stream.
    pub(crate) time_limit: Duration,
}

impl Importer<'_> {
    /// Returns how many holders keep another row of a later date.
    pub(crate) async fn import(self, file: File, calls: OperatorCalls) -> Result<u64, EnrolError> {
        match calls {
            OperatorCalls::Current => self.write(self.begin(&file).await?, file).await,
            OperatorCalls::Earlier => {
                import_rows(
                    file.unnumbered(self.program),
                    self.operator,
                    self.time_limit,
                )
                .await
            }
        }
    }

    /// Makes one attempt at a numbered import. All attempts write under one number, so that an undo finds all rows.
    pub(crate) async fn attempt(
        self,
        id: RequestId,
        file: File,
        numbers: &ImportNumbers,
    ) -> Result<u64, EnrolError> {
        let number = match numbers.of(id).number {
            Some(number) => number,
            None => self.begin(&file).await?,
        };
        numbers.lock().entry(id).or_default().number = Some(number);
        let written = self.write(number, file).await;
        if matches!(&written, Err(EnrolError::Call(error)) if is_about_its_state(error)) {
            numbers.lock().insert(
                id,
                Numbered {
                    number: None,
                    was_closed: true,
                },
            );
        }
        written
    }

    /// Undoes an import whose last attempt has succeeded.
    pub(crate) async fn undo(
        self,
        id: RequestId,
        numbers: &ImportNumbers,
    ) -> Result<Reply, EnrolError> {
        let Numbered {
            number: Some(number),
            was_closed: false,
        } = numbers.of(id)
        else {
            let cause = IMPORTED_TWICE.to_owned();
            return Ok(Reply::NotDone { cause });
        };
        let request = UndoImportRequest {
            program: self.program.to_string(),
            number,
            reason: REASON.to_owned(),
        };
        // Each call walks a part of the register.
        loop {
            let answer =
                self.operator
                    .change(request.clone(), AdminClient::undo_import, self.time_limit);
            match answer.await.map(|it| it.import.unwrap_or_default().state()) {
                Ok(ImportState::Undone) => return Ok(answers::only(Outcome::Done)),
                Ok(_) => {}
                // A late attempt to begin an earlier file has made another import the last one.
                Err(error) if is_about_its_state(&error) => {
                    return Ok(answers::only(Outcome::TooLate));
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Returns the number of the import.
    async fn begin(self, file: &File) -> Result<u32, AdminError> {
        let digest = BatchDigest::of(&file.rows);
        let request = BeginImportRequest {
            program: self.program.to_string(),
            dated: file.dated.clone(),
            file_name: REASON.to_owned(),
            file_sha256: digest.map(|byte| format!("{byte:02x}")).concat(),
            batch_digests: vec![digest.to_vec().into()],
            ..BeginImportRequest::default()
        };
        let begun = self
            .operator
            .change(request, AdminClient::begin_import, self.time_limit);
        Ok(begun
            .await?
            .import
            .expect("the answer has the import")
            .number)
    }

    async fn write(self, number: u32, file: File) -> Result<u64, EnrolError> {
        let request = ImportRowsRequest {
            program: self.program.to_string(),
            number,
            batch_digests: vec![BatchDigest::of(&file.rows).to_vec().into()],
            rows: file.rows,
            ..ImportRowsRequest::default()
        };
        let (_, no_more) = mpsc::channel(1);
        let (mut refused, mut outdated) = (Vec::new(), 0);
        let imported = self
            .operator
            .import_rows(request, no_more, self.time_limit, |response| {
                let kept = response
                    .effects
                    .iter()
                    .filter(|it| it.kind() == EffectKind::Outdated);
                outdated += kept.map(|it| it.holders).sum::<u64>();
                refused.extend(response.refused);
            });
        imported.await.map_err(|error| error.source)?;
        unless_refused(outdated, refused)
    }
}

/// Imports the rows of one request without a number, as every cluster with a register can. Returns how many of their holders keep
/// another row of a later date.
///
/// # Errors
/// See [`EnrolError`].
pub async fn import_rows(
    request: ImportRegisterRequest,
    operator: &Operator,
    time_limit: Duration,
) -> Result<u64, EnrolError> {
    let (_, no_more) = mpsc::channel(1);
    let (mut refused, mut outdated) = (Vec::new(), 0);
    let imported = operator.import_register(request, no_more, time_limit, |response| {
        outdated += u64::from(response.outdated);
        refused.extend(response.refused);
    });
    imported.await.map_err(|error| error.source)?;
    unless_refused(outdated, refused)
}

impl File {
    fn unnumbered(self, program: ProgramId) -> ImportRegisterRequest {
        let row = |row: FileRow| ImportedRow {
            line: row.line,
            citizen: row.citizen,
            entitlement: row.values.as_ref().map(Into::into),
        };
        ImportRegisterRequest {
            program: program.to_string(),
            dated: self.dated,
            dry_run: false,
            rows: self.rows.into_iter().map(row).collect(),
        }
    }
}

impl ImportNumbers {
    fn of(&self, id: RequestId) -> Numbered {
        self.lock().get(&id).copied().unwrap_or_default()
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<RequestId, Numbered>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn unless_refused(outdated: u64, mut refused: Vec<RefusedRow>) -> Result<u64, EnrolError> {
    refused
        .pop()
        .map_or(Ok(outdated), |row| Err(EnrolError::Refused(row.message)))
}

/// Whether the import is in no state for the step. The gateway then blames its number.
fn is_about_its_state(error: &AdminError) -> bool {
    matches!(error, AdminError::Rejected(it) if it.field.as_deref() == Some("number"))
}
