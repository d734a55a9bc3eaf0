//! `/v1/today`: who may buy today, and how many, by the rule in force.

use http::StatusCode;
use quorate_proto::ids::ProductId;

use super::{problem, query::Pairs, sites};
use crate::{
    http::answer::{Answer, JSON},
    public::{app::App, today::Today},
};

pub(in crate::public) const PATH: &str = "/v1/today";

/// Who may buy today, and how many.
#[utoipa::path(
    get,
    path = PATH,
    tag = "stock",
    operation_id = "getToday",
    params(("product" = Option<String>, Query, description = "By default the service's first one")),
    responses(
        (status = 200, description = "Today's rule", body = Today),
        (status = 400, description = "A parameter is invalid", body = super::Problem,
            content_type = "application/problem+json"),
        (status = 503, description = "No program is known yet", body = super::Problem,
            content_type = "application/problem+json"),
    )
)]
pub(in crate::public) fn answer(app: &App, query: Option<&str>) -> Answer {
    let mut pairs = Pairs::new(query);
    let product = pairs.read("product", super::query::product);
    let product = product.and_then(|product| {
        pairs.finish(&["product"])?;
        Ok(sites::shown(app, product)?.product)
    });
    let product: Option<ProductId> = match product {
        Ok(product) => product,
        Err(error) => return error.into(),
    };
    let Some(today) = product.and_then(|product| app.today(product)) else {
        let detail = "no program is known yet; try again in a few seconds";
        return problem(StatusCode::SERVICE_UNAVAILABLE, detail, None).retry_later();
    };
    let body = serde_json::to_vec(&today).expect("strings and numbers can be written as JSON");
    Answer::ok(JSON, body).briefly_cached()
}
