//! Removes a program that has ended.

use clap::Args;
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    hazard::{self, Hazard},
    ui::output::Style,
};
use quorate_policy::stored::Stored;
use quorate_proto::{admin::RemoveProgramRequest, ids::ProgramId};

use super::approval::awaits;

#[derive(Args, Debug)]
pub(crate) struct RemoveArgs {
    /// The program's id
    program: ProgramId,

    /// Erase its sales, also recent ones if its end was dated back. That cannot be undone
    #[arg(long)]
    yes: bool,
}

pub(super) async fn run(args: &RemoveArgs, context: &CliContext) -> Result<Exit, Failure> {
    let id = args.program;
    if !args.yes {
        Stored::read(context).await?.get(id)?;
    }
    let effect = format!("this erases every sale of program {id} for good, however recent");
    hazard::confirm([Hazard::new(effect, "--yes", args.yes).remedy("export its reports first")])?;
    let request = RemoveProgramRequest {
        program: id.to_string(),
    };
    let answer = context.change(request, AdminClient::remove_program).await?;
    context.show(&answer, |painter| {
        if answer.awaits_approval != 0 {
            return painter.paint(Style::Warning, &awaits(answer.awaits_approval));
        }
        painter.paint(Style::Good, &format!("program {id} is removed"))
            + "\n  the shards erase its records now; backups keep them until they are pruned"
    })
}
