//! The stock API of March 2020, which hundreds of apps use: `/corona19-masks/v1`.
//!
//! Its answers never change, byte for byte, oddities included: `page` is a string, coordinates always have a decimal
//! point, and an unknown value is `null`. Apps do not check the status, so no parameter causes an error: one that
//! cannot be read is ignored, and one out of bounds is moved to the nearest bound. Two details of the original are not
//! known. Here, a request without coordinates uses those of Seoul's city hall, and the address of a whole province
//! finds nothing.

mod query;
mod rows;

use http::StatusCode;
use quorate_gateway_http::answer::{Answer, JSON};
use quorate_gateway_view::sites::SiteIndex;

use super::app::App;
use query::Query;

/// Path under which the API is served.
pub(super) const BASE: &str = "/corona19-masks/v1";

/// Answers a GET below [`BASE`].
pub(super) fn answer(app: &App, path: &str, query: Option<&str>) -> Answer {
    let query = Query::new(query.unwrap_or(""));
    let index = app.snapshot.index();
    let body = match path.strip_prefix(BASE) {
        Some("/storesByGeo/json") => by_place(&index, &query),
        Some("/storesByAddr/json") => by_address(&index, &query),
        Some("/stores/json") => rows::stores(&index, &query),
        Some("/sales/json") => rows::sales(&index, &query, &app.snapshot.shown()),
        _ => return not_found(),
    };
    Answer::ok(JSON, body).briefly_cached()
}

fn by_place(index: &SiteIndex, query: &Query<'_>) -> Vec<u8> {
    let near = index.places.within(query.place(), query.radius_m());
    let mut body = Vec::with_capacity(rows::bytes(near.len()));
    body.extend_from_slice(b"{\"count\":");
    body.extend_from_slice(near.len().to_string().as_bytes());
    rows::append_stores(&mut body, index, near.iter().map(|near| near.site));
    body
}

fn by_address(index: &SiteIndex, query: &Query<'_>) -> Vec<u8> {
    let address = query.address();
    let found = index.addresses.find(&address);
    let mut body = Vec::with_capacity(rows::bytes(found.len()) + address.len());
    body.extend_from_slice(b"{\"address\":");
    serde_json::to_writer(&mut body, &address).expect("strings can be written as JSON");
    body.extend_from_slice(b",\"count\":");
    body.extend_from_slice(found.len().to_string().as_bytes());
    rows::append_stores(&mut body, index, found.into_iter());
    body
}

/// The texts need no escaping.
fn error(status: StatusCode, code: &str, message: &str, details: &str) -> Answer {
    let error = format!(r#"{{"errorCode":"{code}","message":"{message}","details":"{details}"}}"#);
    Answer::new(status, JSON, format!(r#"{{"error":{error}}}"#).into())
}

/// Reads every parameter, for the fuzzers.
pub fn read(query: &str) {
    let query = Query::new(query);
    let _ = (query.place(), query.radius_m(), query.address());
    let _ = (query.page(), query.per_page());
}

pub(super) fn not_found() -> Answer {
    error(
        StatusCode::NOT_FOUND,
        "300",
        "Not Found Exception",
        "URL not found.",
    )
}

pub(super) fn method_not_allowed() -> Answer {
    error(
        StatusCode::METHOD_NOT_ALLOWED,
        "405",
        "Method Not Allowed Exception",
        "Use GET.",
    )
}

/// Too many answers have not been read yet.
pub(super) fn throttled() -> Answer {
    error(
        StatusCode::TOO_MANY_REQUESTS,
        "429",
        "Too Many Requests Exception",
        "Try again in a few seconds.",
    )
    .retry_later()
}

#[cfg(test)]
mod tests;
