//! Slips are judged by what held when they were sold, and the reports have every one that would have been denied online.

use anyhow::ensure;
use quorate_harness::{cluster::SITES, shelves::drained};
use serde_json::{Value, json};

use crate::{
    checks::{Fields as _, Text as _},
    commands::Commands as _,
    station::{Station, request, rows, with_station},
};

/// Some fields of each row of a report, as one sorted line for each.
fn report(station: &Station, name: &str, fields: &[&str]) -> anyhow::Result<Vec<String>> {
    let report = station.ok(&format!("admin report {name}"))?;
    let line = |row: &Value| {
        let texts = fields.iter().filter_map(|field| row[field].as_str());
        let texts = texts.filter(|text| !text.ends_with("_UNSPECIFIED"));
        texts.collect::<Vec<_>>().join(" ")
    };
    let mut lines: Vec<String> = rows(&report).map(line).collect();
    lines.sort();
    Ok(lines)
}

fn over_quota(station: &Station) -> anyhow::Result<Vec<String>> {
    let fields = ["product", "decimal_quantity", "decimal_over_by"];
    report(station, "over-quota", &fields)
}

/// The sales that the daily report has as over the ration, and as irregular.
fn daily(station: &Station) -> anyhow::Result<[u64; 2]> {
    let days = station.ok("admin report daily")?;
    let sum = |field| rows(&days).filter_map(|day| day[field].as_u64()).sum();
    Ok(["over_quota_sales", "irregular_sales"].map(sum))
}

#[test]
fn the_reports_have_each_line_that_would_have_been_denied() {
    with_station(async |_, station| {
        station.import(0, "id,class\nVAN0001,car\n", 0)?;
        let upload = station.list(&[
            (2, "VAN0001,petrol,35"),
            (1, "NEW0001,diesel,50"),
            (1, "CAR0001,petrol,20.5"),
        ])?;
        let summary = station.text(&upload)?;
        let expected = "1 accepted, 2 over quota (recorded), 0 duplicate, 0 rejected, 0 waiting; 1 recorded as irregular\n";
        ensure!(summary.starts_with(expected), "{summary}");
        let basket = "sell CAR0002 --line petrol=2 --line diesel=9 --exception ambulance";
        let basket = station.ok(basket)?;

        let over = over_quota(&station)?;
        let expected = ["diesel 50 50", "diesel 9 7", "petrol 20.5 0.5"];
        ensure!(over == expected, "{over:?}");
        let csv = station.text("admin report over-quota --format csv")?;
        csv.says(",petrol,20.5,0.5,")?;
        let listed = station.ok("admin report over-quota")?;
        ensure!(rows(&listed).any(|it| it["over_by"] == 0.5), "{listed}");
        ensure!(daily(&station)? == [3, 1]);
        let fields = ["site_code", "product", "quantity", "reason", "detail"];
        let irregular = report(&station, "irregular", &fields)?;
        let expected = [
            "diesel 50 DENIAL_REASON_OVER_LIMIT DENIAL_DETAIL_NOT_ENTITLED",
            "diesel 9 DENIAL_REASON_OVER_LIMIT",
            "petrol 20.5 DENIAL_REASON_OVER_LIMIT",
        ];
        let expected = expected.map(|line| format!("{} {line}", SITES[0]));
        ensure!(irregular == expected, "{irregular:?}");

        station.ok(&format!("void CAR0002 --sale {}", request(&basket)?))?;
        let of_today = station.ok("admin report irregular --from 2026-03-04")?;
        let is_undone = rows(&of_today).map(|it| it["voided_at"].is_string());
        ensure!(is_undone.eq([true]), "{of_today}");
        let csv = station.text("admin report irregular --format csv")?;
        csv.says(",fuel,diesel,50,50,OVER_LIMIT,NOT_ENTITLED,paper,,")?;
        let csv = station.text("admin report daily --format csv")?;
        csv.says(",exception_ambulance,irregular_sales\n")?;
        Ok(())
    });
}

#[test]
fn a_settled_sale_is_no_longer_flagged_and_authorises_nothing_more() {
    with_station(async |_, station| {
        for (holder, litres) in [("CAR0001", "5"), ("CAR0002", "0")] {
            let sell = format!("sell {holder} --qty 50 --or-less --exception ambulance");
            let sold = station.ok(&sell)?;
            ensure!(over_quota(&station)? == ["petrol 50 30"]);
            let sale = request(&sold)?;
            station.ok(&format!("settle {holder} --sale {sale} --qty {litres}"))?;
            ensure!(over_quota(&station)?.is_empty());
            ensure!(daily(&station)? == [0, 0]);

            let repeat = format!("{sell} --request-id {sale}");
            let again = station.exits(3, &repeat)?;
            let petrol = |litres| json!([{"product": "petrol", "quantity": litres}]);
            ensure!(again["settled_at"].is_string(), "{again}");
            again.has(json!({"settled_lines": petrol(litres), "granted_lines": petrol("50")}))?;
            // All that a program for 0.3.0 sees.
            ensure!(
                again["verdict"]["lines"][0]["quantity"] == "0"
                    && again["undone_at"].is_string() == (litres == "0"),
                "{again}"
            );
            let text = station.text(&format!("terminal {repeat}"))?;
            ensure!(
                text.starts_with("SETTLED BEFORE") && text.contains(&format!("with {litres} L")),
                "{text}"
            );
        }
        Ok(())
    });
}

#[test]
fn a_slip_is_irregular_if_its_site_was_suspended_when_it_was_sold() {
    with_station(async |cluster, station| {
        let on_paper = |litres| {
            let line =
                format!("terminal sell CAR0001 --qty {litres} --on-paper --override-stored-rule");
            station.ok(&line)
        };
        let change = |verb| station.ok(&format!("admin sites {verb} {}", SITES[0]));
        // The terminal learns its program and the ledger's time.
        station.ok("terminal sell CAR0002 --qty 1")?;
        on_paper(1)?;
        change("suspend")?;
        station.ok("terminal hand-in")?;
        station.exits(3, "terminal sell CAR0001 --qty 2 --on-paper")?;
        on_paper(2)?;
        change("resume")?;
        on_paper(3)?;
        station.ok("terminal hand-in")?;

        drained(cluster).await?;
        let irregular = report(&station, "irregular", &["quantity", "over_by", "reason"])?;
        ensure!(
            irregular == ["2 0 DENIAL_REASON_SITE_SUSPENDED"],
            "{irregular:?}"
        );
        ensure!(over_quota(&station)?.is_empty());
        ensure!(daily(&station)? == [0, 1]);
        Ok(())
    });
}
