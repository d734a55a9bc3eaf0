//! Measures how soon the public sees a sale that ends a batch, and the lag of the outboxes, during a morning's load.

use std::{
    fmt::Write as _,
    process::{Command, Stdio},
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use quorate_client::{
    AdminClient, Operator, SaleRequest, StockClient, Terminal, new_request_id, public::Events,
};
use quorate_harness::{
    citizens,
    cluster::{Cluster, SITES, program_id},
};
use quorate_link::Env;
use quorate_proto::{
    admin::{GetStatusRequest, GetStatusResponse},
    v1::{GetStockRequest, ReceiveStockRequest},
};
use serde::Serialize;
use serde_json::Value;

use crate::judge::Judge;

/// Arrivals a second: the national 09:00 burst is 3 to 10 thousand.
const MORNING_RATE: &str = "3000";
/// Sites of the morning, without the probed one.
const MORNING_SITES: u32 = 1_000;
/// For one call.
const CALL_TIME_MAX: Duration = Duration::from_secs(15);
/// A sale that is not shown in this time fails the benchmark.
const SEEN_TIME_MAX: Duration = Duration::from_secs(30);
/// Between two probes, and between two samples of the outboxes.
const PROBE_PAUSE: Duration = Duration::from_millis(50);
/// A multiple of the batch in which the public sees the stock.
const ROUND_STOCK: u64 = 100_000;
/// Rows in all outboxes during the load; the probe alone writes fewer.
const PENDING_ROWS_MIN: u64 = 20;

/// Milliseconds.
#[derive(Debug, Serialize)]
pub(crate) struct Freshness {
    pub(crate) arrivals_per_second: f64,
    /// Number of probes.
    pub(crate) probes: usize,
    /// From the answer to a sale until the delta stream shows it.
    pub(crate) seen_p50_ms: f64,
    pub(crate) seen_p99_ms: f64,
    /// Age of the oldest outbox row of all shards.
    pub(crate) outbox_lag_p50_ms: f64,
    pub(crate) outbox_lag_p99_ms: f64,
}

/// A value with its time.
#[derive(Clone, Copy)]
struct Sample {
    at: Duration,
    ms: f64,
}

#[derive(Default)]
struct Samples {
    outbox: Vec<Sample>,
    /// Times at which the outboxes held rows of the load.
    busy: Vec<Duration>,
}

/// Runs a morning's load, and probes during it.
pub(crate) async fn measure(
    cluster: &Cluster,
    seconds: u64,
    judge: &mut Judge,
) -> anyhow::Result<Freshness> {
    println!("freshness under {MORNING_RATE} arrivals a second");
    let sites = cluster.path("morning.csv");
    std::fs::write(&sites, self::sites(MORNING_SITES))?;
    let terminal = cluster.terminal(0)?;
    receive(&terminal, 1_000_000, &cluster.env).await?;
    let mut events = cluster
        .public(1)
        .events("/v1/deltas", None, CALL_TIME_MAX)
        .await?;

    // Rows from the time of a failover would count as late.
    let is_delivered = async |status: &GetStatusResponse| {
        status.shards.iter().all(|shard| shard.outbox_lag_ms == 0)
    };
    cluster
        .await_status("the outboxes are empty", is_delivered)
        .await?;
    let samples = Arc::new(Mutex::new(Samples::default()));
    let sampling = cluster.env.spawn(
        "sample",
        sample(cluster.operator()?, samples.clone(), cluster.env.clone()),
    );
    let mut load = Command::new(cluster.program())
        .args(["load", "-o", "json", "--profile", "morning", "--rate"])
        .args([MORNING_RATE, "--duration", &format!("{seconds}s")])
        .args(["--citizens", "2000000", "--sites"])
        .arg(&sites)
        .args(judge.arguments())
        .arg("--context")
        .arg(cluster.context())
        .stdout(Stdio::piped())
        .spawn()
        .context("cannot start the morning")?;
    let mut seen = Vec::new();
    let mut citizen = 150_000_000;
    while load.try_wait()?.is_none() {
        citizen += 1;
        seen.push(probe(&terminal, &mut events, citizen, &cluster.env).await?);
        cluster.env.sleep(PROBE_PAUSE).await;
    }
    sampling.abort();
    let output = load.wait_with_output()?;
    let report: Value = serde_json::from_slice(&output.stdout)
        .with_context(|| format!("the morning ended with {}", output.status))?;
    agrees_except(seen.len(), &report["verify"])?;
    let _passed = judge.judge()?;

    let samples = std::mem::take(&mut *samples.lock().unwrap_or_else(PoisonError::into_inner));
    let (first, last) = samples
        .busy
        .first()
        .zip(samples.busy.last())
        .context("the morning was never busy")?;
    let during = |values: &[Sample]| -> Vec<f64> {
        let wanted = |sample: &&Sample| (*first..=*last).contains(&sample.at);
        let mut ms: Vec<f64> = values
            .iter()
            .filter(wanted)
            .map(|sample| sample.ms)
            .collect();
        ms.sort_by(f64::total_cmp);
        ms
    };
    let (seen, outbox) = (during(&seen), during(&samples.outbox));
    Ok(Freshness {
        arrivals_per_second: report["sales"]["per_second"].as_f64().unwrap_or(f64::NAN),
        probes: seen.len(),
        seen_p50_ms: rank(&seen, 0.5),
        seen_p99_ms: rank(&seen, 0.99),
        outbox_lag_p50_ms: rank(&outbox, 0.5),
        outbox_lag_p99_ms: rank(&outbox, 0.99),
    })
}

/// The cluster's counts equal those of the load, except for the probe's sales.
fn agrees_except(probes: usize, verify: &Value) -> anyhow::Result<()> {
    let (own, cluster) = (&verify["own"], &verify["cluster"]);
    let more = |name: &str| cluster[name].as_u64()?.checked_sub(own[name].as_u64()?);
    let grants = more("grants");
    ensure!(
        own["denials"] == cluster["denials"]
            && grants == more("units")
            && grants.is_some_and(|grants| grants <= probes as u64),
        "the morning and the cluster differ by more than the probe's {probes} sales: {verify}"
    );
    Ok(())
}

async fn receive(terminal: &Terminal, quantity: u32, env: &Env) -> anyhow::Result<()> {
    let request = new_request_id(env);
    let goods = ReceiveStockRequest {
        request_id: request.to_string(),
        quantity,
        ..ReceiveStockRequest::default()
    };
    let method = StockClient::receive_stock;
    terminal
        .write(request, goods, method, CALL_TIME_MAX)
        .await?;
    Ok(())
}

/// Fills the stock up to whole batches, sells one unit, and waits until the stream shows less.
async fn probe(
    terminal: &Terminal,
    events: &mut Events,
    citizen: u64,
    env: &Env,
) -> anyhow::Result<Sample> {
    let sale = SaleRequest::new(citizens::national_id(citizen), program_id(), 1);
    let method = StockClient::get_stock;
    let stock = terminal.read(GetStockRequest {}, method, CALL_TIME_MAX);
    let before = stock.await?;
    let before = before
        .products
        .iter()
        .find(|it| it.product == program_id().as_str())
        .context("a product")?
        .available;
    let missing = ROUND_STOCK - before % ROUND_STOCK;
    receive(terminal, missing.try_into()?, env).await?;
    let before = before + missing;
    let request = new_request_id(env);
    let recorded = terminal.record(request, &sale, CALL_TIME_MAX).await?;
    ensure!(recorded.is_granted(), "the probe was denied");
    let answered = env.monotonic();
    loop {
        let event = env.timeout(SEEN_TIME_MAX, events.next()).await;
        let event = event
            .context("a sale was not shown")??
            .context("the stream of changes ended")?;
        let row: Value = serde_json::from_str(&event.data).unwrap_or_default();
        let shows = row["code"] == SITES[0];
        if shows
            && row["available"]
                .as_u64()
                .is_some_and(|available| available < before)
        {
            break;
        }
    }
    let at = env.monotonic();
    Ok(Sample {
        at,
        ms: (at - answered).as_secs_f64() * 1000.0,
    })
}

/// Samples the outboxes until it is aborted.
async fn sample(operator: Operator, samples: Arc<Mutex<Samples>>, env: Env) {
    loop {
        let method = AdminClient::get_status;
        let status = operator.call(GetStatusRequest {}, method, CALL_TIME_MAX);
        if let Ok(status) = status.await {
            let at = env.monotonic();
            let pending: u64 = status.shards.iter().map(|shard| shard.outbox_pending).sum();
            let lag_ms = status.shards.iter().map(|shard| shard.outbox_lag_ms).max();
            let mut samples = samples.lock().unwrap_or_else(PoisonError::into_inner);
            samples.outbox.push(Sample {
                at,
                ms: lag_ms.unwrap_or(0) as f64,
            });
            if pending >= PENDING_ROWS_MIN {
                samples.busy.push(at);
            }
        }
        env.sleep(PROBE_PAUSE).await;
    }
}

/// A file of that many sites.
pub(crate) fn sites(count: u32) -> String {
    let mut text = String::from("addr,code,latitude,longitude,name,type\n");
    for number in 1..=count {
        let _ = writeln!(
            text,
            "서울특별시 종로구 보기로 {number},M{number:05},37.57,126.98,아침보기약국 {number},01"
        );
    }
    text
}

/// A quantile of sorted values.
fn rank(sorted: &[f64], share: f64) -> f64 {
    let index = (sorted.len() as f64 * share).ceil() as usize;
    sorted
        .get(index.saturating_sub(1))
        .copied()
        .unwrap_or(f64::NAN)
}
