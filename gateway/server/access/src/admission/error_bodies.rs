//! Errors that have a body, as those of the Connect protocol do.
//!
//! An error of gRPC is one frame of headers. A body stays in memory until the client takes it, so these errors are counted as
//! [`OpenCalls`] of their own.
//!
//! The guard also rejects many calls unread. HTTP/1.1 must then close the connection, and a client that is still sending may lose the
//! error. So the rest of the request is read and dropped first.

use std::sync::Arc;

use futures_util::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, Fuse},
};
use http::{Request, Response};
use http_body_util::{BodyDataStream, BodyExt as _, StreamBody};
use hyper::body::Frame;
use parking_lot::Mutex;
use quorate_link::{Env, PeerInfo};
use tonic::body::Body;

use super::open_calls::{OpenCalls, Owner};
use crate::limits;
use crate::overload::network_of;

/// The errors that the clients of one listener have not taken yet.
#[derive(Clone)]
pub struct ErrorBodies {
    /// The listener runs its [`OpenCalls::close_stalled`].
    pub open: Arc<OpenCalls>,
    env: Env,
}

/// What is needed to answer one request with an error.
pub struct Rejectable {
    error_bodies: ErrorBodies,
    peer: Option<PeerInfo>,
    /// Shared with the request.
    body: Arc<Mutex<Fuse<BodyDataStream<Body>>>>,
}

impl ErrorBodies {
    /// One for each listener.
    pub fn new(env: Env) -> ErrorBodies {
        let open = OpenCalls::new(env.clone());
        ErrorBodies { open, env }
    }

    /// Keeps access to the body of a request, which the guard may drop.
    pub fn prepare(&self, request: &mut Request<Body>) -> Rejectable {
        let body = std::mem::take(request.body_mut());
        let body = Arc::new(Mutex::new(body.into_data_stream().fuse()));
        let shared = body.clone();
        let parts = stream::poll_fn(move |cx| shared.lock().poll_next_unpin(cx));
        *request.body_mut() = Body::new(StreamBody::new(parts.map_ok(Frame::data)));
        Rejectable {
            error_bodies: self.clone(),
            peer: request.extensions().get().cloned(),
            body,
        }
    }
}

impl Rejectable {
    /// Returns the error when the request has ended. If too many errors are waiting, returns its headers alone and at once.
    pub async fn reject(self, error: Response<Body>) -> Response<Body> {
        let ErrorBodies { open, env } = &self.error_bodies;
        let network = network_of(self.peer.as_ref().and_then(PeerInfo::address));
        let Ok(call) = open.open(Owner::Network(network), self.peer.clone()) else {
            return error.map(|_| Body::empty());
        };
        // After the time limit, HTTP ends the stream or the connection instead.
        let _ = env
            .timeout(limits::REJECTED_REQUEST_TIMEOUT, self.discard())
            .await;
        call.answer(error)
    }

    async fn discard(&self) {
        let mut parts = stream::poll_fn(|cx| self.body.lock().poll_next_unpin(cx));
        let mut bytes = 0;
        while bytes <= limits::TERMINAL_MESSAGE_BYTES_MAX
            && let Some(Ok(part)) = parts.next().await
        {
            bytes += part.len();
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use bytes::Bytes;
    use futures_util::FutureExt as _;
    use hyper::body::Body as _;
    use tonic::Status;

    use super::*;

    fn error() -> Response<Body> {
        Response::new(Body::new("an error".to_owned()))
    }

    /// A client that sends without end, and the number of its parts that were read.
    fn endless() -> (Request<Body>, Arc<Mutex<usize>>) {
        let read = Arc::new(Mutex::new(0));
        let counted = read.clone();
        let parts = stream::repeat_with(move || {
            *counted.lock() += 1;
            Ok::<_, Status>(Frame::data(Bytes::from_static(&[0; 1 << 10])))
        });
        (Request::new(Body::new(StreamBody::new(parts))), read)
    }

    #[tokio::test]
    async fn a_rejected_request_is_read_up_to_the_size_of_a_message() {
        let (mut request, read) = endless();
        let rejectable = ErrorBodies::new(Env::system()).prepare(&mut request);
        drop(request);
        rejectable.reject(error()).await;
        assert_eq!(*read.lock(), (limits::TERMINAL_MESSAGE_BYTES_MAX >> 10) + 1);
    }

    #[tokio::test]
    async fn errors_have_no_body_while_too_many_are_not_taken() {
        let error_bodies = ErrorBodies::new(Env::system());
        let with_body = || {
            let rejectable = error_bodies.prepare(&mut Request::default());
            let response = rejectable.reject(error()).now_or_never().unwrap();
            Some(response).filter(|response| !response.body().is_end_stream())
        };
        let waiting: Vec<_> = std::iter::from_fn(with_body).collect();
        assert_eq!(waiting.len(), limits::CALLS_SHARED_FREELY);
        drop(waiting);
        assert!(with_body().is_some());
    }
}
