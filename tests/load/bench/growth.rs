//! Whether more nodes sell more, and what more shards cost. Needs root and the cpu controller of cgroups.
//!
//! Every node has the same small share of a core, so that one machine can stand for many. The gateway and the load have the rest.

use std::{process::Stdio, time::Duration};

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use quorate_driver::Child;
use quorate_harness::{
    cgroups::Cgroups,
    cluster::{Cluster, ClusterOptions},
    http,
};
use quorate_link::Env;
use quorate_meter::{chart::Panel, figure::median, figures, report::Report};
use serde_json::Value;

use crate::bench::{on_cluster, sites_file};

/// The share of a core for each node, the nodes and the shards of each cluster, and the least that each node of the last cluster must
/// sell, against a node of the first. The largest cluster of each series still leaves the gateway enough.
type Series = (Option<f64>, &'static [(u16, u32)], f64);
const SERIES: [Series; 3] = [
    (Some(0.06), &[(3, 3), (6, 6), (12, 12)], 0.9),
    (Some(0.035), &[(3, 3), (24, 24)], 0.7),
    (None, &[(3, 3), (3, 99)], 0.6),
];
const SITES: u64 = 2000;
const CLIENTS_PER_NODE: u16 = 48;
const WARM_UP: Duration = Duration::from_secs(3);
const GRANTED: &str = r#"quorate_gateway_verdicts_total{call="sale",verdict="GRANTED"}"#;
/// The cluster that grows under load has so many nodes at the end, and as many shards.
const GROWN: u16 = 12;
const GROWTH_SECONDS_MAX: f64 = 900.0;
/// One point of its plot.
const SLICE: Duration = Duration::from_secs(5);

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Rounds, of which the report has the median
    #[arg(long, default_value_t = 3)]
    rounds: u32,

    /// Length of each load
    #[arg(long, default_value_t = 10)]
    seconds: u64,
}

pub(crate) async fn run(
    &Options { rounds, seconds }: &Options,
    options: ClusterOptions,
    report: &mut Report,
) -> Result<()> {
    let cgroups = Cgroups::enter()?;
    let sized = |nodes, joining, shards| ClusterOptions {
        nodes,
        joining,
        shards,
        serves_metrics: true,
        ..options.clone()
    };
    on_cluster(sized(3, GROWN - 3, GROWN.into()), async |cluster| {
        grow(&cgroups, cluster, report).await
    })
    .await?;
    let mut rates = SERIES.map(|(_, sizes, _)| vec![Vec::new(); sizes.len()]);
    for _ in 0..rounds {
        for ((share, sizes, _), rates) in SERIES.into_iter().zip(&mut rates) {
            for (&(nodes, shards), rates) in sizes.iter().zip(rates) {
                on_cluster(sized(nodes, 0, shards), async |cluster| {
                    let load =
                        Load::start(cluster, share.map_or(512, |_| CLIENTS_PER_NODE * nodes))
                            .await?;
                    confine(&cgroups, cluster, share)?;
                    cluster.env.sleep(WARM_UP).await;
                    rates.push(load.rate(Duration::from_secs(seconds)).await?);
                    println!("{nodes} nodes, {shards} shards: {rates:.0?}");
                    confine(&cgroups, cluster, None)
                })
                .await?;
            }
        }
    }
    let mut panel = Panel::new("Sales a second", "nodes");
    for ((share, sizes, least), rates) in SERIES.into_iter().zip(rates) {
        let mut points = Vec::new();
        for (&(nodes, shards), sales_per_second) in sizes.iter().zip(rates) {
            report.add_row(
                "sizes",
                &figures! { share, nodes, shards, sales_per_second },
            );
            points.push((f64::from(nodes), median(sales_per_second)));
        }
        let ((nodes, shards), per_node) = (sizes[sizes.len() - 1], |(nodes, rate): (f64, f64)| {
            rate / nodes
        });
        let what = format!("sales of each of {nodes} nodes with {shards} shards, against 3 with 3");
        report.targets.at_least(
            &what,
            least,
            per_node(points[points.len() - 1]) / per_node(points[0]),
        );
        panel
            .lines
            .extend(share.map(|share| (format!("{share} cores each"), points)));
    }
    report.panels.insert(0, panel);
    Ok(())
}

/// Adds nodes to a cluster of three under full load, and goes on until they have their replicas and lead their shards.
async fn grow(cgroups: &Cgroups, cluster: &mut Cluster, report: &mut Report) -> Result<()> {
    let (share, load) = (
        SERIES[0].0,
        Load::start(cluster, CLIENTS_PER_NODE * GROWN).await?,
    );
    confine(cgroups, cluster, share)?;
    load.env.sleep(WARM_UP).await;
    let (began_at, mut points) = (load.env.monotonic(), Vec::new());
    let seconds = || (load.env.monotonic() - began_at).as_secs_f64();
    // Returns the median rate of the slices.
    let mut measure = async |slices: usize| {
        for _ in 0..slices {
            let rate = load.rate(SLICE).await?;
            println!("{:.0} s: {rate:.0} a second", seconds());
            points.push((seconds(), rate));
        }
        anyhow::Ok(median(
            points.iter().rev().take(slices).map(|(_, rate)| *rate),
        ))
    };
    let (sales_before, joined) = (measure(3).await?, seconds());
    cluster.nodes[3..]
        .iter_mut()
        .try_for_each(|node| node.start(&[]))?;
    confine(cgroups, cluster, share)?;
    while !is_balanced(cluster)? {
        ensure!(
            seconds() < GROWTH_SECONDS_MAX,
            "the replicas are still moving"
        );
        measure(1).await?;
    }
    let balanced = seconds();
    // Leaders follow half a minute after their replicas.
    measure(8).await?;
    let (sales_after, failed_calls) = (measure(3).await?, load.failures()?);
    report.add(figures! { growth: figures! { moving_seconds: balanced - joined, sales_before, sales_after, failed_calls } });
    report.panels.push(Panel {
        lines: vec![(format!("3 to {GROWN} nodes"), points)],
        marks: vec![
            (joined, format!("{} nodes join", GROWN - 3)),
            (balanced, "balanced".to_owned()),
        ],
        ..Panel::new("Sales a second while a cluster grows", "seconds")
    });
    confine(cgroups, cluster, None)
}

fn is_balanced(cluster: &Cluster) -> Result<bool> {
    let listed = cluster.cli().run(0, &["admin", "operations", "list"])?;
    let operations = listed["operations"].as_array().context("no operations")?;
    let has_ended = |it: &Value| it["state"] != "OPERATION_STATE_UNDER_WAY";
    Ok(!operations.is_empty() && operations.iter().all(has_ended))
}

/// Gives every running node this share.
fn confine(cgroups: &Cgroups, cluster: &Cluster, share: Option<f64>) -> Result<()> {
    let mut running = cluster
        .nodes
        .iter()
        .filter_map(|node| Some((&node.name, node.pid()?)));
    running.try_for_each(|(name, pid)| cgroups.confine(name, pid, share))
}

/// A closed loop of sales, which runs until it is dropped. The gateway's metrics say what it sells.
struct Load {
    env: Env,
    process: Child,
    metrics: String,
}

impl Load {
    /// Returns once it has imported its sites, and sells.
    async fn start(cluster: &Cluster, clients: u16) -> Result<Self> {
        let sites = sites_file(cluster, SITES, "Market Road")?;
        let line = format!(
            "load --citizens 30000000 --site-count {SITES} --clients {clients} --duration 20m --sites {sites}"
        );
        let mut command = cluster.cli().command(&Vec::from_iter(line.split(' ')));
        let mut load = Self {
            env: cluster.env.clone(),
            process: Child::start(command.stdout(Stdio::null()))?,
            metrics: cluster.gateway_metrics_addresses()[0].clone(),
        };
        while load.count(GRANTED)? == 0.0 {
            ensure!(load.process.try_end()?.is_none(), "the load has ended");
            load.env.sleep(Duration::from_millis(100)).await;
        }
        Ok(load)
    }

    /// Granted sales a second, over so long a time from now.
    async fn rate(&self, time: Duration) -> Result<f64> {
        let (before, began_at) = (self.count(GRANTED)?, self.env.monotonic());
        self.env.sleep(time).await;
        Ok((self.count(GRANTED)? - before) / (self.env.monotonic() - began_at).as_secs_f64())
    }

    /// Attempts that were neither decided nor rejected as overload.
    fn failures(&self) -> Result<f64> {
        let series = |result| format!("quorate_gateway_sales_total{{result=\"{result}\"}}");
        Ok(self.count(&series("failed"))? + self.count(&series("unknown"))?)
    }

    fn count(&self, series: &str) -> Result<f64> {
        Ok(http::metric(&self.metrics, series)?.unwrap_or_default())
    }
}
