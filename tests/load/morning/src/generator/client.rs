//! The calls of a terminal, whichever software it has.

use std::{sync::Arc, time::Duration};

use anyhow::Context as _;
use quorate_client::{
    Connection, ConnectionOptions, ReadError, RequestId, SaleLine, SessionError, SignedSlip,
    TIME_LIMIT, Terminal, TerminalIdentity, WriteError, v1,
};
use quorate_link::TlsClient;
use quorate_workload::Sale;

use super::{encoding::Encoding, shared::Shared, web::WebClient};
use crate::{messages::SlipMode, mix::Software};

/// As in `quorate-terminal`, an upload is given up after this long without an answer.
const HAND_IN_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) enum Client {
    Library(Terminal, Connection),
    Web(Box<WebClient>),
}

pub(super) enum CallError {
    /// Nothing was recorded. Load or a lost server explains it.
    Unavailable,
    /// The call may have been carried out.
    Unknown,
    /// An answer that no load explains.
    Fault(anyhow::Error),
}

impl Client {
    /// It connects with its first call.
    pub(super) fn new(
        terminal: u32,
        identity: TerminalIdentity,
        shared: &Arc<Shared>,
    ) -> anyhow::Result<Self> {
        let encoding = match Software::of(terminal, &shared.part.country.size) {
            Software::Till => Encoding::GrpcWeb,
            Software::Json => Encoding::Json,
            Software::Library => {
                // A client that terminals shared would resume the TLS session of another one.
                let tls = TlsClient::anonymous(shared.part.authority_pem.as_bytes(), &shared.env)?;
                let gateways = shared.listeners(terminal).terminals;
                let connection = Connection::open(
                    &gateways,
                    &tls,
                    ConnectionOptions::default(),
                    shared.env.clone(),
                )?;
                return Ok(Self::Library(
                    Terminal::new(connection.clone(), identity),
                    connection,
                ));
            }
        };
        Ok(Self::Web(Box::new(WebClient::new(
            terminal, identity, encoding, shared,
        )?)))
    }

    /// Attempts that the library has repeated. A web client notes its own.
    pub(super) fn library_retries(&self) -> u64 {
        match self {
            Self::Library(_, connection) => connection.retries(),
            Self::Web(_) => 0,
        }
    }

    pub(super) async fn check(&self, id: RequestId, sale: &Sale) -> Result<v1::Verdict, CallError> {
        match self {
            Self::Library(terminal, _) => Ok(terminal.check_order(&sale.order, TIME_LIMIT).await?),
            Self::Web(web) => {
                let v1::RecordRequest {
                    citizen,
                    program,
                    quantity,
                    lines,
                    ..
                } = sale.to_message(id);
                let request = v1::CheckRequest {
                    citizen,
                    program,
                    quantity,
                    lines,
                    ..Default::default()
                };
                let answer: v1::CheckResponse =
                    Box::pin(web.call(("Ration", "Check"), request)).await?;
                Ok(answer.verdict.context("no verdict")?)
            }
        }
    }

    pub(super) async fn record(
        &self,
        id: RequestId,
        sale: &Sale,
    ) -> Result<v1::Verdict, CallError> {
        let answer = match self {
            Self::Library(terminal, _) => {
                terminal.record_order(id, &sale.order, TIME_LIMIT).await?
            }
            Self::Web(web) => {
                let request = v1::RecordRequest {
                    or_less: sale.order.or_less,
                    ..sale.to_message(id)
                };
                Box::pin(web.call(("Ration", "Record"), request)).await?
            }
        };
        Ok(answer.verdict.context("no verdict")?)
    }

    pub(super) async fn settle(
        &self,
        id: RequestId,
        (sale_id, sale): (RequestId, &Sale),
        steps: u32,
    ) -> Result<v1::SettleResponse, CallError> {
        let lines = [SaleLine::new(
            Some(sale.goods.product),
            sale.goods.decimals.amount(steps),
        )];
        let sold = sale.order.recorded_as(sale_id);
        match self {
            Self::Library(terminal, _) => {
                Ok(terminal.settle(id, &sold, &lines, TIME_LIMIT).await?)
            }
            Self::Web(web) => {
                let request = v1::SettleRequest {
                    request_id: id.to_string(),
                    citizen: Some(sold.citizen.to_message()),
                    program: sold.program.to_string(),
                    sale_request_id: sale_id.to_string(),
                    sealed_citizen: None,
                    lines: SaleLine::to_messages(&lines),
                };
                web.call(("Ration", "Settle"), request).await
            }
        }
    }

    pub(super) async fn stock(&self) -> Result<v1::GetStockResponse, CallError> {
        match self {
            Self::Library(terminal, _) => Ok(terminal.stock(TIME_LIMIT).await?),
            Self::Web(web) => {
                web.call(("Stock", "GetStock"), v1::GetStockRequest::default())
                    .await
            }
        }
    }

    /// Whether [`Self::hand_in`] would give up before it sends anything.
    pub(super) fn postpones_uploads(&self) -> bool {
        match self {
            Self::Library(terminal, _) => terminal.upload_delay() > HAND_IN_TIMEOUT,
            Self::Web(web) => web.postpones_uploads(),
        }
    }

    /// Makes one attempt, and returns the answers that have arrived. Slips that are due at once ignore a pause of uploads, which
    /// could last for minutes after a run.
    pub(super) async fn hand_in(
        &self,
        slips: &[SignedSlip],
        mode: SlipMode,
    ) -> anyhow::Result<Vec<v1::UploadSlipsResponse>> {
        match self {
            Self::Library(terminal, connection) => {
                let terminal = match mode {
                    SlipMode::InRounds => terminal.clone(),
                    SlipMode::AtOnce => terminal.over(connection.clone()),
                };
                let mut answers = Vec::new();
                let ended = terminal
                    .hand_in(slips, HAND_IN_TIMEOUT, |_, it| answers.push(it))
                    .await;
                answered(ended.map_err(CallError::from))?;
                Ok(answers)
            }
            Self::Web(web) => {
                if mode == SlipMode::AtOnce {
                    web.forget_upload_pause();
                }
                let slips = slips.iter().map(|it| it.message().clone()).collect();
                Ok(answered(web.hand_in(slips).await)?.unwrap_or_default())
            }
        }
    }
}

/// The answer of a call, if it has one. Only a fault is an error.
pub(super) fn answered<T>(result: Result<T, CallError>) -> anyhow::Result<Option<T>> {
    match result {
        Ok(answer) => Ok(Some(answer)),
        Err(CallError::Unavailable | CallError::Unknown) => Ok(None),
        Err(CallError::Fault(error)) => Err(error),
    }
}

impl From<anyhow::Error> for CallError {
    fn from(error: anyhow::Error) -> Self {
        Self::Fault(error)
    }
}

impl From<ReadError> for CallError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Unavailable(_) | ReadError::Session(SessionError::Unavailable(_)) => {
                Self::Unavailable
            }
            error => Self::Fault(error.into()),
        }
    }
}

impl From<WriteError> for CallError {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::OutcomeUnknown { .. } => Self::Unknown,
            WriteError::Unavailable(_) | WriteError::Session(SessionError::Unavailable(_)) => {
                Self::Unavailable
            }
            error => Self::Fault(error.into()),
        }
    }
}
