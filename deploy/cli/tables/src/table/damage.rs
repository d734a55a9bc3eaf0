//! The kinds of damage that a reader can suspect but not prove.
//!
//! Invariant: the rows of such a file are passed on like any others. A sign is never among the notes: the caller must stop at it
//! before it changes anything, unless the user accepts it.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The signs of damage in a file, each with a description of its first occurrence.
pub type Suspicions = BTreeMap<Damage, String>;

/// What may have happened to a file whose rows are valid. A user who knows better names it as in `hidden-rows`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Damage {
    /// A text ends within a line, and its dialect says that it should go on.
    CutOff,
    /// A row of a text has fewer cells than the header, although its dialect says that none has.
    ShortRows,
    /// A row of a text has more cells than the others, as if a cell had a separator.
    LongRows,
    /// An `.xls` sheet has as many rows as the format can hold.
    FullSheet,
    /// Rows that are read are hidden in the workbook, as by a filter.
    HiddenRows,
    /// A visible sheet lacks the header, but seems to have rows of the table.
    UnreadSheet,
    /// A register lists about as many holders as before, but many under IDs that the cluster does not know.
    NewIds,
    /// Most IDs end in zeros.
    RoundIds,
    /// Some IDs are written as dates, unlike the others.
    DateIds,
    /// A last day has an unlikely year, or is one that databases write for no day.
    OddLastDays,
    /// A column has content and no header, although every column must be read or ignored.
    NamelessColumns,
    /// The file lacks a column that its saved dialect reads.
    MissingColumns,
    /// Rows of a register give one holder different values for the same days.
    Contradictions,
    /// An ID on a paper list has a check digit that does not fit.
    CheckDigits,
    /// A name or an address has signs in place of letters.
    LostLetters,
    /// A file of sites writes one region in several ways.
    RegionSpellings,
    /// An empty cell would erase the region or the coordinates of a stored site.
    EmptiedCells,
}
