//! The results of steps in zones, and their page.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{Report, RunReport, counted};
use crate::{
    kind::{Kind, Profile},
    zones::{GAP_BASE, GAP_EXCHANGES_MAX},
};

/// What must hold under a lasting fault, beside the guarantees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Invariant {
    /// A shard sells while most of its replicas and a gateway can exchange messages and sync.
    MajoritySells,
    /// A follower catches up at about the speed of its line.
    FollowersCatchUp,
    /// While `status --check` passes, the stop of one node stops no shard.
    GreenIsSafe,
    /// An operator who does what the status says loses no acknowledged sale.
    AdviceIsHarmless,
}

/// How a node is stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stop {
    /// By SIGKILL.
    Kill,
    /// By SIGTERM.
    Orderly,
}

/// One step in zones. A gap is the longest time without sales at a shard, through any gateway.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct LastingReport {
    /// The fault with its values, as text.
    pub condition: String,
    /// The limit for a gap under this fault.
    pub gap_ms_max: u64,
    /// The gap while all nodes ran.
    pub gap_alone_ms: u64,
    /// How a node was stopped, and the gap from then until after its start, in milliseconds.
    pub stopped: Option<(Stop, u64)>,
    /// The gap from the end of the fault until the cluster was whole.
    pub gap_healing_ms: u64,
    /// The gap of terminals that know all gateways and begin in the affected zone, over the whole step. It has no limit.
    pub terminal_gap_ms: u64,
    /// Time until all followers had caught up; `None`: they did not, or the fault does not let them.
    pub caught_up_ms: Option<u64>,
    /// Time from the end of the fault until the cluster was whole.
    pub whole_ms: u64,
    /// Whether `status --check` passed under the fault, through any context.
    pub was_green: bool,
    /// How often the operator ran `admin shard repair`.
    pub repairs_tried: usize,
    /// The invariants that were broken, and how. Each fails the run.
    pub broken: Vec<(Invariant, String)>,
}

impl fmt::Display for Invariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::MajoritySells => "a majority sells",
            Self::FollowersCatchUp => "a follower catches up",
            Self::GreenIsSafe => "green means safe",
            Self::AdviceIsHarmless => "advice does no harm",
        })
    }
}

impl LastingReport {
    /// Its part of the line of a step.
    pub(super) fn line(&self) -> String {
        let stopped = self
            .stopped
            .map_or(String::new(), |(_, ms)| format!(", {ms} ms without a node"));
        let caught_up = self
            .caught_up_ms
            .map_or(String::new(), |ms| format!(", caught up after {ms} ms"));
        let broken: String = self.violations().map(|what| format!(", {what}")).collect();
        format!(
            "{}: longest gap {} ms{stopped}, {} ms while healing (limit {} ms), {} ms at a terminal{caught_up}, whole after {} ms{broken}",
            self.condition,
            self.gap_alone_ms,
            self.gap_healing_ms,
            self.gap_ms_max,
            self.terminal_gap_ms,
            self.whole_ms
        )
    }

    /// The broken invariants, as text.
    pub(super) fn violations(&self) -> impl Iterator<Item = String> {
        let broken = self.broken.iter();
        broken.map(|(invariant, how)| format!("BROKEN \"{invariant}\": {how}"))
    }

    fn breaks(&self, invariant: Invariant) -> bool {
        self.broken.iter().any(|(it, _)| *it == invariant)
    }

    fn tests(&self, invariant: Invariant) -> bool {
        match invariant {
            Invariant::MajoritySells => true,
            Invariant::FollowersCatchUp => self.caught_up_ms.is_some() || self.breaks(invariant),
            Invariant::GreenIsSafe => self.was_green,
            Invariant::AdviceIsHarmless => self.repairs_tried > 0,
        }
    }

    fn gap_after(&self, stop: Stop) -> Option<u64> {
        self.stopped
            .filter(|(how, _)| *how == stop)
            .map(|(_, ms)| ms)
    }
}

/// The page of a report whose runs were in zones.
pub(super) fn page(report: &Report) -> String {
    let (totals, mut targets) = (&report.totals, report.common_targets());
    let within = format!(
        ", within {} s and {GAP_EXCHANGES_MAX} round trips and syncs",
        GAP_BASE.as_secs()
    );
    for (invariant, limit) in [
        (Invariant::MajoritySells, within.as_str()),
        (Invariant::FollowersCatchUp, ""),
        (Invariant::GreenIsSafe, ""),
        (Invariant::AdviceIsHarmless, ""),
    ] {
        let count = |holds: fn(&LastingReport, Invariant) -> bool| {
            steps(&report.runs)
                .filter(|(_, step)| holds(step, invariant))
                .count()
        };
        let (tested, broken) = (count(LastingReport::tests), count(LastingReport::breaks));
        if tested > 0 {
            let measured = format!("broken in {broken} of {}", counted(tested as u64, "step"));
            targets.add(&format!("{invariant}{limit}"), &measured, broken == 0);
        }
    }
    format!(
        "# Chaos across three zones\n\n\
         Written by `make chaos CHAOS_FLAGS='--profile zones'`; `docs/internals/testing.md` describes the method. {}.\n\n\
         {}, {}, {}, {} calls checked ({} operations), {} attempts with unknown outcome, all resolved.\n\n\
         {targets}\n\
         ## By kind of fault\n\n\
         The longest time without sales at a shard, in seconds. Clients pause for half a second between two sales. The limit is that of the\n\
         worst step. The terminal knows all gateways, and begins at the one in the affected zone.\n\n\
         {}",
        report.machines(),
        counted(totals.runs as u64, "run"),
        counted(totals.seconds / 60, "minute"),
        counted(totals.faults as u64, "fault"),
        totals.calls,
        totals.operations,
        totals.unknown_attempts,
        zones_table(&report.runs),
    )
}

/// The longest times of each kind in these runs in zones, as a Markdown table in seconds.
#[must_use]
pub fn zones_table(runs: &[RunReport]) -> String {
    let columns: [fn(&LastingReport) -> Option<u64>; 7] = [
        |step| Some(step.gap_alone_ms),
        |step| step.gap_after(Stop::Kill),
        |step| step.gap_after(Stop::Orderly),
        |step| Some(step.gap_healing_ms),
        |step| Some(step.gap_ms_max),
        |step| Some(step.terminal_gap_ms),
        |step| step.caught_up_ms,
    ];
    let mut table = "| kind | steps | green | alone | with a kill | with a restart | healing | limit | at a terminal | followers caught up after |\n\
                     |---|---:|---:|---:|---:|---:|---:|---:|---:|---:|\n"
        .to_owned();
    for kind in Profile::Zones.kinds() {
        let of_kind = steps(runs).filter(|(kinds, _)| kinds.contains(&kind));
        let steps: Vec<&LastingReport> = of_kind.map(|(_, step)| step).collect();
        if steps.is_empty() {
            continue;
        }
        let cells = columns.map(|column| {
            let longest = steps.iter().filter_map(|step| column(step)).max();
            longest.map_or(String::new(), |ms| format!("{:.1}", ms as f64 / 1000.0))
        });
        let green = steps.iter().filter(|step| step.was_green).count();
        table += &format!(
            "| {kind} | {} | {green} | {} |\n",
            steps.len(),
            cells.join(" | ")
        );
    }
    table
}

fn steps(runs: &[RunReport]) -> impl Iterator<Item = (&[Kind], &LastingReport)> {
    let steps = runs.iter().flat_map(|run| &run.steps);
    steps.filter_map(|step| Some((&step.kinds[..], step.lasting.as_ref()?)))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;
    use crate::{kind::Lasting, report::StepReport};

    fn step(kind: Kind, stop: Stop, gap_ms: u64) -> StepReport {
        let what = (Invariant::GreenIsSafe, "shard 1 sold nothing".to_owned());
        StepReport {
            kinds: vec![kind],
            lasting: Some(LastingReport {
                gap_ms_max: 11_000,
                gap_alone_ms: 700,
                stopped: Some((stop, gap_ms)),
                was_green: true,
                broken: Vec::from_iter((gap_ms > 11_000).then_some(what)),
                ..LastingReport::default()
            }),
            ..StepReport::default()
        }
    }

    #[test]
    fn the_page_has_the_longest_gaps_and_marks_broken_invariants() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("zones.json");
        let mut report = Report::default();
        report.add(RunReport {
            profile: Profile::Zones,
            steps: vec![
                step(Kind::KillNode, Stop::Kill, 2_100),
                step(Kind::Lasting(Lasting::CutLink), Stop::Kill, 15_000),
                step(Kind::Lasting(Lasting::CutLink), Stop::Kill, 3_000),
                step(Kind::Lasting(Lasting::CutLink), Stop::Orderly, 900),
            ],
            ..RunReport::default()
        });
        report.save(&path).unwrap();
        let report = Report::load(&path).unwrap();
        let text = report.to_markdown();
        assert!(
            text.contains("| cut-link | 3 | 3 | 0.7 | 15.0 | 0.9 | 0.0 | 11.0 |"),
            "{text}"
        );
        assert!(
            text.contains("| green means safe | broken in 1 of 4 steps | **missed** |"),
            "{text}"
        );
        assert!(
            !text.contains("advice") && !text.contains("far-zone"),
            "{text}"
        );
        let run = &report.runs[0];
        assert!(run.missed.is_empty(), "{:?}", run.missed);
        let broken = "in step 2 (cut-link), BROKEN \"green means safe\": shard 1 sold nothing";
        assert_eq!(run.stalls(), [broken]);
    }
}
