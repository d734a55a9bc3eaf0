//! One row of a table, and the text of its cells.

use std::{borrow::Cow, fmt::Display};

use quorate_proto::text;

use super::{Findings, Sheets, header::Header};

/// What spreadsheet programs show for a formula that failed, and for a number that is wider than its column.
const FAILURES: [&str; 9] = [
    "#N/A", "#REF!", "#VALUE!", "#DIV/0!", "#NAME?", "#NUM!", "#NULL!", "#SPILL!", "###",
];

/// Stands for a formula whose result the workbook does not have.
pub(super) const UNCOMPUTED: &str = "#UNCOMPUTED";

/// Stands for a number whose last digits the workbook may not have.
pub(super) const ROUNDED: &str = "#ROUNDED";

/// How a row of sums begins.
const TOTALS: [&str; 9] = [
    "합계",
    "총계",
    "소계",
    "계",
    "총합계",
    "total",
    "totals",
    "subtotal",
    "sum",
];

/// A row below or above the header. Columns are indices into the layout's.
pub(crate) struct Row<'a> {
    /// Of the file or sheet, from 1; see [`Sheets`].
    pub(crate) line: u64,
    cells: &'a [String],
    header: &'a Header,
    findings: &'a mut Findings,
}

/// What is wrong with a row.
pub(crate) struct Fault {
    /// Empty: the row as a whole.
    pub(super) column: &'static str,
    pub(super) message: Cow<'static, str>,
}

impl Fault {
    pub(crate) fn new(column: &'static str, message: impl Into<Cow<'static, str>>) -> Self {
        let message = message.into();
        Self { column, message }
    }
}

impl<'a> Row<'a> {
    /// Refuses a row that is shifted, or in which a cell lacks its value.
    pub(super) fn new(
        line: u64,
        cells: &'a [String],
        header: &'a Header,
        findings: &'a mut Findings,
    ) -> Result<Self, Fault> {
        if cells.iter().skip(header.width()).any(|it| !it.is_empty()) {
            let message = "it has more cells than the header: name every column, and put quotation marks around a cell with a separator";
            return Err(Fault::new("", message));
        }
        let row = Self {
            line: findings.sheets.number(line),
            cells,
            header,
            findings,
        };
        for column in 0..header.columns.len() {
            if let Some(message) = failure(row.text(column)) {
                return Err(row.fault(column, message));
            }
        }
        Ok(row)
    }

    /// `None`: the table has no such column, or the row ends before it.
    pub(crate) fn get(&self, column: usize) -> Option<&'a str> {
        let place = self.header.places[column]?;
        self.cells.get(place).map(String::as_str)
    }

    /// The cells of the columns that are not read.
    pub(crate) fn unread(&self) -> impl Iterator<Item = &'a str> {
        let (cells, header) = (self.cells.iter().enumerate(), self.header);
        cells
            .filter(move |(at, _)| !header.is_used(*at))
            .map(|(_, cell)| &**cell)
    }

    /// Whether the row has fewer cells than the header.
    pub(crate) fn is_short(&self) -> bool {
        self.cells.len() < self.header.width()
    }

    /// Empty if there is no such cell.
    pub(crate) fn text(&self, column: usize) -> &'a str {
        self.get(column).unwrap_or("")
    }

    /// The name that the header gives the column. `None`: it has no such column.
    pub(crate) fn title(&self, column: usize) -> Option<&'a str> {
        let place = self.header.places[column]?;
        Some(&self.header.cells[place])
    }

    /// Names this line and earlier ones.
    pub(crate) fn sheets(&self) -> &Sheets {
        &self.findings.sheets
    }

    pub(crate) fn fault(&self, column: usize, message: impl Into<Cow<'static, str>>) -> Fault {
        Fault::new(self.header.columns[column].name(), message)
    }

    /// Points out a cell that is used although it may be damaged.
    pub(crate) fn note(&mut self, column: usize, message: impl Display) {
        let line = self.sheets().find(self.line).map_or(self.line, |it| it.1);
        let name = self.header.columns[column].name();
        self.findings
            .note(|| format!("line {line}, {name}: {message}"));
    }
}

/// Why a cell with this text has no value.
fn failure(text: &str) -> Option<Cow<'static, str>> {
    Some(match text {
        UNCOMPUTED => "holds a formula without a result: open the workbook in a spreadsheet program, and save it again".into(),
        ROUNDED => "holds a number of more than 15 digits, which a spreadsheet may have rounded: export the column again, as text".into(),
        _ => {
            let failure = FAILURES.iter().find(|it| text.starts_with(**it))?;
            format!("holds {failure} in place of a value").into()
        }
    })
}

/// A cell as it is passed on: composed, without invisible characters around it, and without the formula `="…"` by which
/// programs keep a number as text.
pub(super) fn cell(saved: &str) -> String {
    let is_blank = |letter: char| {
        letter.is_whitespace()
            || matches!(letter, '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
    };
    let saved = saved.trim_matches(is_blank);
    let formula = saved.strip_prefix("=\"");
    let text = formula.and_then(|text| text.strip_suffix('"'));
    text::composed(text.unwrap_or(saved)).into_owned()
}

/// A cell with a code, number or date: in narrow characters, with ordinary spaces and hyphens, and without the apostrophe that
/// marks a text.
pub(crate) fn plain(cell: &str) -> String {
    let letters = cell.strip_prefix('\'').unwrap_or(cell).chars();
    let ordinary = |letter: char| match letter {
        '\u{2010}'..='\u{2015}' | '\u{2212}' => '-',
        _ if letter.is_whitespace() => ' ',
        _ => text::narrow(letter),
    };
    letters.map(ordinary).collect()
}

/// Whether a row has only a word such as `합계`, and numbers.
pub(super) fn is_total(cells: &[String]) -> bool {
    let mut filled = cells.iter().filter(|cell| !cell.is_empty());
    let label = filled
        .next()
        .map(|it| it.to_lowercase().replace([' ', ':'], ""));
    label.is_some_and(|label| TOTALS.contains(&&*label))
        && filled.all(|cell| cell.starts_with(char::is_numeric) || cell == UNCOMPUTED)
}
