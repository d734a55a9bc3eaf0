//! What a shard has of the shards that were merged into it: their counts, outboxes and feeds (`docs/internals/adr/0046`).
//!
//! These rows keep the ids of their shards in their keys. The sweep moves the counts, the outboxes are delivered, and the feeds are erased by age.
//!
//! Invariants: a count is added to the shard's own in the batch that deletes it; a predecessor is listed for as long as it has a row.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};
use quorate_proto::{
    counts::{DayCounts, ShadowCounts, SoldUnits},
    ids::ShardId,
};

use crate::{
    codec::Stored,
    error::CoreError,
    keys::{self, StateKind},
    ledger::{facts::ShardMeta, reports::feed, rows, step::Step},
    limits,
};

/// The predecessors of a shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Predecessors {
    /// Those that still have rows. Of their facts, only those about the outbox are left.
    #[n(0)]
    pub predecessors: BTreeMap<ShardId, ShardMeta>,
    /// The rows that the outboxes of the others have had. A verification compares all rows with the totals.
    #[n(1)]
    pub outbox_rows_forgotten: u64,
}

impl Predecessors {
    /// That of a shard which is merged from these.
    pub(super) fn of<'f>(parts: impl Iterator<Item = (ShardId, &'f ShardMeta)>) -> Self {
        let mut heritage = Self::default();
        for (shard, facts) in parts {
            let earlier = facts.heritage.clone().unwrap_or_default();
            heritage.predecessors.extend(earlier.predecessors);
            heritage.outbox_rows_forgotten += earlier.outbox_rows_forgotten;
            let outbox = ShardMeta {
                outbox_rows: facts.outbox_rows,
                outbox_acknowledged: facts.outbox_acknowledged,
                outbox_trimmed: facts.outbox_trimmed,
                outbox_trim_next: facts.outbox_trim_next,
                outbox_trim_since_ms: facts.outbox_trim_since_ms,
                version: facts.version,
                repairs: facts.repairs.clone(),
                ..ShardMeta::default()
            };
            heritage.predecessors.insert(shard, outbox);
        }
        heritage
    }

    /// The rows that were deleted from all these outboxes.
    pub(crate) fn outbox_trimmed(&self) -> u64 {
        let trimmed = self.predecessors.values().map(|it| it.outbox_trimmed);
        trimmed.sum::<u64>() + self.outbox_rows_forgotten
    }
}

impl ShardMeta {
    /// The merged shards whose rows this one owns. Each comes after those that were merged into it.
    pub fn predecessors(&self) -> impl Iterator<Item = ShardId> {
        let heritage = self.heritage.iter();
        heritage.flat_map(|it| it.predecessors.keys().copied())
    }

    /// The facts about the outbox of one of them.
    #[must_use]
    pub fn inherited_outbox(&self, source: ShardId) -> Option<&Self> {
        self.heritage.as_ref()?.predecessors.get(&source)
    }

    pub(crate) fn inherited_outbox_mut(&mut self, source: ShardId) -> Option<&mut Self> {
        self.heritage.as_mut()?.predecessors.get_mut(&source)
    }

    /// Changes the facts about the shard's own outbox, and about each inherited one.
    pub(crate) fn for_each_outbox(&mut self, change: impl Fn(&mut Self)) {
        change(self);
        if let Some(heritage) = &mut self.heritage {
            heritage.predecessors.values_mut().for_each(change);
        }
    }
}

/// Takes one step of a sweep: moves some counts, or erases some rows of a feed. Returns whether more steps are needed.
pub(crate) fn tidy(step: &mut Step<'_, '_>) -> Result<bool, CoreError> {
    for predecessor in step.facts.predecessors().collect::<Vec<_>>() {
        if move_counts(step, predecessor)? || feed::erase(step, predecessor)? {
            return Ok(true);
        }
        let outbox = step.facts.inherited_outbox(predecessor);
        let delivered = outbox.filter(|it| it.outbox_trimmed == it.outbox_rows);
        if let Some(outbox_rows) = delivered.map(|it| it.outbox_rows)
            && feed::forget(step, predecessor)?
        {
            let heritage = step.facts.heritage.get_or_insert_default();
            heritage.predecessors.remove(&predecessor);
            heritage.outbox_rows_forgotten += outbox_rows;
        }
    }
    Ok(false)
}

/// Adds a page of a predecessor's counts to the shard's own. Returns whether it had any.
fn move_counts(step: &mut Step<'_, '_>, predecessor: ShardId) -> Result<bool, CoreError> {
    let (first, end) = keys::counts(predecessor);
    let (page, _) = rows::page(&*step.overlay, &first, &end, limits::SWEEP_ROWS_MAX)?;
    for (key, value) in &page {
        match StateKind::of(key) {
            Some(StateKind::Retired) => add(step, key, value, SoldUnits::add)?,
            // Removing a program deletes only the shard's own counts.
            _ if is_of_removed_program(step, key)? => {}
            Some(StateKind::DayCounts) => add(step, key, value, DayCounts::add)?,
            _ => add(step, key, value, ShadowCounts::add)?,
        }
        step.overlay.delete(key.clone());
    }
    Ok(!page.is_empty())
}

fn is_of_removed_program(step: &mut Step<'_, '_>, key: &[u8]) -> Result<bool, CoreError> {
    let known = keys::program_of_counts(key).map(|id| step.program_or_removed(&id));
    let known = known.transpose()?.flatten();
    Ok(known.is_some_and(|it| it.program.is_removed()))
}

fn add<T: Stored + Default>(
    step: &mut Step<'_, '_>,
    key: &[u8],
    value: &[u8],
    add: fn(&mut T, &T),
) -> Result<(), CoreError> {
    let counts: T = rows::decode(key, value)?;
    let own = keys::fact_of(step.shard, key).expect("counts are facts");
    rows::update(step.overlay, own, |stored| add(stored, &counts)).map(drop)
}
