//! Bulk import of sites over one stream.
//!
//! Batches are answered in order. If the stream breaks, a new one continues with the first batch that has no answer:
//! importing a site twice changes nothing. A batch that was imported without an answer counts as unchanged the second
//! time.

use std::time::Duration;

use quorate_proto::admin::{self, ImportSitesResponse};
use thiserror::Error;
use tonic::{Request, Status};

use crate::{
    error::{AdminError, Failed},
    operator::Operator,
    outcome::Attempt,
    rpc::{AdminClient, ServiceClient as _},
};

/// Sites in one message. The contract allows 1,000; half of that keeps a message near 100 KiB and the progress bar
/// smooth.
pub const IMPORT_BATCH_SITES: usize = 500;

/// Streams in a row that may break without a single answer.
const FAILED_STREAMS_MAX: u32 = 8;

/// An import ended early. Running it again is safe and passes over the sites that are there already.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("the import stopped after {sites_done} sites: {source}")]
pub struct ImportError {
    /// Sites whose batches were answered.
    pub sites_done: usize,
    /// What ended it.
    pub source: AdminError,
}

impl Operator {
    /// Adds or replaces sites, and returns the sum of all answers. `progress` receives the number of sites done;
    /// `batch_time_limit` bounds the wait for one batch.
    ///
    /// # Errors
    /// See [`ImportError`].
    pub async fn import_sites(
        &self,
        sites: &[admin::Site],
        batch_time_limit: Duration,
        mut progress: impl FnMut(usize) + Send,
    ) -> Result<ImportSitesResponse, ImportError> {
        let mut done = 0;
        let mut changes = ImportSitesResponse::default();
        let mut failures = 0;
        loop {
            let done_before = done;
            let (gateway, address, channel) = self.connection().channel();
            let batches = sites[done..].chunks(IMPORT_BATCH_SITES);
            let batches: Vec<_> = batches
                .map(|batch| admin::ImportSitesRequest {
                    sites: batch.to_vec(),
                })
                .collect();
            let streamed = async {
                let request = self
                    .connection()
                    .preferring_majority(Request::new(tokio_stream::iter(batches)));
                let mut client = AdminClient::over(channel);
                let mut answers = self
                    .in_time(batch_time_limit, client.import_sites(request))
                    .await?
                    .into_inner();
                while done < sites.len() {
                    let answer = self.in_time(batch_time_limit, answers.message()).await?;
                    let answer =
                        answer.ok_or_else(|| Status::unavailable("the stream ended early"))?;
                    changes.added += answer.added;
                    changes.replaced += answer.replaced;
                    changes.unchanged += answer.unchanged;
                    done = sites.len().min(done + IMPORT_BATCH_SITES);
                    progress(done);
                }
                Ok::<(), Status>(())
            };
            let Err(status) = streamed.await else {
                return Ok(changes);
            };
            failures = if done > done_before { 1 } else { failures + 1 };
            let judged = Attempt::judge(&status);
            self.connection().after_stream(gateway, &judged).await;
            match self.connection().pause_before_next(&judged, failures) {
                Some(pause) if failures < FAILED_STREAMS_MAX => {
                    self.connection().env().sleep(pause).await;
                }
                _ => {
                    let failed = Failed::new(judged, &status, address, failures, true);
                    return Err(ImportError {
                        sites_done: done,
                        source: failed.into_admin(),
                    });
                }
            }
        }
    }

    pub(crate) async fn in_time<T>(
        &self,
        limit: Duration,
        answer: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Status> {
        let env = self.connection().env();
        match env.timeout(limit, answer).await {
            Ok(answer) => answer,
            Err(_elapsed) => Err(Status::unavailable("no answer in time")),
        }
    }
}
