//! `quorate admin register import`.

use std::path::{Path, PathBuf};

use clap::Args;
use jiff::civil::Date;
use quorate_client::AdminError;
use quorate_files::{Findings, Sheets, Source, TableError};
use quorate_proto::{
    admin::{ImportRegisterRequest, ImportRegisterResponse},
    ids::ProgramId,
    program::Program,
};
use quorate_setup::register_file::{Reading, RegisterFile, day_of};
use quorate_shell::{
    context::CliContext,
    exit::{Exit, Failure},
    process,
    sheet_args::SheetArgs,
    ui::{
        output::{Painter, Style, counted, counted_as, facts, table, thousands},
        progress, time,
    },
};
use serde::Serialize;

/// Bad rows that are listed as text, and in JSON.
const BAD_ROWS_LISTED: usize = 20;
const BAD_ROWS_KEPT: usize = 10_000;

/// Where no bar is shown, a line is printed after this many rows: about one a minute.
const PROGRESS_ROWS: u64 = 1_000_000;

#[derive(Args, Debug)]
pub(crate) struct ImportArgs {
    /// CSV, .xlsx, .xls or .ods with the columns id and class, and optionally members, until and then
    file: PathBuf,

    /// The program [default: the context's]
    #[arg(long, value_name = "ID")]
    program: Option<ProgramId>,

    /// The day whose state the file has. Rows of later files, and corrections from that day on, stay [default: the day on which the
    /// file was last changed]
    #[arg(long, value_name = "DATE", value_parser = time::parse_date)]
    dated: Option<Date>,

    /// The scheme of the IDs [default: the program's only one, or else the context's]
    #[arg(long, value_name = "SCHEME")]
    id_scheme: Option<String>,

    #[command(flatten)]
    sheets: SheetArgs,

    /// Continue an import that has stopped: earlier lines are only checked. With --all-sheets, line 5 of the second sheet is 20000005
    #[arg(long, value_name = "N", default_value_t = 1)]
    from_line: u64,

    /// Check every row, and change nothing
    #[arg(long)]
    dry_run: bool,
}

/// What an import has done.
#[derive(Debug, Default, Serialize)]
struct Report {
    program: String,
    dated: String,
    dry_run: bool,
    valid: u64,
    added: u64,
    replaced: u64,
    unchanged: u64,
    outdated: u64,
    /// The first ones.
    left_out: Vec<LeftOut>,
    left_out_count: u64,
    notes: Vec<String>,
    #[serde(skip_serializing_if = "Sheets::is_empty")]
    sheets: Sheets,
    /// The first line whose row may not be in place.
    #[serde(skip)]
    next_line: u64,
}

#[derive(Debug, Serialize)]
struct LeftOut {
    line: u64,
    /// Empty: the line as a whole.
    column: String,
    message: String,
}

pub(super) async fn run(args: ImportArgs, context: &CliContext) -> Result<Exit, Failure> {
    let path = &args.file;
    let source = Source::file(path).map_err(|error| unreadable(path, &error))?;
    let program = super::with_register(context.program(args.program)?, context).await?;
    let env = context.file.on_cluster_clock(&context.env);
    let dated = args
        .dated
        .unwrap_or_else(|| day_of(path, &program, env.unix_ms()));
    let mut report = Report {
        program: program.id().to_string(),
        dated: dated.to_string(),
        dry_run: args.dry_run,
        next_line: args.from_line,
        ..Report::default()
    };
    let file = RegisterFile {
        source: args.sheets.choose(source),
        scheme: scheme(args.id_scheme, &program, context)?,
        program,
        from_line: args.from_line,
    };
    let (reading, interrupted) = (file.read(&env)?, process::shutdown_signal()?);
    let imported = tokio::select! {
        biased;
        imported = import(reading, path, &mut report, context) => imported,
        () = interrupted => Err(Failure::new(Exit::Unknown, "it was interrupted")),
    };
    report.add_findings(imported.map_err(|cause| report.stopped_by(cause))?);
    if report.valid == 0 && report.left_out_count == 0 {
        let from = (args.from_line > 1).then(|| format!(" from line {} on", args.from_line));
        let what = format!("{} has no rows{}", path.display(), from.unwrap_or_default());
        return Err(Failure::usage(what));
    }
    context
        .output
        .print(&report, |painter| report.render(painter))?;
    Ok(match report.left_out_count {
        0 => Exit::Ok,
        _ => Exit::Usage,
    })
}

async fn import(
    reading: Reading,
    path: &Path,
    report: &mut Report,
    context: &CliContext,
) -> Result<Findings, Failure> {
    let Reading {
        mut batches,
        last_lines,
        findings,
    } = reading;
    // A file without a valid row does not reach the cluster or its audit log.
    if let Some(rows) = batches.recv().await {
        let start = ImportRegisterRequest {
            program: report.program.clone(),
            dated: report.dated.clone(),
            dry_run: report.dry_run,
            rows,
        };
        let (operator, output) = (context.operator()?, context.output);
        let bar = progress::ticker("rows", output);
        let shown = bar.clone();
        let answered = move |answer| {
            let before = report.valid;
            report.add(answer, last_lines.try_recv().ok());
            shown.set_position(report.valid);
            if shown.is_hidden() && before / PROGRESS_ROWS < report.valid / PROGRESS_ROWS {
                let (rows, line) = (thousands(report.valid), report.next_line);
                output.print_progress(&format!("{rows} rows; next is line {line}"));
            }
        };
        let imported = operator.import_register(start, batches, context.time_limit, answered);
        let imported = imported.await;
        bar.finish_and_clear();
        imported.map_err(|error| match error.source {
            // Earlier rows may be in place, which the code for an outage would deny.
            AdminError::Unavailable(outage) if error.rows_done > 0 => {
                Failure::from(AdminError::OutcomeUnknown(outage))
            }
            cause => cause.into(),
        })?;
    }
    let read = findings.await;
    let read = read.map_err(|_| Failure::unexpected("the reading thread has ended"))?;
    read.map_err(|error| unreadable(path, &error))
}

fn unreadable(path: &Path, error: &TableError) -> Failure {
    Failure::usage(format!("cannot read {}: {error}", path.display()))
}

/// The scheme of the IDs in a file.
pub(in crate::commands::admin) fn scheme(
    named: Option<String>,
    program: &Program,
    context: &CliContext,
) -> Result<String, Failure> {
    let schemes: Vec<_> = program.id_scheme_names().collect();
    let scheme = match (&named, &schemes[..]) {
        (Some(named), _) => named.as_str(),
        (None, [only]) => *only,
        (None, _) => context.file.value.id_scheme.as_str(),
    };
    if !schemes.contains(&scheme) {
        let what = format!(
            "program {} has the ID schemes {}",
            program.id(),
            schemes.join(", ")
        );
        return Err(Failure::usage(what).next("name that of the file with --id-scheme"));
    }
    Ok(scheme.to_owned())
}

impl Report {
    fn add(&mut self, answer: ImportRegisterResponse, last_line: Option<u64>) {
        self.next_line = last_line.map_or(self.next_line, |line| line + 1);
        self.valid += u64::from(answer.valid);
        self.added += u64::from(answer.added);
        self.replaced += u64::from(answer.replaced);
        self.unchanged += u64::from(answer.unchanged);
        self.outdated += u64::from(answer.outdated);
        self.left_out_count += answer.refused.len() as u64;
        self.left_out
            .extend(answer.refused.into_iter().map(|row| LeftOut {
                line: row.line,
                column: row.field,
                message: row.message,
            }));
        self.left_out.truncate(BAD_ROWS_KEPT);
    }

    fn add_findings(&mut self, findings: Findings) {
        self.notes = findings.notes();
        self.sheets = findings.sheets;
        self.left_out_count += findings.bad_count as u64;
        self.left_out
            .extend(findings.bad_lines.into_iter().map(|row| LeftOut {
                line: row.line,
                column: row.column.to_owned(),
                message: row.message,
            }));
        self.left_out.sort_by_key(|row| row.line);
        self.left_out.truncate(BAD_ROWS_KEPT);
    }

    /// Says how to continue, if any row is in place.
    fn stopped_by(&self, cause: Failure) -> Failure {
        if self.valid == 0 || self.dry_run {
            return cause;
        }
        let what = format!(
            "the import stopped after {}: {}",
            counted(self.valid, "row"),
            cause.what
        );
        let (dated, line) = (&self.dated, self.next_line);
        Failure { what, ..cause }.next(format!(
            "run it again, or continue with --dated {dated} --from-line {line}"
        ))
    }

    fn render(&self, painter: Painter) -> String {
        let program = &self.program;
        let mut about = vec![("dated", self.dated.clone())];
        let headline = if self.dry_run {
            let rows = counted_as(self.valid, "row is", "rows are");
            format!("dry run: {rows} valid for {program}; nothing was changed")
        } else {
            about.extend([
                ("added", thousands(self.added)),
                ("replaced", thousands(self.replaced)),
                ("unchanged", thousands(self.unchanged)),
                ("outdated", thousands(self.outdated)),
            ]);
            let rows = counted_as(self.valid, "row was", "rows were");
            format!("{rows} imported into the register of {program}")
        };
        about.push(("left out", thousands(self.left_out_count)));
        let mut text = format!(
            "{}\n{}",
            painter.paint(Style::Good, &headline),
            facts(about)
        );
        if !self.left_out.is_empty() {
            let rows = self.left_out.iter().take(BAD_ROWS_LISTED);
            let rows = rows.map(|row| {
                [
                    self.sheets.short(row.line),
                    row.column.clone(),
                    row.message.clone(),
                ]
            });
            let title = painter.paint(Style::Warning, "these rows were left out:");
            text += &format!(
                "\n\n{title}\n{}",
                table(["line", "column", "why"], &[0], rows)
            );
        }
        let (more, kept) = (
            self.left_out_count.saturating_sub(BAD_ROWS_LISTED as u64),
            self.left_out.len(),
        );
        if more > 0 {
            text += &format!("\nand {more} more: `-o json` lists {kept}");
        }
        let outdated = "outdated rows keep the values of a later file or correction".to_owned();
        for note in self
            .notes
            .iter()
            .chain((self.outdated > 0).then_some(&outdated))
        {
            text.push('\n');
            text += &painter.paint(Style::Warning, &format!("note: {note}"));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_import_that_stops_names_the_line_after_the_last_answer() {
        let mut report = Report {
            dated: "2026-05-14".to_owned(),
            ..Report::default()
        };
        let stopped = |report: &Report| report.stopped_by(Failure::usage("lost")).to_string();
        assert_eq!(stopped(&report), "lost");
        let answer = ImportRegisterResponse {
            valid: 10_000,
            ..ImportRegisterResponse::default()
        };
        report.add(answer, Some(10_007));
        assert!(stopped(&report).ends_with("--dated 2026-05-14 --from-line 10008"));
    }
}
