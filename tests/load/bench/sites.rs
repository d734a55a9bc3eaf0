//! Sales and public requests beside all work that grows with the number of sites.
//!
//! Each size runs on a cluster of its own, once with gateways that serve everybody, and once with one for terminals and one for the
//! public. Each server has one worker thread.

use std::{cell::Cell, collections::BTreeMap, fs, time::Duration};

use anyhow::{Context as _, Result, ensure};
use clap::{Args, ValueEnum};
use quorate_client::public::PublicReader;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions, Process},
    http,
};
use quorate_link::{Env, Role};
use quorate_meter::{
    calls::{Calls, Pace},
    figures, machine,
    report::Report,
};
use serde::Serialize;
use tokio::task::spawn_blocking;

use crate::{
    backups,
    bench::{CALL_TIME_MAX, Cost, Seller, command, on_cluster, one_unit, sites_file},
    country,
};

const SALES_PER_SECOND: u32 = 200;
/// Public requests are sent one after the other.
const REQUESTS: Pace = Pace {
    rate: Some(20.0),
    at_once: 1,
};
/// Short work is followed by more load, so that its percentiles mean something.
const LOAD_TIME_MIN: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(50);
const WAIT_MAX: Duration = Duration::from_secs(600);

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// The numbers of sites, ascending
    #[arg(long, value_delimiter = ',', default_value = "53300,533000")]
    sites: Vec<u64>,

    /// Whether gateways serve both terminals and the public
    #[arg(long, value_delimiter = ',', default_value = "combined,apart")]
    roles: Vec<Roles>,

    /// In the month of statements, each site sells on one day of so many; 0 leaves statements out
    #[arg(long, default_value_t = 10)]
    step_days: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
enum Roles {
    Combined,
    Apart,
}

#[derive(Serialize)]
struct Step {
    name: &'static str,
    seconds: f64,
    sales: Calls,
    /// `None`: the public was not served.
    requests: Option<Calls>,
    /// The upper bound of the longest block of a worker in any server that sells; 0 if none was counted.
    blocked_ms: u64,
}

pub(crate) async fn run(
    options: &Options,
    mut cluster: ClusterOptions,
    report: &mut Report,
) -> Result<()> {
    (cluster.gateways, cluster.serves_metrics, cluster.settles_in) = (2, true, WAIT_MAX);
    cluster
        .variables
        .push(("QUORATE_THREADS".to_owned(), "1".to_owned()));
    for &roles in &options.roles {
        let mut runs = Vec::new();
        for &sites in &options.sites {
            let run = async |cluster: &mut Cluster| {
                take_steps(cluster, roles, sites, options.step_days, report).await
            };
            let steps = runs.push_mut(on_cluster(cluster.clone(), run).await?);
            steps
                .iter()
                .for_each(|step| report.add_row("steps", &figures! { roles, sites }.and(step)));
        }
        let (smallest, largest, targets) = (&runs[0], &runs[runs.len() - 1], &mut report.targets);
        let calls = largest
            .iter()
            .flat_map(|step| step.requests.iter().chain([&step.sales]));
        targets.prefix = format!("{roles:?}: ");
        targets.at_most(
            "sales and requests that fail",
            0.0,
            calls.clone().map(|calls| calls.failed as f64).sum(),
        );
        targets.at_most(
            "their p99 in any step, ms",
            250.0,
            calls.map(|calls| calls.p99_ms).fold(0.0, f64::max),
        );
        if let [fewest, .., most] = options.sites[..] {
            let ratios = largest
                .iter()
                .zip(smallest)
                .map(|(large, small)| large.seconds / small.seconds);
            let per_site = ratios.fold(0.0, f64::max) * fewest as f64 / most as f64;
            targets.at_most(
                "time for each site in any step, against the smallest size",
                1.5,
                per_site,
            );
        }
    }
    Ok(())
}

async fn take_steps(
    cluster: &mut Cluster,
    roles: Roles,
    sites: u64,
    step_days: usize,
    report: &mut Report,
) -> Result<Vec<Step>> {
    let (env, load, mut steps) = (
        cluster.env.clone(),
        roles.prepare(cluster, sites).await?,
        Vec::new(),
    );
    for (name, count, street) in [
        ("an import", sites, "Market Road"),
        ("one changed address", 1, "Station Road"),
    ] {
        let file = sites_file(cluster, count, street)?;
        // An import ends when the public sees its last site.
        let imported = async {
            command(cluster, &format!("admin sites import {file}")).await?;
            await_text(
                &load.public,
                &format!("/v1/sites/{}", country::code(count - 1)),
                street,
                &env,
            )
            .await
        };
        steps.push(load.beside(name, true, imported).await?);
    }
    steps.push(
        load.beside(
            "an export",
            true,
            table(cluster, "admin sites list --format csv", sites),
        )
        .await?,
    );
    steps.push(
        load.beside(
            "the other gateway's restart",
            false,
            roles.restart(cluster, 1),
        )
        .await?,
    );
    let started = env.monotonic();
    roles.restart(cluster, 0).await?;
    let seconds = (env.monotonic() - started).as_secs_f64();
    let load = Load::new(cluster, roles, sites)?;
    steps.push(Step {
        seconds,
        ..load
            .beside("its own restart, then load", true, async { Ok(()) })
            .await?
    });
    let pids = cluster.gateways.iter().filter_map(Process::pid);
    let resident_bytes = pids
        .map(machine::resident_bytes)
        .collect::<Result<Vec<_>>>()?;
    report.add_row("gateways", &figures! { roles, sites, resident_bytes });
    if step_days > 0 {
        let codes = Vec::from_iter((0..sites).map(country::code));
        let (mut restored, statements) = backups::restore_month(cluster, &codes, step_days).await?;
        let load = roles.prepare(&mut restored, sites).await?;
        steps.push(
            load.beside(
                "a month's statements",
                true,
                table(&restored, &statements, 2 * sites),
            )
            .await?,
        );
    }
    Ok(steps)
}

impl Roles {
    /// Restarts the gateways with their roles, and warms them up.
    async fn prepare(self, cluster: &mut Cluster, sites: u64) -> Result<Load> {
        if self == Roles::Apart {
            let material = cluster.material(&Role::PublicGateway("gateway-2".to_owned()))?;
            let directory = cluster.path("gateway-2");
            let config: toml::Table =
                fs::read_to_string(directory.join("gateway.toml"))?.parse()?;
            for (key, pem) in [("cert", &material.cert_pem), ("key", &*material.key_pem)] {
                fs::write(
                    directory.join(config["tls"][key].as_str().context("not a file name")?),
                    pem,
                )?;
            }
        }
        for gateway in 0..2 {
            self.restart(cluster, gateway).await?;
        }
        let load = Load::new(cluster, self, sites)?;
        load.beside("the warm-up", true, async { Ok(()) }).await?;
        Ok(load)
    }

    /// Returns when the gateway with this index is ready.
    async fn restart(self, cluster: &mut Cluster, gateway: usize) -> Result<()> {
        let role = if self == Roles::Apart {
            ["terminals", "public"][gateway]
        } else {
            "all"
        };
        cluster.gateways[gateway].kill();
        cluster.gateways[gateway].start(&["--role", role])?;
        await_text(
            &cluster.gateway_metrics_addresses()[gateway],
            "/ready",
            "ready",
            &cluster.env,
        )
        .await
    }
}

/// Runs a command that prints a table with at least so many rows.
async fn table(cluster: &Cluster, line: &str, rows_min: u64) -> Result<()> {
    Cost::of(cluster, line)
        .await?
        .rows(rows_min)
        .await
        .map(drop)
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

/// Sales at the first gateway, and requests to the public API.
struct Load {
    seller: Seller,
    /// The address of the public API.
    public: String,
    sites: u64,
    /// The addresses of the metrics of the servers that sell.
    sellers: Vec<String>,
    env: Env,
}

impl Load {
    fn new(cluster: &Cluster, roles: Roles, sites: u64) -> Result<Self> {
        Ok(Self {
            seller: Seller::new(cluster, SALES_PER_SECOND, one_unit)?,
            public: cluster.public_address(if roles == Roles::Apart { 2 } else { 1 }),
            sites,
            sellers: [
                cluster.node_metrics_addresses(),
                &cluster.gateway_metrics_addresses()[..1],
            ]
            .concat(),
            env: cluster.env.clone(),
        })
    }

    async fn beside(
        &self,
        name: &'static str,
        reads_public: bool,
        work: impl Future<Output = Result<()>>,
    ) -> Result<Step> {
        let (env, before) = (&self.env, self.blocks()?);
        let selling = self.seller.beside(async {
            let started = env.monotonic();
            work.await?;
            let time = env.monotonic() - started;
            env.sleep(LOAD_TIME_MIN.saturating_sub(time)).await;
            Ok(time.as_secs_f64())
        });
        let idle_reader = Cell::new(Some(PublicReader::new(self.public.clone(), env.clone())));
        let read = async |number| {
            let mut reader = idle_reader
                .take()
                .context("only one request is under way")?;
            let answer = reader
                .get(&country::request(number, self.sites), CALL_TIME_MAX)
                .await;
            idle_reader.set(Some(reader));
            // A site that is not imported yet is not found.
            Ok(answer.is_ok_and(|answer| matches!(answer.status.as_u16(), 200 | 400 | 404)))
        };
        let (requests, (sales, seconds)) = if reads_public {
            let (requests, sold) = REQUESTS.during(selling, read).await?;
            (Some(requests), sold?)
        } else {
            (None, selling.await?)
        };
        // The buckets are cumulative, so the longest block is in the first bucket that has all new blocks.
        let added = Vec::from_iter(
            self.blocks()?
                .into_iter()
                .map(|(bound_ms, count)| (bound_ms, count - before[&bound_ms])),
        );
        let longest = added
            .iter()
            .find(|(_, count)| *count > 0 && *count == added[added.len() - 1].1);
        Ok(Step {
            name,
            seconds,
            sales,
            requests,
            blocked_ms: longest.map_or(0, |(bound_ms, _)| *bound_ms),
        })
    }

    /// The blocks so far of at most so many milliseconds, in all servers that sell.
    fn blocks(&self) -> Result<BTreeMap<u64, u64>> {
        let mut blocks = BTreeMap::new();
        for address in &self.sellers {
            for line in http::get(address, "/metrics")?.1.lines() {
                if let Some((_, rest)) = line.split_once("_workers_blocked_seconds_bucket{le=\"") {
                    let (bound, count) = rest.split_once("\"} ").context("not a bucket")?;
                    let bound_ms = (bound.parse::<f64>()? * 1e3) as u64;
                    *blocks.entry(bound_ms).or_default() += count.parse::<u64>()?;
                }
            }
        }
        Ok(blocks)
    }
}
