//! One row of a table, and the text of its cells.

use std::{borrow::Cow, fmt::Display};

use icu_properties::{CodePointMapData, props::GeneralCategory};
use quorate_proto::text;

use super::{Damage, Findings, Sheets, header::Header};

/// What spreadsheet programs show for a formula that failed, and for a number that is wider than its column.
const FAILURES: [&str; 9] = [
    "#N/A", "#REF!", "#VALUE!", "#DIV/0!", "#NAME?", "#NUM!", "#NULL!", "#SPILL!", "###",
];

/// Stands for a formula whose result the workbook does not have.
pub(super) const UNCOMPUTED: &str = "#UNCOMPUTED";

/// Stands for a number whose last digits the workbook may not have.
pub(super) const ROUNDED: &str = "#ROUNDED";

pub(super) const TOO_LONG: &str = "the line is too long";
pub(super) const NOT_TEXT: &str =
    "it holds letters that cannot be read: save the file as `CSV UTF-8`";

/// How a row of sums begins.
const TOTALS: [&str; 16] = [
    "합계",
    "총계",
    "소계",
    "계",
    "총합계",
    "total",
    "totals",
    "subtotal",
    "sum",
    "suma",
    "summe",
    "gesamt",
    "jumlah",
    "المجموع",
    "कुल",
    "合計",
];

/// A row below or above the header. Columns are indices into the layout's.
pub(crate) struct Row<'a> {
    /// Of the file or sheet, from 1; see [`Sheets`].
    pub(crate) line: u64,
    cells: &'a [String],
    /// The columns whose cells the dialect has changed, with their new text.
    translated: &'a [(usize, String)],
    header: &'a Header,
    findings: &'a mut Findings,
}

/// What is wrong with a row.
pub(crate) struct Fault {
    /// Empty: the row as a whole.
    pub(super) column: &'static str,
    pub(crate) message: Cow<'static, str>,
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
        if header.is_exceeded_by(cells) {
            let message = "it has more cells than the header: name every column, and put quotation marks around a cell with a separator";
            return Err(Fault::new("", message));
        }
        let row = Self {
            line: findings.sheets.number(line),
            cells,
            translated: &[],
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

    pub(super) const fn translated(self, translated: &'a [(usize, String)]) -> Self {
        Self { translated, ..self }
    }

    /// `None`: the table has no such column, or the row ends before it.
    pub(crate) fn get(&self, column: usize) -> Option<&'a str> {
        let place = self.header.place(column)?;
        let translated = self.translated.iter().find(|(it, _)| *it == column);
        let cell = translated.map(|(_, text)| text).or(self.cells.get(place));
        cell.map(String::as_str)
    }

    /// Whether the table has the column.
    pub(crate) fn has(&self, column: usize) -> bool {
        self.header.place(column).is_some()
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
        let place = self.header.place(column)?;
        Some(&self.header.cells[place])
    }

    /// Names this line and earlier ones.
    pub(crate) fn sheets(&self) -> &Sheets {
        &self.findings.sheets
    }

    /// The name of its sheet. `None`: the file is a text.
    pub(crate) fn sheet(&self) -> Option<&str> {
        self.findings.sheet.as_deref()
    }

    pub(crate) fn fault(&self, column: usize, message: impl Into<Cow<'static, str>>) -> Fault {
        Fault::new(self.header.columns[column].name(), message)
    }

    /// Points out an unusual cell that is used.
    pub(crate) fn note(&mut self, column: usize, message: impl Display) {
        let place = self.place(column);
        self.findings.note(|| format!("{place}: {message}"));
    }

    /// Records a cell that is probably damaged.
    pub(crate) fn suspect(&mut self, damage: Damage, column: usize, message: impl Display) {
        let place = self.place(column);
        self.findings
            .suspect(damage, || format!("{place}: {message}"));
    }

    /// Such as `line 5, until`. The findings add the sheet.
    fn place(&self, column: usize) -> String {
        let line = self.sheets().find(self.line).map_or(self.line, |it| it.1);
        format!("line {line}, {}", self.header.columns[column].name())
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
    match text.unwrap_or(saved) {
        text if text.is_ascii() => text.to_owned(),
        text => text::composed(text).into_owned(),
    }
}

/// A cell with a code, number or date: in narrow characters and ASCII digits, with ordinary spaces, hyphens and marks, and without
/// the marks of direction and the apostrophe that marks a text.
pub(crate) fn plain(cell: &str) -> String {
    let cell = cell.strip_prefix('\'').unwrap_or(cell);
    if cell.bytes().all(|it| it.is_ascii_graphic() || it == b' ') {
        return cell.to_owned();
    }
    let ordinary = |letter: char| match letter {
        '\u{200e}' | '\u{200f}' | '\u{61c}' | '\u{202a}'..='\u{202c}' => None,
        '\u{2010}'..='\u{2015}' | '\u{2212}' => Some('-'),
        // The Arabic marks of decimals and of thousands.
        '\u{66b}' => Some('.'),
        '\u{66c}' => Some(','),
        _ if letter.is_whitespace() => Some(' '),
        _ => ascii_digit(letter).or(Some(text::narrow(letter))),
    };
    cell.chars().filter_map(ordinary).collect()
}

/// The value of a decimal digit of any script. Unicode keeps them in runs from zero to nine, some of which follow each other.
fn ascii_digit(letter: char) -> Option<char> {
    if letter.is_ascii() || !letter.is_numeric() {
        return None;
    }
    let categories = CodePointMapData::<GeneralCategory>::new();
    let is_digit = |code: &u32| categories.get32(*code) == GeneralCategory::DecimalNumber;
    let run = (0..=u32::from(letter)).rev().take_while(is_digit).count();
    char::from_digit(run.checked_sub(1)? as u32 % 10, 10)
}

/// Whether a row has only a word such as `합계`, and numbers.
pub(super) fn is_total(cells: &[String]) -> bool {
    let mut filled = cells.iter().filter(|cell| !cell.is_empty());
    let label = filled
        .next()
        // Most rows of a large table end here, without an allocation.
        .filter(|it| !it.contains(|letter: char| letter.is_ascii_digit()))
        .map(|it| it.to_lowercase().replace([' ', ':'], ""));
    label.is_some_and(|label| TOTALS.contains(&&*label))
        && filled.all(|cell| cell.starts_with(char::is_numeric) || cell == UNCOMPUTED)
}
