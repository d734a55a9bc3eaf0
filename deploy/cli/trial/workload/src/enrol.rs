//! Gives invented holders their vouchers, their rows of the register and their cards.
//!
//! Invariant: no row that an operator has set is replaced, because invented rows have an earlier date than any real file.

use std::{ops::Range, time::Duration};

use futures_util::{StreamExt as _, TryStreamExt as _, future::BoxFuture, stream};
use quorate_client::{AdminClient, AdminError, Operator};
use quorate_proto::{
    admin::{self, FileRow, ImportedRow, IssueCardsRequest, IssueVouchersRequest},
    v1::CitizenId,
};

use crate::{
    Holder, Holders, OperatorCalls,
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
        calls: OperatorCalls,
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
                let known = self.import(batch.clone(), importer, calls).await?;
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
        calls: OperatorCalls,
    ) -> Result<Vec<u64>, EnrolError> {
        let mut known = Vec::new();
        let mut parts = Vec::from_iter(self.have_rows().then_some(holders));
        while let Some(part) = parts.pop() {
            let row = |(holder, line): (Holder, u64)| FileRow {
                line,
                citizen: Some(holder.to_message()),
                values: Some((&holder.entitlement).into()),
            };
            let file = File {
                dated: DATED.to_owned(),
                rows: part
                    .clone()
                    .map(|it| self.get(it))
                    .zip(1..)
                    .map(row)
                    .collect(),
            };
            let outdated = importer.import(file, calls).await?;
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

    /// Their row as this line of an import.
    #[must_use]
    pub fn to_row(&self, line: u64) -> ImportedRow {
        ImportedRow {
            line,
            citizen: Some(self.to_message()),
            entitlement: Some(admin::Entitlement {
                class: self.entitlement.class.to_string(),
                members: self.entitlement.members.into(),
                ..admin::Entitlement::default()
            }),
        }
    }
}
