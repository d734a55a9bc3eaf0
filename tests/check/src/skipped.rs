//! Counts the answers about one holder that the model accepts without predicting them exactly.
//!
//! The search tries an operation many times, so they are counted here, from the operations alone. Each count is an upper bound.

use crate::{
    history::{Call, Outcome},
    limits::CHANGE_TIME_ERROR_MS_MAX,
    model::ration::Terms,
    operation::Operation,
    skips::{Excuse, Skips},
};

pub(crate) fn count(operations: &[Operation<'_>], terms: &Terms<'_>, skips: &mut Skips) {
    for operation in operations {
        let Some(outcome) = operation.outcome() else {
            continue;
        };
        match operation.record.1.call {
            Call::Slip { sold_ms, .. } => {
                let mut changes = terms.rule_changes(operation.decided_ms());
                let is_blurred = changes.any(|at_ms| terms.day(sold_ms) < terms.day(at_ms))
                    || operations.iter().any(|it| blurs(it, operation));
                skips.note(Excuse::UNTIMED_CHANGE, is_blurred);
            }
            Call::Settle { .. } | Call::Void { .. } | Call::Undo { .. } => {
                let is_believed = outcome == Outcome::TooLate
                    || (outcome == Outcome::TooManyToday && !terms.counts_daily_voids());
                skips.note(Excuse::BELIEVED_REFUSAL, is_believed);
            }
            Call::Check(_) | Call::Sell { .. } => {
                let is_believed = terms
                    .program
                    .rules
                    .iter()
                    .any(|rule| rule.may_deny.contains(&outcome));
                skips.note(Excuse::UNMODELLED_DENIAL, is_believed);
            }
            _ => {}
        }
    }
}

/// Whether a change of the register may have come before a slip's upload, and so close to its sale that their order is unknown.
fn blurs(change: &Operation<'_>, slip: &Operation<'_>) -> bool {
    let is_untimed = matches!(
        change.record.1.call,
        Call::Correct { .. } | Call::Hold { .. } | Call::Block { .. }
    );
    let is_near =
        |sold_ms: i64| sold_ms.abs_diff(change.at_ms) <= CHANGE_TIME_ERROR_MS_MAX.unsigned_abs();
    is_untimed
        && Some(change.start_us) <= slip.answered_us
        && matches!(slip.record.1.call, Call::Slip { sold_ms, .. } if is_near(sold_ms))
}
