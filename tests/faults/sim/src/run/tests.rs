//! Fixed scenarios, and the set-up that they share.

#![allow(clippy::unwrap_used, reason = "tests")]

mod clocks;
mod disk_views;
mod driver;
mod elections;
mod extended;
mod lasting;
mod outages;
mod pepper;
mod placement;
mod repairs;

use std::sync::Mutex;

use quorate_check::history::{Answer, Outcome as Decided, Reply};
use quorate_node::ShardLimits;

use super::*;
use crate::cluster::StopKind;
use crate::faults::{FaultKind, Outage, start_of};
use crate::lasting::Conditions;
use crate::net::NetworkConditions;
use crate::plan::{LIMIT, PlannedFault};
use crate::point_of_sale::request_id;

const SECOND: Duration = Duration::from_secs(1);

/// Runs `test` with a driver whose cluster has not started. Returns the log.
fn with_driver<F>(test: impl FnOnce(Driver) -> F) -> Vec<String>
where
    F: Future<Output = ()> + Send + 'static,
{
    with_plan(Plan::new(7), test)
}

/// As [`with_driver`], for this plan.
fn with_plan<F>(plan: Plan, test: impl FnOnce(Driver) -> F) -> Vec<String>
where
    F: Future<Output = ()> + Send + 'static,
{
    let lines: Arc<Mutex<Vec<String>>> = Arc::default();
    let written = lines.clone();
    let sink: LogSink = Arc::new(move |line| written.lock().unwrap().push(line.to_owned()));
    let (mut executor, driver) = prepare(plan, None, Some(sink));
    executor.block_on(DRIVER, test(driver));
    std::mem::take(&mut *lines.lock().unwrap())
}

/// A cluster in three zones with right clocks and a calm network, which replaces no silent node.
fn plan(nodes: u64, shards: u32) -> Plan {
    let drawn = Plan::new(7);
    Plan {
        nodes,
        zones: 3,
        first_build: quorate_core::version::SUPPORTED,
        shards,
        gateways: 1,
        conditions: NetworkConditions {
            delay_min: Duration::from_micros(100),
            delay_max: Duration::from_millis(1),
            late_per_mille: 0,
            ..drawn.conditions
        },
        clocks: BTreeMap::new(),
        upkeep: quorate_node::seams::Upkeep {
            // Logs are purged at once, so that a new replica needs a snapshot.
            flush_interval: SECOND / 2,
            flush_entries: 1,
            log_keep_time: Duration::ZERO,
            log_keep_entries: 0,
            balance_patience: 2 * SECOND,
            ..Default::default()
        },
        node_silence_max: None,
        step_pause: Duration::ZERO,
        shard_limits: ShardLimits::default(),
        faults: Vec::new(),
        outage: Vec::new(),
        lasting: Conditions::default(),
        repair: None,
        ..drawn
    }
}

/// Runs `test` on a healthy cluster, under all invariants. Returns what was counted.
fn with_cluster<F>(plan: Plan, test: impl FnOnce(Arc<Driver>) -> F + Send + 'static) -> Counts
where
    F: Future<Output = ()> + Send + 'static,
{
    let (mut executor, driver) = prepare(plan, None, None);
    let (invariants, coverage) = (driver.invariants.clone(), driver.coverage.clone());
    complete(&mut executor, &invariants, async move {
        driver.form().await.unwrap();
        driver.env.sleep(2 * SECOND).await;
        driver.recover().await.unwrap();
        test(Arc::new(driver)).await;
    });
    assert_eq!(invariants.violations(), []);
    coverage.counts()
}

fn hosts(driver: &Driver, shard: u32) -> Vec<ProcessId> {
    let shards = driver.cluster.shards();
    let info = shards
        .iter()
        .find(|info| info.shard.get() == shard)
        .unwrap();
    info.replicas.iter().map(|(_, node)| node.get()).collect()
}

async fn operate(driver: &Driver, kind: OperationKind) {
    assert!(driver.cluster.change_setting(0, &start_of(kind)).await);
}

/// Makes one attempt at a sale.
async fn try_to_sell(
    driver: &Driver,
    gateway: u64,
    holder: u64,
    call: Call,
    time_limit: Duration,
) -> Reply {
    let (gateway, env) = driver.cluster.gateway(gateway).unwrap();
    let sale = Request {
        site: Some(0),
        holder,
        call,
    };
    point_of_sale::send(&gateway, Scheme::Mask, &sale, env.monotonic() + time_limit).await
}

/// Makes a sale, and repeats it until it is decided.
async fn sell(driver: &Driver, citizen: u64, quantity: u32) -> Answer {
    let request = request_id(driver.env.unix_ms(), driver.env.random_u64());
    for attempt in 0..100 {
        let call = Call::Sell {
            request,
            order: masks(quantity),
        };
        if let Reply::Answer(answer) =
            try_to_sell(driver, attempt, citizen, call, Duration::from_secs(2)).await
        {
            return answer;
        }
        driver.env.sleep(PAUSE).await;
    }
    panic!("the sale to citizen {citizen} is not decided");
}

/// As [`with_driver`], once the cluster has formed with right clocks.
fn with_right_clocks<F>(test: impl FnOnce(Driver) -> F + Send + 'static)
where
    F: Future<Output = ()> + Send + 'static,
{
    with_driver(|driver| async move {
        for node in driver.plan.node_ids() {
            let skew_ms = driver.plan.clocks[&node].skew_ms;
            driver.cluster.jump_clock(node, -skew_ms);
        }
        driver.form().await.unwrap();
        test(driver).await;
    });
}
