//! Shards that have lost their majority for good are repaired in place, while the others sell.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering},
};

use anyhow::{Context as _, ensure};
use quorate_harness::{
    archive::{Archive, Archiver},
    citizens,
    cluster::{Cluster, ClusterOptions},
    probe::citizen_of_each_shard,
    shelves::drained,
    with_cluster,
};
use quorate_proto::admin::{GetStatusResponse, ProblemKind};
use serde_json::{Value, json};

use crate::{
    checks::{Fields as _, Text as _, soon, verify_at_rest},
    commands::{Commands as _, words},
    setup::{kill_nodes, start_nodes, with_nodes},
    station::rows,
};

const REPAIR: &str = "admin shard repair";
const CONFIRMED: &str = "admin shard repair --yes";
const FROM_ARCHIVE: &str = "admin shard repair --yes --from";

fn five_nodes() -> ClusterOptions {
    ClusterOptions {
        limit: 10_000,
        ..with_nodes(5, 4)
    }
}

/// Waits until the plan with these options has just the lost shards and satisfies a condition, and returns its shards.
async fn await_plan(
    cluster: &Cluster,
    options: &str,
    lost: &[u32],
    holds: impl Fn(&Value) -> bool,
) -> anyhow::Result<Value> {
    soon(|| {
        let mut plan = cluster.ok(&format!("{REPAIR} --dry-run {options}"))?;
        let shards = rows(&plan["shards"]).map(|shard| &shard["shard"]);
        ensure!(shards.eq(lost) && holds(&plan), "{plan}");
        Ok(plan["shards"].take())
    })
    .await
}

/// The shards that have at least `count` replicas on these nodes.
fn shards_on(status: &GetStatusResponse, nodes: &[u64], count: usize) -> Vec<u32> {
    let shards = status.shards.iter().filter(|shard| {
        let replicas = shard.replicas.iter();
        replicas.filter(|it| nodes.contains(&it.node_id)).count() >= count
    });
    shards.map(|shard| shard.shard).collect()
}

/// Sells one unit, and returns how many remain.
fn sell(cluster: &Cluster, buyer: u64) -> anyhow::Result<u64> {
    let id = citizens::number(buyer);
    let sold = cluster.ok(&format!("sell {id} --qty 1"))?;
    sold["verdict"]["remaining"]
        .as_u64()
        .with_context(|| format!("no verdict in {sold}"))
}

fn sell_everywhere(
    cluster: &Cluster,
    buyers: &BTreeMap<u32, u64>,
) -> anyhow::Result<BTreeMap<u32, u64>> {
    let sold = buyers
        .iter()
        .map(|(shard, buyer)| Ok((*shard, sell(cluster, *buyer)?)));
    sold.collect()
}

/// Kills nodes once every replica has every sale, and returns the plan when it has all these shards.
async fn lose(cluster: &mut Cluster, nodes: &[u64], lost: &[u32]) -> anyhow::Result<Value> {
    verify_at_rest(cluster).await?;
    kill_nodes(cluster, nodes);
    await_plan(cluster, "", lost, |_| true).await
}

#[test]
fn two_of_five_nodes_are_lost_and_return_after_the_repair() {
    with_cluster(five_nodes(), async |cluster| {
        let (cli, gone) = (cluster.cli(), [1, 2]);
        let lost = shards_on(&cluster.await_whole().await?, &gone, 2);
        let buyers = citizen_of_each_shard(cluster, 0).await?;
        let (healthy, buyer) = buyers
            .iter()
            .find(|(it, _)| !lost.contains(it))
            .context("all are lost")?;
        ensure!(
            lost.starts_with(&[0, 1]),
            "the system shard and that of the audit log"
        );
        let mut remaining = sell_everywhere(cluster, &buyers)?;

        let plan = lose(cluster, &gone, &lost).await?;
        ensure!(
            plan[1]["source"] == "SOURCE_REPLICA" && plan[1]["last_entry_at"].is_string(),
            "{plan:?}"
        );
        cli.refuses(REPAIR, "--yes")?;
        cli.refuses(&format!("{CONFIRMED} --shard {healthy}"), "has a majority")?;
        let has_only_lost = async |status: &GetStatusResponse| status.shards_without_leader == lost;
        cluster
            .await_status("nothing has changed", has_only_lost)
            .await?;

        let is_repaired = AtomicBool::new(false);
        let (repaired, sold) = std::thread::scope(|scope| {
            let repairing = scope.spawn(|| {
                let repaired = cli.ok(CONFIRMED);
                is_repaired.store(true, Ordering::Relaxed);
                repaired
            });
            let mut sold = sell(cluster, *buyer);
            while sold.is_ok() && !is_repaired.load(Ordering::Relaxed) {
                sold = sell(cluster, *buyer);
            }
            (repairing.join().expect("it does not panic"), sold)
        });
        ensure!(repaired?["shards"].as_array().map(Vec::len) == Some(lost.len()));
        remaining.insert(*healthy, sold?);
        let one_less =
            |left: &BTreeMap<u32, u64>| left.iter().map(|(it, left)| (*it, left - 1)).collect();
        remaining = one_less(&remaining);
        ensure!(sell_everywhere(cluster, &buyers)? == remaining);
        ensure!(cli.ok(CONFIRMED)?["shards"] == Value::Array(Vec::new()));

        start_nodes(cluster, &gone)?;
        ensure!(sell_everywhere(cluster, &buyers)? == one_less(&remaining));
        cluster.await_whole().await?;
        cluster.verify().await?;
        soon(|| {
            let log = cli.ok("admin audit list")?;
            log.says("the system shard from view")?;
            log.says("shard 1 from node 3").map(drop)
        })
        .await?;
        cli.ok("admin audit verify")?;
        Ok(())
    });
}

#[test]
fn a_shard_without_a_replica_is_repaired_from_the_archive() {
    with_cluster(five_nodes(), async |cluster| {
        let (cli, gone) = (cluster.cli(), [1, 2, 3]);
        let status = cluster.await_whole().await?;
        let (lost, emptied) = (shards_on(&status, &gone, 2), shards_on(&status, &gone, 3));
        ensure!(emptied.contains(&1));
        let buyers = citizen_of_each_shard(cluster, 0).await?;
        let archived = sell_everywhere(cluster, &buyers)?;
        let archive = Archive::new(cluster)?;
        archive.create(cluster)?;
        let last = sell_everywhere(cluster, &buyers)?;

        let plan = lose(cluster, &gone, &lost).await?;
        ensure!(plan[1]["source"] == "SOURCE_ARCHIVE", "{plan:?}");
        cli.refuses(CONFIRMED, "--from")?;
        let repaired = cli.run(0, &archive.arguments(&words(FROM_ARCHIVE)))?;
        ensure!(
            repaired["shards"][1]["last_entry_at"].is_string(),
            "{repaired}"
        );
        for (shard, remaining) in sell_everywhere(cluster, &buyers)? {
            let is_emptied = emptied.contains(&shard);
            let kept = if is_emptied { &archived } else { &last };
            ensure!(remaining == kept[&shard] - 1, "shard {shard}");
        }

        start_nodes(cluster, &gone)?;
        cluster.await_whole().await?;
        drained(cluster).await?;
        // The site has counted the sales after the backup, unless it was in the lost shard itself.
        let verified = cli.output(&["admin", "verify"])?;
        let verified: Value = serde_json::from_slice(&verified.stdout)?;
        let shards = verified["shards"].as_array().context("no shards")?;
        ensure!(
            shards.iter().all(|it| it["health"] == "HEALTH_OK"),
            "{verified}"
        );
        let differences = verified["stock"]["differences"]
            .as_array()
            .context("no stock")?;
        let is_named = differences.len() == 1 && differences[0]["site_code"].is_string();
        ensure!(verified["health"] == "HEALTH_OK" || is_named, "{verified}");
        Ok(())
    });
}

#[test]
fn the_archived_log_is_preferred_to_a_replica_that_is_behind() {
    with_cluster(five_nodes(), async |cluster| {
        let (cli, gone) = (cluster.cli(), [1, 3]);
        let lost = shards_on(&cluster.await_whole().await?, &gone, 2);
        let buyers = citizen_of_each_shard(cluster, 0).await?;
        let archiver = Archiver::start(cluster).await?;
        cluster.node(2).kill();
        let remaining = sell_everywhere(cluster, &buyers)?;
        archiver.await_current(cluster).await?;
        kill_nodes(cluster, &gone);
        cluster.node(2).start(&[])?;
        let is_on_node_2 = |plan: &Value| plan["shards"][1]["source_node"] == 2;
        await_plan(cluster, "--without-archive", &lost, is_on_node_2).await?;

        cli.refuses(CONFIRMED, "add --without-archive")?;
        cli.exits(2, &format!("{REPAIR} --dry-run"))?;
        let from_archive = archiver.archive.arguments(&words(FROM_ARCHIVE));
        let repaired = cli.run(0, &from_archive)?;
        repaired.has(json!({"shards/1/source": "SOURCE_ARCHIVE"}))?;
        for (shard, now) in sell_everywhere(cluster, &buyers)? {
            ensure!(
                now == remaining[&shard] - 1,
                "shard {shard} has lost a sale"
            );
        }
        // The log of the repaired shard is a new one, so the archive needs a new base.
        archiver.await_current(cluster).await
    });
}

#[test]
fn sales_that_a_repair_has_lost_are_recorded_when_their_nodes_return() {
    const MEND: &str = "admin shard mend";
    // Each gateway mends by itself, and the sale must count once.
    with_cluster(five_nodes().gateways(2), async |cluster| {
        let (cli, gone) = (cluster.cli(), [1, 3]);
        let lost = shards_on(&cluster.await_whole().await?, &gone, 2);
        let buyer = citizen_of_each_shard(cluster, 0).await?[&1];
        cluster.verify().await?;
        cluster.node(2).kill();
        let remaining = sell(cluster, buyer)?;
        // The entry that acknowledges the outbox row also saves that the sale is committed.
        drained(cluster).await?;
        kill_nodes(cluster, &gone);
        cluster.node(2).start(&[])?;
        let is_noticed = |plan: &Value| {
            let warning = plan["warnings"][0].as_str().unwrap_or_default();
            plan["shards"][1]["source_node"] == 2 && warning.ends_with("only cut off: 1, 3")
        };
        await_plan(cluster, "", &lost, is_noticed).await?;
        cli.ok(CONFIRMED)?;
        ensure!(sell(cluster, buyer)? == remaining, "the sale is lost");
        ensure!(rows(&cli.exits(4, MEND)?["unfinished"]).count() == 2);

        start_nodes(cluster, &gone)?;
        let keeps = |status: &GetStatusResponse| {
            let mut problems = status.problems.iter();
            problems.any(|it| it.kind() == ProblemKind::SalesKept)
        };
        let is_mended = async |status: &GetStatusResponse| {
            let log = cli.ok("admin audit list").unwrap_or_default();
            let is_by_gateway = |entry: &Value| {
                let operator = entry["operator"].as_str().unwrap_or_default();
                entry["action"] == "mend-repair" && operator.starts_with("gateway ")
            };
            // The command comes last, so that it cannot be what has recorded the sale.
            rows(&log).any(is_by_gateway)
                && !keeps(status)
                && cli.ok(MEND).is_ok_and(|it| it["recorded"] == 0)
        };
        cluster
            .await_status("a gateway has recorded the sale", is_mended)
            .await?;
        cluster.await_whole().await?;
        cli.refuses(&format!("{MEND} --discard"), "--yes")?;
        ensure!(sell(cluster, buyer)? == remaining - 2);
        verify_at_rest(cluster).await?;
        Ok(())
    });
}
