//! Quorate as `quorate demo` starts it: three nodes with a shard for each, one gateway, TLS on every connection. `quorate load` is the
//! load generator.

mod cluster;
mod fuel;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Stdio,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use jiff::{SignedDuration, Timestamp, tz::offset};
use serde_json::Value;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _},
    process::Command,
};

use self::cluster::Cluster;
pub(crate) use self::fuel::FuelYear;
use crate::{
    generator::{Round, WARM_UP},
    sale::{Kind, Load, SITES},
    usage::{Used, count_memory},
};

/// More than any load reaches, so that every sale is a citizen's first.
const CITIZENS: &str = "100000000";

/// What `quorate load` logs before its first call.
const LOAD_STARTS: &str = "the load starts";

/// Paper sales of one upload.
const SLIPS: u32 = 5_000;

/// Starts a cluster, runs the load on it, and stops it.
pub(crate) async fn measure(
    program: &Path,
    directory: &Path,
    load: Load,
    duration: Duration,
    fuel: &FuelYear<'_>,
) -> anyhow::Result<Round> {
    let cluster = match load.kind {
        Kind::Zones => Cluster::in_zones(program, directory)?,
        Kind::Fuel => fuel.start(program, directory)?,
        Kind::Counted => Cluster::demo(program, directory, |demo| count_memory(demo, directory))?,
        _ => Cluster::demo(program, directory, |_| Ok(()))?,
    };
    let mut command = Command::new(program);
    command
        .args(["load", "--context"])
        .arg(&cluster.context)
        .arg("--sites")
        .arg(write_sites(directory)?);
    let customers = if load.kind == Kind::Fuel {
        fuel.measured_customers()
    } else {
        format!("--citizens {CITIZENS}")
    };
    let sites = if load.kind == Kind::OneSite { 1 } else { SITES };
    let (clients, connections, checks) = (
        load.clients,
        load.shared_connections(),
        load.kind == Kind::Checks,
    );
    let flags = format!(
        "-o json --log quorate=info {customers} --site-count {sites} --clients {clients} --connections {connections} \
         --warmup {WARM_UP:?} --duration {duration:?} --checks {}",
        u8::from(checks)
    );
    command.args(flags.split(' '));
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut generator = command.kill_on_drop(true).spawn()?;

    // It first enrols a terminal at each site, and logs them in.
    let mut log = tokio::io::BufReader::new(generator.stderr.take().context("the log is piped")?);
    let mut logged = String::new();
    while !logged.contains(LOAD_STARTS) {
        ensure!(
            log.read_line(&mut logged).await? > 0,
            "quorate: {}",
            logged.trim()
        );
    }
    let used = Used::during(Instant::now() + WARM_UP, duration, directory).await;
    log.read_to_string(&mut logged).await?;
    let output = generator.wait_with_output().await?;
    ensure!(output.status.success(), "quorate: {}", logged.trim());
    let report = serde_json::from_slice(&output.stdout)?;
    round(&report, if checks { "checks" } else { "sales" }, &used)
}

fn write_sites(directory: &Path) -> anyhow::Result<PathBuf> {
    let mut table = String::from("code,name,addr,type,latitude,longitude\n");
    for site in 0..SITES {
        table +=
            &format!("P{site},Pharmacy {site},Seoul Test Road {site},01,37.5{site:04},127.0\n");
    }
    let path = directory.join("sites.csv");
    fs::write(&path, table)?;
    Ok(path)
}

/// Uploads paper sales from one terminal, and returns how many it uploaded a second. The time includes sealing and signing
/// them.
pub(crate) async fn upload(program: &Path, directory: &Path) -> anyhow::Result<f64> {
    let cluster = Cluster::demo(program, directory, |_| Ok(()))?;
    let an_hour_ago = Timestamp::now() - SignedDuration::from_hours(1);
    let sold_at = offset(9).to_datetime(an_hour_ago).strftime("%F,%R");
    let mut list = String::from("date,time,id,quantity\n");
    for number in 0..SLIPS {
        // The 9 means that this person was born in 1800.
        list += &format!("{sold_at},000101-9{number:06},1\n");
    }
    let path = directory.join("slips.csv");
    fs::write(&path, list)?;
    let mut command = Command::new(program);
    // The IDs are only counted up. The time includes a look-up of each, which finds lines that were typed twice.
    command.args(["terminal", "upload", "--accept=check-digits", "--context"]);
    command.arg(&cluster.context).arg(path);
    let start = Instant::now();
    let report = json(command).await?;
    let seconds = start.elapsed().as_secs_f64();
    let slips = report["slips"].as_array().into_iter().flatten();
    let accepted = slips.filter(|slip| slip["outcome"] == "SLIP_OUTCOME_ACCEPTED");
    let accepted = accepted.count();
    ensure!(
        accepted == SLIPS as usize,
        "{accepted} of {SLIPS} slips were accepted"
    );
    Ok(accepted as f64 / seconds)
}

/// Runs a command of the program, and returns what it prints.
async fn json(mut command: Command) -> anyhow::Result<Value> {
    command.args(["-o", "json"]).kill_on_drop(true);
    let output = command.output().await?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "quorate: {}", errors.trim());
    Ok(serde_json::from_slice(&output.stdout)?)
}

fn round(report: &Value, kind: &str, used: &Used) -> anyhow::Result<Round> {
    let calls = &report[kind];
    // The gateway may reject calls while there are too many. They do not count towards the rate.
    let unanswered = report["not_answered"].as_object();
    let all_granted = calls["denied"] == serde_json::json!({})
        && unanswered.is_some_and(|reasons| reasons.keys().all(|reason| reason == "OVERLOADED"))
        && report["unknown"]["count"] == 0;
    ensure!(all_granted, "not every call was granted: {report}");
    let number = |value: &Value| value.as_f64().context("the load's report lacks a number");
    let per_second = number(&calls["per_second"])?;
    Ok(Round {
        per_second,
        p50_ms: number(&calls["latency_us"]["p50"])? / 1e3,
        p99_ms: number(&calls["latency_us"]["p99"])? / 1e3,
        usage: used.per_call(per_second),
    })
}
