//! Checks the recorded calls and replies of a ration ledger's clients against its guarantees.
//!
//! * [`history`]: the records; [`read()`] reads their file (see `tests/check/README.md`).
//! * [`check`]: runs every [`Check`]; the [`Report`] names violations, their lines and the reason.
//! * `model`: one holder's account, and the answer to each call. It shares no code with the ledger: it keeps every sale, and adds
//!   them up again for each answer.
//! * [`generate`]: valid histories, for benchmarks and as a base for tests.
//!
//! Two searches use the model. One follows the log positions in the answers; the other ignores positions and looks for
//! any order that is consistent with real time, so wrong positions cannot hide a violation.
//!
//! A history that cannot be checked fails. Single comparisons that cannot be made are counted in [`Skips`].

#![forbid(unsafe_code)]

mod facts;
pub mod generate;
mod judge;
pub mod limits;
mod model;
mod operation;
mod order;
mod read;
mod refusals;
mod report;
mod search;
mod skipped;
mod skips;

pub use judge::check;
pub use quorate_workload::history;
pub use read::{HistoryError, read};
pub use report::{Check, Report, Violation};
pub use skips::{Excuse, Skips};
