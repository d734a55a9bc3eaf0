//! Writes a table as an `.xlsx` workbook. Its cells have types, so a spreadsheet reads the same values in every locale.
//!
//! Invariants: no cell is a formula; no digit is lost; one row is in memory at a time, and none is in a temporary file; a workbook
//! that was not finished cannot be opened.

use std::{
    collections::BTreeMap,
    io::{self, IsTerminal as _, Write},
    sync::Arc,
};

use jiff::{
    civil::{Date, DateTime},
    fmt::temporal::Pieces,
};
use parking_lot::Mutex;
use rust_xlsxwriter::{ExcelDateTime, Format, Worksheet, XlsxError};

use crate::exit::Failure;

/// Rows of a sheet, with its header: the limit of the file format.
const SHEET_ROWS_MAX: u32 = 1 << 20;

/// Spreadsheets round a number to so many significant digits.
const DIGITS_MAX: usize = 15;

/// The number format that keeps a cell a text, even after somebody has edited it.
const TEXT: &str = "@";

/// The width of the notes, in characters.
const NOTES_WIDTH: u16 = 100;

/// What the cells of a column are. They are given as the texts of the CSV; one that is not of its kind is written as text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Names and codes, even if they consist of digits.
    Text,
    /// An exact count or quantity, such as `-47.285`.
    Number,
    /// A floating-point number, such as a latitude.
    Float,
    /// Such as `2026-03-04`.
    Date,
    /// Such as `2026-03-04T10:00:00+09:00`. Spreadsheets know no zones, so the cell has the local time, and its format the offset.
    Time,
    /// `true` or `false`.
    Flag,
}

/// A workbook that is being written: first the [header](Self::header), then the [rows](Self::row), then the [end](Self::finish).
pub struct Workbook<W> {
    book: rust_xlsxwriter::Workbook,
    output: Output<W>,
    columns: Vec<(String, Kind)>,
    /// By their number formats.
    formats: BTreeMap<String, Format>,
    sheets: usize,
    /// Of the last sheet, with its header.
    rows: u32,
    rows_max: u32,
    has_long_numbers: bool,
}

/// Fails if the standard output is a screen, which a workbook would garble.
pub fn refuse_screen() -> Result<(), Failure> {
    if io::stdout().is_terminal() {
        let failure = Failure::usage("a workbook cannot be shown on a screen");
        return Err(failure.next("save it: add `> report.xlsx` to the command"));
    }
    Ok(())
}

impl<W: Write + Send + 'static> Workbook<W> {
    /// Nothing is written yet.
    pub fn new(writer: W) -> Self {
        Self {
            book: rust_xlsxwriter::Workbook::new(),
            output: Output(Arc::new(Mutex::new(Some(writer)))),
            columns: Vec::new(),
            formats: BTreeMap::new(),
            sheets: 0,
            rows: 0,
            rows_max: SHEET_ROWS_MAX,
            has_long_numbers: false,
        }
    }

    /// Begins the table with the names and kinds of its columns.
    pub fn header(&mut self, columns: Vec<(String, Kind)>) -> io::Result<()> {
        self.columns = columns;
        let output = Output(Arc::clone(&self.output.0));
        self.book.save_to_writer_start(output).map_err(cause)?;
        self.begin_sheet().map_err(cause)
    }

    /// Adds a row with one cell for each column. If the sheet is full, the table continues on another.
    pub fn row(&mut self, cells: &[impl AsRef<str>]) -> io::Result<()> {
        if self.rows == self.rows_max {
            self.begin_sheet().map_err(cause)?;
        }
        for (column, text) in (0..).zip(cells) {
            self.cell(column, text.as_ref()).map_err(cause)?;
        }
        self.rows += 1;
        Ok(())
    }

    /// Completes the file. Notes get a sheet of their own, so that they disturb no sum, and the workbook opens at that sheet.
    pub fn finish(&mut self, notes: impl IntoIterator<Item = String>) -> io::Result<()> {
        let mut notes: Vec<_> = notes.into_iter().collect();
        if self.sheets > 1 {
            let sheets = self.sheets;
            notes.push(format!(
                "the table is too long for one sheet, so it fills {sheets}: a sum must cover them all"
            ));
        }
        if self.has_long_numbers {
            notes.push(format!(
                "numbers of more than {DIGITS_MAX} digits are text, because a spreadsheet would round them: a sum skips them"
            ));
        }
        self.add_notes(&notes).map_err(cause)?;
        self.book.save_to_writer_finish().map_err(cause)
    }

    /// The writer that [`Self::new`] was given.
    #[must_use]
    pub fn into_inner(self) -> W {
        let writer = self.output.0.lock().take();
        writer.expect("it is only taken when the workbook ends")
    }

    fn begin_sheet(&mut self) -> Result<(), XlsxError> {
        self.sheets += 1;
        let sheet = self.book.add_worksheet_with_streaming()?;
        sheet.set_name(match self.sheets {
            1 => "table".to_owned(),
            number => format!("table {number}"),
        })?;
        // This cannot be changed after the first row, when it is not yet known whether there will be notes.
        sheet.set_active(false).set_freeze_panes(1, 0)?;
        for (column, (name, kind)) in (0..).zip(&self.columns) {
            let name_width = u16::try_from(name.len() + 2).unwrap_or(NOTES_WIDTH);
            sheet.set_column_width(column, name_width.max(kind.width()))?;
        }
        let bold = Format::new().set_bold().set_num_format(TEXT);
        for (column, (name, _)) in (0..).zip(&self.columns) {
            sheet.write_string_with_format(0, column, name, &bold)?;
        }
        self.rows = 1;
        Ok(())
    }

    fn cell(&mut self, column: u16, text: &str) -> Result<(), XlsxError> {
        if text.is_empty() {
            return Ok(());
        }
        let kind = self.columns.get(usize::from(column));
        let kind = kind.map_or(Kind::Text, |(_, kind)| *kind);
        let sheet: &mut Worksheet = self.book.worksheet_from_index(self.sheets - 1)?;
        let mut format = |code: String| {
            let new = |code: &String| Format::new().set_num_format(code);
            self.formats.entry(code).or_insert_with_key(new).clone()
        };
        match kind.read(text) {
            Some(Value::Number(number, code)) => {
                sheet.write_number_with_format(self.rows, column, number, &format(code))
            }
            Some(Value::Flag(flag)) => sheet.write_boolean(self.rows, column, flag),
            other => {
                self.has_long_numbers |= matches!(other, Some(Value::TooLong));
                sheet.write_string_with_format(self.rows, column, text, &format(TEXT.to_owned()))
            }
        }?;
        Ok(())
    }

    fn add_notes(&mut self, notes: &[String]) -> Result<(), XlsxError> {
        if notes.is_empty() {
            return Ok(());
        }
        let sheet = self.book.add_worksheet().set_name("notes")?;
        sheet.set_active(true).set_column_width(0, NOTES_WIDTH)?;
        let wrapped = Format::new().set_text_wrap();
        for (row, note) in (0..).zip(notes) {
            sheet.write_string_with_format(row, 0, note, &wrapped)?;
        }
        Ok(())
    }
}

impl<W> Drop for Workbook<W> {
    /// The library would close the archive around a part of the table, and complain if the reader has gone.
    fn drop(&mut self) {
        self.output.0.lock().take();
    }
}

/// A cell that is not simply text.
enum Value {
    /// With its number format. Dates and times are numbers of days.
    Number(f64, String),
    Flag(bool),
    /// A number that a spreadsheet would round.
    TooLong,
}

impl Kind {
    /// `None`: the cell is a text.
    fn read(self, text: &str) -> Option<Value> {
        match self {
            Self::Text => None,
            Self::Number => exact_number(text),
            Self::Float => {
                let number = text.parse().ok().filter(|it: &f64| it.is_finite())?;
                Some(Value::Number(number, "General".to_owned()))
            }
            Self::Date => {
                let days = serial(text.parse::<Date>().ok()?.into())?;
                Some(Value::Number(days, "yyyy-mm-dd".to_owned()))
            }
            Self::Time => {
                let pieces = Pieces::parse(text).ok()?;
                let days = serial(pieces.date().to_datetime(pieces.time()?))?;
                let offset = &text[text.rfind(['+', '-', 'Z'])?..];
                let code = format!("yyyy-mm-dd hh:mm:ss\" {offset}\"");
                pieces.offset().map(|_| Value::Number(days, code))
            }
            Self::Flag => text.parse().ok().map(Value::Flag),
        }
    }

    /// In characters. A number that is too wide for its column is shown as `###`.
    const fn width(self) -> u16 {
        match self {
            Self::Flag => 8,
            Self::Date => 12,
            Self::Number | Self::Float => 15,
            Self::Text => 18,
            Self::Time => 26,
        }
    }
}

/// Its format shows every digit: the default one would turn long numbers into powers of ten.
fn exact_number(text: &str) -> Option<Value> {
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    let digits = format!("{whole}{fraction}");
    if !digits.bytes().all(|it| it.is_ascii_digit()) {
        return None;
    }
    if digits.trim_matches('0').len() > DIGITS_MAX {
        return Some(Value::TooLong);
    }
    let code = match fraction.len() {
        0 => "0".to_owned(),
        decimals => format!("0.{}", "0".repeat(decimals)),
    };
    Some(Value::Number(text.parse().ok()?, code))
}

/// Days since the epoch of spreadsheets; `None`: their calendar lacks the year.
fn serial(at: DateTime) -> Option<f64> {
    let [month, day, hour, minute, second] =
        [at.month(), at.day(), at.hour(), at.minute(), at.second()].map(i8::cast_unsigned);
    let date = ExcelDateTime::from_ymd(at.year().try_into().ok()?, month, day).ok()?;
    Some(date.and_hms(hour.into(), minute, second).ok()?.to_excel())
}

/// The error of the writer, if it is one: callers look for a closed pipe.
fn cause(error: XlsxError) -> io::Error {
    match error {
        XlsxError::IoError(error) => error,
        XlsxError::ZipError(error) => error.into(),
        other => io::Error::other(other.to_string()),
    }
}

/// The writer, which is shared because the library never returns it. Once it is taken, further bytes are discarded.
struct Output<W>(Arc<Mutex<Option<W>>>);

impl<W: Write> Write for Output<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut writer = self.0.lock();
        writer
            .as_mut()
            .map_or(Ok(bytes.len()), |it| it.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.lock().as_mut().map_or(Ok(()), Write::flush)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::io::{Cursor, Read as _};

    use calamine::{Data, Reader as _, Xlsx};

    use super::*;

    fn begun<W: Write + Send + 'static>(writer: W, kind: Kind) -> Workbook<W> {
        let mut book = Workbook::new(writer);
        book.header(vec![("a".to_owned(), kind)]).unwrap();
        book
    }

    /// The name and the first column of each sheet.
    fn sheets(mut book: Workbook<Vec<u8>>, texts: &[&str]) -> Vec<(String, Vec<Data>)> {
        for text in texts {
            book.row(&[text]).unwrap();
        }
        book.finish([]).unwrap();
        let mut read = Xlsx::new(Cursor::new(book.into_inner())).unwrap();
        assert!(read.worksheet_formula("table").unwrap().is_empty());
        let sheets = read.worksheets().into_iter();
        sheets
            .map(|(name, cells)| (name, cells.rows().map(|it| it[0].clone()).collect()))
            .collect()
    }

    /// Of a workbook without notes.
    fn cells(kind: Kind, texts: &[&str]) -> Vec<Data> {
        let [(_, cells)] = sheets(begun(Vec::new(), kind), texts).try_into().unwrap();
        cells[1..].to_vec()
    }

    fn text(text: &str) -> Data {
        Data::String(text.to_owned())
    }

    #[test]
    fn texts_stay_as_they_are() {
        let texts = [
            "0102",
            "=1+1",
            "'=x",
            "@SUM(A1)",
            "47.285",
            "2026-03-04",
            "true",
            " <약국> & \"b\" ",
            "two\r\nlines\u{1}",
            "_x0041_",
        ];
        assert_eq!(cells(Kind::Text, &texts), texts.map(text));
    }

    #[test]
    fn numbers_and_flags_have_their_types() {
        let read = cells(Kind::Number, &["47.285", "", "-40", "999999999999.999"]);
        let [a, b, c] = [47.285, -40.0, 999_999_999_999.999].map(Data::Float);
        assert_eq!(read, [a, Data::Empty, b, c]);
        let read = cells(Kind::Float, &["-12.074512345678901"]);
        assert_eq!(read, [Data::Float(-12.074_512_345_678_901)]);
        let read = cells(Kind::Flag, &["true", "false"]);
        assert_eq!(read, [true, false].map(Data::Bool));
    }

    #[test]
    fn dates_and_times_are_local() {
        let days = |kind, text| match cells(kind, &[text]).remove(0) {
            Data::DateTime(at) => Some(at.as_f64()),
            _ => None,
        };
        assert_eq!(days(Kind::Date, "2026-03-04"), Some(46_085.0));
        for time in ["2026-03-04T18:00:00+09:00", "2026-03-04T18:00:00-05:00"] {
            assert_eq!(days(Kind::Time, time), Some(46_085.75));
        }
    }

    #[test]
    fn a_cell_that_is_not_of_its_kind_is_text() {
        let texts = ["=1+1", "-", "NaN", "inf", "1800-01-01T00:00:00+00:00"];
        for kind in [
            Kind::Number,
            Kind::Float,
            Kind::Date,
            Kind::Time,
            Kind::Flag,
        ] {
            assert_eq!(cells(kind, &texts), texts.map(text), "{kind:?}");
        }
    }

    #[test]
    fn a_number_that_would_be_rounded_is_text_with_a_note() {
        let sheets = sheets(begun(Vec::new(), Kind::Number), &["1234567890123.456"]);
        assert_eq!(sheets[0].1[1], text("1234567890123.456"));
        assert!(sheets[1].1[0].to_string().contains("more than 15 digits"));
    }

    #[test]
    fn a_full_sheet_continues_on_the_next() {
        let mut book = begun(Vec::new(), Kind::Text);
        book.rows_max = 3;
        let sheets = sheets(book, &["1", "2", "3", "4"]);
        let names: Vec<_> = sheets.iter().map(|(name, _)| name).collect();
        assert_eq!(names, ["table", "table 2", "notes"]);
        assert_eq!(sheets[0].1, ["a", "1", "2"].map(text));
        assert_eq!(sheets[1].1, ["a", "3", "4"].map(text));
        assert!(sheets[2].1[0].to_string().contains("it fills 2"));
    }

    #[test]
    fn a_workbook_that_was_not_finished_cannot_be_opened() {
        let (mut reader, writer) = io::pipe().unwrap();
        let mut book = begun(writer, Kind::Text);
        book.row(&["1"]).unwrap();
        drop(book);
        let mut bytes = Vec::new();
        reader.read_to_end(&mut bytes).unwrap();
        assert!(Xlsx::new(Cursor::new(bytes)).is_err());
    }
}
