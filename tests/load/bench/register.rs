//! Measures the plan, the import, a complete file and an undo of a register beside a steady stream of sales: `make bench-register`.
//!
//! Sales are measured before, during and after these steps, each to another holder of a small register of the same program.
//!
//! The report is printed and written to `dist/results/` as Markdown and JSON.

mod output;
mod seller;

use std::{
    fmt::Write as _,
    fs::{self, File},
    io::{BufWriter, Write as _},
    path::Path,
    process::Stdio,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use clap::Parser;
use quorate_client::{NationalId, SaleRequest};
use quorate_harness::{
    cluster::{Cluster, ClusterOptions, Process},
    machine,
    targets::Targets,
};
use serde::Serialize;
use serde_json::Value;

use crate::seller::{Sales, Seller};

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

/// Target: 20 million rows in 20 minutes.
const ROWS_PER_SECOND_MIN: f64 = 20e6 / 1200.0;

/// Target for each step: twice the 14 seconds that a million rows take without a plan and a number.
const SECONDS_PER_MILLION_MAX: f64 = 28.0;

/// The complete file lacks one holder in so many.
const LACKING_EVERY: u64 = 20;

/// Sales go to the holders of the first import in turn. At the default rate, each buys a dozen times in 20 minutes.
const BUYERS: u64 = 20_000;

const WARM_UP: Duration = Duration::from_secs(2);

/// How often the command's memory is read.
const POLL: Duration = Duration::from_millis(50);

/// Measure the import of a register beside sales.
#[derive(Parser, Debug)]
struct Options {
    /// Rows of the file
    #[arg(long, default_value_t = 2_000_000)]
    rows: u64,

    /// Sales a second
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,

    /// How long sales are measured before the import, and after it
    #[arg(long, default_value_t = 40, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,

    #[command(flatten)]
    output: output::Output,
}

#[derive(Debug, Serialize)]
struct Report {
    machine: machine::Machine,
    rows: u64,
    file_bytes: u64,
    rate: u32,
    steps: Vec<Step>,
    /// What the largest node has more than before the import: in the tables of its state, and in all its files.
    state_bytes: u64,
    disk_bytes: u64,
    sales_before: Sales,
    sales_after: Sales,
}

/// One command.
#[derive(Debug, Serialize)]
struct Step {
    name: &'static str,
    seconds: f64,
    command_peak_bytes: u64,
    gateway: Memory,
    /// The node with the highest peak.
    node: Memory,
    sales: Sales,
}

/// Resident bytes.
#[derive(Clone, Copy, Debug, Default, Serialize)]
struct Memory {
    before: u64,
    peak: u64,
}

#[tokio::main]
async fn main() -> Result<()> {
    let options = Options::parse();
    let cluster = Cluster::start(ClusterOptions::new(&options.output.program)).await?;
    let (env, program) = (&cluster.env, cluster.path("grain.yaml"));
    fs::write(&program, GRAIN)?;
    let apply = [
        "admin",
        "program",
        "apply",
        &program.to_string_lossy(),
        "--now",
    ];
    cluster.cli().run(0, &apply)?;
    let files = ["buyers.csv", "register.csv", "complete.csv"].map(|name| cluster.path(name));
    let (rows, all) = (options.rows, BUYERS + options.rows);
    println!("writing {rows} rows");
    write_file(&files[0], 0..BUYERS, 1)?;
    write_file(&files[1], BUYERS..all, 1)?;
    let is_listed = |holder: &u64| *holder < BUYERS || !holder.is_multiple_of(LACKING_EVERY);
    write_file(&files[2], (0..all).filter(is_listed), 2)?;
    let lacking = (0..all).filter(|it| !is_listed(it)).count() as u64;
    let import = |file: usize, flags: &str| format!("import {} {flags}", files[file].display());
    run(
        &cluster,
        &import(0, "--dated 2020-05-01"),
        ("added", BUYERS),
    )
    .await?;

    let mut seller = Seller::new(cluster.terminal(0)?, options.rate, |number| {
        let program = "grain".parse().expect("a valid id");
        SaleRequest::new(NationalId::new("BOOK", id(number % BUYERS)), program, 1)
    });
    let alone = Duration::from_secs(options.seconds);
    seller.sell_during(env.sleep(WARM_UP)).await?;
    let (before, ()) = seller.sell_during(env.sleep(alone)).await?;
    ensure!(
        before.failed == 0,
        "sales fail without an import: {before:?}"
    );

    let (state_before, disk_before) = cluster.disk_bytes();
    let (mut steps, mut imported) = (Vec::new(), (0, 0));
    for (name, command, expected) in [
        ("plan", import(1, "--dry-run"), ("added", rows)),
        ("import", import(1, "--dated 2020-05-01"), ("added", rows)),
        (
            "complete file",
            import(2, "--dated 2020-05-02 --complete"),
            ("lacking", lacking),
        ),
        ("undo", "undo 3".to_owned(), ("restored", all)),
    ] {
        println!("{name}");
        let (gateways, nodes) = (reset(&cluster.gateways)?, reset(&cluster.nodes)?);
        let (sales, done) = seller
            .sell_during(run(&cluster, &command, expected))
            .await?;
        let (time, command_peak_bytes) = done?;
        println!("  {time:.0?}");
        steps.push(Step {
            name,
            seconds: time.as_secs_f64(),
            command_peak_bytes,
            gateway: highest(&gateways)?,
            node: highest(&nodes)?,
            sales,
        });
        if name == "import" {
            imported = cluster.disk_bytes();
        }
    }
    let (after, ()) = seller.sell_during(env.sleep(alone)).await?;
    let (state_bytes, disk_bytes) = imported;

    println!("verifying");
    let verified = cluster.cli().run(0, &["admin", "verify"])?;
    let counted = &verified["totals"]["registers"][0]["rows"];
    ensure!(*counted == all, "the register has {counted} rows");
    let report = Report {
        machine: machine::describe(),
        rows: options.rows,
        file_bytes: fs::metadata(&files[1])?.len(),
        rate: options.rate,
        steps,
        state_bytes: state_bytes.saturating_sub(state_before),
        disk_bytes: disk_bytes.saturating_sub(disk_before),
        sales_before: before,
        sales_after: after,
    };
    let name = format!("register-{}", options.rows);
    options.output.write(&name, &report.to_markdown(), &report)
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

/// Runs a command of `admin register`, whose report must have this count. Returns its time, and its peak of resident bytes.
async fn run(
    cluster: &Cluster,
    line: &str,
    (field, count): (&str, u64),
) -> Result<(Duration, u64)> {
    let mut command = cluster.cli().command(&["admin", "register"]);
    command.args(line.split(' ')).args(["--program", "grain"]);
    let (started, mut peak_bytes) = (cluster.env.monotonic(), 0);
    let mut child = command.stdout(Stdio::piped()).spawn()?;
    while child.try_wait()?.is_none() {
        // It may end at any moment.
        peak_bytes = machine::peak_resident_bytes(child.id()).unwrap_or(peak_bytes);
        cluster.env.sleep(POLL).await;
    }
    let time = cluster.env.monotonic() - started;
    let output = child.wait_with_output()?;
    ensure!(
        output.status.success(),
        "`{line}` ended with {}",
        output.status
    );
    let report: Value = serde_json::from_slice(&output.stdout)?;
    ensure!(report[field] == count, "{report}");
    Ok((time, peak_bytes))
}

/// Forgets the peaks of these processes. Returns their ids and resident bytes.
fn reset(processes: &[Process]) -> Result<Vec<(u32, u64)>> {
    let reset = |process: &Process| {
        let pid = process.pid().context("a process has ended")?;
        machine::forget_peak(pid)?;
        Ok((pid, machine::resident_bytes(pid)?))
    };
    processes.iter().map(reset).collect()
}

fn highest(processes: &[(u32, u64)]) -> Result<Memory> {
    let mut highest = Memory::default();
    for &(pid, before) in processes {
        let peak = machine::peak_resident_bytes(pid)?;
        if peak > highest.peak {
            highest = Memory { before, peak };
        }
    }
    Ok(highest)
}

impl Report {
    fn to_markdown(&self) -> String {
        let mib = |bytes: u64| format!("{:.0} MiB", bytes as f64 / f64::from(1 << 20));
        let memory = |it: Memory| format!("{}, from {}", mib(it.peak), mib(it.before));
        let mut text = format!(
            "# Import of a register with {} rows\n\n{}. Three nodes, eight shards, a gateway, the command and {} sales a second share \
             the machine.\n\nThe file has {}. Its import adds {} to one copy's tables, and {} with its logs. The times of the import and \
             of the complete file include their plans.\n\n\
             | step | time, s | peak memory of the command | of the gateway | of the largest node |\n|---|---:|---:|---:|---:|\n",
            self.rows,
            self.machine,
            self.rate,
            mib(self.file_bytes),
            mib(self.state_bytes),
            mib(self.disk_bytes)
        );
        for it in &self.steps {
            let (command, gateway, node) = (
                mib(it.command_peak_bytes),
                memory(it.gateway),
                memory(it.node),
            );
            let _ = writeln!(
                text,
                "| {} | {:.0} | {command} | {gateway} | {node} |",
                it.name, it.seconds
            );
        }
        text.push_str("\n| sales | count | failed | median, ms | p99, ms | longest, ms |\n|---|---:|---:|---:|---:|---:|\n");
        let during = self
            .steps
            .iter()
            .map(|it| (format!("during the {}", it.name), &it.sales));
        let before = [("before".to_owned(), &self.sales_before)].into_iter();
        for (when, it) in before
            .chain(during)
            .chain([("after".to_owned(), &self.sales_after)])
        {
            let _ = writeln!(
                text,
                "| {when} | {} | {} | {:.1} | {:.1} | {:.0} |",
                it.count, it.failed, it.median_ms, it.p99_ms, it.longest_ms
            );
        }
        format!("{text}\n{}", self.targets())
    }

    fn targets(&self) -> Targets {
        let (mut targets, rows) = (Targets::default(), self.rows as f64);
        for step in &self.steps {
            if step.name == "import" {
                let per_second = rows / step.seconds;
                let minutes = format!("{:.1} minutes", 20e6 / per_second / 60.0);
                let target = "at this rate, 20 million rows take at most 20 minutes";
                targets.add(target, &minutes, per_second >= ROWS_PER_SECOND_MIN);
            }
            let seconds_max = SECONDS_PER_MILLION_MAX * rows / 1e6;
            let target = format!("the {} takes at most {seconds_max:.0} s", step.name);
            targets.add(
                &target,
                &format!("{:.0} s", step.seconds),
                step.seconds <= seconds_max,
            );
        }
        let failed: usize = self.steps.iter().map(|it| it.sales.failed).sum();
        targets.add(
            "no sale fails during these steps",
            &failed.to_string(),
            failed == 0,
        );
        targets
    }
}
