//! `quorate admin register imports`, and how far an import is.

use clap::Args;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        output::{enum_word, table, thousands},
        progress, time,
    },
};
use quorate_proto::{
    admin::{ImportState, ListImportsRequest, RegisterImport},
    ids::ProgramId,
    limits::PAGE_ROWS_MAX,
};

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

pub(super) async fn list(args: ImportsArgs, context: &CliContext) -> Result<Exit, Failure> {
    let program = super::with_register(context.program(args.program)?, context).await?;
    let request = ListImportsRequest {
        program: program.id().to_string(),
        through: args.through.unwrap_or(0),
        limit: args.limit,
        ..ListImportsRequest::default()
    };
    let answer = context.admin(request, AdminClient::list_imports).await?;
    context.show(&answer, |_| {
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
                it.file_name.clone()
                    + match (it.is_complete, it.ends_unlisted) {
                        (false, _) => "",
                        (true, false) => " (complete)",
                        (true, true) => " (complete, ends unlisted holders)",
                    },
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
    })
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

/// Whether it has begun, and is not undone.
pub(super) fn stands(import: &RegisterImport) -> bool {
    !matches!(
        import.state(),
        ImportState::AwaitsApproval | ImportState::Undoing | ImportState::Undone
    )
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
