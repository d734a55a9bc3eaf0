//! The results of all runs: a JSON file that grows by one entry a run, and a page with their sums. Git ignores the JSON
//! file, which has the commit, the options, the steps and the failure of each run.
//!
//! * [`run`]: one run, its steps, and the limits that it exceeded; [`spread`]: percentiles.
//! * [`zones`]: the steps and the page of runs in zones.

mod run;
mod spread;
mod zones;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use anyhow::Context as _;
use quorate_harness::{results, targets::Targets};
use serde::{Deserialize, Serialize};

pub use self::{
    run::{Counts, GAP_MS_MAX, ProgressReport, RunReport, SILENCE_MS_P99_MAX, StepReport},
    spread::Spread,
    zones::{Invariant, LastingReport, Stop, zones_table},
};
use crate::{
    events::Event,
    kind::{Kind, Profile},
};

/// All runs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Report {
    /// Added up over all runs.
    pub totals: Totals,
    /// By kind, over all runs on loopback.
    pub kinds: BTreeMap<String, KindReport>,
    /// Each run.
    pub runs: Vec<RunReport>,
}

/// Sums over all runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totals {
    /// Runs.
    pub runs: usize,
    /// Seconds of all runs, including the checks.
    pub seconds: u64,
    /// Faults that had an effect.
    pub faults: usize,
    /// Calls that were checked, each attempt counted.
    pub calls: usize,
    /// Operations that were checked.
    pub operations: usize,
    /// Power cuts of a single node.
    pub power_cuts: usize,
    /// Power cuts of all nodes at once.
    pub power_cuts_of_all: usize,
    /// Attempts that ended with an unknown outcome. All were resolved later.
    pub unknown_attempts: u64,
    /// Runs that broke a guarantee or did not end.
    pub failed: usize,
}

/// The results of one kind.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct KindReport {
    /// Steps with this kind alone.
    pub alone: usize,
    /// Steps with another kind as well.
    pub mixed: usize,
    /// Time until goodput had recovered, in milliseconds, alone.
    pub recovery_alone: Spread,
    /// The same, mixed.
    pub recovery_mixed: Spread,
    /// How long goodput was below the limit again after it had first recovered, in milliseconds, alone or mixed,
    /// where that happened.
    pub relapse: Spread,
    /// Time until a shard granted again, in milliseconds, alone.
    pub silence_alone: Spread,
    /// Shards whose silence was cut short or not measured, alone.
    pub silence_unknown: usize,
    /// The lowest share of their rate that clients of other shards kept in any second, in percent.
    pub others_kept_percent: Option<u64>,
    /// The longest time between two sales of a shard with a live majority, in milliseconds, alone.
    pub gap_alone_ms: Option<u64>,
    /// The same, mixed.
    pub gap_mixed_ms: Option<u64>,
}

impl KindReport {
    fn of<'a>(kind: Kind, steps: impl Iterator<Item = &'a StepReport>) -> Self {
        let steps = steps.filter(|step| step.kinds.contains(&kind));
        let (alone, mixed): (Vec<&StepReport>, Vec<&StepReport>) =
            steps.partition(|step| step.kinds.len() == 1);
        let recovery =
            |steps: &[&StepReport]| Spread::of(steps.iter().map(|step| step.recovery_ms).collect());
        let gap =
            |steps: &[&StepReport]| steps.iter().filter_map(|step| step.progress.gap_ms).max();
        let both = alone.iter().chain(&mixed);
        let relapses = both.map(|step| step.relapse_ms).filter(|ms| *ms > 0);
        let silences = alone.iter().flat_map(|step| step.known_silences());
        let known: usize = silences.clone().count();
        let lost = alone
            .iter()
            .map(|step| step.silences_ms.len() + step.cut_short_ms.len() + step.not_measured);
        let lost: usize = lost.sum();
        Self {
            alone: alone.len(),
            mixed: mixed.len(),
            recovery_alone: recovery(&alone),
            recovery_mixed: recovery(&mixed),
            relapse: Spread::of(relapses.collect()),
            silence_alone: Spread::of(silences.collect()),
            silence_unknown: lost - known,
            others_kept_percent: alone
                .iter()
                .filter_map(|step| step.others_kept_percent)
                .min(),
            gap_alone_ms: gap(&alone),
            gap_mixed_ms: gap(&mixed),
        }
    }

    fn row(&self, name: &str) -> String {
        let unknown = match self.silence_unknown {
            0 => String::new(),
            unknown => unknown.to_string(),
        };
        let kept = self.others_kept_percent;
        let kept = kept.map_or(String::new(), |kept| format!("{kept} %"));
        let [gap_alone, gap_mixed] = [self.gap_alone_ms, self.gap_mixed_ms]
            .map(|gap| gap.map_or(String::new(), |ms| ms.to_string()));
        format!(
            "| {name} | {} | {} | {} | {} | {} | {} | {unknown} | {kept} | {gap_alone} | {gap_mixed} |\n",
            self.alone,
            self.mixed,
            self.recovery_alone,
            self.recovery_mixed,
            self.relapse,
            self.silence_alone,
        )
    }
}

/// How often each event has happened in these runs, and how many repairs they had.
#[must_use]
pub fn events_of(runs: &[RunReport]) -> String {
    let events = Event::ALL.map(|event| {
        let count: usize = runs.iter().map(|run| run.count(event)).sum();
        format!("{}: {count}", event.counted())
    });
    let repairs: usize = runs.iter().map(|run| run.injected(Kind::Repair)).sum();
    format!("Repairs: {repairs}; {}", events.join("; "))
}

impl Report {
    /// Reads the report; an empty one if the file does not exist.
    ///
    /// # Errors
    /// The file is not such a report.
    pub fn load(path: &Path) -> anyhow::Result<Self> {
        let name = path.file_stem().context("a report needs a name")?;
        results::read(path.parent().unwrap_or(path), &name.to_string_lossy())
    }

    /// Adds a finished run and recomputes all sums.
    pub fn add(&mut self, mut run: RunReport) {
        run.conclude();
        self.runs.push(run);
        self.totals = Totals::default();
        self.kinds = BTreeMap::new();
        for run in &self.runs {
            self.totals.runs += 1;
            self.totals.seconds += run.seconds;
            self.totals.calls += run.calls;
            self.totals.operations += run.operations;
            self.totals.power_cuts += run.power_cuts;
            self.totals.power_cuts_of_all += run.injected(Kind::PowerCutAll);
            self.totals.unknown_attempts += run.unknown_attempts;
            self.totals.failed += usize::from(!run.failure.is_empty());
            self.totals.faults += run.steps.iter().map(|step| step.kinds.len()).sum::<usize>();
        }
        for kind in Profile::Loopback.kinds() {
            let steps = self.runs.iter().flat_map(|run| &run.steps);
            let known = KindReport::of(kind, steps.filter(|step| step.lasting.is_none()));
            if known.alone + known.mixed > 0 {
                self.kinds.insert(kind.to_string(), known);
            }
        }
    }

    /// The profile of its runs; `None`: it has none yet.
    #[must_use]
    pub fn profile(&self) -> Option<Profile> {
        self.runs.first().map(|run| run.profile)
    }

    /// The report as a readable page.
    #[must_use]
    pub fn to_markdown(&self) -> String {
        if self.profile() == Some(Profile::Zones) {
            return zones::page(self);
        }
        let totals = &self.totals;
        let mut named = BTreeMap::new();
        for scheme in self.runs.iter().filter_map(|run| run.scheme.as_ref()) {
            *named.entry(scheme).or_insert(0) += 1;
        }
        let schemes: String = named
            .iter()
            .map(|(scheme, runs)| format!(" ({runs} under `{scheme}`)"))
            .collect();
        let mut text = format!(
            "# Chaos on real processes\n\n\
             Written by `make chaos`; `docs/internals/testing.md` describes the method. {}.\n\n\
             {}{schemes}, {}, {}, {} calls checked ({} operations), {} power cuts of one node and {} of all at once,\n\
             {} attempts with unknown outcome, all resolved. {}.\n\n\
             {}\n\
             ## By kind of fault\n\n\
             Milliseconds; the median / the longest.\n\n\
             | kind | alone | mixed | goodput recovered, alone | goodput recovered, mixed | relapse | shards grant again, alone | shards not measured | other shards kept at least | longest gap with a majority, alone | the same, mixed |\n\
             |---|---:|---:|---:|---:|---:|---:|---:|---:|---:|---:|\n",
            self.machines(),
            counted(totals.runs as u64, "run"),
            counted(totals.seconds / 60, "minute"),
            counted(totals.faults as u64, "fault"),
            totals.calls,
            totals.operations,
            totals.power_cuts,
            totals.power_cuts_of_all,
            totals.unknown_attempts,
            events_of(&self.runs),
            self.targets(),
        );
        text.extend(self.kinds.iter().map(|(name, kind)| kind.row(name)));
        text
    }

    fn machines(&self) -> String {
        let machines: BTreeSet<&str> = self.runs.iter().map(|run| &*run.machine).collect();
        Vec::from_iter(machines).join("; ")
    }

    /// The target of every profile.
    fn common_targets(&self) -> Targets {
        let mut targets = Targets::default();
        let Totals { runs, failed, .. } = self.totals;
        targets.add(
            "every run ends, and breaks no guarantee",
            &format!("{failed} of {} failed", counted(runs as u64, "run")),
            failed == 0,
        );
        targets
    }

    /// The targets over all runs. One that no step has measured is left out.
    fn targets(&self) -> Targets {
        let steps = Vec::from_iter(self.runs.iter().flat_map(|run| &run.steps));
        let mut targets = self.common_targets();
        run::add_limits(&steps, &mut targets);
        let gaps = Vec::from_iter(steps.iter().filter_map(|step| step.progress.gap_ms));
        if let Some(longest) = gaps.iter().max() {
            let slow = gaps.iter().filter(|ms| **ms > GAP_MS_MAX).count();
            targets.add(
                &format!("a shard with a live majority sells within {GAP_MS_MAX} ms"),
                &format!(
                    "later in {slow} of {} steps, at most {longest} ms",
                    gaps.len()
                ),
                slow == 0,
            );
        }
        targets
    }

    /// Writes the JSON file and the Markdown page next to it, each atomically.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn save(&self, path: &Path) -> anyhow::Result<()> {
        if let Some(parent) = path.parent() {
            fs::create_dir_all(parent)?;
        }
        // The JSON file holds the earlier runs too, so it is replaced atomically.
        let draft = path.with_extension("new");
        fs::write(&draft, serde_json::to_string_pretty(self)?)?;
        fs::rename(draft, path.with_extension("json"))?;
        results::write_page(&path.with_extension("md"), &self.to_markdown())
    }
}

/// A number with its noun, such as "1 run" or "2 runs".
fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn killed(silences_ms: &[u64]) -> StepReport {
        StepReport {
            kinds: vec![Kind::KillNode],
            recovery_ms: 40,
            silences_ms: silences_ms.to_vec(),
            ..StepReport::default()
        }
    }

    fn saved(path: &Path) -> Report {
        for seed in 1..=2 {
            let mut report = Report::load(path).unwrap();
            let cut_short = StepReport {
                relapse_ms: 700,
                cut_short_ms: vec![900],
                not_measured: 2,
                others_kept_percent: Some(90 + seed),
                ..killed(&[1_700])
            };
            report.add(RunReport {
                seed,
                calls: 100,
                operations: 60,
                power_cuts: 3,
                steps: vec![killed(&[1_500, 1_900]), cut_short],
                ..RunReport::default()
            });
            report.save(path).unwrap();
        }
        Report::load(path).unwrap()
    }

    #[test]
    fn runs_add_up_in_one_file() {
        let directory = tempfile::tempdir().unwrap();
        let report = saved(&directory.path().join("chaos/report.json"));
        assert_eq!((report.totals.calls, report.totals.operations), (200, 120));
        assert_eq!(report.totals.power_cuts, 6);
        let killed = &report.kinds["kill-node"];
        assert_eq!((killed.alone, killed.silence_alone.max), (4, 1_900));
        assert_eq!((killed.relapse.count, killed.silence_unknown), (2, 6));
        assert_eq!(killed.others_kept_percent, Some(91));
        assert!(report.runs[0].missed.is_empty());
        assert_eq!(report.runs[1].counts.not_measured, 2);
    }

    #[test]
    fn the_page_marks_missed_targets_and_has_no_details_of_runs() {
        let directory = tempfile::tempdir().unwrap();
        let mut report = saved(&directory.path().join("report.json"));
        assert!(!report.to_markdown().contains("missed"));
        let slow = StepReport {
            recovery_ms: 5_001,
            others_kept_percent: Some(79),
            progress: ProgressReport {
                gap_ms: Some(5_002),
                ..ProgressReport::default()
            },
            ..killed(&[2_001])
        };
        report.add(RunReport {
            commit: "1234567-dirty".to_owned(),
            failure: "all files are kept in /tmp/run".to_owned(),
            steps: vec![slow],
            ..RunReport::default()
        });
        let text = report.to_markdown();
        assert_eq!(text.matches("**missed**").count(), 5, "{text}");
        assert!(text.contains("| 79 % | 5002 |  |"), "{text}");
        assert!(text.contains("later in 1 of 5 steps"), "{text}");
        assert!(!text.contains("dirty") && !text.contains("/tmp"), "{text}");
    }

    #[test]
    fn a_power_cut_of_all_nodes_is_one() {
        let all_at_once = StepReport {
            kinds: vec![Kind::PowerCutAll, Kind::KillGateway],
            ..StepReport::default()
        };
        let mut report = Report::default();
        report.add(RunReport {
            power_cuts: 2,
            steps: vec![all_at_once],
            ..RunReport::default()
        });
        let totals = report.totals;
        assert_eq!((totals.power_cuts, totals.power_cuts_of_all), (2, 1));
        let text = report.to_markdown();
        let cuts = "2 power cuts of one node and 1 of all at once";
        assert!(text.contains(cuts), "{text}");
    }

    #[test]
    fn a_file_of_another_format_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("report.json");
        fs::write(&path, r#"{"totals": {}, "kinds": {}, "runs": []}"#).unwrap();
        assert!(Report::load(&path).is_err());
    }
}
