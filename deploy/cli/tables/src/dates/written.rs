//! A date as it is written, before the order of its numbers and its calendar are known.

use std::ops::RangeInclusive;

use jiff::{
    Timestamp, ToSpan as _,
    civil::{Date, Time},
    fmt::temporal::Pieces,
    tz::TimeZone,
};

use super::{DATE, NO_SUCH_DAY, time};
use crate::{
    counts::is_digits,
    table::{Calendar, DateOrder, plain},
};

const UNCLEAR: &str = "it is unclear which is the month and which is the day: write 2020-03-11";
const OTHER_WEEKDAY: &str = "the date does not fall on that day of the week";
/// The error for a year of two digits that is far from today.
pub(crate) const SHORT_YEAR: &str = "the century is unclear: write the year with four digits";

/// What stands between the parts of a date, also of a Korean, Chinese or Japanese one.
const SEPARATORS: &str = "-/., 년월일年月日";

/// Words in a date that say nothing about the day.
const FILLERS: [&str; 4] = ["de", "del", "г", "هـ"];

/// In English, Spanish, German, French and Malay.
const MONTHS: [&[&str]; 12] = [
    &["january", "enero", "januar", "janvier", "januari"],
    &["february", "febrero", "februar", "février", "februari"],
    &["march", "marzo", "märz", "mrz", "mars", "mac"],
    &["april", "abril", "avril"],
    &["may", "mayo", "mai", "mei"],
    &["june", "junio", "juni", "juin"],
    &["july", "julio", "juli", "juillet", "julai"],
    &["august", "agosto", "août", "ogos"],
    &["september", "septiembre", "setiembre", "septembre"],
    &["october", "octubre", "oktober", "octobre"],
    &["november", "noviembre", "novembre"],
    &["december", "diciembre", "dezember", "décembre", "disember"],
];

/// From Monday.
const WEEKDAYS: [(&str, &str); 7] = [
    ("월", "monday"),
    ("화", "tuesday"),
    ("수", "wednesday"),
    ("목", "thursday"),
    ("금", "friday"),
    ("토", "saturday"),
    ("일", "sunday"),
];

/// A cell that has lost its format shows the days since this one.
const DAY_ZERO: Date = Date::constant(1899, 12, 30);

/// Those of the years 2000 to 2099.
const DAY_NUMBERS: RangeInclusive<i32> = 36_526..=73_050;

/// Years from today in which a year of two digits may be while no calendar is known. The last two digits of a Persian year are 21
/// lower than the Gregorian ones, and those of a Hijri year 22 higher.
const SHORT_YEARS: RangeInclusive<i16> = -10..=15;

/// The parts of a cell with a date.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Written {
    pub(crate) readings: Readings,
    /// From 0 for Monday.
    weekday: Option<usize>,
    pub(crate) time: Option<Time>,
}

/// What a date is under each of [`DateOrder::ALL`] that gives a month and a day. All are equal if the cell shows which part is which.
type Readings = [Option<Parts>; 3];

/// A date in any calendar.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Parts {
    year: i16,
    /// Whether the year lacks its century.
    is_short: bool,
    month: i16,
    day: i16,
}

impl DateOrder {
    pub(crate) const ALL: [Self; 3] = [Self::Dmy, Self::Mdy, Self::Ymd];
}

impl Written {
    /// Reads a date that may have a day of the week and a time. With `today`, `3월 11일` is the nearest such day.
    pub(crate) fn parse(cell: &str, today: Option<Date>) -> Result<Self, &'static str> {
        // Nearly all dates of a large table end here.
        if let Some(readings) = three_numbers(&cell.split(['-', '/', '.']).collect::<Vec<_>>()) {
            return Ok(Self::of(readings));
        }
        let text = plain(cell).to_lowercase();
        // The longest end that is a time; a date has few words.
        let starts = text.match_indices([' ', 't']).take(8);
        let mut ends = starts.map(|(at, _)| (&text[..at], time(&text[at + 1..]).ok()));
        let (text, time) = ends
            .find(|(_, time)| time.is_some())
            .unwrap_or((&text, None));
        let text = text.replace('(', " (");
        let mut words: Vec<_> = text.split(' ').collect();
        let named = words.iter().position(|word| weekday_of(word).is_some());
        Ok(Self {
            weekday: named.and_then(|at| weekday_of(words.remove(at))),
            readings: readings(&words.join(" "), today).ok_or(DATE)?,
            time,
        })
    }

    /// Reads a whole day, and drops its time. It may be a timestamp with an offset, which counts in `zone`.
    pub(crate) fn parse_day(
        cell: &str,
        today: Option<Date>,
        zone: Option<&TimeZone>,
    ) -> Result<Self, &'static str> {
        let written = Self::parse(cell, today).map(|written| Self {
            time: None,
            ..written
        });
        written.or_else(|why| Ok(Self::of(of_day(day_of_timestamp(cell, zone).ok_or(why)?))))
    }

    /// Reads a month as its first day: `01/2026`, `2026-01`, `Jan 2026`, `2026년 1월`, `01/26` or `202601`.
    pub(crate) fn parse_month(cell: &str) -> Option<Self> {
        let text = plain(cell).to_lowercase();
        let (year, month) = match words(&text)[..] {
            [both] if both.len() == 6 => both.split_at_checked(4)?,
            [year, month] if year.len() == 4 && is_digits(year) => (year, month),
            [month, year] if year.len() == 4 || year.len() == 2 && month.len() > 1 => (year, month),
            _ => return None,
        };
        Some(Self::of([Some(Parts::new(year, month, "1")?); 3]))
    }

    const fn of(readings: Readings) -> Self {
        Self {
            readings,
            weekday: None,
            time: None,
        }
    }

    /// The year, if it is written in full.
    pub(crate) fn year(&self) -> Option<i16> {
        let parts = self.readings.iter().flatten().next()?;
        (!parts.is_short).then_some(parts.year)
    }

    /// The Gregorian day. `order` counts only if the numbers leave a choice, and `calendar` only if the year can be one of its own.
    pub(crate) fn day(
        &self,
        order: Option<DateOrder>,
        calendar: Option<Calendar>,
        today: Option<Date>,
    ) -> Result<Date, &'static str> {
        let mut possible = self.readings.into_iter().flatten();
        let first = possible.next().ok_or(NO_SUCH_DAY)?;
        let only = possible.all(|parts| parts == first).then_some(first);
        let parts = order
            .and_then(|order| self.readings[order as usize])
            .or(only);
        let date = parts.ok_or(UNCLEAR)?.day(calendar, today)?;
        let actual = || date.weekday().to_monday_zero_offset() as usize;
        if self.weekday.is_some_and(|named| named != actual()) {
            return Err(OTHER_WEEKDAY);
        }
        Ok(date)
    }
}

impl Parts {
    /// `None`: no calendar has such a month and day.
    fn new(year: &str, month: &str, day: &str) -> Option<Self> {
        let small = |text: &str, max| {
            number(text).filter(|number| text.len() <= 2 && (1..=max).contains(number))
        };
        Some(Self {
            year: number(year).filter(|_| (2..=4).contains(&year.len()))?,
            is_short: year.len() == 2,
            month: small(month, 12).or_else(|| month_of(month))?,
            day: small(day, 31)?,
        })
    }

    fn day(self, calendar: Option<Calendar>, today: Option<Date>) -> Result<Date, &'static str> {
        let mut year = self.year;
        if self.is_short {
            let now = calendar
                .unwrap_or(Calendar::Gregorian)
                .year_near(today.ok_or(SHORT_YEAR)?);
            let ahead = (year - now + 50).rem_euclid(100) - 50;
            if calendar.is_none() && !SHORT_YEARS.contains(&ahead) {
                return Err(SHORT_YEAR);
            }
            year = now + ahead;
        }
        let calendar = calendar.filter(|it| it.has_year(year));
        calendar
            .unwrap_or(Calendar::Gregorian)
            .day(year, self.month, self.day)
            .ok_or(NO_SUCH_DAY)
    }
}

/// Databases write a day as its first or its last moment, in any time zone. Every other time is an instant.
fn day_of_timestamp(cell: &str, zone: Option<&TimeZone>) -> Option<Date> {
    let text = cell
        .replace(" UTC", "Z")
        .replace(" +", "+")
        .replace(" -", "-");
    let pieces = Pieces::parse(&text).ok()?;
    let time = pieces.time()?;
    if time == Time::midnight() || (time.hour(), time.minute()) == (23, 59) {
        return Some(pieces.date());
    }
    Some(zone?.to_datetime(text.parse::<Timestamp>().ok()?).date())
}

/// From 0 for Monday.
fn weekday_of(word: &str) -> Option<usize> {
    // Alone, these two also mean month and day.
    if matches!(word, "월" | "일") {
        return None;
    }
    let word = word.trim_matches(['(', ')', ',', '.']);
    let word = word.strip_suffix("요일").unwrap_or(word);
    let is_it = |(korean, english): &(&str, &str)| word == *korean || abbreviates(word, english);
    WEEKDAYS.iter().position(is_it)
}

/// From 1. `None` also if the word abbreviates two months, as `jui` does.
fn month_of(word: &str) -> Option<i16> {
    let is_it = |(_, names): &(i16, &[&str])| names.iter().any(|name| abbreviates(word, name));
    let mut months = (1..).zip(MONTHS).filter(is_it);
    let (month, _) = months.next()?;
    months.next().is_none().then_some(month)
}

fn abbreviates(word: &str, name: &str) -> bool {
    word.len() >= 3 && name.starts_with(word)
}

/// Reads `2020-03-11`, `2020/3/11`, `2020. 3. 11`, `2020년 3월 11일`, `20200311`, `11 march 2020` and `3/14/2020`.
fn readings(text: &str, today: Option<Date>) -> Option<Readings> {
    let mut words = words(text);
    let named = words.iter().position(|word| month_of(word).is_some());
    let month = named.map(|at| words.remove(at));
    let parts = match (month, &words[..]) {
        (Some(month), [year, day]) if year.len() == 4 => Parts::new(year, month, day),
        (Some(month), [day, year]) if year.len() != 3 => Parts::new(year, month, day),
        (Some(_), _) => return None,
        (None, [all]) if all.len() == 8 && is_digits(all) => {
            Parts::new(&all[..4], &all[4..6], &all[6..])
        }
        (None, [_]) => {
            let days = text.parse().ok().filter(|days| DAY_NUMBERS.contains(days));
            return days.map(|days: i32| of_day(DAY_ZERO + days.days()));
        }
        (None, [year, month, day]) if year.len() == 2 && text.contains('년') => {
            Parts::new(&format!("20{year}"), month, day)
        }
        (None, [month, day]) if text.contains('월') && !text.contains('년') => {
            let (today, month, day) = (today?, number(month)?, number(day)?);
            let years = today.year() - 1..=today.year() + 1;
            let dates = years.filter_map(|year| Calendar::Gregorian.day(year, month, day));
            return dates
                .min_by_key(|date| date.duration_since(today).abs())
                .map(of_day);
        }
        _ => return three_numbers(&words),
    };
    Some([Some(parts?); 3])
}

fn three_numbers(words: &[&str]) -> Option<Readings> {
    let &[first, second, third] = words else {
        return None;
    };
    let year_first = Parts::new(first, second, third);
    match [first, second, third].map(|word| if is_digits(word) { word.len() } else { 0 }) {
        [4, 1..=2, 1..=2] => Some([year_first; 3]),
        [3, 1..=2, 1..=2] if Calendar::Minguo.has_year(number(first)?) => Some([year_first; 3]),
        [1..=2, 1..=2, 2 | 4] | [2, 1..=2, 1] => Some([
            Parts::new(third, second, first),
            Parts::new(third, first, second),
            year_first,
        ]),
        _ => None,
    }
}

fn of_day(date: Date) -> Readings {
    [Some(Parts {
        year: date.year(),
        is_short: false,
        month: date.month().into(),
        day: date.day().into(),
    }); 3]
}

fn words(text: &str) -> Vec<&str> {
    let words = text.split(|letter: char| SEPARATORS.contains(letter));
    words
        .filter(|word| !word.is_empty() && !FILLERS.contains(word))
        .collect()
}

fn number(text: &str) -> Option<i16> {
    text.parse().ok().filter(|_| is_digits(text))
}
