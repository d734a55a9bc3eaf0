//! The comparisons that runs may skip, and their largest shares. A run fails if a change makes the checks skip more.

use quorate_check::Excuse;

pub(crate) const REPAIRED_STOCK: Excuse = Excuse(
    "runs do not compare the stock exactly: a site may have counted a sale that a repair lost",
);
pub(crate) const LOST_ANSWER: Excuse = Excuse("calls are not compared: a repair lost their entry");
pub(crate) const NEEDS_ARCHIVE: Excuse = Excuse("repairs are not made: they need the archive");
/// [`Excuse::UNCERTAIN_TIMES`] for the holders of the extended program, whose calls differ.
pub(crate) const UNCERTAIN_TIMES_OF_GRAIN: Excuse =
    Excuse("holders of the extended program never show their shard's time");

/// With fewer seeds, the shares depend too much on the plans of single ones.
pub const SEEDS_MIN: u64 = 200;

/// In percent.
pub const PERCENTS_MAX: &[(Excuse, f64)] = &[
    (REPAIRED_STOCK, 20.0),
    (LOST_ANSWER, 1.2),
    (NEEDS_ARCHIVE, 2.0),
    (Excuse::TWO_LOGS, 13.0),
    (Excuse::UNCERTAIN_TIMES, 14.0),
    (UNCERTAIN_TIMES_OF_GRAIN, 45.0),
    (Excuse::UNTIMED_CHANGE, 9.0),
    (Excuse::BELIEVED_REFUSAL, 0.1),
];
