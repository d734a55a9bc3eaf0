//! The account of the lines of a table that a command has left out, and the table of the commands for enrolment codes.

use std::path::Path;

use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    sheet_args::SheetArgs,
    table_args::TableArgs,
    ui::output::{Painter, Style, thousands},
};
use quorate_tables::{
    BadLine, Dialect, Findings, Sheets, Source, TableError, sites::without_zeros, tills::SiteLine,
};
use serde::Serialize;

/// Lines that were left out and are listed as text.
const LISTED_MAX: usize = 20;

/// Refusals by the gateway that are kept for JSON. Further ones are counted.
const KEPT_MAX: usize = 10_000;

/// Why a line is left out whose site the cluster does not know, in the words of the gateway.
pub(super) const NO_SUCH_SITE: &str = "there is no such site";

type Read = Result<(Vec<SiteLine>, Findings), TableError>;

/// What was not used.
#[derive(Default, Serialize)]
pub(super) struct LeftOut {
    left_out: Vec<BadLine>,
    left_out_count: usize,
    /// `None`: no table was read.
    dialect: Option<Dialect>,
    pub(super) notes: Vec<String>,
    #[serde(skip_serializing_if = "Sheets::is_empty")]
    pub(super) sheets: Sheets,
}

/// Reads a whole table. One without a valid row is an error.
pub(super) fn read_sites(
    path: &Path,
    sheets: &SheetArgs,
    table: &TableArgs,
    context: &CliContext,
    reader: fn(Source<'static>) -> Read,
) -> Result<(Vec<SiteLine>, LeftOut), Failure> {
    let shown = path.display();
    let read = reader(sheets.choose(table.open(path)?.local_to(&context.time_zone)));
    let (lines, findings) =
        read.map_err(|error| Failure::usage(format!("cannot read {shown}: {error}")))?;
    if lines.is_empty() {
        let first = findings.bad_lines.first();
        let why = first.map_or_else(String::new, |bad| {
            format!("; {}", findings.sheets.describe(bad))
        });
        return Err(Failure::usage(format!("{shown} holds no valid site{why}")));
    }
    table.confirm(&findings.suspicions, &findings.dialect)?;
    let mut left_out = LeftOut::default();
    left_out.note(findings);
    Ok((lines, left_out))
}

impl LeftOut {
    /// Adds what the reader of the table has found.
    pub(super) fn note(&mut self, findings: Findings) {
        self.notes = findings.notes();
        self.dialect = Some(findings.dialect);
        self.sheets = findings.sheets;
        self.left_out_count += findings.bad_count;
        self.left_out.extend(findings.bad_lines);
        self.left_out.sort_by_key(|bad| bad.line);
    }

    /// Notes a line that the cluster has refused.
    pub(super) fn add(&mut self, line: u64, column: &'static str, message: String) {
        self.left_out_count += 1;
        if self.left_out.len() < KEPT_MAX {
            let at = self.left_out.partition_point(|bad| bad.line <= line);
            self.left_out.insert(
                at,
                BadLine {
                    line,
                    column,
                    message,
                },
            );
        }
    }

    /// The same for a line that names a site.
    pub(super) fn add_site(&mut self, line: &SiteLine, why: &str) {
        let may_lack_zeros = without_zeros(line.site.as_str()) == Some(line.site.as_str());
        let hint = if why == NO_SUCH_SITE && may_lack_zeros {
            "; if its code begins with zeros, a spreadsheet has removed them: format the column as text and type it again"
        } else {
            ""
        };
        self.add(line.line, "code", format!("{}: {why}{hint}", line.site));
    }

    pub(super) const fn exit(&self) -> Exit {
        Exit::complete(self.left_out_count == 0)
    }

    /// `first`, and then the notes and the lines.
    pub(super) fn render(&self, first: Vec<String>, painter: Painter) -> String {
        let mut lines = first;
        lines.extend(self.dialect.as_ref().map(Dialect::to_string));
        lines.extend(self.notes.iter().map(|note| format!("note: {note}")));
        if self.left_out_count > 0 {
            let count = thousands(self.left_out_count as u64);
            lines.push(painter.paint(Style::Bad, &format!("lines that were left out: {count}")));
        }
        lines.extend(
            self.left_out
                .iter()
                .take(LISTED_MAX)
                .map(|bad| format!("  {}", self.sheets.describe(bad))),
        );
        if self.left_out_count > LISTED_MAX {
            lines.push("  `-o json` lists more".to_owned());
        }
        lines.join("\n")
    }
}
