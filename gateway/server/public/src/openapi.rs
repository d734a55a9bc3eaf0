//! `/v1/openapi.json`: the description of `/v1`, generated from its handlers.

use std::sync::LazyLock;

use quorate_gateway_http::answer::{Answer, JSON};
use utoipa::OpenApi;

use super::v1;

pub(super) const PATH: &str = "/v1/openapi.json";

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Quorate public stock",
        description = "Where rationed goods are sold, and how much is left. Read only; no key is needed. \
            Times are RFC 3339. Every answer says how old its data can be. The stock API of March 2020 is \
            served unchanged under /corona19-masks/v1."
    ),
    paths(
        v1::sites::answer,
        v1::site::answer,
        v1::deltas::respond,
        v1::status::answer,
        v1::today::answer,
        v1::programs::answer,
    ),
    tags(
        (name = "stock", description = "Sites and their stock"),
        (name = "service", description = "The service itself"),
    )
)]
struct Description;

static TEXT: LazyLock<String> = LazyLock::new(|| {
    Description::openapi()
        .to_pretty_json()
        .expect("the description can be written as JSON")
});

pub(super) fn answer() -> Answer {
    Answer::ok(JSON, TEXT.as_bytes().to_vec()).long_cached()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use serde_json::Value;

    use super::*;

    #[test]
    fn every_path_and_every_field_is_described() {
        let description: Value = serde_json::from_str(&TEXT).unwrap();
        let paths = description["paths"].as_object().unwrap();
        let named: Vec<&str> = paths.keys().map(String::as_str).collect();
        assert_eq!(
            named,
            [
                "/v1/deltas",
                "/v1/programs",
                "/v1/sites",
                "/v1/sites/{code}",
                "/v1/status",
                "/v1/today"
            ]
        );
        let schemas = description["components"]["schemas"].as_object().unwrap();
        for (schema, field) in [
            ("SiteRow", "distance_m"),
            ("SiteRow", "level"),
            ("SiteRow", "last_sale_at"),
            ("Ration", "birth_year_limits"),
            ("ProductRow", "available"),
            ("SiteRow", "decimal_available"),
            ("Ration", "limits"),
            ("LimitRow", "per_member"),
            ("ProductName", "levels"),
            ("NamesRow", "site_types"),
            ("Status", "lag_ms"),
            ("Problem", "parameter"),
        ] {
            let field = &schemas[schema]["properties"][field];
            assert!(field.is_object(), "{schema}: {field}");
        }
    }
}
