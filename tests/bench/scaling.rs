//! Measures what counters notice while operators change the cluster: `make bench`.
//!
//! Clients call at a steady rate through all changes, and their history is checked at the end. Another cluster is loaded fully
//! with more and more shards, and a last one loses a disk.
//!
//! The report is printed and written to `docs/bench/` as Markdown and JSON.

mod output;

use std::{fmt::Write as _, fs, ops::Range, sync::Arc, time::Duration};

use anyhow::Context as _;
use clap::Parser;
use quorate_check::history::{History, Reply};
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    judge::judge,
    machine,
    recorder::Recorder,
    with_cluster,
    workload::{Workload, WorkloadOptions},
};
use serde::Serialize;

const PROGRAM: &str = env!("CARGO_BIN_EXE_quorate");

const QUIET_TIME: Duration = Duration::from_secs(20);
const STOP_TIME_MAX: Duration = Duration::from_secs(30);

/// Until nodes have flushed their state and purged their logs, so that a new replica needs a snapshot.
const PURGE_TIME: Duration = Duration::from_secs(35);

/// Measure splits, moves and restarts under load.
#[derive(Parser, Debug)]
struct Options {
    /// Numbers of clients, each with 12.5 calls a second
    #[arg(long, value_delimiter = ',', default_value = "16,80")]
    clients: Vec<u32>,

    /// Time between two splits or moves [default: that of a cluster]
    #[arg(long)]
    step_pause_ms: Option<u16>,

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
    /// Divided by that of the last phase without a change.
    p99_ratio: f64,
    longest_ms: f64,
    /// See [`machine::stolen_time`].
    stolen_ms_per_second: f64,
}

/// The phases so far, in microseconds of the history, and the time that was stolen during each.
struct Timeline {
    recorder: Arc<Recorder>,
    started_us: u64,
    stolen_before: Duration,
    phases: Vec<(&'static str, Range<u64>, Duration)>,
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
        ..ClusterOptions::new(PROGRAM)
    };
    for clients in options.clients {
        let paced = ClusterOptions {
            step_pause_ms: options.step_pause_ms,
            ..one_shard()
        };
        with_cluster(paced, async |cluster| {
            report
                .phases
                .push((clients, change_under_load(cluster, clients).await?));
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
        ..ClusterOptions::new(PROGRAM)
    };
    with_cluster(short_logs, async |cluster| {
        report.refill = refill(cluster).await?;
        Ok(())
    });
    options
        .output
        .write("scaling", &report.to_markdown(), &report)
}

async fn change_under_load(cluster: &mut Cluster, clients: u32) -> anyhow::Result<Vec<Phase>> {
    let env = cluster.env.clone();
    let calls = WorkloadOptions {
        clients,
        interval: Duration::from_millis(80),
        ..WorkloadOptions::new(1)
    };
    let workload = Workload::start(cluster, calls)?;
    // The clients connect and log in.
    env.sleep(QUIET_TIME / 8).await;
    let recorder = workload.recorder();
    let mut timeline = Timeline {
        started_us: recorder.now_us(),
        stolen_before: machine::stolen_time(),
        recorder,
        phases: Vec::new(),
    };

    env.sleep(QUIET_TIME).await;
    timeline.end("no change, 1 shard");
    for node in [2, 3, 1] {
        operate(
            cluster,
            &format!("shard transfer-leader --shard 1 --to {node}"),
        )?;
    }
    timeline.end("3 changes of the leader");
    operate(cluster, "shard split --until 64")?;
    timeline.end("split 1 → 64 shards");
    env.sleep(QUIET_TIME).await;
    timeline.end("no change, 64 shards");
    for node in 1..=3 {
        cluster.node(node).ask_to_end()?;
        cluster.node(node).ended(&env, STOP_TIME_MAX).await?;
        cluster.node(node).start(&[])?;
        cluster.await_whole().await?;
    }
    timeline.end("rolling restart");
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
    env.sleep(QUIET_TIME).await;
    timeline.end("no change, 5 nodes");
    for node in [4, 5] {
        operate(cluster, &format!("node drain {node}"))?;
    }
    timeline.end("5 → 3 nodes");

    let history = workload.finish().await?;
    println!("{}", judge(cluster, &history, true).await?);
    let mut quiet_p99_ms = f64::NAN;
    let phases = timeline.phases.into_iter().map(|(name, time, stolen)| {
        let mut phase = Phase::of(name, &time, stolen, &history);
        if name.starts_with("no change") {
            quiet_p99_ms = phase.p99_ms;
        }
        phase.p99_ratio = phase.p99_ms / quiet_p99_ms;
        phase
    });
    Ok(phases.collect())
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
    /// Ends a phase, and starts the next one.
    fn end(&mut self, name: &'static str) {
        println!("measured: {name}");
        let now_us = self.recorder.now_us();
        let stolen = machine::stolen_time();
        self.phases
            .push((name, self.started_us..now_us, stolen - self.stolen_before));
        (self.started_us, self.stolen_before) = (now_us, stolen);
    }
}

impl Phase {
    fn of(name: &'static str, time_us: &Range<u64>, stolen: Duration, history: &History) -> Self {
        let calls = history
            .records
            .iter()
            .filter(|call| time_us.contains(&call.start_us));
        let mut took_us: Vec<u64> = calls
            .clone()
            .map(|call| call.end_us - call.start_us)
            .collect();
        took_us.sort_unstable();
        let percentile_ms = |percent: usize| {
            let at = took_us.len().saturating_sub(1) * percent / 100;
            took_us.get(at).map_or(f64::NAN, |us| *us as f64 / 1e3)
        };
        let seconds = (time_us.end - time_us.start) as f64 / 1e6;
        Self {
            name,
            seconds,
            calls: took_us.len(),
            errors: calls
                .filter(|call| matches!(call.reply, Reply::NotDone { .. } | Reply::Unknown { .. }))
                .count(),
            p50_ms: percentile_ms(50),
            p99_ms: percentile_ms(99),
            p99_ratio: 1.0,
            longest_ms: percentile_ms(100),
            stolen_ms_per_second: stolen.as_secs_f64() * 1e3 / seconds,
        }
    }
}

impl Report {
    fn to_markdown(&self) -> String {
        let mut text = format!(
            "# Changing a cluster under load\n\n{}. All nodes, the gateways and the clients share this machine.\n\n\
             Targets: no errors; p99 at most twice that without a change; no call waits more than 100 ms for a split or a new \
             leader.\n\n\
             Stolen: milliseconds a second for which the cores of a virtual machine waited for their host.\n\n\
             | clients | during | seconds | calls | errors | p50 ms | p99 ms | × last quiet p99 | longest ms | stolen |\n\
             |---:|---|---:|---:|---:|---:|---:|---:|---:|---:|\n",
            self.machine
        );
        let phases = self
            .phases
            .iter()
            .flat_map(|(clients, phases)| phases.iter().map(move |phase| (clients, phase)));
        for (clients, phase) in phases {
            let _ = writeln!(
                text,
                "| {clients} | {} | {:.1} | {} | {} | {:.1} | {:.1} | {:.2} | {:.0} | {:.0} |",
                phase.name,
                phase.seconds,
                phase.calls,
                phase.errors,
                phase.p50_ms,
                phase.p99_ms,
                phase.p99_ratio,
                phase.longest_ms,
                phase.stolen_ms_per_second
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
        text
    }
}
