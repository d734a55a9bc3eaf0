//! `quorate void` for a slip of this terminal. It needs neither the ID nor a connection.

use quorate_client::Terminal;
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        counter,
        output::{Style, facts},
    },
};
use quorate_proto::{
    ids::RequestId,
    v1::{VoidRefusal, VoidResponse},
};
use quorate_terminal::{Entry, PointOfSale, SharedJournal, Slips, UndoError, UndoState};
use serde_json::json;

use super::{open, slip_text};
use crate::counter::goods::Goods;

/// Whether a void of this sale goes through the journal. Given an ID, a slip that is in the ledger is undone as any other sale.
pub(crate) fn is_in_journal(slips: &Slips, sale: RequestId, has_id: bool) -> bool {
    let was_never_recorded = |entry: &Entry| slips.undo(sale).is_some() && !entry.is_accepted();
    slips
        .find(sale)
        .is_some_and(|entry| !has_id || slips.waits(sale) || was_never_recorded(entry))
}

pub(crate) async fn run(
    sale: RequestId,
    request_id: RequestId,
    context: &CliContext,
) -> Result<Exit, Failure> {
    open::with_terminal(context, async |it| {
        undo(it, sale, request_id, context).await
    })
    .await
}

async fn undo(
    terminal: &PointOfSale<Terminal>,
    sale: RequestId,
    request_id: RequestId,
    context: &CliContext,
) -> Result<Exit, Failure> {
    let patience = open::patience(context);
    let state = terminal
        .undo(sale, request_id, patience)
        .await
        .map_err(failure)?;
    let journal = terminal.journal().lock();
    let slips = journal.slips();
    let (entry, undo) = slips
        .find(sale)
        .zip(slips.undo(sale))
        .ok_or(UndoError::NoSlip)
        .map_err(failure)?;
    let slip = entry.slip.message();
    let mut answer = undo.answer.clone().unwrap_or_default();
    answer.request_id = undo.request_id.to_string();
    let is_refused = matches!(state, UndoState::Refused(_));
    if !is_refused {
        (answer.voided, answer.quantity) = (true, slip.quantity);
        answer.set_refusal(VoidRefusal::Unspecified);
    }
    let goods = Goods::of_slip(slip, slips.programs());
    let mut value = goods.with(&answer);
    value["slip"] = json!(slip.sequence);
    value["waiting"] = json!(state == UndoState::Waiting);
    context.output.print(&value, |painter| {
        let summary = goods
            .program
            .and_then(|program| slips.summary(program).cloned());
        let units = counter::goods(
            &summary.unwrap_or_default(),
            &goods.named(entry.slip.lines()),
        );
        let headline = match state {
            UndoState::Undone => painter.paint(Style::Good, &format!("UNDONE: {units} given back")),
            UndoState::Refused(_) => {
                painter.paint(Style::Bad, &slip_text::undo_in_words(state, entry))
            }
            _ => painter.paint(
                Style::Warning,
                &format!("UNDONE ON PAPER: {units} given back"),
            ),
        };
        let mut details = goods.facts();
        details.push(("slip", slip.sequence.to_string()));
        details.push(("request", answer.request_id.clone()));
        if state == UndoState::Waiting {
            details.push((
                "next",
                "`quorate terminal hand-in` undoes it in the ledger".to_owned(),
            ));
        }
        format!("{headline}\n{}", facts(details))
    })?;
    Ok(Exit::granted(!is_refused))
}

/// Notes for `quorate terminal slips` that a recorded slip was undone. The void stands even if that fails.
pub(super) fn note_in(
    journal: Result<SharedJournal, Failure>,
    sale: RequestId,
    request_id: RequestId,
    answer: &VoidResponse,
) {
    let noted = journal.and_then(|journal| {
        let mut journal = journal.lock();
        let noted = journal.note_void(sale, request_id, answer.clone());
        noted
            .and_then(|()| journal.sync())
            .map_err(|error| Failure::unexpected(error.to_string()))
    });
    if let Err(error) = noted {
        tracing::warn!(
            error = error.what,
            "the sale is undone, but the journal does not show it: undo it again if the cluster is restored"
        );
    }
}

/// The same for programs.
pub(super) fn to_json(state: UndoState) -> serde_json::Value {
    match state {
        UndoState::Undone => json!({ "state": "undone", "refusal": null }),
        UndoState::Refused(refusal) => {
            json!({ "state": "refused", "refusal": refusal.as_str_name() })
        }
        _ => json!({ "state": "waiting", "refusal": null }),
    }
}

/// The exit code and the advice for a slip that was not undone.
fn failure(error: UndoError) -> Failure {
    match error {
        UndoError::Journal(_) => Failure::unexpected(error.to_string()).next("nothing was undone"),
        _ => Failure::usage(error.to_string()),
    }
}
