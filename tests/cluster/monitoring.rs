//! Metrics, probes and the log follow a cluster through a backup and an outage. `make test-alerts` tests the alerts.

use anyhow::ensure;
use quorate_harness::{
    archive::Archive,
    citizens,
    cluster::{Cluster, ClusterOptions, SITES},
    http::{get, metric},
    with_cluster,
};
use quorate_link::Env;

use crate::{
    checks::until,
    commands::Commands as _,
    setup::{kill_nodes, start_nodes, with_shards},
};

async fn await_metric(
    address: &str,
    series: &str,
    is_expected: impl Fn(f64) -> bool,
) -> anyhow::Result<()> {
    let holds = || metric(address, series).is_ok_and(|it| it.is_some_and(&is_expected));
    until(&Env::system(), &format!("{series} was as expected"), holds).await
}

async fn await_ready(cluster: &Cluster) -> anyhow::Result<()> {
    let is_ready = |address: &String| get(address, "/ready").is_ok_and(|(status, _)| status == 200);
    let all = || cluster.node_metrics_addresses().iter().all(is_ready);
    until(&cluster.env, "all nodes were ready", all).await
}

fn options() -> ClusterOptions {
    ClusterOptions {
        serves_metrics: true,
        ..with_shards(2)
    }
}

#[test]
fn a_lost_majority_shows_in_metrics_and_probes_and_is_one_line_of_the_log() {
    const LOST: &str =
        "shards 0, 1 and 2 have no majority that this node reaches: nodes 2 and 3 do not answer";
    with_cluster(options(), async |cluster| {
        let env = cluster.env.clone();
        let node = cluster.node_metrics_addresses()[0].clone();
        let gateway = cluster.gateway_metrics_addresses()[0].clone();
        let has_leader = "quorate_node_shard_has_leader{shard=\"1\"}";
        cluster.ok(&format!("sell {}", citizens::number(1)))?;
        await_ready(cluster).await?;
        await_metric(&node, has_leader, |it| it == 1.0).await?;
        for address in [&node, &gateway] {
            let (_, text) = get(address, "/metrics")?;
            for id in [&citizens::number(1)[..6], SITES[0], "till-1"] {
                let mut series = text.lines().filter_map(|line| line.rsplit_once(' '));
                ensure!(!series.any(|(name, _)| name.contains(id)), "{text}");
            }
        }

        let before = cluster.node(1).log_length();
        let logged = |cluster: &mut Cluster, words: &str| {
            cluster.node(1).log_since(before).matches(words).count()
        };
        kill_nodes(cluster, &[2, 3]);
        until(&env, "the loss was logged", || logged(cluster, LOST) > 0).await?;
        ensure!(metric(&node, has_leader)? == Some(0.0));
        await_metric(&gateway, "quorate_gateway_ready", |it| it == 0.0).await?;
        let (status, why) = get(&node, "/ready")?;
        ensure!(status == 503 && why.contains("no leader"), "{status} {why}");
        ensure!(get(&node, "/live")?.0 == 200 && get(&gateway, "/live")?.0 == 200);
        ensure!(logged(cluster, "Connection refused") > 0, "no cause");

        start_nodes(cluster, &[2, 3])?;
        await_ready(cluster).await?;
        let is_back = || logged(cluster, "a majority again") > 0;
        until(&env, "the end was logged", is_back).await?;
        let log = cluster.node(1).log_since(before);
        ensure!(logged(cluster, LOST) == 1, "{log}");
        ensure!(logged(cluster, "while requesting") == 0, "{log}");
        Ok(())
    });
}

#[test]
fn a_node_logs_each_election_that_it_wins() {
    with_cluster(options(), async |cluster| {
        let env = cluster.env.clone();
        await_ready(cluster).await?;
        let addresses = cluster.node_metrics_addresses().to_vec();
        let are_logged = || {
            let mut all = 0;
            for (node, address) in (1..).zip(&addresses) {
                let log = cluster.node(node).log_since(0);
                let lines = log.matches("became the leader shard=").count();
                let won = metric(address, "quorate_node_elections_won_total");
                if won.ok().flatten() != Some(lines as f64) {
                    return false;
                }
                all += lines;
            }
            // Two shards, and the system shard.
            all >= 3
        };
        until(&env, "every election was logged", are_logged).await
    });
}

#[test]
fn a_restarted_gateway_knows_when_the_last_backup_was_completed() {
    const COMPLETED: &str = "quorate_gateway_last_backup_timestamp_seconds";
    with_cluster(options(), async |cluster| {
        let gateway = cluster.gateway_metrics_addresses()[0].clone();
        await_metric(&gateway, COMPLETED, |it| it == 0.0).await?;
        let began = (cluster.env.unix_ms() / 1000) as f64;
        Archive::new(cluster)?.create(cluster)?;
        cluster.gateways[0].kill();
        cluster.gateways[0].start(&[])?;
        await_metric(&gateway, COMPLETED, |it| it >= began).await
    });
}
