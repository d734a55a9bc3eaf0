//! Freezes shards, and makes the first state of a new shard from theirs (`docs/internals/adr/0046`).
//!
//! Rows of citizens and sites are keyed by ring position, so they stay where they are. So do the counts, the outboxes and the feeds, which
//! the new shard owns as its [`Predecessors`]. Only the few rows that decisions depend on are combined, so the work does not grow with the data.
//!
//! Invariants: the state of a frozen shard does not change; the new state depends on nothing but those of its parts.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::{
    command::CommandBody,
    encoding::DecodeError,
    feed::FeedSwitch,
    ids::{Epoch, PepperEpoch, ProgramId, ShardId},
    merge::Merge,
    outcome::{CommandError, CommandErrorKind, Outcome},
    pepper::Peppers,
    program::Program,
    ring::RingRange,
};

use super::{erasure::Erasure, predecessors::Predecessors, repair::RepairFacts};
use crate::{
    codec::{self, Stored},
    error::CoreError,
    keys,
    ledger::{
        errors::Undecided,
        facts::{ShardMeta, Watermark},
        rows,
        sites::books::BookNotes,
        step::Step,
    },
    limits,
    state::Overlay,
};

/// A shard that is merged.
struct Part {
    shard: ShardId,
    range: RingRange,
    facts: ShardMeta,
}

/// A key, and its decoded value.
type Taken<T> = (Vec<u8>, T);

/// Makes the shard's state final. A repeated command is refused, as every other one.
pub(crate) fn freeze(step: &mut Step<'_, '_>, merge: &Merge) -> Result<Outcome, Undecided> {
    let is_part = merge.parts.contains(&step.shard) && step.facts.range.is_some();
    if !is_part || merge.new_shard <= step.shard {
        let why = format!("this shard cannot be merged into shard {}", merge.new_shard);
        return Err(CommandError::new(CommandErrorKind::WrongShard, why).into());
    }
    step.facts.frozen = Some(merge.clone());
    Ok(Outcome::Done)
}

impl ShardMeta {
    /// Refuses a query or, with its body, a command while the shard is frozen. The sender tries again, and finds the new shard.
    pub(crate) fn check_not_frozen(
        &self,
        command: Option<&CommandBody>,
    ) -> Result<(), CommandError> {
        match &self.frozen {
            Some(merge) if !matches!(command, Some(CommandBody::Reopen(_))) => {
                let why = format!("this shard is being merged into shard {}", merge.new_shard);
                Err(CommandError::new(CommandErrorKind::WrongShard, why))
            }
            _ => Ok(()),
        }
    }
}

/// Replaces the states of neighbouring shards by that of a new one. Nothing else may write to them any more. The epoch is the next
/// one after theirs, unless it is given.
///
/// # Errors
/// The state cannot be read or is damaged, the shards are no neighbours, or the id of the new one is not the highest.
pub fn merge(
    overlay: &mut Overlay<'_>,
    parts: &[ShardId],
    new_shard: ShardId,
    epoch: Option<Epoch>,
) -> Result<(), CoreError> {
    let impossible = || {
        CoreError::Contradiction(format!(
            "shards {parts:?} cannot be merged into shard {new_shard}"
        ))
    };
    let mut found = Vec::new();
    for &shard in parts {
        let facts = rows::facts(&*overlay, shard)?;
        let range = facts.range.filter(|_| shard < new_shard);
        found.push(Part {
            shard,
            range: range.ok_or_else(impossible)?,
            facts,
        });
        for key in [keys::facts, keys::applied, keys::last_split] {
            overlay.delete(key(shard));
        }
    }
    found.sort_by_key(|part| part.range);
    let range = RingRange::joined(found.iter().map(|part| part.range)).ok_or_else(impossible)?;
    let mut facts = merged_facts(&found, range);
    facts.epoch = epoch.unwrap_or(facts.epoch);
    merge_programs(overlay, &found, new_shard)?;
    merge_watermarks(overlay, &found, new_shard)?;
    merge_feed_switches(overlay, &found, new_shard, facts.clock_ms)?;
    let mut notes = BookNotes::default();
    for (_, other) in take_all(overlay, &found, keys::all_book_notes)? {
        notes.merge(other);
    }
    if notes != BookNotes::default() {
        rows::store(overlay, keys::book_notes(new_shard), &notes);
    }
    rows::store(overlay, keys::facts(new_shard), &facts);
    Ok(())
}

/// `parts`: in ring order, and not empty.
fn merged_facts(parts: &[Part], range: RingRange) -> ShardMeta {
    let all = || parts.iter().map(|part| &part.facts);
    let mut merged = ShardMeta {
        range: Some(range),
        heritage: Some(Predecessors::of(
            parts.iter().map(|it| (it.shard, &it.facts)),
        )),
        ..ShardMeta::default()
    };
    for facts in all() {
        merged.epoch = merged.epoch.max(facts.epoch.next());
        merged.clock_ms = merged.clock_ms.max(facts.clock_ms);
        merged.version = merged.version.max(facts.version);
        merged.totals.add(&facts.totals);
        let newer = facts.peppers.filter(|it| it.is_newer_than(merged.peppers));
        merged.peppers = newer.or(merged.peppers);
        match (&mut merged.restored, &facts.restored) {
            (Some(sum), Some(restored)) => sum.outbox_rows += restored.outbox_rows,
            (sum @ None, restored) => sum.clone_from(restored),
            (Some(_), None) => {}
        }
        for correction in &facts.clock_corrections {
            // Both parts of a split have those from before it.
            if !merged.clock_corrections.contains(correction) {
                merged.clock_corrections.push(correction.clone());
            }
        }
    }
    let corrections = &mut merged.clock_corrections;
    corrections.sort_by_key(|it| it.now_ms);
    let surplus = corrections
        .len()
        .saturating_sub(limits::CLOCK_CORRECTIONS_KEPT_MAX);
    corrections.drain(..surplus);

    let oldest = |it: Option<Peppers>| it.map_or(PepperEpoch::FIRST, Peppers::oldest_epoch);
    let has_retired_rows =
        |it: &ShardMeta| it.deleting_after.is_some() || oldest(it.peppers) < oldest(merged.peppers);
    merged.deleting_after = all().any(has_retired_rows).then(|| Vec::new().into());

    // The lowest number, so that an outbox that has missed a repair is still rewound.
    let rewound_for = all().map(ShardMeta::rewound_for).min().unwrap_or(0);
    merged.repairs = (rewound_for > 0).then(|| RepairFacts {
        rewound_for,
        ..RepairFacts::default()
    });
    merged.erasure = Some(merged_erasure(parts, merged.clock_ms));
    merged
}

/// Has the latest trusted time, because either part may have erased up to its own. It begins a sweep, which takes over the counts.
fn merged_erasure(parts: &[Part], clock_ms: i64) -> Erasure {
    let all = parts.iter().filter_map(|part| part.facts.erasure.as_ref());
    let latest = all.max_by_key(|it| it.trusted_ms);
    // The audit log is at the first position of the ring.
    let lowest = parts.first().and_then(|part| part.facts.erasure.clone());
    let mut erasure = Erasure {
        audit: lowest.unwrap_or_default().audit,
        ..latest.cloned().unwrap_or_default()
    };
    erasure.begin_sweep(clock_ms);
    erasure
}

/// Takes the newest version of each program, and each earlier version once. A part may have been frozen just before a change.
fn merge_programs(
    overlay: &mut Overlay<'_>,
    parts: &[Part],
    new_shard: ShardId,
) -> Result<(), CoreError> {
    let mut newest: BTreeMap<ProgramId, Program> = BTreeMap::new();
    for (_, program) in take_all::<Program>(overlay, parts, keys::programs)? {
        let known = newest.get(&program.id());
        if known.is_none_or(|known| program.supersedes(known)) {
            newest.insert(program.id(), program);
        }
    }
    let mut versions = BTreeSet::new();
    for (key, earlier) in take_all::<Program>(overlay, parts, keys::earlier_programs)? {
        let is_removed = newest.get(&earlier.id()).is_some_and(Program::is_removed);
        if !is_removed && versions.insert((earlier.id(), earlier.version())) {
            let key = keys::fact_of(new_shard, &key).expect("this range holds only facts");
            rows::store(overlay, key, &earlier);
        }
    }
    for (id, program) in &newest {
        rows::store(overlay, keys::program(new_shard, id), program);
    }
    Ok(())
}

/// Gives each position the watermarks that it had in its part.
fn merge_watermarks(
    overlay: &mut Overlay<'_>,
    parts: &[Part],
    new_shard: ShardId,
) -> Result<(), CoreError> {
    let mut by_source: BTreeMap<ShardId, Vec<Watermark>> = BTreeMap::new();
    for (at, part) in parts.iter().enumerate() {
        for (key, watermark) in take(overlay, &keys::watermarks(part.shard))? {
            let malformed = || rows::damaged(&key, DecodeError::invalid("key", "names no shard"));
            let source = keys::source_of_watermark(&key).ok_or_else(malformed)?;
            let of_parts = by_source.entry(source).or_default();
            of_parts.resize(parts.len(), Watermark::default());
            of_parts[at] = watermark;
        }
    }
    for (source, of_parts) in by_source {
        let lowest = of_parts.iter().map(|it| it.seq).min().unwrap_or(0);
        let mut merged = Watermark::default();
        for (Part { range, .. }, watermark) in parts.iter().zip(of_parts) {
            merged.ahead.push((*range, watermark.seq));
            // A split copies these whole, and a repair may since have taken back what they say of the other part.
            let ahead = watermark.ahead.into_iter();
            let own = ahead.filter_map(|(other, seq)| Some((range.intersection(other)?, seq)));
            merged.ahead.extend(own);
        }
        merged.raise(lowest);
        rows::store(overlay, keys::watermark(new_shard, source), &merged);
    }
    Ok(())
}

/// The feed is on only if it is on in every part. Otherwise readers are told of the gap when it is turned on.
fn merge_feed_switches(
    overlay: &mut Overlay<'_>,
    parts: &[Part],
    new_shard: ShardId,
    clock_ms: i64,
) -> Result<(), CoreError> {
    let taken = take_all::<FeedSwitch>(overlay, parts, keys::feed_switches)?;
    let mut switches: Vec<FeedSwitch> = taken.into_iter().map(|(_, it)| it).collect();
    if !switches.is_empty() && switches.len() < parts.len() {
        switches.push(FeedSwitch {
            is_on: false,
            since_ms: clock_ms,
        });
    }
    if let Some(switch) = switches.iter().min_by_key(|it| (it.is_on, it.since_ms)) {
        rows::store(overlay, keys::feed_switch(new_shard), switch);
    }
    Ok(())
}

/// Reads and deletes one kind of rows of all parts.
fn take_all<T: Stored>(
    overlay: &mut Overlay<'_>,
    parts: &[Part],
    range_of: fn(ShardId) -> (Vec<u8>, Vec<u8>),
) -> Result<Vec<Taken<T>>, CoreError> {
    let mut taken = Vec::new();
    for part in parts {
        taken.extend(take(overlay, &range_of(part.shard))?);
    }
    Ok(taken)
}

fn take<T: Stored>(
    overlay: &mut Overlay<'_>,
    range: &(Vec<u8>, Vec<u8>),
) -> Result<Vec<Taken<T>>, CoreError> {
    let decode = |key: &[u8], value: &[u8]| Ok((key.to_vec(), codec::decode(value)?));
    let taken = rows::read(&*overlay, range, usize::MAX, decode)?;
    for (key, _) in &taken {
        overlay.delete(key.clone());
    }
    Ok(taken)
}
