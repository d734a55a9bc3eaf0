//! How long a terminal waits before it dials again. Pure.
//!
//! A gateway that is down refuses a connection at once. One that lets it time out may have too many new connections, and each attempt
//! adds to them. The pause outlasts a call, because every customer would otherwise begin the attempts anew.

use std::time::Duration;

/// Upper bound of the first pause. It doubles with each further timeout.
const PAUSE_FIRST: Duration = Duration::from_secs(2);
/// A broken line also causes timeouts, and its terminal should be back within half a minute of the repair.
const PAUSE_MAX: Duration = Duration::from_secs(20);

/// All times are monotonic.
pub(crate) struct DialBackoff {
    /// The timeout that causes the first pause: each gateway is tried before, and a single one twice.
    threshold: u32,
    /// Since a gateway last answered.
    timeouts: u32,
    until: Duration,
}

impl DialBackoff {
    pub(crate) fn new(gateways: usize) -> Self {
        Self {
            threshold: gateways.max(2) as u32,
            timeouts: 0,
            until: Duration::ZERO,
        }
    }

    pub(crate) fn pause_left(&self, now: Duration) -> Duration {
        self.until.saturating_sub(now)
    }

    /// Notes a connection that was not made in time. `random` is uniform.
    pub(crate) fn timed_out(&mut self, now: Duration, random: u64) {
        self.timeouts = self.timeouts.saturating_add(1);
        if let Some(pauses) = self.timeouts.checked_sub(self.threshold) {
            let longest = PAUSE_MAX.min(PAUSE_FIRST * 2_u32.saturating_pow(pauses));
            self.until = now + longest.mul_f64(0.5 + 0.5 * random as f64 / u64::MAX as f64);
        }
    }

    pub(crate) fn answered(&mut self) {
        (self.timeouts, self.until) = (0, Duration::ZERO);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_begin_after_each_gateway_was_tried_and_grow_until_one_answers() {
        let (mut backoff, now) = (DialBackoff::new(3), Duration::ZERO);
        for (random, expected) in [
            (u64::MAX, [0, 0, 2, 4, 8, 16, 20]),
            (0, [0, 0, 1, 2, 4, 8, 10]),
        ] {
            for seconds in expected {
                backoff.timed_out(now, random);
                assert_eq!(backoff.pause_left(now), Duration::from_secs(seconds));
            }
            backoff.answered();
        }
    }
}
