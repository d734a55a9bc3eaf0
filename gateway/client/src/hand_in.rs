//! Uploading slips over one stream.
//!
//! Each answer is passed to the caller once, as it arrives. A slip without an answer when the stream ends may or may
//! not be recorded; it can be uploaded again as it is. Retries are up to the
//! caller, who has the journal.

use std::{collections::BTreeSet, pin::pin, time::Duration};

use quorate_proto::{
    ids::RequestId,
    v1::{UploadSlipsRequest, UploadSlipsResponse, slips_client::SlipsClient},
};
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Request, Status};

use crate::{
    deadline::Deadline,
    error::{Failed, MalformedAnswer, ReadError},
    outcome::Attempt,
    slip::SignedSlip,
    terminal::Terminal,
};

/// Slips that are sent before the gateway has accepted the upload: about one read. After an outage it rejects most uploads, and
/// reading all their slips would take the time of customers.
const SLIPS_AHEAD_MAX: usize = 8;

/// The messages of an upload that are not sent yet. Dropping it ends the upload without them.
struct HeldBack<T>(Vec<T>, mpsc::UnboundedSender<T>);

impl Terminal {
    /// The time for which [`Terminal::hand_in`] sends nothing, because a gateway was overloaded.
    #[must_use]
    pub fn upload_delay(&self) -> Duration {
        self.note_last_deferral();
        self.turn().upload_delay(self.connection().env())
    }

    fn note_last_deferral(&self) {
        if let Some(deferral) = self.connection().last_deferral() {
            self.turn().was_deferred(deferral);
        }
    }

    async fn wait_for_upload(&self, patience: Duration) -> Result<(), ReadError> {
        let env = self.connection().env();
        self.note_last_deferral();
        let turn = self
            .turn()
            .wait_for_upload(Deadline::after(env, patience), env);
        turn.await.map_err(Failed::into_read)
    }

    /// Uploads slips in one attempt. Calls `answered` for each as it is decided, in any order. Ends when all are
    /// answered, or when no answer arrives for `patience`.
    ///
    /// # Errors
    /// See [`ReadError`]: the login failed, or the stream ended early. Answers received until then are valid; the
    /// other slips can be uploaded again.
    pub async fn hand_in(
        &self,
        slips: &[SignedSlip],
        patience: Duration,
        mut answered: impl FnMut(RequestId, UploadSlipsResponse) + Send,
    ) -> Result<(), ReadError> {
        let connection = self.connection();
        let env = connection.env();
        self.wait_for_upload(patience).await?;
        let mut replaced = false;
        loop {
            let deadline = Deadline::after(env, patience);
            let session = self
                .sessions()
                .session_for_slips(connection, deadline)
                .await;
            let session = session.inspect_err(|error| self.turn().login_failed(error, env));
            let session = session.map_err(ReadError::Session)?;
            let route = connection.route(Deadline::after(env, patience)).await;
            let (gateway, link) = route.map_err(Failed::into_read)?;
            // The connection may have had to wait meanwhile.
            self.wait_for_upload(patience).await?;
            let messages = slips.iter().map(|slip| UploadSlipsRequest {
                slip: Some(slip.message().clone()),
            });
            let (messages, held_back) = begin_upload(messages.collect());
            let mut open: BTreeSet<_> = slips.iter().map(SignedSlip::request_id).collect();
            let mut is_busy = false;
            let streamed = async {
                let link = link?;
                let mut request = Request::new(messages);
                session.authorize(&mut request);
                let mut client = SlipsClient::new(link.channel.clone());
                let late = |_| Status::unavailable("no answer in time");
                let opened = pin!(client.upload_slips(request));
                let stream = env.timeout(patience, link.run(opened, patience)).await;
                is_busy = stream.is_err() && link.is_busy();
                let mut stream = stream.map_err(late)??.into_inner();
                if let Some(rest) = held_back {
                    rest.send();
                }
                while !open.is_empty() {
                    // Slips wait behind customers, so silence is usual here, and a probe would only add load and connections.
                    // If the gateway is gone, the next call finds that out.
                    let answer = env.timeout(patience, stream.message()).await;
                    is_busy = answer.is_err();
                    let answer = answer.map_err(late)??;
                    let answer =
                        answer.ok_or_else(|| Status::unavailable("the stream ended early"))?;
                    let slip = RequestId::parse(&answer.request_id).ok();
                    let slip = slip.filter(|id| answer.is_decided() && open.remove(id));
                    let slip = slip.ok_or_else(|| {
                        let unreadable = MalformedAnswer("not the outcome of a slip that was sent");
                        Status::internal(unreadable.to_string())
                    })?;
                    answered(slip, answer);
                }
                Ok::<(), Status>(())
            };
            let Err(status) = streamed.await else {
                self.turn().answered(env);
                return Ok(());
            };
            self.turn().attempt_failed(&status, env);
            let judged = Attempt::judge(&status);
            if judged.unreachable && !is_busy {
                connection.leave(gateway);
            }
            // An expired session is refused before the first answer.
            if judged.session_over() && !replaced {
                self.sessions().refused(&session);
                replaced = true;
                continue;
            }
            return Err(
                Failed::new(judged, &status, connection.address(gateway), 1, false).into_read(),
            );
        }
    }
}

/// Returns a stream that has the first few messages, and the others if there are any.
fn begin_upload<T>(mut messages: Vec<T>) -> (UnboundedReceiverStream<T>, Option<HeldBack<T>>) {
    let (sender, receiver) = mpsc::unbounded_channel();
    let rest = (messages.len() > SLIPS_AHEAD_MAX)
        .then(|| HeldBack(messages.split_off(SLIPS_AHEAD_MAX), sender.clone()));
    HeldBack(messages, sender).send();
    (receiver.into(), rest)
}

impl<T> HeldBack<T> {
    fn send(self) {
        let Self(messages, sender) = self;
        for message in messages {
            let _call_has_ended = sender.send(message);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt as _, StreamExt as _};

    use super::*;

    #[test]
    fn a_long_upload_is_sent_whole_only_if_it_is_accepted() {
        for (is_accepted, expected) in [(true, 100 - SLIPS_AHEAD_MAX), (false, 0)] {
            let (mut messages, rest) = begin_upload(vec![(); 100]);
            let ahead = std::iter::from_fn(|| messages.next().now_or_never()?);
            assert_eq!(ahead.count(), SLIPS_AHEAD_MAX);
            if let Some(rest) = rest.filter(|_| is_accepted) {
                rest.send();
            }
            assert_eq!(messages.count().now_or_never(), Some(expected));
        }
    }

    #[test]
    fn a_short_upload_ends_without_waiting() {
        let (messages, _rest) = begin_upload(vec![(); SLIPS_AHEAD_MAX]);
        assert_eq!(messages.count().now_or_never(), Some(SLIPS_AHEAD_MAX));
    }
}
