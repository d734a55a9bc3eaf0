//! One dated version of a program's rule. Its values are checked when the [`super::Program`] is made.

use jiff::{ToSpan as _, civil::Date};
use minicbor::{Decode, Encode};

use super::{Limit, OwnSite};
use crate::{
    encoding::added,
    ids::{GroundId, RuleId, SiteType},
};

/// One rule version: in force from its instant until that of the next active one.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Rule {
    /// Identifies the version.
    #[n(0)]
    pub id: RuleId,
    /// Unix milliseconds.
    #[n(1)]
    pub effective_from_ms: i64,
    /// Units a person may take in one window.
    #[n(2)]
    pub limit: u32,
    /// Largest quantity of one sale, in whole units of the program: the sum of its lines times their weights.
    #[n(3)]
    pub sale_quantity_max: u32,
    /// The span of time over which sales add up.
    #[n(4)]
    pub window: WindowKind,
    /// Other limits by year of birth; the first that fits.
    #[n(5)]
    pub birth_year_limits: Vec<BirthYearLimit>,
    /// Who may buy on which weekday; `None`: no restriction.
    #[n(6)]
    pub rotation: Option<Rotation>,
    /// One sale in a window, or any number within the limit.
    #[n(7)]
    pub single_visit: bool,
    /// Which types of site may sell; empty: all.
    #[n(8)]
    pub site_types: Vec<SiteType>,
    /// Grounds on which a proxy may buy for another person; empty: none.
    #[n(9)]
    pub proxies: Vec<ProxyGround>,
    /// The buyer's day counts as well as the recipient's.
    #[n(10)]
    pub proxy_either_day: bool,
    /// Whether it is enforced.
    #[n(11)]
    pub state: RuleState,
    /// No sales at all: the end of a program, or a pause.
    #[n(12)]
    pub closed: bool,
    /// Limits that must all hold. If there are any, `limit` is 0, `window` is the week, and neither means anything; decide by
    /// [`Rule::limits`].
    #[cbor(n(13), with = "added", has_nil)]
    pub allow: Vec<Limit>,
    /// `None`: holders may buy at any site that may sell.
    #[n(14)]
    pub own_site: Option<OwnSite>,
}

/// Whether a rule is enforced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum RuleState {
    /// In force from its instant.
    #[n(0)]
    Active,
    /// Evaluated and counted, never enforced.
    #[n(1)]
    Shadow,
    /// Listed because answers were given by it; never in force again.
    #[n(2)]
    Withdrawn,
}

/// The span of time over which sales add up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum WindowKind {
    /// Monday 00:00 to Sunday 24:00 in the program's time zone.
    #[n(0)]
    CalendarWeek,
    /// The day of the sale and the days before it, this many together, in the program's time zone.
    #[n(1)]
    RollingDays(#[n(0)] u8),
    /// One window, both local dates inclusive; outside it the program is closed.
    #[n(2)]
    FixedDates {
        /// First day.
        #[cbor(n(0), with = "date")]
        first: Date,
        /// Last day.
        #[cbor(n(1), with = "date")]
        last: Date,
    },
}

impl WindowKind {
    /// The first day of the window that contains a day; `None`: no window does.
    #[must_use]
    pub fn first_day(self, day: Date) -> Option<Date> {
        let days_before = match self {
            Self::CalendarWeek => i64::from(day.weekday().to_monday_zero_offset()),
            Self::RollingDays(days) => i64::from(days) - 1,
            Self::FixedDates { first, last } => {
                return (first..=last).contains(&day).then_some(first);
            }
        };
        day.checked_sub(days_before.days()).ok()
    }
}

/// Years of birth, inclusive; `None`: open.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct BirthYears {
    /// First year.
    #[n(0)]
    pub first: Option<u16>,
    /// Last year.
    #[n(1)]
    pub last: Option<u16>,
}

impl BirthYears {
    /// Whether the year lies inside.
    #[must_use]
    pub fn contains(self, year: u16) -> bool {
        self.first.is_none_or(|first| first <= year) && self.last.is_none_or(|last| year <= last)
    }
}

/// Another limit for some years of birth.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct BirthYearLimit {
    /// To whom it applies.
    #[n(0)]
    pub born: BirthYears,
    /// Units a person may take in one window.
    #[n(1)]
    pub limit: u32,
}

/// A ground on which a proxy may buy for another person.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ProxyGround {
    /// Identifies the ground. Several entries may share it.
    #[n(0)]
    pub id: GroundId,
    /// The recipient's year of birth.
    #[n(1)]
    pub born: BirthYears,
    /// Who may buy and with what papers, for the clerk.
    #[n(2)]
    pub note: String,
}

/// Which digit decides a person's day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum RotationDigit {
    /// The last digit of the full year of birth.
    #[n(0)]
    BirthYear,
    /// The last digit of the ID.
    #[n(1)]
    Id,
}

/// Who may buy on which weekday.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Rotation {
    /// Which digit counts.
    #[n(0)]
    pub digit: RotationDigit,
    /// Digits that may buy, from Monday to Sunday.
    #[n(1)]
    pub days: [Digits; 7],
    /// On the program's holidays there is no restriction.
    #[n(2)]
    pub holidays_open: bool,
    /// Set if the date decides, and not the weekday. Every weekday then has all digits.
    #[n(3)]
    pub dates: Option<RotationDates>,
}

/// How the date decides who may buy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum RotationDates {
    /// Odd digits on odd dates, even digits on even dates.
    #[n(0)]
    OddEven,
}

impl Rotation {
    /// Digits that may buy on a day.
    #[must_use]
    pub fn digits_on(&self, date: Date, is_holiday: bool) -> Digits {
        if self.holidays_open && is_holiday {
            return Digits::ALL;
        }
        if self.dates == Some(RotationDates::OddEven) {
            return Digits(0b01_0101_0101 << (date.day() % 2));
        }
        let weekday = date.weekday().to_monday_zero_offset();
        self.days[usize::from(weekday.unsigned_abs())]
    }
}

/// A set of digits, never empty: a day on which no one may buy is a closed rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode)]
#[cbor(transparent)]
pub struct Digits(#[n(0)] u16);

impl Digits {
    /// All ten: an open day.
    pub const ALL: Self = Self(0x3ff);

    /// These digits; `None` if there are none, one is listed twice, or one is above 9.
    #[must_use]
    pub fn new(digits: impl IntoIterator<Item = u32>) -> Option<Self> {
        let mut set = 0;
        for digit in digits {
            let bit = (digit <= 9).then(|| 1_u16 << digit)?;
            if set & bit != 0 {
                return None;
            }
            set |= bit;
        }
        (set != 0).then_some(Self(set))
    }

    /// Whether the digit is one of them.
    #[must_use]
    pub fn contains(self, digit: u8) -> bool {
        digit <= 9 && self.0 & (1 << digit) != 0
    }

    /// The digits, ascending.
    pub fn iter(self) -> impl Iterator<Item = u8> {
        (0..=9).filter(move |digit| self.contains(*digit))
    }
}

impl<'b, C> Decode<'b, C> for Digits {
    fn decode(d: &mut minicbor::Decoder<'b>, _: &mut C) -> Result<Self, minicbor::decode::Error> {
        match d.u16()? {
            set if set != 0 && set & !Self::ALL.0 == 0 => Ok(Self(set)),
            _ => Err(minicbor::decode::Error::message("not a set of digits")),
        }
    }
}

/// Encodes a date as the number yyyymmdd.
pub(crate) mod date {
    use jiff::civil::Date;
    use minicbor::{
        Decoder, Encoder,
        decode::Error,
        encode::{self, Write},
    };

    use crate::time::{date_number, date_of_number};

    pub(crate) fn encode<C, W: Write>(
        date: &Date,
        e: &mut Encoder<W>,
        _: &mut C,
    ) -> Result<(), encode::Error<W::Error>> {
        e.u32(date_number(*date))?.ok()
    }

    pub(crate) fn decode<C>(d: &mut Decoder<'_>, _: &mut C) -> Result<Date, Error> {
        date_of_number(d.u32()?).ok_or_else(|| Error::message("not a date"))
    }
}

/// Encodes a date that may be missing.
pub(crate) mod optional_date {
    use jiff::civil::Date;
    use minicbor::{
        Decoder, Encoder,
        data::Type,
        decode::Error,
        encode::{self, Write},
    };

    use super::date;

    pub(crate) fn encode<C, W: Write>(
        optional: &Option<Date>,
        e: &mut Encoder<W>,
        ctx: &mut C,
    ) -> Result<(), encode::Error<W::Error>> {
        match optional {
            Some(day) => date::encode(day, e, ctx),
            None => e.null()?.ok(),
        }
    }

    pub(crate) fn decode<C>(d: &mut Decoder<'_>, ctx: &mut C) -> Result<Option<Date>, Error> {
        if d.datatype()? == Type::Null {
            return d.null().map(|()| None);
        }
        date::decode(d, ctx).map(Some)
    }

    pub(crate) const fn is_nil(optional: &Option<Date>) -> bool {
        optional.is_none()
    }

    pub(crate) const fn nil() -> Option<Option<Date>> {
        Some(None)
    }
}

/// Encodes a list of dates.
pub(super) mod dates {
    use jiff::civil::Date;
    use minicbor::{
        Decoder, Encoder,
        decode::Error,
        encode::{self, Write},
    };

    use super::date;

    pub(crate) fn encode<C, W: Write>(
        dates: &[Date],
        e: &mut Encoder<W>,
        ctx: &mut C,
    ) -> Result<(), encode::Error<W::Error>> {
        e.array(dates.len() as u64)?;
        dates.iter().try_for_each(|date| date::encode(date, e, ctx))
    }

    pub(crate) fn decode<C>(d: &mut Decoder<'_>, ctx: &mut C) -> Result<Vec<Date>, Error> {
        let len = d.array()?;
        let len = len.ok_or_else(|| Error::message("a list without a length"))?;
        (0..len).map(|_| date::decode(d, ctx)).collect()
    }
}
