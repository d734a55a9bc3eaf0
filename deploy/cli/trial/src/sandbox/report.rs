//! The result of a run, for people and as JSON. Pure.

use quorate_common::{
    exit::Exit,
    ui::output::{Painter, Style, table},
};
use serde::Serialize;

use super::{
    judge::{RULES, Rule},
    limits,
    transcript::{Method, Transcript},
};

/// Which rules a terminal has kept.
#[derive(Debug, Serialize)]
pub(super) struct Report {
    /// Whether every scene was played to its end, and every rule was kept.
    pub(super) passed: bool,
    pub(super) rules: Vec<Judgement>,
    /// Why the remaining scenes were not played.
    stopped_by: Option<String>,
    /// Checks and sales for an ID that the sandbox had not given out. They are not judged.
    calls_for_other_ids: usize,
}

/// The result for one rule.
#[derive(Debug, Serialize)]
pub(super) struct Judgement {
    pub(super) rule: &'static str,
    pub(super) result: Outcome,
    demand: &'static str,
    /// The first few ways in which it was broken.
    pub(super) seen: Vec<String>,
    times_broken: usize,
    scene: String,
    section: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Outcome {
    Kept,
    Broken,
    NotExercised,
}

impl Report {
    pub(super) fn of(transcript: &Transcript) -> Self {
        let rules: Vec<_> = RULES
            .iter()
            .filter(|it| it.scene.applies_to(transcript.wish))
            .map(|it| Judgement::of(it, transcript))
            .collect();
        let are_kept = rules.iter().all(|rule| rule.result == Outcome::Kept);
        let calls = transcript.calls.iter();
        let with_id = calls.filter(|call| matches!(call.method, Method::Check | Method::Record));
        Self {
            passed: are_kept && transcript.stopped_by.is_none(),
            rules,
            stopped_by: transcript.stopped_by.clone(),
            calls_for_other_ids: with_id.filter(|call| call.customer.is_none()).count(),
        }
    }

    pub(super) const fn exit(&self) -> Exit {
        if self.passed {
            Exit::Ok
        } else {
            Exit::Difference
        }
    }

    pub(super) fn render(&self, painter: Painter) -> String {
        let rows = self.rules.iter();
        let rows = rows.map(|it| [it.rule, it.result.words(), it.demand].map(str::to_owned));
        let mut parts = vec![table(["rule", "result", "the terminal"], &[], rows)];
        parts.extend(self.with(Outcome::Broken).map(|it| it.explain(painter)));
        if self.calls_for_other_ids > 0 {
            let count = self.calls_for_other_ids;
            parts.push(format!(
                "Calls for an ID that is no customer's: {count}. Was one mistyped?"
            ));
        }
        parts.extend(
            self.stopped_by
                .iter()
                .map(|why| format!("Stopped early: {why}.")),
        );
        let counts = [Outcome::Kept, Outcome::Broken, Outcome::NotExercised]
            .map(|outcome| format!("{} {}", self.with(outcome).count(), outcome.words()));
        let verdict = if self.passed {
            painter.paint(Style::Good, "PASSED")
        } else {
            painter.paint(Style::Bad, "NOT PASSED")
        };
        parts.push(format!("{verdict}: {}", counts.join(", ")));
        format!("\n{}", parts.join("\n\n"))
    }

    fn with(&self, outcome: Outcome) -> impl Iterator<Item = &Judgement> {
        self.rules.iter().filter(move |rule| rule.result == outcome)
    }
}

impl Judgement {
    fn of(rule: &Rule, transcript: &Transcript) -> Self {
        let findings = (rule.judge)(transcript);
        let is_exercised = !findings.is_empty();
        let mut seen: Vec<_> = findings.into_iter().filter_map(Result::err).collect();
        let times_broken = seen.len();
        seen.dedup();
        seen.truncate(limits::OBSERVATIONS_MAX);
        Self {
            rule: rule.name,
            result: match (is_exercised, times_broken) {
                (false, _) => Outcome::NotExercised,
                (true, 0) => Outcome::Kept,
                (true, _) => Outcome::Broken,
            },
            demand: rule.demand,
            seen,
            times_broken,
            scene: rule.scene.to_string(),
            section: rule.section,
        }
    }

    fn explain(&self, painter: Painter) -> String {
        let name = painter.paint(Style::Bad, self.rule);
        let mut lines = vec![format!("{name}: see {}", self.section)];
        lines.extend(self.seen.iter().map(|seen| format!("  {seen}")));
        if self.times_broken > self.seen.len() {
            lines.push(format!("  ({} times in all)", self.times_broken));
        }
        lines.join("\n")
    }
}

impl Outcome {
    const fn words(self) -> &'static str {
        match self {
            Self::Kept => "kept",
            Self::Broken => "broken",
            Self::NotExercised => "not exercised",
        }
    }
}
