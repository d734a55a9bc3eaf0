//! How far back a program needs its sales. Erasure, the retirement of peppers and the warnings about new rules all ask here.

use super::Program;
use crate::limits::{DAY_MS, PEPPER_AFTER_WINDOW_MS, PERIOD_DAYS_MAX, RETENTION_MS};

/// How long things are kept under a program. All are ages in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Horizons {
    /// A sale can be in one window with a sale that is made now.
    pub window_ms: i64,
    /// Sales, denials and voids are kept: the program's period of erasure.
    pub sales_ms: i64,
    /// The sums of a holder's sales by day are kept. They cover the windows of every slip that is still in time. They also cover
    /// the sales that are kept, as far as any window could, so that a new rule with a longer window counts those.
    pub sums_ms: i64,
    /// A pepper is needed after it was replaced: until everything under it is erased.
    pub pepper_ms: i64,
}

impl Program {
    /// Derived from its longest window and its period of erasure.
    #[must_use]
    pub fn horizons(&self) -> Horizons {
        // A day more, because days can have 25 hours.
        let span_ms = |days: u16| (i64::from(days) + 1) * DAY_MS;
        let (window_ms, sales_ms) = (span_ms(self.window_days_max()), self.erase_after_ms());
        let longest_sums_ms = RETENTION_MS + span_ms(PERIOD_DAYS_MAX);
        let sums_ms = (RETENTION_MS + window_ms).max(sales_ms.min(longest_sums_ms));
        Horizons {
            window_ms,
            sales_ms,
            sums_ms,
            pepper_ms: sales_ms.max(sums_ms) + PEPPER_AFTER_WINDOW_MS,
        }
    }
}
