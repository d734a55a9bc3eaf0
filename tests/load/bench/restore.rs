//! The time and the peak memory of a restore, a verification and a backup, by the number of people.

use anyhow::{Result, ensure};
use clap::Args;
use quorate_harness::{citizens, cluster::ClusterOptions};
use quorate_meter::{figures, report::Report};

use crate::{
    backups,
    bench::{Cost, command, import_sites, on_cluster},
};

/// As in Korea in 2020.
const PEOPLE_PER_SITE: u64 = 2000;

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Numbers of people, each with one sale
    #[arg(long, value_delimiter = ',', default_value = "1000000,10000000")]
    people: Vec<u64>,

    /// Data shards
    #[arg(long, default_value_t = 8)]
    shards: u32,
}

pub(crate) async fn run(
    options: &Options,
    mut cluster: ClusterOptions,
    report: &mut Report,
) -> Result<()> {
    (cluster.shards, cluster.snapshot_mib_per_second) = (options.shards, None);
    report.add(figures! { shards: options.shards });
    for &people in &options.people {
        on_cluster(cluster.clone(), async |old| {
            let sites = import_sites(old, people.div_ceil(PEOPLE_PER_SITE).max(1)).await?;
            command(old, &format!("sell {} --qty 1", citizens::number(1))).await?;
            let filled = backups::with_buyers(old, people, &sites).await?;
            let new = old.successor(options.shards).await?;
            let (place, key) = (filled.place, filled.key);
            for (command, arguments) in [
                (
                    "restore",
                    format!("{place} --key {key} --config {}", new.context().display()),
                ),
                ("admin verify", String::new()),
                ("admin backup create", format!("{place}-again --key {key}")),
            ] {
                let cost = Cost::of(&new, &format!("{command} {arguments}")).await?;
                if command == "admin verify" {
                    let counted = cost.json()?["totals"]["citizens"].to_string();
                    ensure!(
                        counted.trim_matches('"') == people.to_string(),
                        "{counted} people were restored"
                    );
                }
                report.add_row("measurements", &figures! { people, command }.and(&cost));
            }
            Ok(())
        })
        .await?;
    }
    Ok(())
}
