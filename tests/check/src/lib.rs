//! Checks recorded calls and replies of a ration ledger's clients against its guarantees.
//!
//! * [`history`]: the records, and the format of `history.jsonl` (see `tests/check/README.md`).
//! * [`rules`]: the rules in force during a run.
//! * [`facts`]: what a cluster reports after the run: stock, counts, digests of replicas.
//! * `model`: one citizen's account and the answers that it allows.
//! * [`check`]: runs every [`Check`]; the [`Report`] names violations, their lines and the reason.
//! * [`extended`]: the same for a program with lists of limits, decimals, a register and settlements.
//! * [`AnyHistory`]: a history of either format.
//! * [`generate`]: valid histories, for benchmarks and as a base for tests.
//! * [`saturation`]: whether a load generator kept up.
//!
//! Two searches use the model. One follows the log positions in the answers; the other ignores positions and looks for
//! any order that is consistent with real time, so wrong positions cannot hide a violation.
//!
//! A history that cannot be checked fails. Single comparisons that cannot be made are counted in [`Skips`].

#![forbid(unsafe_code)]

mod any;
mod bits;
mod calendar;
mod case;
mod checks;
pub mod extended;
pub mod facts;
pub mod generate;
pub mod history;
mod judge;
pub mod limits;
mod model;
mod refusals;
mod report;
pub mod rules;
pub mod saturation;
mod search;
mod skips;

pub use any::{AnyHistory, AnyRecord, Summary};
pub use judge::{check, check_on};
pub use report::{Check, Report, Violation};
pub use skips::{Excuse, Skips};
