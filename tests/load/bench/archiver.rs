//! Sales a second with and without an archiver, in alternating pairs of loads on one cluster.

use std::{fs, time::Duration};

use anyhow::{Context as _, Result};
use clap::Args;
use quorate_harness::{archive::Archiver, cluster::ClusterOptions};
use quorate_meter::{figure::median, figures, report::Report};

use crate::bench::{on_cluster, sell};

const LAG_SECONDS_MAX: f64 = 10.0;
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
}

pub(crate) async fn run(
    &Options {
        pairs,
        seconds,
        clients,
    }: &Options,
    mut options: ClusterOptions,
    report: &mut Report,
) -> Result<()> {
    (options.snapshot_mib_per_second, options.settles_in) = (None, BASE_TIME_MAX);
    let (mut without, mut with, mut lag_seconds_max) = (Vec::new(), Vec::new(), 0.0_f64);
    on_cluster(options, async |cluster| {
        let load = async |number: u64| {
            let people = format!(
                "--seed 1 --first-citizen {} --citizens {CUSTOMERS}",
                number * CUSTOMERS
            );
            sell(
                cluster,
                &format!(
                    "--clients {clients} {people} --warmup 1s --duration {}s",
                    seconds + 1
                ),
            )
            .await
        };
        // A new cluster is faster.
        load(0).await?;
        for number in 1..=2 * pairs {
            // Without, with, with, without, and so on: a cluster that becomes slower favours neither.
            if number % 4 < 2 {
                without.push(load(number).await?);
                continue;
            }
            let archiver = Archiver::launch(cluster)?;
            let is_current = || {
                archiver.is_ready()
                    && archiver
                        .lag_seconds()
                        .is_some_and(|lag| lag < LAG_SECONDS_MAX / 2.0)
            };
            archiver.until(cluster, is_current).await?;
            let watch_lag = async {
                loop {
                    lag_seconds_max = lag_seconds_max.max(
                        archiver
                            .lag_seconds()
                            .context("the archiver reports no lag")?,
                    );
                    cluster.env.sleep(SAMPLE_INTERVAL).await;
                }
            };
            with.push(tokio::select! {
                biased;
                rate = load(number) => rate?,
                failed = watch_lag => return failed,
            });
            // The next archiver begins a new archive. Deleting this one would keep the disk busy during the next load.
            let place = archiver.archive.place.clone();
            drop(archiver);
            fs::rename(&place, format!("{place}-{number}"))?;
        }
        Ok(())
    })
    .await?;
    report.add(figures! { clients, seconds, sales_per_second: figures! { without, with } });
    report.targets.at_least(
        "sales with an archiver, against those without",
        0.95,
        median(with) / median(without),
    );
    report.targets.at_most(
        "the lag of the archive, s",
        LAG_SECONDS_MAX,
        lag_seconds_max,
    );
    Ok(())
}
