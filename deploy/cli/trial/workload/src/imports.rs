//! Imports a file of one batch into a register, and undoes it.

use std::{
    collections::HashMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use quorate_client::{AdminClient, AdminError, Operator, RequestId};
use quorate_proto::{
    admin::{
        BeginImportRequest, EffectKind, FileRow, ImportRowsRequest, ImportState,
        ListImportsRequest, UndoImportRequest,
    },
    ids::ProgramId,
    register::BatchDigest,
};
use tokio::sync::mpsc;

use crate::{
    EnrolError,
    history::{Outcome, Reply, answers},
    requests::IMPORTED_TWICE,
};

/// The reason and the case number that the audit log gets.
pub(crate) const REASON: &str = "workload";

/// The dialect of invented files, which passes nothing on to later files. An import without a dialect would count as that of an
/// earlier release, after which `admin register import` accepts one file without asking about its unread columns.
const DIALECT: &str = "# invented holders\n";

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
    pub(crate) async fn import(self, file: File) -> Result<u64, EnrolError> {
        self.ensure_no_approval().await?;
        self.write(self.begin(&file).await?, file).await
    }

    /// Only the last import of a register can be approved, so a new import would take the place of one that waits.
    async fn ensure_no_approval(self) -> Result<(), EnrolError> {
        let request = ListImportsRequest {
            program: self.program.to_string(),
            limit: 1,
            ..ListImportsRequest::default()
        };
        let method = AdminClient::list_imports;
        let listed = self.operator.call(request, method, self.time_limit).await?;
        if let Some(last) = listed.imports.first()
            && last.state() == ImportState::AwaitsApproval
        {
            return Err(EnrolError::ImportWaits(last.number));
        }
        if listed.guards.is_some_and(|guards| guards.approval_required) {
            return Err(EnrolError::NeedsApproval);
        }
        Ok(())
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
            return Ok(Reply::not_done(IMPORTED_TWICE));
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
            dialect: DIALECT.to_owned(),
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
        refused
            .pop()
            .map_or(Ok(outdated), |row| Err(EnrolError::Refused(row.message)))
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

/// Whether the import is in no state for the step. The gateway then blames its number.
fn is_about_its_state(error: &AdminError) -> bool {
    matches!(error, AdminError::Rejected(it) if it.field.as_deref() == Some("number"))
}
