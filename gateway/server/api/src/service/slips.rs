//! Paper sales that are uploaded later: a stream of slips in, a stream of results out.
//!
//! Each slip is decided on its own and answered once, in any order. One that cannot be decided within
//! [`limits::SLIP_TIMEOUT`] is answered `NOT_DECIDED` and can be uploaded again. The stream ends at a message that
//! cannot be decoded, when the session ends, and when the device is revoked.
//!
//! Any device of the session's site may upload the slips of another device of that site: the signature is checked with
//! the key of the device that wrote the slip. Slips that were signed with a revoked key, and those beyond the limit of a
//! device for a day, are `NOT_DECIDED` until an operator has accepted them, so they stay in the terminal's journal and do
//! not count.
//!
//! The first problem is reported, in this order: malformed, foreign device, signature, sealed ID, ID, program,
//! quantity, product; then what the citizen's shard rejects. The ration is no reason to reject a slip: the shard
//! records every authentic one.

mod ahead;
pub mod record;
mod suspensions;

use std::{pin::pin, sync::Arc, time::Duration};

use futures_util::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, BoxStream},
};
use quorate_gateway_access::{admission, auth::Session, errors};
use quorate_proto::v1::{
    HandInSlipsRequest, RecordSlipsResponse, Slip, UploadSlipsRequest, UploadSlipsResponse,
    slips_server::Slips,
};
use tonic::{Request, Response, Status, Streaming};

use super::Services;
use crate::limits;
use ahead::run_ahead;
use record::Recorder;

type Answers = BoxStream<'static, Result<UploadSlipsResponse, Status>>;

#[tonic::async_trait]
impl Slips for Services {
    type UploadSlipsStream = Answers;

    async fn upload_slips(
        &self,
        request: Request<Streaming<UploadSlipsRequest>>,
    ) -> Result<Response<Self::UploadSlipsStream>, Status> {
        let shared = &self.shared;
        let session = admission::Call::of(&request).session()?;
        let deadline = shared.admission.stream_deadline(&request)?;
        let slips = request.into_inner().map_ok(|message| message.slip);
        let slips = slips.map_err(admission::with_reason);
        self.record_all(session, deadline, slips.boxed()).await
    }

    type HandInSlipsStream = Answers;

    async fn hand_in_slips(
        &self,
        request: Request<HandInSlipsRequest>,
    ) -> Result<Response<Self::HandInSlipsStream>, Status> {
        let deadline = self.shared.admission.stream_deadline(&request)?;
        self.record_listed(request, deadline).await
    }

    async fn record_slips(
        &self,
        request: Request<HandInSlipsRequest>,
    ) -> Result<Response<RecordSlipsResponse>, Status> {
        let env = self.shared.env();
        let deadline = self
            .shared
            .admission
            .deadline(&request, admission::TERMINAL)?;
        let decided = self
            .record_listed(request, Some(deadline))
            .await?
            .into_inner();
        let mut decided =
            pin!(decided.take_until(env.sleep(deadline.saturating_sub(env.monotonic()))));
        let mut answers = Vec::new();
        while let Some(answer) = decided.next().await {
            match answer {
                Ok(answer) => answers.push(answer),
                Err(status) if answers.is_empty() => return Err(status),
                // The caller must learn what was recorded. If the error lasts, its next call gets it.
                Err(_) => break,
            }
        }
        Ok(Response::new(RecordSlipsResponse { answers }))
    }
}

impl Services {
    async fn record_listed(
        &self,
        request: Request<HandInSlipsRequest>,
        deadline: Option<Duration>,
    ) -> Result<Response<Answers>, Status> {
        let session = admission::Call::of(&request).session()?;
        let slips = request.into_inner().slips;
        if slips.len() > limits::SLIPS_HANDED_IN_MAX {
            let message = format!(
                "at most {} slips can be sent at once",
                limits::SLIPS_HANDED_IN_MAX
            );
            return Err(errors::invalid("slips", message));
        }
        let slips = stream::iter(slips).map(|slip| Ok(Some(slip)));
        self.record_all(session, deadline, slips.boxed()).await
    }

    /// Reads the next slip only when the one before is admitted, so an upload that waits holds a single message.
    async fn record_all(
        &self,
        session: Session,
        deadline: Option<Duration>,
        slips: BoxStream<'static, Result<Option<Slip>, Status>>,
    ) -> Result<Response<Answers>, Status> {
        let permit = self.shared.admission.admit_slip_stream()?;
        let recorder = Arc::new(Recorder::new(self.shared.clone(), session, deadline));
        recorder.check_access().await?;
        // Ends at the first error. So does the call, and a later slip would be recorded without an answer.
        let admitted = stream::try_unfold((slips, recorder), |(mut slips, recorder)| async move {
            let Some(slip) = slips.try_next().await? else {
                return Ok::<_, Status>(None);
            };
            let recording = recorder.clone().admit(slip).await?;
            Ok(Some((recording, (slips, recorder))))
        });
        let jobs = admitted.map(async |recording| Ok(recording?.await));
        let answers = run_ahead(jobs, limits::SLIPS_AT_ONCE, self.shared.env());
        // Holds the permit until the stream ends.
        let answers = answers.inspect(move |_| {
            let _permit = &permit;
        });
        Ok(Response::new(answers.boxed()))
    }
}
