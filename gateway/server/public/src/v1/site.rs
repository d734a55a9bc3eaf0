//! `/v1/sites/{code}`: a site with all its products.

use http::{HeaderMap, StatusCode};
use quorate_gateway_http::{answer::Answer, etag::Tag};
use quorate_proto::ids::SiteCode;
use serde::Serialize;
use utoipa::ToSchema;

use super::{query::ParameterError, rows, sites};
use crate::app::App;

pub(crate) const PREFIX: &str = "/v1/sites/";

/// A site with all its products.
#[derive(Serialize, ToSchema)]
pub(crate) struct SiteDetail<'a> {
    #[serde(flatten)]
    site: &'a rows::SiteRow<'a>,
    /// The program of `product`.
    program: Option<String>,
    /// Every product that the site has or had.
    products: &'a [rows::ProductRow],
    /// Every sale decided before this instant is included; null until the sites of every shard are known.
    as_of: Option<String>,
    /// Upper bound of the data's age, milliseconds; null until the sites of every shard are known.
    lag_ms: Option<u64>,
}

/// A site with all its products.
#[utoipa::path(
    get,
    path = "/v1/sites/{code}",
    tag = "stock",
    operation_id = "getSite",
    params(
        ("code" = String, Path, description = "The site's code", example = "11841176"),
        ("program" = Option<String>, Query, description = "The program whose product is shown"),
        ("product" = Option<String>, Query, description = "The product whose stock is shown"),
    ),
    responses(
        (status = 200, description = "The site", body = SiteDetail, headers(("ETag" = String))),
        (status = 304, description = "The answer with this `ETag` is still current"),
        (status = 400, description = "A parameter is invalid", body = super::Problem,
            content_type = "application/problem+json"),
        (status = 404, description = "There is no such site", body = super::Problem,
            content_type = "application/problem+json"),
    )
)]
pub(crate) fn answer(
    app: &App,
    code: &str,
    query: Option<&str>,
    headers: &HeaderMap,
) -> Result<Answer, ParameterError> {
    let shown = sites::only_shown(app, query)?;
    let index = app.snapshot.index();
    let code = SiteCode::parse(code).ok();
    let Some(site) = code.and_then(|code| index.find(&code)) else {
        let detail = "there is no site with this code";
        return Ok(super::problem(StatusCode::NOT_FOUND, detail, None));
    };
    let digest = site.state().digest;
    let tag = Tag::of(app.deltas.epoch(), (digest, shown.program, shown.product));
    Ok(tag.answer(headers, || {
        let freshness = app.freshness();
        let products = rows::products(site, &shown.zone);
        rows::with_row(site, &shown, None, |row| {
            Answer::json(&SiteDetail {
                site: row,
                program: shown.program.map(|it| it.to_string()),
                products: &products,
                as_of: rows::time(freshness.as_of_ms, &shown.zone),
                lag_ms: freshness.lag_ms,
            })
        })
    }))
}
