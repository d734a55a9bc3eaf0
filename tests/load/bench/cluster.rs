//! Throughput, latency and written bytes of three nodes and a gateway, their failover, and the [freshness] of public data.
//!
//! The history of each load is checked, because the figures of an incorrect cluster are worthless.

use std::{cell::Cell, time::Duration};

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use futures_util::future::try_join_all;
use quorate_harness::{
    checker,
    cluster::{Cluster, ClusterOptions},
    judge::{judge, judge_file},
    probe::new_holder_of_each_shard,
    recorder::Recorder,
    scheme::{self, Scheme},
};
use quorate_meter::{figure::median, figures, machine, report::Report};
use quorate_proto::program::Program;
use serde_json::Value;
use tokio::task::spawn_blocking;

use crate::{
    bench::{CALL_TIME_MAX, command, number, on_cluster, sites_file},
    freshness,
};

/// The kind of the calls, the clients and the connections of each closed loop.
const LOADS: [(&str, u32, u32); 4] = [
    ("sales", 64, 8),
    TARGET_LOAD,
    ("sales", 2000, 2000),
    ("checks", 512, 8),
];

/// The load to which the targets for throughput and latency apply.
const TARGET_LOAD: (&str, u32, u32) = ("sales", 512, 8);

const RETRY_PAUSE: Duration = Duration::from_millis(10);

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Rounds of each measurement; the report has the medians
    #[arg(long, default_value_t = 3)]
    rounds: usize,

    /// Seconds of each round
    #[arg(long, default_value_t = 10)]
    seconds: u64,

    /// Number of people who buy before the memory is measured
    #[arg(long, default_value_t = 1_000_000)]
    citizens: u64,

    /// The ration program: the id of a shipped one, such as lk-fuel-2026, or a file [default: 100 units a week]
    #[arg(long, value_name = "ID|FILE", value_parser = scheme::read)]
    scheme: Option<Program>,
}

pub(crate) async fn run(
    options: &Options,
    cluster: ClusterOptions,
    report: &mut Report,
) -> Result<()> {
    on_cluster(cluster, async |cluster| {
        let scheme = Scheme::install(cluster, options.scheme.as_ref()).await?;
        let (program, loads) = (
            scheme.program().id(),
            Loads {
                scheme,
                played: Cell::new(0),
                calls: Cell::new(0),
            },
        );
        loads.compare_counts(cluster).await?;
        loads.measure(cluster, options, report).await?;
        let longest_failover = fail_over(cluster, &loads.scheme, options.rounds, report).await?;
        report
            .targets
            .at_most("the longest failover, s", 2.0, longest_failover);
        // The probe's sales make the counts differ, so the exit code of this load says nothing.
        let morning = async |flags: &str| {
            let mut load = cluster
                .cli()
                .command(&Vec::from_iter(loads.line(cluster, flags).split(' ')));
            let ended = spawn_blocking(move || load.output()).await??;
            serde_json::from_slice(&ended.stdout)
                .with_context(|| format!("the morning has failed: {ended:?}"))
        };
        freshness::measure(cluster, options.seconds.max(10), morning, report).await?;
        loads.check_history(cluster)?;
        report.add(figures! { program: program.to_string(), checked_calls: loads.calls.get() });

        // Without a history, because listing all people would increase the memory.
        let citizens = options.citizens;
        let line = format!(
            "load --clients 512 --count {citizens} --citizens {citizens} --program {program}"
        );
        let (filled, bytes_per_sale) = load(cluster, &line).await?;
        let node_bytes = cluster
            .node_pids()?
            .into_iter()
            .map(machine::resident_bytes)
            .collect::<Result<Vec<_>>>()?;
        let per_second = &filled["sales"]["per_second"];
        report.add(
            figures! { filled: figures! { citizens, per_second, bytes_per_sale, node_bytes } },
        );
        Ok(())
    })
    .await
}

/// Gives each load its own people, and checks its history.
struct Loads {
    scheme: Scheme,
    played: Cell<u64>,
    /// Checked so far.
    calls: Cell<usize>,
}

impl Loads {
    fn line(&self, cluster: &Cluster, flags: &str) -> String {
        self.played.update(|played| played + 1);
        let (seed, program, history) = (
            self.played.get(),
            self.scheme.program().id(),
            cluster.path("load.jsonl"),
        );
        format!(
            "load {flags} --seed {seed} --program {program} --history {}",
            history.display()
        )
    }

    /// Checks the history of the last load.
    fn check_history(&self, cluster: &Cluster) -> Result<checker::Report> {
        let checked = judge_file(&cluster.path("load.jsonl"))?;
        self.calls.update(|calls| calls + checked.calls);
        Ok(checked)
    }

    /// Runs two loads on a cluster without other sales, whose counts must equal those of the loads.
    async fn compare_counts(&self, cluster: &Cluster) -> Result<()> {
        // Each customer asks for 30 % of the smallest ration, so that such a holder's fourth sale is denied.
        let (quantity, sites) = (
            (self.scheme.holders.units_max() * 3).div_ceil(10),
            sites_file(cluster, 20, "Market Road")?,
        );
        for flags in [
            format!("--count 20000 --qty {quantity} --checks 0.2"),
            format!("--profile morning --rate 800 --sites {sites}"),
        ] {
            let played = command(
                cluster,
                &self.line(cluster, &format!("{flags} --citizens 4000 --verify")),
            )
            .await?;
            let checked = self.check_history(cluster)?;
            println!("{checked}");
            ensure!(
                played["verify"]["agrees"] == true && played["sales"]["granted"] == checked.grants,
                "the cluster, the load and its history count differently: {played}"
            );
        }
        Ok(())
    }

    /// The loads alternate, so that a slow minute affects all of them.
    async fn measure(
        &self,
        cluster: &Cluster,
        &Options {
            rounds, seconds, ..
        }: &Options,
        report: &mut Report,
    ) -> Result<()> {
        let mut results = LOADS.map(|_| Vec::new());
        for _ in 0..rounds {
            for ((kind, clients, connections), results) in LOADS.into_iter().zip(&mut results) {
                let checks = u8::from(kind == "checks");
                let flags = format!(
                    "--clients {clients} --connections {connections} --checks {checks} --warmup 2s --duration {seconds}s"
                );
                let (played, bytes_per_sale) = load(cluster, &self.line(cluster, &flags)).await?;
                self.check_history(cluster)?;
                let of_kind = |field: &str| number(&played[kind], field);
                let ms = |name: &str| anyhow::Ok(of_kind(&format!("/latency_us/{name}"))? / 1e3);
                let cores = number(&played, "/generator_cores")?;
                results.push([
                    of_kind("/per_second")?,
                    ms("p50")?,
                    ms("p99")?,
                    ms("p99.9")?,
                    bytes_per_sale,
                    cores,
                ]);
            }
        }
        let mut bytes_max = 0.0_f64;
        for (load @ (kind, clients, connections), results) in LOADS.into_iter().zip(results) {
            let medians =
                std::array::from_fn(|figure| median(results.iter().map(|round| round[figure])));
            let [
                per_second,
                p50_ms,
                p99_ms,
                p999_ms,
                bytes_per_sale,
                generator_cores,
            ] = medians;
            let rounds = Vec::from_iter(results.iter().map(|round| round[0]));
            let row = figures! { kind, clients, connections, per_second, p50_ms, p99_ms, p999_ms, bytes_per_sale, generator_cores, rounds };
            report.add_row("loads", &row);
            bytes_max = bytes_max.max(bytes_per_sale);
            if load == TARGET_LOAD {
                report.targets.at_least(
                    &format!("sales a second of {clients} clients"),
                    10_000.0,
                    per_second,
                );
                report.targets.at_most("their p99, ms", 100.0, p99_ms);
            }
        }
        report
            .targets
            .at_most("bytes that a node writes for a sale", 1024.0, bytes_max);
        Ok(())
    }
}

/// Runs a load. Returns its report, and the bytes for each sale of the node that wrote most; NaN if there was no sale.
async fn load(cluster: &Cluster, line: &str) -> Result<(Value, f64)> {
    let written = || {
        cluster
            .node_pids()?
            .into_iter()
            .map(machine::written_bytes)
            .collect::<Result<Vec<_>>>()
    };
    let before = written()?;
    // A load that leaves an outcome unknown ends with an error.
    let played = command(cluster, line).await?;
    let most = written()?
        .into_iter()
        .zip(before)
        .map(|(after, before)| after - before)
        .max();
    let granted = number(&played, "/sales/granted")?;
    Ok((
        played,
        if granted == 0.0 {
            f64::NAN
        } else {
            most.unwrap_or(0) as f64 / granted
        },
    ))
}

/// Kills the node that leads most shards, several times. Returns the most seconds from a kill to the first grant on one of its shards.
async fn fail_over(
    cluster: &mut Cluster,
    scheme: &Scheme,
    rounds: usize,
    report: &mut Report,
) -> Result<f64> {
    let (recorder, env, mut longest) = (
        Recorder::under(scheme, cluster, CALL_TIME_MAX),
        cluster.env.clone(),
        0.0_f64,
    );
    for _ in 0..rounds {
        let terminal = cluster.terminal(0)?;
        terminal.log_in(CALL_TIME_MAX).await?;
        let people = new_holder_of_each_shard(cluster, scheme).await?;
        let leader = cluster.busiest_leader().await?;
        let shards = cluster.led_by(leader).await?;
        cluster.node(leader).kill();
        let killed = env.monotonic();
        let waits = shards.iter().map(async |shard| {
            let (citizen, request) = (
                *people.get(shard).context("a shard without a person")?,
                terminal.new_request_id(),
            );
            // Errors are expected until a new leader is elected; the same id makes the retry safe.
            while !recorder.sell(&terminal, citizen, request).await {
                env.sleep(RETRY_PAUSE).await;
            }
            anyhow::Ok((env.monotonic() - killed).as_secs_f64())
        });
        let seconds = try_join_all(waits).await?;
        report.add_row("failovers", &figures! { shards, seconds });
        longest = longest.max(
            seconds
                .into_iter()
                .reduce(f64::max)
                .context("the node led nothing")?,
        );
        cluster.node(leader).start(&[])?;
        cluster.await_whole().await?;
    }
    recorder.list_everybody(&cluster.terminal(0)?).await?;
    judge(cluster, &recorder.take(), false).await?;
    Ok(longest)
}
