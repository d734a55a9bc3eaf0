//! A date as it is written, before the order of its numbers and its calendar are known.

use std::ops::{Range, RangeInclusive};

use jiff::{
    Timestamp, ToSpan as _,
    civil::{Date, Time},
    fmt::temporal::Pieces,
    tz::TimeZone,
};

use super::{DATE, NO_SUCH_DAY, is_digits, number, time};
use crate::table::{Calendar, DateOrder, plain};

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
    form: Form,
    /// From 0 for Monday.
    weekday: Option<usize>,
    pub(crate) time: Option<Time>,
}

#[derive(Clone, Copy, Debug)]
enum Form {
    /// A day number, or a Korean date with little or nothing of its year.
    Day(Date),
    /// The cell shows which part is which.
    Parts(Parts),
    /// `01/07/2026`, or with `is_short`, `01/07/26`.
    Numbers { numbers: [i16; 3], is_short: bool },
}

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
        // Nearly all dates of a large table end here, without an allocation.
        if let Some(form) = three_numbers(cell.split(['-', '/', '.'])) {
            return Ok(Self {
                form,
                weekday: None,
                time: None,
            });
        }
        let text = plain(cell).to_lowercase();
        // The longest end that is a time; a date has few words.
        let starts = text.match_indices([' ', 't']).take(8);
        let mut ends = starts.map(|(at, _)| (&text[..at], time(&text[at + 1..]).ok()));
        let (text, time) = ends
            .find(|(_, time)| time.is_some())
            .unwrap_or((&text, None));
        let text = text.replace('(', " (");
        let mut weekday = None;
        let mut words: Vec<_> = text.split(' ').collect();
        words.retain(|word| {
            let named = weekday_of(word).filter(|_| weekday.is_none());
            weekday = weekday.or(named);
            named.is_none()
        });
        Ok(Self {
            form: form(&words.join(" "), today)?,
            weekday,
            time,
        })
    }

    /// Reads a whole day, and drops its time. It may be a timestamp with an offset, which counts in `zone`.
    pub(crate) fn parse_day(
        cell: &str,
        today: Option<Date>,
        zone: Option<&TimeZone>,
    ) -> Result<Self, &'static str> {
        match Self::parse(cell, today) {
            Ok(written) => Ok(Self {
                time: None,
                ..written
            }),
            Err(why) => Ok(Self {
                form: Form::Day(day_of_timestamp(cell, zone).ok_or(why)?),
                weekday: None,
                time: None,
            }),
        }
    }

    /// Reads a month as its first day: `01/2026`, `2026-01`, `Jan 2026`, `2026년 1월`, `01/26` or `202601`.
    pub(crate) fn parse_month(cell: &str) -> Option<Self> {
        let text = plain(cell).to_lowercase();
        let words = text.split(|letter: char| SEPARATORS.contains(letter));
        let mut words = words.filter(|it| !it.is_empty() && !FILLERS.contains(it));
        let (year, month) = match (words.next()?, words.next(), words.next()) {
            (both, None, _) if both.len() == 6 => both.split_at_checked(4)?,
            (year, Some(month), None) if year.len() == 4 && is_digits(year) => (year, month),
            (month, Some(year), None) if year.len() == 4 || year.len() == 2 && month.len() > 1 => {
                (year, month)
            }
            _ => return None,
        };
        let numbered = number(month).filter(|it| month.len() <= 2 && (1..=12).contains(it));
        let parts = Parts {
            year: number(year)?,
            is_short: year.len() == 2,
            month: numbered.or_else(|| month_of(month))?,
            day: 1,
        };
        Some(Self {
            form: Form::Parts(parts),
            weekday: None,
            time: None,
        })
    }

    /// The year, if it is written in full.
    pub(crate) const fn year(&self) -> Option<i16> {
        match self.form {
            Form::Parts(Parts {
                year,
                is_short: false,
                ..
            })
            | Form::Numbers {
                numbers: [_, _, year],
                is_short: false,
            } => Some(year),
            _ => None,
        }
    }

    /// What it is under each of [`DateOrder::ALL`] that gives a month and a day. `None`: no order applies to it.
    pub(crate) fn by_order(&self) -> Option<[Option<Parts>; 3]> {
        let Form::Numbers {
            numbers: [first, second, third],
            is_short,
        } = self.form
        else {
            return None;
        };
        let parts = |year, month, day| {
            let is_possible = (1..=12).contains(&month) && (1..=31).contains(&day);
            is_possible.then_some(Parts {
                year,
                is_short,
                month,
                day,
            })
        };
        Some([
            parts(third, second, first),
            parts(third, first, second),
            parts(first, second, third).filter(|_| is_short),
        ])
    }

    /// The Gregorian day. `order` counts only if the numbers leave a choice, and `calendar` only if the year can be one of its own.
    pub(crate) fn day(
        &self,
        order: Option<DateOrder>,
        calendar: Option<Calendar>,
        today: Option<Date>,
    ) -> Result<Date, &'static str> {
        let date = match self.form {
            Form::Day(date) => date,
            Form::Parts(parts) => parts.day(calendar, today)?,
            Form::Numbers { .. } => {
                let by_order = self.by_order().unwrap_or_default();
                let mut possible = by_order.iter().flatten();
                let first = *possible.next().ok_or(NO_SUCH_DAY)?;
                let only = possible.all(|it| *it == first).then_some(first);
                let parts = order.and_then(|it| by_order[it as usize]).or(only);
                parts.ok_or(UNCLEAR)?.day(calendar, today)?
            }
        };
        let actual = || date.weekday().to_monday_zero_offset() as usize;
        if self.weekday.is_some_and(|named| named != actual()) {
            return Err(OTHER_WEEKDAY);
        }
        Ok(date)
    }
}

impl Parts {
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
fn form(text: &str, today: Option<Date>) -> Result<Form, &'static str> {
    let is_separator = |letter: char| SEPARATORS.contains(letter);
    let parts = text.split(is_separator);
    let mut parts: Vec<&str> = parts
        .filter(|it| !it.is_empty() && !FILLERS.contains(it))
        .collect();
    let named_month = parts
        .iter()
        .enumerate()
        .find_map(|(at, part)| Some((at, month_of(part)?)));
    let named_month = named_month.map(|(at, month)| {
        parts.remove(at);
        month
    });
    let numbers: Option<Vec<i16>> = parts.iter().map(|part| number(part)).collect();
    let lengths: Vec<_> = parts.iter().map(|part| part.len()).collect();
    let known = |year, is_short, month, day| {
        Form::Parts(Parts {
            year,
            is_short,
            month,
            day,
        })
    };
    match (named_month, &lengths[..], numbers.as_deref()) {
        (Some(month), [1..=2, 4], Some(&[day, year]))
        | (Some(month), [4, 1..=2], Some(&[year, day])) => Ok(known(year, false, month, day)),
        (Some(month), [1..=2, 2], Some(&[day, year])) => Ok(known(year, true, month, day)),
        (Some(_), ..) => Err(DATE),
        (_, [8], _) => {
            let part = |range: Range<usize>| parts[0].get(range).and_then(number).ok_or(DATE);
            Ok(known(part(0..4)?, false, part(4..6)?, part(6..8)?))
        }
        (_, [5], _) => {
            let days = text.parse().ok().filter(|days| DAY_NUMBERS.contains(days));
            days.map(|days: i32| Form::Day(DAY_ZERO + days.days()))
                .ok_or(DATE)
        }
        (_, [2, 1..=2, 1..=2], Some(&[year, month, day])) if text.contains('년') => {
            let date = Calendar::Gregorian.day(2000 + year, month, day);
            date.map(Form::Day).ok_or(NO_SUCH_DAY)
        }
        (_, [1..=2, 1..=2], Some(&[month, day])) if text.contains('월') && !text.contains('년') =>
        {
            let today = today.ok_or(DATE)?;
            let years = today.year() - 1..=today.year() + 1;
            let dates = years.filter_map(|year| Calendar::Gregorian.day(year, month, day));
            let nearest = dates.min_by_key(|date| date.duration_since(today).abs());
            nearest.map(Form::Day).ok_or(DATE)
        }
        _ => three_numbers(parts.into_iter()).ok_or(DATE),
    }
}

fn three_numbers<'a>(mut parts: impl Iterator<Item = &'a str>) -> Option<Form> {
    let texts = [parts.next()?, parts.next()?, parts.next()?];
    if parts.next().is_some() || !texts.iter().all(|it| is_digits(it)) {
        return None;
    }
    let numbers = [number(texts[0])?, number(texts[1])?, number(texts[2])?];
    let [year, month, day] = numbers;
    let year_first = Form::Parts(Parts {
        year,
        is_short: false,
        month,
        day,
    });
    match texts.map(str::len) {
        [4, 1..=2, 1..=2] => Some(year_first),
        [3, 1..=2, 1..=2] if Calendar::Minguo.has_year(year) => Some(year_first),
        [1..=2, 1..=2, 4] => Some(Form::Numbers {
            numbers,
            is_short: false,
        }),
        [1..=2, 1..=2, 2] | [2, 1..=2, 1] => Some(Form::Numbers {
            numbers,
            is_short: true,
        }),
        _ => None,
    }
}
