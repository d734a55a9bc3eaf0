//! The results of one run, step by step, and the limits that it exceeded.

use std::collections::BTreeMap;

use quorate_harness::{checker::Report as CheckResult, targets::Targets};
use serde::{Deserialize, Serialize};

use super::{spread::Spread, zones::LastingReport};
use crate::{
    events::Event,
    kind::{Kind, Profile},
};

/// After the death of its leader, a shard grants again within this time, in 99 of 100 cases.
pub const SILENCE_MS_P99_MAX: u64 = 2_000;
/// Goodput recovers within this time after the end of any fault.
const RECOVERY_MS_MAX: u64 = 5_000;
/// While a leader is down, clients of other shards keep at least this share of their rate, in percent.
const OTHERS_KEPT_PERCENT_MIN: u64 = 80;
/// A shard with a live majority sells again within this time.
pub const GAP_MS_MAX: u64 = 5_000;
/// A run of this length should have seen everything that the workload does.
const LONG_RUN_SECONDS: u64 = 300;

/// One run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RunReport {
    /// Where its cluster ran.
    pub profile: Profile,
    /// The seed of the schedule.
    pub seed: u64,
    /// Unix milliseconds.
    pub started_ms: i64,
    /// Its duration.
    pub seconds: u64,
    /// The commit under test, from `git describe`; empty outside a checkout.
    pub commit: String,
    /// Processors and memory.
    pub machine: String,
    /// Number of nodes.
    pub nodes: u16,
    /// The ration program, as it was named; `None`: the cluster's own.
    pub scheme: Option<String>,
    /// Number of clients of the workload.
    pub clients: u32,
    /// Milliseconds between two calls of a client, on average.
    pub interval_ms: u64,
    /// Sales made before the first fault.
    pub fill: u64,
    /// The requested kinds.
    pub asked: Vec<Kind>,
    /// The requested events, and how often each has happened.
    pub events: BTreeMap<Event, usize>,
    /// Kinds that were not possible on this machine, and why.
    pub missing: BTreeMap<Kind, String>,
    /// Calls that were checked, each attempt counted.
    pub calls: usize,
    /// Operations: answered reads, and requests with all their attempts.
    pub operations: usize,
    /// Sales granted, each counted once.
    pub grants: u64,
    /// Sales denied.
    pub denials: u64,
    /// Slips recorded.
    pub slips: u64,
    /// Attempts that ended with an unknown outcome.
    pub unknown_attempts: u64,
    /// Repeated answers to requests that were sent again.
    pub repeated: u64,
    /// Accepted grants and changes of the register, by the name of their call in a history.
    pub changes: BTreeMap<String, u64>,
    /// Power cuts of a single node.
    pub power_cuts: usize,
    /// Sums over the steps.
    pub counts: Counts,
    /// The limits that were exceeded, as text.
    pub missed: Vec<String>,
    /// What should have happened and did not, as text.
    pub lacked: Vec<String>,
    /// Why the run failed; empty: it did not.
    pub failure: String,
    /// The steps.
    pub steps: Vec<StepReport>,
}

/// Sums over the steps of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// Steps after which goodput fell below the limit again after it had first recovered.
    pub relapses: usize,
    /// Losses of a leader for which the time to the next grant is known.
    pub silences: usize,
    /// Losses that were followed by another before a grant, so that only a lower bound is known.
    pub cut_short: usize,
    /// Losses that were not measured.
    pub not_measured: usize,
}

/// One step.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct StepReport {
    /// One kind, or two.
    pub kinds: Vec<Kind>,
    /// Answers a second before the fault.
    pub before_per_second: f64,
    /// Answers a second to which the rate had to recover.
    pub usual_per_second: f64,
    /// Time from the first fault to the end of the last one.
    pub struck_ms: u64,
    /// Time from there until goodput had recovered.
    pub recovery_ms: u64,
    /// How long goodput was below the limit again after it had first recovered.
    pub relapse_ms: u64,
    /// Time from the end of the last fault until the cluster was whole.
    pub whole_ms: u64,
    /// Answers in each second from the first fault to the end of the measurement.
    pub answers_by_second: Vec<u64>,
    /// For each shard that lost its leader, the time until it granted again.
    pub silences_ms: Vec<u64>,
    /// The same where another loss ended the measurement: lower bounds.
    pub cut_short_ms: Vec<u64>,
    /// Shards that lost their leader and were not measured.
    pub not_measured: usize,
    /// The share of their rate that clients of other shards kept in the worst second, in percent, if only one leader
    /// was lost.
    pub others_kept_percent: Option<u64>,
    /// The progress of the shards that kept a majority.
    pub progress: ProgressReport,
    /// The measurements of a step in zones, which has none of goodput and silences.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lasting: Option<LastingReport>,
    /// Proof that the faults had an effect.
    pub proof: Vec<String>,
}

/// The progress of the shards that had a live majority during a step.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ProgressReport {
    /// The longest time between two sales of such a shard; `None`: there was no such shard.
    pub gap_ms: Option<u64>,
    /// How long the step waited until their lost replicas were replaced, if it did.
    pub repaired_ms: Option<u64>,
    /// The progress that they did not make, as text. It fails the run.
    pub stalled: Vec<String>,
}

impl ProgressReport {
    /// Its part of the line of a step.
    fn line(&self) -> String {
        let gap = self.gap_ms.map(|ms| format!(", longest gap {ms} ms"));
        let repaired = self
            .repaired_ms
            .map(|ms| format!(", repaired after {ms} ms"));
        let stalled = self.stalled.iter().map(|what| format!(", STALLED: {what}"));
        gap.into_iter().chain(repaired).chain(stalled).collect()
    }
}

impl StepReport {
    /// The step as one line.
    #[must_use]
    pub fn line(&self) -> String {
        if let Some(lasting) = &self.lasting {
            return format!(
                "{}: {} [{}]",
                self.names(),
                lasting.line(),
                self.proof.join(" | ")
            );
        }
        let silence = self.silences_ms.iter().max();
        let silence = silence.map_or(String::new(), |ms| format!(", shards grant after {ms} ms"));
        let relapse = match self.relapse_ms {
            0 => String::new(),
            ms => format!(", relapse of {ms} ms"),
        };
        let kept = self.others_kept_percent;
        let kept = kept.map_or(String::new(), |kept| {
            format!(", other shards kept {kept} %")
        });
        let slow = match self.recovery_ms > RECOVERY_MS_MAX {
            true => format!(", second by second {:?}", self.answers_by_second),
            false => String::new(),
        };
        format!(
            "{}: {:.0}/s again after {} ms{relapse}, whole after {} ms{silence}{kept}{}{slow} [{}]",
            self.names(),
            self.usual_per_second,
            self.recovery_ms,
            self.whole_ms,
            self.progress.line(),
            self.proof.join(" | ")
        )
    }

    fn names(&self) -> String {
        Vec::from_iter(self.kinds.iter().map(Kind::to_string)).join(" + ")
    }

    /// Whether its only fault ends a leader, on loopback.
    fn kills_a_leader_alone(&self) -> bool {
        self.lasting.is_none() && matches!(self.kinds[..], [kind] if kind.leader_dies())
    }

    /// The times that count for the limit. One that was cut short counts only if it already exceeds the limit.
    pub(super) fn known_silences(&self) -> Vec<u64> {
        let cut_short = self.cut_short_ms.iter().copied();
        let too_long = cut_short.filter(|ms| *ms > SILENCE_MS_P99_MAX);
        self.silences_ms.iter().copied().chain(too_long).collect()
    }
}

impl RunReport {
    /// Adds the results of a check, and the number of repeated answers.
    pub fn add_checked(&mut self, result: &CheckResult, repeated: u64) {
        self.calls += result.calls;
        self.operations += result.operations;
        self.grants += result.grants;
        self.denials += result.denials;
        self.slips += result.slips;
        self.unknown_attempts += result.unknown;
        self.repeated += repeated;
        for (call, count) in &result.changes {
            *self.changes.entry((*call).to_owned()).or_default() += count;
        }
    }

    /// Computes the sums, and lists the limits that were exceeded and what did not happen. Call it at the end of the
    /// run.
    pub fn conclude(&mut self) {
        let sum = |of: fn(&StepReport) -> usize| self.steps.iter().map(of).sum();
        self.counts = Counts {
            relapses: sum(|step| usize::from(step.relapse_ms > 0)),
            silences: sum(|step| step.silences_ms.len()),
            cut_short: sum(|step| step.cut_short_ms.len()),
            not_measured: sum(|step| step.not_measured),
        };
        let mut limits = Targets::default();
        add_limits(&Vec::from_iter(&self.steps), &mut limits);
        self.missed = limits.unmet();
        self.lacked = self.not_exercised();
        let never = self.events.iter().filter(|(_, count)| **count == 0);
        let never = never.map(|(event, _)| format!("there were no {}", event.counted()));
        self.lacked.extend(never);
    }

    /// How often an event has happened.
    #[must_use]
    pub fn count(&self, event: Event) -> usize {
        self.events.get(&event).copied().unwrap_or(0)
    }

    /// How often a kind was injected.
    #[must_use]
    pub fn injected(&self, kind: Kind) -> usize {
        let kinds = self.steps.iter().flat_map(|step| &step.kinds);
        kinds.filter(|it| **it == kind).count()
    }

    /// The progress that shards with a majority did not make, and the invariants that were broken, with the step.
    pub(crate) fn stalls(&self) -> Vec<String> {
        let mut stalls = Vec::new();
        for (number, step) in (1..).zip(&self.steps) {
            let broken = step.lasting.iter().flat_map(LastingReport::violations);
            let stalled = step.progress.stalled.iter().cloned().chain(broken);
            stalls
                .extend(stalled.map(|what| format!("in step {number} ({}), {what}", step.names())));
        }
        stalls
    }

    /// The requested kinds that did not come up.
    #[must_use]
    pub fn never(&self) -> Vec<String> {
        let never = self.asked.iter().filter(|kind| self.injected(**kind) == 0);
        never.map(Kind::to_string).collect()
    }

    /// A long run without lost or repeated answers has not tested what it should.
    fn not_exercised(&self) -> Vec<String> {
        if self.seconds < LONG_RUN_SECONDS {
            return Vec::new();
        }
        let loses_answers = |kind: &Kind| {
            matches!(
                kind,
                Kind::KillNode
                    | Kind::KillGateway
                    | Kind::KillAll
                    | Kind::PowerCut
                    | Kind::PowerCutAll
            )
        };
        let mut expected = vec![("slips", self.slips), ("repeated requests", self.repeated)];
        if self.asked.iter().any(loses_answers) {
            expected.push(("attempts with unknown outcome", self.unknown_attempts));
        }
        let lacked = expected.into_iter().filter(|(_, count)| *count == 0);
        lacked
            .map(|(what, _)| format!("there were no {what}"))
            .collect()
    }
}

/// Adds the time limits that these steps must meet. A limit is left out if no step has had a fault to which it applies.
pub(super) fn add_limits(steps: &[&StepReport], targets: &mut Targets) {
    let mut deaths = steps
        .iter()
        .filter(|step| step.kills_a_leader_alone())
        .peekable();
    if deaths.peek().is_some() {
        let silence = Spread::of(deaths.flat_map(|step| step.known_silences()).collect());
        targets.add(
            &format!(
                "a shard grants again within {SILENCE_MS_P99_MAX} ms of its leader's death (p99)"
            ),
            &format!("{} ms, of {} measured shards", silence.p99, silence.count),
            silence.count > 0 && silence.p99 <= SILENCE_MS_P99_MAX,
        );
    }
    if let Some(slowest) = steps.iter().max_by_key(|step| step.recovery_ms) {
        let slow = steps
            .iter()
            .filter(|step| step.recovery_ms > RECOVERY_MS_MAX)
            .count();
        let (all, longest, kinds) = (steps.len(), slowest.recovery_ms, slowest.names());
        targets.add(
            &format!("goodput recovers within {RECOVERY_MS_MAX} ms"),
            &format!("later in {slow} of {all} steps, at most {longest} ms after {kinds}"),
            slow == 0,
        );
    }
    let kept = steps
        .iter()
        .filter_map(|step| Some((step.others_kept_percent?, step.names())));
    if let Some((kept, kinds)) = kept.min() {
        targets.add(
            &format!("other shards keep {OTHERS_KEPT_PERCENT_MIN} % of their rate"),
            &format!("at least {kept} %, during {kinds}"),
            kept >= OTHERS_KEPT_PERCENT_MIN,
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(kinds: &[Kind], recovery_ms: u64, silences_ms: &[u64]) -> StepReport {
        StepReport {
            kinds: kinds.to_vec(),
            recovery_ms,
            silences_ms: silences_ms.to_vec(),
            ..StepReport::default()
        }
    }

    fn concluded(steps: Vec<StepReport>) -> RunReport {
        let mut run = RunReport {
            steps,
            ..RunReport::default()
        };
        run.conclude();
        run
    }

    #[test]
    fn an_exceeded_limit_is_named() {
        let run = concluded(vec![
            step(&[Kind::KillNode], 40, &[2_001]),
            // With two faults at once, the limit for shards does not apply, but the one for goodput does.
            step(&[Kind::KillNode, Kind::SlowLinks], 5_001, &[9_000]),
            StepReport {
                others_kept_percent: Some(79),
                ..step(&[Kind::PauseNode], 0, &[9_000])
            },
        ]);
        assert_eq!(run.missed.len(), 3, "{:?}", run.missed);
        assert_eq!(run.counts.silences, 3);
        let kept = StepReport {
            others_kept_percent: Some(80),
            ..step(&[Kind::KillNode], 5_000, &[2_000])
        };
        assert!(concluded(vec![kept]).missed.is_empty());
    }

    #[test]
    fn a_limit_without_samples_is_exceeded() {
        let unmeasured = StepReport {
            not_measured: 3,
            cut_short_ms: vec![1_999],
            ..step(&[Kind::PowerCut], 0, &[])
        };
        let run = concluded(vec![unmeasured]);
        assert_eq!(run.missed.len(), 1, "{:?}", run.missed);
        assert_eq!((run.counts.cut_short, run.counts.not_measured), (1, 3));
        assert!(
            concluded(vec![step(&[Kind::SlowSync], 0, &[])])
                .missed
                .is_empty()
        );
    }

    #[test]
    fn a_silence_that_was_cut_short_counts_if_it_was_too_long() {
        let cut_short = StepReport {
            cut_short_ms: vec![1_000, 2_500],
            ..step(&[Kind::KillNode], 0, &[1_200])
        };
        assert_eq!(cut_short.known_silences(), [1_200, 2_500]);
        assert_eq!(concluded(vec![cut_short]).missed.len(), 1);
    }

    #[test]
    fn a_requested_event_must_happen_in_a_run_of_any_length() {
        let mut run = RunReport {
            events: [(Event::Rules, 2), (Event::Pepper, 0)].into(),
            ..RunReport::default()
        };
        run.conclude();
        assert_eq!(run.lacked, ["there were no replacements of the pepper"]);
    }

    #[test]
    fn a_long_run_names_what_did_not_happen() {
        let mut run = RunReport {
            seconds: LONG_RUN_SECONDS,
            asked: vec![Kind::KillNode, Kind::BitFlip],
            steps: vec![step(&[Kind::KillNode], 0, &[1_000])],
            ..RunReport::default()
        };
        run.conclude();
        assert_eq!(run.lacked.len(), 3, "{:?}", run.lacked);
        assert_eq!(run.never(), ["bit-flip"]);
        let counted = RunReport {
            slips: 1,
            repeated: 1,
            unknown_attempts: 1,
            ..run.clone()
        };
        let short = RunReport {
            seconds: LONG_RUN_SECONDS - 1,
            ..run
        };
        for mut enough in [counted, short] {
            enough.conclude();
            assert!(enough.lacked.is_empty(), "{:?}", enough.lacked);
        }
    }
}
