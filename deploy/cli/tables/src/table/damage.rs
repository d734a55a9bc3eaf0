//! The kinds of damage that a reader can suspect but not prove.
//!
//! Invariant: the rows of such a file are passed on like any others. The caller decides whether a suspicion stops it.

#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

/// What may have happened to a file whose rows are valid. A user who knows better names it as in `hidden-rows`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Damage {
    /// A text ends within a line, although its dialect says that a line break ends it.
    CutOff,
    /// A row of a text has fewer cells than the header, although its dialect says that none has.
    ShortRows,
    /// An `.xls` sheet has as many rows as the format can hold.
    FullSheet,
    /// Rows that are read are hidden in the workbook, as by a filter.
    HiddenRows,
    /// Most IDs end in zeros.
    RoundIds,
    /// Some IDs are written as dates, unlike the others.
    DateIds,
    /// A last day has an unlikely year, or is one that databases write for no day.
    OddLastDays,
    /// A column has content and no header, although every column must be read or ignored.
    NamelessColumns,
}
