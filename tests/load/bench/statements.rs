//! A month's statements of all sites beside sales, and what the feed costs.
//!
//! The feed is measured in closed loops on the same cluster: off, on, and on with a reader, in an order that changes with each round.

use std::process::Stdio;

use anyhow::{Result, ensure};
use clap::Args;
use quorate_driver::Child;
use quorate_harness::{
    cli::Cli,
    cluster::{Cluster, ClusterOptions},
};
use quorate_link::IntegrationRole;
use quorate_meter::{figure::median, figures, report::Report};

use crate::{
    backups::{self, DAYS},
    bench::{Cost, Seller, command, import_sites, on_cluster, one_unit, sell},
};

const SALES_PER_SECOND: u32 = 200;

/// Whether the feed is on, and whether it is read on the same cores.
const MODES: [(&str, bool); 3] = [("off", false), ("on", false), ("on", true)];

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Sites, each with two products that move every day
    #[arg(long, default_value_t = 27_000)]
    sites: u64,

    /// Rounds of the feed
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u64).range(1..))]
    rounds: u64,

    /// How long the load of each mode lasts in a round
    #[arg(long, default_value_t = 6)]
    seconds: u64,
}

pub(crate) async fn run(
    &Options {
        sites,
        rounds,
        seconds,
    }: &Options,
    cluster: ClusterOptions,
    report: &mut Report,
) -> Result<()> {
    on_cluster(cluster, async |empty| {
        let codes = import_sites(empty, sites).await?;
        let (cluster, statements) = backups::restore_month(empty, &codes, 1).await?;
        let seller = Seller::new(&cluster, SALES_PER_SECOND, one_unit)?;
        seller.alone(5).await?;
        report.add(figures! { sites, sales_alone: seller.alone(5).await? });
        for (name, flag, days) in [("the month", "", 1), ("each day of it", "--by-day", DAYS)] {
            let (sales, cost) = seller
                .beside(Cost::of(&cluster, &format!("{statements} {flag}")))
                .await?;
            let rows = cost.rows(2 * sites * days).await?;
            report.add_row("statements", &figures! { name, rows, sales }.and(&cost));
            if days == 1 {
                report
                    .targets
                    .at_most("the month's statements, s", 30.0, cost.seconds);
                report
                    .targets
                    .at_most("sales that fail meanwhile", 0.0, sales.failed as f64);
            }
        }

        let reader = Cli::new(
            cluster.program(),
            &cluster.integration(IntegrationRole::Feed)?,
        );
        let mut rates: [Vec<f64>; 3] = Default::default();
        for load in 0..3 * rounds {
            let mode = (load + load / 3) as usize % 3;
            let flags = format!(
                "--warmup 1s --duration {seconds}s --citizens 30000000 --first-citizen {}",
                1_000_000 * (1 + load)
            );
            rates[mode].push(sell_with_feed(&cluster, &reader, MODES[mode], &flags).await?);
        }
        let [off, on, read] = rates.clone().map(median);
        for ((feed, is_read), sales_per_second) in MODES.into_iter().zip(rates) {
            report.add_row("throughput", &figures! { feed, is_read, sales_per_second });
        }
        report
            .targets
            .at_least("sales with the feed, against those without", 0.95, on / off);
        report
            .targets
            .at_least("the same while the feed is read", 0.95, read / off);
        Ok(())
    })
    .await
}

async fn sell_with_feed(
    cluster: &Cluster,
    reader: &Cli,
    (switch, is_read): (&str, bool),
    flags: &str,
) -> Result<f64> {
    command(cluster, &format!("admin feed {switch}")).await?;
    let mut read = reader.command(&["admin", "feed", "--cursor"]);
    read.arg(cluster.path("feed.cursor"))
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    ensure!(
        !is_read || read.status()?.success(),
        "the reader has not caught up"
    );
    let _follower = is_read
        .then(|| Child::start(read.arg("--follow")))
        .transpose()?;
    sell(cluster, flags).await
}
