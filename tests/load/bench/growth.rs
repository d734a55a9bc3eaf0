//! Measures whether more nodes sell more, and what more shards cost: `make bench`. Needs root and the cpu controller of cgroups.
//!
//! Every node has the same small share of a core, so that one machine can stand for many. The gateway and the load have the rest.

mod output;

use std::{
    fmt::Write as _,
    fs,
    process::{Child, Stdio},
    time::Duration,
};

use anyhow::Context as _;
use clap::Parser;
use quorate_harness::{
    cgroups::Cgroups,
    chart::{self, Line, Panel, Scale},
    cluster::{Cluster, ClusterOptions},
    http, machine, median,
    targets::Targets,
    with_cluster,
};
use quorate_link::Env;
use serde::Serialize;
use serde_json::Value;

// Targets.
const PER_NODE_RATIO_MIN: f64 = 0.9;
const SMALL_NODES_RATIO_MIN: f64 = 0.7;
const MANY_SHARDS_RATIO_MIN: f64 = 0.6;

/// The share of a core for each node, and the numbers of nodes. The largest cluster of each still leaves the gateway enough.
const SERIES: [(f64, &[u16]); 2] = [(0.06, &[3, 6, 12]), (0.035, &[3, 24])];
const SHARDS: [u32; 2] = [3, 99];
const SITES: u32 = 2000;
const CLIENTS_PER_NODE: u16 = 48;
const WARM_UP: Duration = Duration::from_secs(3);
const GRANTED: &str = r#"quorate_gateway_verdicts_total{call="sale",verdict="GRANTED"}"#;
/// The cluster that grows under load has so many nodes at the end, and as many shards.
const GROWN: u16 = 12;
const GROWTH_SECONDS_MAX: f64 = 900.0;
/// One point of its plot.
const SLICE: Duration = Duration::from_secs(5);

/// Measure the sales of clusters with more nodes, and with more shards.
#[derive(Parser, Debug)]
struct Options {
    /// Rounds, of which the report has the median
    #[arg(long, default_value_t = 3)]
    rounds: u32,

    /// Length of each load
    #[arg(long, default_value_t = 10)]
    seconds: u64,

    #[command(flatten)]
    output: output::Output,
}

#[derive(Debug, Serialize)]
struct Report {
    machine: machine::Machine,
    rounds: u32,
    sizes: Vec<Size>,
    growth: Growth,
}

/// One kind of cluster.
#[derive(Debug, Serialize)]
struct Size {
    /// Cores of each node; `None`: no limit.
    share: Option<f64>,
    nodes: u16,
    shards: u32,
    /// One for each round.
    sales_per_second: Vec<f64>,
}

/// A cluster that gets more nodes while it is fully loaded.
#[derive(Debug, Default, Serialize)]
struct Growth {
    /// Seconds, and the sales a second at that time.
    points: Vec<(f64, f64)>,
    marks: Vec<(f64, String)>,
    failed_calls: f64,
}

fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let cgroups = Cgroups::enter()?;
    let confined = SERIES.iter().flat_map(|(share, counts)| {
        counts
            .iter()
            .map(|nodes| Size::new(Some(*share), *nodes, u32::from(*nodes)))
    });
    let free = SHARDS.map(|shards| Size::new(None, 3, shards));
    let mut report = Report {
        machine: machine::describe(),
        rounds: options.rounds,
        sizes: confined.chain(free).collect(),
        growth: Growth::default(),
    };
    let small = ClusterOptions {
        joining: GROWN - 3,
        ..options.cluster(3, GROWN.into())
    };
    with_cluster(small, async |cluster| {
        report.growth = grow(&cgroups, cluster).await?;
        confine(&cgroups, cluster, None)
    });
    for _ in 0..options.rounds {
        for size in &mut report.sizes {
            with_cluster(options.cluster(size.nodes, size.shards), async |cluster| {
                let clients = size.share.map_or(512, |_| CLIENTS_PER_NODE * size.nodes);
                let load = Load::start(cluster, clients).await?;
                confine(&cgroups, cluster, size.share)?;
                cluster.env.sleep(WARM_UP).await;
                let rate = load.rate(Duration::from_secs(options.seconds)).await?;
                size.sales_per_second.push(rate);
                println!("{size:?}");
                confine(&cgroups, cluster, None)
            });
        }
    }
    options
        .output
        .write("growth", &report.to_markdown(), &report)?;
    Ok(fs::write(
        options.output.report_dir.join("growth.svg"),
        report.to_svg(),
    )?)
}

impl Options {
    fn cluster(&self, nodes: u16, shards: u32) -> ClusterOptions {
        ClusterOptions {
            nodes,
            shards,
            serves_metrics: true,
            ..ClusterOptions::new(&self.output.program)
        }
    }
}

/// Adds nodes to a cluster of three under full load, and goes on until they have their replicas and lead their shards.
async fn grow(cgroups: &Cgroups, cluster: &mut Cluster) -> anyhow::Result<Growth> {
    let share = Some(SERIES[0].0);
    let load = Load::start(cluster, CLIENTS_PER_NODE * GROWN).await?;
    confine(cgroups, cluster, share)?;
    load.env.sleep(WARM_UP).await;
    let (mut growth, began_at) = (Growth::default(), load.env.monotonic());
    let seconds = || (load.env.monotonic() - began_at).as_secs_f64();
    let measure = async |growth: &mut Growth, slices: u32| {
        for _ in 0..slices {
            let rate = load.rate(SLICE).await?;
            println!("{:.0} s: {rate:.0} a second", seconds());
            growth.points.push((seconds(), rate));
        }
        anyhow::Ok(())
    };
    measure(&mut growth, 3).await?;
    growth
        .marks
        .push((seconds(), format!("{} nodes join", GROWN - 3)));
    for node in 4..=GROWN {
        cluster.node(node.into()).start(&[])?;
    }
    confine(cgroups, cluster, share)?;
    while !is_balanced(cluster)? {
        anyhow::ensure!(
            seconds() < GROWTH_SECONDS_MAX,
            "the replicas are still moving"
        );
        measure(&mut growth, 1).await?;
    }
    growth.marks.push((seconds(), "balanced".to_owned()));
    // Leaders follow half a minute after their replicas.
    measure(&mut growth, 11).await?;
    growth.failed_calls = load.failures()?;
    Ok(growth)
}

fn is_balanced(cluster: &Cluster) -> anyhow::Result<bool> {
    let listed = cluster.cli().run(0, &["admin", "operations", "list"])?;
    let operations = listed["operations"].as_array().context("no operations")?;
    let has_ended = |it: &Value| it["state"] != "OPERATION_STATE_UNDER_WAY";
    Ok(!operations.is_empty() && operations.iter().all(has_ended))
}

/// Gives every running node this share.
fn confine(cgroups: &Cgroups, cluster: &Cluster, share: Option<f64>) -> anyhow::Result<()> {
    let mut running = (1..)
        .zip(&cluster.nodes)
        .filter_map(|(node, it)| Some((node, it.pid()?)));
    running.try_for_each(|(node, pid): (u16, u32)| {
        cgroups.confine(&format!("node-{node}"), pid, share)
    })
}

/// A closed loop of sales, which runs until it is dropped. The gateway's metrics say what it sells.
struct Load {
    env: Env,
    process: Child,
    metrics: String,
}

impl Load {
    /// Returns once it has imported its sites, and sells.
    async fn start(cluster: &Cluster, clients: u16) -> anyhow::Result<Self> {
        let mut text = "code,name,address,type,latitude,longitude\n".to_owned();
        for site in 0..SITES {
            writeln!(
                text,
                "S-{site},Shop {site},{site} Example Street,01,37.5,127.0"
            )?;
        }
        let sites = cluster.path("sites.csv");
        fs::write(&sites, text)?;
        let line = format!(
            "load --citizens 30000000 --site-count {SITES} --clients {clients} --duration 20m --sites"
        );
        let mut command = cluster.cli().command(&Vec::from_iter(line.split(' ')));
        let mut load = Self {
            env: cluster.env.clone(),
            process: command.arg(sites).stdout(Stdio::null()).spawn()?,
            metrics: cluster.gateway_metrics_addresses()[0].clone(),
        };
        while load.count(GRANTED)? == 0.0 {
            anyhow::ensure!(load.process.try_wait()?.is_none(), "the load has ended");
            load.env.sleep(Duration::from_millis(100)).await;
        }
        Ok(load)
    }

    /// Granted sales a second, over so long a time from now.
    async fn rate(&self, time: Duration) -> anyhow::Result<f64> {
        let (before, began_at) = (self.count(GRANTED)?, self.env.monotonic());
        self.env.sleep(time).await;
        Ok((self.count(GRANTED)? - before) / (self.env.monotonic() - began_at).as_secs_f64())
    }

    /// Attempts that were neither decided nor rejected as overload.
    fn failures(&self) -> anyhow::Result<f64> {
        let series = |result| format!("quorate_gateway_sales_total{{result=\"{result}\"}}");
        Ok(self.count(&series("failed"))? + self.count(&series("unknown"))?)
    }

    fn count(&self, series: &str) -> anyhow::Result<f64> {
        Ok(http::metric(&self.metrics, series)?.unwrap_or_default())
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        let _already_ended = self.process.kill().and_then(|()| self.process.wait());
    }
}

impl Size {
    const fn new(share: Option<f64>, nodes: u16, shards: u32) -> Self {
        Self {
            share,
            nodes,
            shards,
            sales_per_second: Vec::new(),
        }
    }

    fn rate(&self) -> f64 {
        median(self.sales_per_second.iter().copied())
    }

    fn rate_per_node(&self) -> f64 {
        self.rate() / f64::from(self.nodes)
    }
}

impl Report {
    fn series(&self) -> impl Iterator<Item = &[Size]> {
        self.sizes.chunk_by(|one, next| one.share == next.share)
    }

    fn to_markdown(&self) -> String {
        let (machine, rounds) = (&self.machine, self.rounds);
        let mut page = format!(
            "# More nodes, and more shards\n\n{machine}. Each figure is the median of {rounds} rounds of a closed loop, at {SITES} sites.\n\n\
             ![Sales by the number of nodes, and while a cluster grows](growth.svg)\n\n\
             | cores of each node | nodes | shards | sales a second | for each node | against the first row of its kind |\n|---:|---:|---:|---:|---:|---:|\n"
        );
        let mut ratios = Vec::new();
        for series in self.series() {
            let ratio = |size: &Size| size.rate_per_node() / series[0].rate_per_node();
            for size in series {
                let share = size
                    .share
                    .map_or("no limit".to_owned(), |it| it.to_string());
                let (nodes, shards) = (size.nodes, size.shards);
                let (all, each, ratio) = (size.rate(), size.rate_per_node(), ratio(size));
                let _ = writeln!(
                    page,
                    "| {share} | {nodes} | {shards} | {all:.0} | {each:.0} | {ratio:.2} |"
                );
            }
            ratios.extend(series.last().map(ratio));
        }
        let Growth {
            points,
            marks,
            failed_calls,
        } = &self.growth;
        let mean = |points: &[(f64, f64)]| median(points.iter().map(|(_, rate)| *rate));
        let _ = writeln!(
            page,
            "\nA cluster of 3 nodes with {} cores each and {GROWN} shards got {} more under full load. Moving the replicas took {:.0} s. \
             It sold {:.0} a second before and {:.0} afterwards, and {failed_calls} attempts failed or had an unknown outcome.",
            SERIES[0].0,
            GROWN - 3,
            marks[1].0 - marks[0].0,
            mean(&points[..3]),
            mean(&points[points.len() - 3..]),
        );
        let mut targets = Targets::default();
        let aims = [
            ("sales of each of 12 nodes, against 3", PER_NODE_RATIO_MIN),
            (
                "sales of each of 24 smaller nodes, against 3",
                SMALL_NODES_RATIO_MIN,
            ),
            ("sales with 99 shards, against 3", MANY_SHARDS_RATIO_MIN),
        ];
        for ((name, least), ratio) in aims.into_iter().zip(ratios) {
            targets.add(
                &format!("{name}: at least {least}"),
                &format!("{ratio:.2}"),
                ratio >= least,
            );
        }
        format!("{page}\n{targets}")
    }

    fn to_svg(&self) -> String {
        let line = |series: &[Size]| {
            Some(Line {
                name: format!("{} cores each", series[0].share?),
                points: series
                    .iter()
                    .map(|it| (it.nodes.into(), it.rate()))
                    .collect(),
            })
        };
        let growing = Line {
            name: format!("3 to {GROWN} nodes"),
            points: self.growth.points.clone(),
        };
        chart::to_svg(&[
            Panel {
                title: "Sales a second",
                x_title: "nodes",
                scale: Scale::Linear,
                lines: self.series().filter_map(line).collect(),
                marks: &[],
            },
            Panel {
                title: "Sales a second while a cluster grows",
                x_title: "seconds",
                scale: Scale::Linear,
                lines: vec![growing],
                marks: &self.growth.marks,
            },
        ])
    }
}
