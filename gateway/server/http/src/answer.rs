//! An answer over HTTP, before it becomes a response.

use http::{
    HeaderMap, HeaderName, HeaderValue, StatusCode,
    header::{CACHE_CONTROL, CONTENT_TYPE, RETRY_AFTER, VARY},
};

use crate::limits;

/// The content type of JSON.
pub const JSON: &str = "application/json";
/// The content type of an error in JSON, as in RFC 9457.
pub const PROBLEM: &str = "application/problem+json";

/// An answer before it becomes a response.
#[derive(Debug)]
pub struct Answer {
    /// The status code.
    pub status: StatusCode,
    /// They include the content type.
    pub headers: HeaderMap,
    /// The whole body.
    pub body: Vec<u8>,
}

impl Answer {
    /// An answer with this status and body.
    pub fn new(status: StatusCode, content_type: &'static str, body: Vec<u8>) -> Answer {
        let headers =
            HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static(content_type))]);
        Answer {
            status,
            headers,
            body,
        }
    }

    /// The same with status 200.
    pub fn ok(content_type: &'static str, body: Vec<u8>) -> Answer {
        Answer::new(StatusCode::OK, content_type, body)
    }

    /// Status 200, with `value` as JSON.
    pub fn json(value: &impl serde::Serialize) -> Answer {
        let body = serde_json::to_vec(value);
        Answer::ok(
            JSON,
            body.expect("strings and finite numbers can be written as JSON"),
        )
    }

    /// Without a body.
    pub fn empty(status: StatusCode) -> Answer {
        Answer {
            status,
            headers: HeaderMap::new(),
            body: Vec::new(),
        }
    }

    /// Sets a header.
    pub fn with(mut self, name: HeaderName, value: HeaderValue) -> Answer {
        self.headers.insert(name, value);
        self
    }

    /// Tells caches that a request with another value of this header may get another answer.
    pub fn varies_by(self, header: &'static str) -> Answer {
        // In one line: some caches read only the last of several.
        let all = match self.headers.get(VARY) {
            Some(others) => [others.as_bytes(), b", ", header.as_bytes()].concat(),
            None => header.into(),
        };
        self.with(VARY, all.try_into().expect("names of headers are ASCII"))
    }

    /// For data that can change with the next sale: caches may keep it for a second.
    pub fn briefly_cached(self) -> Answer {
        self.with(CACHE_CONTROL, HeaderValue::from_static("public, max-age=1"))
    }

    /// For data that does not change while this process runs.
    pub fn long_cached(self) -> Answer {
        self.with(
            CACHE_CONTROL,
            HeaderValue::from_static("public, max-age=3600"),
        )
    }

    /// Adds the header `Retry-After`.
    pub fn retry_later(self) -> Answer {
        self.with(
            RETRY_AFTER,
            HeaderValue::from(limits::PUBLIC_RETRY_AFTER_SECONDS),
        )
    }
}
