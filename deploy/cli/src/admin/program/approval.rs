//! Changes of programs that need the approval of a second operator.

use clap::{Args, Subcommand};
use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{json, output::Style},
};
use quorate_policy::{stored::Stored, text};
use quorate_proto::{
    admin::{
        ApproveChangeRequest, DiscardChangeRequest, ListChangesRequest, PendingChange,
        RequireApprovalRequest,
    },
    program::Program,
};

use super::effect::Preview;

#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct ChangeArgs {
    /// The change, as `quorate admin program changes` shows it
    number: u64,
}

/// Whether a second operator must approve changes.
#[derive(Clone, Copy, Debug, Subcommand)]
pub(crate) enum ApprovalCommand {
    /// From now on, another operator must approve each change of a program
    Require,
    /// One operator may change programs again; another one must approve this, too
    Lift,
}

/// Lists what awaits approval, and what it would change.
pub(super) async fn list(context: &CliContext) -> Result<Exit, Failure> {
    let method = AdminClient::list_changes;
    let answer = context.admin(ListChangesRequest {}, method).await?;
    let stored = Stored::read(context).await?;
    let mut texts = Vec::new();
    let mut result = json::value(&answer);
    for (index, change) in answer.changes.iter().enumerate() {
        let mut text = description(change, &stored)?;
        if let Some(Preview { effect, .. }) = Preview::of_pending(change, &stored, context) {
            result["changes"][index]["effect"] = effect.to_json();
            text += &format!("\n\n{}", effect.table());
            text.extend(effect.warning().map(|it| format!("\nwarning: {it}")));
        }
        texts.push(text);
    }
    context.output.show(&result, |painter| {
        let rule = match answer.approval_required {
            true => "a second operator must approve changes of programs",
            false => "one operator may change programs",
        };
        if texts.is_empty() {
            return format!("{rule}; no change awaits approval");
        }
        let changes = answer.changes.iter().zip(&texts).map(|(change, text)| {
            let headline = format!("change {} by {}", change.number, change.operator);
            format!("{}\n{text}", painter.paint(Style::Strong, &headline))
        });
        changes.collect::<Vec<_>>().join("\n\n")
    })
}

fn description(change: &PendingChange, stored: &Stored) -> Result<String, Failure> {
    let Some(program) = &change.program else {
        return Ok("one operator may change programs again".to_owned());
    };
    if change.is_removed {
        return Ok(text::removal(&program.id));
    }
    if change.becomes_default {
        let present = stored.default.map_or_else(String::new, |id| id.to_string());
        let wanted = &program.id;
        return Ok(format!("~ default program: {present:?} → {wanted:?}"));
    }
    let wanted =
        Program::from_contract(program.clone(), change.supplement.as_ref()).map_err(|error| {
            Failure::unexpected(format!("cannot read the changed program: {error}"))
                .next("use a quorate of the gateway's version")
        })?;
    let mut lines = vec![format!("program {}", wanted.id())];
    lines.extend(text::differences(stored.find(wanted.id()), &wanted));
    let warnings = quorate_policy::warnings(&wanted).into_iter();
    lines.extend(warnings.map(|warning| format!("warning: {warning}")));
    if change.immediate {
        lines.push("at once, shard by shard".to_owned());
    }
    Ok(lines.join("\n"))
}

pub(super) async fn approve(args: ChangeArgs, context: &CliContext) -> Result<Exit, Failure> {
    let ChangeArgs { number } = args;
    let shown = super::effect::announce_pending(number, context).await?;
    let request = ApproveChangeRequest { number };
    let answer = context.change(request, AdminClient::approve_change).await?;
    context
        .output
        .show(&shown(json::value(&answer)), |painter| {
            painter.paint(Style::Good, &format!("change {number} is made"))
        })
}

pub(super) async fn discard(args: ChangeArgs, context: &CliContext) -> Result<Exit, Failure> {
    let ChangeArgs { number } = args;
    let request = DiscardChangeRequest { number };
    let answer = context.change(request, AdminClient::discard_change).await?;
    context.done(&answer, &format!("change {number} is discarded"))
}

pub(super) async fn require(
    command: ApprovalCommand,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let required = matches!(command, ApprovalCommand::Require);
    let request = RequireApprovalRequest { required };
    let answer = context
        .change(request, AdminClient::require_approval)
        .await?;
    context.show(&answer, |painter| {
        match (answer.awaits_approval, required) {
            (0, true) => painter.paint(
                Style::Good,
                "from now on, a second operator must approve changes of programs",
            ),
            (0, false) => painter.paint(Style::Good, "one operator may change programs"),
            (number, _) => painter.paint(Style::Warning, &awaits(number)),
        }
    })
}

/// What must happen to a change that is not made yet.
pub(super) fn awaits(number: u64) -> String {
    format!(
        "nothing is changed until another operator runs `quorate admin program approve {number}`"
    )
}
