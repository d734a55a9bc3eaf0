//! What a holder's row, their hold and the block of their cards were at an earlier instant.
//!
//! A file holds from its date on. A history does not say when a correction, a hold or a block took effect, so close to one of
//! those, both the value before it and the one after it may have held.

use std::ops::RangeInclusive;

use crate::limits::CHANGE_TIME_ERROR_MS_MAX;

/// A value, and what it has replaced.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Changing<T> {
    pub(crate) now: T,
    /// Oldest first, each with the instants at which it may have ended, Unix milliseconds.
    earlier: Vec<(RangeInclusive<i64>, T)>,
}

impl<T: PartialEq> Changing<T> {
    /// Replaces the value from this instant on.
    pub(crate) fn set_from(&mut self, value: T, from_ms: i64) {
        self.set(value, from_ms..=from_ms);
    }

    /// The same for an instant that is only estimated.
    pub(crate) fn set_around(&mut self, value: T, at_ms: i64) {
        let error_ms = CHANGE_TIME_ERROR_MS_MAX;
        self.set(
            value,
            at_ms.saturating_sub(error_ms)..=at_ms.saturating_add(error_ms),
        );
    }

    /// The values that may have held at an instant; at least one.
    pub(crate) fn at(&self, at_ms: i64) -> Vec<&T> {
        let mut held = Vec::new();
        for (ended, value) in self.earlier.iter().filter(|it| at_ms < *it.0.end()) {
            held.push(value);
            if at_ms < *ended.start() {
                return held;
            }
        }
        held.push(&self.now);
        held
    }

    fn set(&mut self, value: T, when: RangeInclusive<i64>) {
        if value != self.now {
            let before = std::mem::replace(&mut self.now, value);
            self.earlier.push((when, before));
        }
    }
}
