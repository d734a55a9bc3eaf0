//! Shows what a version of a program would change: in its text, and for holders.

use quorate_client::AdminClient;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    hazard,
    ui::output::{Output, Style},
};
use quorate_policy::{
    Effect, Review, Warning,
    stored::{self, Stored},
    text,
};
use quorate_proto::{
    admin::{ListChangesRequest, PendingChange},
    ids::ProgramId,
    program::Program,
};
use serde_json::{Value, json};

use super::warnings::Warnings;

/// A change that has not been made yet.
pub(super) struct Preview {
    program: ProgramId,
    differences: Vec<String>,
    pub(super) effect: Effect,
}

impl Preview {
    /// `current` is `None` for a new program.
    pub(super) fn new(current: Option<&Program>, wanted: &Program, context: &CliContext) -> Self {
        let (mut wanted, now_ms) = (wanted.clone(), context.now_ms());
        if let Some(current) = current {
            wanted = wanted.without_rules_dropped_from(current, now_ms);
            wanted = with_period_of(current, &wanted).unwrap_or(wanted);
        }
        Self {
            program: wanted.id(),
            differences: text::differences(current, &wanted),
            effect: Effect::of(current, &wanted, now_ms),
        }
    }

    /// `None`: the change is not a version of a program that this build can read.
    pub(super) fn of_pending(
        change: &PendingChange,
        stored: &Stored,
        context: &CliContext,
    ) -> Option<Self> {
        let wanted = stored::proposed(change)?;
        Some(Self::new(stored.find(wanted.id()), &wanted, context))
    }

    /// Shows the effect and the warnings before the change is made. They go to stderr, so that stdout has only the result.
    pub(super) fn announce(&self, warnings: Vec<Warning>, output: Output) -> Warnings {
        if !self.differences.is_empty() {
            output.print_progress(&self.effect.table());
        }
        Warnings::show(warnings, output)
    }

    /// Prints it as the result of a command that changes nothing, and then fails for the hazards that are not accepted.
    pub(super) fn print(&self, review: Review, output: Output) -> Result<Exit, Failure> {
        let result = self.added_to(json!({ "program": self.program.to_string() }));
        let warnings = Warnings::show(
            review.warnings.into_iter().chain(self.effect.warning()),
            output,
        );
        output.print(&warnings.added_to(result), |painter| {
            if self.differences.is_empty() {
                return format!("{}: nothing would change", self.program);
            }
            let lines = self.differences.iter();
            let painted = lines.map(|line| match line.chars().next() {
                Some('+') => painter.paint(Style::Good, line),
                Some('-') => painter.paint(Style::Bad, line),
                _ => painter.paint(Style::Warning, line),
            });
            let painted = painted.collect::<Vec<_>>().join("\n");
            format!("{painted}\n\n{}", self.effect.table())
        })?;
        hazard::refuse(review.hazards).map(|()| Exit::Ok)
    }

    /// The JSON object with the further fields `changes` and `effect`.
    pub(super) fn added_to(&self, mut result: Value) -> Value {
        result["changes"] = json!(self.differences);
        result["effect"] = self.effect.to_json();
        result
    }
}

/// Shows the effect of a change that is about to be approved. Returns a function that adds it to the command's JSON.
pub(super) async fn announce_pending(
    number: u64,
    context: &CliContext,
) -> Result<impl FnOnce(Value) -> Value, Failure> {
    let listed = context.admin(ListChangesRequest {}, AdminClient::list_changes);
    let (listed, stored) = (listed.await?, Stored::read(context).await?);
    let change = listed.changes.iter().find(|it| it.number == number);
    let preview = change.and_then(|it| Preview::of_pending(it, &stored, context));
    let shown = preview.map(|it| {
        (
            it.announce(Vec::from_iter(it.effect.warning()), context.output),
            it,
        )
    });
    Ok(move |result| match shown {
        Some((warnings, preview)) => warnings.added_to(preview.added_to(result)),
        None => result,
    })
}

/// A file without `erase_after_days` keeps the period that the cluster has.
fn with_period_of(current: &Program, wanted: &Program) -> Option<Program> {
    let mut draft = wanted.to_draft();
    draft.erase_after_days = draft.erase_after_days.or(current.erase_after_days());
    Program::new(draft).ok()
}
