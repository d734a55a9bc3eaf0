//! Whether a gateway is behind, so that its nodes should make fewer and larger entries. Pure.
//!
//! That makes each call slower, so a short stall or burst must not cause it.

use std::time::Duration;

use crate::limits;

/// All times are monotonic.
#[derive(Default)]
pub(super) struct Lag {
    /// The first late call after the last gap.
    since: Duration,
    /// A late call from this time on comes after a gap.
    gap_from: Duration,
    behind_until: Duration,
}

impl Lag {
    pub(super) fn note_late_call(&mut self, now: Duration) {
        if now >= self.gap_from && !self.is_behind(now) {
            self.since = now;
        }
        self.gap_from = now + limits::LAG_GAP;
        if now >= self.since + limits::LAG_BEFORE_BEHIND {
            self.behind_until = now + limits::BEHIND_TIME;
        }
    }

    pub(super) fn is_behind(&self, now: Duration) -> bool {
        now < self.behind_until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_lag_counts_and_then_each_late_call_extends_it() {
        for (step, lasts) in [(limits::LAG_GAP, false), (limits::LAG_GAP / 2, true)] {
            let mut lag = Lag::default();
            for now in (0..=20).map(|it| it * step) {
                lag.note_late_call(now);
                assert_eq!(
                    lag.is_behind(now),
                    lasts && now >= limits::LAG_BEFORE_BEHIND
                );
            }
            let last = 20 * step + limits::BEHIND_TIME - step;
            lag.note_late_call(last);
            assert_eq!(lag.is_behind(last + 2 * step), lasts);
            assert!(!lag.is_behind(last + limits::BEHIND_TIME));
        }
    }
}
