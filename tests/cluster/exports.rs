//! Every CSV that Quorate writes and can read is imported again without a change, also after a spreadsheet has saved it.

use std::{fs, time::Duration};

use anyhow::{Context as _, Result, ensure};
use quorate_harness::{cluster::Cluster, http};
use quorate_proto::admin::Site;
use serde_json::{Value, json};

use crate::{
    checks::{Fields as _, Text as _, soon},
    commands::{Commands as _, path_in, saved},
    station::{Station, with_station},
};

const ISLANDS: &str = "अंडमान और निकोबार द्वीपसमूह";

/// As the API accepts them. The reader would clean some of these up.
fn awkward_sites() -> Vec<Site> {
    let sites = [
        (
            "0145089902",
            "=SUM(A1)",
            "+51 Calle Ejemplo",
            "@Lima",
            Some((-12.074_512_345_678, -77.0)),
        ),
        ("-A1", "-Bodega", "'=x", "-5", Some((0.000_000_1, 0.5))),
        (
            "B2",
            "\"El Sol\", Muñoz; 약국",
            "Calle  Ejemplo 1,",
            ISLANDS,
            None,
        ),
        ("C3", "مخبز ", "서울특별시 중구", "", Some((0.0, 0.0))),
        ("D4", "=\"1\"", "중구 보기로 1", "부산", Some((35.1, 129.1))),
    ];
    let site =
        |(code, name, address, region, place): (&str, &str, &str, &str, Option<(f64, f64)>)| Site {
            code: code.to_owned(),
            name: name.to_owned(),
            address: address.to_owned(),
            site_type: "04".to_owned(),
            latitude: place.map(|it| it.0),
            longitude: place.map(|it| it.1),
            region: region.to_owned(),
        };
    sites.map(site).into()
}

/// Adds those sites, and returns the export of all.
async fn exported(cluster: &Cluster, station: &Station) -> Result<String> {
    let (sites, operator) = (awkward_sites(), cluster.operator()?);
    operator
        .import_sites(&sites, Duration::from_secs(60), |_| {})
        .await?;
    for site in &sites {
        listed(station, &format!("{},04,", site.code)).await?;
    }
    station.text("admin sites list --format csv")
}

/// A gateway's lists follow an import with a delay.
async fn listed(station: &Station, code: &str) -> Result<()> {
    let list = || station.text("admin sites list --format csv");
    soon(|| list()?.says(code).map(drop)).await
}

fn changes_nothing(report: &Value, rows: usize) -> Result<()> {
    report.has(json!({"unchanged": rows, "added": 0, "replaced": 0}))
}

fn rows(table: &str) -> usize {
    table.lines().count() - 1
}

#[test]
fn every_export_is_read_again_without_a_change() {
    with_station(async |cluster, station| {
        let list = exported(cluster, &station).await?;
        let path = "/v1/sites?format=csv&per_page=100";
        let public = soon(|| {
            let (_, public) = http::get(&cluster.public_address(1), path)?;
            ensure!(rows(&public) == rows(&list), "{public}");
            Ok(public)
        });
        let public = public.await?;
        // For a site without a region, the public list has the province of its Korean address.
        let public: String = public
            .split_inclusive('\n')
            .filter(|it| !it.starts_with("C3,"))
            .collect();
        for table in [&list, &public] {
            let report = station.import_sites(table)?;
            changes_nothing(&report, rows(table))?;
        }

        let [codes, again] = ["codes.csv", "again.csv"].map(|name| path_in(cluster, name));
        let tills = station.text("admin report tills --without-till --format csv")?;
        let line = format!("admin device codes --csv {codes} --from");
        let issued = station.with_file(0, &line, "tills.csv", &tills)?;
        ensure!(
            rows(&tills) >= 5 && issued["codes"] == rows(&tills),
            "{issued}"
        );
        station.ok(&format!("admin device codes --csv {again} --from {codes}"))?;
        ensure!(fs::read(again)? == fs::read(&codes)?);
        let line = format!("admin device withdraw --reason lost --from {codes}");
        ensure!(station.ok(&line)?["withdrawn"] == rows(&tills));
        Ok(())
    });
}

#[test]
fn an_export_that_has_lost_zeros_or_a_column_changes_no_site() {
    with_station(async |cluster, station| {
        let list = exported(cluster, &station).await?;
        let without_zeros = list.replace("0145089902,04", "145089902,4");
        let path = saved(cluster, "saved.csv", &without_zeros)?;
        let line = format!("admin sites import {path}");
        let error = station.refusal(&line)?;
        error.says("145089902 for 0145089902")?;
        error.says("--similar-codes")?;
        let report = station.ok(&format!("{line} --similar-codes same"))?;
        changes_nothing(&report, rows(&list))?;

        let line = format!("admin device withdraw --reason lost --from {path}");
        let left_out = station.exits(2, &line)?["left_out"].to_string();
        left_out.says("a spreadsheet has removed them")?;

        let head = "code,type,name,addr,latitude,longitude";
        let row = "E5,01,Bodega,Calle 5,,";
        station.import_sites(&format!("{head},region\n{row},{ISLANDS}\n"))?;
        listed(&station, "E5,").await?;
        let report = station.import_sites(&format!("{head}\n{row}\n"))?;
        changes_nothing(&report, 1).context("the region is kept")
    });
}
