//! `make test-alerts`: a real Prometheus watches a real cluster, and each injected fault must raise its alerts and no others.

mod dashboards;
mod files;
mod prometheus;
mod report;
mod sales;
mod scenarios;

use std::{
    collections::BTreeMap,
    env, fs,
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use clap::{Parser, builder::PossibleValuesParser};
use quorate_chaos::{capabilities::Capabilities, testbed::Testbed, volume};
use quorate_harness::{
    archive::Archive,
    cluster::{Cluster, ClusterOptions},
};
use quorate_link::Env;
use rand::{SeedableRng as _, rngs::StdRng};
use tokio::{
    runtime::Builder,
    signal::unix::{SignalKind, signal},
};

use prometheus::Prometheus;
use report::Observed;
use scenarios::{SCENARIOS, Scenario};

/// All intervals, windows and waiting times of the shipped files are divided by this.
const SPEED_UP: u32 = 10;

/// How long no alert may fire on the healthy cluster, and after a harmless fault: ten and five minutes with the shipped rules.
const HEALTHY_TIME: Duration = Duration::from_secs(60);
const HARMLESS_TIME: Duration = Duration::from_secs(30);

/// Alerts fire and clear long before this, also on a busy machine.
const WAIT_TIME_MAX: Duration = Duration::from_secs(240);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// It chooses the nodes that faults hit.
const SEED: u64 = 1;

/// Test the alerts and dashboards of deploy/monitoring with Prometheus and a cluster of real processes; needs root
#[derive(Parser)]
struct Options {
    /// The program under test [default: the one built together with this]
    #[arg(long)]
    program: Option<PathBuf>,

    /// Only these faults; the page of results is then not written
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(SCENARIOS.map(|it| it.name)))]
    faults: Vec<String>,

    /// The page of results
    #[arg(long, default_value = "dist/results/alerts.md")]
    report: PathBuf,
}

fn main() -> ExitCode {
    match run(&Options::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("test-alerts: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(options: &Options) -> anyhow::Result<()> {
    files::check()?;
    let directory = env::temp_dir().join(volume::run_directory_prefix() + "alerts");
    fs::create_dir_all(&directory)?;
    let runtime = Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()?;
    let rows = runtime.block_on(async {
        let mut terminate = signal(SignalKind::terminate())?;
        tokio::select! {
            rows = test(options, &directory) => rows,
            _ = tokio::signal::ctrl_c() => bail!("interrupted"),
            _ = terminate.recv() => bail!("interrupted"),
        }
    });
    // Fails if the files of a failed run are kept.
    let _kept = fs::remove_dir(&directory);
    let rows = rows?;
    println!("\n{}", report::table(&rows));
    if options.faults.is_empty() {
        options.report.parent().map_or(Ok(()), fs::create_dir_all)?;
        quorate_harness::results::write_page(&options.report, &report::page(&rows)?)?;
    }
    Ok(())
}

async fn test(options: &Options, directory: &Path) -> anyhow::Result<Vec<Observed>> {
    let mut testbed = start_cluster(options, directory).await?;
    let tested = async {
        // A cluster without a backup is not healthy.
        Archive::new(&testbed.cluster)?.create(&testbed.cluster)?;
        let _sales = sales::start(&testbed.cluster)?;
        let prometheus = Prometheus::start(&testbed.cluster).await?;
        test_healthy(&testbed.cluster, &prometheus).await?;
        let mut rows = Vec::new();
        let is_chosen = |name| options.faults.is_empty() || options.faults.contains(&name);
        for scenario in SCENARIOS.iter().filter(|it| is_chosen(it.name.to_owned())) {
            let row = test_fault(scenario, &mut testbed, &prometheus).await;
            rows.push(row.context(scenario.name)?);
            println!("{}: as expected", scenario.name);
        }
        testbed.ensure_no_panics()?;
        anyhow::Ok(rows)
    };
    let tested = tested.await;
    tested.with_context(|| format!("see the logs in {}", testbed.cluster.keep().display()))
}

async fn start_cluster(options: &Options, directory: &Path) -> anyhow::Result<Testbed> {
    let capabilities = Capabilities::probe(directory);
    let missing = capabilities.no_shim.as_ref();
    if let Some(why) = missing.or(capabilities.no_volumes.as_ref()) {
        bail!("faults of disks cannot be injected here: {why}");
    }
    let program = match &options.program {
        Some(program) => program.clone(),
        None => env::current_exe()?.with_file_name("quorate"),
    };
    let cluster = ClusterOptions {
        nodes: 4,
        zones: Some(3),
        shards: 3,
        rehearsed: true,
        serves_metrics: true,
        settles_in: WAIT_TIME_MAX,
        ..ClusterOptions::new(&program.to_string_lossy())
    };
    Testbed::start(cluster, &capabilities, directory.to_owned(), SEED).await
}

async fn test_healthy(cluster: &Cluster, prometheus: &Prometheus) -> anyhow::Result<()> {
    let mut watch = Watch::new(cluster, prometheus, Vec::new());
    watch.hold(HEALTHY_TIME).await.context("healthy")?;
    // Alerts that wait longer than that would be pending.
    watch.until_clear().await.context("healthy")?;
    println!("healthy: no alert");
    files::check_metrics(cluster)?;
    println!("metrics: promtool accepts them");
    let queries = dashboards::check(prometheus)?;
    println!("dashboards: all {queries} queries return data");
    Ok(())
}

async fn test_fault(
    scenario: &'static Scenario,
    testbed: &mut Testbed,
    prometheus: &Prometheus,
) -> anyhow::Result<Observed> {
    let mut rng = StdRng::seed_from_u64(SEED);
    testbed.note_replicas().await?;
    let permitted = [scenario.expected, &scenario.tolerated.concat()].concat();
    let mut watch = Watch::new(&testbed.cluster, prometheus, permitted);
    let mut fault = scenario.fault.inject(testbed, &mut rng).await?;
    if scenario.expected.is_empty() {
        watch.hold(HARMLESS_TIME).await?;
    } else {
        watch.until_fired(scenario.expected).await?;
    }
    let healed_at = testbed.env().monotonic();
    fault.heal(testbed, &mut rng).await?;
    let cleared_at = watch.until_clear().await?;
    Ok(Observed {
        scenario,
        cleared_after: cleared_at.saturating_sub(healed_at),
        delays: watch.delays,
    })
}

/// Follows the alerts from now on. Each method fails as soon as one fires that is not permitted.
struct Watch<'p> {
    prometheus: &'p Prometheus,
    permitted: Vec<&'static str>,
    /// By the monotonic clock.
    started_at: Duration,
    /// After which time each alert was first seen firing.
    delays: BTreeMap<String, Duration>,
    env: Env,
}

impl<'p> Watch<'p> {
    fn new(cluster: &Cluster, prometheus: &'p Prometheus, permitted: Vec<&'static str>) -> Self {
        Self {
            prometheus,
            permitted,
            started_at: cluster.env.monotonic(),
            delays: BTreeMap::new(),
            env: cluster.env.clone(),
        }
    }

    async fn hold(&mut self, time: Duration) -> anyhow::Result<()> {
        let until = self.env.monotonic() + time;
        while self.env.monotonic() < until {
            self.poll().await?;
        }
        Ok(())
    }

    async fn until_fired(&mut self, expected: &[&str]) -> anyhow::Result<()> {
        let give_up = self.env.monotonic() + WAIT_TIME_MAX;
        while let Some(alert) = expected.iter().find(|it| !self.delays.contains_key(**it)) {
            ensure!(self.env.monotonic() < give_up, "{alert} does not fire");
            self.poll().await?;
        }
        Ok(())
    }

    /// Waits until no alert fires or is pending. Returns since when none fires, by the monotonic clock.
    async fn until_clear(&mut self) -> anyhow::Result<Duration> {
        let mut quiet_since = self.env.monotonic();
        let give_up = quiet_since + WAIT_TIME_MAX;
        loop {
            let (alerts, now) = (self.poll().await?, self.env.monotonic());
            if alerts.is_empty() {
                return Ok(quiet_since);
            }
            if alerts.iter().any(|alert| alert.is_firing) {
                quiet_since = now;
            }
            ensure!(now < give_up, "these alerts do not clear: {alerts:?}");
        }
    }

    async fn poll(&mut self) -> anyhow::Result<Vec<prometheus::Alert>> {
        self.env.sleep(POLL_INTERVAL).await;
        let alerts = self.prometheus.alerts()?;
        let delay = self.env.monotonic() - self.started_at;
        for alert in alerts.iter().filter(|alert| alert.is_firing) {
            let is_permitted = self.permitted.contains(&alert.name.as_str());
            ensure!(is_permitted, "{} fires: {}", alert.name, alert.summary);
            self.delays.entry(alert.name.clone()).or_insert(delay);
        }
        Ok(alerts)
    }
}
