//! `/v1/sites`: the sites that match a query, page by page.

use http::{HeaderMap, header::ACCEPT};
use quorate_gateway_http::{answer::Answer, etag::Tag};
use quorate_gateway_view::sites::{Level, Shown, SiteIndex};

use super::{
    formats::{self, ChosenPlace, Envelope, Found},
    query::{Pairs, ParameterError, SitesQuery},
    rows,
};
use crate::{
    app::App,
    offers::Wanted,
    search::{self, Chosen},
};

pub(crate) const PATH: &str = "/v1/sites";

/// Sites and their stock. With `near` the nearest come first, otherwise they are listed by code.
#[utoipa::path(
    get,
    path = PATH,
    tag = "stock",
    operation_id = "listSites",
    params(crate::v1::query::SitesParams),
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
pub(crate) fn answer(
    app: &App,
    query: Option<&str>,
    headers: &HeaderMap,
) -> Result<Answer, ParameterError> {
    let accept = headers.get(ACCEPT).and_then(|accept| accept.to_str().ok());
    // Taken before the sites are read, so that `/v1/deltas` sends every change that the answer may lack.
    let version = app.deltas.cursor();
    let index = app.snapshot.index();
    let query = SitesQuery::parse(query, accept)?;
    let named = query.named.as_ref().map(|name| place(app, &index, name));
    let (chosen, place) = named.transpose()?.unzip();
    let shown = shown(app, query.wanted)?;
    let (total, page) = page(&index, &query, chosen.as_ref(), &shown);

    let digests: Vec<u64> = page.iter().map(|(site, _)| site.state().digest).collect();
    let freshness = app.freshness();
    let content = (
        digests,
        &place,
        query.format,
        shown.program,
        shown.product,
        shown.scale.is_exact,
        total,
        freshness.is_complete(),
    );
    Ok(Tag::of(app.deltas.epoch(), content).answer(headers, || {
        let envelope = Envelope {
            as_of: rows::time(freshness.as_of_ms, &shown.zone),
            lag_ms: freshness.lag_ms,
            complete: freshness.is_complete(),
            version: version.to_string(),
            program: shown.program.map(|it| it.to_string()),
            product: shown.product.map(|product| product.as_str().to_owned()),
            total,
            page: query.page,
            per_page: query.per_page,
            place,
        };
        formats::write(query.format, &envelope, &page, &shown)
    }))
}

/// How stock is shown, for a path that has no parameters but `program` and `product`.
pub(super) fn only_shown(app: &App, query: Option<&str>) -> Result<Shown, ParameterError> {
    let mut pairs = Pairs::new(query);
    let wanted = pairs.wanted()?;
    pairs.finish(&["program", "product"])?;
    shown(app, wanted)
}

fn shown(app: &App, wanted: Wanted) -> Result<Shown, ParameterError> {
    app.shown_for(wanted).ok_or_else(|| {
        let (parameter, detail) = match wanted.program {
            None => ("product", "no program has this product"),
            Some(_)
                if app
                    .shown_for(Wanted {
                        product: None,
                        ..wanted
                    })
                    .is_some() =>
            {
                ("product", "the program does not have this product")
            }
            Some(_) => ("program", "there is no such program"),
        };
        ParameterError::new(parameter, format!("{detail}; see /v1/programs"))
    })
}

/// The place that a visitor means by this name, and how the answer describes it.
fn place(
    app: &App,
    index: &SiteIndex,
    name: &str,
) -> Result<(Chosen, ChosenPlace), ParameterError> {
    let found = search::find(index, &app.landmarks, name);
    let Some(chosen) = found.chosen else {
        // Outside Korea, a name is "Miraflores, Lima".
        let has_commas = found.alternatives.iter().any(|it| it.contains(','));
        let names = found
            .alternatives
            .join(if has_commas { "; " } else { ", " });
        let detail = if names.is_empty() {
            "names no known place".to_owned()
        } else if found.is_guess {
            format!("names no known place; similar are: {names}")
        } else {
            format!("means several places; ask for one of them: {names}")
        };
        return Err(ParameterError::new("q", detail));
    };
    let described = ChosenPlace {
        name: chosen.name.clone(),
        guessed: found.is_guess,
        rough: chosen.is_rough,
        alternatives: found.alternatives,
    };
    Ok((chosen, described))
}

/// The number of matching sites, and the wanted page of them.
fn page<'a>(
    index: &'a SiteIndex,
    query: &SitesQuery,
    chosen: Option<&Chosen>,
    shown: &Shown,
) -> (usize, Vec<Found<'a>>) {
    let by_address = query.address.as_ref().map(|address| {
        let korean = index.addresses.find(address);
        if korean.is_empty() {
            search::by_address(index, address)
        } else {
            korean
        }
    });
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
    if query.near.is_some() || chosen.is_some() {
        let is_at_address = |site: &u32| {
            let found = by_address.as_ref();
            found.is_none_or(|found| found.binary_search(site).is_ok())
        };
        let named = chosen
            .and_then(|it| it.place)
            .map(|it| (it.centre, it.radius_m));
        let circle = query.near.or(named).into_iter();
        let near = circle.flat_map(|(centre, radius_m)| index.places.within(centre, radius_m));
        let unlocated = chosen.into_iter().flat_map(|it| &it.unlocated);
        let sites = near
            .map(|near| (near.site, Some(near.distance_m)))
            .chain(unlocated.map(|site| (*site, None)))
            .filter(|(site, _)| is_at_address(site) && matches(site));
        return count_and_take(index, query, sites);
    }
    let listed = |sites: &mut dyn Iterator<Item = u32>| {
        count_and_take(index, query, sites.filter(matches).map(|site| (site, None)))
    };
    if let Some(sites) = by_address {
        listed(&mut sites.into_iter())
    } else if query.bounds.is_some() || query.site_type.is_some() || query.in_stock {
        listed(&mut (0..).take(index.sites.len()))
    } else {
        // Copies of the whole list are read like this. A page of it must not take longer in a larger country.
        let page = index.sites.iter().skip(skipped(query)).take(query.per_page);
        (index.sites.len(), page.map(|it| (&**it, None)).collect())
    }
}

/// `sites`: their positions and their distances in metres, in the order of the answer.
fn count_and_take<'a>(
    index: &'a SiteIndex,
    query: &SitesQuery,
    mut sites: impl Iterator<Item = (u32, Option<f64>)>,
) -> (usize, Vec<Found<'a>>) {
    let before = sites.by_ref().take(skipped(query)).count();
    let page = sites.by_ref().take(query.per_page);
    let page = Vec::from_iter(page.map(|(site, distance_m)| (&**index.site(site), distance_m)));
    (before + page.len() + sites.count(), page)
}

fn skipped(query: &SitesQuery) -> usize {
    (query.page - 1).saturating_mul(query.per_page)
}
