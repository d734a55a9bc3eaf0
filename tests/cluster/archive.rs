//! The archiver beside a cluster of real processes: restores to an instant and to the end are compared with the recorded history.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    time::Duration,
};

use anyhow::ensure;
use jiff::Timestamp;
use quorate_check::history::{Call, History, Outcome};
use quorate_harness::{
    archive::{Archiver, complete_until_ms},
    cli::Cli,
    cluster::{Cluster, Process},
    pepper,
    shelves::Shelves,
    with_cluster,
    workload::{Workload, WorkloadOptions},
};
use serde_json::json;

use crate::{
    backup::purchases,
    checks::{Fields as _, Text as _, ensure_gaps},
    commands::Commands as _,
    setup::{kill_nodes, with_nodes, with_shards},
};

const SALES: u64 = 100;
const TIME_MAX: Duration = Duration::from_secs(90);

/// Fails unless the cluster has the sales and voids that were decided until `from_ms`, and none from after `to_ms`. Returns when
/// the missing sales were decided.
pub(crate) async fn compare(
    cluster: &Cluster,
    history: &History,
    (from_ms, to_ms): (i64, i64),
) -> anyhow::Result<Vec<i64>> {
    let people: BTreeSet<_> = history.records.iter().map(|it| it.holder).collect();
    let stored = purchases(cluster, people).await?.into_values().flatten();
    let is_voided: BTreeMap<_, _> = stored
        .map(|it| (it.request_id, it.voided_at.is_some()))
        .collect();
    let mut missing = BTreeMap::new();
    for record in &history.records {
        let Some(at_ms) = record.reply.answer().and_then(|answer| answer.decided_ms) else {
            continue;
        };
        let is_there = match (&record.call, record.reply.outcome()) {
            (Call::Sell { request, .. }, Some(Outcome::Granted)) => {
                let is_there = is_voided.contains_key(&request.to_string());
                missing.extend((!is_there).then_some((request, at_ms)));
                is_there
            }
            (Call::Void { sale, .. }, Some(Outcome::Voided)) if record.site.is_some() => {
                is_voided.get(&sale.to_string()) == Some(&true)
            }
            _ => continue,
        };
        ensure!(is_there || at_ms > from_ms, "missing: {record:?}");
        ensure!(!is_there || at_ms <= to_ms, "too late: {record:?}");
    }
    Ok(missing.into_values().collect())
}

#[test]
fn a_destroyed_cluster_is_restored_to_an_instant_between_two_splits_and_to_its_end() {
    with_cluster(with_nodes(4, 2), async |cluster| {
        Shelves::stock_up(cluster).await?;
        let workload = Workload::start(cluster, WorkloadOptions::with_slips(34))?;
        workload.await_grants(SALES, TIME_MAX).await?;
        let mut archiver = Archiver::start(cluster).await?;
        let cli = cluster.cli();
        let servers = [&cluster.nodes[0], &cluster.gateways[0], &archiver.process];
        each_logs_its_build(servers, &cli)?;
        let operate = async |arguments: &str| {
            cli.ok(&format!("admin {arguments} --watch"))?;
            workload.await_grants(SALES, TIME_MAX).await
        };
        operate("shard split --until 3").await?;
        let between_ms = cluster.env.unix_ms();
        operate("shard split --until 5").await?;
        archiver.process.kill();
        archiver.process.start(&[])?;
        archiver.await_current(cluster).await?;
        operate("node drain 1").await?;
        pepper::replace(cluster).await?;
        archiver.await_current(cluster).await?;
        workload.await_grants(SALES, TIME_MAX).await?;

        archiver.process.kill();
        let destroyed_ms = cluster.env.unix_ms();
        kill_nodes(cluster, &[1, 2, 3, 4]);
        let history = workload.abandon();
        (1..=4).try_for_each(|node| cluster.wipe(node))?;

        let mut successor = cluster.successor(3).await?;
        pepper::pass_on(cluster, &mut successor).await?;
        let restored = archiver.restore(&successor, &[])?;
        // The watermark is about what was acknowledged, which may be a call's time after it was decided.
        let call_ms = i64::try_from(WorkloadOptions::new(0).call_time_limit.as_millis())?;
        let surely_ms = complete_until_ms(&restored)? - call_ms;
        let missing = compare(&successor, &history, (surely_ms, i64::MAX)).await?;
        let lost_ms = missing.iter().map(|at_ms| destroyed_ms - at_ms).max();
        println!(
            "{} sales are missing, of the last {lost_ms:?} ms: {restored}",
            missing.len()
        );
        let peppers = successor.ok("admin pepper status")?;
        peppers.has(json!({"epoch": 2}))?;
        drop(successor);

        let successor = cluster.successor(7).await?;
        let between = Timestamp::from_millisecond(between_ms)?.to_string();
        let restored = archiver.restore(&successor, &["--to", &between])?;
        ensure!(restored["log_entries"].as_u64() > Some(0), "{restored}");
        let missing = compare(&successor, &history, (between_ms, between_ms)).await?;
        ensure!(!missing.is_empty(), "nothing was sold after the instant");

        let later = Timestamp::from_millisecond(cluster.env.unix_ms())?.to_string();
        let restore = ["restore", "--dry-run", "--to", &later];
        let refused = cli.error(2, &archiver.archive.arguments(&restore))?;
        refused.says("is complete only until")?;
        Ok(())
    });
}

#[test]
fn the_log_goes_on_without_a_gap_after_an_outage_of_the_store_or_the_gateway() {
    with_cluster(with_shards(2), async |cluster| {
        let mut archiver = Archiver::start(cluster).await?;
        let (place, away) = (cluster.path("backups"), cluster.path("away"));
        archiver.process.freeze()?;
        archiver.process.frozen(&cluster.env, TIME_MAX).await?;
        fs::rename(&place, &away)?;
        fs::write(&place, "not a directory")?;
        archiver.process.thaw()?;
        let workload = Workload::start(cluster, WorkloadOptions::new(35))?;
        archiver
            .until(cluster, || archiver.counter("store_errors") > 0.0)
            .await?;
        workload.await_grants(SALES, TIME_MAX).await?;
        let history = workload.finish().await?;
        let env = cluster.env.clone();
        cluster.gateways[0].stop(&env).await?;
        let log = cluster.gateways[0].log();
        ensure!(!log.contains("still under way"), "{log}");
        cluster.gateways[0].start(&[])?;
        archiver.process.freeze()?;
        archiver.process.frozen(&env, TIME_MAX).await?;
        fs::remove_file(&place)?;
        fs::rename(&away, &place)?;
        archiver.process.thaw()?;

        archiver.await_current(cluster).await?;
        ensure_gaps(&archiver, 0.0)?;
        archiver.process.stop(&env).await?;

        // A deleted segment is a gap.
        let segments = fs::read_dir(place.join("log"))?.map(|file| Ok(file?.path()));
        let mut segments = segments.collect::<anyhow::Result<Vec<_>>>()?;
        segments.sort();
        fs::remove_file(&segments[segments.len() - 2])?;
        let restore = archiver.archive.arguments(&["restore", "--dry-run"]);
        cluster.cli().error(6, &restore)?.says("is missing")?;
        archiver.process.start(&[])?;
        archiver.await_current(cluster).await?;
        ensure_gaps(&archiver, 1.0)?;
        archiver.process.stop(&env).await?;

        let successor = cluster.successor(1).await?;
        // A timer's backup of the new cluster is not taken.
        let empty = archiver.archive.create(&successor)?;
        let restored = archiver.restore(&successor, &[])?;
        ensure!(
            restored["warnings"].to_string().contains(&empty),
            "{restored}"
        );
        compare(&successor, &history, (i64::MAX, i64::MAX))
            .await
            .map(drop)
    });
}

fn each_logs_its_build(servers: [&Process; 3], cli: &Cli) -> anyhow::Result<()> {
    let build = cli.ok("version")?;
    let mut line = format!("build version={}", build["version"]);
    if build["commit"].is_string() {
        line += &format!(" commit={}", build["commit"]);
    }
    for log in servers.map(Process::log) {
        ensure!(log.contains(&line), "{line} is missing: {log}");
    }
    Ok(())
}
