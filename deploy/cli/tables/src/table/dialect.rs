//! How a whole table is written. A `survey` of all rows settles that, and a `translator` then rewrites the dates and numbers of each
//! row, so that no reader knows about dialects.
//!
//! Invariant: if two readings remain that give different values, no row is passed on.

mod columns;
mod date_cells;
mod days;
mod evidence;
mod numbers;
mod survey;
mod suspects;
#[cfg(test)]
mod tests;
mod translator;

use std::{collections::BTreeMap, fmt};

use serde::Serialize;

pub(super) use self::{survey::Survey, translator::Translator};
use super::{Calendar, DateOrder, DecimalMark, SavedHeader, Separator, TableOptions, TextEncoding};

/// How a table was read. `None`: the table has nothing to which that part applies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Dialect {
    /// `None`: it is a workbook.
    pub encoding: Option<TextEncoding>,
    /// `None`: it is a workbook, or has one column.
    pub separator: Option<Separator>,
    /// `None`: no number has a mark, or each shows by itself what its mark is.
    pub decimal_mark: Option<DecimalMark>,
    /// `None`: each date shows its order by itself.
    pub date_order: Option<DateOrder>,
    /// `None`: it has no dates.
    pub calendar: Option<Calendar>,
    /// By the English name of a column, its header if an option or a translation names it.
    pub columns: BTreeMap<String, String>,
    /// Whether it is a text that was read to its end, and a line break ends it.
    #[serde(skip)]
    pub ends_with_line_break: bool,
    /// Whether it is a text that was read to its end, and each row has all its cells.
    #[serde(skip)]
    pub has_whole_rows: bool,
    /// What became of each column.
    #[serde(skip)]
    pub header: Option<SavedHeader>,
}

impl Dialect {
    /// Whether it is a text that is not Unicode.
    #[must_use]
    pub fn has_code_page(&self) -> bool {
        // The library writes UTF-16 as UTF-8.
        self.encoding
            .is_some_and(|it| it.0.output_encoding() != encoding_rs::UTF_8)
    }

    /// The options under which later files of the same origin are read like this one. What each file shows by itself is not added.
    #[must_use]
    pub fn added_to(&self, options: TableOptions) -> TableOptions {
        // `gregorian` would turn off the question about a year of another calendar.
        let calendar = self.calendar.filter(|it| *it != Calendar::Gregorian);
        TableOptions {
            encoding: options
                .encoding
                .or(self.encoding.filter(|_| self.has_code_page())),
            decimal_mark: options.decimal_mark.or(self.decimal_mark),
            date_order: options.date_order.or(self.date_order),
            calendar: options.calendar.or(calendar),
            // A damaged file must not remove these.
            ends_with_line_break: options.ends_with_line_break || self.ends_with_line_break,
            has_whole_rows: options.has_whole_rows || self.has_whole_rows,
            header: self.header.clone(),
            ..options
        }
    }
}

/// One line, such as `read as: windows-1252, separator semicolon, date order dmy, gregorian calendar`.
impl fmt::Display for Dialect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.encoding {
            Some(it) if it.0 == encoding_rs::EUC_KR => write!(f, "read as: {it} (Korean)")?,
            Some(it) => write!(f, "read as: {it}")?,
            None => write!(f, "read as: workbook")?,
        }
        let parts = [
            self.separator.map(|it| format!("separator {it}")),
            self.decimal_mark.map(|it| format!("decimal {it}")),
            self.date_order.map(|it| format!("date order {it}")),
            self.calendar.map(|it| format!("{it} calendar")),
        ];
        for part in parts.into_iter().flatten() {
            write!(f, ", {part}")?;
        }
        for (name, header) in &self.columns {
            write!(f, ", {name} in `{header}`")?;
        }
        Ok(())
    }
}
