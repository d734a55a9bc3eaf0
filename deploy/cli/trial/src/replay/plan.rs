//! Turns recorded levels into deliveries, sales, corrections and stops. Pure.
//!
//! Invariants: one act at the recorded time leads to each level; until then the public sees the previous one; no buyer
//! takes more than two units. If the record skips a level, which sales of two units cannot, the clerk corrects the count.
//! A level after a break resumes the sale, and a higher level needs a delivery.

use std::collections::BTreeMap;

use jiff::{SignedDuration, civil::DateTime};
use quorate_proto::ids::SiteCode;
use quorate_tables::{level::Level, record::Transition};

/// The daily delivery to a pharmacy.
const GOODS_IN: u32 = 250;

/// Units per buyer. All quantities are multiples of it, so that each level is reached exactly.
pub(super) const UNITS_A_BUYER: u32 = 2;

/// The first hour of sales on a day without an earlier level.
const FIRST_HOUR: i8 = 8;

/// An act at one site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Act {
    /// A delivery of so many units.
    Receive(u32),
    /// A sale of [`UNITS_A_BUYER`].
    Sell,
    /// A correction: so many units are missing.
    Miss(u32),
    Stop,
    Resume,
}

impl Act {
    /// The change of the stock.
    pub(super) fn units(self) -> i64 {
        match self {
            Self::Receive(units) => i64::from(units),
            Self::Sell => -i64::from(UNITS_A_BUYER),
            Self::Miss(units) => -i64::from(units),
            Self::Stop | Self::Resume => 0,
        }
    }
}

/// The acts that lead to one recorded level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) transition: Transition,
    /// The times of the sales before it, which do not change the level.
    pub(super) buyers: Vec<DateTime>,
    /// In order, at the recorded time and after all these sales; the last one changes the level.
    pub(super) acts: Vec<Act>,
    /// The site shows the level already.
    pub(super) unchanged: bool,
}

/// The steps of each site, in order.
pub(super) type Plan = BTreeMap<SiteCode, Vec<Step>>;

/// Plans a record, which is ordered by time.
pub(super) fn plan(transitions: &[Transition]) -> Plan {
    let mut states: BTreeMap<SiteCode, SiteState> = BTreeMap::new();
    let mut plan = Plan::new();
    for transition in transitions {
        let state = states.entry(transition.site).or_default();
        plan.entry(transition.site)
            .or_default()
            .push(state.step(*transition));
    }
    plan
}

/// The state of a site during planning.
#[derive(Default)]
struct SiteState {
    /// `None` before the first level.
    shown: Option<Level>,
    on_hand: u32,
    last_at: Option<DateTime>,
}

impl SiteState {
    fn step(&mut self, transition: Transition) -> Step {
        let unchanged = self.shown == Some(transition.level);
        let (buyers, acts) = match transition.level {
            Level::Break if unchanged => (0, Vec::new()),
            Level::Break => (0, vec![Act::Stop]),
            level if self.shown == Some(Level::Break) => self.during_a_break(level),
            level if self.shown.is_none() || Level::of(self.on_hand) >= level => self.rise(level),
            level => self.fall(level),
        };
        let buyers = self.spread(buyers, transition.at);
        self.shown = Some(transition.level);
        self.last_at = Some(transition.at);
        Step {
            transition,
            buyers,
            acts,
            unchanged,
        }
    }

    /// A delivery, unless the level is reached already.
    fn rise(&mut self, level: Level) -> (u32, Vec<Act>) {
        let wanted = match level {
            Level::Plenty => self.on_hand + GOODS_IN,
            Level::Several => highest(Level::Several),
            Level::Few => highest(Level::Few),
            // One unit shows the same level as none, and marks the site as reporting.
            Level::Empty | Level::Break => 1,
        };
        let goods = wanted.saturating_sub(self.on_hand);
        let is_there = self.shown == Some(level) && level != Level::Plenty;
        if is_there || goods == 0 {
            return (0, Vec::new());
        }
        self.on_hand += goods;
        (0, vec![Act::Receive(goods)])
    }

    /// Sales down to the lowest stock of the current level; the next sale changes it.
    fn fall(&mut self, level: Level) -> (u32, Vec<Act>) {
        let edge = Level::of(self.on_hand).least();
        let buyers = self.on_hand.saturating_sub(edge) / UNITS_A_BUYER;
        self.on_hand -= buyers * UNITS_A_BUYER;
        let act = if Level::of(self.on_hand.saturating_sub(UNITS_A_BUYER)) == level {
            self.on_hand -= UNITS_A_BUYER;
            Act::Sell
        } else {
            let missed = self.on_hand - highest(level);
            self.on_hand -= missed;
            Act::Miss(missed)
        };
        (buyers, vec![act])
    }

    /// During a break the stock is hidden: any level can be reached before the sale is resumed.
    fn during_a_break(&mut self, level: Level) -> (u32, Vec<Act>) {
        let mut acts = Vec::new();
        let mut buyers = 0;
        if Level::of(self.on_hand) < level {
            // A single odd unit stays, because each sale takes two.
            let most = highest(level) + 1;
            buyers = (self.on_hand - most).div_ceil(UNITS_A_BUYER);
            self.on_hand -= buyers * UNITS_A_BUYER;
        } else if Level::of(self.on_hand) > level {
            let (_, goods) = self.rise(level);
            acts = goods;
        }
        acts.push(Act::Resume);
        (buyers, acts)
    }

    /// Distributes sales evenly over the time since the previous level, with a margin at the end.
    fn spread(&self, buyers: u32, until: DateTime) -> Vec<DateTime> {
        let opening = until.date().at(FIRST_HOUR, 0, 0, 0);
        let from = match self.last_at {
            Some(last) if last.date() == until.date() => last,
            _ => opening.min(until),
        };
        let span_s = until.duration_since(from).as_secs();
        (1..=buyers)
            .map(|number| {
                let share_s = span_s * i64::from(number) / i64::from(buyers + 2);
                from + SignedDuration::from_secs(share_s)
            })
            .collect()
    }
}

/// The largest even number of units that shows this level; for plenty, a day's goods.
const fn highest(level: Level) -> u32 {
    match level {
        Level::Plenty => GOODS_IN,
        Level::Several => 98,
        Level::Few => 28,
        Level::Empty | Level::Break => 0,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;

    use super::*;

    fn transitions(levels: &[(&str, Level)]) -> Vec<Transition> {
        levels
            .iter()
            .map(|(at, level)| Transition {
                at: format!("2020-03-{at}").parse().unwrap(),
                site: SiteCode::parse("31897100").unwrap(),
                level: *level,
            })
            .collect()
    }

    /// The levels that the public sees after each act, without repetitions.
    fn seen(steps: &[Step]) -> Vec<Level> {
        let (mut on_hand, mut stopped, mut reported) = (0_i64, false, false);
        let mut seen: Vec<Level> = Vec::new();
        for step in steps {
            let buyers = step.buyers.iter().map(|_| Act::Sell);
            for act in buyers.chain(step.acts.iter().copied()) {
                on_hand += act.units();
                match act {
                    Act::Stop => stopped = true,
                    Act::Resume => stopped = false,
                    Act::Receive(_) | Act::Sell | Act::Miss(_) => {}
                }
                reported = true;
                assert!(on_hand >= 0, "sold what was not there");
                let level = match stopped {
                    true => Level::Break,
                    false => Level::of(u32::try_from(on_hand).unwrap()),
                };
                if seen.last() != Some(&level) {
                    seen.push(level);
                }
            }
        }
        assert!(reported || steps.is_empty());
        seen
    }

    fn steps(levels: &[(&str, Level)]) -> Vec<Step> {
        plan(&transitions(levels)).into_values().next().unwrap()
    }

    use Level::{Break, Empty, Few, Plenty, Several};

    #[test]
    fn an_ordinary_day() {
        let steps = steps(&[
            ("17T17:07:18", Plenty),
            ("17T18:06:41", Several),
            ("17T19:26:21", Few),
            ("17T19:52:00", Empty),
        ]);
        assert_eq!(seen(&steps), [Plenty, Several, Few, Empty]);
        assert_eq!(steps[0].acts, [Act::Receive(250)]);
        assert_eq!(steps[1].buyers.len(), 75);
        assert!(steps[1..].iter().all(|step| step.acts == [Act::Sell]));
        for pair in steps.windows(2) {
            let times = &pair[1].buyers;
            assert!(times.is_sorted());
            assert!(times.first().unwrap() > &pair[0].transition.at);
            assert!(times.last().unwrap() < &pair[1].transition.at);
        }
    }

    #[test]
    fn a_skipped_level_needs_a_correction() {
        let steps = steps(&[
            ("17T11:47:26", Plenty),
            ("17T12:17:57", Several),
            ("17T12:27:25", Empty),
        ]);
        assert_eq!(seen(&steps), [Plenty, Several, Empty]);
        assert_eq!(steps[2].acts, [Act::Miss(30)]);
    }

    #[test]
    fn a_level_after_a_break_resumes_the_sale() {
        let steps = steps(&[
            ("18T17:06:32", Plenty),
            ("18T18:56:29", Several),
            ("18T20:21:44", Break),
            ("18T20:51:55", Few),
            ("19T09:00:00", Plenty),
        ]);
        assert_eq!(seen(&steps), [Plenty, Several, Break, Few, Plenty]);
        assert_eq!(steps[3].acts, [Act::Resume]);
        assert!(!steps[3].buyers.is_empty());
    }

    #[test]
    fn a_delivery_after_a_break_precedes_the_resumption() {
        let steps = steps(&[
            ("18T13:56:59", Empty),
            ("18T18:56:23", Break),
            ("21T13:51:20", Plenty),
        ]);
        assert_eq!(seen(&steps), [Empty, Break, Plenty]);
        assert_eq!(steps[2].acts.last(), Some(&Act::Resume));
    }

    #[test]
    fn an_unchanged_level_is_marked() {
        let steps = steps(&[("17T09:00:00", Plenty), ("18T09:00:00", Plenty)]);
        assert!(!steps[0].unchanged && steps[1].unchanged);
        assert_eq!(steps[1].acts, [Act::Receive(250)]);
    }

    proptest! {
        #[test]
        fn any_record_leads_to_its_levels(levels in prop::collection::vec(0_usize..5, 1..30)) {
            let start: DateTime = "2020-03-16T08:00:00".parse().unwrap();
            let record: Vec<_> = levels
                .iter()
                .enumerate()
                .map(|(number, level)| Transition {
                    at: start + SignedDuration::from_mins(200 * number as i64 + 60),
                    site: SiteCode::parse("1").unwrap(),
                    level: Level::ALL[*level],
                })
                .collect();
            let mut expected: Vec<_> = record.iter().map(|transition| transition.level).collect();
            expected.dedup();
            let steps = plan(&record).into_values().next().unwrap();
            prop_assert_eq!(seen(&steps), expected);
        }
    }
}
