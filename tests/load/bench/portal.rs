//! Measures registrations at a portal: `make bench-portal`.
//!
//! First their rate is compared with that of sales, in alternating rounds with the same number of calls at once. Then sales run at a
//! fixed rate: alone, beside a flood of registrations, and beside registrations during which a node is killed. At the end, every
//! card of that last step is checked.

mod output;
mod seller;

use std::{cell::Cell, fmt::Write as _, fs, time::Duration};

use anyhow::{Result, ensure};
use clap::Parser;
use futures_util::future::{join_all, try_join_all};
use quorate_client::{NationalId, SaleRequest, new_request_id};
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    machine, median,
    portal::{self, CALLS_AT_ONCE, Portal},
    targets::Targets,
};
use quorate_link::Env;
use serde::Serialize;

use crate::seller::{Sales, Seller};

const ROUNDS: usize = 3;

/// A flood has so many calls under way, and ignores every delay that it is given.
const FLOOD_CALLS: usize = 128;

/// The holders of the last step are numbered from 0, those of the other registrations from here.
const OTHER_HOLDERS: u64 = 1_000_000_000;
const BUYERS: u64 = 2_000_000_000;

/// Measure registrations at a portal beside sales.
#[derive(Parser, Debug)]
struct Options {
    /// Holders who register while a node is killed
    #[arg(long, default_value_t = 200_000)]
    holders: u64,

    /// Sales a second beside registrations
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,

    /// The time of each round
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,

    #[command(flatten)]
    output: output::Output,
}

#[derive(Debug, Serialize)]
struct Report {
    machine: machine::Machine,
    holders: u64,
    rate: u32,
    /// The medians of the rounds.
    sales_per_second: f64,
    registrations_per_second: f64,
    alone: Sales,
    beside_flood: Sales,
    beside_failover: Sales,
}

#[tokio::main]
async fn main() -> Result<()> {
    let options = Options::parse();
    let mut cluster = Cluster::start(ClusterOptions::new(&options.output.program)).await?;
    // The gateway restarts when the portal is opened.
    let settings = cluster.path("gateway-1/gateway.toml");
    let unlimited = "\n[holders]\nregistrations_per_second = 1000000\n";
    fs::write(&settings, fs::read_to_string(&settings)? + unlimited)?;
    let portal = Portal::open(&mut cluster).await?;
    let (env, terminal) = (cluster.env.clone(), cluster.terminal(0)?);
    let (time, number) = (Duration::from_secs(options.seconds), Cell::new(0));
    let next = || number.replace(number.get() + 1);

    let (mut sales, mut registrations) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        let sell = async || {
            let sale = sale(OTHER_HOLDERS + next());
            terminal.record(new_request_id(&env), &sale, time).await?;
            Ok(())
        };
        sales.push(rate_of(sell, time, &env).await?);
        let register = async || {
            Ok(portal
                .register(OTHER_HOLDERS + next(), "car")
                .await
                .map(drop)?)
        };
        registrations.push(rate_of(register, time, &env).await?);
    }

    let mut seller = Seller::new(cluster.terminal(0)?, options.rate, sale);
    let (alone, ()) = seller.sell_during(env.sleep(time)).await?;
    let until = env.monotonic() + time;
    let flood = (0..FLOOD_CALLS).map(async |_| {
        while env.monotonic() < until {
            let request = portal::registration(OTHER_HOLDERS + next(), "car");
            _ = portal.client.clone().register_holder(request).await;
        }
    });
    let (beside_flood, _) = seller.sell_during(join_all(flood)).await?;

    println!("registering {} holders", options.holders);
    let victim = cluster.busiest_leader().await?;
    let holders = (0..options.holders).inspect(|holder| {
        if *holder == options.holders / 2 {
            cluster.node(victim).kill();
        }
    });
    let (beside_failover, given) = seller.sell_during(portal.serve(holders)).await?;
    ensure!(!cluster.node(victim).is_running(), "no node was killed");
    cluster.node(victim).start(&[])?;
    cluster.await_whole().await?;
    println!("checking their cards");
    portal.check(&given?, &terminal).await?;
    cluster.cli().run(0, &["admin", "verify"])?;

    let report = Report {
        machine: machine::describe(),
        holders: options.holders,
        rate: options.rate,
        sales_per_second: median(sales),
        registrations_per_second: median(registrations),
        alone,
        beside_flood,
        beside_failover,
    };
    options
        .output
        .write("portal", &report.to_markdown(), &report)
}

/// Each sale goes to another holder.
fn sale(number: u64) -> SaleRequest {
    let id = NationalId::new("PLATE", portal::plate(BUYERS + number));
    SaleRequest::new(id, portal::PROGRAM.parse().expect("a valid id"), 1)
}

/// Calls a second, if each caller makes one call after the other.
async fn rate_of(call: impl AsyncFn() -> Result<()>, time: Duration, env: &Env) -> Result<f64> {
    let started = env.monotonic();
    let callers = (0..CALLS_AT_ONCE).map(async |_| {
        let mut calls = 0_u32;
        while env.monotonic() < started + time {
            call().await?;
            calls += 1;
        }
        anyhow::Ok(calls)
    });
    let calls: u32 = try_join_all(callers).await?.into_iter().sum();
    Ok(f64::from(calls) / (env.monotonic() - started).as_secs_f64())
}

impl Report {
    fn to_markdown(&self) -> String {
        let mut text = format!(
            "# Registrations at a portal\n\n{}. Three nodes, eight shards, a gateway and the callers share the machine. The portal has no \
             rate limit.\n\nWith {CALLS_AT_ONCE} calls at once, the cluster makes {:.0} registrations a second, or {:.0} sales. These are the \
             medians of {ROUNDS} rounds.\n\n{} holders registered while a node was killed, and a tenth replaced their card. Afterwards each had \
             exactly one valid card.\n\n\
             | {} sales a second | count | failed | median, ms | p99, ms | longest, ms |\n|---|---:|---:|---:|---:|---:|\n",
            self.machine,
            self.registrations_per_second,
            self.sales_per_second,
            self.holders,
            self.rate,
        );
        for (when, it) in [
            ("alone", &self.alone),
            ("beside a flood of registrations", &self.beside_flood),
            (
                "beside registrations and the killed node",
                &self.beside_failover,
            ),
        ] {
            _ = writeln!(
                text,
                "| {when} | {} | {} | {:.1} | {:.1} | {:.0} |",
                it.count, it.failed, it.median_ms, it.p99_ms, it.longest_ms
            );
        }
        let (mut targets, ratio) = (
            Targets::default(),
            self.registrations_per_second / self.sales_per_second,
        );
        targets.add(
            "registrations have at least half the rate of sales",
            &format!("{ratio:.2}"),
            ratio >= 0.5,
        );
        let failed = self.beside_flood.failed + self.beside_failover.failed;
        targets.add(
            "no sale fails beside registrations",
            &failed.to_string(),
            failed == 0,
        );
        format!("{text}\n{targets}")
    }
}
