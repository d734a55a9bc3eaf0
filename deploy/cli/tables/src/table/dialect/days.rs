//! The order and the calendar of all dates of a table.
//!
//! Invariant: the customs of a place never decide the order alone, because spreadsheet programs everywhere are set to American English.

use std::ops::RangeInclusive;

use jiff::ToSpan as _;

use super::evidence::{Evidence, Place, Question};
use crate::{
    dates::{SHORT_YEAR, Written},
    table::{Calendar, Damage, DateOrder, Findings, Setting, TableOptions, glossary::Kind},
};

/// How long ago a sale on a list is expected to be: a little more than a ledger accepts.
const RECENT_DAYS: i32 = 45;

/// Gregorian years that get no note. Spreadsheet programs show an empty date as a day of 1899 or 1900.
const LIKELY_YEARS: RangeInclusive<i16> = 1899..=2200;

const WRITE_ISO: &str = "write the dates as 2026-12-31";

const HIJRI_DIFFERS: &str = "Hijri dates are converted by the Umm al-Qura tables, from which a spreadsheet program may differ by a day \
    or two: if it has computed them, save the file as .xlsx";

/// What the dates show. Arrays are indexed by [`DateOrder`].
#[derive(Default)]
pub(super) struct Days {
    pub(super) has_dates: bool,
    orders: Evidence<3>,
    /// Whether a date with two readings is written otherwise than `01.07.2026`, which no country reads with the month first.
    has_undotted: bool,
    /// Whether this order puts such a date of a sale into the future, or into neither that nor the last weeks.
    is_future: [bool; 3],
    is_not_recent: [bool; 3],
    /// The first year of two digits that is far from today.
    far_short_year: [Option<Place>; 3],
    /// The first year that seems to be of another calendar, with the lowest and the highest of them.
    foreign: Option<(Place, i16, i16)>,
    /// The first year that is unlikely in any calendar.
    unlikely: Option<Place>,
    /// The first such year of a last day. In a first day, a year such as 0001 does no harm.
    unlikely_end: Option<Place>,
}

impl Days {
    /// Counts a header such as `until (dd/mm/yyyy)`. That of `2026-12-31` says nothing about a cell that is written otherwise.
    pub(super) fn add_format(&mut self, format: Option<DateOrder>, place: Place) {
        let format = format.filter(|format| *format != DateOrder::Ymd);
        let readings = DateOrder::ALL.map(|order| format.filter(|format| *format == order));
        self.orders.add(place, &readings);
    }

    pub(super) fn add(
        &mut self,
        (cell, written): (&str, &Written),
        kind: Kind,
        place: Place,
        setting: &Setting,
        calendar: Option<Calendar>,
    ) {
        self.has_dates = true;
        match written.year() {
            Some(year) if Calendar::is_foreign(year) => {
                let (_, lowest, highest) = self.foreign.get_or_insert((place, year, year));
                (*lowest, *highest) = (year.min(*lowest), year.max(*highest));
            }
            Some(year) if LIKELY_YEARS.contains(&year) || Calendar::means_never(year) => {}
            Some(_) if kind == Kind::LastDay => _ = self.unlikely_end.get_or_insert(place),
            Some(_) => _ = self.unlikely.get_or_insert(place),
            None => {}
        }
        let is_open = self.orders.add(place, &written.readings);
        let is_short = written.year().is_none();
        self.has_undotted |=
            is_open && (is_short || cell.contains(['/', '-']) || !cell.contains('.'));
        for order in DateOrder::ALL.into_iter().filter(|_| is_open || is_short) {
            let day = written.day(Some(order), calendar, setting.today);
            if setting.today.is_some() && day == Err(SHORT_YEAR) {
                self.far_short_year[order as usize].get_or_insert(place);
            }
            let sale = day
                .ok()
                .zip(setting.today)
                .filter(|_| kind == Kind::PastDay);
            // A list may be typed east of the time zone of its reader.
            let is_future = sale.is_some_and(|(day, today)| day > today.saturating_add(1.day()));
            let is_old =
                sale.is_none_or(|(day, today)| day < today.saturating_sub(RECENT_DAYS.days()));
            self.is_future[order as usize] |= is_open && is_future;
            self.is_not_recent[order as usize] |= is_open && (is_future || is_old);
        }
    }

    /// The orders under which the table can be read. They all give the same days.
    pub(super) fn orders(
        &self,
        setting: &Setting,
        options: &TableOptions,
    ) -> Result<Vec<DateOrder>, Question> {
        let is_recent = |order: usize| !self.is_not_recent[order] && !self.orders.rules_out(order);
        // Recent days of sales decide only if the place has that order, or if no other order is possible.
        let is_local = setting
            .date_order()
            .is_some_and(|order| is_recent(order as usize));
        let is_only = (0..3)
            .all(|order| is_recent(order) || self.is_future[order] || self.orders.rules_out(order));
        let is_usual = |order: usize| {
            if self.has_undotted {
                is_recent(order) && (is_local || is_only)
            } else {
                order == DateOrder::Dmy as usize
            }
        };
        let named = |orders: Vec<usize>| orders.into_iter().map(|order| DateOrder::ALL[order]);
        let given = options.date_order.map(|order| order as usize);
        match self.orders.settle(given, is_usual, "date") {
            Ok(orders) => Ok(named(orders).collect()),
            Err((what, orders)) => Err(Question::new(
                what,
                "--date-order",
                named(orders),
                WRITE_ISO,
            )),
        }
    }

    /// `None`: nothing speaks against the Gregorian one.
    pub(super) fn calendar(
        &self,
        order: Option<DateOrder>,
        setting: &Setting,
        options: &TableOptions,
    ) -> Result<Option<Calendar>, Question> {
        let mut possible = Calendar::OTHERS.to_vec();
        let far = self.far_short_year[order.map_or(0, |order| order as usize)];
        let what = match (self.foreign, far, options.calendar) {
            (None, None, given) | (None, _, given @ Some(_)) => return Ok(given),
            (None, Some(place), None) => {
                format!(
                    "{place}: the year has two digits, and is far from today in the Gregorian calendar"
                )
            }
            (Some((place, lowest, highest)), _, given) => {
                let is_likely = |calendar: &Calendar| {
                    let is_near =
                        |today| [lowest, highest].map(|year| calendar.is_likely(year, today));
                    setting.today.map(is_near) == Some([true; 2])
                };
                possible.retain(|calendar| calendar.has_year(lowest) || calendar.has_year(highest));
                possible.sort_by_key(|calendar| !is_likely(calendar));
                let likely: Vec<_> = possible.iter().copied().filter(is_likely).collect();
                match (given, &likely[..]) {
                    (Some(given), _) if given.has_year(lowest) && given.has_year(highest) => {
                        return Ok(Some(given));
                    }
                    (None, &[only]) if setting.calendars().any(|local| local == only) => {
                        return Ok(Some(only));
                    }
                    _ => format!("{place}: the year seems to be of another calendar"),
                }
            }
        };
        possible.push(Calendar::Gregorian);
        Err(Question::new(what, "--calendar", possible, WRITE_ISO))
    }

    pub(super) fn note(&self, calendar: Option<Calendar>, findings: &mut Findings) {
        let text =
            |place: Place| format!("{place}: the year is unlikely, and is read as it is written");
        if let Some(place) = self.unlikely {
            findings.note(|| text(place));
        }
        if let Some(place) = self.unlikely_end {
            findings.suspect(Damage::OddLastDays, || text(place));
        }
        if calendar == Some(Calendar::Hijri) && self.has_dates {
            findings.note(|| HIJRI_DIFFERS.to_owned());
        }
    }
}
