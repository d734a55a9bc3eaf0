//! What a portal may do to a register: add a holder who has no row, and replace a card.
//!
//! Invariant: no call changes the values of a row that exists, so a portal cannot bring back a holder who was ended.

use quorate_proto::{
    desk::DeskAction,
    outcome::Outcome,
    portal::{PortalCall, PortalJob, PortalOutcome, PortalResult},
    register::{RegisterRow, update::RowUpdate},
};

use super::edit::{self, Edit};
use crate::{
    keys,
    ledger::{errors::Undecided, reports::portal_days, rows, step::Step},
};

/// Decides one call, and counts it.
pub(crate) fn decide(step: &mut Step<'_, '_>, call: &PortalCall) -> Result<Outcome, Undecided> {
    let (citizen, program) = (&call.citizen, &call.program);
    step.check_person(citizen, program)?;
    let known = step.required_program(program)?;
    let today = known.calendar.day(step.now_ms)?;
    let record = rows::load_record(&*step.overlay, &keys::citizen(citizen, program))?;
    let mut row = edit::row_of(&record);

    let refusal = PortalResult::refusal(&row, row.entitlement.class_on(today.date), &call.classes);
    let (result, action) = match edit_for(&call.job, &row, refusal) {
        Ok((edit, action)) => {
            row = super::change(step, citizen, program, edit)?.row;
            (PortalResult::Done, Some(action))
        }
        Err(result) => (result, result.has_card().then_some(DeskAction::Lookup)),
    };
    portal_days::count(step, today.number, &call.portal, action)?;
    Ok(Outcome::Portal(PortalOutcome {
        result,
        class: row.entitlement.class_on(today.date),
        members: row.entitlement.members_on(today.date),
        card_serial: row.card_serial,
    }))
}

/// The edit that a job makes, and what it counts as. The error is the result of a job that changes nothing.
fn edit_for(
    job: &PortalJob,
    row: &RegisterRow,
    refusal: Option<PortalResult>,
) -> Result<(Edit, DeskAction), PortalResult> {
    match (job, refusal) {
        (PortalJob::Register(values, scheme), Some(PortalResult::NotRegistered)) => {
            let statement = RowUpdate {
                scheme: Some(*scheme),
                ..RowUpdate::new(**values, 0)
            };
            Ok((Edit::Correction(statement, None), DeskAction::NewRow))
        }
        (_, Some(refusal)) => Err(refusal),
        (PortalJob::Register(values, _), None) if **values != row.entitlement => {
            Err(PortalResult::OtherValues)
        }
        (
            PortalJob::ReplaceCard {
                lost_serial,
                below_serial,
            },
            None,
        ) if row.card_serial <= *lost_serial => Ok((Edit::Block(*below_serial), DeskAction::Card)),
        (_, None) => Err(PortalResult::Unchanged),
    }
}
