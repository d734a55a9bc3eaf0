//! Measures the import of a register beside a steady stream of sales: `make bench-register`.
//!
//! Sales start at a fixed rate, whether or not earlier ones were answered, and are timed from when they were due. They are measured
//! before, during and after the import, each to another holder of a small register of the same program.
//!
//! The report is printed and written to `docs/internals/results/` as Markdown and JSON.

mod output;

use std::{
    fmt::Write as _,
    fs::{self, File},
    io::{BufWriter, Write as _},
    ops::Range,
    path::Path,
    process::Stdio,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use clap::Parser;
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use quorate_client::{NationalId, SaleRequest, Terminal, new_request_id};
use quorate_harness::{
    cluster::{Cluster, ClusterOptions, Process},
    machine,
    targets::Targets,
};
use quorate_link::Env;
use serde::Serialize;
use serde_json::Value;

const PROGRAM: &str = env!("CARGO_BIN_EXE_quorate");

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

/// Sales go to the holders of the first import in turn. At the default rate, each buys a dozen times in 20 minutes.
const BUYERS: u64 = 20_000;

const SALE_TIME_MAX: Duration = Duration::from_secs(20);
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
    seconds: f64,
    command_peak_bytes: u64,
    gateway: Memory,
    /// The node with the highest peak.
    node: Memory,
    /// What the largest node has more than before the import: in the tables of its state, and in all its files.
    state_bytes: u64,
    disk_bytes: u64,
    /// Before, during and after the import.
    sales: [Sales; 3],
}

/// Resident bytes.
#[derive(Clone, Copy, Debug, Default, Serialize)]
struct Memory {
    before: u64,
    peak: u64,
}

#[derive(Debug, Serialize)]
struct Sales {
    count: usize,
    /// Denied, or without an answer.
    failed: usize,
    median_ms: f64,
    p99_ms: f64,
    longest_ms: f64,
}

struct Seller {
    terminal: Terminal,
    env: Env,
    interval: Duration,
    started: u64,
}

#[tokio::main]
async fn main() -> Result<()> {
    let options = Options::parse();
    let cluster = Cluster::start(ClusterOptions::new(PROGRAM)).await?;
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
    let file = cluster.path("register.csv");
    write_file(&file, 0..BUYERS)?;
    import(&cluster, &file, BUYERS).await?;
    println!("writing {} rows", options.rows);
    write_file(&file, BUYERS..BUYERS + options.rows)?;

    let mut seller = Seller {
        terminal: cluster.terminal(0)?,
        env: env.clone(),
        interval: Duration::from_secs(1) / options.rate,
        started: 0,
    };
    let alone = Duration::from_secs(options.seconds);
    seller.sell_during(env.sleep(WARM_UP)).await?;
    let (before, ()) = seller.sell_during(env.sleep(alone)).await?;
    ensure!(
        before.failed == 0,
        "sales fail without an import: {before:?}"
    );

    println!("importing");
    let (state_before, disk_before) = disk(&cluster)?;
    let (gateways, nodes) = (reset(&cluster.gateways)?, reset(&cluster.nodes)?);
    let (during, imported) = seller
        .sell_during(import(&cluster, &file, options.rows))
        .await?;
    let (time, command_peak_bytes) = imported?;
    let (gateway, node) = (highest(&gateways)?, highest(&nodes)?);
    let (after, ()) = seller.sell_during(env.sleep(alone)).await?;
    let (state_bytes, disk_bytes) = disk(&cluster)?;

    println!("verifying");
    let verified = cluster.cli().run(0, &["admin", "verify"])?;
    let counted = &verified["totals"]["registers"][0]["rows"];
    ensure!(
        *counted == BUYERS + options.rows,
        "the register has {counted} rows"
    );
    let report = Report {
        machine: machine::describe(),
        rows: options.rows,
        file_bytes: fs::metadata(&file)?.len(),
        rate: options.rate,
        seconds: time.as_secs_f64(),
        command_peak_bytes,
        gateway,
        node,
        state_bytes: state_bytes.saturating_sub(state_before),
        disk_bytes: disk_bytes.saturating_sub(disk_before),
        sales: [before, during, after],
    };
    let name = format!("register-{}", options.rows);
    options.output.write(&name, &report.to_markdown(), &report)
}

fn id(holder: u64) -> String {
    (271_828_182_845 + holder).to_string()
}

/// Households of one to seven members. One in ten has an end date.
fn write_file(path: &Path, holders: Range<u64>) -> Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    writeln!(file, "id,class,members,until,then")?;
    for holder in holders {
        let (id, members) = (id(holder), 1 + holder % 7);
        match holder % 10 {
            0 => writeln!(file, "{id},poorest,{members},2040-03-31,priority")?,
            _ => writeln!(file, "{id},priority,{members},,")?,
        }
    }
    Ok(file.flush()?)
}

/// Runs the command, which must add this many rows. Returns its time, and its peak of resident bytes.
async fn import(cluster: &Cluster, file: &Path, rows: u64) -> Result<(Duration, u64)> {
    let arguments = ["admin", "register", "import", "--program", "grain"];
    let mut command = cluster.cli().command(&arguments);
    let (started, mut peak_bytes) = (cluster.env.monotonic(), 0);
    let mut child = command.arg(file).stdout(Stdio::piped()).spawn()?;
    while child.try_wait()?.is_none() {
        // It may end at any moment.
        peak_bytes = machine::peak_resident_bytes(child.id()).unwrap_or(peak_bytes);
        cluster.env.sleep(POLL).await;
    }
    let time = cluster.env.monotonic() - started;
    let output = child.wait_with_output()?;
    ensure!(
        output.status.success(),
        "the import ended with {}",
        output.status
    );
    let report: Value = serde_json::from_slice(&output.stdout)?;
    ensure!(report["added"] == rows, "{report}");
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

/// The bytes of the largest node's state, and of all its files. Each node has a copy of every shard.
fn disk(cluster: &Cluster) -> Result<(u64, u64)> {
    let sizes = (1..=cluster.nodes.len()).map(|node| {
        let data = cluster.path(&format!("node-{node}/data"));
        (bytes_below(&data.join("db/state")), bytes_below(&data))
    });
    sizes.max().context("no node")
}

/// A file that is deleted meanwhile counts as empty.
fn bytes_below(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|it| bytes_below(&it.path())).sum(),
        Err(_) => fs::metadata(path).map_or(0, |file| file.len()),
    }
}

impl Seller {
    /// Sells until `work` is done, and waits for the last answers.
    async fn sell_during<T>(&mut self, work: impl Future<Output = T>) -> Result<(Sales, T)> {
        let (terminal, env, program) = (&self.terminal, &self.env, "grain".parse()?);
        let sell = async |holder: u64, due: Duration| {
            let sale = SaleRequest::new(NationalId::new("BOOK", id(holder)), program, 1);
            let answer = terminal.record(new_request_id(env), &sale, SALE_TIME_MAX);
            let verdict = answer.await.ok().and_then(|it| it.verdict);
            (
                env.monotonic().saturating_sub(due),
                verdict.is_some_and(|it| it.is_granted()),
            )
        };
        let (mut open, mut answered) = (FuturesUnordered::new(), Vec::new());
        let (mut work, mut due) = (std::pin::pin!(work), env.monotonic());
        let done = loop {
            tokio::select! {
                biased;
                done = &mut work => break done,
                Some(sale) = open.next() => answered.push(sale),
                () = env.sleep(due.saturating_sub(env.monotonic())) => {
                    open.push(sell(self.started % BUYERS, due));
                    self.started += 1;
                    due += self.interval;
                }
            }
        };
        answered.extend(open.collect::<Vec<_>>().await);
        ensure!(!answered.is_empty(), "there was no time for a sale");
        answered.sort();
        let ms_at = |percent: usize| {
            answered[(answered.len() - 1) * percent / 100]
                .0
                .as_secs_f64()
                * 1e3
        };
        let sales = Sales {
            count: answered.len(),
            failed: answered.iter().filter(|(_, granted)| !granted).count(),
            median_ms: ms_at(50),
            p99_ms: ms_at(99),
            longest_ms: ms_at(100),
        };
        Ok((sales, done))
    }
}

impl Report {
    fn to_markdown(&self) -> String {
        let mib = |bytes: u64| format!("{:.0} MiB", bytes as f64 / f64::from(1 << 20));
        let memory = |it: Memory| format!("{}, from {}", mib(it.peak), mib(it.before));
        let per_second = self.rows as f64 / self.seconds;
        let mut text = format!(
            "# Import of a register with {} rows\n\n{}. Three nodes, eight shards, a gateway, the command and {} sales a second share \
             the machine.\n\n| | measured |\n|---|---:|\n",
            self.rows, self.machine, self.rate
        );
        for (what, measured) in [
            ("file", mib(self.file_bytes)),
            ("time", format!("{:.0} s", self.seconds)),
            ("rows a second", format!("{per_second:.0}")),
            ("peak memory of the command", mib(self.command_peak_bytes)),
            ("peak memory of the gateway", memory(self.gateway)),
            ("peak memory of the largest node", memory(self.node)),
            ("growth of one copy's tables", mib(self.state_bytes)),
            ("the same with its logs", mib(self.disk_bytes)),
        ] {
            let _ = writeln!(text, "| {what} | {measured} |");
        }
        text.push_str("\n| sales | count | failed | median, ms | p99, ms | longest, ms |\n|---|---:|---:|---:|---:|---:|\n");
        for (when, it) in ["before", "during", "after"].iter().zip(&self.sales) {
            let _ = writeln!(
                text,
                "| {when} the import | {} | {} | {:.1} | {:.1} | {:.0} |",
                it.count, it.failed, it.median_ms, it.p99_ms, it.longest_ms
            );
        }
        let mut targets = Targets::default();
        let minutes = format!("{:.1} minutes", 20e6 / per_second / 60.0);
        let target = "at this rate, 20 million rows take at most 20 minutes";
        targets.add(target, &minutes, per_second >= ROWS_PER_SECOND_MIN);
        let failed = self.sales[1].failed;
        targets.add(
            "no sale fails during the import",
            &failed.to_string(),
            failed == 0,
        );
        format!("{text}\n{targets}")
    }
}
