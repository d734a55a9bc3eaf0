//! Whether a gateway is behind, so that its nodes should make fewer and larger entries. Pure.
//!
//! That makes each call slower, so a short stall or burst must not cause it. Larger entries also end the waits, which would return at
//! once without them. So the gateway stays behind while about as many calls come as made it late. Callers that wait for each answer
//! then make far fewer calls, and so end it.

use std::time::Duration;

use crate::limits;

/// All times are monotonic.
#[derive(Default)]
pub(super) struct Lag {
    /// The first late call after the last gap.
    since: Duration,
    last_late_at: Option<Duration>,
    behind_until: Duration,
    /// The current second, and its calls so far.
    calls: (u64, u32),
    /// The most calls of a second from `since` until it was behind.
    calls_when_late: u32,
}

impl Lag {
    pub(super) fn note_call(&mut self, is_late: bool, now: Duration) {
        let calls = self.count_call(now);
        let since_late = self
            .last_late_at
            .map_or(Duration::MAX, |at| now.saturating_sub(at));
        let is_behind = if self.is_behind(now) {
            let is_as_busy =
                f64::from(calls) >= limits::BEHIND_LOAD_PART * f64::from(self.calls_when_late);
            is_late || (is_as_busy && since_late < limits::BEHIND_TIME_MAX)
        } else {
            if since_late >= limits::LAG_GAP {
                (self.since, self.calls_when_late) = (now, 0);
            }
            self.calls_when_late = self.calls_when_late.max(calls);
            is_late && now >= self.since + limits::LAG_BEFORE_BEHIND
        };
        if is_behind {
            self.behind_until = now + limits::BEHIND_TIME;
        }
        if is_late {
            self.last_late_at = Some(now);
        }
    }

    pub(super) fn is_behind(&self, now: Duration) -> bool {
        now < self.behind_until
    }

    /// Returns the calls of this second.
    fn count_call(&mut self, now: Duration) -> u32 {
        if self.calls.0 != now.as_secs() {
            self.calls = (now.as_secs(), 0);
        }
        self.calls.1 += 1;
        self.calls.1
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
                lag.note_call(true, now);
                assert_eq!(
                    lag.is_behind(now),
                    lasts && now >= limits::LAG_BEFORE_BEHIND
                );
            }
            let last = 20 * step + limits::BEHIND_TIME - step;
            lag.note_call(true, last);
            assert_eq!(lag.is_behind(last + 2 * step), lasts);
            assert!(!lag.is_behind(last + limits::BEHIND_TIME));
        }
    }

    #[test]
    fn it_stays_behind_for_some_minutes_unless_fewer_calls_come() {
        let long = (limits::BEHIND_TIME_MAX + 2 * limits::BEHIND_TIME).as_secs() as u32;
        for (per_second, seconds, is_behind) in
            [(90, 100, true), (50, 20, false), (90, long, false)]
        {
            let (mut lag, mut now) = (Lag::default(), Duration::ZERO);
            for (is_late, per_second, seconds) in [(true, 100, 3), (false, per_second, seconds)] {
                for _ in 0..per_second * seconds {
                    now += Duration::from_secs(1) / per_second;
                    lag.note_call(is_late, now);
                }
            }
            assert_eq!(
                lag.is_behind(now),
                is_behind,
                "{per_second} for {seconds} s"
            );
        }
    }
}
