//! Measures a month's statements of all sites beside sales, and what the feed costs: `make bench-statements`.
//!
//! The month is written into a backup and restored. The feed is measured in rounds on the same cluster: off, on, and on with a
//! reader, in an order that changes with each round.
//!
//! The report is printed and written to `dist/results/` as Markdown and JSON.

#[path = "statements/month.rs"]
mod month;
mod output;
mod seller;

use std::{fmt::Write as _, fs, process::Stdio, time::Duration};

use anyhow::{Context as _, Result, ensure};
use clap::Parser;
use quorate_client::SaleRequest;
use quorate_harness::{
    citizens,
    cli::Cli,
    cluster::{Cluster, ClusterOptions, program_id},
    machine, median,
    targets::Targets,
};
use quorate_link::IntegrationRole;
use quorate_proto::admin::Site;
use serde::Serialize;

use crate::seller::{Sales, Seller};

/// Target for a month of 27,000 sites.
const SECONDS_MAX: f64 = 30.0;

/// Target for the throughput with the feed, as a share of that without.
const SHARE_MIN: f64 = 0.95;

const SALES_PER_SECOND: u32 = 200;
const IMPORT_TIME_MAX: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(20);

/// Whether the feed is on, and whether it is read.
const MODES: [(&str, bool); 3] = [("off", false), ("on", false), ("on", true)];

/// Measure statements and the feed.
#[derive(Parser, Debug)]
struct Options {
    /// Sites, each with two products that move every day
    #[arg(long, default_value_t = 27_000)]
    sites: u64,

    /// Rounds of the feed
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u64).range(1..))]
    rounds: u64,

    /// How long the load of each mode lasts in a round
    #[arg(long, default_value_t = 6)]
    seconds: u64,

    #[command(flatten)]
    output: output::Output,
}

#[derive(Debug, Serialize)]
struct Report {
    machine: machine::Machine,
    sites: u64,
    sales_alone: Sales,
    statements: Vec<Statement>,
    /// For each of [`MODES`], the sales a second of each round.
    throughput: [Vec<f64>; 3],
}

#[derive(Debug, Serialize)]
struct Statement {
    name: &'static str,
    lines: u64,
    seconds: f64,
    command_peak_bytes: u64,
    sales: Sales,
}

#[tokio::main]
async fn main() -> Result<()> {
    let options = Options::parse();
    let mut empty = Cluster::start(ClusterOptions::new(&options.output.program)).await?;
    println!("writing a month of {} sites", options.sites);
    let sites: Vec<Site> = (0..options.sites).map(site).collect();
    let operator = empty.operator()?;
    operator
        .import_sites(&sites, IMPORT_TIME_MAX, |_| {})
        .await?;
    let codes = sites.into_iter().map(|site| site.code);
    let (cluster, first_day) = month::restore(&mut empty, codes, 1).await?;
    let mut seller = Seller::new(cluster.terminal(0)?, SALES_PER_SECOND, |number| {
        SaleRequest::new(citizens::national_id(number), program_id(), 1)
    });
    let alone = || cluster.env.sleep(Duration::from_secs(5));
    seller.sell_during(alone()).await?;
    let (sales_alone, ()) = seller.sell_during(alone()).await?;

    let mut statements = Vec::new();
    for (name, flags, days) in [
        ("the month", None, 1),
        ("each day of it", Some("--by-day"), month::DAYS),
    ] {
        println!("{name}");
        let first_day = first_day.to_string();
        let arguments = Vec::from_iter(["--from", &first_day].into_iter().chain(flags));
        let (sales, read) = seller.sell_during(read(&cluster, &arguments)).await?;
        let (lines, time, command_peak_bytes) = read?;
        ensure!(lines >= 2 * options.sites * days, "only {lines} lines");
        statements.push(Statement {
            name,
            lines,
            seconds: time.as_secs_f64(),
            command_peak_bytes,
            sales,
        });
    }

    println!("the feed");
    let reader = Cli::new(
        options.output.program.as_ref(),
        &cluster.integration(IntegrationRole::Feed)?,
    );
    let mut throughput: [Vec<f64>; 3] = Default::default();
    for (round, turn) in (0..options.rounds).flat_map(|round| (0..3).map(move |turn| (round, turn)))
    {
        let mode = ((round + turn) % 3) as usize;
        let load = (1_000_000 * (1 + 3 * round + turn), options.seconds);
        throughput[mode].push(sell(&cluster, &reader, MODES[mode], load)?);
    }
    let report = Report {
        machine: machine::describe(),
        sites: options.sites,
        sales_alone,
        statements,
        throughput,
    };
    options
        .output
        .write("statements", &report.to_markdown(), &report)
}

fn site(number: u64) -> Site {
    Site {
        code: (11_000_000 + number).to_string(),
        name: format!("Station {number}"),
        address: format!("{number} Test Road"),
        site_type: "01".to_owned(),
        region: format!("Region {}", number % 17),
        ..Site::default()
    }
}

/// Writes the statements to a CSV file. Returns its rows, the time, and the command's peak of resident bytes.
async fn read(cluster: &Cluster, arguments: &[&str]) -> Result<(u64, Duration, u64)> {
    let path = cluster.path("statements.csv");
    let mut command = cluster
        .cli()
        .command(&["admin", "report", "sites", "--format", "csv"]);
    let (started, mut peak_bytes) = (cluster.env.monotonic(), 0);
    let mut child = command
        .args(arguments)
        .stdout(fs::File::create(&path)?)
        .spawn()?;
    while child.try_wait()?.is_none() {
        // It may end at any moment.
        peak_bytes = machine::peak_resident_bytes(child.id()).unwrap_or(peak_bytes);
        cluster.env.sleep(POLL).await;
    }
    let time = cluster.env.monotonic() - started;
    ensure!(child.wait()?.success(), "the report has failed");
    let count = move || Ok::<_, std::io::Error>(fs::read_to_string(path)?.lines().count() as u64);
    Ok((
        tokio::task::spawn_blocking(count).await?? - 1,
        time,
        peak_bytes,
    ))
}

/// Sales a second to new holders from this one on, for so many seconds.
fn sell(
    cluster: &Cluster,
    reader: &Cli,
    (switch, is_read): (&str, bool),
    (first, seconds): (u64, u64),
) -> Result<f64> {
    cluster.cli().run(0, &["admin", "feed", switch])?;
    let cursor = cluster.path("feed.cursor");
    let read = |more: &[&str]| {
        let mut command = reader.command(&["admin", "feed", "--cursor"]);
        command
            .arg(&cursor)
            .args(more)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
    };
    let mut follower = None;
    if is_read {
        ensure!(read(&[])?.wait()?.success(), "the reader has not caught up");
        follower = Some(read(&["--follow"])?);
    }
    let line = format!(
        "load --warmup 1s --duration {seconds}s --citizens 30000000 --first-citizen {first}"
    );
    let loaded = cluster.cli().run(0, &line.split(' ').collect::<Vec<_>>());
    if let Some(mut follower) = follower {
        follower.kill()?;
        follower.wait()?;
    }
    loaded?["sales"]["per_second"]
        .as_f64()
        .context("the load has no rate")
}

impl Report {
    fn to_markdown(&self) -> String {
        let mut text = format!(
            "# Statements and the feed\n\n{}. Three nodes, eight shards, a gateway and the commands share the machine. {} sites have two \
             products each, which have moved on each of {} days. Alone, {SALES_PER_SECOND} sales a second have a p99 of {:.0} ms.\n\n\
             | statements as CSV | rows | time, s | peak memory of the command, MiB | failed sales | p99 of sales, ms |\n|---|---:|---:|---:|---:|---:|\n",
            self.machine,
            self.sites,
            month::DAYS,
            self.sales_alone.p99_ms
        );
        let mut targets = Targets::default();
        for it in &self.statements {
            let (mib, sales) = (it.command_peak_bytes >> 20, &it.sales);
            let _ = writeln!(
                text,
                "| {} | {} | {:.1} | {mib} | {} | {:.0} |",
                it.name, it.lines, it.seconds, sales.failed, sales.p99_ms
            );
        }
        let month = &self.statements[0];
        let is_met = month.seconds <= SECONDS_MAX && month.sales.failed == 0;
        targets.add(
            "the month takes at most 30 s, and no sale fails",
            &format!("{:.1} s", month.seconds),
            is_met,
        );

        let _ = write!(
            text,
            "\n64 clients sell as fast as they can. The table has the medians of {} rounds.\n\n\
             | the feed is | sales a second | slowest and fastest round | share |\n|---|---:|---:|---:|\n",
            self.throughput[0].len()
        );
        let off = median(self.throughput[0].iter().copied());
        for ((switch, is_read), rounds) in MODES.iter().zip(&self.throughput) {
            let name = if *is_read {
                "on, and read on the same cores"
            } else {
                switch
            };
            let rate = median(rounds.iter().copied());
            let [least, most] =
                [f64::min, f64::max].map(|pick| rounds.iter().copied().fold(rate, pick));
            let _ = writeln!(
                text,
                "| {name} | {rate:.0} | {least:.0} to {most:.0} | {:.2} |",
                rate / off
            );
            if *switch == "on" {
                let target = format!("the feed costs at most 5 % while it is {name}");
                targets.add(
                    &target,
                    &format!("{:.2} of the throughput", rate / off),
                    rate / off >= SHARE_MIN,
                );
            }
        }
        format!("{text}\n{targets}")
    }
}
