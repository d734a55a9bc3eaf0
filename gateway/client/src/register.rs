//! Imports a register of any size over one stream, in constant memory.
//!
//! Requests are answered in order. If the stream breaks, a new one, perhaps at another gateway, continues with the first request
//! that has no answer: importing a row twice changes nothing.

use std::{collections::VecDeque, time::Duration};

use quorate_proto::admin::{
    FileRow, HolderRow, ImportHolderRowsRequest, ImportRowsRequest, ImportRowsResponse,
};
use thiserror::Error;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use crate::{
    error::{AdminError, Failed},
    operator::Operator,
    outcome::Attempt,
    rpc::{AdminClient, ServiceClient as _},
};

/// Requests sent ahead of their answers: the gateway works on one, and finds the next when it is done.
const UNANSWERED_MAX: usize = 2;

/// Streams in a row that may break without an answer about any row.
const FAILED_STREAMS_MAX: u32 = 8;

/// Shortest silence after which a gateway counts as lost. It sends a heartbeat every second.
const SILENCE_MIN: Duration = Duration::from_secs(5);

/// An import of a register ended early. Running it again is safe.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("the import stopped after {rows_done} rows: {source}")]
pub struct RegisterImportError {
    /// Rows whose requests were answered.
    pub rows_done: u64,
    /// What ended it.
    pub source: AdminError,
}

/// The request of a call that imports rows.
pub(crate) trait Call: Clone + Send + Sized + 'static {
    type Row: Clone + Send;
    type Answer: Send;

    /// A request after the first of a stream. Batches count from 0.
    fn batch(index: u32, rows: Vec<Self::Row>) -> Self;

    fn open(
        client: &mut AdminClient,
        requests: Request<ReceiverStream<Self>>,
    ) -> impl Future<Output = Result<Response<Streaming<Self::Answer>>, Status>> + Send;

    fn is_heartbeat(answer: &Self::Answer) -> bool;
}

/// What outlives a stream.
struct Import<C: Call, Answered> {
    start: C,
    batches: mpsc::Receiver<Vec<C::Row>>,
    /// Oldest first.
    unanswered: VecDeque<Vec<C::Row>>,
    batches_done: u32,
    rows_done: u64,
    answered: Answered,
    silence_max: Duration,
}

impl Operator {
    /// Sends batches of rows for a plan or a numbered import, until their channel is closed. The batches count from 0; each has at
    /// most 10,000 rows, and none may be empty. The rows of `start` come first. `answered` receives the response to each batch, once
    /// and in order. A gateway that is silent for `silence_max`, but at least five seconds, counts as lost; one that waits for sales
    /// is not silent.
    ///
    /// # Errors
    /// See [`RegisterImportError`].
    pub async fn import_rows(
        &self,
        mut start: ImportRowsRequest,
        batches: mpsc::Receiver<Vec<FileRow>>,
        silence_max: Duration,
        answered: impl FnMut(ImportRowsResponse) + Send,
    ) -> Result<(), RegisterImportError> {
        let first = std::mem::take(&mut start.rows);
        self.import(start, first, batches, silence_max, answered)
            .await
    }

    /// As [`Self::import_rows`], with each holder's own site and next permit. It needs cluster version 8.
    ///
    /// # Errors
    /// See [`RegisterImportError`].
    pub async fn import_holder_rows(
        &self,
        mut start: ImportHolderRowsRequest,
        batches: mpsc::Receiver<Vec<HolderRow>>,
        silence_max: Duration,
        answered: impl FnMut(ImportRowsResponse) + Send,
    ) -> Result<(), RegisterImportError> {
        let first = std::mem::take(&mut start.rows);
        self.import(start, first, batches, silence_max, answered)
            .await
    }

    pub(crate) async fn import<C: Call>(
        &self,
        start: C,
        first: Vec<C::Row>,
        batches: mpsc::Receiver<Vec<C::Row>>,
        silence_max: Duration,
        answered: impl FnMut(C::Answer) + Send,
    ) -> Result<(), RegisterImportError> {
        let mut import = Import {
            start,
            batches,
            unanswered: Some(first)
                .into_iter()
                .filter(|rows| !rows.is_empty())
                .collect(),
            batches_done: 0,
            rows_done: 0,
            answered,
            silence_max: silence_max.max(SILENCE_MIN),
        };
        let connection = self.connection();
        let mut failures = 0;
        loop {
            let done_before = import.rows_done;
            let (gateway, address, channel) = connection.channel();
            let Err(status) = import.stream(self, AdminClient::over(channel)).await else {
                return Ok(());
            };
            let rows_done = import.rows_done;
            failures = if rows_done > done_before {
                1
            } else {
                failures + 1
            };
            let judged = Attempt::judge(&status);
            connection.after_stream(gateway, &judged).await;
            match connection.pause_before_next(&judged, failures) {
                Some(pause) if failures < FAILED_STREAMS_MAX => connection.env().sleep(pause).await,
                _ => {
                    let source = Failed::new(judged, &status, address, failures, true).into_admin();
                    return Err(RegisterImportError { rows_done, source });
                }
            }
        }
    }
}

impl<C: Call, Answered: FnMut(C::Answer)> Import<C, Answered> {
    /// Sends everything that has no answer yet over one stream.
    async fn stream(&mut self, operator: &Operator, mut client: AdminClient) -> Result<(), Status> {
        let silence_max = self.silence_max;
        let (requests, queue) = mpsc::channel(UNANSWERED_MAX);
        // There is room for every request without an answer. If the stream has ended, its answers say why.
        let send = |request| drop(requests.try_send(request));
        send(self.start.clone());
        let request = Request::new(ReceiverStream::new(queue));
        let opened = C::open(
            &mut client,
            operator.connection().preferring_majority(request),
        );
        let mut answers = operator.in_time(silence_max, opened).await?.into_inner();
        next_answer::<C>(operator, &mut answers, silence_max).await?;
        for (index, rows) in (self.batches_done..).zip(&self.unanswered) {
            send(C::batch(index, rows.clone()));
        }
        loop {
            while self.unanswered.len() < UNANSWERED_MAX
                && let Some(rows) = self.batches.recv().await
            {
                let index = self.batches_done + self.unanswered.len() as u32;
                send(C::batch(index, rows.clone()));
                self.unanswered.push_back(rows);
            }
            let Some(rows) = self.unanswered.front().map(Vec::len) else {
                return Ok(());
            };
            let answer = next_answer::<C>(operator, &mut answers, silence_max).await?;
            self.unanswered.pop_front();
            self.batches_done += 1;
            self.rows_done += rows as u64;
            (self.answered)(answer);
        }
    }
}

async fn next_answer<C: Call>(
    operator: &Operator,
    answers: &mut Streaming<C::Answer>,
    silence_max: Duration,
) -> Result<C::Answer, Status> {
    loop {
        match operator.in_time(silence_max, answers.message()).await? {
            Some(answer) if C::is_heartbeat(&answer) => {}
            Some(answer) => return Ok(answer),
            None => return Err(Status::unavailable("the stream ended early")),
        }
    }
}

impl Call for ImportHolderRowsRequest {
    type Row = HolderRow;
    type Answer = ImportRowsResponse;

    fn batch(batch: u32, rows: Vec<HolderRow>) -> Self {
        let mut request = Self::default();
        (request.batch, request.rows) = (batch, rows);
        request
    }

    async fn open(
        client: &mut AdminClient,
        requests: Request<ReceiverStream<Self>>,
    ) -> Result<Response<Streaming<Self::Answer>>, Status> {
        client.import_holder_rows(requests).await
    }

    fn is_heartbeat(answer: &Self::Answer) -> bool {
        answer.is_heartbeat
    }
}

impl Call for ImportRowsRequest {
    type Row = FileRow;
    type Answer = ImportRowsResponse;

    fn batch(batch: u32, rows: Vec<FileRow>) -> Self {
        Self {
            batch,
            rows,
            ..Self::default()
        }
    }

    async fn open(
        client: &mut AdminClient,
        requests: Request<ReceiverStream<Self>>,
    ) -> Result<Response<Streaming<Self::Answer>>, Status> {
        client.import_rows(requests).await
    }

    fn is_heartbeat(answer: &Self::Answer) -> bool {
        answer.is_heartbeat
    }
}
