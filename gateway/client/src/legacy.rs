//! Methods that newer ones have superseded. Each names its successor.

use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate_link::{Env, SealError, SealingKey};
use quorate_proto::{
    admin::{ImportRegisterRequest, ImportRegisterResponse, ImportedRow},
    ids::RequestId,
    v1,
};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use crate::{
    error::{ReadError, WriteError},
    operator::Operator,
    register::{Call, RegisterImportError},
    rpc::AdminClient,
    sale::SaleRequest,
    session::TerminalIdentity,
    slip::{PaperSale, SignedSlip},
    terminal::Terminal,
};

impl Terminal {
    /// A sale of the first product of [its program](Terminal::program), to the person with this number as it was typed or
    /// scanned. Nothing is checked or recorded yet. New code uses [`Order::single`](crate::Order::single).
    ///
    /// # Errors
    /// Those of [`Terminal::program`].
    pub async fn sale(
        &self,
        number: &str,
        quantity: u32,
        time_limit: Duration,
    ) -> Result<SaleRequest, ReadError> {
        let program = self.program(time_limit).await?;
        Ok(SaleRequest::new(
            self.id_for(number, program),
            program,
            quantity,
        ))
    }

    /// The older form of [`Terminal::check_order`], for a whole quantity of one product.
    ///
    /// # Errors
    /// See [`ReadError`]; a denial is an answer.
    pub fn check(
        &self,
        sale: &SaleRequest,
        time_limit: Duration,
    ) -> BoxFuture<'_, Result<v1::Verdict, ReadError>> {
        self.send_check(sale.to_check(), time_limit)
    }

    /// The older form of [`Terminal::record_order`], for a whole quantity of one product.
    ///
    /// # Errors
    /// See [`WriteError`]; a denial is an answer.
    pub fn record(
        &self,
        request_id: RequestId,
        sale: &SaleRequest,
        time_limit: Duration,
    ) -> BoxFuture<'_, Result<v1::RecordResponse, WriteError>> {
        self.send_record(request_id, sale, sale.to_record(request_id), time_limit)
    }
}

impl SignedSlip {
    /// The older form of [`SignedSlip::write_lines`], without lines or an exception.
    ///
    /// # Errors
    /// See [`SealError`].
    pub fn write(
        paper: &PaperSale,
        by: &TerminalIdentity,
        key: &SealingKey,
        env: &Env,
    ) -> Result<Self, SealError> {
        Self::write_lines(paper, &[], None, by, key, env)
    }
}

impl Operator {
    /// The older form of [`Operator::import_rows`], without a plan or a number. `start` names the program and the date of the file.
    ///
    /// # Errors
    /// See [`RegisterImportError`].
    pub async fn import_register(
        &self,
        mut start: ImportRegisterRequest,
        batches: mpsc::Receiver<Vec<ImportedRow>>,
        silence_max: Duration,
        answered: impl FnMut(ImportRegisterResponse) + Send,
    ) -> Result<(), RegisterImportError> {
        let first = std::mem::take(&mut start.rows);
        self.import(start, first, batches, silence_max, answered)
            .await
    }
}

impl Call for ImportRegisterRequest {
    type Row = ImportedRow;
    type Answer = ImportRegisterResponse;

    fn batch(_: u32, rows: Vec<ImportedRow>) -> Self {
        Self {
            rows,
            ..Self::default()
        }
    }

    async fn open(
        client: &mut AdminClient,
        requests: Request<ReceiverStream<Self>>,
    ) -> Result<Response<Streaming<Self::Answer>>, Status> {
        client.import_register(requests).await
    }

    fn is_heartbeat(answer: &Self::Answer) -> bool {
        answer.is_heartbeat
    }
}
