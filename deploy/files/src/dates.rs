//! Dates and times as people and spreadsheet programs write them.
//!
//! Invariant: a text is accepted only if it can mean one thing.

use std::ops::{Range, RangeInclusive};

use jiff::{
    ToSpan as _,
    civil::{Date, Time},
};

use crate::table::plain;

const DATE: &str = "a date is written as 2020-03-11";
/// The error for a date such as 30 February.
pub const NO_SUCH_DAY: &str = "the calendar has no such day";
const TIME: &str = "a time is written as 09:05 or 09:05:30";
const UNCLEAR: &str = "it is unclear which is the month and which is the day: write 2020-03-11";
const OTHER_WEEKDAY: &str = "the date does not fall on that day of the week";

/// What stands between the parts of a date, also of a Korean one.
const SEPARATORS: &str = "-/., 년월일";

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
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

/// The names of the halves of a day, and whether it is the afternoon.
const HALVES: [(&str, bool); 6] = [
    ("오전", false),
    ("오후", true),
    ("am", false),
    ("pm", true),
    ("a.m.", false),
    ("p.m.", true),
];

/// A cell that has lost its format shows the days since this one.
const DAY_ZERO: Date = Date::constant(1899, 12, 30);

/// Those of the years 2000 to 2099.
const DAY_NUMBERS: RangeInclusive<i32> = 36_526..=73_050;

/// Reads a date that may have a time after it, as in `2020-03-11 09:05`. With `today`, `3월 11일` is the nearest such day.
pub(crate) fn date_and_time(
    cell: &str,
    today: Option<Date>,
) -> Result<(Date, Option<Time>), &'static str> {
    let text = plain(cell).to_lowercase();
    // The longest end that is a time; a date has few words.
    let starts = text.match_indices([' ', 't']).take(8);
    let mut ends = starts.map(|(at, _)| (&text[..at], time(&text[at + 1..])));
    match ends.find(|(_, time)| time.is_ok()) {
        Some((text, time)) => Ok((day(text, today)?, time.ok())),
        None => Ok((day(&text, today)?, None)),
    }
}

/// Reads a date. Midnight may follow: spreadsheet programs add it.
pub(crate) fn date(cell: &str) -> Result<Date, &'static str> {
    match date_and_time(cell, None)? {
        (date, None) => Ok(date),
        (date, Some(time)) if time == Time::midnight() => Ok(date),
        _ => Err(DATE),
    }
}

/// Reads a time that may have this date before it, or the date that spreadsheet programs add to a time alone.
pub(crate) fn time_on(date: Date, cell: &str) -> Result<Time, &'static str> {
    time(cell).or_else(|fault| match date_and_time(cell, Some(date)) {
        Ok((own, Some(time))) if own == date || own.year() <= 1904 => Ok(time),
        Ok((_, Some(_))) => Err("it has another date than the line"),
        _ => Err(fault),
    })
}

/// A date with or without the day of the week, which must be right.
fn day(text: &str, today: Option<Date>) -> Result<Date, &'static str> {
    let text = text.replace('(', " (");
    let mut weekday = None;
    let mut words: Vec<_> = text.split(' ').collect();
    words.retain(|word| {
        let named = weekday_of(word).filter(|_| weekday.is_none());
        weekday = weekday.or(named);
        named.is_none()
    });
    let date = calendar_date(&words.join(" "), today)?;
    let actual = date.weekday().to_monday_zero_offset() as usize;
    if weekday.is_some_and(|named| named != actual) {
        return Err(OTHER_WEEKDAY);
    }
    Ok(date)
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

fn abbreviates(word: &str, name: &str) -> bool {
    word.len() >= 3 && name.starts_with(word)
}

/// Reads `2020-03-11`, `2020/3/11`, `2020. 3. 11`, `2020년 3월 11일`, `20200311`, `11 march 2020`; and `3/14/2020`, because
/// there is no fourteenth month.
fn calendar_date(text: &str, today: Option<Date>) -> Result<Date, &'static str> {
    let is_separator = |letter: char| SEPARATORS.contains(letter);
    let parts = text.split(is_separator).filter(|part| !part.is_empty());
    let mut parts: Vec<&str> = parts.collect();
    let named_month = parts.iter().enumerate().find_map(|(at, part)| {
        let month = (1..).zip(MONTHS).find(|(_, name)| abbreviates(part, name));
        month.map(|(month, _)| (at, month))
    });
    let named_month = named_month.map(|(at, month): (usize, i16)| {
        parts.remove(at);
        month
    });
    let numbers: Option<Vec<i16>> = parts.iter().map(|part| number(part)).collect();
    let lengths: Vec<_> = parts.iter().map(|part| part.len()).collect();
    match (named_month, &lengths[..], numbers.as_deref()) {
        (Some(month), [1..=2, 4], Some(&[day, year]))
        | (Some(month), [4, 1..=2], Some(&[year, day])) => of_parts(year, month, day),
        (Some(_), ..) => Err(DATE),
        (_, [8], _) => {
            let part = |range: Range<usize>| parts[0].get(range).and_then(number).ok_or(DATE);
            of_parts(part(0..4)?, part(4..6)?, part(6..8)?)
        }
        (_, [5], _) => {
            let days = text.parse().ok().filter(|days| DAY_NUMBERS.contains(days));
            days.map(|days: i32| DAY_ZERO + days.days()).ok_or(DATE)
        }
        (_, [4, 1..=2, 1..=2], Some(&[year, month, day])) => of_parts(year, month, day),
        (_, [2, 1..=2, 1..=2], Some(&[year, month, day])) if text.contains('년') => {
            of_parts(2000 + year, month, day)
        }
        (_, [1..=2, 1..=2], Some(&[month, day])) if text.contains('월') && !text.contains('년') =>
        {
            let today = today.ok_or(DATE)?;
            let years = today.year() - 1..=today.year() + 1;
            let dates = years.filter_map(|year| of_parts(year, month, day).ok());
            let nearest = dates.min_by_key(|date| date.duration_since(today).abs());
            nearest.ok_or(DATE)
        }
        (_, [1..=2, 1..=2, 4], Some(&[first, second, year])) => match (first > 12, second > 12) {
            (true, false) => of_parts(year, second, first),
            (false, true) => of_parts(year, first, second),
            _ if first == second => of_parts(year, first, second),
            _ => Err(UNCLEAR),
        },
        _ => Err(DATE),
    }
}

fn of_parts(year: i16, month: i16, day: i16) -> Result<Date, &'static str> {
    let small = |number: i16| i8::try_from(number).map_err(|_| DATE);
    Date::new(year, small(month)?, small(day)?).map_err(|_| NO_SUCH_DAY)
}

/// Reads `09:05`, `9:05`, `9:05:30`, `9:05 AM`, `오후 3:05`, `10시 30분`, `오후 3시 반`.
pub(crate) fn time(cell: &str) -> Result<Time, &'static str> {
    let text = plain(cell).to_lowercase();
    if let Some(time) = part_of_a_day(&text) {
        return Ok(time);
    }
    let marked = HALVES.iter().find_map(|(name, afternoon)| {
        let clock = text.strip_prefix(name).or_else(|| text.strip_suffix(name));
        clock.map(|clock| (clock, Some(*afternoon)))
    });
    let (clock, afternoon) = marked.unwrap_or((text.as_str(), None));
    let [hour, minute, second] = clock_parts(clock.trim()).ok_or(TIME)?;
    let hour = match (afternoon, hour) {
        (None, hour) => hour,
        // Twelve is the first hour of each half.
        (Some(false), hour @ 0..=12) => hour % 12,
        (Some(true), hour @ 0..=12) => hour % 12 + 12,
        (Some(true), hour @ 13..=23) => hour,
        (Some(_), _) => return Err(TIME),
    };
    Time::new(hour, minute, second, 0).map_err(|_| TIME)
}

/// Hour, minute and second. Parts of a second are dropped.
fn clock_parts(clock: &str) -> Option<[i8; 3]> {
    let parts = match clock.split_once('시') {
        Some((hour, "")) => vec![hour],
        Some((hour, rest)) if rest.trim() == "반" => vec![hour, "30"],
        Some((hour, rest)) => match rest.split_once('분').unwrap_or((rest, "")) {
            (minute, "") => vec![hour, minute],
            (minute, second) => vec![hour, minute, second.strip_suffix('초')?],
        },
        None => match clock.split(':').collect::<Vec<_>>()[..] {
            [hour, minute] => vec![hour, minute],
            [hour, minute, second] => match second.split_once('.') {
                Some((second, fraction)) if is_digits(fraction) => vec![hour, minute, second],
                _ => vec![hour, minute, second],
            },
            _ => return None,
        },
    };
    let mut numbers = [0; 3];
    for (slot, part) in numbers.iter_mut().zip(parts) {
        let part = Some(part.trim()).filter(|part| part.len() <= 2)?;
        *slot = number(part)? as i8;
    }
    Some(numbers)
}

/// A cell that has lost its format shows `0.4375` for 10:30. `0.30` could be half past midnight, and `0.438` is rounded.
fn part_of_a_day(text: &str) -> Option<Time> {
    let digits = text.strip_prefix("0.").filter(|digits| is_digits(digits))?;
    let may_be_minutes = digits.len() == 2 && digits < "60";
    let seconds = text.parse::<f64>().ok()? * 86_400.0;
    let is_exact = (seconds - seconds.round()).abs() < 0.05;
    let time = Time::midnight().checked_add((seconds.round() as i64).seconds());
    time.ok().filter(|_| is_exact && !may_be_minutes)
}

/// Digits only: the standard library also accepts a sign.
fn number(text: &str) -> Option<i16> {
    text.parse().ok().filter(|_| is_digits(text))
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_is_read_if_it_says_one_thing() {
        let expected = Date::constant(2026, 12, 17);
        for text in [
            "2026-12-17",
            "2026/12/17",
            "2026.12.17",
            "2026. 12. 17",
            "2026. 12. 17.",
            "2026년 12월 17일",
            "20261217",
            "12/17/2026",
            "17.12.2026",
            "2026-12-17 00:00:00",
            "2026-12-17 0:00",
            "2026-12-17T00:00:00",
            "2026-12-17 오전 12:00:00",
            "２０２６－１２－１７",
            "2026년 12월 17일 목요일",
            "2026.12.17(목)",
            "26년 12월 17일",
            "17-Dec-2026",
            "Thursday, December 17, 2026",
            "46373",
        ] {
            assert_eq!(date(text), Ok(expected), "{text}");
        }
        assert_eq!(date("2026/1/5"), Ok(Date::constant(2026, 1, 5)));
        assert_eq!(date("5/5/2026"), Ok(Date::constant(2026, 5, 5)));
    }

    #[test]
    fn a_korean_date_without_a_year_is_the_nearest() {
        let today = Some(Date::constant(2021, 1, 3));
        let read = date_and_time("12월 31일 오후 3시", today);
        let time = Some(Time::constant(15, 0, 0, 0));
        assert_eq!(read, Ok((Date::constant(2020, 12, 31), time)));
    }

    #[test]
    fn any_other_date_is_refused() {
        for text in [
            "",
            "12/11/2026",
            "1/5/2026",
            "26-12-17",
            "2026-02-30",
            "2026-13-01",
            "13/13/2026",
            "2026-12",
            "2026-12-17 9:05",
            "17 March",
            "2026-12-17 (금)",
            "12월 17일",
            "99999",
            "-2026-+1-17",
            "2026121",
            "99999999",
        ] {
            assert!(date(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_time_is_read_if_it_says_one_thing() {
        for (text, hour, minute, second) in [
            ("9:05", 9, 5, 0),
            ("09:05:00", 9, 5, 0),
            ("0:10:30", 0, 10, 30),
            ("9:05 AM", 9, 5, 0),
            ("9:05:30pm", 21, 5, 30),
            ("12:05 AM", 0, 5, 0),
            ("12:05 PM", 12, 5, 0),
            ("오전 9:05", 9, 5, 0),
            ("오후 3:05", 15, 5, 0),
            ("오전 12:05:10", 0, 5, 10),
            ("오후 15:05", 15, 5, 0),
            ("10시 30분", 10, 30, 0),
            ("10시30분15초", 10, 30, 15),
            ("오후 3시 반", 15, 30, 0),
            ("９：０５", 9, 5, 0),
            ("9:05:30.000", 9, 5, 30),
            ("0.4375", 10, 30, 0),
        ] {
            assert_eq!(
                time(text),
                Ok(Time::constant(hour, minute, second, 0)),
                "{text}"
            );
        }
        for text in [
            "",
            "9",
            "9 am",
            "25:05",
            "9:60",
            "9:5:99",
            "13:05 AM",
            "오전 오후 3:05",
            "9.05",
            "1:2:3:4",
            "+9:05",
            "009:05",
            "9::05",
            "0.30",
            "0.438",
            "10시 15초",
            "9:05+09:00",
        ] {
            assert!(time(text).is_err(), "{text}");
        }
    }
}
