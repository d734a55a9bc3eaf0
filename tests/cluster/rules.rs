//! Dated rules on real clusters with a set clock: rotation days, a change during sales, a change without enough notice, a
//! rebuilt replica, and a production cluster that refuses the clock.

use std::{fs, time::Duration};

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use jiff::{SignedDuration, Timestamp, tz::TimeZone};
use quorate_client::{SaleRequest, new_request_id};
use quorate_harness::{
    citizens,
    cluster::{Cluster, ClusterOptions, program_id},
    history::program::{Period, Rule},
    judge::judge,
    recorder::Recorder,
    with_cluster,
};
use quorate_proto::{ids::ProgramId, time::instant};
use serde_json::json;

use crate::{
    PROGRAM,
    checks::{Fields as _, Text as _},
    commands::{Commands as _, saved},
};

const KR_MASK: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/deploy/programs/kr-mask-2020.yaml"
);

/// Synthetic IDs of persons born in 1987 and 1981: their days are Tuesday and Monday.
const TUESDAYS_CHILD: &str = "870504-1234563";
const MONDAYS_CHILD: &str = "810504-1234575";

const CALL_TIME_MAX: Duration = Duration::from_secs(15);
/// Minutes on the cluster's clock are seconds in real time.
const SPEED: u32 = 60;
const SELLERS: usize = 8;

/// Monday 9 March 2020, ten in the morning in Seoul.
fn monday() -> Timestamp {
    "2020-03-09T10:00:00+09:00"
        .parse()
        .expect("the constant is a time")
}

fn on_monday() -> ClusterOptions {
    ClusterOptions::new(PROGRAM).clock(monday(), SPEED)
}

/// The time of the cluster's clock.
async fn cluster_time(cluster: &Cluster) -> anyhow::Result<Timestamp> {
    let sale = SaleRequest::new(citizens::national_id(1), program_id(), 1);
    let verdict = cluster.terminal(0)?.check(&sale, CALL_TIME_MAX).await?;
    instant(verdict.decided_at).context("no decision time")
}

#[test]
fn a_tuesday_buyer_is_refused_on_monday_with_the_next_date() {
    with_cluster(on_monday(), async |cluster| {
        let cli = cluster.cli();
        let applied = cli.run(0, &["admin", "program", "apply", KR_MASK])?;
        ensure!(
            applied["shards_current"] == applied["shards_total"],
            "{applied}"
        );
        let sell = |id, code| cli.exits(code, &format!("sell {id} --program kr-mask-2020 --qty 2"));
        let refused = sell(TUESDAYS_CHILD, 3)?;
        let verdict = &refused["verdict"];
        verdict.has(json!({"reason": "DENIAL_REASON_NOT_YOUR_DAY"}))?;
        let next = verdict["next_eligible_time"].as_str();
        let next = next.context("no next date")?;
        ensure!(next.starts_with("2020-03-09T15:00:00"), "{refused}");
        ensure!(verdict["rule_version"] == "2020-03-09", "{refused}");
        let granted = sell(MONDAYS_CHILD, 0)?;
        let verdict = &granted["verdict"];
        ensure!(verdict["rule_version"] == "2020-03-09", "{granted}");
        Ok(())
    });
}

/// Both rules of the program below, for the checker.
fn rules(second_from: Timestamp) -> Vec<Rule> {
    [(0, 1), (second_from.as_millisecond(), 2)]
        .map(|(from_ms, limit)| Rule::single(from_ms, limit, Period::WEEK))
        .into()
}

/// A program with one rule, or with a second one from an instant on.
fn yaml(second_from: Option<Timestamp>) -> String {
    let rule = |id: &str, from: &str, limit: u32| {
        format!(
            "  - id: {id}\n    from: {from}\n    limit: {limit}\n    largest_sale: 5\n    window: calendar-week\n    visit: split\n"
        )
    };
    let mut text = String::from("id: flow\ntime_zone: Asia/Seoul\nid_schemes: [KR-RRN]\nrules:\n");
    text += &rule("before", "2020-03-01T00:00", 1);
    if let Some(from) = second_from {
        let zone = TimeZone::get("Asia/Seoul").expect("the time zones are built in");
        let local = from.to_zoned_datetime(zone).datetime();
        text += &rule("after", &local.to_string(), 2);
    }
    text
}

#[test]
fn every_sale_around_a_change_is_decided_by_the_rule_of_its_instant() {
    with_cluster(on_monday(), async |cluster| {
        // `apply` must know the cluster's time to tell a future rule from one that has begun.
        let settings = fs::read_to_string(cluster.path("cluster.toml"))?;
        let clock = &settings[settings.find("[clock]").context("no clock")?..];
        let clock = clock.split("\n\n").next().unwrap_or(clock);
        let context = fs::read_to_string(cluster.context())?;
        fs::write(cluster.context(), format!("{context}\n{clock}\n"))?;
        let path = saved(cluster, "flow.yaml", &yaml(None))?;
        cluster.ok(&format!("admin program apply {path}"))?;

        // Too soon to reach every shard: refused without any change.
        let soon = cluster_time(cluster).await? + SignedDuration::from_secs(10);
        fs::write(&path, yaml(Some(soon)))?;
        let said = cluster.refusal(&format!("admin program apply {path}"))?;
        said.says("at once")?.says("--now")?;

        let change = cluster_time(cluster).await? + SignedDuration::from_mins(10);
        let change = Timestamp::from_second(change.as_second())?;
        fs::write(&path, yaml(Some(change)))?;
        let applied = cluster.ok(&format!("admin program apply {path}"))?;
        ensure!(
            applied["shards_current"] == applied["shards_total"],
            "{applied}"
        );

        let recorder = Recorder::new(cluster, CALL_TIME_MAX);
        let recorder = recorder.of(ProgramId::parse("flow")?, rules(change));
        let sellers = (0..SELLERS).map(|number| sell_through(cluster, &recorder, number, change));
        let counts = try_join_all(sellers).await?;
        let (before, after) = counts
            .iter()
            .fold((0, 0), |sum, count| (sum.0 + count.0, sum.1 + count.1));
        println!("{before} sales decided by the first rule, {after} by the second");
        ensure!(before > 0 && after > 0, "{before} before and {after} after");

        // A replica that is rebuilt from a snapshot holds and shows the same.
        let node = cluster.busiest_leader().await?;
        cluster.node(node).kill();
        cluster.wipe(node)?;
        cluster.node(node).start(&[])?;
        cluster.await_whole().await?;
        recorder.list_everybody(&cluster.terminal(0)?).await?;
        let report = judge(cluster, &recorder.take(), true).await?;
        println!("{report}");
        Ok(())
    });
}

/// Sells to one person after the other until two minutes after the change: two single units each, of which the second is
/// denied before the change. Returns the verdicts by the first and by the second rule.
async fn sell_through(
    cluster: &Cluster,
    recorder: &Recorder,
    number: usize,
    change: Timestamp,
) -> anyhow::Result<(u32, u32)> {
    let terminal = cluster.terminal(number)?;
    let until = change + SignedDuration::from_mins(2);
    let mut counts = (0, 0);
    for person in 0.. {
        let citizen = 1_000_000 * (number as u64 + 1) + person;
        let sale = recorder.scheme().holders.sale(citizen, 1);
        for _ in 0..2 {
            let request = new_request_id(&cluster.env);
            let start_us = recorder.now_us();
            let recorded = terminal
                .record_order(request, &sale.order, CALL_TIME_MAX)
                .await;
            recorder.push(sale.recorded(recorder.caller(&terminal, start_us), request, &recorded));
            let verdict = recorded?.verdict.context("no verdict")?;
            let decided_at = instant(verdict.decided_at).context("no decision time")?;
            let (rule, limit) = if decided_at < change {
                ("before", 1)
            } else {
                ("after", 2)
            };
            ensure!(
                (verdict.rule_version.as_str(), verdict.limit) == (rule, limit),
                "decided at {decided_at} by {:?} with limit {}, the change was at {change}",
                verdict.rule_version,
                verdict.limit
            );
            match limit {
                1 => counts.0 += 1,
                _ => counts.1 += 1,
            }
            let bought = verdict.purchases.len();
            let granted = verdict.is_granted();
            ensure!(
                !granted || bought <= limit as usize,
                "{bought} granted of {limit}"
            );
            if decided_at > until {
                return Ok(counts);
            }
        }
    }
    unreachable!("the range has no end")
}

#[test]
fn a_production_cluster_refuses_a_set_clock() {
    with_cluster(on_monday(), async |cluster| {
        let trial = fs::read_to_string(cluster.path("cluster.toml"))?;
        let production = trial.replace("purpose = \"trial\"\n", "");
        saved(cluster, "cluster.toml", &production)?;
        let node = &mut cluster.nodes[0];
        node.kill();
        node.clear_log()?;
        node.start(&[])?;
        let env = cluster.env.clone();
        let ended = cluster.nodes[0].ended(&env, CALL_TIME_MAX).await?;
        ensure!(!ended.success(), "it started");
        let said = cluster.nodes[0].log();
        said.says("remove [clock], or set purpose = \"trial\"")?;
        Ok(())
    });
}
