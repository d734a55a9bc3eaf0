//! Prints long results row by row: as a table, as CSV, or as one JSON array.
//!
//! Invariant: an incomplete report is recognisable. Its JSON array is not closed, and the exit code is not 0.

use std::io::{self, Write};

use jiff::tz::TimeZone;
use prost::Name;
use quorate_common::{
    exit::Failure,
    ui::{
        json,
        output::{Output, Painter, Style},
        spreadsheet,
    },
};
use unicode_width::UnicodeWidthStr as _;

/// How rows are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum RowFormat {
    /// For people
    Table,
    /// For spreadsheets; a file begins with a byte order mark, a pipe does not
    Csv,
    /// For programs: one JSON array
    Json,
}

/// A column of the table. Its width is fixed, because a row is printed before the next ones are known.
pub(crate) struct Column {
    /// The heading of the column.
    pub(crate) name: &'static str,
    /// In character cells; a longer text shifts the rest of its row.
    pub(crate) width: usize,
    /// Whether it is aligned to the right.
    pub(crate) right: bool,
}

/// A message that is printed as a row.
pub(crate) trait Row: Name {
    /// Of the table.
    const COLUMNS: &'static [Column];
    /// Columns of the CSV that are newer than its subject and its [further columns](Rows::detailed), and so follow those.
    const APPENDED: &'static [&'static str] = &[];
    /// The header of the CSV, separated by commas. Scripts depend on the names.
    fn csv_header() -> String;

    /// One value for each of [`Self::COLUMNS`].
    fn cells(&self, zone: &TimeZone) -> Vec<String>;

    /// One value for each name in [`Self::csv_header`].
    fn csv(&self, zone: &TimeZone) -> Vec<String>;

    /// The value in a column of [`Rows::detailed`] or [`Self::APPENDED`].
    fn detail(&self, _column: &str) -> String {
        String::new()
    }

    /// A line below the row of a [detailed](Rows::detailed) table; empty: none.
    fn note(&self) -> String {
        String::new()
    }
}

/// A column of text.
pub(crate) const fn text(name: &'static str, width: usize) -> Column {
    Column {
        name,
        width,
        right: false,
    }
}

/// A column of numbers.
pub(crate) const fn number(name: &'static str, width: usize) -> Column {
    Column {
        name,
        width,
        right: true,
    }
}

/// Prints rows.
pub(crate) struct Rows<W: Write> {
    layout: Layout<W>,
    zone: TimeZone,
    painter: Painter,
    /// A name and a value that all rows share.
    subject: Option<(&'static str, String)>,
    /// The names of further columns of the CSV.
    details: Vec<String>,
    printed: usize,
    /// The reader has closed the pipe.
    closed: bool,
}

enum Layout<W: Write> {
    Table(W),
    Csv(Box<csv::Writer<W>>),
    Json(W),
}

impl Rows<io::Stdout> {
    /// Without `format`, the common option `--output` decides.
    pub(crate) fn to_stdout(output: Output, format: Option<RowFormat>, zone: &TimeZone) -> Self {
        let format = format.unwrap_or(match output.is_json() {
            true => RowFormat::Json,
            false => RowFormat::Table,
        });
        if format == RowFormat::Csv {
            // An error returns with the first row.
            let _failed = io::stdout().write_all(spreadsheet::mark().as_bytes());
        }
        Rows::new(io::stdout(), format, output.painter(), zone)
    }
}

impl Rows<Vec<u8>> {
    /// For a CSV file that a person will open.
    pub(crate) fn csv_file(output: Output, zone: &TimeZone) -> Self {
        let start = spreadsheet::BYTE_ORDER_MARK.into();
        Rows::new(start, RowFormat::Csv, output.painter(), zone)
    }

    /// The whole output for these rows.
    pub(crate) fn text<R: Row>(mut self, rows: &[R]) -> Result<String, Failure> {
        for row in rows {
            self.print(row)?;
        }
        self.end::<R>("")?;
        let bytes = match &self.layout {
            Layout::Table(bytes) | Layout::Json(bytes) => bytes,
            Layout::Csv(writer) => writer.get_ref(),
        };
        Ok(String::from_utf8_lossy(bytes).into_owned())
    }
}

impl<W: Write> Rows<W> {
    fn new(writer: W, format: RowFormat, painter: Painter, zone: &TimeZone) -> Self {
        Self {
            layout: match format {
                RowFormat::Table => Layout::Table(writer),
                RowFormat::Csv => Layout::Csv(Box::new(csv::Writer::from_writer(writer))),
                RowFormat::Json => Layout::Json(writer),
            },
            zone: zone.clone(),
            painter,
            subject: None,
            details: Vec::new(),
            printed: 0,
            closed: false,
        }
    }

    /// Names what all rows are about: above the table, in a further column of the CSV, and in a field of each JSON object.
    pub(crate) fn about(self, name: &'static str, value: String) -> Self {
        let subject = Some((name, value));
        Self { subject, ..self }
    }

    /// Adds these columns to the CSV, after the subject. If there are any, the rows of a table get their notes.
    pub(crate) fn detailed(self, details: Vec<String>) -> Self {
        Self { details, ..self }
    }

    /// Prints a row, and the header before the first one. False: the reader has closed the pipe.
    pub(crate) fn print<R: Row>(&mut self, row: &R) -> Result<bool, Failure> {
        let first = self.printed == 0;
        self.printed += 1;
        let subject = self.subject.as_ref();
        let written = match &mut self.layout {
            Layout::Table(writer) => {
                let title =
                    subject.map_or_else(String::new, |(name, value)| format!("{name} {value}\n"));
                let head = match first {
                    true => title + &self.painter.paint(Style::Strong, &header(R::COLUMNS)) + "\n",
                    false => String::new(),
                };
                let cells = row.cells(&self.zone);
                let note = Some(row.note()).filter(|it| !it.is_empty() && !self.details.is_empty());
                let note = note.map_or_else(String::new, |note| format!("\n  {note}"));
                writeln!(writer, "{head}{}{note}", line(R::COLUMNS, &cells))
            }
            Layout::Csv(writer) => {
                write_csv(writer, row, first, subject, &self.details, &self.zone)
            }
            Layout::Json(writer) => {
                let before = if first { "[" } else { ",\n" };
                let mut object = json::text(row);
                if let Some((name, value)) = subject {
                    let field = format!(",\"{name}\":{}", serde_json::json!(value));
                    object.insert_str(object.len() - "}".len(), &field);
                }
                write!(writer, "{before}{object}")
            }
        };
        self.judge(written)?;
        Ok(!self.closed)
    }

    /// Flushes the rows so far.
    pub(crate) fn flush(&mut self) -> Result<(), Failure> {
        let flushed = match &mut self.layout {
            Layout::Table(writer) | Layout::Json(writer) => writer.flush(),
            Layout::Csv(writer) => writer.flush(),
        };
        self.judge(flushed)
    }

    /// Ends the output. `nothing` replaces a table without rows.
    pub(crate) fn end<R: Row>(&mut self, nothing: &str) -> Result<(), Failure> {
        let empty = self.printed == 0;
        let written = match &mut self.layout {
            Layout::Table(writer) if empty => writeln!(writer, "{nothing}"),
            Layout::Table(_) => Ok(()),
            Layout::Csv(writer) if empty => {
                write_csv_header::<R, W>(writer, self.subject.as_ref(), &self.details)
            }
            Layout::Csv(_) => Ok(()),
            Layout::Json(writer) => writeln!(writer, "{}", if empty { "[]" } else { "]" }),
        };
        self.judge(written)?;
        self.flush()
    }

    fn judge(&mut self, written: io::Result<()>) -> Result<(), Failure> {
        match written {
            Ok(()) => Ok(()),
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                self.closed = true;
                Ok(())
            }
            Err(error) => Err(Failure::unexpected(format!("cannot print: {error}"))),
        }
    }
}

fn write_csv<R: Row, W: Write>(
    writer: &mut csv::Writer<W>,
    row: &R,
    first: bool,
    subject: Option<&(&str, String)>,
    details: &[String],
    zone: &TimeZone,
) -> io::Result<()> {
    if first {
        write_csv_header::<R, W>(writer, subject, details)?;
    }
    let mut fields = row.csv(zone);
    fields.extend(subject.map(|(_, value)| value.clone()));
    fields.extend(details.iter().map(|column| row.detail(column)));
    fields.extend(R::APPENDED.iter().map(|column| row.detail(column)));
    let fields = fields
        .iter()
        .map(|text| spreadsheet::field(text).into_owned());
    writer.write_record(fields).map_err(cause)
}

fn write_csv_header<R: Row, W: Write>(
    writer: &mut csv::Writer<W>,
    subject: Option<&(&str, String)>,
    details: &[String],
) -> io::Result<()> {
    let header = R::csv_header();
    let names = header.split(',').chain(subject.map(|(name, _)| *name));
    let names = names.chain(details.iter().map(String::as_str));
    let names = names.chain(R::APPENDED.iter().copied());
    writer.write_record(names).map_err(cause)
}

/// The error itself: the library's conversion hides which kind it is.
fn cause(error: csv::Error) -> io::Error {
    match error.into_kind() {
        csv::ErrorKind::Io(error) => error,
        other => io::Error::other(format!("{other:?}")),
    }
}

fn header(columns: &[Column]) -> String {
    let names: Vec<_> = columns.iter().map(|c| c.name.to_uppercase()).collect();
    line(columns, &names)
}

fn line(columns: &[Column], cells: &[String]) -> String {
    let mut line = String::new();
    for (column, cell) in columns.iter().zip(cells) {
        // A Korean letter takes two cells.
        let padding = " ".repeat(column.width.saturating_sub(cell.width()));
        match column.right {
            true => line.extend([&*padding, cell, "  "]),
            false => line.extend([&**cell, &*padding, "  "]),
        }
    }
    line.truncate(line.trim_end().len());
    line
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use quorate_common::ui::output::Format;
    use quorate_proto::admin::DenialCount;

    use super::*;

    impl Row for DenialCount {
        const COLUMNS: &'static [Column] = &[text("reason", 8), number("count", 5), text("", 0)];

        fn csv_header() -> String {
            "reason,count".to_owned()
        }

        fn cells(&self, _: &TimeZone) -> Vec<String> {
            vec![self.reason.clone(), self.count.to_string(), String::new()]
        }

        fn csv(&self, _: &TimeZone) -> Vec<String> {
            vec![self.reason.clone(), self.count.to_string()]
        }
    }

    fn two() -> [DenialCount; 2] {
        [("보승약국", 2), ("a, \"b\"", 10)].map(|(reason, count)| DenialCount {
            reason: reason.to_owned(),
            count,
        })
    }

    fn printed(format: RowFormat, rows: &[DenialCount], ended: bool) -> String {
        let painter = Output::new(Format::Table, true).painter();
        let mut bytes = Vec::new();
        let mut out = Rows::new(&mut bytes, format, painter, &TimeZone::UTC);
        for row in rows {
            assert!(out.print(row).unwrap());
        }
        match ended {
            true => out.end::<DenialCount>("nothing").unwrap(),
            false => out.flush().unwrap(),
        }
        drop(out);
        String::from_utf8(bytes).unwrap()
    }

    #[test]
    fn wide_letters_align() {
        let table = "REASON    COUNT\n보승약국      2\na, \"b\"       10\n";
        assert_eq!(printed(RowFormat::Table, &two(), true), table);
        assert_eq!(printed(RowFormat::Table, &[], true), "nothing\n");
    }

    #[test]
    fn csv_is_quoted_and_always_has_a_header() {
        let csv = "reason,count\n보승약국,2\n\"a, \"\"b\"\"\",10\n";
        assert_eq!(printed(RowFormat::Csv, &two(), true), csv);
        assert_eq!(printed(RowFormat::Csv, &[], true), "reason,count\n");
    }

    #[test]
    fn csv_contains_no_formulas() {
        let rows = [DenialCount {
            reason: "=HYPERLINK(1)".to_owned(),
            count: 1,
        }];
        let csv = "reason,count\n'=HYPERLINK(1),1\n";
        assert_eq!(printed(RowFormat::Csv, &rows, true), csv);
    }

    #[test]
    fn incomplete_json_cannot_be_parsed() {
        let whole = printed(RowFormat::Json, &two(), true);
        let read: serde_json::Value = serde_json::from_str(&whole).unwrap();
        assert_eq!(
            (read.as_array().unwrap().len(), &read[1]["count"]),
            (2, &10.into())
        );
        assert_eq!(printed(RowFormat::Json, &[], true), "[]\n");
        let broken = printed(RowFormat::Json, &two(), false);
        assert!(serde_json::from_str::<serde_json::Value>(&broken).is_err());
    }

    /// A closed pipe.
    struct Gone;

    impl Write for Gone {
        fn write(&mut self, _: &[u8]) -> io::Result<usize> {
            Err(io::ErrorKind::BrokenPipe.into())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_closed_pipe_is_no_failure() {
        for format in [RowFormat::Table, RowFormat::Csv, RowFormat::Json] {
            let painter = Output::new(Format::Table, true).painter();
            let mut out = Rows::new(Gone, format, painter, &TimeZone::UTC);
            // The writer of CSV has a buffer.
            let more = (0..10_000).all(|_| out.print(&two()[0]).unwrap());
            assert!(!more, "{format:?}");
        }
    }
}
