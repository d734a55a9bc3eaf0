//! Shards are merged while counters sell, a reader follows the feed, and an archiver follows the log.

use std::{collections::BTreeSet, path::PathBuf, time::Duration};

use anyhow::ensure;
use quorate_harness::{
    archive::{Archive, Archiver},
    cli::Cli,
    cluster::Cluster,
    judge::judge,
    pepper,
    shelves::Shelves,
    with_cluster,
    workload::{Workload, WorkloadOptions},
};
use serde_json::Value;

use crate::{
    archive::compare,
    checks::ensure_gaps,
    commands::{Commands as _, feed_events, feed_reader},
    sales::Sales,
    setup::{with_nodes, with_shards},
    station::rows,
};

const SALES: u64 = 150;
const TIME_MAX: Duration = Duration::from_secs(90);

/// A connected system that reads the feed now and then.
struct Reader {
    cli: Cli,
    cursor: PathBuf,
    /// Of the events so far.
    ids: BTreeSet<String>,
}

impl Reader {
    fn new(cluster: &Cluster) -> anyhow::Result<Self> {
        Ok(Self {
            cli: feed_reader(cluster)?,
            cursor: cluster.path("feed.cursor"),
            ids: BTreeSet::new(),
        })
    }

    /// Reads to the end. Fails on an event that it has read before, and on one that reports a gap.
    fn read(&mut self) -> anyhow::Result<()> {
        let options = format!("--cursor {}", self.cursor.display());
        for event in feed_events(&self.cli, &options)? {
            ensure!(event["request_id"] != "", "{event}");
            ensure!(self.ids.insert(event["id"].to_string()), "twice: {event}");
        }
        Ok(())
    }
}

/// The daily report without its denials. These include checks, which a leader logs only now and then.
fn daily_sales(cluster: &Cluster) -> anyhow::Result<Vec<Value>> {
    let mut days: Vec<Value> = serde_json::from_value(cluster.ok("admin report daily")?)?;
    ensure!(!days.is_empty());
    for day in &mut days {
        (day["denials"], day["denied_checks"]) = (Value::Null, Value::Null);
    }
    Ok(days)
}

#[test]
fn shards_are_merged_while_each_node_is_killed_and_a_backup_is_made() {
    with_cluster(with_nodes(4, 10), async |cluster| {
        let sales = Sales::start(cluster, WorkloadOptions::with_slips(41)).await?;
        let planned = cluster.ok("admin shard merge --until 2 --dry-run")?;
        ensure!(rows(&planned["merges"]).count() == 8, "{planned}");
        cluster.ok("admin shard merge --shard 4 --watch")?;
        for (node, shards) in [(1, 7), (2, 5), (3, 4)] {
            cluster.ok(&format!("admin shard merge --until {shards}"))?;
            sales.go_on_without(cluster, node).await?;
            cluster.await_operations().await?;
            cluster.await_whole().await?;
        }
        let archive = Archive::new(cluster)?;
        cluster.ok("admin shard merge --until 2")?;
        archive.create(cluster)?;
        let verify = archive.arguments(&["admin", "backup", "verify"]);
        cluster.cli().run(0, &verify)?;
        cluster.await_operations().await?;
        ensure!(cluster.await_whole().await?.shards.len() == 1 + 2);
        sales.finish(cluster).await
    });
}

#[test]
fn the_feed_the_reports_and_the_archive_go_on_across_merges() {
    with_cluster(with_shards(4), async |cluster| {
        Shelves::stock_up(cluster).await?;
        cluster.ok("admin feed on")?;
        let mut archiver = Archiver::start(cluster).await?;
        let mut reader = Reader::new(cluster)?;
        let workload = Workload::start(cluster, WorkloadOptions::new(42))?;
        for operation in ["merge --until 3", "split --until 5", "merge --until 2"] {
            workload.await_grants(SALES, TIME_MAX).await?;
            reader.read()?;
            // These events are still unread when their shards end.
            workload.await_grants(SALES, TIME_MAX).await?;
            cluster.ok(&format!("admin shard {operation} --watch"))?;
        }
        pepper::replace(cluster).await?;
        archiver.await_current(cluster).await?;
        ensure_gaps(&archiver, 0.0)?;
        // It has to find the shards that began and ended while it was away.
        archiver.process.kill();
        cluster.ok("admin shard split --until 4 --watch")?;
        cluster.ok("admin shard merge --until 1 --watch")?;
        archiver.process.start(&[])?;
        workload.await_grants(SALES, TIME_MAX).await?;
        let mut history = workload.finish().await?;
        history.add_pepper_replaced();
        println!("{}", judge(cluster, &history, true).await?);

        let totals = cluster.ok("admin verify")?["totals"].clone();
        let count = |name: &str| totals[name].as_u64();
        let events = count("grants").unwrap_or(0) + count("voids").unwrap_or(0);
        reader.read()?;
        ensure!(
            reader.ids.len() as u64 == events,
            "{} events: {totals}",
            reader.ids.len()
        );
        archiver.await_current(cluster).await?;
        ensure_gaps(&archiver, 0.0)?;
        archiver.process.stop(&cluster.env).await?;

        let days = daily_sales(cluster)?;
        let mut successor = cluster.successor(3).await?;
        pepper::pass_on(cluster, &mut successor).await?;
        let restored = archiver.restore(&successor, &[])?;
        ensure!(restored["log_entries"].as_u64() > Some(SALES), "{restored}");
        let restored_days = daily_sales(&successor)?;
        ensure!(days == restored_days, "{days:?}\n{restored_days:?}");
        compare(&successor, &history, (i64::MAX, i64::MAX)).await?;
        Ok(())
    });
}
