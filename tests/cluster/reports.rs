//! Reports as workbooks, and what they say about days that are erased.

use std::{fs, io::Cursor, path::Path, process::Output};

use anyhow::{Context as _, Result, ensure};
use calamine::{Data, Reader as _, Xlsx};
use jiff::{SignedDuration, civil::DateTime};
use quorate_harness::{cli::Cli, cluster::Cluster, shelves::drained};
use serde_json::{Value, json};

use crate::{
    PROGRAM,
    checks::Fields as _,
    commands::{Commands as _, path_in, words},
    station::with_station,
};

/// A program that began in January, without its `erase_after_days` and its end.
const RICE: &str = "\
id: rice
time_zone: Asia/Seoul
id_schemes: [{name: HEAD, shapes: ['9{8}']}]
products: [{id: rice, name: Rice}]
rules:
  - {id: a, from: 2026-01-01T00:00, largest_sale: 50, allow: [{amount: 20, per: week}]}
";

/// Runs a command in the context of the [`Station`], without `-o json`.
fn attempt(cluster: &Cluster, line: &str) -> Result<Output> {
    let cli = Cli::new(Path::new(PROGRAM), &cluster.path("fuel.toml"));
    Ok(cli.plain_command(&words(line)).output()?)
}

/// The same for a command that must succeed.
fn run(cluster: &Cluster, line: &str) -> Result<Output> {
    let output = attempt(cluster, line)?;
    ensure!(output.status.success(), "{line}: {output:?}");
    Ok(output)
}

fn sheet(workbook: &[u8], name: &str) -> Result<Vec<Vec<Data>>> {
    let cells = Xlsx::new(Cursor::new(workbook))?.worksheet_range(name)?;
    Ok(cells.rows().map(<[Data]>::to_vec).collect())
}

/// Whether the cell has the value that the CSV has, and the type that this value has in every report.
fn is_same(column: &str, cell: &Data, field: &str) -> bool {
    let is_code = ["site_code", "site_type", "code", "type"].contains(&column);
    // A time is local, and followed by its offset.
    let at = field.get(..19).unwrap_or(field).parse::<DateTime>().ok();
    match cell {
        Data::Empty => field.is_empty(),
        Data::Bool(flag) => field == flag.to_string(),
        Data::Float(number) => !is_code && field.parse() == Ok(*number),
        Data::DateTime(days) => {
            let since_epoch = SignedDuration::from_secs((days.as_f64() * 86_400.0).round() as i64);
            at == Some(DateTime::constant(1899, 12, 30, 0, 0, 0, 0) + since_epoch)
        }
        Data::String(text) => {
            let has_type =
                at.is_some() || field.parse::<f64>().is_ok() || field.parse::<bool>().is_ok();
            text == quorate_proto::spreadsheet::text(field) && (is_code || !has_type)
        }
        _ => false,
    }
}

#[test]
fn every_workbook_has_the_values_of_its_csv_with_their_types() {
    with_station(async |cluster, station| {
        let sites = "code,name,addr,type,latitude,longitude\n0102,'=1+1,Calle 1,01,-12.074512345678,-77.5\n";
        station.import_sites(sites)?;
        let upload = station.list(&[(1, "CAR0001,petrol,47.285")])?;
        let workbook =
            |line: &str| anyhow::Ok(run(cluster, &format!("{line} --format xlsx"))?.stdout);
        let outcomes = sheet(&workbook(&upload)?, "table")?;
        ensure!(
            outcomes[1][0] == 2.0 && outcomes[1][2] == "OVER_QUOTA_RECORDED",
            "{outcomes:?}"
        );
        station.ok("sell CAR0002 --qty 12.5 --or-less")?;
        station.ok("admin register show CAR0002")?;
        drained(cluster).await?;

        for line in [
            "admin report sites",
            "admin report daily",
            "admin report irregular",
            "admin report over-quota",
            "admin report unsettled",
            "admin report help-desk",
            "admin report tills",
            "admin sites list",
            "admin audit list",
            "stock sales",
            "stock statement",
        ] {
            let csv = run(cluster, &format!("{line} --format csv"))?.stdout;
            let mut csv = csv::ReaderBuilder::new()
                .has_headers(false)
                .from_reader(&*csv);
            let records = csv.records().collect::<Result<Vec<_>, _>>()?;
            let rows = sheet(&workbook(line)?, "table")?;
            // Reading the audit log adds to it.
            let has_all = rows.len() == records.len() || line.contains("audit");
            ensure!(records.len() > 1 && has_all, "{line}: {rows:?}");
            for (row, record) in rows.iter().zip(&records) {
                ensure!(row.len() == record.len(), "{line}: {row:?}");
                for ((column, cell), field) in records[0].iter().zip(row).zip(record) {
                    ensure!(
                        is_same(column, cell, field),
                        "{line}: {column} is {cell:?}, not {field}"
                    );
                }
            }
        }

        let path = |name| path_in(cluster, name);
        let (sites, tills, codes) = (path("sites.xlsx"), path("tills.xlsx"), path("codes.xlsx"));
        fs::write(&sites, workbook("admin sites list")?)?;
        let imported = station.ok(&format!("admin sites import {sites}"))?;
        imported.has(json!({"added": 0, "replaced": 0}))?;
        fs::write(&tills, workbook("admin report tills --without-till")?)?;
        station.ok(&format!("admin device codes --from {tills} --csv {codes}"))?;
        let codes = sheet(&fs::read(codes)?, "table")?;
        let row = codes.iter().find(|it| it[0] == "0102").context("no code")?;
        ensure!(
            row[1] == "=1+1" && matches!(row[5], Data::DateTime(_)),
            "{row:?}"
        );
        Ok(())
    });
}

/// The first complete day that a report names as it fails. A report that succeeds must not warn.
fn complete_from(cluster: &Cluster, report: &str) -> Result<Option<String>> {
    let output = attempt(cluster, &format!("admin report {report}"))?;
    let log = String::from_utf8(output.stderr)?;
    let day = log.split_once("the first day that is still complete is ");
    match day {
        Some(_) => ensure!(output.status.code() == Some(2) && output.stdout.is_empty()),
        None => ensure!(output.status.success() && log.is_empty(), "{report}: {log}"),
    }
    Ok(day.map(|(_, rest)| rest.chars().take(10).collect()))
}

#[test]
fn a_report_fails_over_erased_days_and_otherwise_begins_after_them() {
    with_station(async |cluster, station| {
        // Today is 2026-03-04. The program `fuel` keeps sales for 730 days, and the cluster's first program for 70.
        for (report, expected) in [
            ("irregular --program fuel", None),
            (
                "irregular --program fuel --to 2024-03-04",
                Some("2024-03-05"),
            ),
            (
                "irregular --program fuel --from 2024-03-04",
                Some("2024-03-05"),
            ),
            ("irregular --program fuel --from 2024-03-05", None),
            ("irregular --from 2025-01-01", Some("2025-12-25")),
            (
                "over-quota --from 2025-01-01 --to 2025-01-31",
                Some("2025-12-25"),
            ),
            ("over-quota --from 2025-12-25", None),
            ("unsettled", None),
            ("daily", None),
            ("daily --from 2025-01-27", Some("2025-01-28")),
            ("daily --from 2025-01-28", None),
            ("help-desk", None),
            ("help-desk --from 2025-01-27", Some("2025-01-28")),
            ("help-desk --from 2025-01-28", None),
        ] {
            let found = complete_from(cluster, report)?;
            ensure!(found.as_deref() == expected, "{report}: {found:?}");
        }

        let report = "admin report irregular --program fuel";
        let text = station.text(report)?;
        ensure!(
            text == "no paper sale would have been denied online from 2024-03-05 on\n",
            "{text}"
        );
        station.ok(&station.list(&[(1, "CAR0001,petrol,25")])?)?;
        ensure!(station.ok(report)?[0]["complete_from"] == "2024-03-05");
        let recent = station.ok(&format!("{report} --from 2026-03-01"))?;
        ensure!(recent[0]["quantity"] == "25" && recent[0]["complete_from"] == Value::Null);
        Ok(())
    });
}

#[test]
fn the_first_complete_day_follows_the_life_of_a_program() {
    with_station(async |cluster, station| {
        let apply = async |text: String| {
            station.with_file(0, "admin program apply --now", "rice.yaml", &text)?;
            cluster.await_whole().await.map(drop)
        };
        let ensure_day = |report: &str, expected: Option<&str>| {
            let found = complete_from(cluster, report)?;
            ensure!(found.as_deref() == expected, "{report}: {found:?}");
            Ok(())
        };
        let since_the_start = "irregular --program rice --from 2026-01-01";
        apply(format!("erase_after_days: 42\n{RICE}")).await?;
        ensure_day(since_the_start, Some("2026-01-22"))?;
        // It is too young to have lost any counts.
        ensure_day("daily --program rice --from 2020-01-01", None)?;

        // A longer period brings nothing back.
        let end = "  - {id: end, from: 2026-01-10T00:00, closed: true}\n";
        apply(format!("erase_after_days: 365\n{RICE}{end}")).await?;
        ensure_day(since_the_start, Some("2026-01-22"))?;

        ensure_day("irregular --from 2026-02-01", None)?;
        station.ok("admin program remove rice --yes")?;
        cluster.await_whole().await?;
        ensure_day("irregular --from 2026-02-01", Some("2026-03-05"))?;
        // The removal of one program does not hide today's sales of another.
        station.ok(&station.list(&[(1, "CAR0001,petrol,25")])?)?;
        ensure!(station.ok("admin report irregular")?[0]["quantity"] == "25");
        ensure_day("irregular --from 2026-02-01 --program fuel", None)
    });
}
