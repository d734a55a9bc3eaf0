//! The message of a request, which must arrive in time.

use std::{
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Body as HttpBody, Frame, SizeHint};
use quorate_link::{BoxFuture, Env};
use tonic::{Status, body::Body};

use crate::{errors, limits};

/// Before each message: whether it is compressed, and its length.
const PREFIX_BYTES: usize = 5;

/// Receives the whole message of a terminal, without decoding it.
pub(super) async fn receive(body: Body, time: Duration, env: &Env) -> Result<Body, Status> {
    let received = env.timeout(time, collect(body)).await;
    let message = received.map_err(|_| errors::message_late())??;
    Ok(Body::new(Full::new(message)))
}

/// The same without a time limit, for a body that has one or has arrived.
pub async fn collect(mut body: Body) -> Result<Bytes, Status> {
    let mut message = BytesMut::new();
    let mut only = Bytes::new();
    while let Some(frame) = body.frame().await {
        let Ok(part) = frame?.into_data() else {
            continue;
        };
        if message.len() + only.len() + part.len()
            > limits::TERMINAL_MESSAGE_BYTES_MAX + PREFIX_BYTES
        {
            return Err(errors::message_too_large());
        }
        // Usually there is one part, which needs no copy.
        if message.is_empty() && only.is_empty() {
            only = part;
        } else {
            message.extend_from_slice(&std::mem::take(&mut only));
            message.extend_from_slice(&part);
        }
    }
    Ok(match message.is_empty() {
        true => only,
        false => message.freeze(),
    })
}

/// The body of a request that is read by its service, with a limit for the time that the service waits for the client.
pub(super) struct Timed {
    body: Body,
    limit: Limit,
    env: Env,
    /// Runs from the first time that the service waits for the client.
    timer: Option<BoxFuture<'static, ()>>,
}

/// What must arrive in time.
#[derive(Clone, Copy, Debug)]
pub(super) enum Limit {
    /// The whole body.
    Whole(Duration),
    /// The next part of it.
    NextPart(Duration),
}

impl Timed {
    pub(super) fn new(body: Body, limit: Limit, env: Env) -> Timed {
        Timed {
            body,
            limit,
            env,
            timer: None,
        }
    }
}

impl HttpBody for Timed {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let Timed {
            body,
            limit,
            env,
            timer,
        } = &mut *self;
        let frame = Pin::new(body).poll_frame(cx);
        let time = match *limit {
            Limit::Whole(time) => time,
            Limit::NextPart(time) => {
                if frame.is_ready() {
                    *timer = None;
                }
                time
            }
        };
        if frame.is_ready() {
            return frame;
        }
        let timer = timer.get_or_insert_with(|| env.sleep(time));
        let late = timer.as_mut().poll(cx);
        late.map(|()| Some(Err(errors::message_late())))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use futures_util::{FutureExt as _, StreamExt as _, stream};
    use http_body_util::StreamBody;
    use quorate_proto::status::{ErrorReason, reason_of};

    use super::*;

    /// A client that sends these parts, and then nothing, without ending its message.
    fn unfinished(parts: Vec<&'static [u8]>) -> Body {
        let frame = |part| Ok::<_, Status>(Frame::data(Bytes::from_static(part)));
        let parts = stream::iter(parts.into_iter().map(frame));
        Body::new(StreamBody::new(parts.chain(stream::pending())))
    }

    #[tokio::test]
    async fn a_message_that_never_ends_is_given_up() {
        let env = Env::system();
        let time = Duration::from_millis(10);
        let status = receive(unfinished(vec![b"part"]), time, &env).await;
        let reason = reason_of(&status.err().unwrap());
        assert_eq!(reason, Some(ErrorReason::DeadlinePassed));

        for limit in [Limit::Whole(time), Limit::NextPart(time)] {
            let mut timed = Timed::new(unfinished(vec![b"part"]), limit, env.clone());
            assert!(timed.frame().await.unwrap().is_ok());
            let status = timed.frame().await.unwrap().unwrap_err();
            assert_eq!(reason_of(&status), Some(ErrorReason::DeadlinePassed));
        }
    }

    #[tokio::test]
    async fn a_message_that_arrives_in_drops_is_given_up() {
        let env = Env::system();
        let drops = stream::unfold(env.clone(), |env| async {
            env.sleep(Duration::from_millis(1)).await;
            Some((Ok::<_, Status>(Frame::data(Bytes::from_static(b"."))), env))
        });
        let body = Body::new(StreamBody::new(Box::pin(drops)));
        let mut timed = Timed::new(body, Limit::Whole(Duration::from_millis(20)), env);
        let status = loop {
            if let Err(status) = timed.frame().await.unwrap() {
                break status;
            }
        };
        assert_eq!(reason_of(&status), Some(ErrorReason::DeadlinePassed));
    }

    #[test]
    fn a_message_is_received_whole() {
        let parts: [&'static [u8]; 3] = [b"a", b"bc", b"d"];
        let frames = parts.map(|part| Ok::<_, Status>(Frame::data(Bytes::from_static(part))));
        let body = Body::new(StreamBody::new(stream::iter(frames)));
        let env = Env::system();
        let received = receive(body, Duration::MAX, &env);
        let received = received.now_or_never().unwrap().unwrap();
        let message = received.collect().now_or_never().unwrap().unwrap();
        assert_eq!(message.to_bytes(), "abcd");
    }

    #[test]
    fn a_message_above_the_limit_is_not_kept() {
        let part: &'static [u8] = &[0; 1 << 10];
        let parts = vec![part; limits::TERMINAL_MESSAGE_BYTES_MAX / part.len() + 1];
        let env = Env::system();
        let received = receive(unfinished(parts), Duration::MAX, &env);
        let status = received.now_or_never().unwrap().err().unwrap();
        assert_eq!(reason_of(&status), Some(ErrorReason::MessageTooLarge));
    }
}
