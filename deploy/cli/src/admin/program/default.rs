//! Shows and changes the default program: that of tills, terminals and the public where they name none.

use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    hazard::{self, Hazard},
    ui::{json, output::Style},
};
use quorate_policy::{Warning, stored::Stored};
use quorate_proto::{admin::SetDefaultProgramRequest, ids::ProgramId, program::Program};
use serde_json::json;

use super::{approval::awaits, warnings::Warnings};

pub(super) async fn show(context: &CliContext) -> Result<Exit, Failure> {
    let default = Stored::read(context).await?.default;
    let result = json!({ "default_program": default.map(|id| id.to_string()) });
    context.output.show(&result, |_| match default {
        Some(id) => format!(
            "the default program is {id}{}",
            other_in_context(id, context)
        ),
        None => "there is no program; the first that is applied becomes the default".to_owned(),
    })
}

pub(super) async fn set(
    id: ProgramId,
    while_closed: bool,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let stored = Stored::read(context).await?;
    let sells = |program: &Program| {
        program
            .rule_at(context.now_ms())
            .is_some_and(|rule| !rule.closed)
    };
    let present = stored.default.and_then(|id| stored.find(id));
    let stops_sales = !sells(stored.get(id)?) && present.is_some_and(sells);
    let effect = stops_sales.then(|| {
        format!(
            "program {id} has no open rule now, so tills that follow the default can sell nothing"
        )
    });
    hazard::confirm(effect.iter().map(|effect| {
        Hazard::new(effect, "--while-closed", while_closed)
            .remedy("choose it once its first rule has begun")
    }))?;
    let warnings = Warnings::show(effect.map(Warning::new), context.output);
    let request = SetDefaultProgramRequest {
        program: id.to_string(),
    };
    let answer = context
        .change(request, AdminClient::set_default_program)
        .await?;
    let mut result = warnings.added_to(json::value(&answer));
    result["default_program"] = match answer.awaits_approval {
        0 => id.as_str().into(),
        _ => answer.previous.as_str().into(),
    };
    context.output.show(&result, |painter| {
        if answer.awaits_approval != 0 {
            return painter.paint(Style::Warning, &awaits(answer.awaits_approval));
        }
        let headline = if answer.previous == id.as_str() {
            format!("the default program is {id} already")
        } else {
            format!(
                "the default program is now {id}; it was {}",
                answer.previous
            )
        };
        painter.paint(Style::Good, &headline) + &other_in_context(id, context)
    })
}

/// A further line if the commands of this context use another program than the default.
fn other_in_context(default: ProgramId, context: &CliContext) -> String {
    match context.program(None) {
        Ok(own) if own != default => {
            let file = context.file.path.display();
            format!("\n  commands that name no program use {own}, as {file} says")
        }
        _ => String::new(),
    }
}
