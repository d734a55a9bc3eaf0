//! Delays and duplicates on a normal network.

use std::time::Duration;

use crate::prng::Prng;

/// The network conditions of one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NetworkConditions {
    /// Shortest usual delay.
    pub delay_min: Duration,
    /// Longest usual delay.
    pub delay_max: Duration,
    /// Late messages in a thousand.
    pub late_per_mille: u64,
    /// Longest additional delay of a late message.
    pub late_max: Duration,
    /// Duplicated vote requests in a thousand.
    pub repeated_per_mille: u64,
}

impl NetworkConditions {
    /// A data centre.
    pub const CALM: Self = Self {
        delay_min: Duration::from_micros(100),
        delay_max: Duration::from_millis(1),
        late_per_mille: 0,
        late_max: Duration::from_millis(1),
        repeated_per_mille: 0,
    };

    pub(super) fn delay(&self, prng: &mut Prng) -> Duration {
        let usual = prng.duration(self.delay_min, self.delay_max);
        if !prng.permille(self.late_per_mille) {
            return usual;
        }
        // Each doubling of the delay is equally likely, which gives a heavy tail.
        let late_us = u64::try_from(self.late_max.as_micros()).unwrap_or(u64::MAX);
        let doublings = prng.below(late_us.max(2).ilog2().into());
        usual + Duration::from_micros(prng.below(2 << doublings))
    }
}
