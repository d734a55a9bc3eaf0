//! What a terminal knows about its clock from the answers of gateways. Pure.

use crate::limits::{CLOCK_NOTED_INTERVAL_MS, CLOCK_TOLERANCE_MS};

/// What the answers of gateways have shown about this terminal's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownClock {
    /// How far this machine's clock is ahead of the ledger's, milliseconds; 0 if it is right.
    pub ahead_ms: i64,
    /// The ledger's time in an answer within the last hour of sales, Unix milliseconds. Every later sale was made after it.
    pub answered_at_ms: i64,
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

    /// Whether a sale cannot have been made at this time, because the last answer was later.
    pub(crate) const fn is_too_early(self, at_ms: i64) -> bool {
        at_ms.saturating_add(CLOCK_TOLERANCE_MS) < self.answered_at_ms
    }

    /// How far this machine's clock is ahead when it shows `now_ms`. If the known correction would turn a possible time into
    /// one that is too early, the clock has been set right.
    #[must_use]
    pub fn ahead_at(self, now_ms: i64) -> i64 {
        let corrected_ms = now_ms.saturating_sub(self.ahead_ms);
        let was_set_right = !self.is_too_early(now_ms) && self.is_too_early(corrected_ms);
        if was_set_right { 0 } else { self.ahead_ms }
    }

    /// Whether a journal that has `self` must be told about `newer`. Not every sale is worth a write.
    pub(crate) fn is_outdated(self, newer: Self) -> bool {
        let change_ms = newer.ahead_ms.saturating_sub(self.ahead_ms);
        let age_ms = newer.answered_at_ms.saturating_sub(self.answered_at_ms);
        change_ms.saturating_abs() > CLOCK_TOLERANCE_MS
            || !(0..CLOCK_NOTED_INTERVAL_MS).contains(&age_ms)
    }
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
    fn a_change_and_an_hour_are_worth_a_write() {
        let known = KnownClock::of_answer(0, 0);
        let hour_ms = CLOCK_NOTED_INTERVAL_MS;
        assert!(!known.is_outdated(KnownClock::of_answer(60_000, 60_000)));
        assert!(known.is_outdated(KnownClock::of_answer(hour_ms, hour_ms)));
        assert!(known.is_outdated(KnownClock::of_answer(60_000, 1_000)));
        // The clock of the ledger was set back.
        assert!(known.is_outdated(KnownClock::of_answer(-5, -5)));
    }
}
