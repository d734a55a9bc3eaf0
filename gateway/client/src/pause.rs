//! The pauses that an overloaded gateway asks for in the headers of an answer.

use std::time::Duration;

use quorate_link::intake::{PAUSE_HEADER, UPLOAD_PAUSE_HEADER};
use quorate_proto::v1::{RecordRequest, RecordResponse};
use tonic::{Request, Response, Status, metadata::MetadataMap};

use crate::rpc::{RationClient, WriteAnswer};

/// Gateways ask for no more. A wrong value must not stop a terminal for the day.
const PAUSE_MAX: Duration = Duration::from_secs(120);
/// The same for uploads.
const UPLOAD_PAUSE_MAX: Duration = Duration::from_secs(600);

pub(crate) struct Recorded {
    pub(crate) answer: RecordResponse,
    pub(crate) pause: Option<Duration>,
    pub(crate) upload_pause: Duration,
}

/// As `RationClient::record`.
pub(crate) async fn record(
    client: &mut RationClient,
    request: Request<RecordRequest>,
) -> Result<Response<Recorded>, Status> {
    let response = client.record(request).await?;
    let pause = duration(response.metadata(), PAUSE_HEADER).map(|it| it.min(PAUSE_MAX));
    let upload_pause = of_uploads(response.metadata());
    Ok(response.map(|answer| Recorded {
        answer,
        pause,
        upload_pause,
    }))
}

/// Zero if the headers ask for none.
pub(crate) fn of_uploads(headers: &MetadataMap) -> Duration {
    let pause = duration(headers, UPLOAD_PAUSE_HEADER);
    pause.unwrap_or_default().min(UPLOAD_PAUSE_MAX)
}

fn duration(headers: &MetadataMap, name: &str) -> Option<Duration> {
    let milliseconds = headers.get(name)?.to_str().ok()?.parse().ok()?;
    Some(Duration::from_millis(milliseconds))
}

impl WriteAnswer for Recorded {
    fn answered(&self) -> Option<&str> {
        self.answer.answered()
    }
}
