//! The stock of the simulated sites: goods that were received, and the stock at the end of a run.

use std::time::Duration;

use parking_lot::Mutex;
use quorate_check::facts::Shelf;
use quorate_gateway::seams::{Dispatch, DispatchError};
use quorate_proto::command::GatewayCommand;
use quorate_proto::ids::{ProductId, RequestId};
use quorate_proto::outcome::{Outcome, StockOutcome};
use quorate_proto::query::{Answer, PageRequest, Query, TimeRange};
use quorate_proto::stock::{ListedSale, StockChange, StockChangeKind, StockRecord};

use crate::cluster::Cluster;
use crate::point_of_sale::{device, program, request_id, site_code, site_key};

/// For one call.
const CALL_TIME_MAX: Duration = Duration::from_secs(3);
/// Rows of one page.
const PAGE_ROWS: u32 = 200;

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
        let command = GatewayCommand::ChangeStock {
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

/// What a site reports of all products.
pub(crate) struct Reported {
    stock: Vec<(ProductId, StockRecord)>,
    sales: Vec<ListedSale>,
}

impl Reported {
    /// The stock and the sales of one product.
    pub(crate) fn of(
        &self,
        product: ProductId,
    ) -> (StockRecord, impl Iterator<Item = &ListedSale>) {
        let stock = self.stock.iter().find(|(id, _)| *id == product);
        let sales = self
            .sales
            .iter()
            .filter(move |it| it.sale.product == product);
        (stock.map(|(_, record)| *record).unwrap_or_default(), sales)
    }
}

/// The stock and the sales of `mask` that a site reports.
///
/// # Errors
/// The site did not answer.
pub async fn shelf(gateway: &Dispatch, now: Duration, site: u64) -> Result<Shelf, DispatchError> {
    let reported = reported(gateway, now, site).await?;
    let (stock, sales) = reported.of(ProductId::from(program()));
    let listed = sales.map(|row| {
        let undone = row.sale.voided_at_ms.is_some();
        Shelf::sale(row.request_id, row.sale.quantity, undone)
    });
    Ok(Shelf {
        site: site_code(site).to_string(),
        received: stock.received,
        adjusted: stock.adjusted,
        sold: stock.sold,
        voided: stock.voided,
        on_hand: stock.on_hand(),
        listed: listed.collect(),
        ..Shelf::default()
    })
}

/// Reads the stock of a site, and its whole list of sales. `now` is on the gateway's monotonic clock.
pub(crate) async fn reported(
    gateway: &Dispatch,
    now: Duration,
    site: u64,
) -> Result<Reported, DispatchError> {
    let unexpected = || DispatchError::NotDone("an unexpected answer".to_owned());
    let position = site_key(site).position();
    let site_code = site_code(site);
    let deadline = now + CALL_TIME_MAX;
    let query = Query::Stock { site_code };
    let (answer, _) = gateway.read(position, &query, deadline).await?;
    let Answer::Stock(stock) = answer else {
        return Err(unexpected());
    };
    let mut reported = Reported {
        stock: stock
            .site
            .into_iter()
            .flat_map(|site| site.products)
            .collect(),
        sales: Vec::new(),
    };
    let mut after = Vec::new();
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
        reported.sales.extend(page.rows);
        after = page.next;
        if after.is_empty() {
            return Ok(reported);
        }
    }
}
