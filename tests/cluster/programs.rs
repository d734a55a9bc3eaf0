//! Programs side by side on real clusters: the default, the warnings of `apply`, and what reports count.

use std::{fs, process::Command};

use anyhow::{Context as _, ensure};
use quorate_harness::{
    citizens,
    cluster::{Cluster, ClusterOptions, PROGRAM as RATION},
    with_cluster,
};
use quorate_proto::admin::GetStatusResponse;
use serde_json::{Value, json};

use crate::PROGRAM;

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

/// Runs a command line that must succeed.
fn run(cluster: &Cluster, line: &str) -> anyhow::Result<Value> {
    cluster.cli().run(0, &Vec::from_iter(line.split(' ')))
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
    let path = cluster.path("program.yaml");
    fs::write(&path, text)?;
    Ok(path.display().to_string())
}

fn default_program(cluster: &Cluster) -> anyhow::Result<Value> {
    Ok(run(cluster, "admin program default")?["default_program"].take())
}

#[test]
fn the_default_changes_only_when_an_operator_changes_it() {
    with_cluster(on_a_monday(), async |cluster| {
        let file = saved(cluster, FUEL)?;
        let said = shown(cluster, &format!("admin program apply {file}"))?;
        ensure!(said.contains("ration stays the default"), "{said}");
        ensure!(default_program(cluster)? == RATION);

        let changed = run(cluster, "admin program default fuel")?;
        ensure!(changed["previous"] == RATION, "{changed}");
        let list = shown(cluster, "admin program list")?;
        let marked: Vec<_> = list.lines().filter(|line| line.ends_with("yes")).collect();
        ensure!(marked.len() == 1 && marked[0].starts_with("fuel"), "{list}");

        // A load replaces what it sold of its own program, which is no longer the default.
        run(
            cluster,
            "load --count 3 --citizens 3 --connections 1 --invent-sales",
        )?;
        let stock = run(cluster, "stock show")?;
        let products = stock["products"].as_array().context("no products")?;
        let received = products.iter().filter(|it| it["received"] != 0);
        let received: Vec<_> = received.map(|it| &it["product"]).collect();
        ensure!(received == [RATION], "{stock}");

        saved(cluster, &FUEL.replace("id: fuel", "id: diesel"))?;
        for command in ["diff", "apply"] {
            let refused = shown(cluster, &format!("admin program {command} {file}"));
            let said = refused.err().context("a second ration")?.to_string();
            ensure!(
                said.contains(":4: program fuel sells the same goods"),
                "{said}"
            );
        }
        let third = run(
            cluster,
            &format!("admin program apply {file} --accept second-ration"),
        )?;
        ensure!(third["default_program"] == "fuel", "{third}");

        run(cluster, "admin program approval require")?;
        let proposed = run(cluster, "admin program default diesel")?;
        ensure!(proposed["awaits_approval"] != 0, "{proposed}");
        let changes = shown(cluster, "admin program changes")?;
        let expected = "~ default program: \"fuel\" → \"diesel\"";
        ensure!(changes.contains(expected), "{changes}");
        ensure!(default_program(cluster)? == "fuel");
        Ok(())
    });
}

#[test]
fn people_whom_checks_turn_away_are_counted_once() {
    with_cluster(on_a_monday(), async |cluster| {
        let generous = "  - {id: two, from: 2020-03-02T00:00, limit: 2, largest_sale: 2, window: calendar-week, state: shadow}\n";
        let file = saved(cluster, &format!("{FUEL}{generous}"))?;
        run(cluster, &format!("admin program apply {file}"))?;
        let cli = cluster.cli();
        for person in (0..5).map(citizens::number) {
            cli.run(0, &["sell", &person, "--program", "fuel", "--qty", "1"])?;
            for _ in 0..2 {
                cli.run(3, &["check", &person, "--program", "fuel", "--qty", "1"])?;
            }
        }
        let daily = "admin report daily --program fuel";
        let counted = async |_: &GetStatusResponse| {
            run(cluster, daily).is_ok_and(|days| days[0]["denied_checks"].as_u64() >= Some(5))
        };
        cluster
            .await_status("the checks are counted", counted)
            .await?;

        let day = run(cluster, daily)?[0].take();
        let denials = json!([{ "reason": "DENIAL_REASON_OVER_LIMIT", "count": 5 }]);
        ensure!(
            day["online_sales"] == 5 && day["denials"] == denials,
            "{day}"
        );
        ensure!(day["program"] == "fuel", "{day}");
        let csv = shown(cluster, &format!("{daily} --format csv"))?;
        ensure!(
            csv.contains(",denied_checks,program,sold_out_sites,exceptions,irregular_sales\n")
                && csv.ends_with(",5,fuel,0,0,0\n"),
            "{csv}"
        );
        let shadow = run(cluster, "admin program shadow-counts fuel")?["rules"][0].take();
        ensure!(
            shadow["evaluated"] == 10 && shadow["would_grant"] == 5,
            "{shadow}"
        );
        Ok(())
    });
}

#[test]
fn rules_that_have_begun_do_not_change_by_a_new_reading() {
    with_cluster(on_a_monday(), async |cluster| {
        // Earlier releases stored the first file for the second.
        let file = saved(cluster, FUEL)?;
        let apply = format!("admin program apply {file}");
        run(cluster, &apply)?;
        saved(cluster, &FUEL.replace("T00:00", "T00:00+00:00"))?;
        let again = run(cluster, &apply)?;
        ensure!(
            again["unchanged"] == true && again["warnings"][0]["line"] == 6,
            "{again}"
        );

        // They shipped Taiwan's program with any number of purchases.
        let taiwan = include_str!("../../deploy/programs/tw-mask-2020.yaml");
        let released = include_str!("programs/tw-mask-2020-as-released.yaml");
        saved(cluster, released)?;
        run(cluster, &apply)?;
        saved(cluster, taiwan)?;
        let said = cluster
            .cli()
            .error(2, &["admin", "program", "apply", &file])?;
        ensure!(said.contains("--now"), "{said}");
        run(cluster, &format!("{apply} --now"))?;
        // On Monday morning in Taipei, after a purchase on Friday.
        let explain = "admin program explain --program tw-mask-2020 --site-type 01 \
                       --at 2020-03-08T22:00-04:00 --bought 2020-03-06T10:00=1";
        let explain = |digit| {
            let words = explain.split(' ').chain(["--id-digit", digit]);
            cluster.cli().run(3, &Vec::from_iter(words))
        };
        ensure!(explain("1")?["reason"] == "DENIAL_REASON_ALREADY_VISITED");
        ensure!(explain("1")?["program_warnings"] == json!([]));
        ensure!(explain("2")?["reason"] == "DENIAL_REASON_NOT_YOUR_DAY");
        Ok(())
    });
}

#[test]
fn a_change_shows_its_effect_and_can_be_taken_back() {
    with_cluster(on_a_monday(), async |cluster| {
        let (cli, person) = (cluster.cli(), citizens::number(1));
        let error = |line: &str| cli.error(2, &Vec::from_iter(line.split(' ')));
        let limit = || {
            let verdict = run(cluster, &format!("check {person} --program fuel --qty 1"))?;
            anyhow::Ok(verdict["limit"].clone())
        };
        let file = saved(cluster, FUEL)?;
        let (apply, revert) = (
            format!("admin program apply {file}"),
            "admin program revert fuel",
        );
        run(cluster, &apply)?;
        ensure!(error(revert)?.contains("no earlier version"));

        saved(
            cluster,
            &FUEL.replace("Petrol}", "Petrol}, {id: oil, name: Oil}"),
        )?;
        ensure!(error(&apply)?.contains("add --now"));
        let said = shown(cluster, &format!("admin program diff {file}"))?;
        ensure!(said.contains("change at once: oil (everybody)"), "{said}");

        saved(cluster, &FUEL.replace("limit: 1,", "limit: 10,"))?;
        let typo = run(cluster, &format!("{apply} --now"))?;
        let line = &typo["effect"]["lines"][0];
        ensure!(
            typo["version"] == 2 && line["at_once"] == true && line["direction"] == "gains",
            "{typo}"
        );
        ensure!(line["after"] == "10 a calendar week", "{typo}");

        let tried = run(cluster, &format!("{revert} --dry-run --now"))?;
        ensure!(
            tried["effect"]["lines"][0]["direction"] == "loses",
            "{tried}"
        );
        ensure!(error(revert)?.contains("--now"));
        ensure!(error(&format!("{revert} --to 2"))?.contains("are 1 to 1"));
        ensure!(limit()? == 10);
        ensure!(run(cluster, &format!("{revert} --now"))?["version"] == 3);
        ensure!(error(&format!("{revert} --now"))?.contains("add --to 2"));
        ensure!(limit()? == 1);

        run(cluster, "admin program approval require")?;
        let proposed = run(cluster, &format!("{revert} --to 2 --now"))?;
        ensure!(
            proposed["awaits_approval"] != 0 && limit()? == 1,
            "{proposed}"
        );
        let pending = run(cluster, "admin program changes")?["changes"][0].take();
        ensure!(
            pending["effect"]["lines"][0]["after"] == line["after"],
            "{pending}"
        );
        // The proposer cannot approve it, but sees the effect first, as anybody would.
        let approve = format!("admin program approve {}", proposed["awaits_approval"]);
        let said = shown(cluster, &approve).err().context("it is approved")?;
        ensure!(said.to_string().contains("10 a calendar week"), "{said}");
        Ok(())
    });
}

#[test]
fn every_shipped_program_comes_back_as_a_file_that_changes_nothing() {
    with_cluster(on_a_monday(), async |cluster| {
        for entry in fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/programs"))? {
            let file = saved(cluster, &fs::read_to_string(entry?.path())?)?;
            let apply = format!("admin program apply {file}");
            let id = run(cluster, &apply)?["program"].take();
            let show = format!("admin program show {}", id.as_str().context("an id")?);
            saved(cluster, &shown(cluster, &format!("{show} --yaml"))?)?;
            let again = run(cluster, &apply)?;
            ensure!(again["unchanged"] == true, "{again}");
        }
        let fuel = shown(cluster, "admin program show lk-fuel-2026")?;
        ensure!(fuel.contains("60 L a calendar week, for bus"), "{fuel}");
        Ok(())
    });
}

#[test]
fn an_ended_program_is_removed_with_its_records() {
    with_cluster(on_a_monday(), async |cluster| {
        let since_january = FUEL.replace("2020-03-01", "2020-01-01");
        let file = saved(cluster, &format!("erase_after_days: 90\n{since_january}"))?;
        run(cluster, &format!("admin program apply {file} --now"))?;
        saved(cluster, &format!("erase_after_days: 80\n{since_january}"))?;
        let shorten = format!("admin program apply {file} --now");
        let refused = shown(cluster, &shorten).err().context("sales are erased")?;
        ensure!(
            refused.to_string().contains("add --accept erased-sales"),
            "{refused}"
        );
        run(cluster, &format!("{shorten} --accept erased-sales"))?;
        let person = citizens::number(1);
        run(cluster, &format!("sell {person} --program fuel --qty 1"))?;
        run(cluster, &format!("sell {person} --qty 1"))?;
        let refused = shown(cluster, "admin program remove fuel --yes")
            .err()
            .context("it has not ended")?;
        ensure!(refused.to_string().contains("has no end"), "{refused}");

        let end = "  - {id: end, from: 2020-02-01T00:00, closed: true}\n";
        let file = saved(cluster, &format!("{since_january}{end}"))?;
        run(cluster, &format!("admin program apply {file} --now"))?;
        let period = run(cluster, "admin program show fuel")?["erase_after_days"].take();
        ensure!(
            period == 80,
            "a file without the key keeps the period: {period}"
        );
        let refused = shown(cluster, "admin program default fuel")
            .err()
            .context("the tills stop")?;
        ensure!(
            refused.to_string().contains("add --while-closed"),
            "{refused}"
        );
        for _ in 0..2 {
            run(cluster, "admin program remove fuel --yes")?;
        }
        let refused = shown(cluster, &format!("admin program apply {file} --now"));
        let refused = refused.err().context("the id is used again")?;
        ensure!(refused.to_string().contains("was removed"), "{refused}");
        let one_record_is_left = async |_: &GetStatusResponse| {
            run(cluster, "admin verify").is_ok_and(|found| found["totals"]["citizens"] == 1)
        };
        cluster
            .await_status("the record is erased", one_record_is_left)
            .await?;
        let log = shown(cluster, "admin audit list")?;
        ensure!(log.contains("remove-program"), "{log}");
        Ok(())
    });
}
