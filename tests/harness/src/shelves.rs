//! Stocks the sites of a cluster before a run, and checks their stock against the history after it.

use std::{collections::BTreeSet, time::Duration};

use anyhow::{Context as _, bail, ensure};
use jiff::{ToSpan as _, tz::TimeZone};
use quorate_check::facts::{Fact, Shelf};
use quorate_client::{StockClient, Terminal, new_request_id};
use quorate_proto::{
    ids::RequestId,
    time::instant,
    v1::{
        AdjustStockRequest, AdjustmentReason, GetStockRequest, ListSiteSalesRequest, ProductStock,
        ReceiveStockRequest,
    },
};

use crate::{
    checker::{self, Check},
    cluster::{Cluster, SITES},
    history::History,
    judge::saved_on_failure,
};

/// For one call.
const CALL_TIME_MAX: Duration = Duration::from_secs(20);
/// The outboxes of a healthy cluster are empty long before this.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Units that each site receives, and an adjustment.
const RECEIVED: u32 = 1_000_000;
const ADJUSTED: i32 = -7;

/// The sites of a cluster, each with a terminal.
pub struct Shelves {
    terminals: Vec<Terminal>,
    gateways: usize,
}

impl Shelves {
    /// Enters goods at every site.
    ///
    /// # Errors
    /// A call was not answered.
    pub async fn stock_up(cluster: &Cluster) -> anyhow::Result<Self> {
        let gateways = cluster.gateways.len();
        let mut shelves = Self {
            terminals: Vec::new(),
            gateways,
        };
        for site in 0..SITES.len() {
            let terminal = cluster.terminal(site * gateways)?;
            let id = new_request_id(&cluster.env);
            let receive = ReceiveStockRequest {
                request_id: id.to_string(),
                quantity: RECEIVED,
                ..ReceiveStockRequest::default()
            };
            // Sent twice, it must count once.
            for _ in 0..2 {
                terminal
                    .write(
                        id,
                        receive.clone(),
                        StockClient::receive_stock,
                        CALL_TIME_MAX,
                    )
                    .await?;
            }
            let id = new_request_id(&cluster.env);
            let adjust = AdjustStockRequest {
                request_id: id.to_string(),
                delta: ADJUSTED,
                reason: AdjustmentReason::Counted.into(),
                ..AdjustStockRequest::default()
            };
            terminal
                .write(id, adjust, StockClient::adjust_stock, CALL_TIME_MAX)
                .await?;
            shelves.terminals.push(terminal);
        }
        Ok(shelves)
    }

    /// Waits until every sale has reached its site's stock, then checks all stock against a history that has every sale
    /// of the cluster.
    ///
    /// # Errors
    /// An outbox is not empty in time, or a stock is wrong.
    pub async fn judge(&self, cluster: &Cluster, history: &History) -> anyhow::Result<()> {
        let mut history = history.clone();
        let judged = self.check(cluster, &mut history).await;
        saved_on_failure(cluster, &history, judged)
    }

    async fn check(&self, cluster: &Cluster, history: &mut History) -> anyhow::Result<()> {
        drained(cluster).await?;
        let clients: BTreeSet<u32> = history.records.iter().map(|record| record.client).collect();
        for (site, terminal) in self.terminals.iter().enumerate() {
            let sells_there = |client: &u32| *client as usize / self.gateways % SITES.len() == site;
            history.facts.push(Fact::Shelf(Shelf {
                site: SITES[site].to_owned(),
                clients: clients.iter().copied().filter(sells_there).collect(),
                expected_received: RECEIVED.into(),
                expected_adjusted: ADJUSTED.into(),
                ..shelf(terminal).await?
            }));
        }
        let report = checker::check(history);
        let broken = report.failed(Check::Shelf) || report.failed(Check::ShelfList);
        ensure!(!broken, "{report}");
        Ok(())
    }

    /// The stock of a site's only product.
    ///
    /// # Errors
    /// The call was not answered.
    pub async fn product(&self, site: usize) -> anyhow::Result<ProductStock> {
        product(&self.terminals[site]).await
    }
}

/// Waits until every outbox is empty.
///
/// # Errors
/// One is not after a minute.
pub async fn drained(cluster: &Cluster) -> anyhow::Result<()> {
    let deadline = cluster.env.monotonic() + DRAIN_TIME_MAX;
    loop {
        let status = cluster.status().await?;
        let data = status.shards.iter().filter(|shard| shard.shard != 0);
        let pending: u64 = data.map(|shard| shard.outbox_pending).sum();
        if pending == 0 {
            return Ok(());
        }
        ensure!(
            cluster.env.monotonic() < deadline,
            "{pending} rows have not reached their sites after {DRAIN_TIME_MAX:?}"
        );
        cluster.env.sleep(POLL_INTERVAL).await;
    }
}

async fn product(terminal: &Terminal) -> anyhow::Result<ProductStock> {
    let method = StockClient::get_stock;
    let stock = terminal.read(GetStockRequest {}, method, CALL_TIME_MAX);
    let stock = stock.await?;
    let [product] = &stock.products[..] else {
        bail!("{} products at a site", stock.products.len());
    };
    Ok(product.clone())
}

/// The stock of a site, with its sales of yesterday and today: a run may cross midnight.
async fn shelf(terminal: &Terminal) -> anyhow::Result<Shelf> {
    let product = product(terminal).await?;
    let mut shelf = Shelf {
        received: product.received,
        adjusted: product.adjusted,
        sold: product.sold,
        voided: product.voided,
        on_hand: product.on_hand,
        ..Shelf::default()
    };
    let zone = TimeZone::get("Asia/Seoul").context("the program's zone")?;
    let updated_at = instant(product.updated_at).context("no instant")?;
    let today = updated_at.to_zoned(zone).date();
    for date in [today - 1.day(), today] {
        let request = ListSiteSalesRequest {
            date: date.to_string(),
            program: String::new(),
        };
        let method = StockClient::list_site_sales;
        let mut pages = terminal.pages(request, method, CALL_TIME_MAX).await?;
        while let Some(page) = pages.next().await? {
            for sale in page.sales {
                let request_id = RequestId::parse(&sale.request_id)?;
                let voided = sale.voided_at.is_some();
                let listed = Shelf::sale(request_id, sale.quantity, voided);
                shelf.listed.push(listed);
            }
        }
    }
    Ok(shelf)
}
