//! Local days in a time zone with summer time.

use jiff::{ToSpan as _, civil::Date};

pub(crate) const HOUR_MS: i64 = 60 * 60 * 1000;
pub(crate) const DAY_MS: i64 = 24 * HOUR_MS;

/// A local date, as the number of days since 1 January 1970.
pub(crate) type Day = i64;

/// The rules of the time zone as they are known today.
#[derive(Clone, Debug)]
pub(crate) struct Zone {
    /// From UTC, in winter.
    pub(crate) offset_ms: i64,
    /// The instants at which summer time begins and ends, in turn.
    pub(crate) changes_ms: Vec<i64>,
}

impl Zone {
    pub(crate) fn day(&self, at_ms: i64) -> Day {
        let is_summer = self.changes_ms.partition_point(|it| *it <= at_ms) % 2 == 1;
        (at_ms + self.offset_ms + i64::from(is_summer) * HOUR_MS).div_euclid(DAY_MS)
    }

    /// The first instant of a day.
    pub(crate) fn start_ms(&self, day: Day) -> i64 {
        let in_winter_ms = day * DAY_MS - self.offset_ms;
        if self.day(in_winter_ms - HOUR_MS) == day {
            in_winter_ms - HOUR_MS
        } else {
            in_winter_ms
        }
    }
}

const EPOCH: Date = Date::constant(1970, 1, 1);

pub(crate) fn date_of(day: Day) -> Date {
    EPOCH + day.days()
}

pub(super) fn day_of(date: Date) -> Day {
    date.duration_since(EPOCH).as_hours() / 24
}
