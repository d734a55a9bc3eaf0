//! `quorate admin register undo`: takes an import back, and names what that leaves to the operator.

use clap::Args;
use jiff::tz::TimeZone;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        json,
        output::{Painter, Style, counted, counted_as, table, thousands},
        time,
    },
};
use quorate_proto::{
    admin::{
        CountRegisterRequest, ImportState, RegisterImport, UndoImportRequest,
        count_register_request::Only,
    },
    ids::ProgramId,
    limits::{IMPORTS_REMEMBERED, UNDO_SLIPS_LISTED_MAX},
};
use quorate_setup::register_import;
use serde::Serialize;

use super::{
    count::{self, Counts},
    history::{stands, until_scanned},
};

/// Slips that are listed as text.
const SLIPS_LISTED: usize = 20;

#[derive(Args, Debug)]
pub(crate) struct UndoArgs {
    /// The import, as `quorate admin register imports` shows it
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    number: u32,

    /// The program [default: the context's]
    #[arg(long, value_name = "ID")]
    program: Option<ProgramId>,

    /// Why; for the audit log
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,

    /// Show the effect, but change nothing
    #[arg(long)]
    dry_run: bool,
}

/// What an undo would do, or has done.
#[derive(Serialize)]
struct Undo {
    dry_run: bool,
    awaits_approval: bool,
    restored: u64,
    superseded: u64,
    restored_by_class: Counts,
    /// As it is afterwards; `null` in a dry run.
    import: serde_json::Value,
    /// Rows that the import has changed, and that no longer remember it.
    forgotten: u64,
    import_again: Vec<Repeat>,
    flagged_slips: Vec<serde_json::Value>,
}

/// A later import that must be made again.
#[derive(Serialize)]
struct Repeat {
    number: u32,
    file_name: String,
    dated: String,
    complete: bool,
}

pub(super) async fn run(args: UndoArgs, context: &CliContext) -> Result<Exit, Failure> {
    let program = super::with_register(context.program(args.program)?, context).await?;
    let imports = register_import::history(&program, context).await?.imports;
    let (zone, program, number) = (program.zone(), program.id().to_string(), args.number);
    let request = CountRegisterRequest {
        program: program.clone(),
        only: Some(Only::UndoneWith(number)),
        ..CountRegisterRequest::default()
    };
    let counts = count::count(request, None, context).await?;
    let own = imports.iter().find(|it| it.number == number);
    let is_overwritten = |own: &&RegisterImport| {
        imports.iter().any(|it| {
            it.number > number && it.dated >= own.dated && it.state() != ImportState::AwaitsApproval
        })
    };
    let mut undo = Undo {
        dry_run: args.dry_run,
        awaits_approval: false,
        restored: counts.holders(),
        superseded: counts.superseded,
        forgotten: own
            .filter(is_overwritten)
            .map_or(0, |it| forgotten(it, &counts)),
        import_again: own.map(|it| to_repeat(it, &imports)).unwrap_or_default(),
        flagged_slips: counts.slips.iter().map(json::value).collect(),
        restored_by_class: counts,
        import: serde_json::Value::Null,
    };
    if !args.dry_run {
        let request = UndoImportRequest {
            program: program.clone(),
            number,
            reason: args.reason.unwrap_or_default(),
        };
        let step = async || {
            let undone = context.change(request.clone(), AdminClient::undo_import);
            Ok(undone.await?.import.unwrap_or_default())
        };
        let import = until_scanned(step, context).await?;
        undo.awaits_approval = import.state() != ImportState::Undone;
        if !undo.awaits_approval {
            // With what an earlier run has restored.
            undo.restored = undo.restored.max(import.restored);
        }
        undo.import = json::value(&import);
    }
    context.output.print(&undo, |painter| {
        undo.render(&program, number, zone, painter)
    })?;
    Ok(Exit::complete(undo.forgotten == 0))
}

/// The rows that an import has changed, less those that this run or an earlier one has found.
fn forgotten(import: &RegisterImport, found: &Counts) -> u64 {
    let changed = import.added + import.changed + import.ended + import.lacking;
    changed
        .saturating_sub(found.holders() + import.restored + found.superseded.max(import.superseded))
}

/// The later imports whose work an undo may remove, oldest first.
///
/// An older file has left no mark on the rows of the undone import, and a complete one none on the holders that were already ended.
/// Repeating one of them overwrites the later files of its day, so those follow.
fn to_repeat(undone: &RegisterImport, newest_first: &[RegisterImport]) -> Vec<Repeat> {
    let mut repeats = Vec::<Repeat>::new();
    for later in newest_first
        .iter()
        .rev()
        .filter(|it| it.number > undone.number && stands(it))
    {
        let was_kept_out = later.dated < undone.dated
            && (later.unchanged + later.outdated > 0 || later.state() != ImportState::Done);
        if was_kept_out || later.is_complete || repeats.iter().any(|it| it.dated == later.dated) {
            repeats.push(Repeat {
                number: later.number,
                file_name: later.file_name.clone(),
                dated: later.dated.clone(),
                complete: later.is_complete,
            });
        }
    }
    repeats
}

impl Undo {
    fn render(&self, program: &str, number: u32, zone: &TimeZone, painter: Painter) -> String {
        let rows = counted(self.restored, "row");
        let headline = if self.dry_run {
            let text = format!(
                "dry run: undoing import {number} would restore {rows}; nothing was changed"
            );
            painter.paint(Style::Good, &text)
        } else if self.awaits_approval {
            let text = format!(
                "nothing is changed until another operator runs `quorate admin register undo {number} --program {program}`, which would restore {rows}"
            );
            painter.paint(Style::Warning, &text)
        } else if self.forgotten > 0 {
            painter.paint(
                Style::Warning,
                &format!("import {number} could not be undone in full: {rows} restored"),
            )
        } else {
            painter.paint(
                Style::Good,
                &format!("import {number} is undone: {rows} restored"),
            )
        };
        let classes = self
            .restored_by_class
            .rows()
            .map(|(class, holders)| [class, thousands(holders)]);
        let classes = (self.restored_by_class.holders() > 0)
            .then(|| table(["class today", "holders"], &[1], classes));
        let notes = self
            .notes(program, number)
            .chain(self.slips(zone))
            .map(|it| painter.paint(Style::Warning, &format!("note: {it}")));
        [headline]
            .into_iter()
            .chain(classes)
            .chain(notes)
            .collect::<Vec<_>>()
            .join("\n")
    }

    fn notes(&self, program: &str, number: u32) -> impl Iterator<Item = String> {
        let superseded = (self.superseded > 0).then(|| {
            let rows = counted_as(self.superseded, "row keeps", "rows keep");
            format!("{rows} a later correction or import, also with values that it did not state; `quorate admin register imports` lists the imports")
        });
        let forgotten = (self.forgotten > 0).then(|| {
            let rows = counted(self.forgotten, "row");
            format!("{rows} cannot be restored, because a row remembers at most its last {IMPORTS_REMEMBERED} imports: if they are wrong, import a correct file under today's date")
        });
        let repeats = self.import_again.iter().map(move |it| {
            let command = if it.complete { "quorate admin register import FILE --complete" } else { "quorate admin register import FILE" };
            format!(
                "import {} may depend on rows of import {number}: after the undo, run `{command} --program {program}` again, with the date {}, the file {} and its other options",
                it.number, it.dated, it.file_name
            )
        });
        superseded.into_iter().chain(forgotten).chain(repeats)
    }

    fn slips(&self, zone: &TimeZone) -> Option<String> {
        let slips = &self.restored_by_class.slips;
        let rows = slips.iter().take(SLIPS_LISTED).map(|it| {
            [
                time::short(it.sold_at, zone),
                it.site_code.clone(),
                it.request_id.clone(),
            ]
        });
        let at_least = if slips.len() == UNDO_SLIPS_LISTED_MAX {
            "at least "
        } else {
            ""
        };
        let more = if slips.len() > SLIPS_LISTED {
            "\n`-o json` lists more"
        } else {
            ""
        };
        (!slips.is_empty()).then(|| {
            format!(
                "{at_least}{} flagged in the reports and statements, although the cause may be this import:\n{}{more}",
                counted_as(slips.len() as u64, "slip stays", "slips stay"),
                table(["sold", "site", "request"], &[], rows)
            )
        })
    }
}
