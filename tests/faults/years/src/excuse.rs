//! Why the model skips a comparison, and how often it may. A run fails if a change makes the model skip more.

use std::{collections::BTreeMap, fmt};

use crate::Check;

/// For each check, the largest share of its comparisons that may have an excuse, in percent. Any other pair may not occur.
///
/// They are a little above the shares of a hundred seeds that run for one year or for two.
const PERCENTS_MAX: &[(Check, Excuse, f64)] = &[
    (Check::Verdict, Excuse::ErasedPast, 3.0),
    (Check::NextDate, Excuse::ErasedPast, 5.0),
    (Check::Listing, Excuse::ErasedPast, 0.1),
    (Check::Listing, Excuse::DisplacedSale, 0.1),
    (Check::Correction, Excuse::ErasedPast, 0.3),
    (Check::Correction, Excuse::OldSlip, 3.5),
    (Check::Correction, Excuse::NearErasure, 0.1),
    (Check::Correction, Excuse::ManyGrants, 0.1),
    (Check::Flag, Excuse::UnknownFlag, 6.5),
    (Check::Report, Excuse::UnknownFlag, 8.0),
    (Check::Report, Excuse::RepairedList, 13.0),
    (Check::Daily, Excuse::UnknownFlag, 2.5),
    (Check::Daily, Excuse::ChangedCounts, 8.0),
    (Check::Awaited, Excuse::ChangedGrant, 2.0),
    (Check::Register, Excuse::LapsedRow, 0.6),
    (Check::Register, Excuse::LostImport, 0.4),
    (Check::Register, Excuse::LostBlock, 1.0),
    (Check::Stock, Excuse::EarlierRepair, 0.3),
    (Check::Column, Excuse::UnknownFlag, 2.5),
    (Check::Unsettled, Excuse::RepairedList, 11.0),
    (Check::Feed, Excuse::UnknownFlag, 1.5),
    (Check::Feed, Excuse::BeforeGap, 22.0),
    (Check::KeptTooLong, Excuse::UntrustedClock, 17.0),
];

/// The same for the time before the upgrade, in which some seeds begin. It concerns all checks alike.
const FIFTH_VERSION_PERCENT_MAX: f64 = 13.0;

/// Why a comparison is skipped; see [`Excuse::reason`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Excuse {
    FifthVersion,
    ErasedPast,
    UnknownFlag,
    OldSlip,
    NearErasure,
    LapsedRow,
    DisplacedSale,
    ChangedGrant,
    ManyGrants,
    ChangedCounts,
    RepairedList,
    LostImport,
    LostBlock,
    UntrustedClock,
    EarlierRepair,
    BeforeGap,
}

/// How many comparisons each check has made, and how many it has skipped with each excuse.
#[derive(Clone, Debug, Default)]
pub struct Comparisons(BTreeMap<Check, Tally>);

#[derive(Clone, Debug, Default)]
struct Tally {
    made: u64,
    skipped: BTreeMap<Excuse, u64>,
}

impl Excuse {
    const fn reason(self) -> &'static str {
        match self {
            Self::FifthVersion => "the cluster is at version 5, whose faults are known",
            Self::ErasedPast => {
                "it depends on sales or rows that may be erased, abandoned or counted on another day"
            }
            Self::UnknownFlag => "a flag depends on what may be erased, or was set at version 5",
            Self::OldSlip => "the slip is older than what the ledger must remember",
            Self::NearErasure => "the sale is within two hours of its expiry",
            Self::LapsedRow => "the row has lapsed, and may be erased with its date",
            Self::DisplacedSale => {
                "an erased sale has returned, and displaced the oldest of the last 128"
            }
            Self::ChangedGrant => "the sale that the slip would raise has changed since",
            Self::ManyGrants => "the holder may have as many grants as a record keeps",
            Self::ChangedCounts => "a repair or an upgrade has changed the counts of that day",
            Self::RepairedList => "a repair has lost single sales from the site's lists",
            Self::LostImport => "a repair may have lost the import",
            Self::LostBlock => "the repaired copy may lack the pepper or the program of the block",
            Self::UntrustedClock => "a new, restored or repaired shard does not erase yet",
            Self::EarlierRepair => "the site was repaired or restored before cluster version 7",
            Self::BeforeGap => "the sale was made before a gap in the feed",
        }
    }

    fn percent_max(self, check: Check) -> f64 {
        if self == Self::FifthVersion {
            return FIFTH_VERSION_PERCENT_MAX;
        }
        let listed = PERCENTS_MAX.iter().find(|it| (it.0, it.1) == (check, self));
        listed.map_or(0.0, |it| it.2)
    }
}

impl Comparisons {
    /// How many comparisons a check has made.
    #[must_use]
    pub fn made(&self, check: Check) -> u64 {
        self.0.get(&check).map_or(0, |it| it.made)
    }

    /// A line for each excuse that a check has used too often.
    #[must_use]
    pub fn excessive(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (check, tally) in &self.0 {
            for (excuse, _, percent) in tally.shares() {
                let most = excuse.percent_max(*check);
                if percent > most {
                    lines.push(format!(
                        "{check:?} skips {percent:.2} % for {excuse:?}, and may skip {most} %"
                    ));
                }
            }
        }
        lines
    }

    /// Counts comparisons that are made, or skipped with an excuse.
    pub(crate) fn count(&mut self, check: Check, excuse: Option<Excuse>, count: u64) {
        let tally = self.0.entry(check).or_default();
        match excuse {
            None => tally.made += count,
            Some(excuse) => *tally.skipped.entry(excuse).or_default() += count,
        }
    }

    pub(crate) fn add(&mut self, more: &Self) {
        for (check, tally) in &more.0 {
            self.count(*check, None, tally.made);
            for (excuse, count) in &tally.skipped {
                self.count(*check, Some(*excuse), *count);
            }
        }
    }
}

impl Tally {
    /// Each excuse that was used, how often, and for what percentage of all comparisons.
    fn shares(&self) -> impl Iterator<Item = (Excuse, u64, f64)> {
        let all = self.made + self.skipped.values().sum::<u64>();
        let used = self.skipped.iter().filter(|(_, count)| **count > 0);
        used.map(move |(excuse, count)| (*excuse, *count, 100.0 * *count as f64 / all as f64))
    }
}

impl fmt::Display for Comparisons {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (check, tally) in &self.0 {
            writeln!(f, "{:<12}{:>10} compared", format!("{check:?}"), tally.made)?;
            for (excuse, count, percent) in tally.shares() {
                writeln!(
                    f,
                    "{count:>22} skipped, {percent:5.2} %: {}",
                    excuse.reason()
                )?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_excuse_is_excessive_above_its_share_or_for_another_check() {
        let excessive = |check, skipped| {
            let mut comparisons = Comparisons::default();
            comparisons.count(check, None, 1000 - skipped);
            comparisons.count(check, Some(Excuse::ErasedPast), skipped);
            comparisons.excessive().len()
        };
        assert_eq!(excessive(Check::Verdict, 1), 0);
        assert_eq!(excessive(Check::Verdict, 400), 1);
        assert_eq!(excessive(Check::Stock, 1), 1);
    }
}
