//! Counts the calls of portals by day, for the report of the help desk. Each shard counts its own, so a call needs no other shard.
//!
//! A shard keeps its counts at the first position of its range. Splits, merges and restores move rows by position, so they keep every
//! count exactly once, and a range can then have counts at several positions.

use quorate_proto::{
    desk::{DeskAction, DeskDay},
    ids::RingPosition,
    query::{Page, PageRequest},
    ring::RingRange,
    time::LocalDay,
};

use crate::{
    error::CoreError,
    keys,
    ledger::{facts::ShardMeta, reports, rows, step::Step},
    state::StateReader,
};

/// The first key, and the one after the last.
type KeyRange = (Vec<u8>, Vec<u8>);

/// Counts one call. `action` is `None` if it was refused.
pub(crate) fn count(
    step: &mut Step<'_, '_>,
    day: LocalDay,
    portal: &str,
    action: Option<DeskAction>,
) -> Result<(), CoreError> {
    let range = step.facts.range.expect("the shard owns the holder");
    let key = keys::portal_day(range.first(), day, portal);
    let stored = rows::load(&*step.overlay, &key)?;
    let mut done = stored.unwrap_or_else(|| DeskDay::new(day, portal));
    match action {
        Some(action) => *done.counts.entry(action).or_default() += 1,
        None => done.refused += 1,
    }
    rows::store(step.overlay, key, &done);
    Ok(())
}

/// The counts between two days, both inclusive. A day of a portal may appear several times, and the reader adds them up.
pub(crate) fn days(
    state: &dyn StateReader,
    facts: &ShardMeta,
    (first, last): (LocalDay, LocalDay),
    page: &PageRequest,
) -> Result<Page<DeskDay>, CoreError> {
    for range in ranges(state, facts, first, last.plus(1))? {
        let end = range.1.clone();
        let mut found = reports::read_page(state, range, page, rows::value)?;
        if !found.rows.is_empty() {
            if found.next.is_empty() {
                // The next position may have more. No row has this key.
                found.next = end;
            }
            return Ok(found);
        }
    }
    let (rows, next) = (Vec::new(), Vec::new());
    Ok(Page { rows, next })
}

/// The key ranges of the counts from one day up to another, one for each position that may have any.
pub(super) fn ranges(
    state: &dyn StateReader,
    facts: &ShardMeta,
    first: LocalDay,
    end: LocalDay,
) -> Result<Vec<KeyRange>, CoreError> {
    let (mut ranges, mut rest) = (Vec::new(), facts.range);
    while let Some(range) = rest {
        let (from, to) = keys::portal_days_in(range);
        let (found, _) = rows::page(state, &from, &to, 1)?;
        let Some(position) = found.first().and_then(|(key, _)| keys::position_of(key)) else {
            break;
        };
        let key = |day| keys::portal_day(position, day, "");
        ranges.push((key(first), key(end)));
        let next = position.get().checked_add(1);
        rest = next.and_then(|next| RingRange::new(RingPosition(next), range.last()));
    }
    Ok(ranges)
}
