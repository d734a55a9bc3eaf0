//! When the shards must trust their clocks, and so erase on time. It is calculated from the times of the sweeps alone.

use crate::model::DAY_MS;

/// How long a shard runs with a clock before it erases by it.
const PROBATION_MS: i64 = 7 * DAY_MS;

/// The probations that lie between now and timely erasure. Only a sweep ends one, and begins the next.
#[derive(Clone, Copy)]
pub(super) struct Probations {
    left: u8,
    /// `None`: no sweep has begun the current one yet.
    ends_ms: Option<i64>,
}

impl Probations {
    /// For shards that are new, or were filled from a backup or an archive.
    pub(super) const OF_NEW_SHARDS: Self = Self::of(1);

    /// For a replica that had fallen behind. The probation that it was in ends with a time that is behind too.
    pub(super) const OF_STALE_REPLICA: Self = Self::of(2);

    const fn of(left: u8) -> Self {
        Self {
            left,
            ends_ms: None,
        }
    }

    /// Begins again, without shortening what other shards have left.
    pub(super) fn restart(&mut self, with: Self) {
        *self = Self::of(self.left.max(with.left));
    }

    pub(super) fn note_sweep(&mut self, now_ms: i64) {
        if self.ends_ms.is_some_and(|it| now_ms < it) {
            return;
        }
        let has_ended = self.ends_ms.replace(now_ms + PROBATION_MS).is_some();
        self.left = self.left.saturating_sub(has_ended.into());
    }

    pub(super) const fn are_over(self) -> bool {
        self.left == 0
    }
}
