//! What a row remembers of the last numbered import that wrote it: enough to order later attempts, and to undo it.

use minicbor::{Decode, Encode};
use quorate_proto::register::{Entitlement, RegisterRow, import::Stamp};

use super::edit::row_of;
use crate::ledger::{earlier, record::CitizenRecord};

/// The line of a holder whom a complete file lacks.
pub(super) const LACKING: u64 = 0;

/// The last numbered import that wrote a holder's row. It is erased after the program's period.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ImportMark {
    /// See [`Stamp::begun_ms`].
    #[n(0)]
    begun_ms: i64,
    /// Of the file, or [`LACKING`].
    #[n(1)]
    pub(super) line: u64,
    /// The date that the row had before; `None`: the import has added it.
    #[n(2)]
    dated_before_ms: Option<i64>,
    /// The values that it had before, and [`CitizenRecord::was_cut`]; `None`: it was added, or has the same values.
    #[n(3)]
    replaced: Option<(Entitlement, Option<bool>)>,
    /// `None`: the row is as the import has left it.
    #[n(4)]
    pub(super) fate: Option<Fate>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub(super) enum Fate {
    /// A correction or a file without a number has written the row since.
    #[n(0)]
    Superseded,
    #[n(1)]
    Undone,
}

/// A row before an import.
#[derive(Clone, Copy)]
pub(super) struct Prior {
    /// `None`: there was no row.
    pub(super) dated_ms: Option<i64>,
    pub(super) values: Entitlement,
    was_cut: Option<bool>,
}

impl ImportMark {
    pub(super) const fn begun_ms(&self) -> i64 {
        self.begun_ms
    }

    /// Whether the import has added the row, or changed its values.
    pub(super) const fn has_changed(&self) -> bool {
        self.dated_before_ms.is_none() || self.replaced.is_some()
    }

    /// Whether an undo would bring other values back.
    pub(super) const fn has_replaced(&self) -> bool {
        self.replaced.is_some() && self.fate.is_none()
    }

    pub(super) fn supersede(&mut self) {
        self.fate.get_or_insert(Fate::Superseded);
    }
}

/// The record's mark, if it is that of this import.
pub(super) fn own(record: &CitizenRecord, stamp: Stamp) -> Option<&ImportMark> {
    let mark = record.import.as_deref();
    mark.filter(|it| it.begun_ms == stamp.begun_ms)
}

/// Whether the row is of a later day than the import, or of the same day and from an import that began no earlier.
pub(super) fn is_up_to_date(record: &CitizenRecord, stamp: Stamp) -> bool {
    let dated_ms = row_of(record).dated_ms;
    let is_no_earlier =
        |it: &ImportMark| it.begun_ms >= stamp.begun_ms && it.fate != Some(Fate::Undone);
    dated_ms > Some(stamp.dated_ms)
        || dated_ms == Some(stamp.dated_ms) && record.import.as_deref().is_some_and(is_no_earlier)
}

/// The row before this import first wrote it. If it has not, that is the row as it is.
pub(super) fn prior(record: &CitizenRecord, stamp: Stamp) -> Prior {
    let row = row_of(record);
    let now = (row.entitlement, record.was_cut);
    let (dated_ms, (values, was_cut)) = match own(record, stamp) {
        None => (row.dated_ms, now),
        Some(mark) if mark.dated_before_ms.is_none() => (None, Default::default()),
        Some(mark) => (mark.dated_before_ms, mark.replaced.unwrap_or(now)),
    };
    Prior {
        dated_ms,
        values,
        was_cut,
    }
}

/// Notes that a line of this import has written the row.
pub(super) fn set(record: &mut CitizenRecord, stamp: Stamp, line: u64, prior: Prior) {
    let is_replaced = prior.dated_ms.is_some() && prior.values != row_of(record).entitlement;
    record.import = Some(Box::new(ImportMark {
        begun_ms: stamp.begun_ms,
        line,
        dated_before_ms: prior.dated_ms,
        replaced: is_replaced.then_some((prior.values, prior.was_cut)),
        fate: None,
    }));
}

/// Gives the row what it had before the import whose mark it has. Blocks and holds stay. So does the mark, for late attempts.
pub(super) fn undo(record: &mut CitizenRecord, stamp: Stamp, has_two_peppers: bool) {
    let (prior, written) = (prior(record, stamp), row_of(record));
    let row = RegisterRow {
        entitlement: prior.values,
        dated_ms: prior.dated_ms,
        ..written
    };
    if row.entitlement != written.entitlement {
        earlier::note_undo(record, &row.entitlement);
    }
    // The rows under both peppers are counted to show that all were copied, so an empty one must stay meanwhile.
    let is_needed = row != RegisterRow::default() || has_two_peppers;
    record.row = is_needed.then(|| Box::new(row));
    record.was_cut = prior.was_cut;
    if let Some(mark) = &mut record.import {
        mark.fate = Some(Fate::Undone);
    }
}
