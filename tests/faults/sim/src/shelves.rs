//! The stock of the simulated sites: goods that were received, and the stock at the end of a run.

use std::time::Duration;

use parking_lot::Mutex;
use quorate_check::history::{Listed, Stock, Supply};
use quorate_gateway::seams::{Dispatch, DispatchError};
use quorate_proto::command::CommandBody;
use quorate_proto::ids::{ProductId, RequestId};
use quorate_proto::outcome::{Outcome, StockOutcome};
use quorate_proto::query::{Answer, PageRequest, Query, TimeRange};
use quorate_proto::stock::{StockChange, StockChangeKind};

use crate::cluster::Cluster;
use crate::plan::START_UNIX_MS;
use crate::point_of_sale::{Scheme, device, program, request_id, site_code, site_key};

/// For one call.
const CALL_TIME_MAX: Duration = Duration::from_secs(3);
/// Rows of one page.
const PAGE_ROWS: u32 = 200;

/// A slip is of the day of the run, or too old for the list of its site.
const LISTED_FROM_MS: i64 = START_UNIX_MS - 24 * 60 * 60 * 1000;

/// The goods that were entered at all sites.
#[derive(Default)]
pub struct Shelves {
    received: Mutex<Vec<Received>>,
}

#[derive(Clone, Copy, Debug)]
struct Received {
    site: u64,
    request: RequestId,
    units: u32,
    /// Whether the answer has arrived.
    acknowledged: bool,
}

impl Shelves {
    /// Enters goods at a site. Returns whether the answer has arrived.
    pub async fn receive(&self, cluster: &Cluster, site: u64, units: u32, choice: u64) -> bool {
        let request = request_id(cluster.unix_ms(), choice.max(1));
        let received = Received {
            site,
            request,
            units,
            acknowledged: false,
        };
        self.received.lock().push(received);
        self.send(cluster, received, choice).await
    }

    async fn send(&self, cluster: &Cluster, received: Received, choice: u64) -> bool {
        let Some((gateway, env)) = cluster.gateway(choice) else {
            return false;
        };
        let product = ProductId::from(program());
        let command = CommandBody::ChangeStock {
            site_code: site_code(received.site),
            change: StockChange {
                request_id: received.request,
                kind: StockChangeKind::Received(product, received.units),
                at_ms: 0,
                device_id: Some(device()),
            },
        };
        let deadline = env.monotonic() + CALL_TIME_MAX;
        let position = site_key(received.site).position();
        let result = gateway.write(position, &command, deadline).await;
        let acknowledged = matches!(
            result,
            Ok((Outcome::Stock(StockOutcome::Changed { .. }), _))
        );
        if acknowledged {
            let mut all = self.received.lock();
            for known in all.iter_mut() {
                known.acknowledged |= known.request == received.request;
            }
        }
        acknowledged
    }

    /// Counts every request as unanswered: a repair may have lost any of them.
    pub fn forget_answers(&self) {
        for received in self.received.lock().iter_mut() {
            received.acknowledged = false;
        }
    }

    /// Repeats every request without an answer. Returns whether all have been answered.
    pub async fn settle(&self, cluster: &Cluster, choice: u64) -> bool {
        let open: Vec<Received> = {
            self.received
                .lock()
                .iter()
                .filter(|one| !one.acknowledged)
                .copied()
                .collect()
        };
        for received in open {
            if !self.send(cluster, received, choice).await {
                return false;
            }
        }
        true
    }

    /// Units that were entered at a site.
    pub fn received(&self, site: u64) -> u64 {
        let all = self.received.lock();
        let here = all
            .iter()
            .filter(|one| one.site == site && one.acknowledged);
        here.map(|one| u64::from(one.units)).sum()
    }
}

/// What a site reports of each product of a program. Only masks are received, and the caller knows how many of them to expect.
/// `now` is on the gateway's monotonic clock.
///
/// # Errors
/// The site did not answer.
pub async fn stock(
    gateway: &Dispatch,
    now: Duration,
    scheme: Scheme,
    site: u64,
) -> Result<Vec<Stock>, DispatchError> {
    let unexpected = || DispatchError::NotDone("an unexpected answer".to_owned());
    let position = site_key(site).position();
    let site_code = site_code(site);
    let deadline = now + CALL_TIME_MAX;
    let query = Query::Stock { site_code };
    let (answer, _) = gateway.read(position, &query, deadline).await?;
    let Answer::Stock(stock) = answer else {
        return Err(unexpected());
    };
    let records: Vec<_> = stock
        .site
        .into_iter()
        .flat_map(|site| site.products)
        .collect();
    let (mut sales, mut after) = (Vec::new(), Vec::new());
    loop {
        let query = Query::SiteSales {
            site_code,
            sold: TimeRange {
                from_ms: 0,
                to_ms: i64::MAX,
            },
            page: PageRequest {
                after,
                rows_max: PAGE_ROWS,
            },
        };
        let (answer, _) = gateway.read(position, &query, deadline).await?;
        let Answer::SiteSales(page) = answer else {
            return Err(unexpected());
        };
        sales.extend(page.rows);
        after = page.next;
        if after.is_empty() {
            break;
        }
    }
    let stock = scheme.products().into_iter().map(|product| {
        let record = records.iter().find(|(id, _)| *id == product);
        let record = record.map(|(_, record)| *record).unwrap_or_default();
        let quantity = |steps: u64| scheme.line(Some(product), steps).1;
        let listed = sales
            .iter()
            .filter(|row| row.sale.product == product)
            .map(|row| Listed {
                request: row.request_id,
                quantity: quantity(row.sale.quantity.into()),
                voided: row.sale.voided_at_ms.is_some(),
            });
        Stock {
            site,
            product: product.to_string(),
            sold: quantity(record.sold),
            voided: quantity(record.voided),
            supply: (scheme == Scheme::Mask).then(|| Supply {
                received: record.received,
                adjusted: record.adjusted,
                on_hand: record.on_hand(),
                ..Supply::default()
            }),
            listed_from_ms: LISTED_FROM_MS,
            listed: listed.collect(),
        }
    });
    Ok(stock.collect())
}
