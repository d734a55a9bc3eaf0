//! The report, for people and for programs.

use std::fmt::Write as _;

use quorate_harness::{machine::Machine, median, targets::Targets};
use serde::Serialize;

use crate::failover::Failover;
use crate::freshness::Freshness;
use crate::throughput::{Filled, Measured, TARGET_LOAD};

// Targets.
const SALES_PER_SECOND_MIN: f64 = 10_000.0;
const SALE_P99_MS_MAX: f64 = 100.0;
const FAILOVER_SECONDS_MAX: f64 = 2.0;
const BYTES_PER_SALE_MAX: f64 = 1024.0;
const PUBLIC_P99_MS_MAX: f64 = 2000.0;
const STOCK_P99_MS_MAX: f64 = 1000.0;

/// All measurements.
#[derive(Debug, Serialize)]
pub(crate) struct Report {
    pub(crate) machine: Machine,
    /// `None`: the cluster's own.
    pub(crate) program: Option<String>,
    pub(crate) rounds: usize,
    pub(crate) seconds: u64,
    pub(crate) loads: Vec<Measured>,
    pub(crate) failovers: Vec<Failover>,
    pub(crate) freshness: Freshness,
    pub(crate) filled: Filled,
    /// Checked calls: those of all loads except the last.
    pub(crate) judged_calls: usize,
}

impl Report {
    pub(crate) fn to_markdown(&self) -> String {
        let mut text = String::from("# Throughput and latency\n\n");
        if let Some(program) = &self.program {
            let _ = writeln!(text, "Under the program `{program}`.");
        }
        let (rounds, seconds) = (self.rounds, self.seconds);
        let _ = writeln!(
            text,
            "Three nodes, eight shards, one gateway, TLS everywhere, every sale synced on a majority.\n\
             {}; nodes, gateway and load together.\nMedians of {rounds} rounds of {seconds} s.\n",
            self.machine
        );
        text.push_str(
            "| load | per second | p50 ms | p99 ms | p99.9 ms | bytes a sale and node |\n\
             |---|---:|---:|---:|---:|---:|\n",
        );
        for load in &self.loads {
            let bytes = load
                .bytes_per_sale
                .map_or(String::new(), |bytes| format!("{bytes:.0}"));
            let _ = writeln!(
                text,
                "| {} | {:.0} | {:.1} | {:.1} | {:.1} | {bytes} |",
                load.load, load.per_second, load.p50_ms, load.p99_ms, load.p99_9_ms
            );
        }
        let last = self.failovers.iter().map(|f| f.last_seconds);
        let longest = self.longest_failover_seconds();
        let _ = writeln!(
            text,
            "\nLeader killed (SIGKILL) until every one of its shards grants again: median {:.2} s, longest \
             {longest:.2} s of {} kills.\n",
            median(last),
            self.failovers.len(),
        );
        let freshness = &self.freshness;
        let _ = writeln!(
            text,
            "A sale until the public sees it, in a morning of {:.0} sales a second: p50 {:.0} ms, p99 {:.0} ms \
             ({} probes). Oldest sale not yet at its site: p50 {:.0} ms, p99 {:.0} ms.\n",
            freshness.arrivals_per_second,
            freshness.seen_p50_ms,
            freshness.seen_p99_ms,
            freshness.probes,
            freshness.outbox_lag_p50_ms,
            freshness.outbox_lag_p99_ms,
        );
        let mebibytes: Vec<String> = self
            .filled
            .node_resident_bytes
            .iter()
            .map(|bytes| format!("{} MiB", bytes >> 20))
            .collect();
        let _ = writeln!(
            text,
            "After sales to {} people at {:.0} a second: {:.0} bytes written a sale and node; memory of the \
             nodes {}.",
            self.filled.citizens,
            self.filled.per_second,
            self.filled.bytes_per_sale,
            mebibytes.join(", ")
        );
        let _ = writeln!(
            text,
            "\nThe histories of all other loads were checked: {} calls, no violation.",
            self.judged_calls
        );
        format!("{text}\n{}", self.targets())
    }

    fn longest_failover_seconds(&self) -> f64 {
        let seconds = self.failovers.iter().map(|f| f.last_seconds);
        seconds.fold(0.0, f64::max)
    }

    fn targets(&self) -> Targets {
        let mut targets = Targets::default();
        let load = self.loads.iter().find(|load| load.load == TARGET_LOAD);
        let load = load.expect("every load is measured");
        targets.add(
            &format!("{TARGET_LOAD}: at least {SALES_PER_SECOND_MIN} a second"),
            &format!("{:.0}", load.per_second),
            load.per_second >= SALES_PER_SECOND_MIN,
        );
        let mut at_most = |what: &str, limit: f64, unit: &str, measured: f64| {
            let target = format!("{what}: at most {limit} {unit}");
            targets.add(&target, &format!("{measured:.1} {unit}"), measured <= limit);
        };
        at_most("p99 of these sales", SALE_P99_MS_MAX, "ms", load.p99_ms);
        let failover = self.longest_failover_seconds();
        at_most("longest failover", FAILOVER_SECONDS_MAX, "s", failover);
        let bytes = self.loads.iter().filter_map(|load| load.bytes_per_sale);
        let bytes = bytes.fold(0.0, f64::max);
        at_most(
            "written per sale and node",
            BYTES_PER_SALE_MAX,
            "bytes",
            bytes,
        );
        let public = self.freshness.seen_p99_ms;
        at_most(
            "p99 until the public sees a sale",
            PUBLIC_P99_MS_MAX,
            "ms",
            public,
        );
        let stock = self.freshness.outbox_lag_p99_ms;
        at_most(
            "p99 until a sale is in its site's stock",
            STOCK_P99_MS_MAX,
            "ms",
            stock,
        );
        targets
    }
}
