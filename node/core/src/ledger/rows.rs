//! Reads and writes the rows of a shard.

use std::{collections::BTreeMap, rc::Rc};

use jiff::ToSpan as _;
use quorate_proto::{
    encoding::DecodeError,
    ids::{ProductId, ProgramId, ShardId, SiteKey},
    program::Program,
    sale::Sale,
    stock::StockRecord,
    time::{date_number, date_of_number},
};

use super::{
    decoded,
    facts::{ShardMeta, Watermark},
    holder::record::CitizenRecord,
    rules::calendar::Calendar,
};
use crate::{
    codec::{self, Stored},
    error::CoreError,
    keys, limits,
    state::{Overlay, ReadError, StateReader},
};

/// The value at a key.
pub(crate) fn load<T: Stored>(state: &dyn StateReader, key: &[u8]) -> Result<Option<T>, CoreError> {
    state.get(key)?.map(|bytes| decode(key, &bytes)).transpose()
}

/// The value of a row; one that cannot be decoded is reported as damaged.
pub(crate) fn decode<T: Stored>(key: &[u8], value: &[u8]) -> Result<T, CoreError> {
    codec::decode(value).map_err(|fault| damaged(key, fault))
}

/// For [`read`] and the like, where the caller needs nothing from the keys.
pub(super) fn value<T: Stored>(_key: &[u8], value: &[u8]) -> Result<T, DecodeError> {
    codec::decode(value)
}

/// The record at a key; an empty one if there is none.
///
/// # Errors
/// Also if it contradicts itself, unless it is set aside already.
pub(super) fn load_record(state: &dyn StateReader, key: &[u8]) -> Result<CitizenRecord, CoreError> {
    match state.get(key)? {
        Some(bytes) => checked_record(key, codec::decode_unchecked(&bytes)),
        None => Ok(CitizenRecord::default()),
    }
}

/// The same for a record that the caller has decoded.
pub(super) fn checked_record(
    key: &[u8],
    decoded: Result<CitizenRecord, DecodeError>,
) -> Result<CitizenRecord, CoreError> {
    let record = decoded.map_err(|fault| damaged(key, fault))?;
    match record
        .contradiction()
        .filter(|_| record.set_aside_ms.is_none())
    {
        Some(why) => Err(bad_record(key, why)),
        None => Ok(record),
    }
}

/// The record at a key, whatever invariants it breaks.
pub(crate) fn load_any_record(
    state: &dyn StateReader,
    key: &[u8],
) -> Result<Option<CitizenRecord>, CoreError> {
    let decoded = state.get(key)?.as_deref().map(codec::decode_unchecked);
    decoded.transpose().map_err(|fault| damaged(key, fault))
}

/// Every sale that the record at this key has no room for, by request id.
pub(super) fn older_sales(state: &dyn StateReader, key: &[u8]) -> Result<Vec<Sale>, CoreError> {
    read(state, &keys::older_sales(key), usize::MAX, value)
}

pub(super) fn bad_record(key: &[u8], why: &'static str) -> CoreError {
    CoreError::BadRecord {
        key: key.to_vec(),
        why,
    }
}

/// Sets the value at a key.
pub(super) fn store(overlay: &mut Overlay<'_>, key: Vec<u8>, value: &impl Stored) {
    overlay.put(key, codec::encode(value));
}

/// Changes the value at a key, starting from the default; also whether it is new.
pub(super) fn update<T: Stored + Default>(
    overlay: &mut Overlay<'_>,
    key: Vec<u8>,
    change: impl FnOnce(&mut T),
) -> Result<bool, CoreError> {
    let stored: Option<T> = load(&*overlay, &key)?;
    let is_new = stored.is_none();
    let mut value = stored.unwrap_or_default();
    change(&mut value);
    store(overlay, key, &value);
    Ok(is_new)
}

pub(crate) fn damaged(key: &[u8], fault: DecodeError) -> CoreError {
    CoreError::Damaged {
        key: key.to_vec(),
        fault,
    }
}

/// What a shard stores about itself; the default if nothing was applied yet.
///
/// # Errors
/// The state cannot be read, or is damaged.
pub fn facts(state: &dyn StateReader, shard: ShardId) -> Result<ShardMeta, CoreError> {
    Ok(load(state, &keys::facts(shard))?.unwrap_or_default())
}

/// The programs that this shard applies, by id, and their versions.
///
/// # Errors
/// The state cannot be read, or is damaged.
pub fn program_versions(
    state: &dyn StateReader,
    shard: ShardId,
) -> Result<Vec<(ProgramId, u64)>, CoreError> {
    let programs = load_programs(state, shard)?;
    Ok(programs
        .into_iter()
        .map(|(id, known)| (id, known.program.version()))
        .collect())
}

/// The programs of a shard, and what is left of removed ones.
///
/// # Errors
/// The state cannot be read, or is damaged.
pub fn programs(state: &dyn StateReader, shard: ShardId) -> Result<Vec<Program>, CoreError> {
    let programs = load_programs(state, shard)?.into_values();
    Ok(programs
        .map(|known| Rc::unwrap_or_clone(known.program))
        .collect())
}

/// A program and its calendar.
#[derive(Debug)]
pub(crate) struct KnownProgram {
    pub(crate) program: Rc<Program>,
    pub(crate) calendar: Calendar,
}

impl KnownProgram {
    pub(crate) fn new(program: Program) -> Self {
        Self::shared(Rc::new(program))
    }

    fn shared(program: Rc<Program>) -> Self {
        Self {
            calendar: Calendar::new(program.zone().clone()),
            program,
        }
    }
}

/// Every program of a shard.
pub(crate) fn load_programs(
    state: &dyn StateReader,
    shard: ShardId,
) -> Result<BTreeMap<ProgramId, KnownProgram>, CoreError> {
    let programs: Vec<Program> = read(state, &keys::programs(shard), usize::MAX, value)?;
    let known = programs.into_iter().map(KnownProgram::new);
    Ok(known.map(|known| (known.program.id(), known)).collect())
}

/// One program of a shard, unless it was removed.
pub(super) fn load_program(
    state: &dyn StateReader,
    shard: ShardId,
    id: &ProgramId,
) -> Result<Option<KnownProgram>, CoreError> {
    let known = load_program_or_removed(state, shard, id)?;
    Ok(known.filter(|known| !known.program.is_removed()))
}

/// One program of a shard, or what is left of it.
pub(super) fn load_program_or_removed(
    state: &dyn StateReader,
    shard: ShardId,
    id: &ProgramId,
) -> Result<Option<KnownProgram>, CoreError> {
    let key = keys::program(shard, id);
    let program = state.get(&key)?.map(|bytes| decoded::program(&bytes));
    let program = program.transpose().map_err(|fault| damaged(&key, fault))?;
    Ok(program.map(KnownProgram::shared))
}

/// Every product at one site, by product.
pub(super) fn load_stocks(
    state: &dyn StateReader,
    site: &SiteKey,
) -> Result<Vec<(ProductId, StockRecord)>, CoreError> {
    read(state, &keys::stocks(site), usize::MAX, |key, value| {
        let product = keys::product_of(key)
            .ok_or_else(|| DecodeError::invalid("key", "does not name a product"))?;
        Ok((product, codec::decode(value)?))
    })
}

/// How far the outbox of another shard has been applied here.
pub(super) fn load_watermark(
    state: &dyn StateReader,
    shard: ShardId,
    source: ShardId,
) -> Result<Watermark, CoreError> {
    Ok(load(state, &keys::watermark(shard, source))?.unwrap_or_default())
}

/// A key and its value.
pub(super) type Row = (Vec<u8>, Vec<u8>);

/// The first rows of a range, at most `rows_max`, and whether there are more.
pub(super) fn page(
    state: &dyn StateReader,
    first: &[u8],
    end: &[u8],
    rows_max: usize,
) -> Result<(Vec<Row>, bool), CoreError> {
    let mut rows = Vec::new();
    let mut more = false;
    let scanned = state.scan(first, end, &mut |key, value| {
        if rows.len() == rows_max {
            more = true;
            return Err(ReadError::new("the page is full"));
        }
        rows.push((key.to_vec(), value.to_vec()));
        Ok(())
    });
    match scanned {
        Err(_) if more => {}
        scanned => scanned?,
    }
    Ok((rows, more))
}

/// Decodes rows; one that cannot be decoded is reported as damaged.
pub(super) fn decoded<T>(
    rows: Vec<Row>,
    decode: impl Fn(&[u8], &[u8]) -> Result<T, DecodeError>,
) -> Result<Vec<T>, CoreError> {
    let decode = |(key, value): Row| decode(&key, &value).map_err(|fault| damaged(&key, fault));
    rows.into_iter().map(decode).collect()
}

/// The first values of a range, at most `max`; a row that cannot be decoded is reported as damaged.
pub(super) fn read<T>(
    state: &dyn StateReader,
    (first, end): &(Vec<u8>, Vec<u8>),
    max: usize,
    decode: impl Fn(&[u8], &[u8]) -> Result<T, DecodeError>,
) -> Result<Vec<T>, CoreError> {
    decoded(page(state, first, end, max)?.0, decode)
}

/// Deletes the first rows of a range, at most `max`.
pub(super) fn delete(
    overlay: &mut Overlay<'_>,
    (first, end): &(Vec<u8>, Vec<u8>),
    max: usize,
) -> Result<(), CoreError> {
    for (key, _) in page(&*overlay, first, end, max)?.0 {
        overlay.delete(key);
    }
    Ok(())
}

/// Deletes the counts of days that are too long before this one, given as yyyymmdd.
pub(super) fn drop_old_days(
    overlay: &mut Overlay<'_>,
    shard: ShardId,
    program: &ProgramId,
    date: u32,
) -> Result<(), CoreError> {
    let kept_days = limits::DAY_COUNTS_KEPT_DAYS.days();
    let kept_from = date_of_number(date).and_then(|date| date.checked_sub(kept_days).ok());
    let Some(kept_from) = kept_from.map(date_number) else {
        return Ok(());
    };
    let old = keys::day_counts_between(shard, program, 0, kept_from - 1);
    delete(overlay, &old, usize::MAX)
}
