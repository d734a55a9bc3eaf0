//! The stock of the simulated sites: goods that were received, and the stock at the end of a run.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use quorate_check::facts::Shelf;
use quorate_gateway::seams::{Dispatch, DispatchError};
use quorate_proto::command::GatewayCommand;
use quorate_proto::ids::{ProductId, RequestId};
use quorate_proto::outcome::{Outcome, StockOutcome};
use quorate_proto::query::{Answer, PageRequest, Query, TimeRange};
use quorate_proto::stock::{StockChange, StockChangeKind};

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
        self.lock().push(received);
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
            let mut all = self.lock();
            for known in all.iter_mut() {
                known.acknowledged |= known.request == received.request;
            }
        }
        acknowledged
    }

    /// Counts every request as unanswered: a repair may have lost any of them.
    pub fn forget_answers(&self) {
        for received in self.lock().iter_mut() {
            received.acknowledged = false;
        }
    }

    /// Repeats every request without an answer. Returns whether all have been answered.
    pub async fn settle(&self, cluster: &Cluster, choice: u64) -> bool {
        let open: Vec<Received> = {
            let all = self.lock();
            all.iter()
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
        let all = self.lock();
        let here = all
            .iter()
            .filter(|one| one.site == site && one.acknowledged);
        here.map(|one| u64::from(one.units)).sum()
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Received>> {
        self.received.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The stock and the sales that a site reports.
///
/// # Errors
/// The site did not answer.
pub async fn shelf(gateway: &Dispatch, now: Duration, site: u64) -> Result<Shelf, DispatchError> {
    let unexpected = || DispatchError::NotDone("an unexpected answer".to_owned());
    let position = site_key(site).position();
    let site_code = site_code(site);
    let deadline = now + CALL_TIME_MAX;
    let query = Query::Stock { site_code };
    let (answer, _) = gateway.read(position, &query, deadline).await?;
    let Answer::Stock(stock) = answer else {
        return Err(unexpected());
    };
    let mut shelf = Shelf {
        site: site_code.to_string(),
        ..Shelf::default()
    };
    let products = stock.site.into_iter().flat_map(|site| site.products);
    for (_, product) in products {
        shelf.received += product.received;
        shelf.adjusted += product.adjusted;
        shelf.sold += product.sold;
        shelf.voided += product.voided;
        shelf.on_hand += product.on_hand();
    }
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
        shelf.listed.extend(page.rows.iter().map(|row| {
            let undone = row.sale.voided_at_ms.is_some();
            Shelf::sale(row.request_id, row.sale.quantity, undone)
        }));
        after = page.next;
        if after.is_empty() {
            return Ok(shelf);
        }
    }
}
