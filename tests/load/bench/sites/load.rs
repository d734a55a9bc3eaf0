//! Sales and public requests beside a piece of work, and how long the servers' workers were blocked meanwhile.

use std::{cell::Cell, collections::BTreeMap, time::Duration};

use anyhow::{Context as _, Result};
use quorate_client::{SaleRequest, public::PublicReader};
use quorate_harness::{
    citizens,
    cluster::{Cluster, program_id},
    http,
};
use quorate_link::Env;
use serde::Serialize;

use crate::{
    country,
    seller::{Sales, Seller},
};

pub(crate) const SALES_PER_SECOND: u32 = 200;
pub(crate) const REQUESTS_PER_SECOND: u32 = 20;
const REQUEST_TIME_MAX: Duration = Duration::from_secs(20);

/// Short work is followed by more load, so that its percentiles mean something.
const LOAD_TIME_MIN: Duration = Duration::from_secs(5);

#[derive(Debug, Serialize)]
pub(crate) struct Measured {
    pub(crate) seconds: f64,
    pub(crate) sales: Sales,
    /// `None`: the public was not served.
    pub(crate) requests: Option<Sales>,
    /// The upper bound of the longest block in any server; 0 if there was none.
    pub(crate) blocked_seconds: f64,
}

pub(crate) struct Load {
    seller: Seller,
    /// The address of the public API.
    public: String,
    sites: u64,
    /// The addresses of the metrics of the servers that sell.
    sellers: Vec<String>,
    env: Env,
}

impl Load {
    /// Sells at the first gateway, and reads the public API at the one with this number.
    pub(crate) fn new(cluster: &Cluster, public: u16, sites: u64) -> Result<Self> {
        let sale = |number| SaleRequest::new(citizens::national_id(number), program_id(), 1);
        let gateway = &cluster.gateway_metrics_addresses()[..1];
        Ok(Self {
            seller: Seller::new(cluster.terminal(0)?, SALES_PER_SECOND, sale),
            public: cluster.public_address(public),
            sites,
            sellers: [cluster.node_metrics_addresses(), gateway].concat(),
            env: cluster.env.clone(),
        })
    }

    pub(crate) async fn beside(
        &mut self,
        reads_public: bool,
        work: impl Future<Output = Result<()>>,
    ) -> Result<Measured> {
        let (env, before, is_done) = (&self.env, self.blocks()?, Cell::new(false));
        let timed = async {
            let started = env.monotonic();
            let done = work.await;
            let time = env.monotonic() - started;
            env.sleep(LOAD_TIME_MIN.saturating_sub(time)).await;
            is_done.set(true);
            done.map(|()| time)
        };
        let reading = async {
            if reads_public {
                Some(read(&self.public, self.sites, &is_done, env).await)
            } else {
                None
            }
        };
        let (sold, requests) = tokio::join!(self.seller.sell_during(timed), reading);
        let (sales, time) = sold?;
        Ok(Measured {
            seconds: time?.as_secs_f64(),
            sales,
            requests,
            blocked_seconds: longest_block(&before, &self.blocks()?),
        })
    }

    /// The blocks so far of at most so many milliseconds, in all servers that sell.
    fn blocks(&self) -> Result<BTreeMap<u64, u64>> {
        let mut blocks = BTreeMap::new();
        for address in &self.sellers {
            for line in http::get(address, "/metrics")?.1.lines() {
                if let Some((_, rest)) = line.split_once("_workers_blocked_seconds_bucket{le=\"") {
                    let (bound, count) = rest.split_once("\"} ").context("not a bucket")?;
                    let bound_ms = (bound.parse::<f64>()? * 1e3) as u64;
                    *blocks.entry(bound_ms).or_default() += count.parse::<u64>()?;
                }
            }
        }
        Ok(blocks)
    }
}

fn longest_block(before: &BTreeMap<u64, u64>, after: &BTreeMap<u64, u64>) -> f64 {
    let mut added = after
        .iter()
        .map(|(bound_ms, count)| (*bound_ms, count - before[bound_ms]));
    let all = added.clone().next_back().map_or(0, |(_, count)| count);
    let highest = added.find(|(_, count)| all > 0 && *count == all);
    highest.map_or(0.0, |(bound_ms, _)| bound_ms as f64 / 1e3)
}

/// Requests are sent one after the other, and timed from when they were due.
async fn read(address: &str, sites: u64, is_done: &Cell<bool>, env: &Env) -> Sales {
    let mut reader = PublicReader::new(address.to_owned(), env.clone());
    let (mut answered, mut due) = (Vec::new(), env.monotonic());
    while answered.is_empty() || !is_done.get() {
        let path = country::request(answered.len() as u64, sites);
        let status = reader
            .get(&path, REQUEST_TIME_MAX)
            .await
            .map(|it| it.status.as_u16());
        // A site that is not imported yet is not found.
        let is_answered = matches!(status, Ok(200 | 400 | 404));
        answered.push((env.monotonic().saturating_sub(due), is_answered));
        due += Duration::from_secs(1) / REQUESTS_PER_SECOND;
        env.sleep(due.saturating_sub(env.monotonic())).await;
    }
    Sales::of(answered)
}
