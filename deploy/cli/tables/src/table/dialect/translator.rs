//! Writes the dates and numbers of a row as every reader takes them: `2026-12-31 09:05:00` and `1234.5`.

use super::{date_cells::swapped, numbers};
use crate::{
    dates::Written,
    table::{
        Calendar, CellKind, DateCells, DateOrder, DecimalMark, Fault, MonthCells, glossary::Kind,
        header::Header, names::Names, row::NOT_TEXT,
    },
};

const LOST: &str =
    "has question marks, which may stand for lost letters: save the original as `CSV UTF-8`";
const OTHER_CALENDAR: &str = "the year seems to be of another calendar";
const MADE_A_DATE: &str = "a spreadsheet has made a date of it: export the column again, as text";
const ONLY_MONTH: &str = "shows no day of the month: write the whole date";
const ONLY_MONTH_WITH_OPTIONS: &str = "shows no day of the month: write the whole date, or add --month-cells last or --month-cells first";

/// Applies a dialect.
pub(in crate::table) struct Translator<'a> {
    pub(super) names: &'a Names<'a>,
    pub(super) is_workbook: bool,
    pub(super) mark: Option<DecimalMark>,
    pub(super) order: Option<DateOrder>,
    /// `None`: the Gregorian one, because nothing spoke against it.
    pub(super) calendar: Option<Calendar>,
}

impl Translator<'_> {
    /// The cells that change, each with its column. One that is no date or number stays, and its reader says why.
    pub(in crate::table) fn row(
        &self,
        cells: &[String],
        kinds: &[CellKind],
        header: &Header,
    ) -> Result<Vec<(usize, String)>, Fault> {
        let mut changed = Vec::new();
        for column in header.read_by(self.names.setting) {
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
            changed.extend(text.map(|text| (column.index, text)));
        }
        Ok(changed)
    }

    /// The unit of the header goes into the cell, so that the reader refuses it for a product with another.
    fn number(&self, cell: &str, unit: Option<&str>) -> Option<String> {
        let number = match numbers::readings(cell, self.is_workbook) {
            [Some(one), Some(other)] if one != other => {
                self.mark.map(|mark| [one, other][mark as usize].clone())
            }
            [one, other] => one.or(other),
        };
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
        let (setting, options) = (self.names.setting, self.names.options);
        let month_cells = options.and_then(|options| options.month_cells);
        let date_cells = options.and_then(|options| options.date_cells);
        // Only the Gregorian calendar is sure to end its months where `last_of_month` does.
        let is_gregorian = |it: &Written| it.year().is_some_and(|year| year / 100 == 20);
        let is_permit = matches!(kind, Kind::FirstDay | Kind::LastDay);
        let written = if is_permit {
            Written::parse_day(cell, setting.today, setting.zone.as_ref())
        } else {
            Written::parse(cell, setting.today)
        };
        // `201201` may also be a day with a short year.
        let may_be_month = is_permit && written.is_err() && !cell.chars().all(char::is_numeric);
        let typed_month = may_be_month.then(|| Written::parse_month(cell));
        let typed_month = typed_month.flatten().filter(is_gregorian);
        // A class that begins in a month begins on its first day.
        let is_month =
            (stored == CellKind::Month || typed_month.is_some()) && kind != Kind::FirstDay;
        if is_month && month_cells.is_none() {
            return Err(if options.is_some() {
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
        let day = written.day(self.order, self.calendar, setting.today)?;
        let day = match (stored, date_cells, month_cells) {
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
