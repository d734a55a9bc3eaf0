//! How soon the public sees a sale that ends a batch, and the lag of the outboxes, during a morning's load.

use std::{cell::Cell, time::Duration};

use anyhow::{Context as _, Result, ensure};
use quorate_client::{AdminClient, Terminal, public::Events};
use quorate_driver::Latencies;
use quorate_harness::cluster::{Cluster, PROGRAM, SITES};
use quorate_meter::{figures, report::Report};
use quorate_proto::admin::GetStatusRequest;
use serde_json::Value;

use crate::bench::{CALL_TIME_MAX, one_unit, sites_file};

/// A sale that is not shown in this time fails the benchmark.
const SEEN_TIME_MAX: Duration = Duration::from_secs(30);
/// Between two probes, and between two samples of the outboxes.
const PROBE_PAUSE: Duration = Duration::from_millis(50);
/// A multiple of the batch in which the public sees the stock.
const ROUND_STOCK: u64 = 100_000;
/// Rows in all outboxes during the load; the probe alone writes fewer.
const PENDING_ROWS_MIN: u64 = 20;

/// Probes while `load` runs a morning with the flags that it is given.
pub(crate) async fn measure(
    cluster: &Cluster,
    seconds: u64,
    load: impl AsyncFnOnce(&str) -> Result<Value>,
    report: &mut Report,
) -> Result<()> {
    let (env, terminal, operator) = (&cluster.env, cluster.terminal(0)?, cluster.operator()?);
    receive(&terminal, 1_000_000).await?;
    let mut events = cluster
        .public(1)
        .events("/v1/deltas", None, CALL_TIME_MAX)
        .await?;
    // Rows from the time of a failover would count as late.
    let emptied = cluster.await_status("the outboxes are empty", async |status| {
        status.shards.iter().all(|shard| shard.outbox_lag_ms == 0)
    });
    emptied.await?;
    // The national burst at nine o'clock has 3 to 10 thousand arrivals a second.
    let sites = sites_file(cluster, 1000, "Market Road")?;
    let flags = format!(
        "--profile morning --rate 3000 --duration {seconds}s --citizens 2000000 --sites {sites}"
    );
    let (has_ended, mut seen, mut lags, mut busy) =
        (Cell::new(false), Vec::new(), Vec::new(), Vec::new());
    let loading = async {
        let played = load(&flags).await;
        has_ended.set(true);
        played
    };
    let probing = async {
        while !has_ended.get() {
            let time = probe(&terminal, &mut events, 150_000_000 + seen.len() as u64).await?;
            seen.push((env.monotonic(), time));
            env.sleep(PROBE_PAUSE).await;
        }
        Ok(())
    };
    let sampling = async {
        while !has_ended.get() {
            if let Ok(status) = operator
                .call(GetStatusRequest {}, AdminClient::get_status, CALL_TIME_MAX)
                .await
            {
                let (at, shards) = (env.monotonic(), status.shards.iter());
                let lag_ms = shards.clone().map(|shard| shard.outbox_lag_ms).max();
                lags.push((at, Duration::from_millis(lag_ms.unwrap_or(0))));
                busy.extend(
                    (shards.map(|shard| shard.outbox_pending).sum::<u64>() >= PENDING_ROWS_MIN)
                        .then_some(at),
                );
            }
            env.sleep(PROBE_PAUSE).await;
        }
        Ok(())
    };
    let (played, (), ()) = tokio::try_join!(loading, probing, sampling)?;
    agrees_except(seen.len(), &played["verify"])?;

    let (first, last) = busy
        .first()
        .zip(busy.last())
        .context("the morning was never busy")?;
    let [seen, lags] = [seen, lags].map(|samples| {
        Latencies::from_iter(
            samples
                .into_iter()
                .filter(|(at, _)| (first..=last).contains(&at))
                .map(|(_, time)| time),
        )
    });
    ensure!(
        seen.count() > 0,
        "no probe was seen while the morning was busy"
    );
    report.add(
        figures! { morning_sales_per_second: played["sales"]["per_second"], probes: seen.count() },
    );
    for (until, times, p99_ms_max) in [
        ("the public sees a sale", seen, 2000.0),
        ("a sale is in its site's stock", lags, 1000.0),
    ] {
        report.add_row(
            "freshness",
            &figures! { until, p50_ms: times.ms_at(0.5), p99_ms: times.ms_at(0.99) },
        );
        report.targets.at_most(
            &format!("p99 until {until}, ms"),
            p99_ms_max,
            times.ms_at(0.99),
        );
    }
    Ok(())
}

/// The cluster's counts equal those of the load, except for the probe's sales.
fn agrees_except(probes: usize, verify: &Value) -> Result<()> {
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

async fn receive(terminal: &Terminal, quantity: u32) -> Result<()> {
    let (request, product) = (terminal.new_request_id(), PROGRAM.parse()?);
    terminal
        .receive_stock(request, product, quantity, CALL_TIME_MAX)
        .await?;
    Ok(())
}

/// Fills the stock up to whole batches, and sells one unit. Returns the time from the answer until the stream shows less stock.
async fn probe(terminal: &Terminal, events: &mut Events, citizen: u64) -> Result<Duration> {
    let (env, stock) = (terminal.env(), terminal.stock(CALL_TIME_MAX).await?);
    let before = stock
        .products
        .iter()
        .find(|stock| stock.product == PROGRAM)
        .context("a product")?
        .available;
    let missing = ROUND_STOCK - before % ROUND_STOCK;
    receive(terminal, missing.try_into()?).await?;
    let recorded = terminal
        .record(terminal.new_request_id(), &one_unit(citizen), CALL_TIME_MAX)
        .await?;
    ensure!(recorded.is_granted(), "the probe was denied");
    let answered = env.monotonic();
    loop {
        let event = env.timeout(SEEN_TIME_MAX, events.next()).await;
        let event = event
            .context("a sale was not shown")??
            .context("the stream of changes ended")?;
        let row: Value = serde_json::from_str(&event.data).unwrap_or_default();
        if row["code"] == SITES[0]
            && row["available"]
                .as_u64()
                .is_some_and(|available| available < before + missing)
        {
            return Ok(env.monotonic() - answered);
        }
    }
}
