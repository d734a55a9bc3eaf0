//! Prints what became of the lines of a list.

use std::{collections::BTreeMap, io};

use clap::ValueEnum;
use quorate_common::{
    context::CliContext,
    exit::Failure,
    ui::{
        json,
        output::{Painter, Style, table},
        spreadsheet,
        workbook::{self, Kind, Workbook},
    },
};
use quorate_proto::v1::UploadSlipsResponse;
use quorate_tables::{BadLine, Dialect, Findings, Sheets};
use serde::{Serialize, Serializer};
use serde_json::json;

use crate::counter::terminal::{
    answers,
    slip_text::{self, WrittenIn},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum ListFormat {
    /// For people
    Table,
    /// For spreadsheets: a workbook, to be saved with `> FILE.xlsx`
    Xlsx,
    /// One record for each line
    Csv,
}

/// The columns of a [`CsvRecord`].
const COLUMNS: [(&str, Kind); 4] = [
    ("line", Kind::Number),
    ("request_id", Kind::Text),
    ("outcome", Kind::Text),
    ("detail", Kind::Text),
];

impl ListFormat {
    /// Fails if the outcomes could not be printed. That must be known before anything is recorded.
    pub(super) fn check(self, context: &CliContext) -> Result<(), Failure> {
        if self == Self::Xlsx && self.has_records(context) {
            workbook::refuse_screen()?;
        }
        Ok(())
    }

    /// Whether the output is one record for each line.
    pub(super) fn has_records(self, context: &CliContext) -> bool {
        self != Self::Table && !context.output.is_json()
    }
}

/// What is not uploaded of a list.
#[derive(Debug, Default, Serialize)]
pub(super) struct LeftOut {
    /// By line.
    #[serde(serialize_with = "values")]
    bad_lines: BTreeMap<u64, BadLine>,
    /// Bad lines beyond those that the reader keeps.
    bad_lines_unlisted: usize,
    dialect: Dialect,
    pub(super) notes: Vec<String>,
    #[serde(skip_serializing_if = "Sheets::is_empty")]
    pub(super) sheets: Sheets,
}

/// The document of `-o json`.
#[derive(Serialize)]
struct Document<'a> {
    #[serde(serialize_with = "with_lines")]
    slips: &'a BTreeMap<u64, UploadSlipsResponse>,
    #[serde(flatten)]
    left_out: &'a LeftOut,
}

/// One line in a workbook or in CSV: its number, request id, outcome and detail.
pub(super) type CsvRecord = [String; 4];

impl LeftOut {
    pub(super) fn new(findings: Findings) -> Self {
        Self {
            notes: findings.notes(),
            bad_lines_unlisted: findings.bad_unlisted(),
            dialect: findings.dialect,
            bad_lines: findings
                .bad_lines
                .into_iter()
                .map(|it| (it.line, it))
                .collect(),
            sheets: findings.sheets,
        }
    }

    pub(super) fn count(&self) -> usize {
        self.bad_lines.len() + self.bad_lines_unlisted
    }

    pub(super) fn add(&mut self, line: u64, column: &'static str, message: String) {
        let bad = BadLine {
            line,
            column,
            message,
        };
        self.bad_lines.insert(line, bad);
    }

    /// Advice in `why` names the line as `--yes-for LINE`, and gets its number here.
    pub(super) fn hold_back(&mut self, line: u64, why: &str) {
        let mut name = self.sheets.short(line);
        if !self.sheets.is_empty() {
            // The name of a sheet is the user's text, and may be copied into a shell.
            name = format!("'{}'", name.replace('\'', r"'\''"));
        }
        let why = why.replace("--yes-for LINE", &format!("--yes-for {name}"));
        self.add(line, "", format!("held back: {why}"));
    }

    /// The whole text for people: the bad lines and notes come last, where they are seen.
    pub(super) fn around(&self, summary: &str, lines: &str, painter: Painter) -> String {
        let mut text = vec![summary.to_owned()];
        let bad = |line: String| painter.paint(Style::Bad, &line);
        if self.count() > 0 {
            text.push(bad(format!("{} not uploaded: see below", self.count())));
        }
        text.extend([String::new(), lines.to_owned()]);
        text.extend(
            self.bad_lines
                .values()
                .map(|line| bad(self.sheets.describe(line))),
        );
        if self.bad_lines_unlisted > 0 {
            text.push(bad(format!("and {} more", self.bad_lines_unlisted)));
        }
        text.push(self.dialect.to_string());
        let note = |note| painter.paint(Style::Warning, &format!("note: {note}"));
        text.extend(self.notes.iter().map(note));
        text.join("\n")
    }

    /// Prints the records and the bad lines. The notes go to the log, because they belong to no record.
    pub(super) fn print_records(
        &self,
        records: impl Iterator<Item = CsvRecord>,
        format: ListFormat,
        context: &CliContext,
    ) -> Result<(), Failure> {
        let bad_lines = self.bad_lines.values().map(|bad| {
            let detail = format!("{}: {}", bad.column, bad.message);
            [
                bad.line.to_string(),
                String::new(),
                "BAD_LINE".to_owned(),
                detail,
            ]
        });
        let records = records.chain(bad_lines);
        let mut notes = self.notes.clone();
        let unlisted = self.bad_lines_unlisted;
        notes.extend((unlisted > 0).then(|| format!("{unlisted} more bad lines are not listed")));
        tracing::info!("{}", self.dialect);
        for note in &notes {
            tracing::warn!("{note}");
        }
        if format == ListFormat::Xlsx {
            return match print_workbook(records, notes) {
                Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
                    Err(Failure::unexpected(format!("cannot print: {error}")))
                }
                _ => Ok(()),
            };
        }
        let text = as_csv(records)
            .map_err(|error| Failure::unexpected(format!("cannot print CSV: {error}")))?;
        let text = format!("{}{text}", spreadsheet::mark());
        context.output.print(&(), |_| text)
    }
}

/// `answers` is by line.
pub(super) fn print(
    answers: &BTreeMap<u64, UploadSlipsResponse>,
    left_out: &LeftOut,
    format: ListFormat,
    context: &CliContext,
) -> Result<(), Failure> {
    if format.has_records(context) {
        let records = answers.iter().map(|(line, answer)| {
            let outcome = match answer.undone_at {
                Some(_) => "UNDONE",
                None => answer.outcome().as_str_name(),
            };
            [
                line.to_string(),
                answer.request_id.clone(),
                outcome.trim_start_matches("SLIP_OUTCOME_").to_owned(),
                slip_text::outcome(answer, WrittenIn::List),
            ]
        });
        return left_out.print_records(records, format, context);
    }
    let document = Document {
        slips: answers,
        left_out,
    };
    context
        .output
        .print(&document, |painter| as_text(&document, painter))
}

fn as_text(Document { slips, left_out }: &Document<'_>, painter: Painter) -> String {
    let waiting = slips.values().filter(|answer| !answer.is_final()).count();
    let summary = answers::summary(slips.values(), waiting, painter);
    let rows = slips.iter().map(|(line, answer)| {
        let outcome = slip_text::outcome(answer, WrittenIn::List);
        [
            left_out.sheets.short(*line),
            answer.request_id.clone(),
            outcome,
        ]
    });
    let lines = table(["line", "request", "outcome"], &[0], rows);
    left_out.around(&summary, &lines, painter)
}

fn print_workbook(records: impl Iterator<Item = CsvRecord>, notes: Vec<String>) -> io::Result<()> {
    let mut book = Workbook::new(io::stdout());
    book.header(COLUMNS.map(|(name, kind)| (name.to_owned(), kind)).into())?;
    for record in records {
        book.row(&record)?;
    }
    book.finish(notes)
}

fn as_csv(records: impl Iterator<Item = CsvRecord>) -> Result<String, csv::Error> {
    let mut writer = csv::Writer::from_writer(Vec::new());
    writer.write_record(COLUMNS.map(|(name, _)| name))?;
    for record in records {
        writer.write_record(record.map(|it| spreadsheet::field(&it).into_owned()))?;
    }
    let bytes = writer.into_inner().map_err(|error| error.into_error())?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn values<S: Serializer>(lines: &BTreeMap<u64, BadLine>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(lines.values())
}

/// One at a time: as JSON values, the answers of a long list would take most of the memory.
fn with_lines<S: Serializer>(
    answers: &BTreeMap<u64, UploadSlipsResponse>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(answers.iter().map(|(line, answer)| {
        let mut slip = json::value(answer);
        slip["line"] = json!(line);
        slip
    }))
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn the_summary_counts_the_lines_that_were_left_out() {
        let mut left_out = LeftOut::default();
        left_out.add(2, "id", "is missing".to_owned());
        let text = left_out.around("", "", Painter::default());
        assert!(text.contains("1 not uploaded"), "{text}");
    }
}
