//! Counts what the shadow rules of a program would have decided.

use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        output::{self, Style},
        show,
    },
};
use quorate_proto::{admin::GetShadowCountsRequest, ids::ProgramId};

pub(super) async fn run(program: ProgramId, context: &CliContext) -> Result<Exit, Failure> {
    let request = GetShadowCountsRequest {
        program: program.to_string(),
    };
    let method = AdminClient::get_shadow_counts;
    let counts = context.admin(request, method).await?;
    let complete = counts.shards_counted == counts.shards_total;
    context.output.print_message(&counts, |painter| {
        let rows = counts.rules.iter().map(|rule| {
            let denied: u64 = rule.would_deny.iter().map(|denials| denials.count).sum();
            [
                rule.rule.clone(),
                rule.evaluated.to_string(),
                denied.to_string(),
                show::denials(&rule.would_deny),
                rule.would_grant.to_string(),
            ]
        });
        let table = output::table(
            ["rule", "evaluated", "would deny", "reasons", "would grant"],
            &[1, 2, 4],
            rows,
        );
        let shards = format!(
            "{} of {} shards",
            counts.shards_counted, counts.shards_total
        );
        let style = match complete {
            true => Style::Faint,
            false => Style::Warning,
        };
        match counts.rules.is_empty() {
            true => format!("no shadow rule of {program} was counted, in {shards}"),
            false => {
                let scope = format!(
                    "program {program}: online sales, and people whom a check turned away; {shards}"
                );
                format!("{table}\n{}", painter.paint(style, &scope))
            }
        }
    })?;
    // A sum without every shard is not the answer.
    Ok(match complete {
        true => Exit::Ok,
        false => Exit::Unavailable,
    })
}
