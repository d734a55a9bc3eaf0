//! Days of other calendars as Gregorian ones.
//!
//! Invariant: the years of no other calendar here can be taken for Gregorian years of our time, so a table may have both kinds. A
//! workbook has: its date cells are Gregorian, and what was typed as text may not be.

use std::ops::RangeInclusive;

use icu_calendar::{Iso, cal::Hijri};
use jiff::civil::Date;

use crate::table::Calendar;

/// Years around today in which the dates of a table are expected.
const LIKELY_YEARS: i16 = 25;

impl Calendar {
    /// All but the Gregorian one.
    pub(crate) const OTHERS: [Self; 4] = [Self::Buddhist, Self::Persian, Self::Hijri, Self::Minguo];

    /// Whether this may be one of its years, from about 1950 to about 2150.
    pub(crate) fn has_year(self, year: i16) -> bool {
        let years: RangeInclusive<i16> = match self {
            Self::Gregorian => return true,
            Self::Buddhist => 2490..=2699,
            Self::Persian => 1330..=1529,
            Self::Hijri => 1370..=1579,
            Self::Minguo => 40..=239,
        };
        years.contains(&year)
    }

    /// Whether a year is more likely of another calendar than Gregorian.
    pub(crate) fn is_foreign(year: i16) -> bool {
        !Self::means_never(year) && Self::OTHERS.iter().any(|it| it.has_year(year))
    }

    /// Whether databases write this year for "never", as they do 9999, 2999 and 2500.
    pub(crate) const fn means_never(year: i16) -> bool {
        year >= 9000 || (year > 2200 && matches!(year % 100, 0 | 99))
    }

    /// Whether this year of it is near today.
    pub(crate) fn is_likely(self, year: i16, today: Date) -> bool {
        (year - self.year_near(today)).abs() <= LIKELY_YEARS
    }

    /// Its year on a day, give or take one.
    pub(crate) fn year_near(self, day: Date) -> i16 {
        let year = day.year();
        match self {
            Self::Gregorian => year,
            Self::Buddhist => year.saturating_add(543),
            Self::Persian => year - 621,
            // A lunar year is a 33rd shorter.
            Self::Hijri => (year - 622) + (year - 622) / 32,
            Self::Minguo => year - 1911,
        }
    }

    /// `None`: it has no such day.
    pub(crate) fn day(self, year: i16, month: i16, day: i16) -> Option<Date> {
        use icu_calendar::Date as Other;
        if self == Self::Gregorian {
            return Date::new(year, month.try_into().ok()?, day.try_into().ok()?).ok();
        }
        let (year, month, day) = (year.into(), month.try_into().ok()?, day.try_into().ok()?);
        let iso = match self {
            Self::Gregorian => Other::try_new_iso(year, month, day),
            Self::Buddhist => {
                Other::try_new_buddhist(year, month, day).map(|it| it.to_calendar(Iso))
            }
            Self::Persian => Other::try_new_persian(year, month, day).map(|it| it.to_calendar(Iso)),
            Self::Hijri => {
                Other::try_new_hijri_with_calendar(year, month, day, Hijri::new_umm_al_qura())
                    .map(|it| it.to_calendar(Iso))
            }
            Self::Minguo => Other::try_new_roc(year, month, day).map(|it| it.to_calendar(Iso)),
        };
        let iso = iso.ok()?;
        let year = iso.year().extended_year().try_into().ok()?;
        Self::Gregorian.day(
            year,
            iso.month().ordinal.into(),
            iso.day_of_month().0.into(),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_days_are_converted() {
        for (calendar, (year, month, day), expected) in [
            (Calendar::Buddhist, (2567, 2, 29), Some("2024-02-29")),
            (Calendar::Buddhist, (2568, 2, 29), None),
            (Calendar::Persian, (1405, 1, 1), Some("2026-03-21")),
            (Calendar::Persian, (1405, 2, 31), Some("2026-05-21")),
            (Calendar::Persian, (1405, 7, 31), None),
            (Calendar::Hijri, (1445, 9, 1), Some("2024-03-11")),
            (Calendar::Hijri, (1448, 1, 31), None),
            (Calendar::Minguo, (115, 12, 31), Some("2026-12-31")),
        ] {
            let read = calendar.day(year, month, day).map(|it| it.to_string());
            assert_eq!(read.as_deref(), expected, "{calendar} {year}-{month}-{day}");
        }
    }
}
