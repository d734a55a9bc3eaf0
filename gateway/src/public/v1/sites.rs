//! `/v1/sites`: the sites that match a query, page by page.

use http::{HeaderMap, header::ACCEPT};
use quorate_proto::{ids::ProductId, site::Coordinates};

use super::{
    formats::{self, Envelope, Found},
    query::{ParameterError, SitesQuery},
    rows,
};
use crate::{
    http::{answer::Answer, etag::Tag},
    public::{app::App, search},
    sites::{Level, Near, Shown, Site, SiteIndex},
};

pub(in crate::public) const PATH: &str = "/v1/sites";

/// Sites and their stock. With `near` the nearest come first, otherwise they are listed by code.
#[utoipa::path(
    get,
    path = PATH,
    tag = "stock",
    operation_id = "listSites",
    params(crate::public::v1::query::SitesParams),
    responses(
        (status = 200, description = "A page of sites; also available as `application/geo+json` (with the rows as \
            properties) and `text/csv`", body = formats::SitesPage, headers(("ETag" = String))),
        (status = 304, description = "The answer with this `ETag` is still current"),
        (status = 400, description = "A parameter is invalid", body = super::Problem,
            content_type = "application/problem+json"),
        (status = 429, description = "The service is busy", body = super::Problem,
            content_type = "application/problem+json"),
    )
)]
pub(in crate::public) fn answer(app: &App, query: Option<&str>, headers: &HeaderMap) -> Answer {
    let accept = headers.get(ACCEPT).and_then(|accept| accept.to_str().ok());
    // Taken before the sites are read, so that `/v1/deltas` sends every change that the answer may lack.
    let version = app.deltas.cursor();
    let index = app.snapshot.index();
    let query = SitesQuery::parse(query, accept).and_then(|mut query| {
        if let Some(name) = &query.named {
            query.near = Some(place(app, &index, name)?);
        }
        Ok((shown(app, query.product)?, query))
    });
    let (shown, query) = match query {
        Ok(query) => query,
        Err(error) => return error.into(),
    };
    let all = matching(&index, &query, &shown);
    let page = page(&index, &all, &query);

    let versions: Vec<u64> = page.iter().map(|(site, _)| site.state().version).collect();
    let codes: Vec<_> = page.iter().map(|(site, _)| site.profile.code).collect();
    let freshness = app.freshness();
    let content = (
        codes,
        versions,
        query.format,
        shown.product,
        all.len(),
        freshness.is_complete(),
    );
    Tag::of(app.deltas.epoch(), content).answer(headers, || {
        let envelope = Envelope {
            as_of: freshness
                .as_of_ms
                .and_then(|at| rows::time(at, &shown.zone)),
            lag_ms: freshness.lag_ms,
            complete: freshness.is_complete(),
            version: version.to_string(),
            product: shown.product.map(|product| product.as_str().to_owned()),
            total: all.len(),
            page: query.page,
            per_page: query.per_page,
        };
        formats::write(query.format, &envelope, &page, &shown)
    })
}

/// How this product is shown, or the default one if there is none.
pub(super) fn shown(app: &App, product: Option<ProductId>) -> Result<Shown, ParameterError> {
    match product {
        None => Ok(app.snapshot.shown()),
        Some(product) => app
            .shown_as(product)
            .ok_or_else(|| ParameterError::new("product", "no program has this product")),
    }
}

/// The place that a visitor means by this name, and its radius in metres.
fn place(app: &App, index: &SiteIndex, name: &str) -> Result<(Coordinates, f64), ParameterError> {
    match search::find(index, &app.landmarks, name) {
        search::Found::Place(place) => Ok((place.centre, place.radius_m)),
        search::Found::Several(names) => {
            let names = names.join(", ");
            let detail = format!("means several places; ask for one of them: {names}");
            Err(ParameterError::new("q", detail))
        }
        search::Found::Nothing => Err(ParameterError::new("q", "names no known place")),
    }
}

/// The matching sites and their distances in metres, in the order of the answer.
fn matching(index: &SiteIndex, query: &SitesQuery, shown: &Shown) -> Vec<(u32, Option<f64>)> {
    let by_address = query
        .address
        .as_ref()
        .map(|address| index.addresses.find(address));
    let matches = |site: &u32| {
        let site = index.site(*site);
        let profile = &site.profile;
        let is_inside = query.bounds.is_none_or(|bounds| {
            profile
                .coordinates
                .is_some_and(|point| bounds.contains(point))
        });
        let is_type = query
            .site_type
            .is_none_or(|site_type| site_type == profile.site_type);
        let has_stock = || {
            let state = site.state();
            let level = state.level(state.stock(shown.product));
            level.is_some_and(Level::is_in_stock)
        };
        is_inside && is_type && (!query.in_stock || has_stock())
    };
    if let Some((place, radius_m)) = query.near {
        let is_at_address = |near: &Near| {
            let found = by_address.as_ref();
            found.is_none_or(|found| found.binary_search(&near.site).is_ok())
        };
        let near = index.places.within(place, radius_m).into_iter();
        return near
            .filter(is_at_address)
            .filter(|near| matches(&near.site))
            .map(|near| (near.site, Some(near.distance_m)))
            .collect();
    }
    let all = (0..).take(index.sites.len());
    let sites: Vec<u32> = by_address.unwrap_or_else(|| all.collect());
    let matching = sites.into_iter().filter(matches);
    matching.map(|site| (site, None)).collect()
}

fn page<'a>(
    index: &'a SiteIndex,
    all: &[(u32, Option<f64>)],
    query: &SitesQuery,
) -> Vec<Found<'a>> {
    let skipped = (query.page - 1).saturating_mul(query.per_page);
    let page = all.iter().skip(skipped).take(query.per_page);
    page.map(|(site, distance_m)| {
        let site: &Site = index.site(*site);
        (site, *distance_m)
    })
    .collect()
}
