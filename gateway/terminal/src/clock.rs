//! The ledger's time at a terminal whose clock may be wrong. Pure.
//!
//! Invariant: the time by which a terminal decides is never before the last answer. `proto/vectors/clock.json` has examples.

use std::time::Duration;

use crate::limits::{
    CLOCK_NOTED_STEP_MS, CLOCK_SET_AFTER_MS_MAX, CLOCK_SET_WITHIN_MS, CLOCK_SLOW_MS_MAX,
    CLOCK_TOLERANCE_MS, OUTAGE_MS_MAX,
};

/// What the answers of gateways have shown about this terminal's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownClock {
    /// How far this machine's clock is ahead of the ledger's, milliseconds; 0 if it is right.
    pub ahead_ms: i64,
    /// The ledger's time in an answer within the last hour of sales, Unix milliseconds. Every later sale was made after it.
    pub answered_at_ms: i64,
}

/// The ledger's time, as far as a terminal can tell it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LedgerTime {
    /// The time by which the terminal decides and remembers, Unix milliseconds.
    pub(crate) now_ms: i64,
    /// What the corrected clock shows, if that is impossible. A slip gets it, so that the ledger waits for the true time.
    pub(crate) impossible_ms: Option<i64>,
}

/// The time since an answer, by the monotonic clock. It restarts with the process and may miss sleep, so it is a lower bound.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Stopwatch {
    started: Option<Duration>,
    pub(crate) elapsed_ms: i64,
}

impl KnownClock {
    /// What an answer shows that was decided at this time and has just arrived.
    pub(crate) fn of_answer(now_ms: i64, decided_at_ms: i64) -> Self {
        let ahead_ms = now_ms.saturating_sub(decided_at_ms);
        let is_right = ahead_ms.saturating_abs() <= CLOCK_TOLERANCE_MS;
        Self {
            ahead_ms: if is_right { 0 } else { ahead_ms },
            answered_at_ms: decided_at_ms,
        }
    }

    /// How far this machine's clock is ahead when it shows `now_ms`. That is 0 if it seems to have been set right.
    #[must_use]
    pub fn ahead_at(self, now_ms: i64) -> i64 {
        self.ahead_since(self.answered_at_ms, now_ms)
    }

    /// The ledger's time when this machine's clock shows `machine_ms`, at least `steady_ms` after the answer.
    pub(crate) fn ledger_time(self, steady_ms: i64, machine_ms: i64) -> LedgerTime {
        let earliest_ms = self.answered_at_ms.saturating_add(steady_ms);
        let shown_ms = machine_ms.saturating_sub(self.ahead_since(earliest_ms, machine_ms));
        if is_possible(self.answered_at_ms, shown_ms) {
            return LedgerTime::of(shown_ms.max(earliest_ms));
        }
        LedgerTime {
            now_ms: earliest_ms,
            impossible_ms: Some(shown_ms),
        }
    }

    /// Whether a journal that has `self` must be told about `newer`. Not every sale is worth a write.
    pub(crate) fn is_outdated(self, newer: Self) -> bool {
        let change_ms = newer.ahead_ms.saturating_sub(self.ahead_ms);
        let step = |clock: Self| clock.answered_at_ms.div_euclid(CLOCK_NOTED_STEP_MS);
        change_ms.saturating_abs() > CLOCK_TOLERANCE_MS
            || newer.answered_at_ms < self.answered_at_ms
            || step(newer) != step(self)
    }

    fn ahead_since(self, earliest_ms: i64, machine_ms: i64) -> i64 {
        let corrected_ms = machine_ms.saturating_sub(self.ahead_ms);
        // Setting a slow clock looks like a long outage. The outage is believed only if it gives the customer little.
        let later_ms = machine_ms.saturating_sub(earliest_ms);
        let is_on_time = later_ms <= CLOCK_SET_WITHIN_MS;
        let has_caught_up = self.ahead_ms < 0 && (is_on_time || self.ahead_ms < -CLOCK_SLOW_MS_MAX);
        let was_set_right = (-CLOCK_TOLERANCE_MS..=CLOCK_SET_AFTER_MS_MAX).contains(&later_ms)
            && (has_caught_up || !is_possible(earliest_ms, corrected_ms));
        if was_set_right { 0 } else { self.ahead_ms }
    }
}

impl LedgerTime {
    pub(crate) const fn of(now_ms: i64) -> Self {
        Self {
            now_ms,
            impossible_ms: None,
        }
    }
}

impl Stopwatch {
    /// The first reading starts it.
    pub(crate) fn read(&mut self, monotonic: Duration) {
        let elapsed = monotonic.saturating_sub(*self.started.get_or_insert(monotonic));
        self.elapsed_ms = i64::try_from(elapsed.as_millis()).unwrap_or(i64::MAX);
    }
}

fn is_possible(earliest_ms: i64, at_ms: i64) -> bool {
    (-CLOCK_TOLERANCE_MS..=OUTAGE_MS_MAX).contains(&at_ms.saturating_sub(earliest_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_that_an_answer_takes_is_no_error_of_the_clock() {
        let decided_ms = 1_583_886_300_000;
        let ahead_ms = |late_ms| KnownClock::of_answer(decided_ms + late_ms, decided_ms).ahead_ms;
        assert_eq!((ahead_ms(4_000), ahead_ms(-1_000)), (0, 0));
        assert_eq!(ahead_ms(-259_200_000), -259_200_000);
    }

    #[test]
    fn a_fast_clock_that_was_set_right_is_not_corrected_again() {
        const WEEK_MS: i64 = 7 * 86_400_000;
        let known = KnownClock::of_answer(WEEK_MS, 0);
        assert_eq!(known.ahead_at(WEEK_MS + 60_000), WEEK_MS);
        assert_eq!(known.ahead_at(60_000), 0);
    }

    #[test]
    fn a_change_and_a_new_quarter_of_an_hour_are_worth_a_write() {
        let at = |ms| KnownClock::of_answer(ms, ms);
        let known = at(CLOCK_NOTED_STEP_MS - 2);
        assert!(!known.is_outdated(at(CLOCK_NOTED_STEP_MS - 1)));
        assert!(known.is_outdated(at(CLOCK_NOTED_STEP_MS)));
        assert!(known.is_outdated(KnownClock::of_answer(0, known.answered_at_ms)));
        // The clock of the ledger was set back.
        assert!(known.is_outdated(at(5)));
    }
}
