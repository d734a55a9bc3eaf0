//! The plan, the import, a complete file and an undo of a register, beside a steady stream of sales.
//!
//! Sales are measured before, during and after these steps, each to another holder of a small register of the same program. The times of
//! the import and of the complete file include their plans.

use std::{
    fs::{self, File},
    io::{BufWriter, Write as _},
    path::Path,
};

use anyhow::{Result, ensure};
use clap::Args;
use quorate_client::{NationalId, SaleRequest};
use quorate_harness::cluster::ClusterOptions;
use quorate_meter::{figures, report::Report};

use crate::bench::{Cost, Seller, command, on_cluster};

const GRAIN: &str = r#"
id: grain
time_zone: Asia/Kolkata
id_schemes: [{name: BOOK, shapes: ["9{12}"]}]
unit: kg
products: [{id: rice, name: Rice}]
classes: [priority, poorest]
rules:
- id: first
  from: 2020-01-01T00:00
  largest_sale: 100
  allow:
  - {for: [priority], amount: 1000, times: members, per: month}
  - {for: [poorest], amount: 1000, per: month}
"#;

/// Target for each step: twice the 14 seconds that a million rows take without a plan and a number.
const SECONDS_PER_MILLION_MAX: f64 = 28.0;

/// The complete file lacks one holder in so many.
const LACKING_EVERY: u64 = 20;

/// Sales go to the holders of the first import in turn. At the default rate, each buys a dozen times in 20 minutes.
const BUYERS: u64 = 20_000;

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Rows of the file
    #[arg(long, default_value_t = 2_000_000)]
    rows: u64,

    /// Sales a second
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,

    /// How long sales are measured before the import, and after it
    #[arg(long, default_value_t = 40, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,
}

pub(crate) async fn run(
    &Options {
        rows,
        rate,
        seconds,
    }: &Options,
    cluster: ClusterOptions,
    report: &mut Report,
) -> Result<()> {
    on_cluster(cluster, async |cluster| {
        let program = cluster.path("grain.yaml");
        fs::write(&program, GRAIN)?;
        command(cluster, &format!("admin program apply {} --now", program.display())).await?;
        let (files, all) = (["buyers.csv", "register.csv", "complete.csv"].map(|name| cluster.path(name)), BUYERS + rows);
        let is_listed = |holder: &u64| *holder < BUYERS || !holder.is_multiple_of(LACKING_EVERY);
        write_file(&files[0], 0..BUYERS, 1)?;
        write_file(&files[1], BUYERS..all, 1)?;
        write_file(&files[2], (0..all).filter(is_listed), 2)?;
        let lacking = (0..all).filter(|holder| !is_listed(holder)).count() as u64;
        let import = |file: usize, flags: &str| format!("import {} {flags}", files[file].display());
        // Runs a command whose report must have this count.
        let step = async |line: String, field: &str, count: u64| {
            let cost = Cost::of(cluster, &format!("admin register {line} --program grain")).await?;
            ensure!(cost.json()?[field] == count, "{}", cost.json()?);
            Ok(cost)
        };
        step(import(0, "--dated 2020-05-01"), "added", BUYERS).await?;

        let seller = Seller::new(cluster, rate, |number| {
            SaleRequest::new(NationalId::new("BOOK", id(number % BUYERS)), "grain".parse().expect("a valid id"), 1)
        })?;
        seller.alone(2).await?;
        let sales_before = seller.alone(seconds).await?;
        ensure!(sales_before.failed == 0, "sales fail without an import: {sales_before:?}");
        report.add(figures! { rows, rate, file_bytes: fs::metadata(&files[1])?.len(), sales_before });
        let ((state_before, disk_before), mut failed) = (cluster.disk_bytes(), 0);
        for (name, line, field, count) in [
            ("plan", import(1, "--dry-run"), "added", rows),
            ("import", import(1, "--dated 2020-05-01"), "added", rows),
            ("complete file", import(2, "--dated 2020-05-02 --complete --allow-mass-change"), "lacking", lacking),
            ("undo", "undo 3".to_owned(), "restored", all),
        ] {
            let (sales, cost) = seller.beside(step(line, field, count)).await?;
            report.add_row("steps", &figures! { name, sales }.and(&cost));
            let what = format!("seconds for a million rows of the {name}");
            report.targets.at_most(&what, SECONDS_PER_MILLION_MAX, cost.seconds * 1e6 / rows as f64);
            failed += sales.failed;
            if name == "import" {
                // What the largest node has more than before: in the tables of its state, and in all its files.
                let (state, disk) = cluster.disk_bytes();
                report.add(figures! { state_bytes: state.saturating_sub(state_before), disk_bytes: disk.saturating_sub(disk_before) });
            }
        }
        report.targets.at_most("sales that fail during these steps", 0.0, failed as f64);
        report.add(figures! { sales_after: seller.alone(seconds).await? });
        let counted = &command(cluster, "admin verify").await?["totals"]["registers"][0]["rows"];
        ensure!(*counted == all, "the register has {counted} rows");
        Ok(())
    })
    .await
}

fn id(holder: u64) -> String {
    (271_828_182_845 + holder).to_string()
}

/// Households of `members_min` members, and up to six more. One in ten has an end date.
fn write_file(path: &Path, holders: impl Iterator<Item = u64>, members_min: u64) -> Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    writeln!(file, "id,class,members,until,then")?;
    for holder in holders {
        let (id, members) = (id(holder), members_min + holder % 7);
        match holder % 10 {
            0 => writeln!(file, "{id},poorest,{members},2040-03-31,priority")?,
            _ => writeln!(file, "{id},priority,{members},,")?,
        }
    }
    Ok(file.flush()?)
}
