//! Counts the comparisons that a check has skipped or loosened, so that a run can print them and bound their share.

use std::{collections::BTreeMap, fmt};

use serde::Serialize;

/// A kind of comparison, and why it is sometimes not made. It reads as the end of "3 of 100 ...".
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Excuse(pub &'static str);

/// How often each excuse was used.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Skips(BTreeMap<Excuse, Share>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
struct Share {
    skipped: u64,
    /// All comparisons of the kind, made or skipped.
    of: u64,
}

impl Excuse {
    /// The history lacks the holder's earlier sales.
    pub const KNOWN_BEFORE: Self =
        Self("holders are not replayed: the cluster knew them before the run");
    /// The search by real time still checks every answer.
    pub const TWO_LOGS: Self =
        Self("holders are replayed only by real time: a new pepper moved them to another log");
    /// Only the check that a shard's time never runs backwards leaves them out.
    pub const UNCERTAIN_TIMES: Self = Self(
        "holders never show their shard's time: first an answer was lost or repeated, or they moved",
    );
    /// See [`Rule::may_deny`](crate::history::program::Rule::may_deny).
    pub const UNMODELLED_DENIAL: Self =
        Self("verdicts are believed: the model lacks the reason of their denial");
    /// The flag must still fit the state before the change, or that after it.
    pub const UNTIMED_CHANGE: Self = Self(
        "slips may have one of several flags: the register changed around their sale, or the rule around their upload",
    );
    /// The model still checks that the refusal has changed nothing.
    pub const BELIEVED_REFUSAL: Self = Self(
        "settlements, voids and undos are believed: they were refused as too late or too many",
    );
}

impl Skips {
    /// Counts one comparison, and returns `is_skipped`.
    pub fn note(&mut self, excuse: Excuse, is_skipped: bool) -> bool {
        self.count(excuse, is_skipped.into(), 1);
        is_skipped
    }

    /// Counts that so many of so many comparisons were skipped.
    pub fn count(&mut self, excuse: Excuse, skipped: u64, of: u64) {
        let share = self.0.entry(excuse).or_default();
        share.skipped += skipped;
        share.of += of;
    }

    /// Adds the counts of another run.
    pub fn add(&mut self, more: &Self) {
        for (excuse, share) in &more.0 {
            self.count(*excuse, share.skipped, share.of);
        }
    }

    /// Moves the counts of an excuse to another one, which has its own largest share.
    pub fn count_apart(&mut self, excuse: Excuse, apart: Excuse) {
        let share = self.0.remove(&excuse).unwrap_or_default();
        self.count(apart, share.skipped, share.of);
    }

    /// A line for each excuse that was used.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        self.above(&[])
    }

    /// A line for each excuse that was used for more than its percentage. One that is not listed may not be used at all.
    #[must_use]
    pub fn above(&self, percents_max: &[(Excuse, f64)]) -> Vec<String> {
        let lines = self.0.iter().filter_map(|(excuse, share)| {
            let listed = percents_max.iter().find(|it| it.0 == *excuse);
            let is_above = share.percent() > listed.map_or(0.0, |it| it.1);
            is_above.then(|| format!("{share} {}", excuse.0))
        });
        lines.collect()
    }
}

impl Share {
    fn percent(self) -> f64 {
        100.0 * self.skipped as f64 / self.of.max(1) as f64
    }
}

impl fmt::Display for Share {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:.2} %, {} of {}",
            self.percent(),
            self.skipped,
            self.of
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_excuse_is_reported_above_its_share_or_without_one() {
        let (rare, unused) = (Excuse("sales are believed"), Excuse("voids are believed"));
        let mut skips = Skips::default();
        skips.count(rare, 1, 50);
        skips.note(unused, false);
        skips.add(&skips.clone());
        assert!(skips.above(&[(rare, 2.0)]).is_empty());
        for percents_max in [(rare, 1.9), (unused, 100.0)] {
            assert_eq!(
                skips.above(&[percents_max]),
                ["2.00 %, 2 of 100 sales are believed"]
            );
        }
    }
}
