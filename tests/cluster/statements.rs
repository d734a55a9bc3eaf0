//! Statements, unsettled sales and the feed at a station that sells one product under two programs.

use std::path::Path;

use anyhow::{Result, ensure};
use quorate_harness::{
    cli::Cli,
    cluster::{Cluster, SITES},
    shelves::drained,
    with_cluster,
};
use quorate_link::IntegrationRole;
use quorate_proto::admin::GetStatusResponse;
use serde_json::{Value, json};

use crate::{
    PROGRAM,
    station::{Station, ensure_fields, request, rows},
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
    with_cluster(Station::options(), async |cluster| {
        let station = Station::open(cluster).await?;
        let apply = "admin program apply --accept second-ration";
        station.with_file(0, apply, "boats.yaml", BOATS)?;
        cluster.await_whole().await?;
        station.run(0, "admin feed on")?;
        station.run(0, "stock receive 1000 --product petrol")?;
        station.run(0, "sell SEA0001 --program boats --qty 100")?;
        let open = station.run(0, "sell CAR0001 --qty 20 --or-less")?;
        // The authorisation holds the whole ration, so this slip is beyond it.
        station.run(0, &station.list(&[(1, "CAR0001,petrol,5")])?)?;
        drained(cluster).await?;

        let ensure_line =
            |line: &str, expected: Value| ensure_one(&station.run(0, line)?, &expected);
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
        ensure!(
            station.run(0, &format!("admin report unsettled --site {}", SITES[1]))? == json!([])
        );
        station.error(2, "admin report unsettled --site 99")?;

        station.run(
            0,
            &format!("settle CAR0001 --sale {} --qty 12.5", request(&open)?),
        )?;
        drained(cluster).await?;
        ensure!(station.run(0, "admin report unsettled")? == json!([]));
        ensure_line(
            fuel,
            json!({"sold": "25", "returned": "7.5", "payable": "17.5", "unsettled": "0", "unsettled_closing": "0", "irregular_cleared": "5"}),
        )?;
        check_feed(cluster, request(&open)?)?;

        station.run(0, &format!("admin sites suspend {}", SITES[0]))?;
        let is_suspended = async |_: &GetStatusResponse| {
            let answer = station.error(2, "stock show");
            answer.is_ok_and(|it| it.contains("SITE_SUSPENDED"))
        };
        cluster
            .await_status("the site is suspended", is_suspended)
            .await?;
        ensure!(station.run(0, "stock statement --program fuel")? == station.run(0, fuel)?);
        Ok(())
    });
}

/// Only a reader who asks for updates learns that the slip is no longer beyond the ration.
fn check_feed(cluster: &Cluster, authorisation: &str) -> Result<()> {
    let reader = Cli::new(
        Path::new(PROGRAM),
        &cluster.integration(IntegrationRole::Feed)?,
    );
    let read = |arguments: &[&str]| -> Result<Vec<Value>> {
        let output = reader.output(arguments)?;
        ensure!(output.status.success(), "{output:?}");
        let events = serde_json::Deserializer::from_slice(&output.stdout);
        Ok(events.into_iter().collect::<Result<_, _>>()?)
    };
    let events = read(&["admin", "feed"])?;
    let of_pump = events.iter().filter(|it| it["request_id"] == authorisation);
    ensure!(
        of_pump
            .map(|it| &it["lines"][0]["is_unsettled"])
            .eq([true, false]),
        "{events:?}"
    );
    let mut updates = read(&["admin", "feed", "--updates"])?;
    ensure!(updates.len() == events.len() + 1, "{updates:?}");
    updates.retain(|it| !events.contains(it));
    ensure_one(&json!(updates), &json!({"kind": "FEED_EVENT_KIND_UPDATE"}))?;
    ensure_one(
        &updates[0]["lines"],
        &json!({"quantity": "5", "irregular": "0", "is_irregular": false}),
    )
}

fn ensure_one(list: &Value, expected: &Value) -> Result<()> {
    ensure!(rows(list).count() == 1, "not one row: {list}");
    ensure_fields(&list[0], expected)
}
