//! Splits a shard, and estimates its size to decide when.
//!
//! Rows of citizens and sites are keyed by ring position, so they stay where they are. The new shard gets a copy of everything
//! else that decisions depend on: the clock, the version, the programs, the watermarks, the switch of the feed and the state of erasure.
//! What was counted, the outbox, the events of the feed and the heritage of merges stay with the old shard; reports add up all shards.

use quorate_proto::{
    command::Split,
    counts::ShardTotals,
    ids::RingPosition,
    outcome::{CommandError, CommandErrorKind, Outcome},
    ring::RingRange,
};

use crate::{
    error::CoreError,
    keys,
    ledger::{errors::Undecided, facts::ShardMeta, rows, step::Step},
    limits,
    state::StateReader,
};

/// Gives the upper part of the range to a new shard. A repeated command is refused: its position is no longer in the range.
pub(crate) fn split(step: &mut Step<'_, '_>, split: Split) -> Result<Outcome, Undecided> {
    let Split { at, new_shard } = split;
    let parts = step.facts.range.and_then(|range| range.split_at(at));
    let Some((lower, upper)) = parts.filter(|_| new_shard > step.shard) else {
        let why = format!("shard {new_shard} cannot be split off at {:016x}", at.get());
        return Err(CommandError::new(CommandErrorKind::WrongShard, why).into());
    };
    // Fail instead of refusing: only some replicas would refuse, so they would diverge.
    if rows::facts(&*step.overlay, new_shard)?.range.is_some() {
        return Err(CoreError::Contradiction(format!("shard {new_shard} exists already")).into());
    }
    let copied = [
        keys::programs,
        keys::earlier_programs,
        keys::watermarks,
        keys::feed_switches,
        keys::all_book_notes,
    ];
    for (first, end) in copied.map(|range_of| range_of(step.shard)) {
        for (key, value) in rows::page(&*step.overlay, &first, &end, usize::MAX)?.0 {
            let key = keys::fact_of(new_shard, &key).expect("these ranges hold only facts");
            step.overlay.put(key, value);
        }
    }
    step.facts.range = Some(lower);
    step.facts.epoch = step.facts.epoch.next();
    let new = step.facts.split_off(upper);
    rows::store(step.overlay, keys::facts(new_shard), &new);
    Ok(Outcome::Done)
}

impl ShardMeta {
    /// The first facts of a shard that is split off with this range.
    pub(super) fn split_off(&self, range: RingRange) -> Self {
        Self {
            range: Some(range),
            outbox_rows: 0,
            outbox_acknowledged: 0,
            outbox_trimmed: 0,
            outbox_trim_next: 0,
            totals: ShardTotals::default(),
            restored: None,
            repairs: None,
            frozen: None,
            heritage: None,
            ..self.clone()
        }
    }
}

/// The size of the citizens' rows on this part of the ring, before compression.
///
/// Keys are hashes, so a few rows show the density of all. The median of three samples ignores one person with very many rows.
///
/// # Errors
/// The state cannot be read.
pub fn estimated_bytes(state: &dyn StateReader, range: RingRange) -> Result<u64, CoreError> {
    let mut estimates = [0; 3];
    for (third, estimate) in (0..).zip(&mut estimates) {
        let start = range.first().get() + (range.width() * third / 3) as u64;
        let rest = RingRange::new(RingPosition(start), range.last()).unwrap_or(range);
        let (first, end) = keys::data_range(rest);
        let (rows, more) = rows::page(state, &first, &end, limits::SIZE_SAMPLE_ROWS)?;
        let last = rows
            .last()
            .filter(|_| more)
            .and_then(|(key, _)| keys::position_of(key));
        let sampled = last
            .and_then(|last| RingRange::new(rest.first(), last))
            .unwrap_or(rest);
        let bytes: usize = rows
            .iter()
            .map(|(key, value)| key.len() + value.len())
            .sum();
        *estimate = bytes as u128 * range.width() / sampled.width();
    }
    estimates.sort_unstable();
    Ok(u64::try_from(estimates[1]).unwrap_or(u64::MAX))
}
