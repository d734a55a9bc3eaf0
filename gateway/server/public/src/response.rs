//! Responses to the public: the headers that all of them have, and a bound on the bytes that clients have not read yet.
//! While that is nearly reached, the rest is kept for networks that have little unread.

use std::{convert::Infallible, net::IpAddr, sync::Arc};

use bytes::Bytes;
use http::{
    HeaderMap, HeaderValue, Response, StatusCode,
    header::{
        ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
        ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, X_CONTENT_TYPE_OPTIONS,
    },
};
use http_body_util::{BodyExt as _, Full, combinators::UnsyncBoxBody};
use quorate_gateway_http::answer::Answer;
use quorate_link::{Share, Shares};

use crate::limits;

/// The body of every response.
pub(super) type Body = UnsyncBoxBody<Bytes, Infallible>;

/// The answer to a CORS preflight request.
pub(super) fn preflight() -> Answer {
    Answer::empty(StatusCode::NO_CONTENT)
        .with(
            ACCESS_CONTROL_ALLOW_METHODS,
            HeaderValue::from_static("GET, HEAD, OPTIONS"),
        )
        .with(
            ACCESS_CONTROL_ALLOW_HEADERS,
            HeaderValue::from_static(
                "Accept, Cache-Control, Content-Type, If-None-Match, Last-Event-ID, X-Requested-With",
            ),
        )
        .with(ACCESS_CONTROL_MAX_AGE, HeaderValue::from_static("86400"))
}

/// Bounds the memory of answers that clients have not read yet.
#[derive(Debug)]
pub(super) struct UnreadAnswers(Arc<Shares>);

/// Bytes that are counted as one.
const PERMIT_BYTES: usize = 1024;

/// Too many bytes of answers have not been read yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct TooManyBytes;

impl UnreadAnswers {
    pub(super) fn new() -> UnreadAnswers {
        UnreadAnswers(Shares::new(limits::PUBLIC_ANSWER_BYTES_MAX / PERMIT_BYTES))
    }

    /// The response to a client with this answer. Its body counts until the last byte was written to the socket.
    pub(super) fn response(
        &self,
        client: IpAddr,
        answer: Answer,
    ) -> Result<Response<Body>, TooManyBytes> {
        let Answer {
            status,
            headers,
            body,
        } = answer;
        let share = self.0.take(client, body.len().div_ceil(PERMIT_BYTES));
        let counted = Counted {
            bytes: body,
            _share: share.ok_or(TooManyBytes)?,
        };
        Ok(respond(status, headers, Bytes::from_owner(counted)))
    }
}

/// The response with a small answer, such as an error, whose body does not count.
pub(super) fn uncounted(answer: Answer) -> Response<Body> {
    respond(answer.status, answer.headers, answer.body.into())
}

fn respond(status: StatusCode, headers: HeaderMap, body: Bytes) -> Response<Body> {
    let mut response = Response::new(Full::new(body).boxed_unsync());
    *response.status_mut() = status;
    *response.headers_mut() = headers;
    allow_every_origin(response.headers_mut());
    response
}

/// Everything here is public, so scripts of every website may read it.
pub(super) fn allow_every_origin(headers: &mut HeaderMap) {
    headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    headers.insert(
        ACCESS_CONTROL_EXPOSE_HEADERS,
        HeaderValue::from_static("ETag, Retry-After"),
    );
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
}

struct Counted {
    bytes: Vec<u8>,
    /// Released when the last reference to the bytes is dropped.
    _share: Share,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_gateway_http::answer::JSON;

    use super::*;

    /// In different networks.
    const CLIENTS: [IpAddr; 2] = [
        IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1)),
        IpAddr::V4(std::net::Ipv4Addr::new(198, 51, 100, 1)),
    ];

    #[test]
    fn an_answer_counts_until_it_is_dropped() {
        let unread = UnreadAnswers::new();
        let large = || Answer::ok(JSON, vec![b' '; limits::PUBLIC_ANSWER_BYTES_MAX / 2]);
        let [one, other] = CLIENTS;
        let first = unread.response(one, large()).unwrap();
        assert!(
            unread.response(one, large()).is_err(),
            "the rest is for others"
        );
        let third = unread
            .response(other, Answer::ok(JSON, vec![b' ']))
            .unwrap();
        drop(first);
        let fourth = unread.response(one, large()).unwrap();
        drop((third, fourth));
    }

    #[test]
    fn a_client_that_reads_nothing_leaves_room_for_others() {
        let unread = UnreadAnswers::new();
        let [greedy, other] = CLIENTS;
        let list = || Answer::ok(JSON, vec![b' '; 1 << 20]);
        let unread_lists = std::iter::from_fn(|| unread.response(greedy, list()).ok());
        let unread_lists: Vec<_> = unread_lists.collect();
        assert!(unread.response(other, list()).is_ok());
        drop(unread_lists);
    }

    #[test]
    fn scripts_of_every_website_may_read_answers() {
        let response = uncounted(Answer::ok("text/plain", Vec::new()));
        assert_eq!(response.headers()["access-control-allow-origin"], "*");
    }
}
