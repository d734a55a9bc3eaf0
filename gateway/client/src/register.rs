//! Imports a register of any size over one stream, in constant memory.
//!
//! Requests are answered in order. If the stream breaks, a new one, perhaps at another gateway, continues with the first request
//! that has no answer: importing a row twice changes nothing.

use std::{collections::VecDeque, time::Duration};

use quorate_proto::admin::{FileRow, ImportRowsRequest, ImportRowsResponse};
use thiserror::Error;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Status, Streaming};

use crate::{
    deadline::in_time, error::AdminError, import::Streams, operator::Operator, rpc::AdminClient,
};

/// Requests sent ahead of their answers: the gateway works on one, and finds the next when it is done.
const UNANSWERED_MAX: usize = 2;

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

/// What outlives a stream.
struct Import<Answered> {
    start: ImportRowsRequest,
    batches: mpsc::Receiver<Vec<FileRow>>,
    /// Oldest first.
    unanswered: VecDeque<Vec<FileRow>>,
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
        let mut streams = Streams::of(self);
        loop {
            let done_before = import.rows_done;
            let Err(status) = import.stream(self, streams.open()).await else {
                return Ok(());
            };
            let rows_done = import.rows_done;
            let resumed = streams.recover(&status, rows_done > done_before).await;
            resumed.map_err(|source| RegisterImportError { rows_done, source })?;
        }
    }
}

impl<Answered: FnMut(ImportRowsResponse)> Import<Answered> {
    /// Sends everything that has no answer yet over one stream.
    async fn stream(&mut self, operator: &Operator, mut client: AdminClient) -> Result<(), Status> {
        let silence_max = self.silence_max;
        let (requests, queue) = mpsc::channel(UNANSWERED_MAX);
        // There is room for every request without an answer. If the stream has ended, its answers say why.
        let send = |request| drop(requests.try_send(request));
        send(self.start.clone());
        let request = Request::new(ReceiverStream::new(queue));
        let opened = client.import_rows(operator.connection().preferring_majority(request));
        let mut answers = in_time(operator.connection().env(), silence_max, opened)
            .await?
            .into_inner();
        next_answer(operator, &mut answers, silence_max).await?;
        for (index, rows) in (self.batches_done..).zip(&self.unanswered) {
            send(batch_request(index, rows.clone()));
        }
        loop {
            while self.unanswered.len() < UNANSWERED_MAX
                && let Some(rows) = self.batches.recv().await
            {
                let index = self.batches_done + self.unanswered.len() as u32;
                send(batch_request(index, rows.clone()));
                self.unanswered.push_back(rows);
            }
            let Some(rows) = self.unanswered.front().map(Vec::len) else {
                return Ok(());
            };
            let answer = next_answer(operator, &mut answers, silence_max).await?;
            self.unanswered.pop_front();
            self.batches_done += 1;
            self.rows_done += rows as u64;
            (self.answered)(answer);
        }
    }
}

async fn next_answer(
    operator: &Operator,
    answers: &mut Streaming<ImportRowsResponse>,
    silence_max: Duration,
) -> Result<ImportRowsResponse, Status> {
    loop {
        match in_time(operator.connection().env(), silence_max, answers.message()).await? {
            Some(answer) if answer.is_heartbeat => {}
            Some(answer) => return Ok(answer),
            None => return Err(Status::unavailable("the stream ended early")),
        }
    }
}

/// A request after the first of a stream. Batches count from 0.
fn batch_request(batch: u32, rows: Vec<FileRow>) -> ImportRowsRequest {
    ImportRowsRequest {
        batch,
        rows,
        ..ImportRowsRequest::default()
    }
}
