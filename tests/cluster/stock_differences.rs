//! An operator accepts a difference between a site's stock and the holders' records, such as a lossy repair leaves.

use anyhow::{Context as _, ensure};
use quorate_core::keys::StateKind;
use quorate_harness::{cluster::SITES, shelves::drained};
use quorate_proto::stock::StockRecord;
use serde_json::Value;

use crate::{
    checks::Text as _,
    commands::Commands as _,
    disks,
    station::{rows, with_station},
};

fn code(shown: &Value) -> anyhow::Result<&str> {
    shown["code"].as_str().context("no code")
}

#[test]
fn only_what_was_shown_is_accepted_and_the_stock_stays() {
    with_station(async |cluster, station| {
        for product in ["petrol", "diesel"] {
            station.ok(&format!("stock receive 1000 --product {product}"))?;
        }
        station.ok("sell VAN0001 --line petrol=5 --line diesel=1")?;
        // The site has counted 30 litres of each that no record has.
        disks::rewrite(cluster, StateKind::Stock, |stock: &mut StockRecord| {
            stock.sold += 30_000;
            true
        })
        .await?;
        station.ok("stock count 960 --product petrol")?;
        let different = station.text("admin verify")?;
        let line = different.lines().find(|line| line.contains(" petrol "));
        let cells: Vec<_> = line.context("no difference")?.split_whitespace().collect();
        ensure!(
            cells == [SITES[0], "petrol", "960", "-", "+30", "0"],
            "{different}"
        );

        let elsewhere = station.ok(&format!("admin stock accept --site {}", SITES[1]))?;
        ensure!(elsewhere["code"].is_null(), "{elsewhere}");
        let mistyped = "admin stock accept --site 99 --confirm 00000000 --reason repair";
        station.refuses(mistyped, "have no differences")?;
        let accept = format!("admin stock accept --site {}", SITES[0]);
        let shown = station.ok(&accept)?;
        ensure!(
            shown["accepted"] == false && rows(&shown["differences"]).count() == 2,
            "{shown}"
        );
        station.refusal(&format!("{accept} --confirm {}", code(&shown)?))?;
        let refusal = station.refusal(&format!("{accept} --confirm 00000000 --reason repair"))?;
        refusal.says("not those that were shown")?;
        station.exits(6, "admin verify")?;

        // A sale in between is no difference, and changes no code.
        station.ok("sell CAR0001 --qty 10")?;
        let confirm = format!(
            "admin stock accept --all --confirm {} --reason repair",
            code(&shown)?
        );
        ensure!(station.ok(&confirm)?["accepted"] == true);
        ensure!(station.ok(&confirm)?["code"].is_null());
        drained(cluster).await?;
        station.ok("admin verify")?;
        let stock = station.ok("stock show")?;
        let mut on_hand: Vec<_> = rows(&stock["products"])
            .filter_map(|it| it["decimal"]["on_hand"].as_str())
            .collect();
        on_hand.sort_unstable();
        ensure!(on_hand == ["950", "969"], "{stock}");
        let log = station.ok("admin audit list")?;
        let subject = format!(
            "petrol at site {}, sold +30000 and undone +0: repair",
            SITES[0]
        );
        ensure!(rows(&log).any(|it| it["subject"] == subject), "{log}");
        Ok(())
    });
}
