//! A record that contradicts itself stops one holder, is shown to operators, and is rebuilt without a loss.

use anyhow::{Context as _, ensure};
use quorate_core::{keys::StateKind, ledger::CitizenRecord};
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    http, pepper, with_cluster,
};
use quorate_proto::admin::{GetStatusResponse, ProblemKind, Selling};
use serde_json::json;

use crate::{
    checks::{Fields as _, Text as _, verify_at_rest},
    commands::Commands as _,
    disks,
    station::{Station, request, rows, with_station},
};

const DAMAGED: [&str; 3] = ["CAR0001", "CAR0002", "CAR0003"];

/// Puts the sales of every holder who has several out of order.
async fn damage(cluster: &mut Cluster) -> anyhow::Result<()> {
    disks::rewrite(cluster, StateKind::Citizen, |record: &mut CitizenRecord| {
        record.sales.reverse();
        record.sales.len() > 1
    })
    .await
}

fn ensure_refused(station: &Station, command: &str) -> anyhow::Result<()> {
    let error = station.refusal(command)?;
    error.says("RECORD_SET_ASIDE")?;
    error.says("quorate admin record rebuild").map(drop)
}

/// Waits until the status and the metrics count so many records.
async fn await_count(cluster: &Cluster, count: u32) -> anyhow::Result<GetStatusResponse> {
    let metric = |address: &String| http::metric(address, "quorate_node_records_set_aside").ok()?;
    let is_counted = async |status: &GetStatusResponse| {
        let shown: u32 = status.shards.iter().map(|it| it.records_set_aside).sum();
        let scraped: Option<f64> = cluster.node_metrics_addresses().iter().map(metric).sum();
        (shown, scraped) == (count, Some(count.into()))
    };
    let what = "the records are counted";
    cluster.await_status(what, is_counted).await
}

#[test]
fn its_holder_is_refused_and_what_waits_is_recorded_after_the_rebuild() {
    let options = ClusterOptions {
        serves_metrics: true,
        ..Station::options()
    };
    with_cluster(options, async |cluster| {
        let station = Station::open(cluster).await?;
        for holder in DAMAGED {
            station.ok(&format!("sell {holder} --qty 1"))?;
        }
        let pumped = station.ok("terminal sell CAR0001 --qty 10 --or-less")?;
        let on_paper = station.ok("terminal sell CAR0002 --qty 4 --on-paper")?;
        station.ok("terminal hand-in")?;
        station.ok("sell CAR0003 --qty 2")?;
        damage(cluster).await?;

        for holder in DAMAGED {
            ensure_refused(&station, &format!("check {holder}"))?;
            ensure_refused(&station, &format!("terminal sell {holder}"))?;
        }
        let sold = station.ok("terminal sell VAN0001 --qty 3")?;
        sold.has(json!({"paper": false}))?;
        let settle = format!(
            "terminal settle CAR0001 --sale {} --qty 6",
            request(&pumped)?
        );
        station.ok(&settle)?.has(json!({"waiting": true}))?;
        station.text(&format!("void --sale {}", request(&on_paper)?))?;
        station.ok("terminal sell CAR0003 --qty 5 --on-paper")?;
        station.ok("terminal sell VAN0001 --qty 7 --on-paper")?;
        station.text("--timeout 2s terminal hand-in")?;
        ensure!(station.ok("terminal slips")?["waiting"] == 3);
        station.ensure_left("VAN0001", "30")?;

        let status = await_count(cluster, 3).await?;
        let mut problems = status.problems.iter();
        let problem = problems.find(|it| it.kind() == ProblemKind::RecordsSetAside);
        ensure!(problem.context("no problem")?.selling() == Selling::Yes);
        let logs: String = cluster.nodes.iter().map(|node| node.log()).collect();
        logs.says("are set aside")?;
        cluster.verify().await?;

        station.refusal("admin record rebuild --name CAR0001")?;
        ensure!(station.ok("admin record rebuild CAR0001")?["rebuilt"] == 1);
        let listed = station.ok("admin record list")?;
        let is_explained = rows(&listed).map(|it| it["detail"] == "the record is out of order");
        ensure!(is_explained.eq([true, true]), "{listed}");
        let name = listed[0]["name"].as_str().context("no name")?;
        for (options, rebuilt) in [(&*format!("--name {name}"), 1), ("--all", 1), ("--all", 0)] {
            let answer = station.ok(&format!("admin record rebuild {options}"))?;
            ensure!(answer["rebuilt"] == rebuilt, "{options}: {answer}");
        }
        await_count(cluster, 0).await?;
        let log = station.ok("admin audit list")?;
        let mut entries = rows(&log).filter(|it| it["action"] == "rebuild-records");
        ensure!(
            entries.any(|it| it["subject"] == format!("person {name}")),
            "{log}"
        );

        ensure!(station.ok("terminal hand-in")?["waiting"] == 0);
        for (holder, litres) in DAMAGED.into_iter().zip(["13", "19", "12"]) {
            station.ensure_left(holder, litres)?;
        }
        verify_at_rest(cluster).await
    });
}

#[test]
fn one_under_the_previous_pepper_is_rebuilt_by_id() {
    with_station(async |cluster, station| {
        for holder in ["CAR0001", "CAR0001", "CAR0002", "CAR0002"] {
            station.ok(&format!("sell {holder} --qty 3"))?;
        }
        damage(cluster).await?;
        // No command meets the second record, so it is not listed.
        ensure_refused(&station, "sell CAR0001")?;
        pepper::replace(cluster).await?;

        // A row cannot be written before the record is copied, and stops no other row.
        let import = "admin register import --dated 2026-03-04 --skip-bad-rows";
        let register = "id,class\nCAR0001,van\nNEW0001,car\n";
        let imported = station.with_file(2, import, "register.csv", register)?;
        imported.says("set aside")?;
        imported.has(json!({"added": 1}))?;
        for (holder, listed) in [("CAR0001", 1), ("CAR0002", 0)] {
            ensure_refused(&station, &format!("sell {holder}"))?;
            let answer = station.ok(&format!("admin record rebuild {holder}"))?;
            answer.has(json!({"rebuilt": listed}))?;
            station.ensure_left(holder, "14")?;
        }
        cluster.verify().await.map(drop)
    });
}
