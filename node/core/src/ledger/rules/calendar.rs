//! Days and windows in a program's time zone.
//!
//! Days are cached: time zone arithmetic costs far more than deciding a sale, and all sales of a batch fall into the
//! same few days.

use std::cell::RefCell;

use jiff::{Timestamp, ToSpan as _, civil::Date, tz::TimeZone};
use quorate_proto::{
    program::{Period, Rule},
    sale::Window,
    time::LocalDay,
};

use super::usage::Days;
use crate::error::CoreError;

/// One local day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Day {
    pub(crate) date: Date,
    pub(crate) number: LocalDay,
    pub(crate) span: Window,
    /// Monday 00:00 to Sunday 24:00.
    week: Window,
}

/// Days and windows of one time zone.
#[derive(Debug)]
pub(crate) struct Calendar {
    zone: TimeZone,
    /// Those used so far, ascending.
    days: RefCell<Vec<Day>>,
}

impl Calendar {
    /// Covers the longest search ahead, and the five weeks of a record before it.
    const DAYS_KEPT: usize = 128;

    pub(crate) fn new(zone: TimeZone) -> Self {
        Self {
            zone,
            days: RefCell::default(),
        }
    }

    /// The window of this period in which a sale at the instant is decided.
    pub(crate) fn window(&self, period: Period, at_ms: i64) -> Result<Window, CoreError> {
        Ok(self.window_and_days(period, at_ms)?.0)
    }

    /// The same with its days.
    pub(super) fn window_and_days(
        &self,
        period: Period,
        at_ms: i64,
    ) -> Result<(Window, Days), CoreError> {
        let today = self.day(at_ms)?;
        if period == Period::WEEK {
            let since_monday = today.date.weekday().to_monday_zero_offset();
            let monday = today.number.plus(-i32::from(since_monday));
            return Ok((today.week, monday..=monday.plus(6)));
        }
        let days = period.days_around(today.date);
        let (first, last) = days.ok_or(CoreError::Time { time_ms: at_ms })?;
        let (first, last) = (self.day_of(first, at_ms)?, self.day_of(last, at_ms)?);
        let window = Window {
            start_ms: first.span.start_ms,
            end_ms: last.span.end_ms,
        };
        Ok((window, first.number..=last.number))
    }

    /// The window of a rule without a list of limits; `None`: the rule allows no sales at the instant.
    pub(crate) fn window_of(&self, rule: &Rule, at_ms: i64) -> Result<Option<Window>, CoreError> {
        let is_open = rule.is_open_on(self.day(at_ms)?.date);
        is_open
            .then(|| self.window(rule.window.into(), at_ms))
            .transpose()
    }

    /// The first instant of the day that is so many days after a date; `at_ms` is for the error.
    pub(crate) fn days_after(&self, date: Date, days: i64, at_ms: i64) -> Result<i64, CoreError> {
        self.start_of_day(add_days(date, days, at_ms)?, at_ms)
    }

    /// The day that holds the instant.
    pub(crate) fn day(&self, at_ms: i64) -> Result<Day, CoreError> {
        let last_begun = {
            let days = self.days.borrow();
            let after = days.partition_point(|day| day.span.start_ms <= at_ms);
            after.checked_sub(1).map(|index| days[index])
        };
        if let Some(day) = last_begun.filter(|day| day.span.contains(at_ms)) {
            return Ok(day);
        }
        let instant =
            Timestamp::from_millisecond(at_ms).map_err(|_| CoreError::Time { time_ms: at_ms })?;
        self.day_of(self.zone.to_datetime(instant).date(), at_ms)
    }

    /// The day of this date; `at_ms` is for the error.
    fn day_of(&self, date: Date, at_ms: i64) -> Result<Day, CoreError> {
        let mut days = self.days.borrow_mut();
        let found = days.binary_search_by_key(&date, |day| day.date);
        let index = match found {
            Ok(index) => return Ok(days[index]),
            Err(_) if days.len() == Self::DAYS_KEPT => {
                days.clear();
                0
            }
            Err(index) => index,
        };
        let since_monday = i64::from(date.weekday().to_monday_zero_offset());
        let monday = add_days(date, -since_monday, at_ms)?;
        let day = Day {
            date,
            number: date.into(),
            span: self.days_from(date, 1, at_ms)?,
            week: self.days_from(monday, 7, at_ms)?,
        };
        days.insert(index, day);
        Ok(day)
    }

    /// Whether both instants fall on the same local day.
    pub(crate) fn same_day(&self, one_ms: i64, other_ms: i64) -> Result<bool, CoreError> {
        Ok(self.day(one_ms)?.span.contains(other_ms))
    }

    /// This many days, starting with `first`.
    fn days_from(&self, first: Date, days: i64, at_ms: i64) -> Result<Window, CoreError> {
        Ok(Window {
            start_ms: self.start_of_day(first, at_ms)?,
            end_ms: self.start_of_day(add_days(first, days, at_ms)?, at_ms)?,
        })
    }

    /// Midnight, or the first instant of the day where clocks skip midnight.
    fn start_of_day(&self, date: Date, at_ms: i64) -> Result<i64, CoreError> {
        self.zone
            .to_timestamp(date.at(0, 0, 0, 0))
            .map(Timestamp::as_millisecond)
            .map_err(|_| CoreError::Time { time_ms: at_ms })
    }
}

fn add_days(date: Date, days: i64, at_ms: i64) -> Result<Date, CoreError> {
    date.checked_add(days.days())
        .map_err(|_| CoreError::Time { time_ms: at_ms })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::limits;
    use jiff::tz::TimeZoneDatabase;
    use quorate_proto::program::{WindowKind, sample};

    fn ms(zoned: &str) -> i64 {
        zoned.parse::<jiff::Timestamp>().unwrap().as_millisecond()
    }

    fn calendar(zone: &str) -> Calendar {
        Calendar::new(TimeZoneDatabase::bundled().get(zone).unwrap())
    }

    impl Calendar {
        fn week(&self, at_ms: i64) -> Result<Window, CoreError> {
            self.window(Period::WEEK, at_ms)
        }
    }

    #[test]
    fn a_week_runs_from_monday_midnight_to_monday_midnight() {
        let calendar = calendar("Asia/Seoul");
        let week = Window {
            start_ms: ms("2020-03-09T00:00:00+09:00"),
            end_ms: ms("2020-03-16T00:00:00+09:00"),
        };
        for inside in [
            week.start_ms,
            ms("2020-03-11T09:00:00+09:00"),
            week.end_ms - 1,
        ] {
            assert_eq!(calendar.week(inside).unwrap(), week);
        }
        assert_eq!(calendar.week(week.end_ms).unwrap().start_ms, week.end_ms);
        assert_eq!(
            calendar.week(week.start_ms - 1).unwrap().end_ms,
            week.start_ms
        );
    }

    #[test]
    fn weeks_are_shorter_and_longer_where_clocks_change() {
        let hour = 3_600_000;
        let calendar = calendar("Europe/Berlin");
        let spring = calendar.week(ms("2020-03-27T12:00:00Z")).unwrap();
        assert_eq!(spring.end_ms - spring.start_ms, 167 * hour);
        let autumn = calendar.week(ms("2020-10-23T12:00:00Z")).unwrap();
        assert_eq!(autumn.end_ms - autumn.start_ms, 169 * hour);
        assert!(autumn.end_ms - autumn.start_ms <= limits::WINDOW_MS_MAX);
    }

    #[test]
    fn a_skipped_midnight_starts_the_day_at_its_first_instant() {
        // In Beirut, Sunday 2026-03-29 starts at 01:00, right after the end of Saturday.
        let calendar = calendar("Asia/Beirut");
        let date = jiff::civil::date(2026, 3, 29);
        let start = calendar.start_of_day(date, 0).unwrap();
        assert_eq!(calendar.day(start).unwrap().date, date);
        assert_eq!(
            calendar.day(start - 1).unwrap().date,
            jiff::civil::date(2026, 3, 28)
        );
    }

    /// Replicas of different releases must agree on these days, whichever version of `jiff` they have. The zones' files give
    /// these changes as recurring rules, which the library evaluates.
    #[test]
    fn days_on_which_clocks_change_have_the_same_bounds_in_every_release() {
        let days = "\
            America/Havana 2025-03-09T01:00-04:00 2025-03-10T00:00-04:00
            America/Havana 2025-11-02T00:00-04:00 2025-11-03T00:00-05:00
            America/Santiago 2025-04-05T00:00-03:00 2025-04-06T00:00-04:00
            America/Santiago 2025-09-07T01:00-03:00 2025-09-08T00:00-03:00
            America/Nuuk 2025-03-29T00:00-02:00 2025-03-30T00:00-01:00
            Europe/Dublin 2025-10-26T00:00+01:00 2025-10-27T00:00+00:00
            Australia/Lord_Howe 2025-10-05T00:00+10:30 2025-10-06T00:00+11:00";
        for line in days.lines() {
            let words: Vec<_> = line.split_whitespace().collect();
            let (zone, start_ms, end_ms) = (words[0], ms(words[1]), ms(words[2]));
            for at_ms in [start_ms, end_ms - 1] {
                let span = calendar(zone).day(at_ms).unwrap().span;
                assert_eq!(span, Window { start_ms, end_ms }, "{line}");
            }
        }
    }

    #[test]
    fn the_cache_is_correct_and_bounded() {
        let used = calendar("Asia/Seoul");
        for step in (0..200).chain((0..200).rev()) {
            let at_ms = ms("2020-01-01T00:00:00Z") + step * 86_400_000;
            let fresh = calendar("Asia/Seoul").week(at_ms).unwrap();
            assert_eq!(used.week(at_ms).unwrap(), fresh);
            assert!(used.days.borrow().len() <= Calendar::DAYS_KEPT);
        }
    }

    #[test]
    fn instants_outside_the_calendar_are_errors() {
        let calendar = calendar("Pacific/Kiritimati");
        assert!(calendar.week(limits::TIME_MS_MAX).is_ok());
        assert!(calendar.week(Timestamp::MAX.as_millisecond()).is_err());
        assert!(calendar.week(i64::MAX).is_err());
        assert!(calendar.week(i64::MIN).is_err());
    }

    #[test]
    fn days_are_local() {
        let calendar = calendar("Asia/Seoul");
        let midnight = ms("2020-03-12T00:00:00+09:00");
        assert!(!calendar.same_day(midnight - 1, midnight).unwrap());
        assert!(calendar.same_day(midnight, midnight + 86_399_999).unwrap());
    }

    #[test]
    fn rolling_windows_end_with_the_day_and_fixed_dates_with_the_last_date() {
        let calendar = calendar("Asia/Seoul");
        let noon = ms("2020-03-11T12:00:00+09:00");
        let rolling = calendar.window(Period::Rolling(7), noon).unwrap();
        let expected = Window {
            start_ms: ms("2020-03-05T00:00:00+09:00"),
            end_ms: ms("2020-03-12T00:00:00+09:00"),
        };
        assert_eq!(rolling, expected);
        let fixed = Rule {
            window: WindowKind::FixedDates {
                first: jiff::civil::date(2020, 3, 6),
                last: jiff::civil::date(2020, 3, 8),
            },
            ..sample::rule("fixed", 0, 2)
        };
        let span = Window {
            start_ms: ms("2020-03-06T00:00:00+09:00"),
            end_ms: ms("2020-03-09T00:00:00+09:00"),
        };
        for (at_ms, window) in [
            (span.start_ms - 1, None),
            (span.start_ms, Some(span)),
            (span.end_ms - 1, Some(span)),
            (span.end_ms, None),
        ] {
            assert_eq!(calendar.window_of(&fixed, at_ms).unwrap(), window);
        }
        assert_eq!(
            calendar.day(noon).unwrap().date,
            jiff::civil::date(2020, 3, 11)
        );
    }
}
