//! Programs side by side on real clusters: the default, the warnings of `apply`, and what reports count.

use std::{fs, process::Command};

use anyhow::{Context as _, ensure};
use quorate_harness::{
    citizens,
    cluster::{Cluster, ClusterOptions, PROGRAM as RATION},
    with_cluster,
};
use serde_json::{Value, json};

use crate::{
    PROGRAM,
    checks::{Fields as _, Text as _, soon, until},
    commands::{self, Commands as _},
};

/// Its id sorts before that of the cluster's first program.
const FUEL: &str = "\
id: fuel
time_zone: Asia/Seoul
id_schemes: [KR-RRN]
products: [{id: petrol, name: Petrol}]
rules:
  - {id: one, from: 2020-03-01T00:00, limit: 1, largest_sale: 2, window: calendar-week}
";

fn on_a_monday() -> ClusterOptions {
    let monday = "2020-03-09T10:00:00+09:00".parse();
    ClusterOptions::new(PROGRAM).clock(monday.expect("the constant is a time"), 1)
}

/// What a command line that succeeds prints for people.
fn shown(cluster: &Cluster, line: &str) -> anyhow::Result<String> {
    let mut command = Command::new(PROGRAM);
    command.args(["--timeout=1m", "--context"]);
    let output = command
        .arg(cluster.context())
        .args(line.split(' '))
        .output()?;
    let said = String::from_utf8([output.stderr, output.stdout].concat())?;
    ensure!(output.status.success(), "{line}: {said}");
    Ok(said)
}

/// Saves a program, and returns the path of its file.
fn saved(cluster: &Cluster, text: &str) -> anyhow::Result<String> {
    commands::saved(cluster, "program.yaml", text)
}

fn default_program(cluster: &Cluster) -> anyhow::Result<Value> {
    Ok(cluster.ok("admin program default")?["default_program"].take())
}

#[test]
fn the_default_changes_only_when_an_operator_changes_it() {
    with_cluster(on_a_monday(), async |cluster| {
        let file = saved(cluster, FUEL)?;
        let said = shown(cluster, &format!("admin program apply {file}"))?;
        said.says("ration stays the default")?;
        ensure!(default_program(cluster)? == RATION);

        let changed = cluster.ok("admin program default fuel")?;
        changed.has(json!({"previous": RATION}))?;
        let list = shown(cluster, "admin program list")?;
        let marked: Vec<_> = list.lines().filter(|line| line.ends_with("yes")).collect();
        ensure!(marked.len() == 1 && marked[0].starts_with("fuel"), "{list}");

        // A load replaces what it sold of its own program, which is no longer the default.
        cluster.ok("load --count 3 --citizens 3 --connections 1 --invent-sales")?;
        let stock = cluster.ok("stock show")?;
        let products = stock["products"].as_array().context("no products")?;
        let received = products.iter().filter(|it| it["received"] != 0);
        let received: Vec<_> = received.map(|it| &it["product"]).collect();
        ensure!(received == [RATION], "{stock}");

        saved(cluster, &FUEL.replace("id: fuel", "id: diesel"))?;
        for command in ["diff", "apply"] {
            let refused = shown(cluster, &format!("admin program {command} {file}"));
            let said = refused.err().context("a second ration")?.to_string();
            said.says(":4: program fuel sells the same goods")?;
        }
        let third = cluster.ok(&format!(
            "admin program apply {file} --accept second-ration"
        ))?;
        third.has(json!({"default_program": "fuel"}))?;

        cluster.ok("admin program approval require")?;
        let proposed = cluster.ok("admin program default diesel")?;
        ensure!(proposed["awaits_approval"] != 0, "{proposed}");
        let changes = shown(cluster, "admin program changes")?;
        let expected = "~ default program: \"fuel\" → \"diesel\"";
        changes.says(expected)?;
        ensure!(default_program(cluster)? == "fuel");
        Ok(())
    });
}

#[test]
fn people_whom_checks_turn_away_are_counted_once() {
    with_cluster(on_a_monday(), async |cluster| {
        let generous = "  - {id: two, from: 2020-03-02T00:00, limit: 2, largest_sale: 2, window: calendar-week, state: shadow}\n";
        let file = saved(cluster, &format!("{FUEL}{generous}"))?;
        cluster.ok(&format!("admin program apply {file}"))?;
        for person in (0..5).map(citizens::number) {
            cluster.ok(&format!("sell {person} --program fuel --qty 1"))?;
            for _ in 0..2 {
                cluster.exits(3, &format!("check {person} --program fuel --qty 1"))?;
            }
        }
        let daily = "admin report daily --program fuel";
        let checks = || cluster.ok(daily).ok()?[0]["denied_checks"].as_u64();
        until(&cluster.env, "five denied checks", || checks() >= Some(5)).await?;

        let day = cluster.ok(daily)?[0].take();
        let denials = json!([{ "reason": "DENIAL_REASON_OVER_LIMIT", "count": 5 }]);
        day.has(json!({"online_sales": 5, "denials": denials}))?;
        day.has(json!({"program": "fuel"}))?;
        let csv = shown(cluster, &format!("{daily} --format csv"))?;
        ensure!(
            csv.contains(",denied_checks,program,sold_out_sites,exceptions,irregular_sales\n")
                && csv.ends_with(",5,fuel,0,0,0\n"),
            "{csv}"
        );
        let shadow = cluster.ok("admin program shadow-counts fuel")?["rules"][0].take();
        shadow.has(json!({"evaluated": 10, "would_grant": 5}))
    });
}

#[test]
fn rules_that_have_begun_do_not_change_by_a_new_reading() {
    with_cluster(on_a_monday(), async |cluster| {
        // Earlier releases stored the first file for the second.
        let file = saved(cluster, FUEL)?;
        let apply = format!("admin program apply {file}");
        cluster.ok(&apply)?;
        saved(cluster, &FUEL.replace("T00:00", "T00:00+00:00"))?;
        let again = cluster.ok(&apply)?;
        again.has(json!({"unchanged": true, "warnings/0/line": 6}))?;

        // They shipped Taiwan's program with any number of purchases.
        let taiwan = include_str!("../../deploy/programs/tw-mask-2020.yaml");
        let released = include_str!("programs/tw-mask-2020-as-released.yaml");
        saved(cluster, released)?;
        cluster.ok(&apply)?;
        saved(cluster, taiwan)?;
        cluster.refuses(&format!("admin program apply {file}"), "--now")?;
        cluster.ok(&format!("{apply} --now"))?;
        // On Monday morning in Taipei, after a purchase on Friday.
        let explain = "admin program explain --program tw-mask-2020 --site-type 01 \
                       --at 2020-03-08T22:00-04:00 --bought 2020-03-06T10:00=1";
        let explain = |digit| cluster.exits(3, &format!("{explain} --id-digit {digit}"));
        ensure!(explain("1")?["reason"] == "DENIAL_REASON_ALREADY_VISITED");
        ensure!(explain("1")?["program_warnings"] == json!([]));
        ensure!(explain("2")?["reason"] == "DENIAL_REASON_NOT_YOUR_DAY");
        Ok(())
    });
}

#[test]
fn a_change_shows_its_effect_and_can_be_taken_back() {
    with_cluster(on_a_monday(), async |cluster| {
        let person = citizens::number(1);
        let limit = || {
            let verdict = cluster.ok(&format!("check {person} --program fuel --qty 1"))?;
            anyhow::Ok(verdict["limit"].clone())
        };
        let file = saved(cluster, FUEL)?;
        let apply = format!("admin program apply {file}");
        let revert = "admin program revert fuel";
        cluster.ok(&apply)?;
        cluster.refuses(revert, "no earlier version")?;

        let with_oil = FUEL.replace("Petrol}", "Petrol}, {id: oil, name: Oil}");
        saved(cluster, &with_oil)?;
        cluster.refuses(&apply, "add --now")?;
        let said = shown(cluster, &format!("admin program diff {file}"))?;
        said.says("change at once: oil (everybody)")?;

        saved(cluster, &FUEL.replace("limit: 1,", "limit: 10,"))?;
        let typo = cluster.ok(&format!("{apply} --now"))?;
        let line = &typo["effect"]["lines"][0];
        typo.has(json!({"version": 2}))?;
        line.has(json!({"at_once": true, "direction": "gains"}))?;
        ensure!(line["after"] == "10 a calendar week", "{typo}");

        let tried = cluster.ok(&format!("{revert} --dry-run --now"))?;
        tried.has(json!({"effect/lines/0/direction": "loses"}))?;
        cluster.refuses(revert, "--now")?;
        cluster.refuses(&format!("{revert} --to 2"), "are 1 to 1")?;
        ensure!(limit()? == 10);
        ensure!(cluster.ok(&format!("{revert} --now"))?["version"] == 3);
        cluster.refuses(&format!("{revert} --now"), "add --to 2")?;
        ensure!(limit()? == 1);

        cluster.ok("admin program approval require")?;
        let proposed = cluster.ok(&format!("{revert} --to 2 --now"))?;
        ensure!(
            proposed["awaits_approval"] != 0 && limit()? == 1,
            "{proposed}"
        );
        let pending = cluster.ok("admin program changes")?["changes"][0].take();
        pending.has(json!({"effect/lines/0/after": line["after"]}))?;
        // The proposer cannot approve it, but sees the effect first, as anybody would.
        let approve = format!("admin program approve {}", proposed["awaits_approval"]);
        let said = shown(cluster, &approve).err().context("it is approved")?;
        said.says("10 a calendar week")?;
        Ok(())
    });
}

#[test]
fn every_shipped_program_comes_back_as_a_file_that_changes_nothing() {
    with_cluster(on_a_monday(), async |cluster| {
        for entry in fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/programs"))? {
            let file = saved(cluster, &fs::read_to_string(entry?.path())?)?;
            let apply = format!("admin program apply {file}");
            let id = cluster.ok(&apply)?["program"].take();
            let show = format!("admin program show {}", id.as_str().context("an id")?);
            saved(cluster, &shown(cluster, &format!("{show} --yaml"))?)?;
            cluster.ok(&apply)?.has(json!({"unchanged": true}))?;
        }
        let fuel = shown(cluster, "admin program show lk-fuel-2026")?;
        fuel.says("60 L a calendar week, for bus")?;
        Ok(())
    });
}

#[test]
fn an_ended_program_is_removed_with_its_records() {
    with_cluster(on_a_monday(), async |cluster| {
        let since_january = FUEL.replace("2020-03-01", "2020-01-01");
        let file = saved(cluster, &format!("erase_after_days: 90\n{since_january}"))?;
        cluster.ok(&format!("admin program apply {file} --now"))?;
        saved(cluster, &format!("erase_after_days: 80\n{since_january}"))?;
        let shorten = format!("admin program apply {file} --now");
        cluster.refuses(&shorten, "add --accept erased-sales")?;
        cluster.ok(&format!("{shorten} --accept erased-sales"))?;
        let person = citizens::number(1);
        cluster.ok(&format!("sell {person} --program fuel --qty 1"))?;
        cluster.ok(&format!("sell {person} --qty 1"))?;
        cluster.refuses("admin program remove fuel --yes", "has no end")?;

        let end = "  - {id: end, from: 2020-02-01T00:00, closed: true}\n";
        let file = saved(cluster, &format!("{since_january}{end}"))?;
        cluster.ok(&format!("admin program apply {file} --now"))?;
        let period = cluster.ok("admin program show fuel")?["erase_after_days"].take();
        ensure!(
            period == 80,
            "a file without the key keeps the period: {period}"
        );
        cluster.refuses("admin program default fuel", "add --while-closed")?;
        for _ in 0..2 {
            cluster.ok("admin program remove fuel --yes")?;
        }
        let refused = shown(cluster, &format!("admin program apply {file} --now"));
        let refused = refused.err().context("the id is used again")?;
        refused.says("was removed")?;
        let verified = || cluster.ok("admin verify");
        soon(|| verified()?.has(json!({"totals/citizens": 1}))).await?;
        shown(cluster, "admin audit list")?.says("remove-program")?;
        Ok(())
    });
}
