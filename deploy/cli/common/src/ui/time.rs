//! Parses times of the command line, and formats instants for people.

use std::time::Duration;

use jiff::{
    SpanRelativeTo, Timestamp,
    civil::{Date, Time},
    fmt::temporal::Pieces,
    tz::TimeZone,
};
use prost_types::Timestamp as Instant;
use quorate_proto::{text::narrow, time::instant};
use quorate_tables::written::{self, NO_SUCH_DAY};

/// A span of time given on the command line.
pub type Span = Duration;

/// The error for an instant that is too early or too late.
pub const LEDGER_YEARS: &str = "the ledger keeps the years 1970 to 8999";

/// Korean units of time, and those that the library reads.
const KOREAN_UNITS: [(&str, &str); 4] = [("시간", "h"), ("분", "m"), ("초", "s"), ("일", "d")];

/// Parses "500ms", "10s", "1m 30s", "2 hours", "1d", "10초". A day has 24 hours.
pub fn parse_span(text: &str) -> Result<Span, String> {
    let text = KOREAN_UNITS
        .iter()
        .fold(plain(text), |text, (korean, unit)| {
            text.replace(korean, unit)
        });
    if text.parse::<u32>().is_ok() {
        return Err(format!("add a unit, as in {text}s or {text}m"));
    }
    let span = text.parse::<jiff::Span>();
    let span = span
        .and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()))
        .or_else(|_| text.parse())
        .map_err(|_| "a time is written as 500ms, 10s, 5m, 2h or 1d".to_owned())?;
    match Duration::try_from(span) {
        Ok(span) if !span.is_zero() => Ok(span),
        _ => Err("a time must be longer than 0".to_owned()),
    }
}

/// Parses "2020-03-09T10:00+09:00".
pub fn parse_instant(text: &str) -> Result<Timestamp, String> {
    let text = plain(text);
    text.parse().map_err(|_| {
        let why = match Pieces::parse(&text).map(|pieces| pieces.offset().is_some()) {
            Ok(true) => LEDGER_YEARS,
            Ok(false) => "an instant is written with its offset, as 2020-03-09T10:00+09:00",
            Err(_) if begins_with_no_such_day(&text) => NO_SUCH_DAY,
            Err(_) => "an instant is a day, a time from 00:00 to 23:59, and an offset, as in 2020-03-09T10:00+09:00",
        };
        why.to_owned()
    })
}

/// Whether the text is, or begins with, a date such as 30 February.
pub(super) fn begins_with_no_such_day(text: &str) -> bool {
    let ends = text.match_indices([' ', 'T']).map(|(at, _)| at);
    ends.chain([text.len()])
        .any(|end| parse_date(&text[..end]) == Err(NO_SUCH_DAY))
}

/// Parses "2020-03-11", and the other forms that tables may have.
pub fn parse_date(text: &str) -> Result<Date, &'static str> {
    written::date(&plain(text))
}

/// Parses "15:05", and the other forms that tables may have.
pub(super) fn parse_time_of_day(text: &str) -> Option<Time> {
    written::time(&plain(text))
}

/// Without the spaces around it, and with narrow digits.
fn plain(text: &str) -> String {
    text.trim().chars().map(narrow).collect()
}

/// Monday 16 March 2020, 00:00 (Asia/Seoul).
pub fn day_and_time(at: impl Into<Option<Instant>>, zone: &TimeZone) -> String {
    let zone_name = zone.iana_name().unwrap_or("UTC");
    format(at, zone, &format!("%A %-d %B %Y, %H:%M ({zone_name})"))
}

/// Mon 16 Mar 2020 00:00:00.
pub fn short(at: impl Into<Option<Instant>>, zone: &TimeZone) -> String {
    format(at, zone, "%a %-d %b %Y %H:%M:%S")
}

/// 2020-03-16T00:00:00+09:00, for other programs.
pub fn rfc3339(at: impl Into<Option<Instant>>, zone: &TimeZone) -> String {
    format(at, zone, "%Y-%m-%dT%H:%M:%S%:z")
}

/// Mon 9 Mar 2020.
pub fn day(at: impl Into<Option<Instant>>, zone: &TimeZone) -> String {
    format(at, zone, "%a %-d %b %Y")
}

/// An instant in this format of `strftime`; empty if it is not set.
pub fn format(at: impl Into<Option<Instant>>, zone: &TimeZone, format: &str) -> String {
    instant(at.into()).map_or_else(String::new, |at| {
        at.to_zoned_datetime(zone.clone())
            .strftime(format)
            .to_string()
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_proto::time::timestamp;

    use super::*;

    #[test]
    fn spans_have_a_unit() {
        assert_eq!(parse_span("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(parse_span("10s"), Ok(Duration::from_secs(10)));
        assert_eq!(parse_span("1m 30s"), Ok(Duration::from_secs(90)));
        assert_eq!(parse_span("１분 30초"), Ok(Duration::from_secs(90)));
        assert_eq!(parse_span("1d"), Ok(Duration::from_secs(86_400)));
        assert_eq!(
            parse_span("10").unwrap_err(),
            "add a unit, as in 10s or 10m"
        );
        for text in ["", "1 month", "-5s", "0s", "soon"] {
            assert!(parse_span(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn instants_have_an_offset() {
        let instant = parse_instant("2020-03-09T10:00+09:00").unwrap();
        assert_eq!(instant.to_string(), "2020-03-09T01:00:00Z");
    }

    #[test]
    fn the_fault_of_an_instant_is_named() {
        for (text, cause) in [
            ("2020-03-09T10:00", "with its offset"),
            ("2026-02-30T10:00+09:00", "no such day"),
            ("2026-13-01 10:00Z", "no such day"),
            ("2026-02-28T25:00+09:00", "00:00 to 23:59"),
            ("9999-12-31T23:59Z", "1970 to 8999"),
            ("tomorrow", "a day, a time"),
            ("", "a day, a time"),
        ] {
            let error = parse_instant(text).unwrap_err();
            assert!(error.contains(cause), "{text:?}: {error}");
        }
    }

    #[test]
    fn a_date_is_read_if_it_can_mean_only_one_day() {
        for text in [
            "2020-03-11",
            "2020-3-11",
            "2020. 3. 11.",
            "2020년 3월 11일",
            "20200311",
        ] {
            assert_eq!(parse_date(text), Ok(Date::constant(2020, 3, 11)), "{text}");
        }
        for wrong in ["11.3.2020", "2020-03-11T10:00", "today"] {
            assert!(parse_date(wrong).is_err(), "{wrong}");
        }
        assert_eq!(parse_date("2020-02-30"), Err(NO_SUCH_DAY));
    }

    #[test]
    fn instants_are_shown_in_the_programs_zone() {
        let zone = TimeZone::get("Asia/Seoul").unwrap();
        let at = timestamp(1_584_284_400_000);
        assert_eq!(
            day_and_time(at, &zone),
            "Monday 16 March 2020, 00:00 (Asia/Seoul)"
        );
        assert_eq!(short(at, &zone), "Mon 16 Mar 2020 00:00:00");
        assert_eq!(rfc3339(at, &zone), "2020-03-16T00:00:00+09:00");
        assert_eq!(day(at, &zone), "Mon 16 Mar 2020");
        assert_eq!(short(None::<Instant>, &zone), "");
    }
}
