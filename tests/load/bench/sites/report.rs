//! The page of results.

use std::fmt::Write as _;

use quorate_harness::{chart::thousands, machine::Machine, targets::Targets};
use serde::Serialize;

use crate::{
    Roles,
    load::{Measured, REQUESTS_PER_SECOND, SALES_PER_SECOND},
    seller::Sales,
};

const P99_MS_MAX: f64 = 250.0;

/// Ten times the sites may take fifteen times the time.
const TIME_PER_SITE_RATIO_MAX: f64 = 1.5;

#[derive(Debug, Serialize)]
pub(crate) struct Report {
    pub(crate) machine: Machine,
    /// For each of the roles, by size.
    pub(crate) runs: Vec<Run>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Run {
    pub(crate) roles: Roles,
    pub(crate) sites: u64,
    pub(crate) steps: Vec<(&'static str, Measured)>,
    /// Of each gateway, after its restart.
    pub(crate) resident_bytes: Vec<u64>,
}

impl Report {
    pub(crate) fn to_markdown(&self) -> String {
        let mut text = format!(
            "# Many sites\n\n{}. Three nodes, eight shards, two gateways and the commands share the machine, and each server has one \
             worker thread. Beside each step there are {SALES_PER_SECOND} sales and {REQUESTS_PER_SECOND} public requests a second.\n",
            self.machine
        );
        let mut targets = Targets::default();
        for runs in self.runs.chunk_by(|one, next| one.roles == next.roles) {
            let (smallest, largest) = (&runs[0], &runs[runs.len() - 1]);
            largest.write_table(smallest, &mut text);
            largest.add_targets(smallest, &mut targets);
        }
        format!("{text}\n{targets}")
    }
}

impl Run {
    fn name(&self) -> &'static str {
        match self.roles {
            Roles::Combined => "combined",
            Roles::Apart => "apart",
        }
    }

    fn write_table(&self, smallest: &Run, text: &mut String) {
        let _ = write!(
            text,
            "\n## {} sites, roles {}\n\n| step | time, s | with {} sites, s | failed sales | p99 of sales, ms | failed requests | \
             p99 of requests, ms | longest block of a worker, ms |\n|---|---:|---:|---:|---:|---:|---:|---:|\n",
            thousands(self.sites),
            self.name(),
            thousands(smallest.sites)
        );
        let cells = |calls: &Sales| format!("{} | {:.0}", calls.failed, calls.p99_ms);
        for ((name, step), (_, small)) in self.steps.iter().zip(&smallest.steps) {
            let requests = step
                .requests
                .as_ref()
                .map_or_else(|| " | ".to_owned(), cells);
            // Shorter blocks are not counted.
            let blocked_ms = (step.blocked_seconds * 1e3).max(10.0);
            let _ = writeln!(
                text,
                "| {name} | {:.1} | {:.1} | {} | {requests} | ≤ {blocked_ms:.0} |",
                step.seconds,
                small.seconds,
                cells(&step.sales),
            );
        }
        let mib = Vec::from_iter(self.resident_bytes.iter().map(|it| it >> 20));
        let _ = match self.roles {
            Roles::Combined => writeln!(text, "\nAfter its restart, a gateway has {} MiB.", mib[0]),
            Roles::Apart => writeln!(
                text,
                "\nAfter their restarts, the gateway for terminals has {} MiB, and the one for the public {} MiB.",
                mib[0], mib[1]
            ),
        };
    }

    fn add_targets(&self, smallest: &Run, targets: &mut Targets) {
        let steps = self.steps.iter().map(|(_, step)| step);
        let calls = steps.flat_map(|it| it.requests.iter().chain([&it.sales]));
        let (failed, p99_ms) = calls.fold((0, 0.0), |(failed, p99_ms), it| {
            (failed + it.failed, it.p99_ms.max(p99_ms))
        });
        let name = self.name();
        targets.add(
            &format!("roles {name}: no sale or request fails"),
            &format!("{failed} failed"),
            failed == 0,
        );
        targets.add(
            &format!("roles {name}: p99 is at most {P99_MS_MAX} ms in every step"),
            &format!("{p99_ms:.0} ms"),
            p99_ms <= P99_MS_MAX,
        );
        if smallest.sites == self.sites {
            return;
        }
        let growth = self.sites as f64 / smallest.sites as f64;
        let pairs = self.steps.iter().zip(&smallest.steps);
        let ratios = pairs.map(|((name, large), (_, small))| (large.seconds / small.seconds, name));
        if let Some((ratio, step)) = ratios.max_by(|one, other| one.0.total_cmp(&other.0)) {
            let ratio_max = growth * TIME_PER_SITE_RATIO_MAX;
            targets.add(
                &format!("roles {name}: {growth:.0} times the sites take at most {ratio_max:.0} times the time"),
                &format!("{ratio:.1} times, for {step}"),
                ratio <= ratio_max,
            );
        }
    }
}
