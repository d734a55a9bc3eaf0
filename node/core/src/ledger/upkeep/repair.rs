//! A data shard after its repair: the new epoch, the rows from the archive, and the outbox (`docs/internals/adr/0031`).
//!
//! Invariants: no outbox row is delivered under a number that a lost row may have had; a shard that is being refilled decides and
//! answers nothing else.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};
use quorate_proto::{
    backup::StoredRow,
    command::CommandBody,
    ids::{Epoch, ShardId},
    outcome::{CommandError, CommandErrorKind, Outcome},
    repair::{Refill, Reopen},
    ring::RingRange,
};

use crate::{
    checkpoint, codec,
    error::CoreError,
    keys::{self, StateKind},
    ledger::{errors::Undecided, facts::ShardMeta, rows, sites::books::notes, step::Step},
    state::StateReader as _,
};

/// What a shard stores about the repairs in its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct RepairFacts {
    /// Whether it waits for rows from the archive.
    #[n(0)]
    pub is_refilling: bool,
    /// The number of repairs for which the outbox was rewound.
    #[n(1)]
    pub rewound_for: u64,
    /// For each repair of this shard, oldest first: outbox rows after the first number are delivered with the second one added.
    #[n(2)]
    pub outbox_offsets: Vec<(u64, u64)>,
}

impl ShardMeta {
    /// Whether the shard was repaired, and waits for rows from the archive.
    #[must_use]
    pub fn is_refilling(&self) -> bool {
        self.repairs.as_ref().is_some_and(|it| it.is_refilling)
    }

    /// The number of repairs for which the outbox was rewound.
    #[must_use]
    pub fn rewound_for(&self) -> u64 {
        self.repairs.as_ref().map_or(0, |it| it.rewound_for)
    }

    /// See [`DeliverStock::repairs`](quorate_proto::command::DeliverStock::repairs).
    #[must_use]
    pub fn repairs_of_deliveries(&self) -> Option<u64> {
        Some(self.rewound_for()).filter(|repairs| *repairs > 0 && self.recognises_counted_sales())
    }

    /// The number by which other shards know a row of the outbox. Their watermarks count in these numbers.
    #[must_use]
    pub fn delivered_seq(&self, seq: u64) -> u64 {
        let mut offsets = self.repairs.iter().flat_map(|it| &it.outbox_offsets);
        let last = offsets.rfind(|(after, _)| *after < seq);
        seq + last.map_or(0, |(_, offset)| *offset)
    }

    /// Delivers the rows after this one above every watermark from before the repair.
    fn renumber_outbox(&mut self, after: u64) {
        let offsets = &mut self.repairs.get_or_insert_default().outbox_offsets;
        offsets.push((after, self.epoch.get()));
        while offsets
            .get(1)
            .is_some_and(|(next, _)| *next <= self.outbox_trimmed)
        {
            offsets.remove(0);
        }
    }

    /// Refuses a query or, with its body, a command while the shard is being refilled. The sender tries again.
    pub(crate) fn check_refilled(&self, command: Option<&CommandBody>) -> Result<(), CommandError> {
        let is_allowed = matches!(
            command,
            Some(CommandBody::Refill(_) | CommandBody::PutProgram(_))
        );
        if self.is_refilling() && !is_allowed {
            let why = "this shard is being repaired from the archive";
            return Err(CommandError::new(CommandErrorKind::WrongShard, why));
        }
        Ok(())
    }
}

/// Begins the epoch of a repair.
pub(crate) fn reopen(step: &mut Step<'_, '_>, reopen: &Reopen) -> Result<Outcome, CoreError> {
    let facts = &mut step.facts;
    facts.range = facts.range.or(Some(reopen.range));
    facts.epoch = reopen.epoch;
    facts.frozen = None;
    match reopen.outbox_rows {
        Some(committed) => {
            facts.renumber_outbox(committed);
            // The stored clock is still that of the replica's last entry.
            let last_ms = rows::facts(&*step.overlay, step.shard)?.clock_ms;
            notes::repaired(step, last_ms)?;
        }
        None => facts.repairs.get_or_insert_default().is_refilling = true,
    }
    Ok(Outcome::Done)
}

/// Has the relay deliver again what the outboxes still hold. Shards that have these rows skip them.
pub(crate) fn rewind_outbox(step: &mut Step<'_, '_>, repairs: u64) -> Result<Outcome, CoreError> {
    let facts = &mut step.facts;
    if facts.rewound_for() < repairs {
        facts.for_each_outbox(|outbox| {
            outbox.repairs.get_or_insert_default().rewound_for = repairs;
            outbox.outbox_acknowledged = outbox.outbox_trimmed;
            outbox.outbox_trim_next = outbox.outbox_trimmed;
        });
        // The repaired shard may have lost sales that were on their way to the sites of this one.
        notes::repaired(step, step.now_ms)?;
    }
    Ok(Outcome::Done)
}

/// Adds rows from the archive, and opens the shard with the last step.
pub(crate) fn refill(step: &mut Step<'_, '_>, refill: &Refill) -> Result<Outcome, Undecided> {
    if refill.epoch != step.facts.epoch {
        return Err(refused("the shard was repaired again meanwhile").into());
    }
    if !step.facts.is_refilling() {
        return Ok(Outcome::Done);
    }
    if refill.predecessors.iter().any(|it| *it >= step.shard) {
        return Err(refused("it names a later shard as merged into this one").into());
    }
    let owned = keys::ranges(step.shard, step.facts.range);
    refill
        .rows
        .iter()
        .try_for_each(|row| check_row(&owned, &refill.predecessors, row))?;
    let archived = refill
        .facts
        .as_ref()
        .map(|facts| codec::decode::<ShardMeta>(facts));
    let archived = archived.transpose().map_err(refused)?;
    if archived
        .as_ref()
        .is_some_and(|it| it.is_refilling() || it.is_being_restored())
    {
        return Err(refused("it was copied before it had all its rows").into());
    }
    // Listed at once, so that their rows are deleted with the replica if the repair is given up.
    for predecessor in &refill.predecessors {
        let heritage = step.facts.heritage.get_or_insert_default();
        heritage.predecessors.entry(*predecessor).or_default();
    }
    for StoredRow { key, value } in &refill.rows {
        // The programs of the cluster view are at least as new.
        let is_outdated = StateKind::of(key) == Some(StateKind::Program)
            && step.overlay.get(key).map_err(CoreError::from)?.is_some();
        if !is_outdated {
            step.overlay.put(key.clone(), value.clone());
        }
    }
    if let Some(archived) = archived {
        let own = &step.facts;
        step.facts = ShardMeta {
            range: own.range,
            epoch: own.epoch,
            clock_ms: own.clock_ms.max(archived.clock_ms),
            version: own.version.max(archived.version),
            frozen: None,
            ..archived
        };
        step.facts.renumber_outbox(step.facts.outbox_rows);
        notes::repaired(step, archived.clock_ms)?;
    }
    Ok(Outcome::Done)
}

/// Refuses a row that the shard could not have written itself.
fn check_row(
    owned: &[(Vec<u8>, Vec<u8>)],
    predecessors: &[ShardId],
    row: &StoredRow,
) -> Result<(), CommandError> {
    let kind = StateKind::of(&row.key);
    let is_owned = owned
        .iter()
        .any(|(first, end)| (first..end).contains(&&row.key))
        || keys::shard_of_inheritable(&row.key).is_some_and(|it| predecessors.contains(&it));
    let refused = |why: String| refused(format!("{}: {why}", keys::describe(&row.key)));
    if !is_owned || is_about_replica(kind) {
        return Err(refused("does not belong in this shard".to_owned()));
    }
    checkpoint::check(kind, &row.value).map_err(|fault| refused(fault.to_string()))
}

/// Whether a row says where a replica stands. A refilled shard has its own.
fn is_about_replica(kind: Option<StateKind>) -> bool {
    matches!(
        kind,
        Some(StateKind::Applied | StateKind::LastSplit | StateKind::Facts)
    )
}

fn refused(why: impl std::fmt::Display) -> CommandError {
    let why = format!("the archived shard cannot be used: {why}");
    CommandError::new(CommandErrorKind::NotRestored, why)
}

/// Chooses the rows of an archived shard for a repaired one. The archive may end before a split: the repaired shard then gets what
/// that split would have given it.
#[derive(Clone, Copy, Debug)]
pub struct RefillPlan {
    /// The shard of the archive whose range includes `range`.
    pub archived: ShardId,
    /// The repaired shard.
    pub shard: ShardId,
    /// Its range.
    pub range: RingRange,
    /// Its epoch.
    pub epoch: Epoch,
}

impl RefillPlan {
    /// The row as the repaired shard stores it; `None` if it does not get it.
    #[must_use]
    pub fn row(&self, key: &[u8], value: &[u8]) -> Option<StoredRow> {
        let kind = StateKind::of(key);
        let key = match keys::position_of(key) {
            Some(position) => self.range.contains(position).then(|| key.to_vec()),
            None if is_about_replica(kind) => None,
            None if self.archived == self.shard => Some(key.to_vec()),
            None => keys::fact_of(self.shard, key).filter(|_| {
                matches!(
                    kind,
                    Some(
                        StateKind::Program
                            | StateKind::EarlierProgram
                            | StateKind::Watermark
                            | StateKind::FeedSwitch
                            | StateKind::BookNotes
                    )
                )
            }),
        };
        let value = value.to_vec();
        key.map(|key| StoredRow { key, value })
    }

    /// The step that adds these rows.
    #[must_use]
    pub fn step(&self, rows: Vec<StoredRow>) -> Refill {
        let shards = rows
            .iter()
            .filter_map(|it| keys::shard_of_inheritable(&it.key));
        let predecessors: BTreeSet<ShardId> = shards.filter(|it| *it != self.shard).collect();
        Refill {
            epoch: self.epoch,
            predecessors: predecessors.into_iter().collect(),
            rows,
            facts: None,
        }
    }

    /// The last step, from the facts of the archived shard.
    #[must_use]
    pub fn last_step(&self, archived: &ShardMeta) -> Refill {
        let facts = if self.archived == self.shard {
            archived.clone()
        } else {
            archived.split_off(self.range)
        };
        Refill {
            facts: Some(codec::encode(&facts).into()),
            ..self.step(Vec::new())
        }
    }
}
