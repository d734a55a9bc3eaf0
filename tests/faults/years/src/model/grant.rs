//! What an operator has given a holder beyond the ration.

use super::{RequestNumber, holder::Line, zone::Day};

/// Its lines and one visit are added to every limit whose window has its day.
#[derive(Clone, Debug)]
pub(crate) struct Grant {
    pub(crate) number: RequestNumber,
    pub(crate) at_ms: i64,
    /// By the rules of the time zone when it was given.
    pub(crate) day: Day,
    pub(crate) lines: Vec<Line>,
    /// What the answer said was left of each line.
    pub(crate) remaining: Vec<u32>,
    /// An operator has abandoned it with its pepper.
    pub(crate) is_in_doubt: bool,
    /// A wrong clock had dated it ahead.
    pub(crate) is_dated_back: bool,
}
