//! What counters notice while operators change the cluster.
//!
//! Clients call at a steady rate through all changes, and their history is checked at the end. Another cluster is loaded fully
//! with more and more shards, and a last one loses a disk.

use std::{
    ops::Range,
    sync::{Arc, mpsc},
    time::Duration,
};

use anyhow::Result;
use clap::Args;
use quorate_check::history::{History, Summary};
use quorate_driver::Latencies;
use quorate_harness::{
    cluster::{Cluster, ClusterOptions},
    judge::judge,
    recorder::Recorder,
    scheme::{self, Scheme},
    workload::{Workload, WorkloadOptions},
};
use quorate_link::Env;
use quorate_meter::{figures, machine, report::Report};
use quorate_proto::program::Program;

use crate::bench::{command, on_cluster, sell};

// The phases whose longest call has a target.
const LEADER_CHANGES: &str = "changes of the leader";
const SPLITS: &str = "split 1 → 64 shards";

const WARM_UP: Duration = Duration::from_secs(3);
/// Undisturbed time of a phase without a change.
const QUIET_TIME: Duration = Duration::from_secs(20);
/// Short changes are repeated until they have had this much.
const REPEATED_TIME: Duration = Duration::from_secs(6);
/// Both end after this time, however disturbed it was.
const WAITING_TIME_MAX: Duration = Duration::from_secs(120);

/// The host of a virtual machine has disturbed an interval if it has stolen more than this. The kernel counts in steps of 10 ms.
const STOLEN_MAX: Duration = Duration::from_millis(10);
const STOLEN_INTERVAL: Duration = Duration::from_secs(1);

/// Until nodes have flushed their state and purged their logs, so that a new replica needs a snapshot.
const PURGE_TIME: Duration = Duration::from_secs(35);

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Numbers of clients, each with 12.5 calls a second
    #[arg(long, value_delimiter = ',', default_value = "16")]
    clients: Vec<u32>,

    /// Time between two splits or moves [default: that of a cluster]
    #[arg(long)]
    step_pause_ms: Option<u16>,

    /// The ration program of the clients that call during the changes: the id of a shipped one, such as lk-fuel-2026, or a file [default: 100 units a week]
    #[arg(long, value_name = "ID|FILE", value_parser = scheme::read)]
    scheme: Option<Program>,
}

/// The phases so far, in microseconds of the history.
struct Timeline {
    recorder: Arc<Recorder>,
    started_us: u64,
    phases: Vec<(&'static str, Range<u64>)>,
    disturbed: Vec<Range<u64>>,
    host: mpsc::Receiver<Range<u64>>,
}

pub(crate) async fn run(
    options: &Options,
    mut cluster: ClusterOptions,
    report: &mut Report,
) -> Result<()> {
    let one_shard = ClusterOptions {
        shards: 1,
        joining: 2,
        ..cluster.clone()
    };
    for &clients in &options.clients {
        let paced = ClusterOptions {
            step_pause_ms: options.step_pause_ms,
            ..one_shard.clone()
        };
        on_cluster(paced, async |cluster| {
            change_under_load(cluster, options.scheme.as_ref(), clients, report).await
        })
        .await?;
    }
    on_cluster(one_shard, async |cluster| {
        for shards in [1, 4, 16, 64] {
            operate(cluster, &format!("shard split --until {shards}")).await?;
            let sales_per_second = sell(cluster, "--clients 512 --duration 5s").await?;
            report.add_row("capacity", &figures! { shards, sales_per_second });
        }
        Ok(())
    })
    .await?;
    (cluster.log_keep_seconds, cluster.snapshot_mib_per_second) = (Some(0), None);
    on_cluster(cluster, async |cluster| refill(cluster, report).await).await
}

async fn change_under_load(
    cluster: &mut Cluster,
    program: Option<&Program>,
    clients: u32,
    report: &mut Report,
) -> Result<()> {
    let env = cluster.env.clone();
    let calls = WorkloadOptions {
        clients,
        interval: Duration::from_millis(80),
        ..WorkloadOptions::new(1)
    };
    let _awake = machine::keep_awake()?;
    let scheme = Scheme::install(cluster, program).await?;
    let workload = Workload::under(&scheme, cluster, calls).await?;
    // The clients connect and log in.
    env.sleep(WARM_UP).await;
    let mut timeline = Timeline::start(workload.recorder(), &env);

    timeline.rest("no change, 1 shard", &env).await;
    while timeline.lacks(REPEATED_TIME) {
        for node in [2, 3, 1] {
            operate(
                cluster,
                &format!("shard transfer-leader --shard 1 --to {node}"),
            )
            .await?;
        }
    }
    timeline.end(LEADER_CHANGES);
    operate(cluster, "shard split --until 64").await?;
    timeline.end(SPLITS);
    timeline.rest("no change, 64 shards", &env).await;
    while timeline.lacks(REPEATED_TIME) {
        for node in 1..=3 {
            cluster.node(node).stop(&env).await?;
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
    operate(cluster, "balance").await?;
    timeline.end("3 → 5 nodes");
    timeline.rest("no change, 5 nodes", &env).await;
    for node in [4, 5] {
        operate(cluster, &format!("node drain {node}")).await?;
    }
    timeline.end("5 → 3 nodes");
    timeline.rest("no change, 3 nodes", &env).await;
    operate(cluster, "shard merge --until 3").await?;
    timeline.end("merge 64 → 3 shards");

    let history = workload.finish().await?;
    println!("{}", judge(cluster, &history, true).await?);
    timeline.report(clients, &history, report);
    Ok(())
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
async fn operate(cluster: &Cluster, operation: &str) -> Result<()> {
    command(cluster, &format!("admin {operation} --watch"))
        .await
        .map(drop)
}

/// Measures the time from the start of a node with an empty disk until all its replicas vote.
async fn refill(cluster: &mut Cluster, report: &mut Report) -> Result<()> {
    sell(cluster, "--clients 512 --duration 40s").await?;
    cluster.env.sleep(PURGE_TIME).await;
    cluster.node(3).kill();
    cluster.wipe(3)?;
    let started = cluster.env.monotonic();
    cluster.node(3).start(&[])?;
    cluster.await_whole().await?;
    let seconds = (cluster.env.monotonic() - started).as_secs_f64();
    let table_bytes = machine::bytes_below(&cluster.path("node-3/data/db/state"));
    let seconds_per_gib = seconds * f64::from(1 << 30) / table_bytes as f64;
    report.add(figures! { refill: figures! { table_bytes, seconds, seconds_per_gib } });
    Ok(())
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

    /// Reports the calls that started in each phase. The calls that are "kept" leave out each second that the host has disturbed, unless
    /// that would leave a phase without calls.
    fn report(&self, clients: u32, history: &History, report: &mut Report) {
        let calls = Vec::from_iter(history.calls());
        let of_phase = |time_us: &Range<u64>| {
            Vec::from_iter(calls.iter().filter(|call| time_us.contains(&call.start_us)))
        };
        let is_disturbed = |call: &&Summary<'_>| {
            self.disturbed
                .iter()
                .any(|time| time.start < call.end_us && call.start_us < time.end)
        };
        let keeps_all = self
            .phases
            .iter()
            .any(|(_, time_us)| of_phase(time_us).iter().all(is_disturbed));
        let took = |call: &&Summary<'_>| Duration::from_micros(call.end_us - call.start_us);
        let spread = |times: &Latencies| figures! { calls: times.count(), p50_ms: times.ms_at(0.5), p99_ms: times.ms_at(0.99), longest_ms: times.ms_at(1.0) };
        let (mut quiet_p99_ms, mut all_errors, mut ratio_max, mut pause_ms) =
            (f64::NAN, 0, 0.0_f64, 0.0_f64);
        for (during, time_us) in &self.phases {
            let calls = of_phase(time_us);
            let all = Latencies::from_iter(calls.iter().map(took));
            let kept = Latencies::from_iter(
                calls
                    .iter()
                    .filter(|call| keeps_all || !is_disturbed(call))
                    .map(took),
            );
            if during.starts_with("no change") {
                quiet_p99_ms = kept.ms_at(0.99);
            } else if [LEADER_CHANGES, SPLITS].contains(during) {
                pause_ms = pause_ms.max(all.ms_at(1.0));
            }
            let (errors, p99_ratio) = (
                calls.iter().filter(|call| call.failure.is_some()).count(),
                kept.ms_at(0.99) / quiet_p99_ms,
            );
            let seconds = (time_us.end - time_us.start) as f64 / 1e6;
            report.add_row("phases", &figures! { clients, during, seconds, errors, all: spread(&all), kept: spread(&kept), p99_ratio });
            (all_errors, ratio_max) = (all_errors + errors, ratio_max.max(p99_ratio));
        }
        let targets = &mut report.targets;
        targets.prefix = format!("{clients} clients: ");
        targets.at_most("errors", 0.0, all_errors as f64);
        targets.at_most(
            "p99 of the calls kept, against the last phase without a change",
            2.0,
            ratio_max,
        );
        targets.at_most(
            "the longest call during splits and changes of the leader, ms",
            100.0,
            pause_ms,
        );
    }
}
