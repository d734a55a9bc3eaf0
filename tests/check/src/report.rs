//! The result of a run's checks: counts and violations.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde::Serialize;
use strum::{IntoStaticStr, VariantArray};

use crate::{history::Totals, limits, skips::Skips};

/// A property that every history must have.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, IntoStaticStr, VariantArray,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum Check {
    /// Each log position decides one command.
    PositionOnce,
    /// Terms never decrease along the log, and each entry has one term.
    TermOrder,
    /// A call that started after another had ended is not ordered before it.
    RealTime,
    /// A citizen is in one shard at a time.
    OneShard,
    /// The program is valid, each call names its products, and each reply has the fields of its call and does not end before it started.
    FittingReply,
    /// A request has one content and one answer, however often it is sent.
    OneAnswer,
    /// A request is decided once.
    DecidedOnce,
    /// The model gives every answer if it executes the operations in log order.
    LogOrder,
    /// The model gives every answer in some order that is consistent with real time.
    Linearizable,
    /// Every unknown outcome was resolved.
    Resolved,
    /// Every citizen with sales was listed after the last of them.
    Audited,
    /// The search for an order ended.
    Conclusive,
    /// A site's stock follows from its sales.
    Shelf,
    /// A site's list has each of its sales once.
    ShelfList,
    /// Ledgers, clients and the cluster's counts agree to the unit.
    Conservation,
    /// Replicas at the same applied index have the same state.
    Replicas,
}

impl Check {
    /// Every check.
    pub const ALL: &[Self] = Self::VARIANTS;

    /// As in the documentation.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// A check that failed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Violation {
    /// Which check.
    pub check: Check,
    /// Lines of the file, counted from 1: the calls that prove it.
    pub lines: Vec<usize>,
    /// Index into the population, if it concerns one citizen.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub citizen: Option<u64>,
    /// In words.
    pub why: String,
}

impl Violation {
    /// `records`: indexes into the records of the history, which continue into its facts.
    pub(crate) fn new(
        check: Check,
        citizen: Option<u64>,
        records: impl IntoIterator<Item = usize>,
        why: impl Into<String>,
    ) -> Self {
        // The first line of a file has the program.
        let lines: BTreeSet<usize> = records.into_iter().map(|record| record + 2).collect();
        Self {
            check,
            lines: Vec::from_iter(lines),
            citizen,
            why: why.into(),
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.check.name())?;
        if let Some(citizen) = self.citizen {
            write!(f, "citizen {citizen}: ")?;
        }
        f.write_str(&self.why)?;
        for (number, line) in self.lines.iter().enumerate() {
            let before = if number == 0 { " [line " } else { ", " };
            write!(f, "{before}{line}")?;
        }
        if self.lines.is_empty() {
            return Ok(());
        }
        f.write_str("]")
    }
}

/// Counts and violations of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Report {
    /// Calls: every attempt of every request.
    pub calls: usize,
    /// Answered reads, and requests that were answered or may have been done, each with all its attempts. A sale and a
    /// slip with the same id are two.
    pub operations: usize,
    /// Citizens with a call.
    pub citizens: usize,
    /// Of those, citizens whom the cluster knew before the run. Only the log positions of their answers are checked.
    pub known_before: usize,
    /// Shards with an answer.
    pub shards: usize,
    /// Sales granted, each counted once.
    pub grants: u64,
    /// Units of those sales, in the smallest steps of their products.
    pub units_granted: u64,
    /// Sales denied, each counted once.
    pub denials: u64,
    /// Sales and slips undone.
    pub voids: u64,
    /// Units of them.
    pub units_voided: u64,
    /// Slips recorded, each counted once.
    pub slips: u64,
    /// Units on them.
    pub units_on_slips: u64,
    /// Slips known to exceed the ration.
    pub slips_over_quota: u64,
    /// Calls whose outcome was unknown when they ended.
    pub unknown: u64,
    /// Calls that were known to have done nothing.
    pub not_done: u64,
    /// Grants and changes of the register that were accepted, by the name of their call. A file counts once for each holder.
    pub changes: BTreeMap<&'static str, u64>,
    /// The comparisons that were skipped or loosened.
    pub skipped: Skips,
    /// Number of violations.
    pub violations_total: usize,
    /// The first violations by line, at most [`limits::VIOLATIONS_MAX`].
    pub violations: Vec<Violation>,
}

impl Report {
    /// Whether there is no violation.
    #[must_use]
    pub fn passed(&self) -> bool {
        self.violations_total == 0
    }

    /// Asserts that there is no violation.
    ///
    /// # Panics
    /// There is one; the message lists them.
    pub fn assert_clean(&self) {
        assert!(self.passed(), "{self}");
    }

    /// Whether this check failed.
    #[must_use]
    pub fn failed(&self, check: Check) -> bool {
        self.violations.iter().any(|found| found.check == check)
    }

    /// What the cluster must count, if the history has all its sales.
    #[must_use]
    pub const fn totals(&self) -> Totals {
        let Self {
            grants,
            units_granted,
            slips,
            units_on_slips,
            voids,
            units_voided,
            ..
        } = *self;
        Totals {
            grants,
            units_granted,
            slips,
            units_on_slips,
            voids,
            units_voided,
        }
    }

    /// Sets the violations. The first one of each check is always listed.
    pub(crate) fn found(&mut self, mut violations: Vec<Violation>) {
        if self.known_before >= self.citizens.max(1) {
            let why =
                "the cluster knew every citizen before the run, so no answer can be predicted";
            violations.push(Violation::new(Check::Conclusive, None, [], why));
        }
        violations.sort_by(|one, other| (&one.lines, one.check).cmp(&(&other.lines, other.check)));
        self.violations_total = violations.len();
        let mut seen = BTreeSet::new();
        let (mut first, others): (Vec<_>, Vec<_>) = violations
            .into_iter()
            .partition(|violation| seen.insert(violation.check));
        let room = limits::VIOLATIONS_MAX.saturating_sub(first.len());
        first.extend(others.into_iter().take(room));
        self.violations = first;
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} calls ({} operations) for {} citizens in {} shards: {} sales granted ({} units), {} denied, {} undone, {} slips ({} over quota), {} unknown when they ended, {} not done, {} violations",
            self.calls,
            self.operations,
            self.citizens,
            self.shards,
            self.grants,
            self.units_granted,
            self.denials,
            self.voids,
            self.slips,
            self.slips_over_quota,
            self.unknown,
            self.not_done,
            self.violations_total,
        )?;
        for (number, (call, count)) in self.changes.iter().enumerate() {
            let before = if number == 0 { "; by operators:" } else { "," };
            write!(f, "{before} {call} {count}")?;
        }
        for violation in &self.violations {
            write!(f, "\n  {violation}")?;
        }
        let hidden = self.violations_total - self.violations.len();
        if hidden > 0 {
            write!(f, "\n  and {hidden} more")?;
        }
        Ok(())
    }
}
