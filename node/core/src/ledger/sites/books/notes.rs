//! What concerns the books of all sites of a shard: the events after which a closed day may read
//! differently, and the days that a new time zone must not reopen.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};
use quorate_proto::{
    ids::{ProductId, ShardId},
    time::LocalDay,
};

use super::ProductDays;
use crate::{
    codec::Stored,
    error::CoreError,
    keys,
    ledger::{
        facts::ShardMeta,
        legacy::versions,
        rows::{self, KnownProgram},
        step::Step,
    },
    limits,
    state::StateReader,
};

/// The notes of one shard. Most shards have none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct BookNotes {
    /// In ascending order.
    #[n(0)]
    disturbances: Vec<Disturbance>,
    /// For products whose date was taken back by a new time zone: the day that had begun before.
    #[n(1)]
    first_open: BTreeMap<ProductId, LocalDay>,
}

/// A restore, a repair or a correction of the clock. Unix milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
struct Disturbance {
    /// Bookings from this instant on may be lost or moved.
    #[n(0)]
    from_ms: i64,
    /// Until this instant they may be booked again. `None`: the restore is still under way.
    #[n(1)]
    until_ms: Option<i64>,
}

impl BookNotes {
    /// Reads the notes of a shard; `None` if its version keeps none.
    pub(crate) fn load(
        state: &dyn StateReader,
        shard: ShardId,
        facts: &ShardMeta,
    ) -> Result<Option<Self>, CoreError> {
        let load = || Ok(rows::load(state, &keys::book_notes(shard))?.unwrap_or_default());
        versions::keeps_book_notes(facts.version)
            .then(load)
            .transpose()
    }

    /// From which instant on two histories of a shard may differ, Unix milliseconds: where the earliest repair, restore or correction
    /// of the clock begins that only one of them knows. `None`: they know the same ones.
    #[must_use]
    pub fn first_difference_ms(&self, other: &Self) -> Option<i64> {
        let (own, other) = (&self.disturbances, &other.disturbances);
        let all = own.iter().chain(other);
        let unshared = all.filter(|it| !(own.contains(it) && other.contains(it)));
        unshared.map(|it| it.from_ms).min()
    }

    /// Adds the notes of another shard.
    pub(crate) fn merge(&mut self, other: Self) {
        for disturbance in other.disturbances {
            self.add(disturbance.from_ms, disturbance.until_ms);
        }
        for (product, day) in other.first_open {
            let first = self.first_open.entry(product).or_insert(day);
            *first = day.max(*first);
        }
    }

    /// Notes that a backup is being restored whose oldest copy is of this instant, Unix milliseconds.
    pub(crate) fn begin_restore(&mut self, copied_ms: i64) {
        self.add(copied_ms, None);
    }

    pub(super) fn first_open(&self, product: ProductId) -> Option<LocalDay> {
        self.first_open.get(&product).copied()
    }

    /// The first and the last day of each disturbance, in ascending order.
    pub(super) fn disturbed_days(
        &self,
        days: &ProductDays<'_>,
    ) -> Result<Vec<(LocalDay, LocalDay)>, CoreError> {
        let span = |it: &Disturbance| {
            Ok((
                days.at(it.from_ms)?,
                days.at(it.until_ms.unwrap_or(it.from_ms))?,
            ))
        };
        self.disturbances.iter().map(span).collect()
    }

    fn add(&mut self, from_ms: i64, until_ms: Option<i64>) {
        let all = &mut self.disturbances;
        all.push(Disturbance { from_ms, until_ms });
        all.sort_unstable();
        all.dedup();
        if all.len() > limits::DISTURBANCES_KEPT_MAX {
            all[0].until_ms = all.remove(1).until_ms.max(all[0].until_ms);
        }
    }
}

/// Notes that a repair may have lost sales from this instant on, Unix milliseconds. Their slips return within the retention time.
pub(crate) fn repaired(step: &mut Step<'_, '_>, from_ms: i64) -> Result<(), CoreError> {
    let until_ms = step.now_ms + limits::RETENTION_MS;
    change(step, |notes| notes.add(from_ms, Some(until_ms)))
}

/// Notes that the shard has all rows of its backup.
pub(crate) fn restored(step: &mut Step<'_, '_>) -> Result<(), CoreError> {
    let now_ms = step.now_ms;
    change(step, |notes| {
        for it in &mut notes.disturbances {
            it.until_ms
                .get_or_insert(now_ms.max(it.from_ms) + limits::RETENTION_MS);
        }
    })
}

/// Notes that the clock was set back from this instant, Unix milliseconds. The days in between are open again.
pub(crate) fn clock_set_back(step: &mut Step<'_, '_>, before_ms: i64) -> Result<(), CoreError> {
    let now_ms = step.now_ms;
    change(step, |notes| {
        notes.first_open.clear();
        notes.add(now_ms, Some(before_ms.min(now_ms + limits::RETENTION_MS)));
    })
}

/// Keeps closed what is closed, before the shard stores a program whose date may be earlier.
pub(crate) fn keep_closed(step: &mut Step<'_, '_>, new: &KnownProgram) -> Result<(), CoreError> {
    let Some(notes) = step.book_notes()? else {
        return Ok(());
    };
    let stored = rows::load_programs(&*step.overlay, step.shard)?;
    let others = stored
        .values()
        .filter(|it| it.program.id() != new.program.id());
    for product in new.program.product_ids() {
        let before = ProductDays::of(product, stored.values(), Some(&notes));
        let after = ProductDays::of(product, others.clone().chain([new]), Some(&notes));
        let day = before.open_at(step.now_ms)?;
        if before.has_program() && after.open_at(step.now_ms)? < day {
            change(step, |notes| notes.first_open.extend([(product, day)]))?;
        }
    }
    Ok(())
}

fn change(step: &mut Step<'_, '_>, change: impl FnOnce(&mut BookNotes)) -> Result<(), CoreError> {
    if versions::keeps_book_notes(step.facts.version) {
        rows::update(step.overlay, keys::book_notes(step.shard), change)?;
    }
    Ok(())
}

impl Stored for BookNotes {
    const NAME: &'static str = "notes on the books";
}
