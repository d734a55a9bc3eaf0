//! Stocks the sites of a cluster before a run, and checks their stock against the history after it.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use jiff::ToSpan as _;
use quorate_check::{
    Check,
    history::{Fact, History, Listed, Stock, Supply},
};
use quorate_client::{StockClient, Terminal};
use quorate_proto::{
    ids::{ProductId, RequestId},
    program::Program,
    time::instant,
    v1::{AdjustmentReason, GetStockRequest, ListSiteSalesRequest, ProductStock, SiteSale},
};

use crate::{
    cluster::{Cluster, SITES},
    judge::saved_on_failure,
    scheme::Scheme,
};

/// For one call.
const CALL_TIME_MAX: Duration = Duration::from_secs(20);
/// The outboxes of a healthy cluster are empty long before this.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Units that each site receives, and an adjustment.
const RECEIVED: u32 = 1_000_000;
const ADJUSTED: i32 = -7;
/// A slip of a workload is younger than this, or too old for the list of its site.
const LISTED_MS: i64 = 24 * 60 * 60 * 1000;

/// The sites of a cluster, each with a terminal.
pub struct Shelves {
    terminals: Vec<Terminal>,
    program: Program,
}

impl Shelves {
    /// Enters goods at every site.
    ///
    /// # Errors
    /// A call was not answered.
    pub async fn stock_up(cluster: &Cluster) -> anyhow::Result<Self> {
        Self::stock_up_under(&Scheme::of(cluster), cluster).await
    }

    /// Enters goods of each product of any program.
    ///
    /// # Errors
    /// A call was not answered.
    pub async fn stock_up_under(scheme: &Scheme, cluster: &Cluster) -> anyhow::Result<Self> {
        let gateways = cluster.gateways.len();
        let mut shelves = Self {
            terminals: Vec::new(),
            program: scheme.program().clone(),
        };
        for site in 0..SITES.len() {
            let terminal = cluster.terminal(site * gateways)?;
            for product in scheme.program().product_ids() {
                enter_goods(&terminal, product).await?;
            }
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
        self.add_stocks(history).await?;
        let report = quorate_check::check(history);
        let broken = report.failed(Check::Shelf) || report.failed(Check::ShelfList);
        ensure!(!broken, "{report}");
        Ok(())
    }

    async fn add_stocks(&self, history: &mut History) -> anyhow::Result<()> {
        let exact = |text: &str| text.parse().map_err(anyhow::Error::msg);
        for (site, terminal) in (0..).zip(&self.terminals) {
            for product in self.program.product_ids() {
                let (stock, sales) = self.reported(terminal, product).await?;
                let whole = (stock.sold.to_string(), stock.voided.to_string());
                let (sold, voided) = stock.decimal.map_or(whole, |it| (it.sold, it.voided));
                let listed = sales.iter().map(|sale| {
                    Ok(Listed {
                        request: RequestId::parse(&sale.request_id)?,
                        quantity: exact(&sale.decimal_quantity)?,
                        voided: sale.voided_at.is_some(),
                    })
                });
                history.facts.push(Fact::Stock(Stock {
                    site,
                    product: stock.product,
                    sold: exact(&sold)?,
                    voided: exact(&voided)?,
                    supply: Some(Supply {
                        expected_received: RECEIVED.into(),
                        expected_adjusted: ADJUSTED.into(),
                        received: stock.received,
                        adjusted: stock.adjusted,
                        on_hand: stock.on_hand,
                    }),
                    listed_from_ms: terminal.env().unix_ms() - LISTED_MS,
                    listed: listed.collect::<anyhow::Result<_>>()?,
                }));
            }
        }
        Ok(())
    }

    /// The stock of a product at a site, with its sales of yesterday and today: a run may cross midnight.
    async fn reported(
        &self,
        terminal: &Terminal,
        product: ProductId,
    ) -> anyhow::Result<(ProductStock, Vec<SiteSale>)> {
        let stock = terminal.read(GetStockRequest {}, StockClient::get_stock, CALL_TIME_MAX);
        let mut products = stock.await?.products.into_iter();
        let stock = products.find(|it| it.product == product.as_str());
        let stock = stock.with_context(|| format!("site {} has no {product}", terminal.site()))?;
        let updated_at = instant(stock.updated_at).context("no instant")?;
        let today = self.program.zone().to_datetime(updated_at).date();
        let mut sales = Vec::new();
        for date in [today - 1.day(), today] {
            let request = ListSiteSalesRequest {
                date: date.to_string(),
                program: self.program.id().to_string(),
            };
            let method = StockClient::list_site_sales;
            let mut pages = terminal.pages(request, method, CALL_TIME_MAX).await?;
            while let Some(page) = pages.next().await? {
                sales.extend(
                    page.sales
                        .into_iter()
                        .filter(|it| it.product == stock.product),
                );
            }
        }
        Ok((stock, sales))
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

async fn enter_goods(terminal: &Terminal, product: ProductId) -> anyhow::Result<()> {
    let id = terminal.new_request_id();
    // Sent twice, it must count once.
    for _ in 0..2 {
        terminal
            .receive_stock(id, product, RECEIVED, CALL_TIME_MAX)
            .await?;
    }
    let (id, reason) = (terminal.new_request_id(), AdjustmentReason::Counted);
    terminal
        .adjust_stock(id, product, ADJUSTED, reason, "", CALL_TIME_MAX)
        .await?;
    Ok(())
}
