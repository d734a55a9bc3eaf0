//! Local dates and the instants at which they start and end.

use jiff::{Timestamp, civil::Date, tz::TimeZone};
use quorate_gateway_access::errors;
use tonic::Status;

/// A date such as "2020-03-11", and nothing else.
pub fn date(field: &str, text: &str) -> Result<Date, Status> {
    // The library accepts other formats as well.
    let is_canonical = |date: &Date| date.to_string() == text;
    let date = text.parse().ok().filter(is_canonical);
    date.ok_or_else(|| {
        let shape = text.replace(|it: char| it.is_ascii_digit(), "9");
        if shape == "9999-99-99" {
            errors::invalid(field, format!("there is no such day as {text}"))
        } else {
            errors::invalid(field, "a date is written as \"2020-03-11\"")
        }
    })
}

/// The date at an instant, Unix milliseconds.
#[must_use]
pub fn date_at(unix_ms: i64, zone: &TimeZone) -> Option<Date> {
    let at = Timestamp::from_millisecond(unix_ms).ok()?;
    Some(at.to_zoned_datetime(zone.clone()).date())
}

/// The first instant of a date and that of the next one, Unix milliseconds. `None`: beyond the calendar.
pub(crate) fn bounds_ms(date: Date, zone: &TimeZone) -> Option<(i64, i64)> {
    let start = |date: Date| {
        let start = date.to_zoned_datetime(zone.clone()).ok()?;
        Some(start.timestamp().as_millisecond())
    };
    Some((start(date)?, start(date.tomorrow().ok()?)?))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use jiff::tz::TimeZoneDatabase;
    use quorate_proto::status::{METADATA_FIELD, metadata_of};

    use super::*;

    #[test]
    fn dates_have_one_format() {
        let read = date("date", "2020-03-11").unwrap();
        assert_eq!(read, Date::constant(2020, 3, 11));
        let wrong = [
            "",
            "2020-3-11",
            "20200311",
            "2020-02-30",
            "2020-03-11T00:00",
            "11.3.2020",
            " 2020-03-11",
        ];
        for wrong in wrong {
            let status = date("first_date", wrong).unwrap_err();
            let field = metadata_of(&status, METADATA_FIELD);
            assert_eq!(field.as_deref(), Some("first_date"), "{wrong:?}");
            let is_no_day = status.message() == "there is no such day as 2020-02-30";
            assert_eq!(is_no_day, wrong == "2020-02-30", "{status}");
        }
    }

    #[test]
    fn a_day_starts_at_midnight_in_the_time_zone() {
        let zone = TimeZoneDatabase::bundled().get("Asia/Seoul").unwrap();
        // 2020-03-11 00:00 in Korea is 15:00 UTC of the day before.
        let midnight_ms = 1_583_852_400_000;
        let eleventh = date("date", "2020-03-11").unwrap();
        assert_eq!(
            bounds_ms(eleventh, &zone),
            Some((midnight_ms, midnight_ms + 86_400_000))
        );
        assert_eq!(date_at(midnight_ms, &zone), Some(eleventh));
        assert_eq!(date_at(midnight_ms - 1, &zone), eleventh.yesterday().ok());
    }

    #[test]
    fn days_can_have_23_or_25_hours() {
        let zone = TimeZoneDatabase::bundled().get("Europe/Berlin").unwrap();
        let hours = |text: &str| {
            let (start, end) = bounds_ms(date("date", text).unwrap(), &zone).unwrap();
            (end - start) / 3_600_000
        };
        assert_eq!((hours("2020-03-29"), hours("2020-10-25")), (23, 25));
    }
}
