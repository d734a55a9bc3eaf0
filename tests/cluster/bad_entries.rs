//! Invalid input of sites, operators and the public: the error names reason, field and problem, commands have the right
//! exit code, no error echoes the input, and nothing is recorded.

mod admin;
mod commands;
mod programs;
mod public;
mod sales;
mod slips;
mod stock;

use anyhow::ensure;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    with_cluster,
};

use crate::{PROGRAM, bad_input, checks::verify_at_rest, wire::Raw};

/// An impossible date of birth.
const NO_ID: &str = "900230-1234567";

/// Runs a test, then checks that the cluster is healthy, its counts agree, and its logs contain no national ID.
fn on_a_cluster(test: impl AsyncFnOnce(&Raw, &Cluster) -> anyhow::Result<()>) {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let raw = Raw::log_in(cluster).await?;
        test(&raw, cluster).await?;
        cluster.await_whole().await?;
        verify_at_rest(cluster).await?;
        let mut processes = cluster.gateways.iter().chain(&cluster.nodes);
        let digits = NO_ID.replace('-', "");
        let at_fault = processes.find(|process| {
            let log = process.log();
            log.contains(NO_ID) || log.contains(&digits) || log.contains("panicked")
        });
        ensure!(at_fault.is_none(), "{:?}", at_fault.map(|it| &it.name));
        Ok(())
    });
}

#[test]
fn invalid_requests_are_refused_without_an_echo() {
    on_a_cluster(async |raw, cluster| {
        // These come first, because they expect that nothing has changed the stock.
        stock::wrong_changes(raw, cluster).await?;
        stock::wrong_dates(raw, cluster).await?;
        sales::wrong_products_and_proxies(raw, cluster).await?;
        sales::wrong_ids_of_other_schemes(raw, cluster).await?;
        slips::wrong_slips_among_good_ones(raw, cluster).await?;
        slips::huge_quantities(raw, cluster).await?;
        admin::wrong_calls(raw, cluster).await?;
        bad_input::wrong_requests(raw, cluster).await
    });
}

#[test]
fn invalid_parameters_programs_and_arguments_are_refused() {
    on_a_cluster(async |_, cluster| {
        public::wrong_parameters(cluster).await?;
        programs::invalid_programs(cluster).await?;
        programs::wrong_files(cluster)?;
        commands::wrong_arguments(cluster)
    });
}
