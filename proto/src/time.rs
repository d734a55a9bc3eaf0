//! Instants are Unix milliseconds inside the cluster and `google.protobuf.Timestamp` in the contract. Local dates are the
//! number yyyymmdd in keys and programs, and a [`LocalDay`] where they are counted.

use jiff::{SignedDuration, civil::Date};
use minicbor::{Decode, Decoder, Encode, decode};
use prost_types::Timestamp;

/// A date in a program's time zone, as the number of days since 1 January 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode)]
#[cbor(transparent)]
pub struct LocalDay(#[n(0)] i32);

impl LocalDay {
    const EPOCH: Date = Date::constant(1970, 1, 1);

    /// The numbers of 1 January of the year 0 and of 31 December 9999.
    const NUMBERS: std::ops::RangeInclusive<i32> = -719_528..=2_932_896;

    /// The day with this number; `None`: it is outside the calendar.
    #[must_use]
    pub fn new(number: i32) -> Option<Self> {
        Self::NUMBERS.contains(&number).then_some(Self(number))
    }

    /// The day of an instant in UTC, Unix milliseconds.
    #[must_use]
    pub fn of_utc(unix_ms: i64) -> Self {
        let days = unix_ms.div_euclid(crate::limits::DAY_MS);
        Self(0).plus(days.clamp(i32::MIN.into(), i32::MAX.into()) as i32)
    }

    /// Days since 1 January 1970.
    #[must_use]
    pub const fn number(self) -> i32 {
        self.0
    }

    /// The day so many days later, or the first or last day of the calendar.
    #[must_use]
    pub fn plus(self, days: i32) -> Self {
        let number = self.0.saturating_add(days);
        Self(number.clamp(*Self::NUMBERS.start(), *Self::NUMBERS.end()))
    }

    /// Its year, month and day.
    #[must_use]
    pub fn date(self) -> Date {
        Self::EPOCH.saturating_add(SignedDuration::from_hours(24 * i64::from(self.0)))
    }
}

impl From<Date> for LocalDay {
    fn from(date: Date) -> Self {
        // No date is more than 12,000 years away.
        Self(0).plus((date.duration_since(Self::EPOCH).as_hours() / 24) as i32)
    }
}

impl<'b, C> Decode<'b, C> for LocalDay {
    fn decode(d: &mut Decoder<'b>, _: &mut C) -> Result<Self, decode::Error> {
        Self::new(d.i32()?).ok_or_else(|| decode::Error::message("a day is outside the calendar"))
    }
}

/// The instant as a message.
#[must_use]
pub fn timestamp(unix_ms: i64) -> Timestamp {
    Timestamp {
        seconds: unix_ms.div_euclid(1000),
        // Below 1,000 and so below 2^31 after the multiplication.
        nanos: (unix_ms.rem_euclid(1000) * 1_000_000) as i32,
    }
}

/// The instant of a message in whole milliseconds, rounded down; `None`: it is not a valid instant.
#[must_use]
pub fn unix_ms(time: &Timestamp) -> Option<i64> {
    let nanos = u32::try_from(time.nanos).ok()?;
    let ms = time.seconds.checked_mul(1000)?;
    (nanos < 1_000_000_000).then(|| ms.checked_add(i64::from(nanos / 1_000_000)))?
}

/// The date as yyyymmdd. It must not be before year 0.
#[must_use]
pub fn date_number(date: Date) -> u32 {
    let part = |part: i16| u32::from(part.unsigned_abs());
    part(date.year()) * 10_000 + part(date.month().into()) * 100 + part(date.day().into())
}

/// The date of a number yyyymmdd; `None`: there is no such date.
#[must_use]
pub fn date_of_number(number: u32) -> Option<Date> {
    let year = i16::try_from(number / 10_000).ok()?;
    // Both are below 100.
    let (month, day) = ((number / 100 % 100) as i8, (number % 100) as i8);
    Date::new(year, month, day).ok()
}

/// A date in the usual form, such as 2020-05-05, so that it reads the same when it is shown again. `None` for any other text.
#[must_use]
pub fn parse_date(text: &str) -> Option<Date> {
    let date = text.parse::<Date>().ok()?;
    (date.year() >= 0 && date.to_string() == text).then_some(date)
}

/// The instant of a message for calendar arithmetic; `None`: it is not set or not valid.
#[must_use]
pub fn instant(time: Option<Timestamp>) -> Option<jiff::Timestamp> {
    jiff::Timestamp::from_millisecond(unix_ms(&time?)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instants_survive_the_conversion() {
        let cases = [(1500, 1, 500), (0, 0, 0), (-1, -1, 999), (-1500, -2, 500)];
        for (ms, seconds, thousandths) in cases {
            let expected = Timestamp {
                seconds,
                nanos: thousandths * 1_000_000,
            };
            assert_eq!(timestamp(ms), expected, "{ms}");
            assert_eq!(unix_ms(&expected), Some(ms));
            let instant = instant(Some(expected));
            assert_eq!(instant.map(jiff::Timestamp::as_millisecond), Some(ms));
        }
    }

    #[test]
    fn invalid_instants_are_refused() {
        let at = |seconds, nanos| unix_ms(&Timestamp { seconds, nanos });
        assert_eq!(at(1, -1), None);
        assert_eq!(at(1, 1_000_000_000), None);
        assert_eq!(at(i64::MAX, 0), None);
        assert_eq!(instant(None), None);
    }

    #[test]
    fn dates_survive_the_conversion() {
        let date = Date::constant(2020, 3, 11);
        assert_eq!(date_number(date), 20_200_311);
        assert_eq!(date_of_number(20_200_311), Some(date));
        for invalid in [0, 20_200_230, 20_201_301, u32::MAX] {
            assert_eq!(date_of_number(invalid), None, "{invalid}");
        }
    }
}
