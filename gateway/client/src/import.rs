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
    connection::Connection,
    deadline::in_time,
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
        let mut streams = Streams::of(self);
        loop {
            let done_before = done;
            let mut client = streams.open();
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
                let mut answers = in_time(
                    self.connection().env(),
                    batch_time_limit,
                    client.import_sites(request),
                )
                .await?
                .into_inner();
                while done < sites.len() {
                    let answer =
                        in_time(self.connection().env(), batch_time_limit, answers.message())
                            .await?;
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
            let resumed = streams.recover(&status, done > done_before).await;
            resumed.map_err(|source| ImportError {
                sites_done: done,
                source,
            })?;
        }
    }
}

/// The streams of one import. After a stream has broken, the import continues on the next, perhaps at another gateway.
pub(crate) struct Streams<'c> {
    connection: &'c Connection,
    /// The index and the address of the last stream's gateway.
    gateway: (usize, &'c str),
    /// Streams that have broken since the last answer.
    failures: u32,
}

impl<'c> Streams<'c> {
    pub(crate) const fn of(operator: &'c Operator) -> Self {
        Self {
            connection: operator.connection(),
            gateway: (0, ""),
            failures: 0,
        }
    }

    /// The client for the next stream.
    pub(crate) fn open(&mut self) -> AdminClient {
        let (index, address, channel) = self.connection.channel();
        self.gateway = (index, address);
        AdminClient::over(channel)
    }

    /// Waits until the next stream may be opened, or gives up. `has_advanced`: the broken stream has brought an answer.
    pub(crate) async fn recover(
        &mut self,
        status: &Status,
        has_advanced: bool,
    ) -> Result<(), AdminError> {
        self.failures = if has_advanced { 1 } else { self.failures + 1 };
        let (judged, (index, address)) = (Attempt::judge(status), self.gateway);
        self.connection.after_stream(index, &judged).await;
        let pause = self.connection.pause_before_next(&judged, self.failures);
        let Some(pause) = pause.filter(|_| self.failures < FAILED_STREAMS_MAX) else {
            return Err(Failed::new(judged, status, address, self.failures, true).into_admin());
        };
        self.connection.env().sleep(pause).await;
        Ok(())
    }
}
