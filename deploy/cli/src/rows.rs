//! Prints long results row by row: as a table, a workbook, CSV, or one JSON array.
//!
//! Invariant: an incomplete report is recognisable. Its JSON array is not closed, its workbook cannot be opened, and the exit code is not 0.

use std::{
    collections::BTreeSet,
    io::{self, Write},
};

use jiff::{civil::Date, tz::TimeZone};
use prost::Name;
use prost_types::Timestamp;
use quorate_common::{
    context::CliContext,
    exit::Failure,
    ui::{
        json,
        output::{Output, Painter, Style},
        spreadsheet, time,
        workbook::{self, Workbook},
    },
};
use unicode_width::UnicodeWidthStr as _;

pub(crate) use quorate_common::ui::workbook::Kind;

/// How rows are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum RowFormat {
    /// For people
    Table,
    /// For spreadsheets: a workbook, to be saved with `> FILE.xlsx`
    Xlsx,
    /// For programs, with a decimal point; a file begins with a byte order mark, a pipe does not
    Csv,
    /// For programs: one JSON array
    Json,
}

/// A column of the CSV and the workbook, of the table, or of all three.
pub(crate) struct Column<R> {
    /// In the CSV, where scripts depend on it; or [`TABLE_ONLY`].
    name: &'static str,
    kind: Kind,
    value: Value<R>,
    /// The heading in the table, and the width in character cells. The width is fixed, because a row is printed before the next ones
    /// are known; a longer text shifts the rest of its row.
    shown: Option<(&'static str, usize)>,
}

enum Value<R> {
    Text(fn(&R) -> String),
    /// Short in the table, and complete in the CSV.
    Time(fn(&R) -> Option<Timestamp>),
    Local(fn(&R, &TimeZone) -> String),
}

/// The name of a column that the CSV lacks.
pub(crate) const TABLE_ONLY: &str = "";

/// A message that is printed as a row.
pub(crate) trait Row: Name + Sized + 'static {
    /// In their order in both the table and the CSV.
    const COLUMNS: &'static [Column<Self>];

    /// Numeric columns of the CSV that are newer than its subject and its [further columns](Rows::detailed), and so follow those.
    const APPENDED: &'static [&'static str] = &[];

    /// The number in a column of [`Rows::detailed`] or [`Self::APPENDED`].
    fn detail(&self, _column: &str) -> String {
        String::new()
    }

    /// The row as a JSON object.
    fn json(&self) -> String {
        json::text(self)
    }

    /// A line below the row of a table; empty: none.
    fn note(&self) -> String {
        String::new()
    }

    /// What the reader must know before using the row. Each text is shown once, after all rows.
    fn warnings(&self) -> Vec<String> {
        Vec::new()
    }
}

/// A column of any kind but a time. Codes are text, even if they consist of digits.
pub(crate) const fn column<R>(
    name: &'static str,
    kind: Kind,
    value: fn(&R) -> String,
) -> Column<R> {
    Column {
        name,
        kind,
        value: Value::Text(value),
        shown: None,
    }
}

pub(crate) const fn text<R>(name: &'static str, value: fn(&R) -> String) -> Column<R> {
    column(name, Kind::Text, value)
}

pub(crate) const fn number<R>(name: &'static str, value: fn(&R) -> String) -> Column<R> {
    column(name, Kind::Number, value)
}

pub(crate) const fn instant<R>(
    name: &'static str,
    value: fn(&R) -> Option<Timestamp>,
) -> Column<R> {
    Column {
        name,
        kind: Kind::Time,
        value: Value::Time(value),
        shown: None,
    }
}

/// A column of the table whose text depends on the time zone.
pub(crate) const fn local<R>(value: fn(&R, &TimeZone) -> String) -> Column<R> {
    Column {
        name: TABLE_ONLY,
        kind: Kind::Text,
        value: Value::Local(value),
        shown: None,
    }
}

impl<R> Column<R> {
    /// Also puts the column into the table.
    pub(crate) const fn shown(mut self, heading: &'static str, width: usize) -> Self {
        self.shown = Some((heading, width));
        self
    }
}

fn csv_columns<R: Row>() -> impl Iterator<Item = &'static Column<R>> {
    R::COLUMNS.iter().filter(|column| column.name != TABLE_ONLY)
}

/// Adds a field to the end of a JSON object, whose other fields keep their order.
pub(crate) fn add_field(object: &mut String, name: &str, value: &str) {
    let field = format!(",\"{name}\":{}", serde_json::json!(value));
    object.insert_str(object.len() - "}".len(), &field);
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
    /// The first complete day, if the report begins there.
    complete_from: Option<Date>,
    warnings: Warnings,
    printed: usize,
    /// The reader has closed the pipe.
    closed: bool,
}

enum Layout<W: Write> {
    Table(W),
    Workbook(Box<Workbook<W>>),
    Csv(Box<csv::Writer<W>>),
    Json(W),
}

/// What has no place in the rows. A workbook has it on a sheet of its own.
#[derive(Default)]
struct Warnings {
    texts: BTreeSet<String>,
    are_logged: bool,
}

impl Drop for Warnings {
    /// They also apply to the rows of a report that was cut short.
    fn drop(&mut self) {
        if self.are_logged {
            self.texts.iter().for_each(|it| tracing::warn!("{it}"));
        }
    }
}

impl Rows<io::Stdout> {
    /// Without `format`, the common option `--output` decides. Warnings go to the log.
    pub(crate) fn to_stdout(
        format: Option<RowFormat>,
        context: &CliContext,
    ) -> Result<Self, Failure> {
        let (output, zone) = (context.output, &context.time_zone);
        let format = format.unwrap_or(match output.is_json() {
            true => RowFormat::Json,
            false => RowFormat::Table,
        });
        match format {
            RowFormat::Xlsx => workbook::refuse_screen()?,
            // An error returns with the first row.
            RowFormat::Csv => drop(io::stdout().write_all(spreadsheet::mark().as_bytes())),
            RowFormat::Table | RowFormat::Json => {}
        }
        let mut rows = Rows::new(io::stdout(), format, output.painter(), zone);
        rows.warnings.are_logged = true;
        Ok(rows)
    }
}

impl Rows<Vec<u8>> {
    /// For a file that a person will open.
    pub(crate) fn to_file(output: Output, format: RowFormat, zone: &TimeZone) -> Self {
        let mut start = Vec::new();
        if format == RowFormat::Csv {
            start.extend(spreadsheet::BYTE_ORDER_MARK.bytes());
        }
        Rows::new(start, format, output.painter(), zone)
    }

    /// The whole file for these rows.
    pub(crate) fn bytes<R: Row>(mut self, rows: &[R]) -> Result<Vec<u8>, Failure> {
        for row in rows {
            self.print(row)?;
        }
        self.end::<R>("")?;
        Ok(match self.layout {
            Layout::Table(bytes) | Layout::Json(bytes) => bytes,
            Layout::Workbook(book) => book.into_inner(),
            Layout::Csv(writer) => writer.get_ref().clone(),
        })
    }

    /// The same for a format that is text.
    pub(crate) fn text<R: Row>(self, rows: &[R]) -> Result<String, Failure> {
        Ok(String::from_utf8_lossy(&self.bytes(rows)?).into_owned())
    }
}

impl<W: Write + Send + 'static> Rows<W> {
    fn new(writer: W, format: RowFormat, painter: Painter, zone: &TimeZone) -> Self {
        Self {
            layout: match format {
                RowFormat::Table => Layout::Table(writer),
                RowFormat::Xlsx => Layout::Workbook(Box::new(Workbook::new(writer))),
                RowFormat::Csv => Layout::Csv(Box::new(csv::Writer::from_writer(writer))),
                RowFormat::Json => Layout::Json(writer),
            },
            zone: zone.clone(),
            painter,
            subject: None,
            details: Vec::new(),
            complete_from: None,
            warnings: Warnings::default(),
            printed: 0,
            closed: false,
        }
    }

    /// Names what all rows are about: above the table, in a further column of the CSV, and in a field of each JSON object.
    pub(crate) fn about(self, name: &'static str, value: String) -> Self {
        let subject = Some((name, value));
        Self { subject, ..self }
    }

    /// Adds these columns to the CSV, after the subject.
    pub(crate) fn detailed(self, details: Vec<String>) -> Self {
        Self { details, ..self }
    }

    /// Says on which day a report without a named first day begins: in a field of each JSON object, and in place of an empty table.
    pub(crate) fn beginning(self, complete_from: Option<Date>) -> Self {
        Self {
            complete_from,
            ..self
        }
    }

    /// Prints a row, and the header before the first one. False: the reader has closed the pipe.
    pub(crate) fn print<R: Row>(&mut self, row: &R) -> Result<bool, Failure> {
        if self.printed == 0 {
            self.begin::<R>()?;
        }
        if self.closed {
            return Ok(false);
        }
        let first = self.printed == 0;
        self.printed += 1;
        self.warnings.texts.extend(row.warnings());
        let subject = self.subject.as_ref();
        let fields = || {
            let mut fields = Vec::from_iter(csv_columns::<R>().map(|column| match column.value {
                Value::Text(text) => text(row),
                Value::Local(text) => text(row, &self.zone),
                Value::Time(at) => time::rfc3339(at(row), &self.zone),
            }));
            fields.extend(subject.map(|(_, value)| value.clone()));
            fields.extend(self.details.iter().map(|column| row.detail(column)));
            fields.extend(R::APPENDED.iter().map(|column| row.detail(column)));
            fields
        };
        let written = match &mut self.layout {
            Layout::Table(writer) => {
                let title =
                    subject.map_or_else(String::new, |(name, value)| format!("{name} {value}\n"));
                let head = match first {
                    true => title + &self.painter.paint(Style::Strong, &header::<R>()) + "\n",
                    false => String::new(),
                };
                let cells = line::<R>(|_, value| match value {
                    Value::Text(text) => text(row),
                    Value::Local(text) => text(row, &self.zone),
                    Value::Time(at) => time::short(at(row), &self.zone),
                });
                let note = Some(row.note()).filter(|it| !it.is_empty());
                let note = note.map_or_else(String::new, |note| format!("\n  {note}"));
                writeln!(writer, "{head}{cells}{note}")
            }
            Layout::Workbook(book) => book.row(&fields()),
            Layout::Csv(writer) => {
                let fields = fields().into_iter();
                let fields = fields.map(|text| spreadsheet::field(&text).into_owned());
                writer.write_record(fields).map_err(cause)
            }
            Layout::Json(writer) => {
                let before = if first { "[" } else { ",\n" };
                let mut object = row.json();
                let complete = self
                    .complete_from
                    .map(|it| ("complete_from", it.to_string()));
                for (name, value) in subject.into_iter().chain(&complete) {
                    add_field(&mut object, name, value);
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
            // A part of it is of no use.
            Layout::Workbook(_) => Ok(()),
            Layout::Csv(writer) => writer.flush(),
        };
        self.judge(flushed)
    }

    /// Ends the output. `nothing` replaces a table without rows.
    pub(crate) fn end<R: Row>(&mut self, nothing: &str) -> Result<(), Failure> {
        let empty = self.printed == 0;
        if empty && !self.closed {
            self.begin::<R>()?;
        }
        if self.closed {
            return Ok(());
        }
        let written = match &mut self.layout {
            Layout::Table(writer) if empty => match self.complete_from {
                None => writeln!(writer, "{nothing}"),
                Some(day) => writeln!(writer, "{nothing} from {day} on"),
            },
            Layout::Table(_) | Layout::Csv(_) => Ok(()),
            Layout::Workbook(book) => book.finish(self.warnings.texts.iter().cloned()),
            Layout::Json(writer) => writeln!(writer, "{}", if empty { "[]" } else { "]" }),
        };
        self.judge(written)?;
        self.flush()
    }

    /// Writes the header of the formats that have one even without rows.
    fn begin<R: Row>(&mut self) -> Result<(), Failure> {
        let own = csv_columns::<R>().map(|column| (column.name, column.kind));
        let subject = self.subject.iter().map(|(name, _)| (*name, Kind::Text));
        let further = self.details.iter().map(String::as_str);
        let further = further.chain(R::APPENDED.iter().copied());
        let columns = own
            .chain(subject)
            .chain(further.map(|name| (name, Kind::Number)));
        let written = match &mut self.layout {
            Layout::Table(_) | Layout::Json(_) => Ok(()),
            Layout::Workbook(book) => book.header(
                columns
                    .map(|(name, kind)| (name.to_owned(), kind))
                    .collect(),
            ),
            Layout::Csv(writer) => writer
                .write_record(columns.map(|(name, _)| name))
                .map_err(cause),
        };
        self.judge(written)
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

/// The error itself: the library's conversion hides which kind it is.
fn cause(error: csv::Error) -> io::Error {
    match error.into_kind() {
        csv::ErrorKind::Io(error) => error,
        other => io::Error::other(format!("{other:?}")),
    }
}

fn header<R: Row>() -> String {
    line::<R>(|heading, _| heading.to_uppercase())
}

/// A line of the table. `cell` gets the heading and the value of each column.
fn line<R: Row>(cell: impl Fn(&str, &Value<R>) -> String) -> String {
    let mut line = String::new();
    for column in R::COLUMNS {
        let Some((heading, width)) = column.shown else {
            continue;
        };
        let cell = cell(heading, &column.value);
        // A Korean letter takes two cells.
        let padding = " ".repeat(width.saturating_sub(cell.width()));
        if matches!(column.kind, Kind::Number) {
            line.extend([&*padding, &cell, "  "]);
        } else {
            line.extend([&*cell, &padding, "  "]);
        }
    }
    line.truncate(line.trim_end().len());
    line
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use clap::ValueEnum as _;
    use quorate_common::ui::output::Format;
    use quorate_proto::admin::DenialCount;

    use super::*;

    impl Row for DenialCount {
        #[rustfmt::skip]
        const COLUMNS: &'static [Column<Self>] = &[
        text("reason", |denials: &Self| denials.reason.clone()).shown("reason", 8),
        number("count", |denials: &Self| denials.count.to_string()).shown("count", 5),
    ];
    }

    fn two() -> [DenialCount; 2] {
        [("보승약국", 2), ("a, \"b\"", 10)].map(|(reason, count)| DenialCount {
            reason: reason.to_owned(),
            count,
        })
    }

    fn printed(format: RowFormat, rows: &[DenialCount], ended: bool) -> String {
        let painter = Output::new(Format::Table, true).painter();
        let (mut reader, writer) = io::pipe().unwrap();
        let mut out = Rows::new(writer, format, painter, &TimeZone::UTC);
        for row in rows {
            assert!(out.print(row).unwrap());
        }
        match ended {
            true => out.end::<DenialCount>("nothing").unwrap(),
            false => out.flush().unwrap(),
        }
        drop(out);
        io::read_to_string(&mut reader).unwrap()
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
        for &format in RowFormat::value_variants() {
            let painter = Output::new(Format::Table, true).painter();
            let mut out = Rows::new(Gone, format, painter, &TimeZone::UTC);
            // The writer of CSV has a buffer.
            let more = (0..10_000).all(|_| out.print(&two()[0]).unwrap());
            assert!(!more, "{format:?}");
            out.end::<DenialCount>("").unwrap();
        }
    }
}
