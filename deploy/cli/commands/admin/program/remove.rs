//! Removes a program that has ended.

use quorate_client::AdminClient;
use quorate_proto::{admin::RemoveProgramRequest, ids::ProgramId};

use super::approval::awaits;
use crate::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::output::Style,
};

pub(super) async fn run(id: ProgramId, context: &CliContext) -> Result<Exit, Failure> {
    let request = RemoveProgramRequest {
        program: id.to_string(),
    };
    let answer = context.change(request, AdminClient::remove_program).await?;
    context.output.print_message(&answer, |painter| {
        if answer.awaits_approval != 0 {
            return painter.paint(Style::Warning, &awaits(answer.awaits_approval));
        }
        painter.paint(Style::Good, &format!("program {id} is removed"))
            + "\n  the shards erase its records now; backups keep them until they are pruned"
    })?;
    Ok(Exit::Ok)
}
