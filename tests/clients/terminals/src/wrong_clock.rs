//! What a terminal may take for the time while its clock is wrong. Pure.

/// A terminal may believe a clock that is ahead of its monotonic count by five minutes, and by a thousandth of that count.
const SLACK_MS: i64 = 5 * 60_000;
const DRIFT_DIVISOR: i64 = 1000;

/// The errors of one terminal's clock since the last answer that it has certainly received.
pub(crate) struct WrongClock {
    /// How far it is ahead now.
    pub(crate) error_ms: i64,
    /// Whether it had another error since, which the terminal may have measured.
    was_set: bool,
    /// The time of that answer.
    answered_at_ms: i64,
}

impl WrongClock {
    /// After an answer at this time.
    pub(crate) const fn new(answered_at_ms: i64, error_ms: i64) -> Self {
        Self {
            error_ms,
            was_set: false,
            answered_at_ms,
        }
    }

    pub(crate) const fn set(&mut self, error_ms: i64) {
        self.was_set = true;
        self.error_ms = error_ms;
    }

    /// The earliest time at which the terminal may count a sale that is made at `now_ms`: never before its last answer.
    pub(crate) const fn earliest_ms(&self, now_ms: i64) -> i64 {
        if self.was_set {
            self.answered_at_ms
        } else {
            now_ms
        }
    }

    /// The latest time by which it may renew a ration without its clerk, however far the clock has jumped.
    pub(crate) const fn latest_ms(&self, now_ms: i64) -> i64 {
        if self.was_set {
            now_ms + SLACK_MS + (now_ms - self.answered_at_ms) / DRIFT_DIVISOR
        } else {
            now_ms
        }
    }
}
