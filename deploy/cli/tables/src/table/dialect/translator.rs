//! Writes the dates and numbers of a row as every reader takes them: `2026-12-31 09:05:00` and `1234.5`.

use jiff::{civil::Date, tz::TimeZone};

use super::{UsedColumn, date_cells::swapped, numbers::Number};
use crate::{
    dates::Written,
    table::{
        Calendar, CellKind, DateCells, DateOrder, DecimalMark, Fault, MonthCells, glossary::Kind,
        text::NOT_TEXT,
    },
};

const LOST: &str =
    "has question marks, which may stand for lost letters: save the original as `CSV UTF-8`";
const OTHER_CALENDAR: &str = "the year seems to be of another calendar";
const MADE_A_DATE: &str = "a spreadsheet has made a date of it: export the column again, as text";
const ONLY_MONTH: &str = "shows no day of the month: write the whole date";
const ONLY_MONTH_WITH_OPTIONS: &str = "shows no day of the month: write the whole date, or add --month-cells last or --month-cells first";

/// Applies a dialect.
pub(in crate::table) struct Translator {
    pub(super) is_workbook: bool,
    /// Whether the user can give options.
    pub(super) has_options: bool,
    pub(super) mark: Option<DecimalMark>,
    pub(super) order: Option<DateOrder>,
    /// `None`: the Gregorian one, because nothing spoke against it.
    pub(super) calendar: Option<Calendar>,
    pub(super) today: Option<Date>,
    pub(super) zone: Option<TimeZone>,
    pub(super) date_cells: Option<DateCells>,
    pub(super) month_cells: Option<MonthCells>,
}

impl Translator {
    /// The cells that change, each with its column. One that is no date or number stays, and its reader says why.
    pub(in crate::table) fn row(
        &self,
        cells: &[String],
        kinds: &[CellKind],
        used: &[UsedColumn],
    ) -> Result<Vec<(usize, String)>, Fault> {
        let mut changed = Vec::new();
        for column in used {
            let Some(cell) = cells.get(column.place).filter(|it| !it.is_empty()) else {
                continue;
            };
            if !self.is_workbook && cell.contains(char::REPLACEMENT_CHARACTER) {
                return Err(Fault::new("", NOT_TEXT));
            }
            let stored = kinds.get(column.place).copied().unwrap_or_default();
            let text = match column.kind {
                Kind::Id | Kind::Count | Kind::Amount if stored != CellKind::Plain => {
                    return Err(Fault::new(column.name, MADE_A_DATE));
                }
                Kind::Id | Kind::Text | Kind::Choice | Kind::Unit => None,
                // A code page has no Persian digits and no Arabic decimal mark.
                _ if cell.len() > 1 && cell.contains('?') => {
                    return Err(Fault::new(column.name, LOST));
                }
                Kind::Degrees => None,
                Kind::Count | Kind::Amount => self.number(cell, column.unit.as_deref()),
                // A time may have its date before it.
                Kind::Time => self.day(cell, stored, column.kind).unwrap_or_default(),
                Kind::PastDay | Kind::FirstDay | Kind::LastDay => self
                    .day(cell, stored, column.kind)
                    .map_err(|why| Fault::new(column.name, why))?,
            };
            changed.extend(text.map(|text| (column.column, text)));
        }
        Ok(changed)
    }

    /// The unit of the header goes into the cell, so that the reader refuses it for a product with another.
    fn number(&self, cell: &str, unit: Option<&str>) -> Option<String> {
        let number = Number::parse(cell, self.is_workbook).and_then(|it| it.canonical(self.mark));
        let text = number.as_deref().unwrap_or(cell);
        match unit.filter(|_| text.ends_with(char::is_numeric)) {
            Some(unit) => Some(format!("{text} {unit}")),
            None => number,
        }
    }

    fn day(
        &self,
        cell: &str,
        stored: CellKind,
        kind: Kind,
    ) -> Result<Option<String>, &'static str> {
        // Only the Gregorian calendar is sure to end its months where `last_of_month` does.
        let is_gregorian = |it: &Written| it.year().is_some_and(|year| year / 100 == 20);
        let is_permit = matches!(kind, Kind::FirstDay | Kind::LastDay);
        let written = if is_permit {
            Written::parse_day(cell, self.today, self.zone.as_ref())
        } else {
            Written::parse(cell, self.today)
        };
        // `201201` may also be a day with a short year.
        let may_be_month = is_permit && written.is_err() && !cell.chars().all(char::is_numeric);
        let typed_month = may_be_month.then(|| Written::parse_month(cell));
        let typed_month = typed_month.flatten().filter(is_gregorian);
        // A class that begins in a month begins on its first day.
        let is_month =
            (stored == CellKind::Month || typed_month.is_some()) && kind != Kind::FirstDay;
        if is_month && self.month_cells.is_none() {
            return Err(if self.has_options {
                ONLY_MONTH_WITH_OPTIONS
            } else {
                ONLY_MONTH
            });
        }
        let Some(written) = written.ok().or(typed_month) else {
            return Ok(None);
        };
        // The survey does not see the rows above the header.
        if self.calendar.is_none() && written.year().is_some_and(Calendar::is_foreign) {
            return Err(OTHER_CALENDAR);
        }
        let day = written.day(self.order, self.calendar, self.today)?;
        let day = match (stored, self.date_cells, self.month_cells) {
            (CellKind::Date, Some(DateCells::Swapped), _) => swapped(day).unwrap_or(day),
            (.., Some(MonthCells::Last)) if is_month => day.last_of_month(),
            _ => day,
        };
        Ok(Some(match written.time {
            Some(time) => format!("{day} {time}"),
            None => day.to_string(),
        }))
    }
}
