//! Reads a report that comes in pages, and keeps no more of it than a browser can show.

use prost_types::Timestamp;
use quorate_client::{AdminError, Pages};
use quorate_common::exit::Failure;
use quorate_proto::time::unix_ms;

/// All rows. Beyond `rows_max`, it fails and names the `report` of the command line.
pub(super) async fn all<Page, Row>(
    mut pages: Pages<Page, AdminError>,
    rows: impl Fn(Page) -> Vec<Row>,
    rows_max: usize,
    report: &str,
) -> Result<Vec<Row>, Failure> {
    let mut all = Vec::new();
    while let Some(page) = pages.next().await? {
        all.extend(rows(page));
        if all.len() > rows_max {
            let next =
                format!("choose fewer days, or run `quorate admin report {report} --format xlsx`");
            return Err(Failure::usage("this report is too large for a page").next(next));
        }
    }
    Ok(all)
}

/// The oldest `sales_max` sales, and the number of all.
pub(super) async fn oldest<Page, Sale, Sales: Iterator<Item = Sale>>(
    mut pages: Pages<Page, AdminError>,
    sales: impl Fn(Page) -> Sales,
    sold_at: fn(&Sale) -> Option<Timestamp>,
    sales_max: usize,
) -> Result<(Vec<Sale>, usize), Failure> {
    let (mut oldest, mut total) = (Vec::new(), 0);
    while let Some(page) = pages.next().await? {
        oldest.extend(sales(page).inspect(|_| total += 1));
        oldest.sort_by_key(|sale| sold_at(sale).as_ref().and_then(unix_ms));
        oldest.truncate(sales_max);
    }
    Ok((oldest, total))
}
