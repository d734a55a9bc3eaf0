//! The pause that an overloaded gateway asks for in the answer to a sale.

use std::time::Duration;

use quorate_link::intake::PAUSE_HEADER;
use quorate_proto::v1::{RecordRequest, RecordResponse};
use tonic::{Request, Response, Status};

use crate::rpc::{RationClient, WriteAnswer};

/// Gateways ask for no more. A wrong value must not stop a terminal for the day.
const PAUSE_MAX: Duration = Duration::from_secs(60);

pub(crate) struct Recorded {
    pub(crate) answer: RecordResponse,
    pub(crate) pause: Option<Duration>,
}

/// As `RationClient::record`.
pub(crate) async fn record(
    client: &mut RationClient,
    request: Request<RecordRequest>,
) -> Result<Response<Recorded>, Status> {
    let response = client.record(request).await?;
    let pause_ms = response
        .metadata()
        .get(PAUSE_HEADER)
        .and_then(|it| it.to_str().ok()?.parse().ok());
    let pause = pause_ms.map(|it| PAUSE_MAX.min(Duration::from_millis(it)));
    Ok(response.map(|answer| Recorded { answer, pause }))
}

impl WriteAnswer for Recorded {
    fn answered(&self) -> Option<&str> {
        self.answer.answered()
    }
}
