//! How a whole table is written.

use std::{collections::BTreeMap, fmt};

use serde::Serialize;

use super::options::{Calendar, DateOrder, DecimalMark, Separator, TableOptions, TextEncoding};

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
    /// By the English name of a column, its header if that is another word.
    pub columns: BTreeMap<String, String>,
}

impl Dialect {
    /// The options under which later files of the same origin are read like this one. What each file shows by itself is not added.
    #[must_use]
    pub fn added_to(&self, options: TableOptions) -> TableOptions {
        let is_code_page = |it: &TextEncoding| it.0.output_encoding() != encoding_rs::UTF_8;
        // `gregorian` would turn off the question about a year of another calendar.
        let calendar = self.calendar.filter(|it| *it != Calendar::Gregorian);
        TableOptions {
            encoding: options.encoding.or(self.encoding.filter(is_code_page)),
            decimal_mark: options.decimal_mark.or(self.decimal_mark),
            date_order: options.date_order.or(self.date_order),
            calendar: options.calendar.or(calendar),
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
