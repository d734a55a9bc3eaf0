//! A shard that 0.3.0 has closed after an update of the time zone rules opens again under the new build.
//!
//! That release looks for a sale in the sum of the day that it has by today's rules, and closes every replica if it is not there.
//! Erasure meets such a sale after months, and a correction at once. The rules before the update are those of a copy of the release
//! in which summer time in Cairo lasts a month longer.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use jiff::Timestamp;
use quorate_client::{PaperSale, SaleRequest, SignedSlip, new_request_id};
use quorate_harness::{
    citizens,
    cli::Cli,
    cluster::{Cluster, ClusterOptions},
    rolling::{self, Which},
    shelves::drained,
};
use quorate_proto::{
    admin::GetStatusResponse,
    ids::{ClusterVersion, RequestId},
    v1::SlipOutcome,
};

use crate::trial::Builds;

const PROGRAM: &str = "\
id: diesel
time_zone: Africa/Cairo
rules: [{id: a, from: 2025-01-01T00:00, limit: 1000, largest_sale: 200, window: {rolling_days: 30}}]
";

/// Summer time in Cairo as the database has it, and until the end of November.
const RULES: [&[u8]; 2] = [
    b"EET-2EEST,M4.5.5/0,M10.5.4/24",
    b"EET-2EEST,M4.5.5/0,M11.5.4/24",
];

/// Holders: one who buys so often that the first sales leave the record, and another one.
const BUS: u64 = 1;
const CAR: u64 = 2;
const SALES: i64 = 200;

const CALL_TIME_MAX: Duration = Duration::from_secs(30);

pub(crate) async fn run(builds: &Builds) -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    let earlier = with_longer_summer(&builds.old, directory.path())?;
    let options = ClusterOptions {
        shards: 1,
        ..ClusterOptions::new(&earlier.to_string_lossy())
    };
    let mut cluster = Cluster::start(options.clock("2025-12-04T10:00Z".parse()?, 1)).await?;
    let played = play(&mut cluster, builds).await;
    played.with_context(|| format!("files and logs: {}", cluster.keep().display()))
}

async fn play(cluster: &mut Cluster, builds: &Builds) -> anyhow::Result<()> {
    let version = |cli: &Cli| {
        let status = cli.run(0, &["admin", "upgrade", "status"])?;
        status["cluster_version"].as_u64().context("no version")
    };
    let old = cluster.cli();
    if version(&old)? != u64::from(ClusterVersion::FIFTH.get()) {
        println!("this release does not have the fault");
        return Ok(());
    }
    let file = cluster.path("diesel.yaml");
    fs::write(&file, PROGRAM)?;
    let file = file.to_string_lossy();
    old.run(0, &["admin", "program", "apply", "--now", &file])?;
    let first_sale = hand_in(cluster).await?.to_string();

    let (bus, car) = (citizens::number(BUS), citizens::number(CAR));
    let window_start = || {
        let verdict = old.run(0, &["check", &car, "--program", "diesel"]).ok()?;
        Some(verdict["window_start"].clone())
    };
    let before = window_start().context("no verdict")?;
    for node in 1..=3 {
        rolling::restart(cluster, Which::Node(node), &builds.old).await?;
    }
    let is_updated = async |_: &GetStatusResponse| window_start().is_some_and(|it| it != before);
    let what = "the shard has the new rules of the time zone";
    cluster.await_status(what, is_updated).await?;

    let correct = format!(
        "admin correct {bus} --program diesel --sale {first_sale} --reason mistake --case 1"
    );
    let mut correction = old.command(&correct.split(' ').collect::<Vec<_>>());
    let mut correction = correction.spawn()?;
    let is_closed = async |_: &GetStatusResponse| {
        let mut logs = cluster.nodes.iter().map(|node| node.log());
        logs.all(|log| log.contains("is missing in the sum of its day"))
    };
    let closed = cluster
        .await_status("every replica is closed", is_closed)
        .await;
    correction.kill()?;
    correction.wait()?;
    closed?;

    for node in &mut cluster.nodes {
        node.kill();
        node.install(&builds.new);
        node.start(&[])?;
    }
    rolling::restart(cluster, Which::Gateway(0), &builds.new).await?;
    let new = Cli::new(&builds.new, &cluster.context());
    new.run(0, &["sell", &car, "--program", "diesel"])?;
    new.run(0, &["admin", "upgrade", "finish"])?;
    ensure!(version(&new)? >= u64::from(ClusterVersion::SIXTH.get()));
    // The correction was committed, so the new build has applied it.
    let sold = new.run(0, &["sell", &bus, "--program", "diesel", "--qty", "1"])?;
    ensure!(sold["verdict"]["remaining"] == 1000 - SALES, "{sold}");
    drained(cluster).await?;
    cluster.verify().await?;
    println!("the shard that the release had closed sells again");
    Ok(())
}

/// Records the sales of the bus, and returns the first: half an hour before midnight by the true rules, and the only one of that day.
async fn hand_in(cluster: &Cluster) -> anyhow::Result<RequestId> {
    let first: Timestamp = "2025-11-10T23:30+02:00".parse()?;
    let (identity, key, env) = (cluster.identity(0), cluster.sealing_key(), &cluster.env);
    let mut slips = Vec::new();
    for hours in 0..SALES {
        let paper = PaperSale {
            request_id: new_request_id(env),
            sequence: hours.cast_unsigned() + 1,
            sold_at_ms: first.as_millisecond() + hours * 3_600_000,
            answered_at_ms: None,
            sale: SaleRequest::new(citizens::national_id(BUS), "diesel".parse()?, 1),
        };
        slips.push(SignedSlip::write(&paper, &identity, &key, env)?);
    }
    let (terminal, mut accepted) = (cluster.terminal(0)?, 0);
    // Slips of one upload are recorded in any order, and the first must be the first to leave the record.
    for part in [&slips[..1], &slips[1..]] {
        let answered = terminal.hand_in(part, CALL_TIME_MAX, |_, answer| {
            accepted += i64::from(answer.outcome() == SlipOutcome::Accepted);
        });
        answered.await?;
    }
    ensure!(accepted == SALES, "{accepted} slips are accepted");
    Ok(slips[0].request_id())
}

/// Writes a copy of a binary with the other rule, and with an earlier name of its time zone database.
fn with_longer_summer(binary: &Path, directory: &Path) -> anyhow::Result<PathBuf> {
    let mut code = fs::read(binary)?;
    let [rule, longer] = RULES;
    for at in 0..code.len() {
        if code[at..].starts_with(rule) {
            code[at..at + rule.len()].copy_from_slice(longer);
        }
        // A name such as 2025b stands right before the first zone.
        if let [
            b'2',
            b'0',
            b'2'..=b'9',
            b'0'..=b'9',
            b'a'..=b'z',
            b'T',
            b'Z',
            b'i',
            b'f',
            ..,
        ] = code[at..]
        {
            code[at..at + 4].copy_from_slice(b"2019");
        }
    }
    let path = directory.join("quorate");
    fs::write(&path, code)?;
    fs::set_permissions(&path, fs::Permissions::from_mode(0o700))?;
    Ok(path)
}
