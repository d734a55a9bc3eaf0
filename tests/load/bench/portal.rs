//! Registrations at a portal without a rate limit.
//!
//! First their rate is compared with that of sales, in alternating rounds with the same number of calls at once. Then sales run at a
//! fixed rate: alone, beside a flood of registrations, and beside registrations during which a node is killed. At the end, every
//! card of that last step is checked.

use std::{cell::Cell, fs, time::Duration};

use anyhow::{Result, ensure};
use clap::Args;
use quorate_client::{NationalId, SaleRequest, new_request_id};
use quorate_harness::{
    cluster::ClusterOptions,
    portal::{self, CALLS_AT_ONCE, Portal},
};
use quorate_meter::{calls::Pace, figure::median, figures, report::Report};

use crate::bench::{Seller, command, on_cluster};

const ROUNDS: usize = 3;

/// A flood has so many calls under way, and ignores every delay that it is given.
const FLOOD_CALLS: usize = 128;

/// The holders of the last step are numbered from 0, those of the other registrations from here.
const OTHER_HOLDERS: u64 = 1_000_000_000;
const BUYERS: u64 = 2_000_000_000;

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Holders who register while a node is killed
    #[arg(long, default_value_t = 200_000)]
    holders: u64,

    /// Sales a second beside registrations
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,

    /// The time of each round
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,
}

pub(crate) async fn run(
    &Options {
        holders,
        rate,
        seconds,
    }: &Options,
    cluster: ClusterOptions,
    report: &mut Report,
) -> Result<()> {
    on_cluster(cluster, async |cluster| {
        // The gateway restarts when the portal is opened.
        let settings = cluster.path("gateway-1/gateway.toml");
        fs::write(
            &settings,
            fs::read_to_string(&settings)? + "\n[holders]\nregistrations_per_second = 1000000\n",
        )?;
        let portal = Portal::open(cluster).await?;
        let (env, terminal, number) = (
            cluster.env.clone(),
            cluster.terminal(0)?,
            Cell::new(OTHER_HOLDERS),
        );
        let (time, next) = (Duration::from_secs(seconds), || {
            number.replace(number.get() + 1)
        });

        let (pace, mut sales, mut registrations) =
            (Pace::closed(CALLS_AT_ONCE), Vec::new(), Vec::new());
        for _ in 0..ROUNDS {
            let sell = async |_| {
                Ok(terminal
                    .record(new_request_id(&env), &sale(next()), time)
                    .await?
                    .is_granted())
            };
            sales.push(pace.during(env.sleep(time), sell).await?.0.per_second);
            let register = async |_| Ok(portal.register(next(), "car").await.map(|_| true)?);
            registrations.push(pace.during(env.sleep(time), register).await?.0.per_second);
        }
        let (sales_per_second, registrations_per_second) = (median(sales), median(registrations));
        report.add(figures! { holders, rate, sales_per_second, registrations_per_second });
        report.targets.at_least(
            "registrations, against sales",
            0.5,
            registrations_per_second / sales_per_second,
        );

        let seller = Seller::new(cluster, rate, sale)?;
        report.add_row(
            "sales",
            &figures! { beside: "nothing" }.and(&seller.alone(seconds).await?),
        );
        let flood = async |_| {
            Ok(portal
                .client
                .clone()
                .register_holder(portal::registration(next(), "car"))
                .await
                .is_ok())
        };
        let (in_flood, _) = seller
            .beside(Pace::closed(FLOOD_CALLS).during(env.sleep(time), flood))
            .await?;
        report.add_row(
            "sales",
            &figures! { beside: "a flood of registrations" }.and(&in_flood),
        );

        let victim = cluster.busiest_leader().await?;
        let registering = (0..holders).inspect(|holder| {
            if *holder == holders / 2 {
                cluster.node(victim).kill();
            }
        });
        let (in_failover, given) = seller.beside(portal.serve(registering)).await?;
        report.add_row(
            "sales",
            &figures! { beside: "registrations and a killed node" }.and(&in_failover),
        );
        report.targets.at_most(
            "sales that fail beside registrations",
            0.0,
            (in_flood.failed + in_failover.failed) as f64,
        );
        ensure!(!cluster.node(victim).is_running(), "no node was killed");
        cluster.node(victim).start(&[])?;
        cluster.await_whole().await?;
        portal.check(&given, &terminal).await?;
        command(cluster, "admin verify").await.map(drop)
    })
    .await
}

/// Each sale goes to another holder.
fn sale(number: u64) -> SaleRequest {
    let id = NationalId::new("PLATE", portal::plate(BUYERS + number));
    SaleRequest::new(id, portal::PROGRAM.parse().expect("a valid id"), 1)
}
