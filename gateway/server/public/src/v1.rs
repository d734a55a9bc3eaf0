//! Our own public API: `/v1`.
//!
//! An invalid or unknown parameter is an error that names it. Times are RFC 3339 with the offset of the program's time
//! zone. Every answer says how old its data can be.

pub mod deltas;
mod formats;
pub(super) mod programs;
mod query;
pub(super) mod rows;
pub(super) mod site;
pub(super) mod sites;
pub(super) mod status;
pub(super) mod today;

use http::StatusCode;
use quorate_gateway_http::answer::{Answer, PROBLEM};
use serde::Serialize;

use query::ParameterError;

/// An error (RFC 9457).
#[derive(Debug, Serialize, utoipa::ToSchema)]
pub(super) struct Problem<'a> {
    /// Always `about:blank`.
    #[serde(rename = "type")]
    kind: &'a str,
    title: &'a str,
    status: u16,
    /// What is wrong and what to do.
    detail: &'a str,
    /// The invalid parameter.
    #[serde(skip_serializing_if = "Option::is_none")]
    parameter: Option<&'a str>,
}

pub(super) fn problem(status: StatusCode, detail: &str, parameter: Option<&str>) -> Answer {
    let problem = Problem {
        kind: "about:blank",
        title: status.canonical_reason().unwrap_or("Error"),
        status: status.as_u16(),
        detail,
        parameter,
    };
    let body = serde_json::to_vec(&problem).expect("strings can be written as JSON");
    Answer::new(status, PROBLEM, body)
}

/// Reads the parameters of every path, for the fuzzers.
pub fn read(query: &str, accept: &str) {
    let _ = query::SitesQuery::parse(Some(query), Some(accept));
    let _ = query::Pairs::new(Some(query)).finish(&[]);
}

pub(super) fn not_found() -> Answer {
    let detail = "there is no such path; /v1/openapi.json lists all of them";
    problem(StatusCode::NOT_FOUND, detail, None)
}

/// Too many answers have not been read yet.
pub(super) fn throttled() -> Answer {
    let detail = "the service is busy; try again in a few seconds";
    problem(StatusCode::TOO_MANY_REQUESTS, detail, None).retry_later()
}

impl From<ParameterError> for Answer {
    fn from(error: ParameterError) -> Answer {
        problem(
            StatusCode::BAD_REQUEST,
            &error.detail,
            Some(&error.parameter),
        )
    }
}

#[cfg(test)]
mod tests;
