//! A site's row in the stock API of March 2020. It is rendered when the site changes, not with every request.

use jiff::{Timestamp, tz::TimeZone};
use quorate_proto::site::{Coordinates, SiteProfile};
use serde::Serialize;

use super::{
    site::{Shown, State},
    stock::Level,
};

/// What a site has reported about its stock; without a report every field is `None`. A suspended site is on `break`
/// either way.
#[derive(Serialize)]
pub struct StockReport {
    created_at: Option<String>,
    remain_stat: Option<Level>,
    stock_at: Option<String>,
}

impl StockReport {
    /// What the API of 2020 reports about the product that is shown.
    pub fn of(state: &State, shown: &Shown) -> StockReport {
        let stock = state.stock(shown.product);
        let remain_stat = state.level(stock);
        let stock = stock.filter(|stock| stock.is_reported());
        let zone = &shown.zone;
        StockReport {
            created_at: stock.and_then(|stock| local_time(stock.updated_at_ms, zone)),
            remain_stat,
            stock_at: stock
                .and_then(|stock| stock.last_received_ms)
                .and_then(|at| local_time(at, zone)),
        }
    }
}

/// `YYYY/MM/DD HH:mm:ss`; `None`: beyond the calendar.
fn local_time(unix_ms: i64, zone: &TimeZone) -> Option<String> {
    let time = Timestamp::from_millisecond(unix_ms).ok()?;
    let local = zone.to_datetime(time);
    Some(local.strftime("%Y/%m/%d %H:%M:%S").to_string())
}

/// The fields in the order of the original.
#[derive(Serialize)]
struct Row<'a> {
    addr: &'a str,
    code: &'a str,
    created_at: Option<String>,
    lat: Option<f64>,
    lng: Option<f64>,
    name: &'a str,
    remain_stat: Option<Level>,
    stock_at: Option<String>,
    r#type: String,
}

/// The row of an answer by place or address.
pub(super) fn render(profile: &SiteProfile, state: &State, shown: &Shown) -> String {
    let report = StockReport::of(state, shown);
    let row = Row {
        addr: &profile.address,
        code: profile.code.as_str(),
        created_at: report.created_at,
        lat: profile.coordinates.map(Coordinates::latitude),
        lng: profile.coordinates.map(Coordinates::longitude),
        name: &profile.name,
        remain_stat: report.remain_stat,
        stock_at: report.stock_at,
        r#type: profile.site_type.to_string(),
    };
    serde_json::to_string(&row).expect("strings and finite numbers can be written as JSON")
}
