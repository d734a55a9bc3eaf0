//! Parses times of the command line, and formats instants for people.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp, civil::Date, tz::TimeZone};
use prost_types::Timestamp as Instant;
use quorate_proto::time::instant;

/// A span of time given on the command line.
pub(crate) type Span = Duration;

/// Parses "500ms", "10s", "1m 30s", "2h".
pub(crate) fn parse_span(text: &str) -> Result<Span, String> {
    let span: SignedDuration = text
        .parse()
        .map_err(|_| "a time is written as 500ms, 10s, 5m or 2h".to_owned())?;
    match Duration::try_from(span) {
        Ok(span) if !span.is_zero() => Ok(span),
        _ => Err("a time must be longer than 0".to_owned()),
    }
}

/// Parses "2020-03-09T10:00+09:00".
pub(crate) fn parse_instant(text: &str) -> Result<Timestamp, String> {
    text.parse()
        .map_err(|_| "an instant is written with its offset, as 2020-03-09T10:00+09:00".to_owned())
}

/// Parses "2020-03-11".
pub(crate) fn parse_date(text: &str) -> Result<Date, &'static str> {
    let date: Result<Date, _> = text.parse();
    // The library accepts other forms as well.
    let date = date.ok().filter(|date| date.to_string() == text);
    date.ok_or("a date is written as 2020-03-11")
}

/// Monday 16 March 2020, 00:00 (Asia/Seoul).
pub(crate) fn day_and_time(at: impl Into<Option<Instant>>, zone: &TimeZone) -> String {
    let zone_name = zone.iana_name().unwrap_or("UTC");
    format(at, zone, &format!("%A %-d %B %Y, %H:%M ({zone_name})"))
}

/// Mon 16 Mar 2020 00:00:00.
pub(crate) fn short(at: impl Into<Option<Instant>>, zone: &TimeZone) -> String {
    format(at, zone, "%a %-d %b %Y %H:%M:%S")
}

/// 2020-03-16T00:00:00+09:00, for other programs.
pub(crate) fn rfc3339(at: impl Into<Option<Instant>>, zone: &TimeZone) -> String {
    format(at, zone, "%Y-%m-%dT%H:%M:%S%:z")
}

/// Mon 9 Mar 2020.
pub(crate) fn day(at: impl Into<Option<Instant>>, zone: &TimeZone) -> String {
    format(at, zone, "%a %-d %b %Y")
}

/// An instant in this format of `strftime`; empty if it is not set.
pub(crate) fn format(at: impl Into<Option<Instant>>, zone: &TimeZone, format: &str) -> String {
    instant(at.into()).map_or_else(String::new, |at| {
        at.to_zoned(zone.clone()).strftime(format).to_string()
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
        for text in ["", "10", "-5s", "0s", "soon"] {
            assert!(parse_span(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn instants_have_an_offset() {
        let instant = parse_instant("2020-03-09T10:00+09:00").unwrap();
        assert_eq!(instant.to_string(), "2020-03-09T01:00:00Z");
        for text in ["2020-03-09T10:00", "tomorrow", ""] {
            assert!(parse_instant(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn dates_have_one_form() {
        assert!(parse_date("2020-03-11").is_ok());
        for wrong in [
            "2020-3-11",
            "11.3.2020",
            "2020-03-11T00:00",
            "today",
            "2020-02-30",
        ] {
            assert!(parse_date(wrong).is_err(), "{wrong}");
        }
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
