//! Gives invented holders their vouchers, their rows of the register and their cards.
//!
//! Invariant: no row that an operator has set is replaced, because invented rows have an earlier date than any real file.

use std::{borrow::Borrow, ops::Range, time::Duration};

use futures_util::{StreamExt as _, TryStreamExt as _, future::BoxFuture, stream};
use quorate_client::{AdminClient, AdminError, Operator};
use quorate_proto::{
    admin::{FileRow, IssueCardsRequest, IssueVouchersRequest},
    ids::ProgramId,
    v1::CitizenId,
};

use crate::{
    Holder, Holders,
    ids::Ids,
    imports::{File, Importer},
};

/// The earliest date that a gateway accepts in every time zone.
const DATED: &str = "1970-01-02";

/// Holders in one call: as many cards as a gateway issues at once.
const BATCH_HOLDERS: u64 = 1000;

/// Concurrent batches: half of the calls that a gateway admits from one operator.
const BATCHES_AT_ONCE: usize = 4;

/// Why holders were not enrolled. Enrolling them again is safe.
#[derive(Debug, thiserror::Error)]
pub enum EnrolError {
    /// A call failed.
    #[error(transparent)]
    Call(#[from] AdminError),
    /// A gateway has refused an ID or a row.
    #[error("an invented holder is refused: {0}")]
    Refused(String),
    /// The import with this number awaits approval.
    #[error(
        "import {0} awaits a second operator, and an import of invented holders would take its place"
    )]
    ImportWaits(u32),
    /// The cluster demands a second operator for every import.
    #[error("invented holders cannot be imported while imports need a second operator")]
    NeedsApproval,
}

impl Holders {
    /// Enrols these holders, and calls `progress` with the size of each finished batch. Returns those for whom the register
    /// already has another row, which stays.
    ///
    /// # Errors
    /// See [`EnrolError`].
    pub fn enrol<'a>(
        &'a self,
        holders: Range<u64>,
        operator: &'a Operator,
        time_limit: Duration,
        progress: &'a (dyn Fn(u64) + Sync),
    ) -> BoxFuture<'a, Result<Vec<u64>, EnrolError>> {
        let end = holders.end;
        let importer = Importer {
            operator,
            program: self.program().id(),
            time_limit,
        };
        let batches = holders
            .step_by(BATCH_HOLDERS as usize)
            .map(move |first| async move {
                let batch = first..end.min(first + BATCH_HOLDERS);
                self.issue_vouchers(batch.clone(), operator, time_limit)
                    .await?;
                let known = self.import(batch.clone(), importer).await?;
                self.issue_cards(batch.clone(), operator, time_limit)
                    .await?;
                progress(batch.end - first);
                Ok(known)
            });
        Box::pin(
            stream::iter(batches)
                .buffer_unordered(BATCHES_AT_ONCE)
                .try_concat(),
        )
    }

    async fn issue_vouchers(
        &self,
        holders: Range<u64>,
        operator: &Operator,
        time_limit: Duration,
    ) -> Result<(), AdminError> {
        if matches!(self.ids, Ids::Vouchers) {
            let request = IssueVouchersRequest {
                count: (holders.end - holders.start) as u32,
            };
            let answer = operator
                .call(request, AdminClient::issue_vouchers, time_limit)
                .await?;
            let mut issued = self.issued();
            for (holder, voucher) in holders.zip(answer.vouchers) {
                issued.vouchers.entry(holder).or_insert(voucher.number);
            }
        }
        Ok(())
    }

    /// Returns the holders who keep another row. An answer only counts them, so they are found by importing halves again.
    async fn import(
        &self,
        holders: Range<u64>,
        importer: Importer<'_>,
    ) -> Result<Vec<u64>, EnrolError> {
        let mut known = Vec::new();
        let mut parts = Vec::from_iter(self.have_rows().then_some(holders));
        while let Some(part) = parts.pop() {
            let file = file(DATED, part.clone().map(|holder| self.get(holder)));
            let outdated = importer.import(file).await?;
            if outdated == part.end - part.start {
                known.extend(part);
            } else if outdated > 0 {
                let middle = part.start.midpoint(part.end);
                parts.extend([part.start..middle, middle..part.end]);
            }
        }
        Ok(known)
    }

    pub(crate) async fn issue_cards(
        &self,
        holders: Range<u64>,
        operator: &Operator,
        time_limit: Duration,
    ) -> Result<(), EnrolError> {
        if self.program().cards().is_none() {
            return Ok(());
        }
        let request = IssueCardsRequest {
            program: self.program().id().to_string(),
            holders: holders.clone().map(|it| self.id(it).to_message()).collect(),
        };
        let answer = operator
            .call(request, AdminClient::issue_cards, time_limit)
            .await?;
        let mut issued = self.issued();
        for (holder, card) in holders.zip(answer.cards) {
            if !card.error.is_empty() {
                return Err(EnrolError::Refused(card.error));
            }
            issued
                .cards
                .entry(holder)
                .or_default()
                .push((card.serial, card.text));
        }
        Ok(())
    }
}

impl Holder {
    /// Their ID as part of a request.
    #[must_use]
    pub fn to_message(&self) -> CitizenId {
        CitizenId {
            scheme: self.scheme.clone(),
            number: self.id.clone(),
        }
    }
}

/// Imports the rows of these holders as one file of this day, such as `2026-05-14`.
///
/// # Errors
/// See [`EnrolError`].
pub async fn import_holders(
    program: ProgramId,
    dated: &str,
    holders: &[Holder],
    operator: &Operator,
    time_limit: Duration,
) -> Result<(), EnrolError> {
    let importer = Importer {
        operator,
        program,
        time_limit,
    };
    importer.import(file(dated, holders)).await.map(drop)
}

fn file(dated: &str, holders: impl IntoIterator<Item = impl Borrow<Holder>>) -> File {
    let rows = holders.into_iter().zip(1..).map(|(holder, line)| FileRow {
        line,
        citizen: Some(holder.borrow().to_message()),
        values: Some((&holder.borrow().entitlement).into()),
        additions: None,
    });
    File {
        dated: dated.to_owned(),
        rows: rows.collect(),
    }
}
