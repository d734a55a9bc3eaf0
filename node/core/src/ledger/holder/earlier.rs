//! What held at an earlier instant: the version of the program, and the holder's row of the register. A slip is judged by these.
//!
//! A version of a program holds until the shard has the next one, a card until it is blocked, and a hold until it is lifted. A row holds from its date on,
//! also if its file is imported later. Both histories begin with cluster version 6, and are kept for the program's period.

pub(crate) mod sources;

use std::rc::Rc;

use minicbor::{Decode, Encode};
use quorate_proto::{
    encoding::added,
    ids::{ProgramId, ShardId},
    program::Program,
    register::{Entitlement, Hold, RegisterRow},
};

use self::sources::Source;
use super::record::CitizenRecord;
use crate::{
    codec,
    error::CoreError,
    keys,
    ledger::{
        facts::ShardMeta,
        rows::{self, KnownProgram},
        rules::calendar::Calendar,
        step::Step,
    },
    limits,
    state::StateReader,
};

/// What a holder's row was before its last changes. Each value has the instant as of which it was replaced, Unix milliseconds, in the
/// order of the changes. A change overrides all before it from its instant on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct EarlierRows {
    /// `None`: the default.
    #[n(0)]
    entitlements: Vec<(i64, Option<Entitlement>)>,
    #[cbor(n(1), with = "added", has_nil)]
    card_serials: Vec<(i64, u32)>,
    /// Whether the holder was on hold.
    #[cbor(n(2), with = "added", has_nil)]
    holds: Vec<(i64, bool)>,
    /// One for each of the last `entitlements`: the numbered import that replaced it, if any. From cluster version 8 on.
    #[cbor(n(3), with = "added", has_nil)]
    sources: Vec<Option<Source>>,
}

/// What a record notes when its row is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Noted {
    Nothing,
    /// The values that are replaced.
    Changes,
    /// Also who has stated the new ones: the start of a numbered import, Unix milliseconds, or `None` for anything else.
    Source(Option<i64>),
}

impl Noted {
    pub(crate) fn of(facts: &ShardMeta, import: Option<i64>) -> Self {
        if facts.strikes_undone_imports() {
            Self::Source(import)
        } else if facts.keeps_row_history() {
            Self::Changes
        } else {
            Self::Nothing
        }
    }
}

/// What held when a sale was made.
pub(crate) struct Then {
    /// With today's rules of the time zone.
    pub(crate) known: Rc<KnownProgram>,
    pub(crate) row: RegisterRow,
}

impl Then {
    /// At an instant in the past, Unix milliseconds.
    pub(crate) fn at(
        step: &Step<'_, '_>,
        known: &Rc<KnownProgram>,
        record: &CitizenRecord,
        at_ms: i64,
    ) -> Result<Self, CoreError> {
        let replaced_at = |ms| keys::earlier_program(step.shard, &known.program.id(), ms);
        let later = (replaced_at(at_ms.saturating_add(1)), replaced_at(i64::MAX));
        let program = rows::read(&*step.overlay, &later, 1, rows::value)?.pop();
        let earlier = program.map(|program| KnownProgram {
            program: Rc::new(program),
            calendar: Calendar::new(known.program.zone().clone()),
        });
        Ok(Self {
            known: earlier.map_or_else(|| known.clone(), Rc::new),
            row: row_at(record, at_ms),
        })
    }
}

/// The holder's row at an instant, Unix milliseconds.
pub(crate) fn row_at(record: &CitizenRecord, at_ms: i64) -> RegisterRow {
    let mut row = record.row.as_deref().copied().unwrap_or_default();
    if let Some(earlier) = &record.earlier {
        if let Some(entitlement) = held_at(&earlier.entitlements, at_ms) {
            row.entitlement = entitlement.unwrap_or_default();
        }
        row.card_serial = held_at(&earlier.card_serials, at_ms).unwrap_or(row.card_serial);
        if let Some(is_held) = held_at(&earlier.holds, at_ms) {
            row.hold = is_held.then(|| Hold::new(true, at_ms.max(0)));
        }
    }
    row
}

/// Notes that a row is being changed.
pub(crate) fn note_row(
    record: &mut CitizenRecord,
    before: &RegisterRow,
    row: &RegisterRow,
    now_ms: i64,
    noted: Noted,
) {
    let (from_ms, held) = (holds_from_ms(row, now_ms), stored(before.entitlement));
    if row.entitlement != before.entitlement {
        let earlier = record.earlier.get_or_insert_default();
        match noted {
            Noted::Source(import) => earlier.note_change(from_ms, held, import),
            Noted::Nothing | Noted::Changes => push(&mut earlier.entitlements, from_ms, held),
        }
    } else if let (Noted::Source(import), Some(earlier)) = (noted, &mut record.earlier)
        && (import.is_some() || row.dated_ms != before.dated_ms)
    {
        earlier.note_repeat(from_ms, import);
    }
    if row.card_serial != before.card_serial {
        let serials = &mut record.earlier.get_or_insert_default().card_serials;
        push(serials, now_ms, before.card_serial);
    }
    if row.is_held() != before.is_held() {
        let holds = &mut record.earlier.get_or_insert_default().holds;
        push(holds, now_ms, before.is_held());
    }
}

/// Before cluster version 8: notes that a row has its earlier values again. Those in between count as never having held.
pub(crate) fn note_undo(record: &mut CitizenRecord, restored: &Entitlement) {
    if let Some(earlier) = &mut record.earlier {
        let ended = |(_, held): &mut (i64, Option<_>)| held.unwrap_or_default() == *restored;
        earlier.entitlements.pop_if(ended);
    }
    record.earlier.take_if(|it| **it == EarlierRows::default());
}

/// Erases what held only until this instant or earlier. Returns whether the record has changed.
pub(crate) fn erase_rows(record: &mut CitizenRecord, erased_ms: i64) -> bool {
    let Some(earlier) = &mut record.earlier else {
        return false;
    };
    let count = |it: &EarlierRows| it.entitlements.len() + it.card_serials.len() + it.holds.len();
    let before = count(earlier);
    // A file with an old date may have been imported only yesterday, and can be undone.
    let settled = &earlier.entitlements[..earlier.changes_through(erased_ms)];
    earlier.forget(changes_by(settled, erased_ms));
    earlier
        .card_serials
        .retain(|(until_ms, _)| *until_ms > erased_ms);
    earlier.holds.retain(|(until_ms, _)| *until_ms > erased_ms);
    let left = count(earlier);
    record.earlier.take_if(|_| left == 0);
    left < before
}

/// Keeps a version of a program that is being replaced.
pub(crate) fn note_program(step: &mut Step<'_, '_>, replaced: &Program) -> Result<(), CoreError> {
    let key = keys::earlier_program(step.shard, &replaced.id(), step.now_ms);
    // A version that came and went within one millisecond has never held.
    if step.overlay.get(&key)?.is_none() {
        rows::store(step.overlay, key, replaced);
    }
    Ok(())
}

/// The version of a program with this number, if the shard has it or has kept it.
pub(crate) fn program_version(
    state: &dyn StateReader,
    shard: ShardId,
    id: &ProgramId,
    version: u64,
) -> Result<Option<Program>, CoreError> {
    let present = rows::load_program(state, shard, id)?.map(|known| Program::clone(&known.program));
    if present.as_ref().is_none_or(|it| it.version() <= version) {
        return Ok(present.filter(|it| it.version() == version));
    }
    let replaced_at = |ms| keys::earlier_program(shard, id, ms);
    let mut unread = (replaced_at(0), replaced_at(i64::MAX));
    // One at a time, because programs are large and the number of versions has no bound.
    let decode = |key: &[u8], value: &[u8]| Ok(([key, &[0]].concat(), codec::decode(value)?));
    while let Some((next, program)) = rows::read(state, &unread, 1, decode)?.pop() {
        if Program::version(&program) == version {
            return Ok(Some(program));
        }
        unread.0 = next;
    }
    Ok(None)
}

/// Erases the versions of a program that were replaced before this instant, Unix milliseconds.
pub(crate) fn erase_programs(
    step: &mut Step<'_, '_>,
    id: &ProgramId,
    before_ms: i64,
) -> Result<(), CoreError> {
    let replaced_at = |ms| keys::earlier_program(step.shard, id, ms);
    rows::delete(
        step.overlay,
        &(replaced_at(0), replaced_at(before_ms)),
        usize::MAX,
    )
}

fn held_at<T: Copy>(history: &[(i64, T)], at_ms: i64) -> Option<T> {
    let held = history.get(changes_by(history, at_ms));
    held.map(|(_, value)| *value)
}

/// How many changes there are up to the last one that has taken effect by this instant.
fn changes_by<T>(history: &[(i64, T)], at_ms: i64) -> usize {
    let last = history.iter().rposition(|(until_ms, _)| *until_ms <= at_ms);
    last.map_or(0, |index| index + 1)
}

fn holds_from_ms(row: &RegisterRow, now_ms: i64) -> i64 {
    row.dated_ms.map_or(now_ms, |dated_ms| dated_ms.min(now_ms))
}

fn stored(values: Entitlement) -> Option<Entitlement> {
    Some(values).filter(|it| *it != Entitlement::default())
}

fn push<T>(history: &mut Vec<(i64, T)>, until_ms: i64, value: T) {
    // A value that is replaced as of its own date has never held.
    if history
        .last()
        .is_none_or(|(last_ms, _)| *last_ms < until_ms)
    {
        history.push((until_ms, value));
        history.drain(..history.len().saturating_sub(limits::EARLIER_ROWS_KEPT_MAX));
    }
}
