//! `/v1/today`: who may buy today, and how many, by the rule in force.

use http::StatusCode;
use quorate_gateway_http::answer::Answer;

use super::{problem, query::ParameterError, sites};
use crate::{app::App, today::Today};

pub(crate) const PATH: &str = "/v1/today";

/// Who may buy today, and how many.
#[utoipa::path(
    get,
    path = PATH,
    tag = "stock",
    operation_id = "getToday",
    params(
        ("program" = Option<String>, Query, description = "By default the cluster's default"),
        ("product" = Option<String>, Query, description = "By default the program's first one"),
    ),
    responses(
        (status = 200, description = "Today's rule", body = Today),
        (status = 400, description = "A parameter is invalid", body = super::Problem,
            content_type = "application/problem+json"),
        (status = 503, description = "No program is known yet", body = super::Problem,
            content_type = "application/problem+json"),
    )
)]
pub(crate) fn answer(app: &App, query: Option<&str>) -> Result<Answer, ParameterError> {
    let shown = sites::only_shown(app, query)?;
    let Some(today) = app.today(&shown) else {
        let detail = "no program is known yet; try again in a few seconds";
        return Ok(problem(StatusCode::SERVICE_UNAVAILABLE, detail, None).retry_later());
    };
    Ok(Answer::json(&today).briefly_cached())
}
