//! A day and a time as a person writes them, with or without an offset.

use jiff::{
    Timestamp,
    civil::DateTime,
    fmt::temporal::Pieces,
    tz::{AmbiguousOffset, TimeZone, TimeZoneDatabase},
};
use quorate_tables::written::NO_SUCH_DAY;

use super::time::{begins_with_no_such_day, parse_date, parse_time_of_day};

const HOW: &str =
    "a day and time is written as 2020-03-09T10:00, or with an offset as 2020-03-09T10:00+09:00";

/// A day and a time. Without an offset, it is in the time zone of whoever reads it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moment {
    clock: DateTime,
    /// The offset or the time zone that was written.
    zone: Option<TimeZone>,
}

impl Moment {
    /// Parses "2020-03-09T10:00", "2020-03-09T10:00+09:00", "2020. 3. 9. 오전 10:00", and a day alone as its midnight.
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        let text = text.trim();
        let Ok(pieces) = Pieces::parse(text) else {
            if begins_with_no_such_day(text) {
                return Err(NO_SUCH_DAY);
            }
            return in_other_forms(text).map(Self::from).ok_or(HOW);
        };
        let zone = match pieces.to_numeric_offset() {
            Some(offset) => Some(TimeZone::fixed(offset)),
            None => pieces
                .to_time_zone_with(&TimeZoneDatabase::bundled())
                .map_err(|_| HOW)?,
        };
        let clock = pieces.date().to_datetime(pieces.time().unwrap_or_default());
        Ok(Self { clock, zone })
    }

    /// The same day and time without its offset.
    pub fn without_offset(&self) -> Self {
        self.clock.into()
    }

    /// The instant; `zone` is that of a time without an offset. See [`Self::ambiguity`].
    pub fn instant(&self, zone: &TimeZone) -> Result<Timestamp, String> {
        let zone = self.zone.as_ref().unwrap_or(zone);
        let instant = zone.to_timestamp(self.clock);
        instant.map_err(|_| format!("{} is outside the calendar", self.clock))
    }

    /// A warning if clocks skip this time or show it twice. It says how [`Self::instant`] reads it.
    pub fn ambiguity(&self, zone: &TimeZone) -> Option<String> {
        let zone = self.zone.as_ref().unwrap_or(zone);
        let read = self.instant(zone).ok()?.to_zoned_datetime(zone.clone());
        let written = self.clock.strftime("%Y-%m-%dT%H:%M");
        let name = zone.iana_name().unwrap_or_default();
        match zone.to_ambiguous_timestamp(self.clock).offset() {
            AmbiguousOffset::Unambiguous { .. } => None,
            AmbiguousOffset::Gap { .. } => Some(format!(
                "{written} does not exist in {name}, where clocks go forward; it is read as {}",
                read.strftime("%Y-%m-%dT%H:%M")
            )),
            AmbiguousOffset::Fold { .. } => Some(format!(
                "{written} occurs twice in {name}, where clocks go back; it is read as the first, {}",
                read.strftime("%Y-%m-%dT%H:%M%:z")
            )),
        }
    }
}

impl From<DateTime> for Moment {
    fn from(clock: DateTime) -> Self {
        Self { clock, zone: None }
    }
}

/// Dates and times may both contain spaces, so every place between them is tried.
fn in_other_forms(text: &str) -> Option<DateTime> {
    let with_time = text.match_indices([' ', 'T']).find_map(|(at, _)| {
        let date = parse_date(&text[..at]).ok()?;
        Some(date.to_datetime(parse_time_of_day(&text[at + 1..])?))
    });
    with_time.or_else(|| parse_date(text).ok().map(DateTime::from))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn an_offset_counts_and_a_time_without_one_is_local() {
        let seoul = TimeZone::get("Asia/Seoul").unwrap();
        for text in [
            "2020-03-09T15:05",
            "2020-03-09 15:05:00",
            "2020/3/9 15:05",
            "2020. 3. 9. 오후 3:05",
            "2020-03-09T15:05+09:00",
            "2020-03-09T06:05Z",
            "2020-03-09T01:05-05:00",
            "2020-03-09T14:05[Asia/Taipei]",
        ] {
            let instant = Moment::parse(text).unwrap().instant(&seoul).unwrap();
            assert_eq!(instant.to_string(), "2020-03-09T06:05:00Z", "{text}");
        }
        for text in [
            "",
            "15:05",
            "3/9/2020 15:05",
            "2020/3/9 15:05+00:00",
            "2020-03-09T15:05[Asia/Nowhere]",
        ] {
            assert_eq!(Moment::parse(text), Err(HOW), "{text}");
        }
        assert_eq!(Moment::parse("2020-02-30T10:00"), Err(NO_SUCH_DAY));
    }
}
