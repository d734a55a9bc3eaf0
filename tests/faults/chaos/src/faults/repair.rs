//! Most nodes of a shard are lost under load, an operator repairs their shards, and the nodes return.
//!
//! A repair may lose what only the lost nodes have acknowledged. Here one of them dies after the others, so the remaining
//! replicas have acknowledged everything, and the history, the counts and the stock must be as exact as after any other fault.

use std::{collections::BTreeSet, time::Duration};

use anyhow::{Context as _, ensure};
use quorate_client::AdminClient;
use quorate_harness::cluster::Cluster;
use quorate_proto::admin::{GetStatusResponse, ShardVerification, VerifyRequest};
use rand::{RngExt as _, rngs::StdRng};
use serde_json::Value;

use super::{InjectedFault, damage, outage, process};
use crate::{links::Endpoint, testbed::Testbed};

/// The remaining replicas have every acknowledged sale, so an archive has nothing to add.
const REPAIR: [&str; 4] = ["admin", "shard", "repair", "--without-archive"];
/// Reads every record of the cluster.
const VERIFY_TIME_MAX: Duration = Duration::from_secs(120);
/// The share of repairs after which one of the nodes returns with an empty disk.
const DISK_IS_GONE: f64 = 0.5;

pub(super) async fn lose_and_repair(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
    rng: &mut StdRng,
) -> anyhow::Result<()> {
    let lost = outage::majority(testbed, fault, rng)?;
    let (&last, first) = lost.split_last().context("no node is affected")?;
    for &node in first {
        testbed.kill(Endpoint::Node(node))?;
    }
    await_commits_without(&testbed.cluster, first).await?;
    testbed.kill(Endpoint::Node(last))?;

    let cluster = &testbed.cluster;
    let run = |option: &str| shards_of(&cluster.cli().run(0, &[&REPAIR[..], &[option]].concat())?);
    let is_noticed = async |_: &GetStatusResponse| run("--dry-run").is_ok_and(|it| !it.is_empty());
    let what = "the plan of a repair has shards";
    cluster.await_status(what, is_noticed).await?;
    let repaired = run("--yes")?;
    ensure!(!repaired.is_empty(), "no shard was repaired");
    let left = run("--dry-run")?;
    ensure!(left.is_empty(), "shards {left:?} are still lost");

    // Every shard must sell again before the nodes return.
    fault.recovered = lost.iter().copied().collect();
    fault.prove(format!(
        "nodes {lost:?} were killed, and shards {repaired:?} were repaired"
    ));
    Ok(())
}

/// Starts the lost nodes, whose replicas of the repaired shards are given up.
pub(super) fn bring_back(
    testbed: &mut Testbed,
    fault: &mut InjectedFault,
    rng: &mut StdRng,
) -> anyhow::Result<()> {
    if rng.random_bool(DISK_IS_GONE) {
        damage::replace(testbed, fault)?;
    }
    process::start_all(testbed, fault)
}

/// Waits until all other replicas have applied an entry that was proposed after these nodes had died. A verification writes one in
/// every shard, and each replica that reaches it answers with a digest.
async fn await_commits_without(cluster: &Cluster, dead: &[u16]) -> anyhow::Result<()> {
    let operator = cluster.operator()?;
    let has_all = |shard: &ShardVerification| {
        let mut others = shard
            .replicas
            .iter()
            .filter(|it| !dead.iter().any(|node| it.node_id == u64::from(*node)));
        !shard.replicas.is_empty() && others.all(|replica| !replica.digest.is_empty())
    };
    let have_committed = async |status: &GetStatusResponse| {
        let verified = operator.call(VerifyRequest {}, AdminClient::verify, VERIFY_TIME_MAX);
        let shards = verified.await.map(|it| it.shards).unwrap_or_default();
        shards.len() == status.shards.len() && shards.iter().all(has_all)
    };
    let what = format!("every shard has committed an entry without nodes {dead:?}");
    cluster.await_status(&what, have_committed).await.map(drop)
}

/// The shards in the output of `admin shard repair`.
fn shards_of(plan: &Value) -> anyhow::Result<BTreeSet<u64>> {
    let shards = plan["shards"].as_array().into_iter().flatten();
    let shards: Option<_> = shards.map(|it| it["shard"].as_u64()).collect();
    shards.with_context(|| format!("a shard without its number: {plan}"))
}
