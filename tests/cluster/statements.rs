//! Statements, unsettled sales and the feed at a station that sells one product under two programs.

use anyhow::{Result, ensure};
use quorate_harness::{
    cluster::{Cluster, SITES},
    shelves::drained,
};
use serde_json::{Value, json};

use crate::{
    checks::{Fields as _, soon},
    commands::{Commands as _, feed_events, feed_reader},
    station::{request, rows, with_station},
};

const BOATS: &str = "\
id: boats
time_zone: Asia/Seoul
id_schemes: [{name: PLATE, shapes: ['A{3}9{4}']}]
unit: L
decimals: 3
products: [{id: petrol, name: Petrol}]
rules:
  - {id: a, from: 2020-01-01T00:00, largest_sale: 100, allow: [{amount: 100, per: {days: 7}}]}
";

#[test]
fn each_program_pays_for_its_own_settled_sales() {
    with_station(async |cluster, station| {
        let apply = "admin program apply --accept second-ration";
        station.with_file(0, apply, "boats.yaml", BOATS)?;
        cluster.await_whole().await?;
        station.ok("admin feed on")?;
        station.ok("stock receive 1000 --product petrol")?;
        station.ok("sell SEA0001 --program boats --qty 100")?;
        let open = station.ok("sell CAR0001 --qty 20 --or-less")?;
        // The authorisation holds the whole ration, so this slip is beyond it.
        station.ok(&station.list(&[(1, "CAR0001,petrol,5")])?)?;
        drained(cluster).await?;

        let ensure_line = |line: &str, expected: Value| ensure_one(&station.ok(line)?, expected);
        let fuel = "admin report sites --program fuel";
        ensure_line(
            fuel,
            json!({"program": "fuel", "unit": "L", "sold": "25", "sold_irregular": "5", "unsettled": "20",
            "payable": "5", "unsettled_closing": "20", "other_programs": "100", "unattributed": "0", "closing": "875"}),
        )?;
        ensure_line(
            "admin report sites --program boats",
            json!({"program": "boats", "unit": "L", "sold": "100",
            "unsettled": "0", "unsettled_closing": "0", "other_programs": "25", "closing": "875"}),
        )?;
        ensure_line(
            "admin report sites",
            json!({"program": "", "unit": "L", "sold": "125", "other_programs": "0"}),
        )?;
        ensure_line(
            "admin report unsettled",
            json!({"site_code": SITES[0], "program": "fuel", "product": "petrol",
            "quantity": "20", "request_id": request(&open)?}),
        )?;
        ensure!(station.ok(&format!("admin report unsettled --site {}", SITES[1]))? == json!([]));
        station.refusal("admin report unsettled --site 99")?;

        station.ok(&format!(
            "settle CAR0001 --sale {} --qty 12.5",
            request(&open)?
        ))?;
        drained(cluster).await?;
        ensure!(station.ok("admin report unsettled")? == json!([]));
        ensure_line(
            fuel,
            json!({"sold": "25", "returned": "7.5", "payable": "17.5", "unsettled": "0", "unsettled_closing": "0", "irregular_cleared": "5"}),
        )?;
        check_feed(cluster, request(&open)?)?;

        station.ok(&format!("admin sites suspend {}", SITES[0]))?;
        soon(|| station.refuses("stock show", "SITE_SUSPENDED")).await?;
        ensure!(station.ok("stock statement --program fuel")? == station.ok(fuel)?);
        Ok(())
    });
}

/// Only a reader who asks for updates learns that the slip is no longer beyond the ration.
fn check_feed(cluster: &Cluster, authorisation: &str) -> Result<()> {
    let reader = feed_reader(cluster)?;
    let events = feed_events(&reader, "")?;
    let of_pump = events.iter().filter(|it| it["request_id"] == authorisation);
    let is_unsettled = of_pump.map(|event| &event["lines"][0]["is_unsettled"]);
    ensure!(is_unsettled.eq([true, false]), "{events:?}");
    let mut updates = feed_events(&reader, "--updates")?;
    ensure!(updates.len() == events.len() + 1, "{updates:?}");
    updates.retain(|it| !events.contains(it));
    ensure_one(&json!(updates), json!({"kind": "FEED_EVENT_KIND_UPDATE"}))?;
    ensure_one(
        &updates[0]["lines"],
        json!({"quantity": "5", "irregular": "0", "is_irregular": false}),
    )
}

fn ensure_one(list: &Value, expected: Value) -> Result<()> {
    ensure!(rows(list).count() == 1, "not one row: {list}");
    list[0].has(expected)
}
