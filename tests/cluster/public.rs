//! The public APIs of a real cluster: deliveries, sales, tickets, stops and suspensions appear in both, also after a
//! restart of the gateway.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use quorate_harness::{
    citizens,
    cluster::{Cluster, ClusterOptions, SITES},
    with_cluster,
};
use serde_json::{Value, json};

use crate::{
    PROGRAM,
    checks::{Text as _, eventually},
    commands::Commands as _,
};

/// Generous, because the machine may be busy. `make bench` measures the limit of two seconds.
const SHOWN_TIME_MAX: Duration = Duration::from_secs(60);
const ANSWER_TIME_MAX: Duration = Duration::from_secs(20);

/// The JSON that the first gateway answers to the public.
pub(crate) async fn get(cluster: &Cluster, path: &str) -> anyhow::Result<Value> {
    let answer = cluster.public(1).get(path, ANSWER_TIME_MAX).await?;
    ensure!(answer.status == 200, "{path}: {}", answer.status);
    serde_json::from_slice(&answer.body).with_context(|| format!("{path} is no JSON"))
}

/// The terminal's site in both APIs.
async fn shown(cluster: &Cluster) -> anyhow::Result<(Value, Value)> {
    let sales = get(cluster, "/corona19-masks/v1/sales/json").await?;
    let rows = sales["sales"].as_array().context("no list of sales")?;
    let old = rows.iter().find(|row| row["code"] == SITES[0]);
    let new = get(cluster, &format!("/v1/sites/{}", SITES[0])).await?;
    Ok((old.context("the site is not listed")?.clone(), new))
}

/// Waits until both APIs satisfy a condition.
async fn await_shown(
    cluster: &Cluster,
    what: &str,
    holds: impl Fn(&Value, &Value) -> bool,
) -> anyhow::Result<()> {
    eventually(&cluster.env, async || {
        let (old, new) = shown(cluster).await?;
        ensure!(holds(&old, &new), "not shown: {what}; last {old} {new}");
        Ok(())
    })
    .await
}

/// Waits until both APIs show this level and stock. A batch of this program has 1,000 units, so only the bounds of levels appear.
async fn await_level(cluster: &Cluster, level: &str, available: u64) -> anyhow::Result<()> {
    await_shown(cluster, level, |old, new| {
        old["remain_stat"] == level && new["level"] == level && new["available"] == available
    })
    .await
}

async fn everything_a_site_does_is_shown(cluster: &mut Cluster) -> anyhow::Result<()> {
    let cli = cluster.cli();
    await_shown(cluster, "nothing reported yet", |old, new| {
        old["remain_stat"].is_null() && old["stock_at"].is_null() && new["level"].is_null()
    })
    .await?;

    cli.ok("stock receive 101")?;
    await_level(cluster, "plenty", 100).await?;
    let (old, _) = shown(cluster).await?;
    for time in ["stock_at", "created_at"] {
        ensure!(old[time].is_string(), "no {time}: {old}");
    }

    let buyer = citizens::number(1);
    let sold = cli.ok(&format!("sell {buyer} --qty 2"))?;
    await_level(cluster, "some", 30).await?;
    let sale = sold["request_id"].as_str().context("a request id")?;
    cli.ok(&format!("void {buyer} --sale {sale}"))?;
    await_level(cluster, "plenty", 100).await?;

    cli.ok("stock hold 80")?;
    await_level(cluster, "few", 2).await?;
    cli.ok("stock adjust -20 --reason counted")?;
    await_level(cluster, "empty", 0).await?;
    cli.ok("stock stop")?;
    await_level(cluster, "break", 0).await?;
    cli.ok("stock resume")?;
    cli.ok("stock hold 0")?;
    await_level(cluster, "some", 30).await?;

    cli.run(0, &["stock", "notice", "번호표 08:30"])?;
    await_shown(cluster, "the notice", |_, new| {
        new["notice"] == "번호표 08:30"
    })
    .await
}

async fn a_suspended_site_sells_nothing(cluster: &Cluster) -> anyhow::Result<()> {
    cluster.ok(&format!("admin sites suspend {}", SITES[0]))?;
    await_shown(cluster, "the suspension", |_, new| new["suspended"] == true).await?;
    let refused = cluster.refusal(&format!("sell {} --qty 1", citizens::number(2)))?;
    refused.says("suspended")?;
    cluster.ok(&format!("admin sites resume {}", SITES[0]))?;
    await_shown(cluster, "no suspension", |_, new| new["suspended"] == false).await?;
    cluster.ok(&format!("sell {} --qty 1", citizens::number(2)))?;
    cluster.ok("stock receive 1920")?;
    await_level(cluster, "plenty", 2000).await?;
    cluster.ok(&format!("sell {} --qty 1", citizens::number(3)))?;
    await_level(cluster, "plenty", 1000).await
}

async fn a_restarted_gateway_knows_it_all(cluster: &mut Cluster) -> anyhow::Result<()> {
    let (old, new) = shown(cluster).await?;
    cluster.gateways[0].kill();
    cluster.gateways[0].start(&[])?;
    await_shown(cluster, "the same as before", |old_again, new_again| {
        *old_again == old && stored(new_again) == stored(&new)
    })
    .await?;
    let status = get(cluster, "/v1/status").await?;
    ensure!(status["shards_complete"] == status["shards"], "{status}");
    ensure!(status["lag_ms"].is_u64(), "the lag is missing: {status}");
    Ok(())
}

/// An answer without the fields that change with time.
fn stored(answer: &Value) -> Value {
    let mut stored = answer.clone();
    if let Some(fields) = stored.as_object_mut() {
        fields.retain(|name, _| name != "as_of" && name != "lag_ms");
    }
    stored
}

#[test]
fn the_public_sees_the_changes_of_a_site() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        everything_a_site_does_is_shown(cluster).await?;
        a_suspended_site_sells_nothing(cluster).await?;
        a_restarted_gateway_knows_it_all(cluster).await?;
        cluster.verify().await.map(drop)
    });
}

/// The stream has each level of a site, and a reader that reconnects gets what it missed.
#[test]
fn changes_are_streamed_and_resumed() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        await_shown(cluster, "the site", |_, new| new["code"] == SITES[0]).await?;
        let reader = cluster.public(1);
        let mut events = reader.events("/v1/deltas", None, ANSWER_TIME_MAX).await?;
        cluster.ok("stock receive 2")?;
        let mut last_id = String::new();
        let next_level = async |events: &mut quorate_client::public::Events,
                                last_id: &mut String|
               -> anyhow::Result<Value> {
            loop {
                let event = cluster.env.timeout(SHOWN_TIME_MAX, events.next()).await;
                let event = event.context("no event")??.context("the stream ended")?;
                if event.kind != "site" {
                    continue;
                }
                let row: Value = serde_json::from_str(&event.data)?;
                // The event that announces the new site can still arrive. It has no level.
                if row["code"] == SITES[0] && !row["level"].is_null() {
                    *last_id = event.id;
                    return Ok(row["level"].clone());
                }
            }
        };
        ensure!(next_level(&mut events, &mut last_id).await? == json!("few"));
        drop(events);
        cluster.ok("stock adjust -1 --reason damaged")?;
        await_level(cluster, "empty", 0).await?;
        let mut events = reader
            .events("/v1/deltas", Some(&last_id), ANSWER_TIME_MAX)
            .await?;
        ensure!(next_level(&mut events, &mut last_id).await? == json!("empty"));
        Ok(())
    });
}
