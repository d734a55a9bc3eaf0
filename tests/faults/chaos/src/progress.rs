//! Checks that a shard makes progress while a majority of its replicas is alive: it sells, its sales reach the stock of
//! the sites, and its lost replicas are replaced. The faults are healed only afterwards, so that healing hides nothing.

pub(crate) mod sellers;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use anyhow::Context as _;
use quorate_client::Terminal;
use quorate_harness::{
    cluster::{Cluster, SITES},
    recorder::Recorder,
};
use quorate_proto::admin::{Health, ShardStatus};

use crate::{
    replicas::Replicas,
    report::{GAP_MS_MAX, ProgressReport},
    run::millis,
    testbed::{GATEWAYS, Testbed, holds_within},
};
use sellers::Sellers;

/// A shard or a stock that is stalled for this long fails the run. Six times the target, because machines are noisy.
const STALL_MAX: Duration = Duration::from_millis(6 * GAP_MS_MAX);
/// The cluster waits a minute before it replaces a node, and then copies a few replicas at a time.
const REPAIR_TIME_MAX: Duration = Duration::from_secs(240);
const CALL_TIME_MAX: Duration = Duration::from_secs(20);

/// The progress of all shards during one step.
pub(crate) struct Progress {
    /// Where the replicas were before the step.
    replicas: Replicas,
    sellers: Sellers,
    /// The shard of each site, and a terminal there.
    sites: Vec<(u32, Terminal)>,
    report: ProgressReport,
}

impl Progress {
    /// Begins to sell in every shard of a whole cluster.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub(crate) async fn watch(cluster: &Cluster, recorder: Arc<Recorder>) -> anyhow::Result<Self> {
        let mut sites = Vec::new();
        for site in 0..SITES.len() {
            let terminal = cluster.terminal(site * usize::from(GATEWAYS))?;
            sites.push((stock(&terminal).await?.shard, terminal));
        }
        Ok(Self {
            sellers: Sellers::start(cluster, recorder, 1, |client| cluster.terminal(client))
                .await?,
            replicas: Replicas::of(&cluster.await_whole().await?),
            sites,
            report: ProgressReport::default(),
        })
    }

    /// Waits until every shard that has a majority without the nodes that are `down` has sold.
    pub(crate) async fn await_sales(&mut self, cluster: &Cluster, down: &BTreeSet<u16>) {
        let (alive, begun) = (self.alive(down), cluster.env.monotonic());
        let idle = || self.sellers.idle_since(begun, &alive);
        if !holds_within(cluster, STALL_MAX, async || idle().is_empty()).await {
            let stalled = format!("shards {:?} did not sell for {STALL_MAX:?}", idle());
            self.report.stalled.push(stalled);
        }
    }

    /// Waits until the sales so far have reached the sites whose shard has a majority without the nodes that are `down`.
    pub(crate) async fn await_stock(&mut self, cluster: &Cluster, down: &BTreeSet<u16>) {
        let (alive, sold) = (self.alive(down), cluster.env.monotonic());
        let follows = if alive == self.replicas.data_shards() {
            holds_within(cluster, STALL_MAX, async || {
                is_delivered(cluster, sold).await
            })
            .await
        } else {
            // Rows for the sites of lost shards stay in the outboxes, so those show nothing.
            self.sites_count_on(cluster, &alive).await
        };
        if !follows {
            let stalled = format!("the stock did not follow the sales for {STALL_MAX:?}");
            self.report.stalled.push(stalled);
        }
    }

    /// Waits until the cluster has replaced the replicas on the nodes that are `down`, in every shard that has a majority.
    /// Does nothing if it cannot: it needs the system shard, and enough other nodes.
    pub(crate) async fn await_repair(&mut self, testbed: &Testbed, down: &BTreeSet<u16>) {
        if !testbed.can_replace(down) || !self.replicas.system_has_majority(down) {
            return;
        }
        let (cluster, begun) = (&testbed.cluster, testbed.env().monotonic());
        let needs_repair = |shard: &ShardStatus| {
            let mut replicas = shard.replicas.iter();
            self.replicas.has_majority(shard.shard, down)
                && replicas.any(|replica| !replica.voter || replica.health() != Health::Ok)
        };
        let is_repaired = async || {
            let status = cluster.status().await;
            status.is_ok_and(|status| !status.shards.iter().any(needs_repair))
        };
        if holds_within(cluster, REPAIR_TIME_MAX, is_repaired).await {
            self.report.repaired_ms = Some(millis(cluster.env.monotonic() - begun));
        } else {
            self.report.stalled.push(format!(
                "the replicas of nodes {down:?} were not replaced within {REPAIR_TIME_MAX:?}"
            ));
        }
    }

    /// Ends the sales. `impaired`: the nodes that a fault has hit at any time of the step.
    ///
    /// # Errors
    /// A sale is never answered.
    pub(crate) async fn finish(
        mut self,
        impaired: &BTreeSet<u16>,
    ) -> anyhow::Result<ProgressReport> {
        self.sellers.stop().await?;
        let longest = self.sellers.longest_gap(&self.alive(impaired));
        if let Some((gap, shard)) = longest.filter(|(gap, _)| *gap > STALL_MAX) {
            let stalled = format!("shard {shard} had a gap of {gap:.0?} between two sales");
            self.report.stalled.push(stalled);
        }
        self.report.gap_ms = longest.map(|(gap, _)| millis(gap));
        Ok(self.report)
    }

    /// The data shards that have a majority without these nodes.
    fn alive(&self, down: &BTreeSet<u16>) -> BTreeSet<u32> {
        let mut shards = self.replicas.data_shards();
        shards.retain(|shard| self.replicas.has_majority(*shard, down));
        shards
    }

    /// Whether each site in one of these shards counts further sales in time.
    async fn sites_count_on(&self, cluster: &Cluster, alive: &BTreeSet<u32>) -> bool {
        for (_, terminal) in self.sites.iter().filter(|(at, _)| alive.contains(at)) {
            let mut first = None;
            let has_grown = async || {
                let now = stock(terminal).await;
                now.is_ok_and(|now| now.sold > *first.get_or_insert(now.sold))
            };
            if !holds_within(cluster, STALL_MAX, has_grown).await {
                return false;
            }
        }
        true
    }
}

/// What a site has sold, in units, and the shard that says so.
struct Stock {
    shard: u32,
    sold: u64,
}

async fn stock(terminal: &Terminal) -> anyhow::Result<Stock> {
    let stock = terminal.stock(CALL_TIME_MAX).await?;
    Ok(Stock {
        shard: stock
            .position
            .context("a stock without its position")?
            .shard,
        sold: stock.products.iter().map(|product| product.sold).sum(),
    })
}

/// Whether all sales up to this monotonic time have reached their sites.
async fn is_delivered(cluster: &Cluster, until: Duration) -> bool {
    let age_ms = millis(cluster.env.monotonic() - until);
    let has_delivered = |shard: &ShardStatus| {
        shard.leader().is_some() && (shard.outbox_pending == 0 || shard.outbox_lag_ms < age_ms)
    };
    cluster.status().await.is_ok_and(|status| {
        let mut data = status.shards.iter().filter(|shard| shard.shard != 0);
        data.all(has_delivered)
    })
}
