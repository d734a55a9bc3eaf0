//! What operators can do while the previous pepper is kept.

use anyhow::{Context as _, ensure};
use quorate_harness::{cluster::SITES, pepper, with_cluster};

use crate::station::{Station, request, rows};

#[test]
fn a_slip_is_confirmed_by_id_and_the_pepper_is_kept_as_long_as_its_sales() {
    with_cluster(Station::options(), async |cluster| {
        let station = Station::open(cluster).await?;
        let uploaded = station.run(0, &station.list(&[(1, "VAN0001,petrol,60")])?)?;
        let sale = request(&uploaded["slips"][0])?;
        pepper::replace(cluster).await?;
        let awaited = station.run(0, "admin report over-quota")?;
        ensure!(awaited[0]["awaits_confirmation"] == true, "{awaited}");

        let confirm = format!("admin large-sale confirm --sale {sale} --reason seen --case 1");
        let refusal = station.error(2, &format!("{confirm} --site {}", SITES[0]))?;
        ensure!(refusal.contains("it needs the person's ID"), "{refusal}");
        station.run(0, &format!("{confirm} VAN0001"))?;
        station.ensure_left("VAN0001", "0")?;
        let over = station.run(0, "admin report over-quota")?;
        let listed = rows(&over).map(|it| (&it["decimal_over_by"], &it["awaits_confirmation"]));
        ensure!(listed.eq([(&"20".into(), &false.into())]), "{over}");
        let name = &awaited[0]["site_name"];
        ensure!(name != "" && *name == over[0]["site_name"], "{awaited}");

        // The program keeps its sales for 730 days.
        let peppers = station.run(0, "admin pepper status")?;
        let until = peppers["previous_needed_until"].as_str();
        ensure!(
            until.context("no time")?.starts_with("2028-03-05"),
            "{peppers}"
        );
        for (option, days) in [("", "732 days"), (" --abandon-sales", "37 days")] {
            let refusal =
                station.error(2, &format!("admin pepper retire --abandon-rows 9{option}"))?;
            ensure!(refusal.contains(days), "{refusal}");
        }
        Ok(())
    });
}
