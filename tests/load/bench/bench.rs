//! What the benchmarks share: a cluster, its commands with their time and memory, loads, and a steady stream of sales.

use std::{
    cell::Cell,
    fs::{self, File},
    path::PathBuf,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use futures_util::FutureExt as _;
use quorate_client::{SaleRequest, Terminal, new_request_id};
use quorate_driver::Child;
use quorate_harness::{
    citizens,
    cluster::{Cluster, ClusterOptions, Process, program_id},
};
use quorate_meter::{
    calls::{Calls, Pace},
    machine,
};
use quorate_proto::{admin::Site, ids::SiteCode};
use serde::Serialize;
use serde_json::Value;
use tokio::task::spawn_blocking;

use crate::country;

/// For one call.
pub(crate) const CALL_TIME_MAX: Duration = Duration::from_secs(20);
const IMPORT_TIME_MAX: Duration = Duration::from_secs(120);

/// How often the memory of a command is read. What the command takes after the last reading is missed.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);

/// Does work on a new cluster. After a failure, the cluster's files are kept.
pub(crate) async fn on_cluster<T>(
    options: ClusterOptions,
    work: impl AsyncFnOnce(&mut Cluster) -> Result<T>,
) -> Result<T> {
    let mut cluster = Cluster::start(options).await?;
    let done = work(&mut cluster).await;
    done.with_context(|| format!("the files are in {}", cluster.keep().display()))
}

/// Runs a command that must succeed, and returns its JSON. The arguments are separated by spaces.
pub(crate) async fn command(cluster: &Cluster, line: &str) -> Result<Value> {
    let (cli, line) = (cluster.cli(), line.to_owned());
    spawn_blocking(move || cli.run(0, &Vec::from_iter(line.split_whitespace()))).await?
}

/// Runs `quorate load` with these flags, and returns its sales a second.
pub(crate) async fn sell(cluster: &Cluster, flags: &str) -> Result<f64> {
    number(
        &command(cluster, &format!("load {flags}")).await?,
        "/sales/per_second",
    )
}

pub(crate) fn number(report: &Value, pointer: &str) -> Result<f64> {
    let number = report.pointer(pointer).and_then(Value::as_f64);
    number.with_context(|| format!("no number at {pointer} in {report}"))
}

/// What a command took.
#[derive(Serialize)]
pub(crate) struct Cost {
    pub(crate) seconds: f64,
    command_peak_bytes: u64,
    /// Of each kind, the server with the highest peak.
    gateway: Memory,
    node: Memory,
    #[serde(skip)]
    output: PathBuf,
}

/// Resident memory.
#[derive(Serialize)]
struct Memory {
    before_bytes: u64,
    peak_bytes: u64,
}

impl Cost {
    /// Runs a command that must succeed, with its output in a file.
    pub(crate) async fn of(cluster: &Cluster, line: &str) -> Result<Self> {
        let forget_peaks = |servers: &[Process]| -> Result<Vec<_>> {
            let pids = servers
                .iter()
                .map(|server| server.pid().context("a server has ended"));
            pids.map(|pid| {
                let pid = pid?;
                machine::forget_peak(pid)?;
                Ok((pid, machine::resident_bytes(pid)?))
            })
            .collect()
        };
        let highest = |servers: Vec<(u32, u64)>| {
            let memories = servers.into_iter().map(|(pid, before_bytes)| {
                let peak_bytes = machine::peak_resident_bytes(pid)?;
                Ok(Memory {
                    before_bytes,
                    peak_bytes,
                })
            });
            let memories = memories.collect::<Result<Vec<_>>>()?.into_iter();
            memories
                .max_by_key(|memory| memory.peak_bytes)
                .context("no server")
        };
        let (gateways, nodes) = (
            forget_peaks(&cluster.gateways)?,
            forget_peaks(&cluster.nodes)?,
        );
        let (output, started, mut command_peak_bytes) =
            (cluster.path("output"), cluster.env.monotonic(), 0);
        let mut command = cluster
            .cli()
            .command(&Vec::from_iter(line.split_whitespace()));
        let mut child = Child::start(command.stdout(File::create(&output)?))?;
        let status = loop {
            if let Some(status) = child.try_end()? {
                break status;
            }
            // The command may end at any moment.
            command_peak_bytes =
                machine::peak_resident_bytes(child.pid()).unwrap_or(command_peak_bytes);
            cluster.env.sleep(SAMPLE_INTERVAL).await;
        };
        let seconds = (cluster.env.monotonic() - started).as_secs_f64();
        ensure!(status.success(), "`{line}` ended with {status}");
        Ok(Self {
            seconds,
            command_peak_bytes,
            gateway: highest(gateways)?,
            node: highest(nodes)?,
            output,
        })
    }

    pub(crate) fn json(&self) -> Result<Value> {
        Ok(serde_json::from_slice(&fs::read(&self.output)?)?)
    }

    /// The rows of a command that printed CSV. Fails if there are fewer than expected.
    pub(crate) async fn rows(&self, rows_min: u64) -> Result<u64> {
        let path = self.output.clone();
        let lines = spawn_blocking(move || {
            fs::read_to_string(path).map(|text| text.lines().count() as u64)
        })
        .await??;
        ensure!(lines > rows_min, "only {lines} lines");
        Ok(lines - 1)
    }
}

/// Sales that start at a fixed rate, whether or not earlier sales were answered.
pub(crate) struct Seller {
    terminal: Terminal,
    rate: u32,
    /// Makes the request with this number.
    sale: fn(u64) -> SaleRequest,
    started: Cell<u64>,
}

impl Seller {
    /// Sells at the first gateway.
    pub(crate) fn new(cluster: &Cluster, rate: u32, sale: fn(u64) -> SaleRequest) -> Result<Self> {
        Ok(Self {
            terminal: cluster.terminal(0)?,
            rate,
            sale,
            started: Cell::new(0),
        })
    }

    /// Sells until `work` is done, and waits for the last answers. A sale that is denied or not answered counts as failed.
    pub(crate) async fn beside<T>(
        &self,
        work: impl Future<Output = Result<T>>,
    ) -> Result<(Calls, T)> {
        let sell = async |_| {
            let sale = (self.sale)(self.started.replace(self.started.get() + 1));
            let answer =
                self.terminal
                    .record(new_request_id(self.terminal.env()), &sale, CALL_TIME_MAX);
            Ok(answer.await.is_ok_and(|answer| answer.is_granted()))
        };
        let (sales, done) = Pace::open(self.rate.into()).during(work, sell).await?;
        Ok((sales, done?))
    }

    /// Sells for so many seconds without other work.
    pub(crate) async fn alone(&self, seconds: u64) -> Result<Calls> {
        let waited = self.terminal.env().sleep(Duration::from_secs(seconds));
        Ok(self.beside(waited.map(Ok)).await?.0)
    }
}

/// One unit of the cluster's own program, for the citizen with this number.
pub(crate) fn one_unit(citizen: u64) -> SaleRequest {
    SaleRequest::new(citizens::national_id(citizen), program_id(), 1)
}

/// Writes a file with so many sites, and returns its path.
pub(crate) fn sites_file(cluster: &Cluster, count: u64, street: &str) -> Result<String> {
    let path = cluster.path(&format!("sites-{count}.csv"));
    fs::write(&path, country::csv(0..count, street))?;
    Ok(path.display().to_string())
}

/// Imports so many sites without coordinates, and returns their codes.
pub(crate) async fn import_sites(cluster: &Cluster, count: u64) -> Result<Vec<SiteCode>> {
    let sites = Vec::from_iter((0..count).map(|number| Site {
        code: country::code(number).to_string(),
        name: format!("Station {number}"),
        address: format!("{number} Test Road"),
        site_type: "01".to_owned(),
        region: format!("Region {}", number % 17),
        ..Site::default()
    }));
    cluster
        .operator()?
        .import_sites(&sites, IMPORT_TIME_MAX, |_| {})
        .await?;
    Ok((0..count).map(country::code).collect())
}
