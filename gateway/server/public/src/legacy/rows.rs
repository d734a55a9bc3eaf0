//! Lists of sites in the format of March 2020, byte for byte.

use std::sync::Arc;

use quorate_gateway_view::sites::{Shown, Site, SiteIndex, StockReport};
use quorate_proto::site::Coordinates;
use serde::Serialize;

use super::query::Query;

/// Approximate size of an answer with this number of rows, bytes.
pub(super) fn bytes(rows: usize) -> usize {
    // The addresses and names of 2020 give rows of 330 bytes.
    64 + rows * 384
}

/// Appends the list of these sites and ends the answer.
pub(super) fn append_stores(
    body: &mut Vec<u8>,
    index: &SiteIndex,
    sites: impl Iterator<Item = u32>,
) {
    body.extend_from_slice(b",\"stores\":[");
    for (at, site) in sites.enumerate() {
        if at > 0 {
            body.push(b',');
        }
        body.extend_from_slice(index.site(site).state().legacy_row.as_bytes());
    }
    body.extend_from_slice(b"]}");
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Page<'a> {
    total_pages: usize,
    total_count: usize,
    page: String,
    count: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    store_infos: Option<Vec<Store<'a>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    sales: Option<Vec<Sale<'a>>>,
}

#[derive(Serialize)]
struct Store<'a> {
    addr: &'a str,
    code: &'a str,
    lat: Option<f64>,
    lng: Option<f64>,
    name: &'a str,
    r#type: String,
}

#[derive(Serialize)]
struct Sale<'a> {
    code: &'a str,
    #[serde(flatten)]
    report: StockReport,
}

/// A page of sites without their stock.
pub(super) fn stores(index: &SiteIndex, query: &Query<'_>) -> Vec<u8> {
    let (mut page, sites) = page(index, query);
    let stores = sites.iter().map(|site| &site.profile).map(|profile| Store {
        addr: &profile.address,
        code: profile.code.as_str(),
        lat: profile.coordinates.map(Coordinates::latitude),
        lng: profile.coordinates.map(Coordinates::longitude),
        name: &profile.name,
        r#type: profile.site_type.to_string(),
    });
    page.store_infos = Some(stores.collect());
    to_json(&page)
}

/// A page of stock.
pub(super) fn sales(index: &SiteIndex, query: &Query<'_>, shown: &Shown) -> Vec<u8> {
    let (mut page, sites) = page(index, query);
    let sales = sites.iter().map(|site| Sale {
        code: site.profile.code.as_str(),
        report: StockReport::of(&site.state(), shown),
    });
    page.sales = Some(sales.collect());
    to_json(&page)
}

/// A page without rows, and its sites.
fn page<'a>(index: &'a SiteIndex, query: &Query<'_>) -> (Page<'a>, &'a [Arc<Site>]) {
    let (page, per_page) = (query.page(), query.per_page());
    let total = index.sites.len();
    let first = (page - 1).saturating_mul(per_page).min(total);
    let end = first.saturating_add(per_page).min(total);
    let sites = &index.sites[first..end];
    let page = Page {
        total_pages: total.div_ceil(per_page),
        total_count: total,
        page: page.to_string(),
        count: sites.len(),
        store_infos: None,
        sales: None,
    };
    (page, sites)
}

fn to_json(page: &Page<'_>) -> Vec<u8> {
    serde_json::to_vec(page).expect("strings and finite numbers can be written as JSON")
}
