//! What a row remembers of the last numbered imports that wrote it: enough to order later attempts, and to undo them.
//!
//! Invariant: each mark has the row as it was before its import, so marks are only taken back from the newest one down.

use minicbor::{Decode, Encode};
use quorate_proto::{
    limits::IMPORTS_REMEMBERED,
    register::{Entitlement, RegisterRow, import::Stamp},
};

use super::edit::row_of;
use crate::ledger::{
    facts::ShardMeta,
    holder::{earlier, pepper, record::CitizenRecord},
};

/// The line of a holder whom a complete file lacks.
pub(super) const LACKING: u64 = 0;

/// A numbered import that wrote a holder's row. It is erased after the program's period.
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
    /// `None`: only numbered imports have written the row since, if any.
    #[n(4)]
    pub(super) fate: Option<Fate>,
    /// [`CitizenRecord::is_listed`] before the import.
    #[n(5)]
    was_listed: Option<bool>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub(super) enum Fate {
    /// A correction or a file without a number has written the row since.
    #[n(0)]
    Superseded,
    #[n(1)]
    Undone,
    /// The import is undone, but a later one has written the row too. If that is undone as well, both are taken back.
    #[n(2)]
    Covered,
}

/// A row before an import.
#[derive(Clone, Copy)]
pub(super) struct Prior {
    /// `None`: there was no row.
    pub(super) dated_ms: Option<i64>,
    pub(super) values: Entitlement,
    was_cut: Option<bool>,
    is_listed: Option<bool>,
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
    pub(crate) const fn has_replaced(&self) -> bool {
        self.replaced.is_some() && matches!(self.fate, None | Some(Fate::Covered))
    }

    pub(super) const fn is_undone(&self) -> bool {
        matches!(self.fate, Some(Fate::Undone | Fate::Covered))
    }

    pub(super) fn supersede(&mut self) {
        self.fate.get_or_insert(Fate::Superseded);
    }

    /// The row before the import, from the row as the import has left it.
    fn prior(&self, after: Prior) -> Prior {
        let (values, was_cut) = match self.dated_before_ms {
            None => Default::default(),
            Some(_) => self.replaced.unwrap_or((after.values, after.was_cut)),
        };
        Prior {
            dated_ms: self.dated_before_ms,
            values,
            was_cut,
            is_listed: self.was_listed,
        }
    }

    /// Notes what the row was before the import gave it these values.
    fn remember(&mut self, prior: Prior, values: &Entitlement) {
        let is_replaced = prior.dated_ms.is_some() && prior.values != *values;
        self.dated_before_ms = prior.dated_ms;
        self.was_listed = prior.is_listed;
        self.replaced = is_replaced.then_some((prior.values, prior.was_cut));
    }
}

/// The marks of a record, newest first.
pub(crate) fn all(record: &CitizenRecord) -> impl Iterator<Item = &ImportMark> {
    record
        .import
        .as_deref()
        .into_iter()
        .chain(&record.earlier_imports)
}

pub(super) fn all_mut(record: &mut CitizenRecord) -> impl Iterator<Item = &mut ImportMark> {
    record
        .import
        .as_deref_mut()
        .into_iter()
        .chain(&mut record.earlier_imports)
}

/// The mark of this import, if the record has it.
pub(super) fn own(record: &CitizenRecord, stamp: Stamp) -> Option<&ImportMark> {
    all(record).find(|it| it.begun_ms == stamp.begun_ms)
}

fn own_mut(record: &mut CitizenRecord, stamp: Stamp) -> Option<&mut ImportMark> {
    all_mut(record).find(|it| it.begun_ms == stamp.begun_ms)
}

/// Whether the newest mark is that of this import.
pub(super) fn is_newest(record: &CitizenRecord, stamp: Stamp) -> bool {
    record
        .import
        .as_ref()
        .is_some_and(|it| it.begun_ms == stamp.begun_ms)
}

/// Whether the row is of a later day than the import, or of the same day and from an import that began no earlier.
pub(super) fn is_up_to_date(record: &CitizenRecord, stamp: Stamp) -> bool {
    let dated_ms = row_of(record).dated_ms;
    let is_no_earlier = |it: &ImportMark| it.begun_ms >= stamp.begun_ms && !it.is_undone();
    dated_ms > Some(stamp.dated_ms)
        || dated_ms == Some(stamp.dated_ms) && all(record).any(is_no_earlier)
}

/// The row before this import first wrote it. If it has not, that is the row as it is.
pub(super) fn prior(record: &CitizenRecord, stamp: Stamp) -> Prior {
    let now = present(record);
    own(record, stamp).map_or(now, |mark| mark.prior(now))
}

fn present(record: &CitizenRecord) -> Prior {
    let row = row_of(record);
    Prior {
        dated_ms: row.dated_ms,
        values: row.entitlement,
        was_cut: record.was_cut,
        is_listed: record.is_listed,
    }
}

/// Notes that a line of this import has written the row. `keeps_earlier`: whether the marks of earlier imports stay.
pub(super) fn set(
    record: &mut CitizenRecord,
    stamp: Stamp,
    line: u64,
    prior: Prior,
    keeps_earlier: bool,
) {
    let mut mark = ImportMark {
        begun_ms: stamp.begun_ms,
        line,
        dated_before_ms: None,
        replaced: None,
        fate: None,
        was_listed: None,
    };
    mark.remember(prior, &row_of(record).entitlement);
    let before = record.import.replace(Box::new(mark));
    if let Some(before) = before.filter(|it| keeps_earlier && it.begun_ms != stamp.begun_ms) {
        record.earlier_imports.insert(0, *before);
        record.earlier_imports.truncate(IMPORTS_REMEMBERED - 1);
    }
}

/// Gives the row what it had before this import, unless a later one has written it. Blocks and holds stay. So does the mark, for
/// late attempts.
pub(super) fn undo(record: &mut CitizenRecord, stamp: Stamp, facts: &ShardMeta) {
    let Some(own) = own_mut(record, stamp) else {
        return;
    };
    own.fate = Some(Fate::Covered);
    let (written, mut taken_back) = (row_of(record).entitlement, 0);
    while let Some(prior) = take_uncovered(record) {
        restore(record, prior, facts);
        taken_back += 1;
    }
    // A repeated page counts the row by this mark, so the mark must show all that was taken back.
    let restored = present(record);
    if let Some(own) = own_mut(record, stamp).filter(|_| taken_back > 1) {
        own.remember(restored, &written);
    }
}

/// Takes back the mark of an undone import that nothing covers any more, and returns the row before it.
fn take_uncovered(record: &mut CitizenRecord) -> Option<Prior> {
    let now = present(record);
    let newest = all_mut(record).find(|it| it.fate != Some(Fate::Undone));
    let mark = newest.filter(|it| it.fate == Some(Fate::Covered))?;
    mark.fate = Some(Fate::Undone);
    Some(mark.prior(now))
}

fn restore(record: &mut CitizenRecord, prior: Prior, facts: &ShardMeta) {
    let written = row_of(record);
    let row = RegisterRow {
        entitlement: prior.values,
        dated_ms: prior.dated_ms,
        ..written
    };
    if row.entitlement != written.entitlement && !facts.strikes_undone_imports() {
        earlier::note_undo(record, &row.entitlement);
    }
    // The rows under both peppers are counted to show that all were copied, so an empty one must stay meanwhile.
    let is_needed = row != RegisterRow::default() || pepper::frozen_epoch(facts).is_some();
    record.row = is_needed.then(|| Box::new(row));
    record.was_cut = prior.was_cut;
    record.is_listed = prior.is_listed;
    record.scheme.take_if(|_| row.dated_ms.is_none());
}

/// Erases the newest mark of this instant or earlier, and all below it. Returns whether there was one.
pub(crate) fn erase(record: &mut CitizenRecord, erased_ms: i64) -> bool {
    let Some(kept) = all(record).position(|it| it.begun_ms <= erased_ms) else {
        return false;
    };
    record.import.take_if(|_| kept == 0);
    record.earlier_imports.truncate(kept.saturating_sub(1));
    true
}
