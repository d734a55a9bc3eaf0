//! Compares the levels that the public APIs showed with the recorded ones: the same levels, in order and in time. Pure.
//!
//! Every site is compared once for each public API. A level that is not recorded is a difference, however short.

use std::{collections::BTreeMap, time::Duration};

use quorate_proto::ids::SiteCode;
use quorate_tables::{
    level::Level,
    record::{Transition, site_as_text},
};
use serde::Serialize;

/// A public API.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Via {
    /// `/corona19-masks/v1`, polled.
    Masks,
    /// The delta stream of `/v1`.
    Deltas,
}

/// Both public APIs.
pub(super) const VIAS: [Via; 2] = [Via::Masks, Via::Deltas];

/// A level that a public API showed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Sighting {
    pub(super) via: Via,
    #[serde(serialize_with = "site_as_text")]
    pub(super) site: SiteCode,
    pub(super) level: Level,
    /// Real time since the replay began.
    #[serde(skip)]
    pub(super) at: Duration,
}

/// A level that must be shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Expected {
    #[serde(flatten)]
    pub(super) transition: Transition,
    /// Real time since the replay began.
    #[serde(skip)]
    pub(super) due: Duration,
    /// The site shows it already.
    pub(super) unchanged: bool,
}

/// A recorded level, with the delays until it was shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Row {
    #[serde(flatten)]
    pub(super) expected: Expected,
    /// Real time from the recorded time until each API showed it, milliseconds; `None`: never.
    pub(super) lags_ms: LagsMs,
}

/// By [`VIAS`].
pub(super) type LagsMs = [Option<i64>; 2];

/// The result. Scripts depend on the names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Comparison {
    /// By recorded time.
    #[serde(rename = "levels")]
    pub(super) rows: Vec<Row>,
    /// Levels that were shown and are not recorded.
    pub(super) surplus: Vec<Sighting>,
}

impl Row {
    /// Whether both APIs showed it in time.
    pub(super) fn equal(&self, bar: Duration) -> bool {
        self.expected.unchanged
            || self
                .lags_ms
                .iter()
                .all(|lag| lag.is_some_and(|lag| lag <= bar.as_millis() as i64))
    }
}

impl Comparison {
    /// Whether no level is missing, late or surplus.
    pub(super) fn equal(&self, bar: Duration) -> bool {
        self.surplus.is_empty() && self.rows.iter().all(|row| row.equal(bar))
    }

    /// The delays of both APIs, sorted, milliseconds.
    pub(super) fn lags_ms(&self) -> Vec<i64> {
        let mut lags: Vec<i64> = self
            .rows
            .iter()
            .flat_map(|row| row.lags_ms)
            .flatten()
            .collect();
        lags.sort_unstable();
        lags
    }
}

/// `expected` is ordered by time, and so are the `sightings` of one site and API.
pub(super) fn compare(expected: &[Expected], sightings: &[Sighting]) -> Comparison {
    let mut comparison = Comparison {
        rows: expected
            .iter()
            .map(|expected| Row {
                expected: *expected,
                lags_ms: [None; 2],
            })
            .collect(),
        surplus: Vec::new(),
    };
    let mut wanted: BTreeMap<SiteCode, Vec<usize>> = BTreeMap::new();
    for (index, expected) in expected.iter().enumerate() {
        if !expected.unchanged {
            wanted
                .entry(expected.transition.site)
                .or_default()
                .push(index);
        }
    }
    for (number, via) in VIAS.into_iter().enumerate() {
        for (site, wanted) in &wanted {
            let seen = changes(sightings, via, *site);
            align(&mut comparison, number, wanted, &seen);
        }
    }
    comparison
}

/// The levels of one site in one API, without repetitions.
fn changes(sightings: &[Sighting], via: Via, site: SiteCode) -> Vec<Sighting> {
    let mut seen: Vec<Sighting> = sightings
        .iter()
        .filter(|sighting| sighting.via == via && sighting.site == site)
        .copied()
        .collect();
    seen.dedup_by_key(|sighting| sighting.level);
    seen
}

/// A level may be shown this much early: the error of the clock readings.
const EARLY: Duration = Duration::from_millis(100);

/// Assigns each shown level to the next expected one of its kind that was due by then; the skipped ones were never shown.
fn align(comparison: &mut Comparison, via: usize, wanted: &[usize], seen: &[Sighting]) {
    let mut open = wanted.iter();
    for sighting in seen {
        let rest = open.clone();
        let expected = |index: &usize| comparison.rows[*index].expected;
        let found = open
            .by_ref()
            .take_while(|index| expected(index).due <= sighting.at + EARLY)
            .find(|index| expected(index).transition.level == sighting.level);
        match found {
            Some(index) => {
                let row = &mut comparison.rows[*index];
                row.lags_ms[via] = Some(ms(sighting.at) - ms(row.expected.due));
            }
            None => {
                open = rest;
                comparison.surplus.push(*sighting);
            }
        }
    }
}

fn ms(time: Duration) -> i64 {
    i64::try_from(time.as_millis()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const BAR: Duration = Duration::from_secs(2);

    use Level::{Empty, Few, Plenty, Several};

    fn expected(levels: &[(u64, Level)]) -> Vec<Expected> {
        levels
            .iter()
            .map(|(due_s, level)| Expected {
                transition: Transition {
                    at: "2020-03-17T09:00:00".parse().unwrap(),
                    site: SiteCode::parse("1").unwrap(),
                    level: *level,
                },
                due: Duration::from_secs(*due_s),
                unchanged: false,
            })
            .collect()
    }

    fn sightings(via: Via, levels: &[(u64, Level)]) -> Vec<Sighting> {
        levels
            .iter()
            .map(|(at_ms, level)| Sighting {
                via,
                site: SiteCode::parse("1").unwrap(),
                level: *level,
                at: Duration::from_millis(*at_ms),
            })
            .collect()
    }

    fn by_both(levels: &[(u64, Level)]) -> Vec<Sighting> {
        let mut both = sightings(Via::Masks, levels);
        both.extend(sightings(Via::Deltas, levels));
        both
    }

    #[test]
    fn the_same_levels_in_time_are_equal() {
        let expected = expected(&[(10, Plenty), (20, Several), (30, Empty)]);
        let seen = by_both(&[
            (10_100, Plenty),
            (20_300, Several),
            (20_900, Several),
            (31_000, Empty),
        ]);
        let comparison = compare(&expected, &seen);
        assert!(comparison.equal(BAR), "{comparison:?}");
        assert_eq!(comparison.lags_ms(), [100, 100, 300, 300, 1000, 1000]);
    }

    #[test]
    fn a_level_missing_in_one_api_is_a_difference() {
        let expected = expected(&[(10, Plenty), (20, Several), (30, Empty)]);
        let mut seen = sightings(Via::Masks, &[(10_100, Plenty), (30_300, Empty)]);
        seen.extend(sightings(
            Via::Deltas,
            &[(10_100, Plenty), (20_300, Several), (30_300, Empty)],
        ));
        let comparison = compare(&expected, &seen);
        assert!(!comparison.equal(BAR));
        assert_eq!(comparison.rows[1].lags_ms, [None, Some(300)]);
        assert!(comparison.rows[2].equal(BAR));
    }

    #[test]
    fn a_late_level_is_a_difference() {
        let expected = expected(&[(10, Plenty)]);
        let comparison = compare(&expected, &by_both(&[(12_001, Plenty)]));
        assert!(!comparison.equal(BAR));
        assert!(comparison.equal(Duration::from_secs(3)));
    }

    #[test]
    fn a_level_that_is_not_recorded_is_a_difference() {
        let expected = expected(&[(10, Plenty), (30, Empty)]);
        let seen = by_both(&[(10_100, Plenty), (29_000, Few), (30_300, Empty)]);
        let comparison = compare(&expected, &seen);
        assert_eq!(comparison.surplus.len(), 2);
        assert!(!comparison.equal(BAR));
        assert!(comparison.rows.iter().all(|row| row.equal(BAR)));
    }

    #[test]
    fn an_early_level_is_not_assigned_to_another_day() {
        let expected = expected(&[(10, Plenty), (20, Empty), (100, Plenty), (110, Few)]);
        let seen = by_both(&[
            (10_100, Plenty),
            (20_050, Few),
            (20_100, Empty),
            (100_100, Plenty),
            (110_100, Few),
        ]);
        let comparison = compare(&expected, &seen);
        assert_eq!(comparison.surplus.len(), 2);
        assert!(comparison.rows.iter().all(|row| row.equal(BAR)));
    }

    #[test]
    fn an_unchanged_level_needs_no_sighting() {
        let mut expected = expected(&[(10, Plenty), (20, Plenty)]);
        expected[1].unchanged = true;
        let comparison = compare(&expected, &by_both(&[(10_100, Plenty)]));
        assert!(comparison.equal(BAR), "{comparison:?}");
    }
}
