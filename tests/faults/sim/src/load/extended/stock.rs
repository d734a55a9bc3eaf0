//! What a site reports of the products of the extended program.

use std::time::Duration;

use quorate_check::extended::history::{Listed, Stock};
use quorate_gateway::seams::{Dispatch, DispatchError};

use super::program::{PRODUCTS, line, parse};
use crate::plan::START_UNIX_MS;
use crate::shelves;

/// A slip is of the day of the run, or too old for the list of its site.
const LISTED_FROM_MS: i64 = START_UNIX_MS - 24 * 60 * 60 * 1000;

/// `now` is on the gateway's monotonic clock.
pub(super) async fn of_site(
    gateway: &Dispatch,
    now: Duration,
    site: u64,
) -> Result<Vec<Stock>, DispatchError> {
    let reported = shelves::reported(gateway, now, site).await?;
    let stock = PRODUCTS.iter().map(|(name, ..)| {
        let (record, sales) = reported.of(parse(name));
        let quantity = |steps: u64| line(Some(parse(name)), steps).1;
        let listed = sales.map(|it| Listed {
            request: it.request_id,
            quantity: quantity(it.sale.quantity.into()),
            voided: it.sale.voided_at_ms.is_some(),
        });
        Stock {
            site,
            product: (*name).to_owned(),
            sold: quantity(record.sold),
            voided: quantity(record.voided),
            listed_from_ms: LISTED_FROM_MS,
            listed: listed.collect(),
        }
    });
    Ok(stock.collect())
}
