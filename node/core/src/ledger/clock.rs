//! Sets a shard's clock back after a wrong leader's clock has moved it into the future.
//!
//! Nothing else lets a shard's time run backwards. Records keep their times: a person who bought in a future week has
//! used that week's ration.

use quorate_proto::{
    command::SetClockBack,
    outcome::{ClockOutcome, Outcome},
};

use super::{facts::ClockCorrection, step::Step};
use crate::limits;

/// Sets the clock to the time of this log entry if that is earlier, and records why.
pub(super) fn set_back(step: &mut Step<'_, '_>, command: &SetClockBack) -> Outcome {
    let before_ms = step.facts.clock_ms;
    let now_ms = before_ms.min(step.proposed_at_ms);
    if now_ms < before_ms {
        step.now_ms = now_ms;
        let facts = &mut step.facts;
        facts.clock_ms = now_ms;
        // Otherwise no acknowledged outbox row would be deleted until the old time is reached again.
        facts.outbox_trim_since_ms = facts.outbox_trim_since_ms.min(now_ms);
        facts.clock_corrections.push(ClockCorrection {
            before_ms,
            now_ms,
            operator: command.operator.clone(),
            reason: command.reason.clone(),
        });
        if facts.clock_corrections.len() > limits::CLOCK_CORRECTIONS_KEPT_MAX {
            facts.clock_corrections.remove(0);
        }
    }
    Outcome::Clock(ClockOutcome { before_ms, now_ms })
}
