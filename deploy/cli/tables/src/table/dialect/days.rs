//! The order and the calendar of all dates of a table.
//!
//! Invariant: the customs of a place never decide the order alone, because spreadsheet programs everywhere are set to American English.

use std::ops::RangeInclusive;

use jiff::{ToSpan as _, civil::Date};

use super::question::{Place, Question};
use crate::{
    dates::{SHORT_YEAR, Written},
    table::{
        Calendar, Damage, DateOrder, Findings, Setting, TableOptions,
        glossary::{Entry, Kind},
    },
};

/// How long ago a sale on a list is expected to be: a little more than a ledger accepts.
const RECENT_DAYS: i32 = 45;

/// Gregorian years that get no note. Spreadsheet programs show an empty date as a day of 1899 or 1900.
const LIKELY_YEARS: RangeInclusive<i16> = 1899..=2200;

const WRITE_ISO: &str = "write the dates as 2026-12-31";

/// What the dates show. Arrays are indexed by [`DateOrder`].
#[derive(Default)]
pub(super) struct Days {
    count: u64,
    /// The first date or header that cannot have this order.
    against: [Option<Place>; 3],
    /// Whether a date or header can have this order only.
    is_shown: [bool; 3],
    /// The first date that differs between two orders.
    open: [[Option<Place>; 3]; 3],
    /// Whether such a date is written otherwise than `01.07.2026`, which no country reads with the month first.
    has_undotted: bool,
    /// Whether this order puts such a date of a sale into the future, or into neither that nor the last weeks.
    is_future: [bool; 3],
    is_not_recent: [bool; 3],
    /// The first year of two digits that is far from today, under each order and under none.
    far_short_year: [Option<Place>; 4],
    /// The first year that seems to be of another calendar, with the lowest and the highest of them.
    foreign: Option<(Place, i16, i16)>,
    /// The first year that is unlikely in any calendar.
    unlikely: Option<Place>,
    /// The first such year of a last day. In a first day, a year such as 0001 does no harm.
    unlikely_end: Option<Place>,
}

impl Days {
    /// Counts a header such as `until (dd/mm/yyyy)`.
    pub(super) fn add_format(&mut self, order: DateOrder, place: Place) {
        // That of `2026-12-31` says nothing about a cell that is written otherwise.
        if order != DateOrder::Ymd {
            self.add_possible(DateOrder::ALL.map(|it| it == order), place);
        }
    }

    /// `is_past`: whether it is the day of a sale.
    pub(super) fn add(
        &mut self,
        cell: &str,
        is_past: bool,
        place: Place,
        setting: &Setting,
        options: &TableOptions,
    ) {
        let Ok(written) = Written::parse(cell, setting.today) else {
            return;
        };
        self.count += 1;
        let day = |order| written.day(order, options.calendar, setting.today);
        match written.year() {
            Some(year) => self.add_year(year, place),
            None => {
                let orders = DateOrder::ALL.map(Some).into_iter().chain([None]);
                for (first, order) in self.far_short_year.iter_mut().zip(orders) {
                    if first.is_none() && setting.today.is_some() && day(order) == Err(SHORT_YEAR) {
                        *first = Some(place);
                    }
                }
            }
        }
        let Some(parts) = written
            .by_order()
            .filter(|it| it.iter().any(Option::is_some))
        else {
            return;
        };
        self.add_possible(parts.map(|it| it.is_some()), place);
        let mut is_open = false;
        for (one, other) in [(0, 1), (0, 2), (1, 2)] {
            if parts[one].is_some() && parts[other].is_some() && parts[one] != parts[other] {
                self.open[one][other].get_or_insert(place);
                is_open = true;
            }
        }
        if !is_open {
            return;
        }
        self.has_undotted |=
            written.year().is_none() || cell.contains(['/', '-']) || !cell.contains('.');
        for order in DateOrder::ALL {
            let today = setting.today.filter(|_| is_past);
            let read = today.and_then(|today| Some((day(Some(order)).ok()?, today)));
            // A list may be typed east of the time zone of its reader.
            let is_future = read.is_some_and(|(day, today)| day > today.saturating_add(1.day()));
            let is_old =
                |(day, today): (Date, Date)| day < today.saturating_sub(RECENT_DAYS.days());
            self.is_future[order as usize] |= is_future;
            self.is_not_recent[order as usize] |= is_future || read.is_none_or(is_old);
        }
    }

    fn add_possible(&mut self, possible: [bool; 3], place: Place) {
        let is_only = possible.iter().filter(|it| **it).count() == 1;
        for (order, is_possible) in possible.into_iter().enumerate() {
            self.is_shown[order] |= is_possible && is_only;
            if !is_possible {
                self.against[order].get_or_insert(place);
            }
        }
    }

    fn add_year(&mut self, year: i16, place: Place) {
        if Calendar::is_foreign(year) {
            let (_, lowest, highest) = self.foreign.get_or_insert((place, year, year));
            (*lowest, *highest) = (year.min(*lowest), year.max(*highest));
        } else if !LIKELY_YEARS.contains(&year) && !Calendar::means_never(year) {
            if Entry::of(place.column).kind == Kind::LastDay {
                self.unlikely_end.get_or_insert(place);
            } else {
                self.unlikely.get_or_insert(place);
            }
        }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The orders under which the table can be read. They all give the same days.
    pub(super) fn orders(
        &self,
        setting: &Setting,
        options: &TableOptions,
    ) -> Result<Vec<DateOrder>, Question> {
        let left = DateOrder::ALL.into_iter();
        let mut left: Vec<_> = left
            .filter(|it| self.against[*it as usize].is_none())
            .collect();
        let any_open = self.first_open(&DateOrder::ALL);
        if let Some(given) = options.date_order {
            let against = self.against[given as usize].filter(|_| !self.is_shown[given as usize]);
            // A saved option must not outlive a change of the export.
            return match against.filter(|_| any_open.is_some() && !left.is_empty()) {
                Some(place) => Err(ask_order(
                    format!("{place}: the date cannot have the order {given}"),
                    &left,
                )),
                None => Ok(vec![given]),
            };
        }
        if let (Some(open), []) = (any_open, &left[..]) {
            let lines = self
                .against
                .iter()
                .take(2)
                .flatten()
                .map(|it| it.line.to_string());
            let lines = lines.collect::<Vec<_>>().join(" and ");
            let what = format!(
                "{open}: the date has two readings, and the lines {lines} have different orders"
            );
            return Err(ask_order(what, &[DateOrder::Dmy, DateOrder::Mdy]));
        }
        let Some(open) = self.first_open(&left) else {
            return Ok(left);
        };
        if !self.has_undotted {
            return Ok(vec![DateOrder::Dmy]);
        }
        let (recent, others): (Vec<_>, Vec<_>) = left
            .iter()
            .partition(|it| !self.is_not_recent[**it as usize]);
        let is_usual = setting.date_order().is_some_and(|it| recent.contains(&it));
        let are_impossible = others.iter().all(|it| self.is_future[*it as usize]);
        if !recent.is_empty() && self.first_open(&recent).is_none() && (is_usual || are_impossible)
        {
            return Ok(recent);
        }
        left.sort_by_key(|it| Some(*it) != setting.date_order());
        let what =
            format!("{open}: no row shows which number of the date is the day and which the month");
        Err(ask_order(what, &left))
    }

    /// The first date that differs between any two of these orders.
    fn first_open(&self, orders: &[DateOrder]) -> Option<Place> {
        let pairs = orders
            .iter()
            .flat_map(|one| orders.iter().map(move |other| (*one, *other)));
        let places = pairs.filter_map(|(one, other)| self.open[one as usize][other as usize]);
        places.min_by_key(|it| it.line)
    }

    /// `None`: nothing speaks against the Gregorian one.
    pub(super) fn calendar(
        &self,
        order: Option<DateOrder>,
        setting: &Setting,
        options: &TableOptions,
    ) -> Result<Option<Calendar>, Question> {
        let Some((place, lowest, highest)) = self.foreign else {
            let far = self.far_short_year[order.map_or(3, |it| it as usize)];
            let Some(place) = far.filter(|_| options.calendar.is_none()) else {
                return Ok(options.calendar);
            };
            let what = format!(
                "{place}: the year has two digits, and is far from today in the Gregorian calendar"
            );
            return Err(ask_calendar(what, &Calendar::OTHERS));
        };
        let fits = |it: &Calendar| it.has_year(lowest) && it.has_year(highest);
        let is_likely = |it: &Calendar| {
            setting
                .today
                .is_some_and(|today| it.is_likely(lowest, today) && it.is_likely(highest, today))
        };
        let possible = Calendar::OTHERS.into_iter();
        let mut possible: Vec<_> = possible
            .filter(|it| it.has_year(lowest) || it.has_year(highest))
            .collect();
        possible.sort_by_key(|it| !is_likely(it));
        if let Some(given) = options.calendar {
            if fits(&given) {
                return Ok(Some(given));
            }
            let what =
                format!("the years from {lowest} to {highest} are not all of the {given} calendar");
            return Err(ask_calendar(what, &possible));
        }
        let mut likely = possible.iter().filter(|it| is_likely(it));
        match (likely.next(), likely.next()) {
            (Some(only), None) if setting.calendars().any(|it| it == *only) => Ok(Some(*only)),
            _ => Err(ask_calendar(
                format!("{place}: the year seems to be of another calendar"),
                &possible,
            )),
        }
    }

    pub(super) fn note(&self, findings: &mut Findings) {
        let text =
            |place: Place| format!("{place}: the year is unlikely, and is read as it is written");
        if let Some(place) = self.unlikely {
            findings.note(|| text(place));
        }
        if let Some(place) = self.unlikely_end {
            findings.suspect(Damage::OddLastDays, || text(place));
        }
    }
}

fn ask_order(what: String, orders: &[DateOrder]) -> Question {
    Question {
        what,
        options: orders
            .iter()
            .map(|it| format!("--date-order {it}"))
            .collect(),
        remedy: WRITE_ISO.to_owned(),
    }
}

fn ask_calendar(what: String, calendars: &[Calendar]) -> Question {
    let calendars = calendars.iter().chain(&[Calendar::Gregorian]);
    Question {
        what,
        options: calendars.map(|it| format!("--calendar {it}")).collect(),
        remedy: WRITE_ISO.to_owned(),
    }
}
