//! `quorate admin register`: files of holders, and one holder's row.

mod count;
mod guards;
mod history;
pub(super) mod import;
mod row;
mod undo;

use clap::Subcommand;
use quorate_common::{
    context::CliContext,
    exit::{EXIT_CODES_HELP, Exit, Failure},
};
use quorate_policy::stored::Stored;
use quorate_proto::{ids::ProgramId, program::Program};

use crate::counter::args::PersonArgs;

#[derive(Debug, Subcommand)]
pub(crate) enum RegisterCommand {
    /// Show the effect of a file of any size, and import it. Ends with exit code 2 if a row had to be left out
    #[command(after_help = EXIT_CODES_HELP)]
    Import(Box<import::ImportArgs>),
    /// List the last imports, with their files and counts
    Imports(history::ImportsArgs),
    /// Give the rows of an import their earlier values; later imports and corrections stay
    Undo(undo::UndoArgs),
    /// Count the holders by class
    Count(count::CountArgs),
    /// Show or change what the cluster demands of imports
    Guards(guards::GuardsArgs),
    /// Correct one holder's row; only a file of a later day replaces it
    Set(row::SetArgs),
    /// Show one holder's row
    Show(PersonArgs),
    /// Stop all sales to one holder, whatever is imported
    Hold(row::HoldArgs),
    /// End a hold
    Release(row::HoldArgs),
}

pub(crate) async fn run(command: RegisterCommand, context: &CliContext) -> Result<Exit, Failure> {
    match command {
        RegisterCommand::Import(args) => import::run(*args, context).await,
        RegisterCommand::Imports(args) => history::list(args, context).await,
        RegisterCommand::Undo(args) => undo::run(args, context).await,
        RegisterCommand::Count(args) => count::run(args, context).await,
        RegisterCommand::Guards(args) => guards::run(args, context).await,
        RegisterCommand::Set(args) => row::set(args, context).await,
        RegisterCommand::Show(args) => row::show(args, context).await,
        RegisterCommand::Hold(args) => row::hold(args, true, context).await,
        RegisterCommand::Release(args) => row::hold(args, false, context).await,
    }
}

/// The cluster's program, if it has a register.
async fn with_register(id: ProgramId, context: &CliContext) -> Result<Program, Failure> {
    let program = Stored::read(context).await?.get(id)?.clone();
    if !program.lists_limits() {
        let what = format!("program {id} has no register: none of its rules has a list `allow`");
        return Err(Failure::usage(what).next("choose another with --program"));
    }
    Ok(program)
}
