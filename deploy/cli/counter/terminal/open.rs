//! Opens the context's terminal and its journal.

use std::time::Duration;

use quorate_client::Terminal;
use quorate_link::Env;
use quorate_proto::ids::ProgramId;
use quorate_shell::{context::CliContext, exit::Failure};
use quorate_terminal::{PointOfSale, SetupError, SharedJournal, file::OpenError, limits};

use crate::counter::goods;

/// The journal of the context's terminal. Logs what it had to skip.
pub(super) fn journal(context: &CliContext) -> Result<SharedJournal, Failure> {
    SharedJournal::open(context.file.journal()?).map_err(|error| match error {
        SetupError::File(OpenError::InUse(_)) => {
            Failure::usage(error.to_string()).next("use the program that has it open, or end it")
        }
        SetupError::File(_) => Failure::usage(error.to_string()),
        _ => Failure::unexpected(error.to_string()),
    })
}

/// The context's terminal with its journal.
pub(super) fn point_of_sale(context: &CliContext) -> Result<PointOfSale<Terminal>, Failure> {
    let terminal = context.terminal()?;
    let first_key = context.file.sealing_key()?;
    let journal = journal(context)?;
    Ok(PointOfSale::new(terminal, journal, first_key, env(context)))
}

/// With the clock of the cluster, if the cluster has a clock of its own.
pub(super) fn env(context: &CliContext) -> Env {
    context.file.on_cluster_clock(&context.env)
}

/// How long a customer waits for a gateway.
pub(super) fn patience(context: &CliContext) -> Duration {
    context.time_limit.min(limits::ONLINE_PATIENCE)
}

/// The cluster's default program, or the one that the journal remembers.
pub(super) async fn default_program(
    is_on_paper: bool,
    context: &CliContext,
) -> Result<ProgramId, Failure> {
    let terminal = point_of_sale(context)?;
    let default = if is_on_paper {
        terminal
            .journal()
            .lock()
            .slips()
            .programs()
            .first()
            .map(|it| it.id)
    } else {
        terminal.default_program(patience(context)).await?
    };
    default.ok_or_else(goods::no_default)
}
