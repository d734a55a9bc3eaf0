//! What operators can do while the previous pepper is kept.

use anyhow::{Context as _, ensure};
use quorate_harness::{cluster::SITES, pepper};
use serde_json::json;

use crate::{
    checks::{Fields as _, Text as _},
    commands::Commands as _,
    station::{request, rows, with_station},
};

#[test]
fn a_slip_is_confirmed_by_id_and_the_pepper_is_kept_as_long_as_its_sales() {
    with_station(async |cluster, station| {
        let uploaded = station.ok(&station.list(&[(1, "VAN0001,petrol,60")])?)?;
        let sale = request(&uploaded["slips"][0])?;
        pepper::replace(cluster).await?;
        let awaited = station.ok("admin report over-quota")?;
        awaited.has(json!({"0/awaits_confirmation": true}))?;

        let confirm = format!("admin large-sale confirm --sale {sale} --reason seen --case 1");
        let refusal = station.refusal(&format!("{confirm} --site {}", SITES[0]))?;
        refusal.says("it needs the person's ID")?;
        station.ok(&format!("{confirm} VAN0001"))?;
        station.ensure_left("VAN0001", "0")?;
        let over = station.ok("admin report over-quota")?;
        let listed = rows(&over).map(|it| (&it["decimal_over_by"], &it["awaits_confirmation"]));
        ensure!(listed.eq([(&"20".into(), &false.into())]), "{over}");
        let name = &awaited[0]["site_name"];
        ensure!(name != "" && *name == over[0]["site_name"], "{awaited}");

        // The program keeps its sales for 730 days.
        let peppers = station.ok("admin pepper status")?;
        let until = peppers["previous_needed_until"].as_str();
        ensure!(
            until.context("no time")?.starts_with("2028-03-05"),
            "{peppers}"
        );
        for (option, days) in [("", "732 days"), (" --abandon-sales", "37 days")] {
            let refusal =
                station.refusal(&format!("admin pepper retire --abandon-rows 9{option}"))?;
            refusal.says(days)?;
        }
        Ok(())
    });
}
