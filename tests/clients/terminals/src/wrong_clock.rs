//! What a terminal may take for the time while its clock is wrong. Pure.

/// A terminal must not believe a longer outage.
const OUTAGE_MS_MAX: i64 = 366 * DAY_MS;
const DAY_MS: i64 = 86_400_000;

/// The errors of one terminal's clock since the last answer that it has certainly received.
pub(crate) struct WrongClock {
    /// How far it is ahead now.
    pub(crate) error_ms: i64,
    /// The terminal may have measured any of these, and may subtract it.
    earlier_errors_ms: Vec<i64>,
    /// The time of that answer.
    answered_at_ms: i64,
}

impl WrongClock {
    /// After an answer at this time.
    pub(crate) const fn new(answered_at_ms: i64, error_ms: i64) -> Self {
        Self {
            error_ms,
            earlier_errors_ms: Vec::new(),
            answered_at_ms,
        }
    }

    pub(crate) fn set(&mut self, error_ms: i64) {
        self.earlier_errors_ms.push(self.error_ms);
        self.error_ms = error_ms;
    }

    /// The earliest time at which the terminal may count a sale that is made at `now_ms`: never before its last answer.
    pub(crate) fn earliest_ms(&self, now_ms: i64) -> i64 {
        if self.earlier_errors_ms.is_empty() {
            now_ms
        } else {
            self.answered_at_ms
        }
    }

    /// The latest time by which it may decide. No terminal can tell a clock that jumps ahead from days that pass.
    pub(crate) fn latest_ms(&self, now_ms: i64) -> i64 {
        let errors = self.earlier_errors_ms.iter().flat_map(|&measured_ms| {
            let has_caught_up = measured_ms < -DAY_MS && self.error_ms >= 0;
            let subtracted_ms = if has_caught_up { 0 } else { measured_ms };
            [self.error_ms, self.error_ms - subtracted_ms]
        });
        let credible = errors.filter(|it| *it <= OUTAGE_MS_MAX);
        now_ms + credible.fold(0, i64::max)
    }
}
