//! Sales a second with and without an archiver, in alternating pairs of loads on one cluster.

use std::{
    fmt::Write as _,
    fs,
    net::TcpListener,
    process::{self, Command, Stdio},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use clap::Args;
use quorate_harness::{cluster::Cluster, http, machine, median, targets::Targets};
use serde::Serialize;

use crate::{KEY_FILE, Running, output::Output, run_observed, start_cluster};

/// Targets: the rate with an archiver divided by that without, and the lag.
const RATIO_MIN: f64 = 0.95;
const LAG_SECONDS_MAX: f64 = 10.0;

const SHARDS: u32 = 8;
/// Each load has customers of its own.
const CUSTOMERS: u64 = 1_000_000;
const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);
const BASE_TIME_MAX: Duration = Duration::from_secs(300);

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Pairs of loads
    #[arg(long, default_value_t = 7, value_parser = clap::value_parser!(u64).range(1..))]
    pairs: u64,

    /// Measured time of each load
    #[arg(long, default_value_t = 10)]
    seconds: u32,

    /// Clients of each load
    #[arg(long, default_value_t = 256)]
    clients: u32,

    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
struct Report {
    machine: machine::Machine,
    clients: u32,
    seconds: u32,
    /// Sales a second in each pair.
    without: Vec<f64>,
    with: Vec<f64>,
    lag_seconds_max: f64,
}

/// A running archiver.
struct Archiver {
    _process: Running,
    metrics: String,
}

pub(crate) async fn run(options: &Options) -> anyhow::Result<()> {
    let cluster = start_cluster(&options.output.program, SHARDS).await?;
    let mut report = Report {
        machine: machine::describe(),
        clients: options.clients,
        seconds: options.seconds,
        without: Vec::new(),
        with: Vec::new(),
        lag_seconds_max: 0.0,
    };
    // A new cluster is faster.
    sell(&cluster, options, 0, || Ok(())).await?;
    for load in 1..=2 * options.pairs {
        // Without, with, with, without, and so on: a cluster that becomes slower favours neither.
        if load % 4 < 2 {
            let rate = sell(&cluster, options, load, || Ok(())).await?;
            println!("without an archiver: {rate:.0} sales a second");
            report.without.push(rate);
        } else {
            let archiver = Archiver::start(&cluster, load).await?;
            let note_lag = || {
                report.lag_seconds_max = report.lag_seconds_max.max(archiver.lag_seconds()?);
                Ok(())
            };
            let rate = sell(&cluster, options, load, note_lag).await?;
            println!("with an archiver: {rate:.0} sales a second");
            report.with.push(rate);
        }
    }
    options
        .output
        .write("archiver", &report.to_markdown(), &report)
}

/// Runs the load with this number. Returns the sales a second.
async fn sell(
    cluster: &Cluster,
    options: &Options,
    load: u64,
    mut observe: impl FnMut() -> anyhow::Result<()>,
) -> anyhow::Result<f64> {
    let line = format!(
        "load --clients {} --seed 1 --first-citizen {} --citizens {CUSTOMERS} --warmup 1s --duration {}s",
        options.clients,
        load * CUSTOMERS,
        options.seconds + 1
    );
    let line: Vec<&str> = line.split(' ').collect();
    let result = run_observed(cluster, &line, SAMPLE_INTERVAL, |_| observe()).await?;
    let rate = result["sales"]["per_second"].as_f64();
    rate.context("the load reports no rate")
}

impl Archiver {
    /// Starts one with a new archive, and waits until that has a base backup and is up to date.
    async fn start(cluster: &Cluster, number: u64) -> anyhow::Result<Self> {
        let metrics = TcpListener::bind("127.0.0.1:0")?.local_addr()?.to_string();
        let (place, config) = (format!("archive-{number}"), cluster.path("archiver.toml"));
        let text = format!(
            "place = \"{place}\"\nkey = \"{KEY_FILE}\"\ncontext = \"context.toml\"\nmetrics_listen = \"{metrics}\"\n"
        );
        fs::write(&config, text)?;
        let log = cluster.path("logs/archiver.log");
        let mut command = Command::new(cluster.program());
        command.args([
            "archiver",
            "--parent",
            &process::id().to_string(),
            "--config",
        ]);
        command
            .arg(config)
            .stdout(Stdio::null())
            .stderr(fs::File::create(&log)?);
        let archiver = Self {
            _process: Running(command.spawn()?),
            metrics,
        };
        let has_base = || {
            let backups = fs::read_dir(cluster.path(&place).join("backups"));
            backups.is_ok_and(|mut backups| backups.next().is_some())
        };
        let is_ready = || http::get(&archiver.metrics, "/ready").is_ok_and(|(code, _)| code == 200);
        let give_up = cluster.env.monotonic() + BASE_TIME_MAX;
        while !(has_base() && is_ready() && archiver.lag_seconds()? < LAG_SECONDS_MAX / 2.0) {
            let is_in_time = cluster.env.monotonic() < give_up;
            ensure!(
                is_in_time,
                "the archiver is not ready: {}",
                fs::read_to_string(&log)?
            );
            cluster.env.sleep(SAMPLE_INTERVAL).await;
        }
        Ok(archiver)
    }

    fn lag_seconds(&self) -> anyhow::Result<f64> {
        let lag = http::metric(&self.metrics, "quorate_archive_lag_seconds")?;
        lag.context("the archiver reports no lag")
    }
}

impl Report {
    fn to_markdown(&self) -> String {
        let mut text = format!(
            "# What the archiver costs\n\n{}. {} clients, loads of {} s. The archiver shares the processor with the cluster.\n\n\
             | pair | sales a second, without an archiver | with one |\n|---|---:|---:|\n",
            self.machine, self.clients, self.seconds
        );
        for (pair, (without, with)) in (1..).zip(self.without.iter().zip(&self.with)) {
            let _ = writeln!(text, "| {pair} | {without:.0} | {with:.0} |");
        }
        let (without, with) = (median(self.without.clone()), median(self.with.clone()));
        let _ = writeln!(text, "| median | {without:.0} | {with:.0} |");
        let (mut targets, ratio, lag) = (Targets::default(), with / without, self.lag_seconds_max);
        let target = format!("at least {RATIO_MIN} of the sales without an archiver");
        targets.add(&target, &format!("{ratio:.3}"), ratio >= RATIO_MIN);
        let target = format!("the archive is at most {LAG_SECONDS_MAX} s behind");
        targets.add(&target, &format!("{lag:.1} s"), lag <= LAG_SECONDS_MAX);
        format!("{text}\n{targets}")
    }
}
