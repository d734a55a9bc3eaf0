//! Follows a verification of the cluster over one stream.
//!
//! The stream is not repeated when it breaks. The caller opens another one with the parts that it saved last.

use std::time::Duration;

use quorate_proto::admin::{
    RunVerificationRequest, RunVerificationResponse, run_verification_response::Event,
};
use tonic::{Request, Status, Streaming};

use crate::{
    connection::Connection,
    deadline::{Deadline, in_time},
    error::{AdminError, Failed},
    operator::Operator,
    outcome::Attempt,
    rpc::{AdminClient, ServiceClient as _},
};

/// A gateway reports every 2 s. One that is silent for this long is given up.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// A verification in progress. The gateway stops working on it when this is dropped.
pub struct Verification {
    events: Streaming<RunVerificationResponse>,
    connection: Connection,
    /// The index and the address of the gateway.
    gateway: (usize, String),
}

impl Operator {
    /// Continues a verification from its `saved` parts, or begins one if there are none. `time_limit` is for reaching a
    /// gateway; the verification itself has none.
    ///
    /// # Errors
    /// See [`AdminError`].
    pub async fn verification(
        &self,
        saved: &[RunVerificationRequest],
        time_limit: Duration,
    ) -> Result<Verification, AdminError> {
        let connection = self.connection().clone();
        let deadline = Deadline::after(connection.env(), time_limit);
        let opened = connection.call(deadline, |channel, _| {
            let saved =
                connection.preferring_majority(Request::new(tokio_stream::iter(saved.to_vec())));
            async move { AdminClient::over(channel).run_verification(saved).await }
        });
        let events = opened.await.map_err(Failed::into_admin)?.into_inner();
        let (index, address, _) = connection.channel();
        let gateway = (index, address.to_owned());
        Ok(Verification {
            events,
            connection,
            gateway,
        })
    }
}

impl Verification {
    /// The next event. The result is the last one.
    ///
    /// # Errors
    /// The saved parts were rejected, or the gateway is lost. The next call then tries another gateway first.
    pub async fn next(&mut self) -> Result<Event, AdminError> {
        let status = loop {
            let env = self.connection.env();
            match in_time(env, SILENCE_MAX, self.events.message()).await {
                Ok(Some(RunVerificationResponse { event: Some(event) })) => return Ok(event),
                // An event of a later release.
                Ok(Some(_)) => {}
                Ok(None) => break Status::unavailable("the stream ended early"),
                Err(status) => break status,
            }
        };
        let (judged, (index, address)) = (Attempt::judge(&status), &self.gateway);
        if judged.unreachable {
            self.connection.leave(*index);
        }
        Err(Failed::new(judged, &status, address, 1, false).into_admin())
    }
}
