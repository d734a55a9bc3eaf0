//! Every CSV that Quorate writes and can read is imported again without a change, also after a spreadsheet has saved it.

use std::{fs, time::Duration};

use anyhow::{Context as _, Result, ensure};
use quorate_harness::{cluster::Cluster, http, with_cluster};
use quorate_proto::admin::Site;
use serde_json::Value;

use crate::station::Station;

const ISLANDS: &str = "अंडमान और निकोबार द्वीपसमूह";

/// How often a gateway's list is read, a tenth of a second apart, until it has the sites.
const LIST_ATTEMPTS: usize = 300;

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
    listed(cluster, station, |list| {
        sites
            .iter()
            .all(|it| list.contains(&format!("{},04,", it.code)))
    })
    .await
}

async fn listed(
    cluster: &Cluster,
    station: &Station,
    has_all: impl Fn(&str) -> bool,
) -> Result<String> {
    until(
        cluster,
        || station.text("admin sites list --format csv"),
        has_all,
    )
    .await
}

/// A gateway's lists follow an import with a delay.
async fn until(
    cluster: &Cluster,
    read: impl Fn() -> Result<String>,
    has_all: impl Fn(&str) -> bool,
) -> Result<String> {
    for _ in 0..LIST_ATTEMPTS {
        let list = read()?;
        if has_all(&list) {
            return Ok(list);
        }
        cluster.env.sleep(Duration::from_millis(100)).await;
    }
    anyhow::bail!("the gateway does not list the sites")
}

fn changes_nothing(report: &Value, rows: usize) -> Result<()> {
    ensure!(
        report["unchanged"] == rows && report["added"] == 0 && report["replaced"] == 0,
        "{report}"
    );
    Ok(())
}

fn rows(table: &str) -> usize {
    table.lines().count() - 1
}

#[test]
fn every_export_is_read_again_without_a_change() {
    with_cluster(Station::options(), async |cluster| {
        let station = Station::open(cluster).await?;
        let list = exported(cluster, &station).await?;
        let (address, path) = (
            cluster.public_address(1),
            "/v1/sites?format=csv&per_page=100",
        );
        let has_all = |public: &str| public.lines().count() == list.lines().count();
        let public = until(cluster, || Ok(http::get(&address, path)?.1), has_all).await?;
        // For a site without a region, the public list has the province of its Korean address.
        let public: String = public
            .split_inclusive('\n')
            .filter(|it| !it.starts_with("C3,"))
            .collect();
        for table in [&list, &public] {
            let report = station.with_file(0, "admin sites import", "sites.csv", table)?;
            changes_nothing(&report, rows(table))?;
        }

        let path = |name: &str| cluster.path(name).display().to_string();
        let tills = station.text("admin report tills --without-till --format csv")?;
        let line = format!("admin device codes --csv {} --from", path("codes.csv"));
        let issued = station.with_file(0, &line, "tills.csv", &tills)?;
        ensure!(
            rows(&tills) >= 5 && issued["codes"] == rows(&tills),
            "{issued}"
        );
        let line = format!(
            "admin device codes --csv {} --from {}",
            path("again.csv"),
            path("codes.csv")
        );
        station.run(0, &line)?;
        ensure!(fs::read(path("again.csv"))? == fs::read(path("codes.csv"))?);
        let line = format!(
            "admin device withdraw --reason lost --from {}",
            path("codes.csv")
        );
        ensure!(station.run(0, &line)?["withdrawn"] == rows(&tills));
        Ok(())
    });
}

#[test]
fn an_export_that_has_lost_zeros_or_a_column_changes_no_site() {
    with_cluster(Station::options(), async |cluster| {
        let station = Station::open(cluster).await?;
        let list = exported(cluster, &station).await?;
        let saved = list.replace("0145089902,04", "145089902,4");
        let path = cluster.path("saved.csv");
        fs::write(&path, &saved)?;
        let line = format!("admin sites import {}", path.display());
        let error = station.error(2, &line)?;
        ensure!(
            error.contains("145089902 for 0145089902") && error.contains("--similar-codes"),
            "{error}"
        );
        changes_nothing(
            &station.run(0, &format!("{line} --similar-codes same"))?,
            rows(&list),
        )?;

        let line = format!(
            "admin device withdraw --reason lost --from {}",
            path.display()
        );
        let left_out = station.run(2, &line)?["left_out"].to_string();
        ensure!(
            left_out.contains("a spreadsheet has removed them"),
            "{left_out}"
        );

        let (head, row) = (
            "code,type,name,addr,latitude,longitude",
            "E5,01,Bodega,Calle 5,,",
        );
        station.with_file(
            0,
            "admin sites import",
            "one.csv",
            &format!("{head},region\n{row},{ISLANDS}\n"),
        )?;
        listed(cluster, &station, |list| list.contains("E5,")).await?;
        let report = station.with_file(
            0,
            "admin sites import",
            "one.csv",
            &format!("{head}\n{row}\n"),
        )?;
        changes_nothing(&report, 1).context("the region is kept")
    });
}
