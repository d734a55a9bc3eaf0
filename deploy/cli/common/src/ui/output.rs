//! Prints results: as tables for people, as one JSON document per command for programs.

use std::io::{self, IsTerminal as _};

use comfy_table::{Cell, CellAlignment, ContentArrangement, Table, presets};
use indicatif::HumanCount;
use prost::Name;
use serde::Serialize;

use crate::{
    exit::{Exit, Failure},
    streams,
    ui::json,
};

/// The value of `--output`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    /// For people
    Table,
    /// For programs: one JSON document
    Json,
}

/// Where and how results are printed.
#[derive(Clone, Copy, Debug)]
pub struct Output {
    format: Format,
    styled: bool,
}

/// A style of text.
#[derive(Clone, Copy, Debug)]
pub enum Style {
    /// A grant or a success.
    Good,
    /// A denial or a failure.
    Bad,
    /// Something that needs attention.
    Warning,
    /// Emphasis.
    Strong,
    /// A remark of little importance.
    Faint,
}

impl Output {
    /// Colours are used on a terminal only, and never if `plain`.
    pub fn new(format: Format, plain: bool) -> Self {
        let styled = !plain && format == Format::Table && io::stdout().is_terminal();
        Self { format, styled }
    }

    /// Whether results are printed as JSON.
    pub fn is_json(self) -> bool {
        self.format == Format::Json
    }

    /// Prints a message of the contract, as JSON or as the text that `render` returns.
    pub fn print_message<M: Name>(
        self,
        message: &M,
        render: impl FnOnce(Painter) -> String,
    ) -> Result<(), Failure> {
        match self.format {
            Format::Json => self.write(&json::text(message)),
            Format::Table => self.write(&render(self.painter())),
        }
    }

    /// Prints `value` as JSON, or the text that `render` returns.
    pub fn print<T: Serialize>(
        self,
        value: &T,
        render: impl FnOnce(Painter) -> String,
    ) -> Result<(), Failure> {
        match self.format {
            Format::Json => {
                let json = serde_json::to_string(value)
                    .map_err(|error| Failure::unexpected(format!("cannot print JSON: {error}")))?;
                self.write(&json)
            }
            Format::Table => self.write(&render(self.painter())),
        }
    }

    /// Ends a command that has succeeded with [`Self::print`].
    pub fn show(
        self,
        value: &impl Serialize,
        render: impl FnOnce(Painter) -> String,
    ) -> Result<Exit, Failure> {
        self.print(value, render).map(|()| Exit::Ok)
    }

    /// Prints a failure to stderr.
    pub fn print_failure(self, failure: &Failure) {
        let text = match self.format {
            Format::Json => failure.to_json().to_string(),
            Format::Table => {
                let styled = self.styled && io::stderr().is_terminal();
                let label = Painter { styled }.paint(Style::Bad, "error:");
                format!("{label} {failure}")
            }
        };
        streams::print_error(&text);
    }

    /// Prints progress for people to stderr, where no bar is shown.
    pub fn print_progress(self, line: &str) {
        if !self.is_json() {
            streams::print_error(line);
        }
    }

    /// Styles text for this output.
    pub const fn painter(self) -> Painter {
        Painter {
            styled: self.styled,
        }
    }

    fn write(self, text: &str) -> Result<(), Failure> {
        match streams::print(text.trim_end()) {
            // The reader has closed the pipe, as `head` does.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            Err(error) => Err(Failure::unexpected(format!("cannot print: {error}"))),
            Ok(()) => Ok(()),
        }
    }
}

/// Colours text if colours are on.
#[derive(Clone, Copy, Debug, Default)]
pub struct Painter {
    styled: bool,
}

impl Painter {
    /// The text with the escape codes of a style, if styles are enabled.
    pub fn paint(self, style: Style, text: &str) -> String {
        if !self.styled {
            return text.to_owned();
        }
        let code = match style {
            Style::Good => "1;32",
            Style::Bad => "1;31",
            Style::Warning => "1;33",
            Style::Strong => "1",
            Style::Faint => "2",
        };
        format!("\x1b[{code}m{text}\x1b[0m")
    }
}

/// A table without lines; the columns in `right` are aligned to the right.
pub fn table<const N: usize>(
    head: [&str; N],
    right: &[usize],
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    let mut table = Table::new();
    table
        .load_style(presets::NOTHING)
        .set_content_arrangement(ContentArrangement::Disabled)
        .set_header(head.map(str::to_uppercase));
    for row in rows {
        table.add_row(row.map(Cell::new));
    }
    for (index, column) in table.column_iter_mut().enumerate() {
        column.set_padding((0, 2));
        if right.contains(&index) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    table.trim_fmt()
}

/// A further table after an empty line; nothing if it has no rows.
pub fn further_table<const N: usize>(
    head: [&str; N],
    rows: impl ExactSizeIterator<Item = [String; N]>,
) -> String {
    if rows.len() == 0 {
        return String::new();
    }
    format!("\n\n{}", table(head, &[], rows))
}

/// One line for each label and value.
pub fn facts<'a>(facts: impl IntoIterator<Item = (&'a str, String)>) -> String {
    let facts: Vec<_> = facts.into_iter().collect();
    let width = facts
        .iter()
        .map(|(label, _)| label.len())
        .max()
        .unwrap_or(0);
    let lines = facts
        .iter()
        .map(|(label, value)| format!("  {label:width$}  {value}"));
    lines.collect::<Vec<_>>().join("\n")
}

/// Groups digits: 12,345,678.
pub fn thousands(number: u64) -> String {
    HumanCount(number).to_string()
}

/// An empty unit is left out.
pub fn with_unit(quantity: &str, unit: &str) -> String {
    format!("{quantity} {unit}").trim_end().to_owned()
}

/// A count with a noun whose plural ends in "s": "1 row", "1,200 rows".
pub fn counted(count: impl TryInto<u64>, noun: &str) -> String {
    counted_as(count, noun, &format!("{noun}s"))
}

/// A count with the words that follow 1, or any other number: "1 row is", "2 rows are".
pub fn counted_as(count: impl TryInto<u64>, one: &str, many: &str) -> String {
    let count = count.try_into().unwrap_or_default();
    let words = if count == 1 { one } else { many };
    format!("{} {words}", thousands(count))
}

/// A size with its unit: 1.5 GiB.
pub fn bytes(number: u64) -> String {
    const UNITS: [&str; 5] = ["B", "KiB", "MiB", "GiB", "TiB"];
    let mut value = number as f64;
    let mut unit = 0;
    while value >= 1024.0 && unit + 1 < UNITS.len() {
        value /= 1024.0;
        unit += 1;
    }
    if unit == 0 {
        format!("{number} B")
    } else {
        format!("{value:.1} {}", UNITS[unit])
    }
}

/// The readable part of an enum value's name: `HEALTH_OK` without `HEALTH_` is "ok".
pub fn enum_word(name: &str, prefix: &str) -> String {
    let name = name.strip_prefix(prefix).unwrap_or(name);
    name.to_lowercase().replace('_', " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_grouped() {
        assert_eq!(thousands(0), "0");
        assert_eq!(thousands(999), "999");
        assert_eq!(thousands(1_000), "1,000");
        assert_eq!(thousands(12_345_678), "12,345,678");
        assert_eq!(bytes(512), "512 B");
        assert_eq!(bytes(1536), "1.5 KiB");
        assert_eq!(bytes(u64::MAX), "16777216.0 TiB");
    }

    #[test]
    fn only_one_is_singular() {
        let rows = [0, 1, 1_200].map(|count| counted(count, "row"));
        assert_eq!(rows, ["0 rows", "1 row", "1,200 rows"]);
        assert_eq!(counted_as(1, "row was", "rows were"), "1 row was");
    }

    #[test]
    fn tables_align() {
        let rows = [
            ["1".to_owned(), "a".to_owned()],
            ["100".to_owned(), "b".to_owned()],
        ];
        assert_eq!(
            table(["n", "name"], &[0], rows),
            "  N  NAME\n  1  a\n100  b"
        );
    }

    #[test]
    fn facts_align() {
        let text = facts([("a", "1".to_owned()), ("long", "2".to_owned())]);
        assert_eq!(text, "  a     1\n  long  2");
    }

    #[test]
    fn without_colours_text_is_unchanged() {
        let painter = Painter { styled: false };
        assert_eq!(painter.paint(Style::Good, "yes"), "yes");
    }
}
