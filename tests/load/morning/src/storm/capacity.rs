//! Finds the capacity: the rate at which 99 of 100 customers have their answer within 100 ms.
//!
//! The speed of a virtual core varies, and a new cluster is faster than one that has tables to search and rows to delete. So the
//! highest rate that holds once would be too high for the rest of the run. Instead, the rate rises after each step that holds, and
//! falls after each that does not. The capacity is the median of the last rates.

use anyhow::ensure;
use quorate_meter::{figure::median, report::Report};

use super::stage::Stage;

/// A rate that every machine can serve.
const RATE_FIRST: f64 = 200.0;
/// The factor between two rates until two steps in a row have failed: one can be a stall of the machine.
const COARSE: f64 = 2.0;
/// The factor afterwards.
const FINE: f64 = 1.1;
/// Fine steps that do not count. They take longer than the minute for which a cluster keeps log entries and outbox rows.
const STEPS_TO_WARM_UP: usize = 7;
/// Fine steps that count.
const STEPS_COUNTED: usize = 9;
/// A step with a late generator is repeated; so many in a row end the run.
const INVALID_MAX: u32 = 3;

/// Sets the capacity of the stage.
pub(super) async fn find(stage: &mut Stage, report: &mut Report) -> anyhow::Result<()> {
    let (pharmacies, mut search, mut invalid) = (stage.pharmacies().await?, Search::new(), 0);
    loop {
        if let Some(capacity) = search.result() {
            stage.capacity = capacity;
            return Ok(());
        }
        let rate = search.rate;
        ensure!(
            rate >= RATE_FIRST,
            "the p99 is exceeded at {RATE_FIRST} sales a second"
        );
        let (row, _) = stage
            .step("search", &[(&pharmacies, rate)], stage.time / 2, report)
            .await?
            .remove(0);
        invalid = if row.is_valid { 0 } else { invalid + 1 };
        ensure!(
            invalid < INVALID_MAX,
            "the generator was saturated at {rate:.0} a second"
        );
        if row.is_valid {
            search.note(row.is_within_capacity);
        }
    }
}

/// Chooses the rates. Pure.
struct Search {
    /// Of the next step.
    rate: f64,
    /// Coarse steps in a row that did not hold.
    failures: u32,
    /// The rates of the fine steps so far.
    fine: Vec<f64>,
}

impl Search {
    fn new() -> Self {
        Self {
            rate: RATE_FIRST,
            failures: 0,
            fine: Vec::new(),
        }
    }

    /// Notes whether the p99 held at the current rate, and chooses the next one.
    fn note(&mut self, holds: bool) {
        match (self.failures, holds) {
            (0 | 1, true) => (self.rate, self.failures) = (self.rate * COARSE, 0),
            (0, false) => self.failures = 1,
            (1, false) => (self.rate, self.failures) = (self.rate / COARSE.sqrt(), 2),
            _ => {
                self.fine.push(self.rate);
                self.rate *= if holds { FINE } else { FINE.recip() };
            }
        }
    }

    /// The capacity; `None` while more steps are needed.
    fn result(&self) -> Option<f64> {
        let counted = self.fine.get(STEPS_TO_WARM_UP..)?;
        (counted.len() == STEPS_COUNTED).then(|| median(counted.iter().copied()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Searches on a machine whose capacity is a function of the step's number.
    fn found(capacity: impl Fn(usize) -> f64) -> f64 {
        let mut search = Search::new();
        let results = (0..).map(|step| {
            search.note(search.rate <= capacity(step));
            search.result()
        });
        results.flatten().next().expect("the search ends")
    }

    #[test]
    fn neither_a_fast_start_nor_single_steps_decide() {
        let close = 3000.0 / FINE..=3000.0 * FINE;
        assert!(close.contains(&found(|_| 3000.0)));
        let fast_start = found(|step| if step < 8 { 5000.0 } else { 3000.0 });
        assert!(close.contains(&fast_start), "{fast_start}");
        for unusual in [0.0, 6000.0] {
            for at in 0..25 {
                let found = found(|step| if step == at { unusual } else { 3000.0 });
                assert!(close.contains(&found), "{unusual} in step {at}: {found}");
            }
        }
    }
}
