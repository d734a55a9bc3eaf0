//! Measures sales and public requests beside all work that grows with the number of sites: `make bench-sites`.
//!
//! Each size runs on a cluster of its own, once with gateways that serve everybody, and once with one for terminals and one for the
//! public. The report is printed and written to `dist/results/` as Markdown and JSON.

#[path = "sites/country.rs"]
mod country;
#[path = "sites/load.rs"]
mod load;
#[path = "statements/month.rs"]
mod month;
mod output;
#[path = "sites/report.rs"]
mod report;
mod seller;

use std::{fs, path::Path, time::Duration};

use anyhow::{Context as _, Result, ensure};
use clap::{Parser, ValueEnum};
use quorate_harness::{
    cluster::{Cluster, ClusterOptions, Process},
    http, machine,
};
use quorate_link::{Env, Role};
use serde::Serialize;
use tokio::task::spawn_blocking;

use crate::{
    load::{Load, Measured},
    report::{Report, Run},
};

const POLL: Duration = Duration::from_millis(50);
const WAIT_MAX: Duration = Duration::from_secs(600);

/// Measure sales beside work on many sites.
#[derive(Parser, Debug)]
struct Options {
    /// The numbers of sites, ascending
    #[arg(long, value_delimiter = ',', default_value = "53300,533000")]
    sites: Vec<u64>,

    /// Whether gateways serve both terminals and the public
    #[arg(long, value_delimiter = ',', default_value = "combined,apart")]
    roles: Vec<Roles>,

    /// In the month of statements, each site sells on one day of so many; 0 leaves statements out
    #[arg(long, default_value_t = 10)]
    step_days: usize,

    #[command(flatten)]
    output: output::Output,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
enum Roles {
    Combined,
    Apart,
}

type Steps = Vec<(&'static str, Measured)>;

#[tokio::main]
async fn main() -> Result<()> {
    let options = Options::parse();
    let mut runs = Vec::new();
    for &roles in &options.roles {
        for &sites in &options.sites {
            println!("{sites} sites, {roles:?}");
            runs.push(run(&options, roles, sites).await?);
        }
    }
    let machine = machine::describe();
    let report = Report { machine, runs };
    options
        .output
        .write("sites", &report.to_markdown(), &report)
}

async fn run(options: &Options, roles: Roles, sites: u64) -> Result<Run> {
    let mut cluster = Cluster::start(ClusterOptions {
        gateways: 2,
        serves_metrics: true,
        settles_in: WAIT_MAX,
        variables: vec![("QUORATE_THREADS".to_owned(), "1".to_owned())],
        ..ClusterOptions::new(&options.output.program)
    })
    .await?;
    let (mut steps, mut load) = (Steps::new(), roles.prepare(&mut cluster, sites).await?);
    let mut add = |name, measured| {
        println!("  {name}: {measured:?}");
        steps.push((name, measured));
    };

    let (all, one) = (cluster.path("all.csv"), cluster.path("one.csv"));
    fs::write(&all, country::csv(0..sites, "Market Road"))?;
    fs::write(&one, country::csv(0..1, "Station Road"))?;
    let imported = import(&cluster, roles, &all, (sites - 1, "Market Road"));
    add("an import", load.beside(true, imported).await?);
    let changed = import(&cluster, roles, &one, (0, "Station Road"));
    add("one changed address", load.beside(true, changed).await?);
    let exported = table(&cluster, &["admin", "sites", "list"], sites);
    add("an export", load.beside(true, exported).await?);

    let probes = cluster.gateway_metrics_addresses().to_vec();
    let env = cluster.env.clone();
    let restarted = restart(&mut cluster.gateways[1], roles.of(2), &probes[1], &env);
    add(
        "the other gateway's restart",
        load.beside(false, restarted).await?,
    );
    let started = env.monotonic();
    restart(&mut cluster.gateways[0], roles.of(1), &probes[0], &env).await?;
    let seconds = (env.monotonic() - started).as_secs_f64();
    let mut load = Load::new(&cluster, roles.public(), sites)?;
    let first = load.beside(true, async { Ok(()) }).await?;
    add("its own restart, then load", Measured { seconds, ..first });
    let pids = cluster.gateways.iter().filter_map(Process::pid);
    let resident_bytes = pids.map(machine::resident_bytes).collect::<Result<_>>()?;

    if options.step_days > 0 {
        let codes = (0..sites).map(country::code);
        let (mut restored, first_day) =
            month::restore(&mut cluster, codes, options.step_days).await?;
        let (mut load, first_day) = (
            roles.prepare(&mut restored, sites).await?,
            first_day.to_string(),
        );
        let command = ["admin", "report", "sites", "--from", &first_day];
        let reported = table(&restored, &command, 2 * sites);
        add("a month's statements", load.beside(true, reported).await?);
    }
    Ok(Run {
        roles,
        sites,
        steps,
        resident_bytes,
    })
}

impl Roles {
    /// The role of the gateway with this number.
    fn of(self, gateway: u16) -> &'static str {
        match (self, gateway) {
            (Roles::Combined, _) => "all",
            (Roles::Apart, 1) => "terminals",
            (Roles::Apart, _) => "public",
        }
    }

    /// The number of the gateway that the public reads.
    fn public(self) -> u16 {
        match self {
            Roles::Combined => 1,
            Roles::Apart => 2,
        }
    }

    /// Restarts the gateways with their roles, and warms them up.
    async fn prepare(self, cluster: &mut Cluster, sites: u64) -> Result<Load> {
        if self == Roles::Apart {
            let material = cluster.material(&Role::PublicGateway("gateway-2".to_owned()))?;
            let directory = cluster.path("gateway-2");
            let config: toml::Table =
                fs::read_to_string(directory.join("gateway.toml"))?.parse()?;
            for (key, pem) in [("cert", &material.cert_pem), ("key", &*material.key_pem)] {
                let name = config["tls"][key].as_str().context("not a file name")?;
                fs::write(directory.join(name), pem)?;
            }
        }
        let probes = cluster.gateway_metrics_addresses().to_vec();
        for ((gateway, probe), number) in cluster.gateways.iter_mut().zip(&probes).zip(1..) {
            restart(gateway, self.of(number), probe, &cluster.env).await?;
        }
        let mut load = Load::new(cluster, self.public(), sites)?;
        load.beside(true, async { Ok(()) }).await?;
        Ok(load)
    }
}

/// Returns when the gateway is ready.
async fn restart(gateway: &mut Process, role: &str, probe: &str, env: &Env) -> Result<()> {
    gateway.kill();
    gateway.start(&["--role", role])?;
    await_text(probe, "/ready", "ready", env).await
}

/// Returns when the public sees the site with this number in this street.
async fn import(
    cluster: &Cluster,
    roles: Roles,
    file: &Path,
    (site, street): (u64, &str),
) -> Result<()> {
    let mut command = cluster.cli().command(&["admin", "sites", "import"]);
    command.arg(file);
    let ended = spawn_blocking(move || command.output()).await??;
    ensure!(ended.status.success(), "the import has failed: {ended:?}");
    let path = format!("/v1/sites/{}", country::code(site));
    await_text(
        &cluster.public_address(roles.public()),
        &path,
        street,
        &cluster.env,
    )
    .await
}

/// Runs a command that prints a table with at least so many rows.
async fn table(cluster: &Cluster, arguments: &[&str], rows_min: u64) -> Result<()> {
    let (mut command, path) = (cluster.cli().command(arguments), cluster.path("table.csv"));
    command
        .args(["--format", "csv"])
        .stdout(fs::File::create(&path)?);
    let printed = move || {
        let ended = command.output()?;
        ensure!(ended.status.success(), "the command has failed: {ended:?}");
        let lines = fs::read_to_string(path)?.lines().count() as u64;
        ensure!(lines > rows_min, "only {lines} lines");
        Ok(())
    };
    spawn_blocking(printed).await?
}

async fn await_text(address: &str, path: &str, text: &str, env: &Env) -> Result<()> {
    let deadline = env.monotonic() + WAIT_MAX;
    loop {
        let target = (address.to_owned(), path.to_owned());
        let answer = spawn_blocking(move || http::get(&target.0, &target.1)).await?;
        if matches!(&answer, Ok((200, body)) if body.contains(text)) {
            return Ok(());
        }
        ensure!(env.monotonic() < deadline, "{path} answers {answer:?}");
        env.sleep(POLL).await;
    }
}
