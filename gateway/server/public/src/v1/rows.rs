//! The rows of `/v1`.

use jiff::{Timestamp, tz::TimeZone};
use quorate_gateway_view::sites::{Level, Shown, Site, Stock, region::region_of};
use quorate_proto::{
    ids::{ProductId, SiteCode},
    site::Coordinates,
};
use serde::Serialize;
use utoipa::ToSchema;

/// A site and its stock of one product.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SiteRow<'a> {
    pub(super) code: &'a str,
    name: &'a str,
    /// Two digits: 01 pharmacy, 02 post office, 03 mart, unless the program has other `names` for them.
    #[serde(rename = "type")]
    site_type: String,
    address: &'a str,
    /// As imported, or else the province or metropolitan city of a Korean address; null if it is not known.
    region: Option<&'a str>,
    /// Degrees, WGS 84; null if it is not known.
    pub(super) latitude: Option<f64>,
    /// Degrees, WGS 84; null if it is not known.
    pub(super) longitude: Option<f64>,
    /// The product whose stock is shown.
    product: Option<&'a str>,
    /// plenty: 100 and more, some: 30 to 99, few: 2 to 29, empty: 0 or 1, break: the site has stopped selling or is
    /// suspended; null: the site has reported nothing. A product with `levels` in `/v1/programs` has those bounds.
    level: Option<Level>,
    /// At least so many units are on hand and not held: a whole number of batches, or the bound of the level. A batch has five or
    /// more of the largest sales. Null: the site has reported nothing.
    available: Option<u64>,
    /// Units reserved by number tickets, rounded down to whole batches; null as for `available`.
    held: Option<u32>,
    /// `available` as a string. Only for an extended program, and if `available` is not null.
    #[serde(skip_serializing_if = "Option::is_none")]
    decimal_available: Option<&'a str>,
    /// `held` as a string; present as `decimal_available` is.
    #[serde(skip_serializing_if = "Option::is_none")]
    decimal_held: Option<&'a str>,
    /// Of the quantities, such as "L". Absent: pieces.
    #[serde(skip_serializing_if = "Option::is_none")]
    unit: Option<&'a str>,
    /// The site has stopped selling this product.
    sales_stopped: bool,
    /// The authorities have suspended the site; it may not sell.
    suspended: bool,
    /// A message of the site to its customers.
    notice: Option<&'a str>,
    /// Last change of the site or its stock. A change that may be a sale is that of any product, rounded down to the hour.
    updated_at: Option<String>,
    /// Last delivery.
    received_at: Option<String>,
    /// Last sale of any product, rounded down to the hour; null: there was none.
    last_sale_at: Option<String>,
    /// Distance over ground from the coordinates in `near`, metres.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) distance_m: Option<f64>,
}

/// One product at a site.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ProductRow {
    /// The product.
    product: String,
    level: Option<Level>,
    available: Option<u64>,
    held: Option<u32>,
    /// `available` as a string. Only for an extended program, and if `available` is not null.
    #[serde(skip_serializing_if = "Option::is_none")]
    decimal_available: Option<String>,
    /// `held` as a string; present as `decimal_available` is.
    #[serde(skip_serializing_if = "Option::is_none")]
    decimal_held: Option<String>,
    /// Of the quantities, such as "L". Absent: pieces.
    #[serde(skip_serializing_if = "Option::is_none")]
    unit: Option<String>,
    sales_stopped: bool,
    updated_at: Option<String>,
    received_at: Option<String>,
}

/// RFC 3339 with milliseconds; `None`: there is no such time, or it is beyond the calendar.
pub(super) fn time(unix_ms: Option<i64>, zone: &TimeZone) -> Option<String> {
    let time = Timestamp::from_millisecond(unix_ms?).ok()?;
    let local = time.to_zoned_datetime(zone.clone());
    Some(local.strftime("%Y-%m-%dT%H:%M:%S%.3f%:z").to_string())
}

/// Calls `take` with the site's current row, while it holds the site's lock.
pub(super) fn with_row<T>(
    site: &Site,
    shown: &Shown,
    distance_m: Option<f64>,
    take: impl FnOnce(&SiteRow<'_>) -> T,
) -> T {
    let profile = &site.profile;
    let state = site.state();
    let stock = state.stock(shown.product);
    take(&SiteRow {
        code: profile.code.as_str(),
        name: &profile.name,
        site_type: profile.site_type.to_string(),
        address: &profile.address,
        region: unless_empty(profile.region.as_str())
            .or_else(|| unless_empty(region_of(&profile.address))),
        latitude: profile.coordinates.map(Coordinates::latitude),
        longitude: profile.coordinates.map(Coordinates::longitude),
        product: shown.product.as_ref().map(ProductId::as_str),
        level: state.level(stock),
        available: stock.and_then(|stock| stock.available),
        held: stock.and_then(|stock| stock.held),
        decimal_available: stock.and_then(|stock| stock.decimal_available.as_deref()),
        decimal_held: stock.and_then(|stock| stock.decimal_held.as_deref()),
        unit: shown.scale.unit.as_deref(),
        sales_stopped: stock.is_some_and(|stock| stock.sales_stopped),
        suspended: state.suspended,
        notice: unless_empty(&state.notice),
        updated_at: time(Some(state.updated_at_ms(stock)), &shown.zone),
        received_at: time(stock.and_then(|stock| stock.last_received_ms), &shown.zone),
        last_sale_at: time(stock.and_then(|stock| stock.last_sold_ms), &shown.zone),
        // Addresses are not more precise than a tenth of a metre.
        distance_m: distance_m.map(|metres| (metres * 10.0).round() / 10.0),
    })
}

fn unless_empty(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

/// The data of a `site` event: the site's row and all its products, as one line of JSON.
pub(crate) fn to_json(site: &Site, shown: &Shown) -> String {
    #[derive(Serialize)]
    struct Changed<'a> {
        #[serde(flatten)]
        row: &'a SiteRow<'a>,
        products: &'a [ProductRow],
    }
    let products = &products(site, &shown.zone);
    let json = with_row(site, shown, None, |row| {
        serde_json::to_string(&Changed { row, products })
    });
    json.expect("strings and finite numbers can be written as JSON")
}

/// The data of a `gone` event.
pub(crate) fn gone(code: &SiteCode) -> String {
    serde_json::json!({ "code": code.as_str() }).to_string()
}

/// Every product that the site has or had.
pub(super) fn products(site: &Site, zone: &TimeZone) -> Vec<ProductRow> {
    let state = site.state();
    let row = |(product, stock): &(ProductId, Stock)| ProductRow {
        product: product.as_str().to_owned(),
        level: state.level(Some(stock)),
        available: stock.available,
        held: stock.held,
        decimal_available: stock.decimal_available.clone(),
        decimal_held: stock.decimal_held.clone(),
        unit: stock.unit.as_deref().map(str::to_owned),
        sales_stopped: stock.sales_stopped,
        updated_at: time(Some(stock.updated_at_ms), zone),
        received_at: time(stock.last_received_ms, zone),
    };
    state.products().iter().map(row).collect()
}
