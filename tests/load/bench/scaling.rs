//! Measures what counters notice while operators change the cluster: `make bench`.
//!
//! Clients call at a steady rate through all changes, and their history is checked at the end. Another cluster is loaded fully
//! with more and more shards, and a last one loses a disk.
//!
//! The report is printed and written to `dist/results/` as Markdown and JSON.

mod output;

use std::{
    fmt::Write as _,
    fs,
    ops::Range,
    sync::{Arc, mpsc},
    time::Duration,
};

use anyhow::Context as _;
use clap::Parser;
use quorate_check::{AnyHistory, Summary};
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    judge::judge,
    machine,
    recorder::Recorder,
    scheme::{self, Scheme},
    targets::Targets,
    with_cluster,
    workload::{Workload, WorkloadOptions},
};
use quorate_link::Env;
use quorate_proto::program::Program;
use quorate_storm::seen::Times;
use serde::Serialize;

// Targets.
const P99_RATIO_MAX: f64 = 2.0;
const PAUSE_MS_MAX: f64 = 100.0;

// The phases to which `PAUSE_MS_MAX` applies.
const LEADER_CHANGES: &str = "changes of the leader";
const SPLITS: &str = "split 1 → 64 shards";

const WARM_UP: Duration = Duration::from_secs(3);
/// Undisturbed time of a phase without a change.
const QUIET_TIME: Duration = Duration::from_secs(20);
/// Short changes are repeated until they have had this much.
const REPEATED_TIME: Duration = Duration::from_secs(6);
/// Both end after this time, however disturbed it was.
const WAITING_TIME_MAX: Duration = Duration::from_secs(120);
const STOP_TIME_MAX: Duration = Duration::from_secs(30);

/// The host of a virtual machine has disturbed an interval if it has stolen more than this. The kernel counts in steps of 10 ms.
const STOLEN_MAX: Duration = Duration::from_millis(10);
const STOLEN_INTERVAL: Duration = Duration::from_secs(1);

/// Until nodes have flushed their state and purged their logs, so that a new replica needs a snapshot.
const PURGE_TIME: Duration = Duration::from_secs(35);

/// Measure splits, moves and restarts under load.
#[derive(Parser, Debug)]
struct Options {
    /// Numbers of clients, each with 12.5 calls a second
    #[arg(long, value_delimiter = ',', default_value = "16")]
    clients: Vec<u32>,

    /// Time between two splits or moves [default: that of a cluster]
    #[arg(long)]
    step_pause_ms: Option<u16>,

    /// The ration program of the clients that call during the changes: the id of a shipped one, such as lk-fuel-2026, or a file [default: 100 units a week]
    #[arg(long, value_name = "ID|FILE", value_parser = scheme::read, requires = "report_dir")]
    scheme: Option<Program>,

    #[command(flatten)]
    output: output::Output,
}

#[derive(Debug, Serialize)]
struct Report {
    machine: machine::Machine,
    /// By number of clients.
    phases: Vec<(u32, Vec<Phase>)>,
    /// Shards, and sales a second with 512 clients.
    capacity: Vec<(u32, f64)>,
    refill: Refill,
}

/// From the start of a node with an empty disk until all its replicas vote.
#[derive(Debug, Default, Serialize)]
struct Refill {
    /// Size of the compressed tables that it has then.
    mib: f64,
    seconds: f64,
}

/// The calls that started during one change.
#[derive(Debug, Serialize)]
struct Phase {
    name: &'static str,
    seconds: f64,
    calls: usize,
    errors: usize,
    p50_ms: f64,
    p99_ms: f64,
    longest_ms: f64,
    /// Without the calls that the host has disturbed.
    undisturbed: Undisturbed,
}

#[derive(Debug, Serialize)]
struct Undisturbed {
    calls: usize,
    p99_ms: f64,
    /// Divided by that of the last phase without a change.
    p99_ratio: f64,
    longest_ms: f64,
}

/// The phases so far, in microseconds of the history.
struct Timeline {
    recorder: Arc<Recorder>,
    started_us: u64,
    phases: Vec<(&'static str, Range<u64>)>,
    disturbed: Vec<Range<u64>>,
    host: mpsc::Receiver<Range<u64>>,
}

fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let mut report = Report {
        machine: machine::describe(),
        phases: Vec::new(),
        capacity: Vec::new(),
        refill: Refill::default(),
    };
    let one_shard = || ClusterOptions {
        shards: 1,
        joining: 2,
        ..ClusterOptions::new(&options.output.program)
    };
    for clients in options.clients {
        let paced = ClusterOptions {
            step_pause_ms: options.step_pause_ms,
            ..one_shard()
        };
        with_cluster(paced, async |cluster| {
            report.phases.push((
                clients,
                change_under_load(cluster, options.scheme.as_ref(), clients).await?,
            ));
            Ok(())
        });
    }
    with_cluster(one_shard(), async |cluster| {
        for shards in [1, 4, 16, 64] {
            operate(cluster, &format!("shard split --until {shards}"))?;
            report.capacity.push((shards, capacity(cluster, 5)?));
        }
        Ok(())
    });
    let short_logs = ClusterOptions {
        log_keep_seconds: Some(0),
        snapshot_mib_per_second: None,
        ..ClusterOptions::new(&options.output.program)
    };
    with_cluster(short_logs, async |cluster| {
        report.refill = refill(cluster).await?;
        Ok(())
    });
    options
        .output
        .write("scaling", &report.to_markdown(), &report)
}

async fn change_under_load(
    cluster: &mut Cluster,
    program: Option<&Program>,
    clients: u32,
) -> anyhow::Result<Vec<Phase>> {
    let env = cluster.env.clone();
    let calls = WorkloadOptions {
        clients,
        interval: Duration::from_millis(80),
        ..WorkloadOptions::new(1)
    };
    let _awake = machine::Awake::start()?;
    let scheme = Scheme::install(cluster, program).await?;
    let workload = Workload::under(&scheme, cluster, calls).await?;
    // The clients connect and log in.
    env.sleep(WARM_UP).await;
    let mut timeline = Timeline::start(workload.recorder(), &env);

    timeline.rest("no change, 1 shard", &env).await;
    while timeline.lacks(REPEATED_TIME) {
        for node in [2, 3, 1] {
            let command = format!("shard transfer-leader --shard 1 --to {node}");
            operate(cluster, &command)?;
        }
    }
    timeline.end(LEADER_CHANGES);
    operate(cluster, "shard split --until 64")?;
    timeline.end(SPLITS);
    timeline.rest("no change, 64 shards", &env).await;
    while timeline.lacks(REPEATED_TIME) {
        for node in 1..=3 {
            cluster.node(node).ask_to_end()?;
            cluster.node(node).ended(&env, STOP_TIME_MAX).await?;
            cluster.node(node).start(&[])?;
            cluster.await_whole().await?;
        }
    }
    timeline.end("rolling restarts");
    for node in [4, 5] {
        cluster.node(node).start(&[])?;
    }
    cluster
        .await_status("the nodes have joined", async |status| {
            status.nodes.len() == 5
        })
        .await?;
    operate(cluster, "balance")?;
    timeline.end("3 → 5 nodes");
    timeline.rest("no change, 5 nodes", &env).await;
    for node in [4, 5] {
        operate(cluster, &format!("node drain {node}"))?;
    }
    timeline.end("5 → 3 nodes");
    timeline.rest("no change, 3 nodes", &env).await;
    operate(cluster, "shard merge --until 3")?;
    timeline.end("merge 64 → 3 shards");

    let history = workload.finish().await?;
    println!("{}", judge(cluster, &history, true).await?);
    let phases = timeline.summarise(&timeline.disturbed, &history);
    if phases.iter().any(|phase| phase.undisturbed.calls == 0) {
        return Ok(timeline.summarise(&[], &history));
    }
    Ok(phases)
}

/// The intervals that the host of a virtual machine disturbs, in microseconds of the history.
fn watch_host(recorder: Arc<Recorder>, env: &Env) -> mpsc::Receiver<Range<u64>> {
    let (sender, disturbed) = mpsc::channel();
    let clock = env.clone();
    env.spawn("host", async move {
        let sample = || (recorder.now_us(), machine::stolen_time());
        let (mut from_us, mut before) = sample();
        loop {
            clock.sleep(STOLEN_INTERVAL).await;
            let (to_us, stolen) = sample();
            if stolen - before > STOLEN_MAX && sender.send(from_us..to_us).is_err() {
                return;
            }
            (from_us, before) = (to_us, stolen);
        }
    });
    disturbed
}

/// Runs an operation to its end.
fn operate(cluster: &Cluster, command: &str) -> anyhow::Result<()> {
    let line = format!("admin {command} --watch");
    cluster
        .cli()
        .run(0, &line.split(' ').collect::<Vec<_>>())
        .map(drop)
}

async fn refill(cluster: &mut Cluster) -> anyhow::Result<Refill> {
    capacity(cluster, 40)?;
    cluster.env.sleep(PURGE_TIME).await;
    cluster.node(3).kill();
    cluster.wipe(3)?;
    let started = cluster.env.monotonic();
    cluster.node(3).start(&[])?;
    cluster.await_whole().await?;
    let seconds = (cluster.env.monotonic() - started).as_secs_f64();
    let files = fs::read_dir(cluster.path("node-3/data/db/state"))?;
    let bytes: u64 = files
        .filter_map(|file| Some(file.ok()?.metadata().ok()?.len()))
        .sum();
    Ok(Refill {
        mib: bytes as f64 / f64::from(1 << 20),
        seconds,
    })
}

fn capacity(cluster: &Cluster, seconds: u32) -> anyhow::Result<f64> {
    let line = format!("load --clients 512 --connections 8 --duration {seconds}s --checks 0");
    let result = cluster.cli().run(0, &line.split(' ').collect::<Vec<_>>())?;
    result["sales"]["per_second"]
        .as_f64()
        .context("the load reports no rate")
}

impl Timeline {
    fn start(recorder: Arc<Recorder>, env: &Env) -> Self {
        Self {
            started_us: recorder.now_us(),
            host: watch_host(recorder.clone(), env),
            recorder,
            phases: Vec::new(),
            disturbed: Vec::new(),
        }
    }

    /// Whether the current phase must go on to have this much undisturbed time.
    fn lacks(&mut self, time: Duration) -> bool {
        self.disturbed.extend(self.host.try_iter());
        let passed = Duration::from_micros(self.recorder.now_us() - self.started_us);
        let disturbed = self.disturbed.iter().filter(|it| it.end > self.started_us);
        let lost = Duration::from_micros(disturbed.map(|it| it.end - it.start).sum());
        passed < WAITING_TIME_MAX.min(time + lost)
    }

    /// Waits through a phase without a change.
    async fn rest(&mut self, name: &'static str, env: &Env) {
        while self.lacks(QUIET_TIME) {
            env.sleep(STOLEN_INTERVAL).await;
        }
        self.end(name);
    }

    /// Ends a phase, and starts the next one.
    fn end(&mut self, name: &'static str) {
        println!("measured: {name}");
        self.disturbed.extend(self.host.try_iter());
        let now_us = self.recorder.now_us();
        self.phases.push((name, self.started_us..now_us));
        self.started_us = now_us;
    }

    /// Summarises each phase, with these intervals as the disturbed ones.
    fn summarise(&self, disturbed: &[Range<u64>], history: &AnyHistory) -> Vec<Phase> {
        let mut quiet_p99_ms = f64::NAN;
        let phases = self.phases.iter().map(|(name, time)| {
            let mut phase = Phase::of(name, time, disturbed, history);
            let undisturbed = &mut phase.undisturbed;
            if name.starts_with("no change") {
                quiet_p99_ms = undisturbed.p99_ms;
            }
            undisturbed.p99_ratio = undisturbed.p99_ms / quiet_p99_ms;
            phase
        });
        phases.collect()
    }
}

impl Phase {
    fn of(
        name: &'static str,
        time_us: &Range<u64>,
        disturbed: &[Range<u64>],
        history: &AnyHistory,
    ) -> Self {
        let calls: Vec<_> = history.calls().collect();
        let calls = calls.iter().filter(|call| time_us.contains(&call.start_us));
        let is_undisturbed = |call: &&Summary<'_>| {
            let overlaps = |it: &Range<u64>| it.start < call.end_us && call.start_us < it.end;
            !disturbed.iter().any(overlaps)
        };
        let took = |call: &Summary<'_>| Duration::from_micros(call.end_us - call.start_us);
        let all = Times::of(calls.clone().map(took));
        let undisturbed = Times::of(calls.clone().filter(is_undisturbed).map(took));
        let ms = |times: &Times, share| times.at(share).as_secs_f64() * 1e3;
        Self {
            name,
            seconds: (time_us.end - time_us.start) as f64 / 1e6,
            calls: all.count(),
            errors: calls.filter(|call| call.failure.is_some()).count(),
            p50_ms: ms(&all, 0.5),
            p99_ms: ms(&all, 0.99),
            longest_ms: ms(&all, 1.0),
            undisturbed: Undisturbed {
                calls: undisturbed.count(),
                p99_ms: ms(&undisturbed, 0.99),
                p99_ratio: 1.0,
                longest_ms: ms(&undisturbed, 1.0),
            },
        }
    }
}

impl Report {
    fn to_markdown(&self) -> String {
        let mut text = format!(
            "# Changing a cluster under load\n\n{}. All nodes, the gateways and the clients share this machine.\n\n\
             The last four columns leave out each second in which the cores of a virtual machine waited for their host for more than \
             10 ms. If that would leave a phase without calls, they keep all calls. \
             Loops of the lowest priority keep the cores busy, so that they need not be woken.\n\n\
             | clients | during | seconds | calls | errors | p50 ms | p99 ms | longest ms \
             | calls kept | p99 ms | × last quiet p99 | longest ms |\n\
             |---:|---|---:|---:|---:|---:|---:|---:|---:|---:|---:|---:|\n",
            self.machine
        );
        let phases = self
            .phases
            .iter()
            .flat_map(|(clients, phases)| phases.iter().map(move |phase| (clients, phase)));
        for (clients, phase) in phases {
            let _ = writeln!(
                text,
                "| {clients} | {} | {:.1} | {} | {} | {:.1} | {:.1} | {:.0} | {} | {:.1} | {:.2} | {:.0} |",
                phase.name,
                phase.seconds,
                phase.calls,
                phase.errors,
                phase.p50_ms,
                phase.p99_ms,
                phase.longest_ms,
                phase.undisturbed.calls,
                phase.undisturbed.p99_ms,
                phase.undisturbed.p99_ratio,
                phase.undisturbed.longest_ms,
            );
        }
        text.push_str("\n| shards | sales a second, 512 clients |\n|---:|---:|\n");
        for (shards, per_second) in &self.capacity {
            let _ = writeln!(text, "| {shards} | {per_second:.0} |");
        }
        let Refill { mib, seconds } = self.refill;
        let per_gib = seconds / mib * 1024.0;
        let _ = writeln!(
            text,
            "\nAn empty disk was refilled with {mib:.0} MiB of tables in {seconds:.1} s: {per_gib:.0} s for a GiB at that rate."
        );
        format!("{text}\n{}", self.targets())
    }

    fn targets(&self) -> Targets {
        let phases = || self.phases.iter().flat_map(|(_, phases)| phases);
        let mut targets = Targets::default();
        let errors: usize = phases().map(|phase| phase.errors).sum();
        targets.add("no errors", &errors.to_string(), errors == 0);
        let ratios = phases().map(|phase| phase.undisturbed.p99_ratio);
        let ratio = ratios.fold(0.0, f64::max);
        targets.add(
            &format!("p99 of the calls kept: at most {P99_RATIO_MAX} × that without a change"),
            &format!("{ratio:.2}"),
            ratio <= P99_RATIO_MAX,
        );
        let pauses = phases().filter(|phase| [LEADER_CHANGES, SPLITS].contains(&phase.name));
        let longest = pauses.map(|phase| phase.longest_ms).fold(0.0, f64::max);
        targets.add(
            &format!(
                "longest call during splits and changes of the leader: at most {PAUSE_MS_MAX} ms"
            ),
            &format!("{longest:.0} ms"),
            longest <= PAUSE_MS_MAX,
        );
        targets
    }
}
