//! Dates and times as people and spreadsheet programs write them.
//!
//! Invariant: a text is accepted only if it can mean one thing.

mod written;

use jiff::{
    ToSpan as _,
    civil::{Date, Time},
};

pub(crate) use self::written::{SHORT_YEAR, Written};
use crate::{
    counts::is_digits,
    table::{Calendar, plain},
};

const DATE: &str = "a date is written as 2020-03-11";
/// The error for a date such as 30 February.
pub const NO_SUCH_DAY: &str = "the calendar has no such day";
const TIME: &str = "a time is written as 09:05 or 09:05:30";

/// The names of the halves of a day, and whether it is the afternoon.
#[rustfmt::skip]
const HALVES: [(&str, bool); 25] = [
    ("am", false), ("pm", true), ("a.m.", false), ("p.m.", true), ("a. m.", false), ("p. m.", true),
    ("صبح", false), ("قبل\u{200c}ازظهر", false), ("بعدازظهر", true),
    ("오전", false), ("오후", true), ("上午", false), ("下午", true), ("ص", false), ("م", true), ("ق.ظ", false), ("ب.ظ", true),
    ("पूर्वाह्न", false), ("अपराह्न", true), ("முற்பகல்", false), ("பிற்பகல்", true), ("පෙ.ව.", false), ("ප.ව.", true),
    ("pg", false), ("ptg", true),
];

/// How the hour and what follows it are written. A space stands for any number of spaces, or none.
#[rustfmt::skip]
const CLOCKS: [&str; 8] = ["%H:%M", "%H:%M:%S%.f", "%H h %M", "%H h", "%H 시", "%H 시 %M", "%H 시 %M 분", "%H 시 %M 분 %S 초"];

/// Words for "o'clock".
const CLOCK_WORDS: [&str; 4] = ["uhr", "hrs", "h", "น."];

/// Reads a date that may have a time after it, as in `2020-03-11 09:05`. With `today`, `3월 11일` is the nearest such day.
pub(crate) fn date_and_time(
    cell: &str,
    today: Option<Date>,
) -> Result<(Date, Option<Time>), &'static str> {
    let written = Written::parse(cell, today)?;
    // Such a year has three digits, and only a table can say that it is of Taiwan's calendar.
    if written
        .year()
        .is_some_and(|it| Calendar::Minguo.has_year(it))
    {
        return Err(DATE);
    }
    // Without today, a year of two digits is refused.
    Ok((written.day(None, None, None)?, written.time))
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

/// Reads `09:05`, `9:05`, `9:05:30`, `9:05 AM`, `9:05 a. m.`, `9h05`, `오후 3:05`, `10시 30분`, `오후 3시 반`.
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
    let clock = clock.trim().replace('반', "30분");
    let bare = CLOCK_WORDS.iter().find_map(|word| clock.strip_suffix(word));
    let clock = bare
        .filter(|bare| bare.contains(':'))
        .unwrap_or(&clock)
        .trim_end();
    let time = CLOCKS
        .iter()
        .find_map(|format| Time::strptime(format, clock).ok())
        .ok_or(TIME)?;
    let hour = match (afternoon, time.hour()) {
        (None, hour) => hour,
        // Twelve is the first hour of each half.
        (Some(false), hour @ 0..=12) => hour % 12,
        (Some(true), hour @ 0..=12) => hour % 12 + 12,
        (Some(true), hour @ 13..=23) => hour,
        (Some(_), _) => return Err(TIME),
    };
    // Parts of a second are dropped.
    Time::new(hour, time.minute(), time.second(), 0).map_err(|_| TIME)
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
            "১৭/১২/২০২৬",
            "١٧\u{200f}/١٢\u{200f}/٢٠٢٦",
            "17 de diciembre de 2026",
            "17. Dez. 2026",
            "2026年12月17日",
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
            "115/12/17",
            "17 jui 2026",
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
            ("9:10 a. m.", 9, 10, 0),
            ("9:10\u{202f}p.\u{a0}m.", 21, 10, 0),
            ("9h10", 9, 10, 0),
            ("21 h 10", 21, 10, 0),
            ("9:10 Uhr", 9, 10, 0),
            ("09:10 ص", 9, 10, 0),
            ("3:05 بعدازظهر", 15, 5, 0),
            ("\u{200f}٠٩:١٠ م", 21, 10, 0),
            ("๐๙:๑๐ น.", 9, 10, 0),
            ("下午 03:05", 15, 5, 0),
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
