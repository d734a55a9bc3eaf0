//! The ledger's time at a terminal whose clock may be wrong. Pure.
//!
//! Invariant: the time by which a terminal decides is never before the last answer, nor far beyond a count of all the time since.
//! `proto/vectors/clock.json` has examples.

use std::time::Duration;

use quorate_link::Env;

use crate::limits::{
    CLOCK_DRIFT_DIVISOR, CLOCK_MS_MIN, CLOCK_NOTED_STEP_MS, CLOCK_SET_AFTER_MS_MAX,
    CLOCK_SET_WITHIN_MS, CLOCK_SLOW_MS_MAX, CLOCK_TOLERANCE_MS, OUTAGE_MS_MAX,
};

/// What the answers of gateways have shown about this terminal's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownClock {
    /// How far this machine's clock is ahead of the ledger's, milliseconds; 0 if it is right.
    pub ahead_ms: i64,
    /// The ledger's time in an answer within the last quarter of an hour of sales, Unix milliseconds. Every later sale was made after it.
    pub answered_at_ms: i64,
}

/// The ledger's time, as far as a terminal can tell it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LedgerTime {
    /// The time by which the terminal decides and remembers, Unix milliseconds.
    pub(crate) now_ms: i64,
    /// What the corrected clock shows, if that is impossible. A slip gets it, so that the ledger waits for the true time.
    pub(crate) impossible_ms: Option<i64>,
    /// The time that has certainly come, if only the wall clock shows that `now_ms` is much later.
    pub(crate) proven_ms: Option<i64>,
}

/// The time that a monotonic clock has counted since an answer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Elapsed {
    pub(crate) ms: i64,
    /// It began with an answer and includes sleep, so it is an upper bound too. Otherwise it is only a lower bound.
    pub(crate) is_whole: bool,
}

/// This machine's clocks at one instant.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reading {
    machine_ms: i64,
    steady: Duration,
    counts_sleep: bool,
}

/// Carries the ledger's time forward by a monotonic clock. It ends with the process.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stopwatch {
    /// The ledger's time at `started`, Unix milliseconds: exactly if `is_whole`, and otherwise at least.
    from_ms: i64,
    started: Duration,
    last: Reading,
    is_whole: bool,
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

    /// The ledger's time when this machine's clock shows `machine_ms`.
    pub(crate) fn ledger_time(self, counted: Elapsed, machine_ms: i64) -> LedgerTime {
        let earliest_ms = self.answered_at_ms.saturating_add(counted.ms);
        let shown_ms = machine_ms.saturating_sub(self.ahead_since(earliest_ms, machine_ms));
        let slack_ms = CLOCK_SET_WITHIN_MS + counted.ms / CLOCK_DRIFT_DIVISOR;
        let is_uncounted = shown_ms.saturating_sub(earliest_ms) > slack_ms;
        if !is_possible(self.answered_at_ms, shown_ms) || (is_uncounted && counted.is_whole) {
            return LedgerTime {
                impossible_ms: Some(shown_ms),
                ..LedgerTime::of(earliest_ms)
            };
        }
        LedgerTime {
            proven_ms: is_uncounted.then_some(earliest_ms),
            ..LedgerTime::of(shown_ms.max(earliest_ms))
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
            proven_ms: None,
        }
    }
}

impl Elapsed {
    pub(crate) const NOTHING: Self = Self {
        ms: 0,
        is_whole: false,
    };
}

impl Reading {
    pub(crate) fn of(env: &Env) -> Self {
        let since_boot = env.clock.since_boot();
        Self {
            machine_ms: env.unix_ms(),
            steady: since_boot.unwrap_or_else(|| env.monotonic()),
            counts_sleep: since_boot.is_some(),
        }
    }
}

impl Stopwatch {
    /// Starts with an answer that was decided at this time and has just arrived.
    pub(crate) const fn at_answer(decided_at_ms: i64, reading: Reading) -> Self {
        Self {
            from_ms: decided_at_ms,
            started: reading.steady,
            last: reading,
            is_whole: reading.counts_sleep,
        }
    }

    /// The stopwatch after a reading. It starts anew if none runs, or if another program has had an answer that it has not reached.
    pub(crate) fn read(running: Option<Self>, clock: KnownClock, last: Reading) -> Self {
        let reached_ms = clock.answered_at_ms.saturating_sub(CLOCK_TOLERANCE_MS);
        running
            .map(|running| Self { last, ..running })
            .filter(|running| running.shown_ms() >= reached_ms)
            .unwrap_or(Self {
                is_whole: false,
                ..Self::at_answer(clock.answered_at_ms, last)
            })
    }

    /// The time since the answer in `clock`, when this machine's clock shows `machine_ms`.
    pub(crate) fn counted(self, clock: KnownClock, machine_ms: i64) -> Elapsed {
        // An old reading is no upper bound. Every sale takes a new one, so the wall clock adds nothing to its time.
        let unread_ms = if self.is_whole {
            machine_ms.saturating_sub(self.last.machine_ms).max(0)
        } else {
            0
        };
        let now_ms = self.shown_ms().saturating_add(unread_ms);
        Elapsed {
            ms: now_ms.saturating_sub(clock.answered_at_ms).max(0),
            is_whole: self.is_whole,
        }
    }

    fn shown_ms(self) -> i64 {
        let elapsed = self.last.steady.saturating_sub(self.started);
        let elapsed_ms = i64::try_from(elapsed.as_millis()).unwrap_or(i64::MAX);
        self.from_ms.saturating_add(elapsed_ms)
    }
}

/// The time at which IDs are read, Unix milliseconds. A clock that has lost its time must not put every date of birth in the future.
pub(crate) const fn time_for_ids(now_ms: i64) -> i64 {
    const YEAR_2100_MS: i64 = 4_102_444_800_000;
    if now_ms < CLOCK_MS_MIN {
        YEAR_2100_MS
    } else {
        now_ms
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
