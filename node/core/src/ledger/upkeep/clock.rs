//! Sets a shard's clock back after a wrong leader's clock has moved it into the future.
//!
//! Nothing else lets a shard's time run backwards. [`redate`](crate::ledger::holder::redate) then corrects the records.

use quorate_proto::{
    command::SetClockBack,
    outcome::{ClockOutcome, Outcome},
};

use crate::{
    error::CoreError,
    ledger::{facts::ClockCorrection, sites::books::notes, step::Step},
    limits,
};

/// Sets the clock to the time of this log entry if that is earlier, and records why.
pub(crate) fn set_back(
    step: &mut Step<'_, '_>,
    command: &SetClockBack,
) -> Result<Outcome, CoreError> {
    let before_ms = step.facts.clock_ms;
    let now_ms = before_ms.min(step.proposed_at_ms);
    if now_ms < before_ms {
        step.now_ms = now_ms;
        let facts = &mut step.facts;
        facts.clock_ms = now_ms;
        // Otherwise no acknowledged outbox row would be deleted until the old time is reached again.
        facts.for_each_outbox(|it| it.outbox_trim_since_ms = it.outbox_trim_since_ms.min(now_ms));
        facts.clock_corrections.push(ClockCorrection {
            before_ms,
            now_ms,
            operator: command.operator.clone(),
            reason: command.reason.clone(),
        });
        if facts.clock_corrections.len() > limits::CLOCK_CORRECTIONS_KEPT_MAX {
            facts.clock_corrections.remove(0);
        }
        if facts.redates_records() {
            // Once the wrong dates have come, nothing tells them from right ones. So all records are corrected now.
            facts.erasure.get_or_insert_default().begin_sweep(now_ms);
        }
        notes::clock_set_back(step, before_ms)?;
    }
    Ok(Outcome::Clock(ClockOutcome { before_ms, now_ms }))
}
