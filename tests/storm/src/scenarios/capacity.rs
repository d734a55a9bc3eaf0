//! Finds the capacity: the highest rate at which 99 of 100 customers have their answer within 100 ms.

use std::time::Duration;

use anyhow::ensure;

use super::Plan;
use crate::{report::Outcome, stage::Stage};

const P99_MAX: Duration = Duration::from_millis(100);
const SHARE: f64 = 0.99;
/// A rate that every machine can serve.
const RATE_FIRST: f64 = 200.0;
const GROWTH: f64 = 1.6;
/// The search ends when the bounds are this close.
const PRECISION: f64 = 1.08;
/// A step with a late generator is repeated; so many in a row end the run.
const INVALID_MAX: u32 = 3;

/// Returns the result with the capacity.
pub(crate) async fn capacity(stage: &mut Stage, time: Duration) -> anyhow::Result<(Plan, Outcome)> {
    let (pharmacies, _) = stage.both().await?;
    let mut outcome = Outcome::default();
    let (mut good, mut bad) = (0.0, f64::INFINITY);
    let mut rate = RATE_FIRST;
    let (mut is_second_try, mut invalid) = (false, 0);
    while bad / good > PRECISION {
        let steps = stage
            .step("search", &[(&pharmacies, rate)], time / 2)
            .await?;
        let step = &steps[0];
        outcome.rows.push(step.row.clone());
        let holds = step.seen.sold_within(P99_MAX, step.measured) >= SHARE;
        invalid = if step.row.is_valid() { 0 } else { invalid + 1 };
        ensure!(
            invalid < INVALID_MAX,
            "the generator was saturated at {rate:.0} a second"
        );
        if invalid > 0 {
            continue;
        }
        // One stall of the machine would make the capacity too low, and all other scenarios too easy.
        is_second_try = !holds && !is_second_try;
        if is_second_try {
            continue;
        }
        match holds {
            true => good = rate,
            false => bad = rate,
        }
        rate = match bad.is_finite() {
            true => (good * bad).sqrt(),
            false => rate * GROWTH,
        };
        ensure!(
            good > 0.0,
            "a p99 of {P99_MAX:?} is exceeded at {RATE_FIRST} sales a second"
        );
    }
    let plan = Plan {
        capacity: good,
        time,
    };
    Ok((plan, outcome))
}
