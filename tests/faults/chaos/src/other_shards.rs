//! Measures how much of their rate shards keep whose leader was not affected by a fault, from the history of a round.
//!
//! A client that waits for a silent shard calls no other shard, so the total rate of the others falls too and shows
//! nothing. This module compares the rate of clients that call other shards: their answers per second of time spent
//! on such calls, where each call counts for at least the client's usual interval.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    time::Duration,
};

use quorate_harness::history::Summary;

use crate::kind::Kind;

/// A second with fewer calls is ignored.
const CALLS_MIN: usize = 20;
const SECOND_US: u64 = 1_000_000;

/// A step in which a single node failed that led shards.
#[derive(Clone, Debug)]
pub(crate) struct LeaderFault {
    /// Index among the steps of the run.
    pub(crate) step: usize,
    /// The shards that it led.
    pub(crate) led: BTreeSet<u32>,
    /// The time before the fault, since the beginning of the history.
    pub(crate) calm: Range<Duration>,
    /// The time during the fault, since the beginning of the history.
    pub(crate) held: Range<Duration>,
}

/// Whether these faults take the leader from some shards and do not affect the others. A step with power cuts affects
/// several nodes in turn.
pub(crate) fn spares_others(kinds: &[Kind]) -> bool {
    matches!(
        kinds,
        [Kind::KillNode | Kind::PauseNode | Kind::PartitionMinority]
    )
}

/// The rate kept, in percent, in the worst full second of the fault; `None`: too few calls.
pub(crate) fn kept_percent(
    records: &[Summary<'_>],
    interval: Duration,
    fault: &LeaderFault,
) -> Option<u64> {
    let shards = first_shards(records);
    let others: Vec<_> = records
        .iter()
        .filter(|record| {
            let shard = shards.get(&record.holder);
            // An operator's call also waits for the audit log, which is in another shard.
            !record.is_by_operator && shard.is_some_and(|shard| !fault.led.contains(shard))
        })
        .collect();
    let rate = |during: Range<u64>| -> Option<f64> {
        let calls_of_others = others
            .iter()
            .filter(|record| during.contains(&record.start_us));
        let (mut calls, mut answers, mut time_us) = (0, 0_u64, 0.0);
        for record in calls_of_others {
            calls += 1;
            answers += u64::from(record.position.is_some());
            time_us += micros(interval).max(record.end_us - record.start_us) as f64;
        }
        (calls >= CALLS_MIN).then(|| answers as f64 / time_us)
    };
    let usual = rate(micros(fault.calm.start)..micros(fault.calm.end))?;
    let held = micros(fault.held.start)..micros(fault.held.end);
    let seconds = (held.end.saturating_sub(held.start)) / SECOND_US;
    let by_second = (0..seconds).filter_map(|second| {
        let begin = held.start + second * SECOND_US;
        rate(begin..begin + SECOND_US)
    });
    let worst = by_second.min_by(f64::total_cmp)?;
    Some((100.0 * worst / usual).floor() as u64)
}

/// The shard of each holder's first answer. A new pepper moves holders, and only faults before it are measured.
fn first_shards(records: &[Summary<'_>]) -> BTreeMap<u64, u32> {
    let mut answers: Vec<_> = records
        .iter()
        .filter_map(|record| Some((record.end_us, record.holder, record.position?.shard)))
        .collect();
    answers.sort_unstable();
    let mut shards = BTreeMap::new();
    for (_, holder, shard) in answers {
        shards.entry(holder).or_insert(shard);
    }
    shards
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use quorate_harness::history::Position;

    use super::*;

    const INTERVAL: Duration = Duration::from_millis(100);
    /// Duration of a usual call.
    const USUAL_US: u64 = 20_000;

    fn second(from: u64, to: u64) -> Range<Duration> {
        Duration::from_secs(from)..Duration::from_secs(to)
    }

    /// Shard 1 has no leader from 3 s to 6 s. There are forty calls a second on each shard.
    fn played(on_others: impl Fn(u64) -> (u64, bool)) -> Option<u64> {
        played_before(Vec::new(), on_others)
    }

    /// The same, in a history that also has these later calls.
    fn played_before(
        later: Vec<Summary<'_>>,
        on_others: impl Fn(u64) -> (u64, bool),
    ) -> Option<u64> {
        let mut records = Vec::new();
        for call in 0..6 * 40 {
            let start_us = call * SECOND_US / 40;
            for shard in 1..=2 {
                let (time_us, is_answered) = match shard {
                    1 if start_us >= 3 * SECOND_US => (5 * SECOND_US, false),
                    1 => (USUAL_US, true),
                    _ => on_others(start_us),
                };
                let position = Position {
                    shard,
                    ..Position::default()
                };
                records.push(Summary {
                    holder: shard.into(),
                    start_us,
                    end_us: start_us + time_us,
                    position: is_answered.then_some(position),
                    ..Summary::default()
                });
            }
        }
        records.extend(later);
        let fault = LeaderFault {
            step: 0,
            led: BTreeSet::from([1]),
            calm: second(0, 3),
            held: second(3, 6),
        };
        kept_percent(&records, INTERVAL, &fault)
    }

    #[test]
    fn a_silent_shard_does_not_lower_the_rate_of_others() {
        assert_eq!(played(|_| (USUAL_US, true)), Some(100));
    }

    #[test]
    fn a_holder_whom_a_later_pepper_moves_counts_for_the_earlier_shard() {
        let moved = Summary {
            holder: 1,
            start_us: 20 * SECOND_US,
            end_us: 20 * SECOND_US + USUAL_US,
            position: Some(Position {
                shard: 2,
                ..Position::default()
            }),
            ..Summary::default()
        };
        assert_eq!(played_before(vec![moved], |_| (USUAL_US, true)), Some(100));
    }

    #[test]
    fn late_and_lost_answers_of_others_are_counted() {
        let in_fifth = |start_us: u64| start_us / SECOND_US == 4;
        let late = |start_us| {
            (
                if in_fifth(start_us) {
                    10 * USUAL_US
                } else {
                    USUAL_US
                },
                true,
            )
        };
        // Calls take 200 ms instead of 100 ms.
        assert_eq!(played(late), Some(50));
        let lost = |start_us| (USUAL_US, !(in_fifth(start_us) && start_us % 50_000 == 0));
        assert_eq!(played(lost), Some(50));
    }

    #[test]
    fn a_second_without_calls_is_ignored() {
        let fault = LeaderFault {
            step: 0,
            led: BTreeSet::new(),
            calm: second(0, 3),
            held: second(3, 6),
        };
        assert_eq!(kept_percent(&[], INTERVAL, &fault), None);
    }
}
