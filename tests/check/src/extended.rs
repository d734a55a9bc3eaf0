//! Histories of an extended program (format 2), and their checks.
//!
//! * [`program`]: products, limits and exceptions; [`history`]: calls, answers and facts; [`answers`]: from the client library.
//! * `ration`: what the limits leave on a day; `excess`: by how much a sale exceeds them; `past`: what held when a slip was sold.
//! * `model`: one holder's account, and the answer to each call; `register`: their row, hold and cards.
//! * `operation`: the attempts of a request as one operation; `judge`: runs the checks; `stock`: those of sites.
//! * `skipped`: counts the answers that the model cannot predict exactly.
//!
//! The model shares no code with the ledger. It keeps every sale, and adds them up again for each answer.

pub mod answers;
mod decimal;
mod excess;
pub mod history;
mod judge;
mod lapse;
mod model;
mod operation;
mod past;
pub mod program;
mod ration;
mod register;
mod skipped;
mod stock;
mod text;

pub use self::{decimal::Decimal, judge::check};
pub use crate::AnyHistory;
