//! Plain HTTP for browsers, as the public API, the tills and the console share it, and the texts of their pages (`languages`).

#![forbid(unsafe_code)]

pub mod answer;
pub mod etag;
mod fair_lock;
pub mod gzip;
pub mod http1;
pub mod languages;
pub mod limits;
pub mod web;

use http::{HeaderValue, Response};

/// Asks a proxy to pass each part of a stream on at once. nginx would wait until its buffer is full.
pub fn unbuffered<B>(mut response: Response<B>) -> Response<B> {
    let headers = response.headers_mut();
    headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
    response
}

/// The headers of a test's request.
#[doc(hidden)]
#[must_use]
pub fn headers(list: &[(&'static str, &str)]) -> http::HeaderMap {
    let pair = |(name, value): &(&'static str, &str)| {
        let name = http::HeaderName::from_static(name);
        (name, value.parse().expect("a valid value"))
    };
    list.iter().map(pair).collect()
}
