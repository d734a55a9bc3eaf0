//! A shard's feed: its sales, settlements and voids, numbered in the order of the log (`docs/internals/adr/0038`).
//!
//! The events of a batch are one row, which is written with them. Rows are erased by age alone, so readers cost the shard nothing.
//!
//! A shard also has the feeds of the shards that were merged into it, each with its own positions.
//!
//! Invariants: positions ascend, also across a repair, so none is used twice; a reader whose next events are erased is told so.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};
use quorate_proto::{
    encoding::DecodeError,
    feed::{FeedEntry, FeedEvent, FeedPage, FeedReference, FeedSwitch},
    ids::ShardId,
    outcome::Outcome,
    stock::OutboxRow,
};

use crate::{
    codec::{self, ENTRY_BYTES, Stored},
    error::CoreError,
    keys,
    ledger::{errors::Undecided, facts::ShardMeta, rows, step::Step},
    limits,
    state::StateReader,
};

/// In a shard that comes from a merge, this position stands for the events of the predecessors that it has forgotten.
const FORGOTTEN: u64 = 1;

/// The events of one batch. The key has the position of the last one.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FeedRow {
    /// The shard that recorded them.
    #[n(0)]
    pub shard: ShardId,
    /// The position that the first one had in that shard.
    #[n(1)]
    pub first: u64,
    /// Unix milliseconds.
    #[n(2)]
    pub at_ms: i64,
    /// Never empty.
    #[n(3)]
    pub entries: Vec<FeedEntry>,
}

/// Which positions a shard's feed has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct FeedBounds {
    /// That of the newest event.
    #[n(0)]
    pub newest: u64,
    /// Events up to and including this one are erased.
    #[n(1)]
    pub erased: u64,
    /// The latest time of an erased event, Unix milliseconds.
    #[n(2)]
    pub erased_ms: i64,
    /// The time of the next row to be erased, Unix milliseconds. `None`: there are no rows.
    #[n(3)]
    pub next_ms: Option<i64>,
}

/// What a batch adds to the feed.
#[derive(Default)]
pub(crate) struct NewEvents {
    /// Read at its first use in the batch.
    is_on: Option<bool>,
    entries: Vec<FeedEntry>,
}

impl FeedBounds {
    /// Gives a row the next positions, and returns that of its last event.
    pub(crate) fn append(&mut self, row: &FeedRow) -> u64 {
        self.newest += row.entries.len() as u64;
        self.next_ms.get_or_insert(row.at_ms);
        self.newest
    }
}

/// Turns the feed on or off. Idempotent.
pub(crate) fn switch(step: &mut Step<'_, '_>, is_on: bool) -> Result<Outcome, Undecided> {
    let key = keys::feed_switch(step.shard);
    let before: Option<FeedSwitch> = rows::load(&*step.overlay, &key)?;
    if before.is_some_and(|it| it.is_on) != is_on {
        let since_ms = step.now_ms;
        rows::store(step.overlay, key, &FeedSwitch { is_on, since_ms });
        step.feed.is_on = Some(is_on);
        if let Some(off) = before.filter(|_| is_on) {
            let off_since_ms = off.since_ms;
            step.feed.entries.push(FeedEntry::Resumed { off_since_ms });
        }
    }
    Ok(Outcome::Done)
}

/// Adds a sale or a change of it, if the feed is on.
pub(crate) fn note(
    step: &mut Step<'_, '_>,
    lines: impl Iterator<Item = OutboxRow>,
    reference: Option<FeedReference>,
) -> Result<(), CoreError> {
    if step.feed.is_on.is_none() && step.facts.has_feed() {
        let stored = rows::load(&*step.overlay, &keys::feed_switch(step.shard))?;
        step.feed.is_on = Some(stored.is_some_and(|it: FeedSwitch| it.is_on));
    }
    if step.feed.is_on == Some(true) {
        let lines = lines.collect();
        step.feed.entries.push(FeedEntry::Sale { lines, reference });
    }
    Ok(())
}

/// Writes the events of the batch. It also erases old rows, so erasure keeps up with any load.
pub(crate) fn write(step: &mut Step<'_, '_>) -> Result<(), CoreError> {
    if step.feed.entries.is_empty() {
        return Ok(());
    }
    let mut bounds = bounds(&*step.overlay, step.shard)?;
    // A repair may have lost events that were read. Its epoch begins beyond their positions.
    let epoch = step.facts.epoch.get();
    bounds.newest = bounds.newest.max(epoch - epoch % limits::REPAIR_STEP);
    if step.facts.heritage.is_some() {
        bounds.newest = bounds.newest.max(FORGOTTEN);
    }
    let row = FeedRow {
        shard: step.shard,
        first: bounds.newest + 1,
        at_ms: step.now_ms,
        entries: std::mem::take(&mut step.feed.entries),
    };
    let key = keys::feed_row(step.shard, bounds.append(&row));
    rows::store(step.overlay, key, &row);
    erase_rows(step, step.shard, &mut bounds)?;
    rows::store(step.overlay, keys::feed_bounds(step.shard), &bounds);
    Ok(())
}

/// Erases the oldest rows of this shard or of a predecessor, if they are due. Returns whether more are.
pub(crate) fn erase(step: &mut Step<'_, '_>, shard: ShardId) -> Result<bool, CoreError> {
    let mut bounds = bounds(&*step.overlay, shard)?;
    if is_due(step, bounds.next_ms) {
        erase_rows(step, shard, &mut bounds)?;
        rows::store(step.overlay, keys::feed_bounds(shard), &bounds);
    }
    Ok(is_due(step, bounds.next_ms))
}

/// Deletes what is left of a predecessor's feed once it is erased. Returns false if it still has events.
pub(crate) fn forget(step: &mut Step<'_, '_>, predecessor: ShardId) -> Result<bool, CoreError> {
    let old = bounds(&*step.overlay, predecessor)?;
    if old.next_ms.is_none() && old.erased > 0 {
        step.overlay.delete(keys::feed_bounds(predecessor));
        let key = keys::feed_bounds(step.shard);
        rows::update(step.overlay, key, |own: &mut FeedBounds| {
            own.newest = own.newest.max(FORGOTTEN);
            own.erased = own.erased.max(FORGOTTEN);
            own.erased_ms = own.erased_ms.max(old.erased_ms);
        })?;
    }
    Ok(old.next_ms.is_none())
}

/// The next events for a reader: those of the first predecessor that it has not read to the end, or else the shard's own. So the
/// events of a holder keep their order across a merge.
pub(crate) fn read_next(
    state: &dyn StateReader,
    (shard, facts): (ShardId, &ShardMeta),
    positions: &BTreeMap<ShardId, u64>,
    events_max: usize,
    now_ms: i64,
) -> Result<FeedPage, CoreError> {
    let after = |shard| positions.get(&shard).copied().unwrap_or(0);
    let mut unread = None;
    for predecessor in facts.predecessors() {
        if after(predecessor) < bounds(state, predecessor)?.newest {
            unread = Some(predecessor);
            break;
        }
    }
    let source = unread.unwrap_or(shard);
    let mut page = read(state, source, after(source), events_max, now_ms)?;
    if unread.is_some() {
        page.switch = rows::load(state, &keys::feed_switch(shard))?;
        page.has_more = true;
    } else if facts.heritage.is_some() {
        page.through = page.through.max(FORGOTTEN);
    }
    page.predecessor = unread;
    page.predecessors = facts.predecessors().collect();
    Ok(page)
}

/// The events after a position, at most `events_max`.
pub(crate) fn read(
    state: &dyn StateReader,
    shard: ShardId,
    after: u64,
    events_max: usize,
    now_ms: i64,
) -> Result<FeedPage, CoreError> {
    let bounds = bounds(state, shard)?;
    let mut page = FeedPage {
        through: after.max(bounds.erased),
        erased_through_ms: (after < bounds.erased).then_some(bounds.erased_ms),
        switch: rows::load(state, &keys::feed_switch(shard))?,
        now_ms: Some(now_ms),
        ..FeedPage::default()
    };
    // A row has one event or thousands, so few are read at a time.
    while page.events.len() < events_max && page.through < bounds.newest {
        let found = rows_after(state, shard, page.through, limits::FEED_ROWS_READ_MAX)?;
        if found.is_empty() {
            let why = format!("the feed of shard {shard} lacks its newest event");
            return Err(CoreError::Contradiction(why));
        }
        for (last, row) in found {
            let positions = last + 1 - row.entries.len() as u64..;
            for ((position, number), entry) in positions.zip(row.first..).zip(row.entries) {
                if position > page.through && page.events.len() < events_max {
                    page.through = position;
                    page.events.push(FeedEvent {
                        shard: row.shard,
                        number,
                        at_ms: row.at_ms,
                        entry,
                    });
                }
            }
        }
    }
    page.has_more = page.through < bounds.newest;
    Ok(page)
}

fn erase_rows(
    step: &mut Step<'_, '_>,
    shard: ShardId,
    bounds: &mut FeedBounds,
) -> Result<(), CoreError> {
    if !is_due(step, bounds.next_ms) {
        return Ok(());
    }
    let most = limits::FEED_ROWS_READ_MAX;
    let oldest = rows_after(&*step.overlay, shard, bounds.erased, most + 1)?;
    bounds.next_ms = None;
    for (index, (last, row)) in oldest.into_iter().enumerate() {
        if index == most || !is_due(step, Some(row.at_ms)) {
            bounds.next_ms = Some(row.at_ms);
            break;
        }
        step.overlay.delete(keys::feed_row(shard, last));
        (bounds.erased, bounds.erased_ms) = (last, bounds.erased_ms.max(row.at_ms));
    }
    Ok(())
}

/// A row that a wrong clock has dated far ahead is due too. It would keep all later ones.
fn is_due(step: &Step<'_, '_>, at_ms: Option<i64>) -> bool {
    let kept_ms = limits::FEED_DAYS_KEPT * limits::DAY_MS;
    let kept = step.trusted_ms() - kept_ms + 1..step.now_ms + kept_ms;
    at_ms.is_some_and(|at_ms| !kept.contains(&at_ms))
}

fn bounds(state: &dyn StateReader, shard: ShardId) -> Result<FeedBounds, CoreError> {
    Ok(rows::load(state, &keys::feed_bounds(shard))?.unwrap_or_default())
}

/// The first rows that end after a position, each with the position of its last event.
fn rows_after(
    state: &dyn StateReader,
    shard: ShardId,
    after: u64,
    max: usize,
) -> Result<Vec<(u64, FeedRow)>, CoreError> {
    rows::read(
        state,
        &keys::feed_rows_after(shard, after),
        max,
        |key, value| {
            let row: FeedRow = codec::decode(value)?;
            let last = keys::position_in_feed(key).filter(|it| *it >= row.entries.len() as u64);
            let last = last.ok_or_else(|| DecodeError::invalid("key", "has no position"))?;
            Ok((last, row))
        },
    )
}

impl Stored for FeedRow {
    const NAME: &'static str = "row of the feed";

    fn len_hint(&self) -> usize {
        self.entries.len() * ENTRY_BYTES
    }

    fn check(&self) -> Result<(), DecodeError> {
        let has_lines =
            |it: &FeedEntry| !matches!(it, FeedEntry::Sale { lines, .. } if lines.is_empty());
        let is_whole = !self.entries.is_empty() && self.entries.iter().all(has_lines);
        codec::check(
            is_whole,
            Self::NAME,
            "has no events, or a sale without lines",
        )
    }
}

impl Stored for FeedBounds {
    const NAME: &'static str = "bounds of the feed";

    fn check(&self) -> Result<(), DecodeError> {
        let why = "erase an event before it exists";
        codec::check(self.erased <= self.newest, Self::NAME, why)
    }
}
