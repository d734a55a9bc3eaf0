//! Which numbered imports have stated a row's values, so that an undo can take them out of its history. From cluster version 8 on.
//!
//! Invariant: every change has an entry, even one whose values were replaced as of their own date. They hold again if what
//! replaced them is undone.

use minicbor::{Decode, Encode};
use quorate_proto::register::Entitlement;

use super::{EarlierRows, holds_from_ms, stored};
use crate::{ledger::holder::record::CitizenRecord, limits};

/// The import that made a change. Imports are named by their start, Unix milliseconds.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub(super) struct Source {
    #[n(0)]
    pub(super) begun_ms: i64,
    /// Later statements of the same values, each with the instant from which it holds, and its import. One without an import
    /// stands for good, so none is noted after it.
    #[n(1)]
    repeats: Vec<(i64, Option<i64>)>,
}

/// What an import had stated in a row's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stated {
    Nothing,
    /// The values that the row had anyway.
    Repeat,
    Change,
}

/// Takes an import out of the history, and lets `restore` give the row its earlier values if it can. A row that keeps the values
/// of an undone import holds from its date, because sales are still decided by it.
pub(crate) fn strike<T>(
    record: &mut CitizenRecord,
    begun_ms: i64,
    now_ms: i64,
    restore: impl FnOnce(&mut CitizenRecord) -> T,
) -> (Stated, T) {
    let row_of = |record: &CitizenRecord| record.row.as_deref().copied().unwrap_or_default();
    let written = row_of(record);
    // The values that follow the last entry.
    let mut last = stored(written.entitlement);
    let earlier = record.earlier.as_mut();
    let stated = earlier.map_or(Stated::Nothing, |it| it.remove(begun_ms, &mut last));
    let restored = restore(record);
    let row = row_of(record);
    let from_ms = row.dated_ms.map_or(0, |_| holds_from_ms(&row, now_ms));
    // Changes from before cluster version 8 have no source, so a restored row must override those that it has taken back.
    let newest = record
        .earlier
        .as_ref()
        .and_then(|it| it.entitlements.last());
    let has_later_change = row != written && newest.is_some_and(|(at_ms, _)| *at_ms > from_ms);
    if stored(row.entitlement) != last || has_later_change {
        let earlier = record.earlier.get_or_insert_default();
        earlier.note_change(from_ms, last, None);
    }
    record.earlier.take_if(|it| **it == EarlierRows::default());
    (stated, restored)
}

impl EarlierRows {
    /// Notes that `held` was replaced as of this instant, by a numbered import or by something else.
    pub(super) fn note_change(
        &mut self,
        until_ms: i64,
        held: Option<Entitlement>,
        import: Option<i64>,
    ) {
        self.entitlements.push((until_ms, held));
        if import.is_some() || !self.sources.is_empty() {
            self.sources.push(import.map(|begun_ms| Source {
                begun_ms,
                repeats: Vec::new(),
            }));
        }
        let changes = self.entitlements.len();
        self.forget(changes.saturating_sub(limits::EARLIER_ROWS_KEPT_MAX));
    }

    /// Notes that the present values were stated again. That only matters while all that have stated them can be undone, so a row
    /// that never changes pays nothing.
    pub(super) fn note_repeat(&mut self, from_ms: i64, import: Option<i64>) {
        let Some(Some(Source { begun_ms, repeats })) = self.sources.last_mut() else {
            return;
        };
        let last = repeats.last().map_or(Some(*begun_ms), |(_, it)| *it);
        if last.is_some() && last != import {
            let has_room = repeats.len() + 1 < limits::UNDONE_IN_A_ROW_MAX;
            repeats.push((from_ms, import.filter(|_| has_room)));
        }
    }

    /// How many of the oldest changes were made by no import that began after this instant.
    pub(super) fn changes_through(&self, at_ms: i64) -> usize {
        let is_later = |it: &Option<Source>| it.as_ref().is_some_and(|it| it.begun_ms > at_ms);
        let later = self.sources.iter().position(is_later);
        self.first_with_source() + later.unwrap_or(self.sources.len())
    }

    /// Drops so many of the oldest changes.
    pub(super) fn forget(&mut self, count: usize) {
        let of_sources = count.saturating_sub(self.first_with_source());
        self.sources.drain(..of_sources);
        self.entitlements.drain(..count);
        self.trim_sources();
    }

    const fn first_with_source(&self) -> usize {
        self.entitlements.len().saturating_sub(self.sources.len())
    }

    fn trim_sources(&mut self) {
        let unknown = self.sources.iter().take_while(|it| it.is_none()).count();
        self.sources.drain(..unknown);
    }

    /// `last`: the values that follow the last entry.
    fn remove(&mut self, begun_ms: i64, last: &mut Option<Entitlement>) -> Stated {
        let (first, mut stated) = (self.first_with_source(), Stated::Nothing);
        // A file can name a holder twice.
        for index in (0..self.sources.len()).rev() {
            let Some(source) = &mut self.sources[index] else {
                continue;
            };
            let is_own = |(_, import): &mut (i64, Option<i64>)| *import == Some(begun_ms);
            if source.repeats.extract_if(.., is_own).count() > 0 {
                stated = stated.max(Stated::Repeat);
            }
            if source.begun_ms != begun_ms {
                continue;
            }
            stated = Stated::Change;
            if source.repeats.is_empty() {
                // What the import has replaced holds until the next change.
                self.sources.remove(index);
                let (_, held) = self.entitlements.remove(first + index);
                match self.entitlements.get_mut(first + index) {
                    Some((_, next)) => *next = held,
                    None => *last = held,
                }
            } else {
                // The first statement that has repeated the values now makes the change.
                let (from_ms, import) = source.repeats.remove(0);
                self.entitlements[first + index].0 = from_ms;
                match import {
                    Some(import) => source.begun_ms = import,
                    None => self.sources[index] = None,
                }
            }
        }
        self.trim_sources();
        stated
    }
}
