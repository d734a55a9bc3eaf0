//! Writes the dates and numbers of a row as every reader takes them: `2026-12-31 09:05:00` and `1234.5`.

use jiff::civil::{Date, Time};

use super::{UsedColumn, numbers::Number};
use crate::{
    dates::Written,
    table::{Calendar, DateOrder, DecimalMark, Fault, glossary::Kind, text::NOT_TEXT},
};

const LOST: &str =
    "has question marks, which may stand for lost letters: save the original as `CSV UTF-8`";
const OTHER_CALENDAR: &str = "the year seems to be of another calendar";

/// Applies a dialect.
pub(in crate::table) struct Translator {
    pub(super) is_workbook: bool,
    pub(super) mark: Option<DecimalMark>,
    pub(super) order: Option<DateOrder>,
    /// `None`: the Gregorian one, because nothing spoke against it.
    pub(super) calendar: Option<Calendar>,
    pub(super) today: Option<Date>,
}

impl Translator {
    /// The cells that change, each with its column. One that is no date or number stays, and its reader says why.
    pub(in crate::table) fn row(
        &self,
        cells: &[String],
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
            let text = match column.kind {
                Kind::Text | Kind::Choice => None,
                // A code page has no Persian digits and no Arabic decimal mark.
                _ if cell.len() > 1 && cell.contains('?') => {
                    return Err(Fault::new(column.name, LOST));
                }
                Kind::Degrees => None,
                Kind::Count | Kind::Amount => self.number(cell, column.unit.as_deref()),
                // A time may have its date before it.
                Kind::Time => self.day(cell, column.kind).unwrap_or_default(),
                Kind::PastDay | Kind::FirstDay | Kind::LastDay => self
                    .day(cell, column.kind)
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

    fn day(&self, cell: &str, kind: Kind) -> Result<Option<String>, &'static str> {
        let Ok(written) = Written::parse(cell, self.today) else {
            return Ok(None);
        };
        // The survey does not see the rows above the header.
        if self.calendar.is_none() && written.year().is_some_and(Calendar::is_foreign) {
            return Err(OTHER_CALENDAR);
        }
        let day = written.day(self.order, self.calendar, self.today)?;
        // Databases write a last day as its last moment.
        let is_end =
            |time: &Time| kind == Kind::LastDay && (time.hour(), time.minute()) == (23, 59);
        Ok(Some(match written.time.filter(|it| !is_end(it)) {
            Some(time) => format!("{day} {time}"),
            None => day.to_string(),
        }))
    }
}
