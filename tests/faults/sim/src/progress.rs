//! Checks that a cluster makes progress during an outage, in virtual time. Nothing else may disturb it meanwhile.
//!
//! Every shard with a majority sells, its sales reach the stock of their sites, and its lost replicas are replaced. A new rule
//! reaches every node; the history then shows whether a shard has decided by the old one after its end.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::try_join_all;
use quorate_check::history::Listed;
use quorate_link::Env;
use quorate_proto::cluster::ShardInfo;
use quorate_proto::ids::RequestId;

use crate::cluster::{Cluster, missing_in};
use crate::coverage::{Coverage, Event};
use crate::invariants::Violation;
use crate::load::Load;
use crate::net::ProcessId;
use crate::plan::{SITES, SKEW_MS_RIGHT};
use crate::point_of_sale::{Scheme, site_key};
use crate::shelves;

/// A shard with a majority decides within this time.
const DECIDE_TIME_MAX: Duration = Duration::from_secs(5);
/// A sale is in the stock of its site within this time.
const STOCK_TIME_MAX: Duration = Duration::from_secs(5);
/// A change of the cluster reaches every connected node within this time.
const VIEW_TIME_MAX: Duration = Duration::from_secs(1);
/// Lost replicas are replaced within this time. It is less than a leader waits for a silent replica that is to join.
const REPAIR_TIME_MAX: Duration = Duration::from_secs(50);

/// Pause between two sales in each shard.
const ROUND_PAUSE: Duration = Duration::from_millis(1_500);
/// Pause between two attempts.
const PAUSE: Duration = Duration::from_millis(250);
/// Number of the first client that makes these sales: above those of the load.
const FIRST_CLIENT: u32 = 4 * SITES as u32;

/// The checks for one outage.
pub struct Progress<'r> {
    /// The cluster.
    pub cluster: &'r Cluster,
    /// Makes and records the sales.
    pub load: &'r Load,
    /// The driver's.
    pub env: &'r Env,
    /// Counts what was checked.
    pub coverage: &'r Coverage,
    /// Whether every disk takes snapshots.
    pub has_room: bool,
    /// The nodes that count for no majority.
    pub lost: BTreeSet<ProcessId>,
    /// Those of them that no other node reaches.
    pub silent: BTreeSet<ProcessId>,
}

/// A granted sale, and its site.
type Sold = (u64, RequestId);

impl Progress<'_> {
    /// Runs all checks. Call it as soon as the outage has begun.
    ///
    /// # Errors
    /// The first check that fails.
    pub async fn check(&self) -> Result<(), Violation> {
        let began = self.env.monotonic();
        let is_governed = self.has_majority(|info| info.shard.is_system());
        let is_repaired =
            self.has_room && (self.lost.is_empty() || is_governed && self.has_spare_nodes());
        let sold = self.sell(0).await?;
        self.await_stock(&sold).await?;
        // Leaders return to their preferred nodes after a while, which must not stop sales either.
        let mut end = began + self.cluster.plan().upkeep.balance_patience + ROUND_PAUSE;
        if is_governed {
            end = end.max(self.change_rule().await?);
        }
        for round in 1.. {
            self.env.sleep(ROUND_PAUSE).await;
            let (now, missing) = (self.env.monotonic(), self.missing().filter(|_| is_repaired));
            self.sell(round).await?;
            match missing {
                None if now >= end => break,
                Some(what) if now > began + REPAIR_TIME_MAX => {
                    return Err(violation("redundancy returns", what));
                }
                _ => {}
            }
        }
        let is_shard_lost =
            self.live_shards().len() + usize::from(!is_governed) < self.cluster.shards().len();
        self.coverage
            .event(Event::ShardLost, u64::from(is_shard_lost));
        let has_returned = is_repaired && !self.lost.is_empty();
        self.coverage
            .event(Event::RedundancyReturned, u64::from(has_returned));
        Ok(())
    }

    /// Sells in all data shards with a majority at once. Each round uses other sites and gateways.
    ///
    /// # Errors
    /// A shard does not decide in time.
    pub async fn sell(&self, round: u32) -> Result<Vec<Sold>, Violation> {
        const STRIDE: u32 = SITES as u32 + 1;
        let ranges = self.live_shards().into_iter().filter_map(|info| info.range);
        let sales = (round..).zip(ranges).map(|(turn, range)| async move {
            let client = FIRST_CLIENT + turn * STRIDE;
            let granted = self.load.sell_in(range, client, DECIDE_TIME_MAX).await?;
            Ok(granted.map(|request| (Load::site_of(client), request)))
        });
        match try_join_all(sales).await {
            Ok(sold) => Ok(sold.into_iter().flatten().collect()),
            Err(what) => Err(violation("a shard with a majority sells", what)),
        }
    }

    /// Waits until the sales are listed at those of their sites that are in a shard with a majority.
    async fn await_stock(&self, sold: &[Sold]) -> Result<(), Violation> {
        let deadline = self.env.monotonic() + STOCK_TIME_MAX;
        for &(site, request) in sold {
            let position = site_key(site).position();
            if !self.has_majority(|info| info.range.is_some_and(|range| range.contains(position))) {
                continue;
            }
            while !self.is_listed(site, request).await {
                if self.env.monotonic() > deadline {
                    let what = format!("site {site} does not list sale {request}");
                    return Err(violation("the stock follows", what));
                }
                self.env.sleep(PAUSE).await;
            }
        }
        Ok(())
    }

    async fn is_listed(&self, site: u64, request: RequestId) -> bool {
        let Some((gateway, env)) = self.cluster.gateway(site) else {
            return false;
        };
        let stock = shelves::stock(&gateway, env.monotonic(), Scheme::Mask, site).await;
        stock.is_ok_and(|stock| stock[0].listed.contains(&Listed::whole(request, 1, false)))
    }

    /// Lowers the limit, as early as every node is bound to know it in time. Returns when all clocks have reached the new rule,
    /// monotonic time.
    async fn change_rule(&self) -> Result<Duration, Violation> {
        let skews_ms = self
            .cluster
            .plan()
            .clocks
            .values()
            .map(|clock| clock.skew_ms.abs());
        let skew = Duration::from_millis(
            skews_ms
                .max()
                .unwrap_or(0)
                .min(SKEW_MS_RIGHT)
                .unsigned_abs(),
        );
        let (began, lead) = (self.env.monotonic(), DECIDE_TIME_MAX + VIEW_TIME_MAX + skew);
        let change = self
            .cluster
            .second_rule(self.env.unix_ms() + lead.as_millis() as i64);
        let recorded = async {
            loop {
                if let Some(version) = self.cluster.propose(self.env.random_u64(), &change).await {
                    return version;
                }
                self.env.sleep(PAUSE).await;
            }
        };
        let version = self
            .env
            .timeout(DECIDE_TIME_MAX, recorded)
            .await
            .map_err(|_| {
                violation(
                    "a system shard with a majority decides",
                    "a new rule is not recorded".to_owned(),
                )
            })?;
        self.await_view(version).await?;
        Ok(began + lead + skew)
    }

    /// Waits until every connected node must have a view that was just recorded.
    ///
    /// # Errors
    /// Some do not have it.
    pub async fn await_view(&self, version: u64) -> Result<(), Violation> {
        self.env.sleep(VIEW_TIME_MAX).await;
        let behind = &self.cluster.behind(version) - &self.silent;
        if behind.is_empty() {
            return Ok(());
        }
        let what = format!("nodes {behind:?} do not have view {version}");
        Err(violation("a change reaches every node", what))
    }

    /// Why a shard with a majority is not complete without the lost nodes; `None`: all are.
    pub fn missing(&self) -> Option<String> {
        let mut replicas = self.cluster.replicas();
        replicas.retain(|(node, _)| !self.lost.contains(node));
        let shards = self.live_shards();
        shards.iter().find_map(|info| missing_in(info, &replicas))
    }

    /// Whether lost nodes are replaced, and enough others are left for that.
    fn has_spare_nodes(&self) -> bool {
        let view = self.cluster.view().unwrap_or_default();
        let nodes = view.nodes.iter().map(|node| node.id);
        let usable =
            nodes.filter(|node| !view.drained.contains(node) && !self.lost.contains(&node.get()));
        self.cluster.plan().node_silence_max.is_some() && usable.count() >= view.replicas_wanted()
    }

    fn has_majority(&self, is_it: impl Fn(&ShardInfo) -> bool) -> bool {
        self.live_shards().iter().any(is_it)
    }

    /// The shards with a majority.
    pub fn live_shards(&self) -> Vec<ShardInfo> {
        let mut shards = self.cluster.shards();
        shards.retain(|info| info.has_majority(|node| !self.lost.contains(&node.get())));
        shards
    }
}

fn violation(invariant: &'static str, detail: String) -> Violation {
    Violation { invariant, detail }
}
