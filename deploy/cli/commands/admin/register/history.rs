//! `quorate admin register imports` and `undo`.

use clap::Args;
use quorate_client::AdminClient;
use quorate_proto::{
    admin::{
        ImportState, ListImportsRequest, RegisterImport, UndoImportRequest,
        count_register_request::Only,
    },
    ids::ProgramId,
    limits::PAGE_ROWS_MAX,
};
use quorate_shell::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        json,
        output::{Painter, Style, counted, counted_as, enum_word, table, thousands},
        progress, time,
    },
};
use serde::Serialize;

use super::count::{self, Counts};

#[derive(Args, Debug)]
pub(crate) struct ImportsArgs {
    /// The program [default: the context's]
    #[arg(long, value_name = "ID")]
    program: Option<ProgramId>,

    /// How many of the last imports are listed
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=i64::from(PAGE_ROWS_MAX)))]
    limit: u32,

    /// Leave out the imports after this one
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..))]
    through: Option<u32>,
}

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
}

pub(super) async fn list(args: ImportsArgs, context: &CliContext) -> Result<Exit, Failure> {
    let program = super::with_register(context.program(args.program)?, context).await?;
    let request = ListImportsRequest {
        program: program.id().to_string(),
        through: args.through.unwrap_or(0),
        limit: args.limit,
    };
    let answer = context.admin(request, AdminClient::list_imports).await?;
    context.output.print_message(&answer, |_| {
        if answer.imports.is_empty() {
            return format!(
                "no file with a number was imported into the register of {}",
                program.id()
            );
        }
        let rows = answer.imports.iter().map(|it| {
            let by = match &*it.approver {
                "" => it.operator.clone(),
                approver => format!("{}, {approver}", it.operator),
            };
            [
                it.number.to_string(),
                state(it),
                time::short(it.begun_at, program.zone()),
                by,
                it.dated.clone(),
                thousands(it.added),
                thousands(it.changed),
                thousands(it.ended + it.lacking),
                thousands(it.unchanged),
                it.file_sha256.chars().take(12).collect(),
                it.file_name.clone() + if it.is_complete { " (complete)" } else { "" },
            ]
        });
        let head = [
            "import",
            "state",
            "begun",
            "by",
            "dated",
            "added",
            "changed",
            "ended",
            "unchanged",
            "sha256",
            "file",
        ];
        table(head, &[0, 5, 6, 7, 8], rows)
    })?;
    Ok(Exit::Ok)
}

pub(super) async fn undo(args: UndoArgs, context: &CliContext) -> Result<Exit, Failure> {
    let program = super::with_register(context.program(args.program)?, context).await?;
    let (program, number) = (program.id().to_string(), args.number);
    let counts = count::count(&program, Some(Only::UndoneWith(number)), context).await?;
    let mut undo = Undo {
        dry_run: args.dry_run,
        awaits_approval: false,
        restored: counts.holders(),
        superseded: counts.superseded,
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
    context
        .output
        .print(&undo, |painter| undo.render(&program, number, painter))?;
    Ok(Exit::Ok)
}

/// Repeats a call that ends holders or undoes an import, until it has seen the whole register.
pub(super) async fn until_scanned(
    step: impl AsyncFn() -> Result<RegisterImport, Failure>,
    context: &CliContext,
) -> Result<RegisterImport, Failure> {
    let bar =
        progress::counter("changing, percent", 100, context.output).with_finish(progress::CLEAR);
    let mut has_begun = false;
    loop {
        let import = step().await.map_err(|failure| match failure.exit {
            // The code for an outage would say that nothing was done.
            Exit::Unavailable if has_begun => Failure::new(
                Exit::Unknown,
                format!("only a part is done: {}", failure.what),
            )
            .next("run it again, and it continues"),
            _ => failure,
        })?;
        if !matches!(import.state(), ImportState::Ending | ImportState::Undoing) {
            return Ok(import);
        }
        has_begun = true;
        bar.set_position(import.scanned_percent.into());
    }
}

impl Undo {
    fn render(&self, program: &str, number: u32, painter: Painter) -> String {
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
        let superseded = (self.superseded > 0).then(|| {
            let rows = counted_as(self.superseded, "row keeps", "rows keep");
            format!("note: {rows} a later correction")
        });
        let lines = [Some(headline), classes, superseded];
        lines.into_iter().flatten().collect::<Vec<_>>().join("\n")
    }
}

fn state(import: &RegisterImport) -> String {
    match import.state() {
        ImportState::Writing => "unfinished".to_owned(),
        ImportState::Written => "nobody ended yet".to_owned(),
        state @ (ImportState::Undoing | ImportState::Undone) => {
            enum_word(state.as_str_name(), "IMPORT_STATE_")
        }
        _ if !import.undone_by.is_empty() => format!("undo proposed by {}", import.undone_by),
        state => enum_word(state.as_str_name(), "IMPORT_STATE_"),
    }
}
