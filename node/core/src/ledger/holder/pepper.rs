//! A person's record when the pepper is replaced (`docs/internals/adr/0012`).
//!
//! Invariants: a shard decides only under the newest pepper that it knows, so its records under the previous one are frozen;
//! only frozen records are copied; until the previous pepper is retired, nothing is decided about a person before the copy is
//! complete; each page is copied once. So at any time at most one record of a person can change, and it has all their sales.
//! Only sweeps and scans of the register, which name no person, change frozen records too.

use quorate_proto::{
    backup::StoredRow,
    command::CopyRecord,
    ids::{CitizenKey, PepperEpoch, ProgramId, RequestId, ShardId},
    outcome::{CommandError, CommandErrorKind, CopyOutcome, Outcome},
    pepper::Peppers,
    query::Page,
    sale::Sale,
    set_aside::RecordName,
};

use super::{
    account::Retired,
    outside::UnsoldRequest,
    record::{CitizenRecord, Denial},
};
use crate::{
    codec,
    error::CoreError,
    keys::{self, StateKind},
    ledger::{
        errors::{Undecided, check_owner, is_set_aside},
        facts::ShardMeta,
        legacy::{self, versions},
        reports::{continue_after, next_page},
        rows::{self, KnownProgram, Row},
        sales::kept_slip::UnconfirmedSlip,
        step::Step,
    },
    limits,
    state::StateReader,
};

/// Refuses a command or query unless the person's record under this key is here, and is the one that counts.
pub(crate) fn check_person(
    state: &dyn StateReader,
    shard: ShardId,
    facts: &ShardMeta,
    citizen: &CitizenKey,
    program: &ProgramId,
) -> Result<(), Undecided> {
    check_key(facts, citizen, Some(current_epoch(facts)))?;
    if frozen_epoch(facts).is_none() {
        return Ok(());
    }
    let record = rows::load_any_record(state, &keys::citizen(citizen, program))?;
    let is_copied = record.is_some_and(|record| record.copying_after.is_none());
    // The caller refuses an unknown program in its own way.
    if is_copied || rows::load_program(state, shard, program)?.is_none() {
        return Ok(());
    }
    let why = "the record under the previous pepper is needed";
    Err(CommandError::new(CommandErrorKind::NotCopied, why).into())
}

/// A page of what a person has under the previous pepper.
pub(crate) fn frozen(
    state: &dyn StateReader,
    facts: &ShardMeta,
    citizen: &CitizenKey,
    program: &ProgramId,
    after: &[u8],
) -> Result<Page<StoredRow>, Undecided> {
    check_key(facts, citizen, frozen_epoch(facts))?;
    let key = keys::citizen(citizen, program);
    if rows::load_record(state, &key)?.set_aside_ms.is_some() {
        return Err(is_set_aside().into());
    }
    // The copy stores where the next page starts, and must not keep the old key.
    let after = keys::with_citizen(after.to_vec(), citizen);
    let Page { rows, next } = page(state, ranges_of(&key), &after, limits::COPIED_ROWS_MAX)?;
    let next = keys::with_citizen(next, &CitizenKey::new([0; 16]));
    let rows = rows
        .into_iter()
        .map(|(key, value)| StoredRow { key, value });
    Ok(Page {
        rows: rows.collect(),
        next,
    })
}

/// The record at this key and all its rows, in ascending order.
fn ranges_of(key: &[u8]) -> [(Vec<u8>, Vec<u8>); 4] {
    [
        (key.to_vec(), [key, &[0]].concat()),
        keys::older_sales(key),
        keys::unsold_requests(key),
        keys::unconfirmed_slips(key),
    ]
}

/// The row of a slip under the previous pepper, if there is one.
pub(crate) fn frozen_slip(
    state: &dyn StateReader,
    facts: &ShardMeta,
    record: &RecordName,
    id: RequestId,
) -> Result<Page<StoredRow>, Undecided> {
    check_key(facts, &record.citizen, frozen_epoch(facts))?;
    let key = keys::unconfirmed_slip(&keys::citizen(&record.citizen, &record.program), id);
    let value = state.get(&key).map_err(CoreError::from)?;
    Ok(Page {
        rows: Vec::from_iter(value.map(|value| StoredRow { key, value })),
        next: Vec::new(),
    })
}

/// A slip under the previous pepper as the current one keeps it. `None` if the row cannot be used; see [`Part::read`].
pub(crate) fn copied_slip(row: &StoredRow, citizen: &CitizenKey) -> Option<UnconfirmedSlip> {
    let mut stored: UnconfirmedSlip = codec::decode(&row.value).ok()?;
    stored.slip.sale.citizen = *citizen;
    stored.unlisted = true;
    stored.booked = None;
    is_time(stored.slip.sold_at_ms).then_some(stored)
}

fn is_time(at_ms: i64) -> bool {
    (0..=limits::TIME_MS_MAX).contains(&at_ms)
}

/// Adds a page to the person's record under the current pepper, if it is the next one. The record agrees with its older
/// sales after every page, so it can be used even if the copy is never completed.
pub(crate) fn copy(step: &mut Step<'_, '_>, command: &CopyRecord) -> Result<Outcome, Undecided> {
    let CopyRecord {
        citizen,
        program,
        after,
        page,
    } = command;
    check_key(&step.facts, citizen, Some(current_epoch(&step.facts)))?;
    if frozen_epoch(&step.facts).is_none() {
        return Ok(Outcome::Copy(CopyOutcome::default()));
    }
    let known = step.required_program(program)?;
    let key = keys::citizen(citizen, program);
    let mut record = match rows::load_any_record(&*step.overlay, &key)? {
        Some(record) if record.copying_after.as_deref() == Some(after) => record,
        Some(record) => return Ok(progress(record)),
        None if after.is_empty() => CitizenRecord::default(),
        None => return Err(unusable_page().into()),
    };
    let parts = page
        .rows
        .iter()
        .map(|row| Part::read(row, citizen, &known, &step.facts));
    let parts: Option<Vec<Part>> = parts.collect();
    for part in parts.ok_or_else(unusable_page)? {
        match part {
            Part::Record(frozen) => {
                record.sales = frozen.sales.into_iter().map(Sale::into_copy).collect();
                record.denials = frozen.denials;
                record.early_voids = frozen.early_voids;
                record.copied_serial = frozen.row.as_ref().map(|row| row.card_serial);
                record.copied_hold = frozen.row.iter().any(|it| it.is_held()).then_some(true);
                record.row = frozen.row;
                record.import = frozen.import;
                record.earlier_imports = frozen.earlier_imports;
                record.scheme = frozen.scheme;
                record.totals = frozen.totals;
                record.usage = frozen.usage;
                record.grants = frozen.grants;
                record.was_cut = frozen.was_cut;
                record.is_listed = frozen.is_listed;
                record.earlier = frozen.earlier;
                record.outside = frozen.outside.map(|it| Box::new(it.without_rows()));
            }
            Part::OlderSale(sale) if record.usage.is_some() => {
                record.outside.get_or_insert_default().sale_rows += 1;
                rows::store(
                    step.overlay,
                    keys::older_sale(&key, sale.request_id),
                    &sale.into_copy(),
                );
            }
            Part::OlderSale(sale) => {
                let older = record.older.get_or_insert_default();
                legacy::older_sales::store(step.overlay, &key, older, &sale.into_copy(), &known)?;
            }
            Part::UnsoldRequest(id, request) => {
                record.outside.get_or_insert_default().request_rows += 1;
                rows::store(step.overlay, keys::unsold_request(&key, id), &*request);
            }
            Part::Slip(stored) => {
                let row = keys::unconfirmed_slip(&key, stored.slip.request_id);
                rows::store(step.overlay, row, &*stored);
            }
        }
    }
    record.copying_after = (!page.next.is_empty()).then(|| page.next.clone().into());
    rows::store(step.overlay, key, &record);
    Ok(progress(record))
}

/// Whether the record at this key still lacks pages of the frozen one.
pub(crate) fn is_half_copied(facts: &ShardMeta, key: &[u8], record: &CitizenRecord) -> bool {
    record.copying_after.is_some()
        && frozen_epoch(facts).is_some()
        && keys::epoch_of_citizen_key(key) == Some(current_epoch(facts))
}

/// Deletes a half copy, from which nothing could be erased. The frozen record has all of it, and the next copy starts anew.
pub(crate) fn discard_copy(step: &mut Step<'_, '_>, key: &[u8]) -> Result<(), CoreError> {
    ranges_of(key)
        .iter()
        .try_for_each(|range| rows::delete(step.overlay, range, usize::MAX))
}

/// Takes over the peppers if they are newer, and deletes the rows of retired ones among the next few.
pub(crate) fn follow(step: &mut Step<'_, '_>, peppers: Peppers) -> Result<Outcome, Undecided> {
    let facts = &mut step.facts;
    let mut oldest = facts
        .peppers
        .map_or(PepperEpoch::FIRST, Peppers::oldest_epoch);
    if peppers.is_newer_than(facts.peppers) {
        if peppers.oldest_epoch() > oldest {
            facts.deleting_after = Some(Vec::new().into());
        }
        oldest = peppers.oldest_epoch();
        facts.peppers = Some(peppers);
    }
    let Some((after, range)) = facts.deleting_after.take().zip(facts.range) else {
        return Ok(Outcome::Done);
    };
    let ranges = [keys::data_range(range), keys::unconfirmed_in(range)];
    let Page { mut rows, next } = page(
        &*step.overlay,
        ranges,
        &after,
        limits::PEPPER_ROWS_EXAMINED_MAX,
    )?;
    step.facts.deleting_after = (!next.is_empty()).then(|| next.into());
    rows.retain(|(key, _)| keys::epoch_of_citizen_key(key).is_some_and(|epoch| epoch < oldest));
    if versions::keeps_awaited_slips(step.facts.version) {
        rows.retain(|(key, value)| !is_awaited_slip(key, value));
    }
    delete(step, rows)?;
    Ok(Outcome::Done)
}

/// Such a slip outlives its pepper, until an operator has decided it.
fn is_awaited_slip(key: &[u8], value: &[u8]) -> bool {
    StateKind::of(key) == Some(StateKind::UnconfirmedSlip)
        && codec::decode(value).is_ok_and(|slip: UnconfirmedSlip| slip.is_awaited())
}

/// Deletes rows about people. Their sales stay in the sums.
pub(crate) fn delete(step: &mut Step<'_, '_>, rows: Vec<Row>) -> Result<(), CoreError> {
    let mut retired = Retired::default();
    for (key, value) in rows {
        // Unconfirmed slips are in no sum.
        if let Some(program) = keys::program_of_citizen_key(&key)
            && let Some(known) = step.program_or_removed(&program)?
        {
            let sales = match StateKind::of(&key) {
                Some(StateKind::OlderSale) => codec::decode(&value).map(|sale| vec![sale]),
                Some(StateKind::Citizen) => {
                    codec::decode_unchecked(&value).map(|record: CitizenRecord| {
                        if record.set_aside_ms.is_some() {
                            step.overlay.delete(keys::set_aside(&key));
                        }
                        record.sales
                    })
                }
                _ => Ok(Vec::new()),
            };
            for sale in sales.map_err(|fault| rows::damaged(&key, fault))? {
                retired.add(&sale, &known);
            }
        }
        step.overlay.delete(key);
    }
    step.note_retired(&retired)
}

/// A row of a frozen record.
enum Part {
    Record(Box<CitizenRecord>),
    OlderSale(Box<Sale>),
    UnsoldRequest(RequestId, Box<UnsoldRequest>),
    Slip(Box<UnconfirmedSlip>),
}

impl Part {
    /// `None` for a row that would later stop this shard: it has passed through a gateway. It may name a rule that was dropped.
    fn read(
        row: &StoredRow,
        citizen: &CitizenKey,
        known: &KnownProgram,
        facts: &ShardMeta,
    ) -> Option<Self> {
        let is_rule = |id| facts.allows_dropped_rules() || known.program.rule(id).is_some();
        let is_denial = |it: &Denial| is_time(it.decided_at_ms) && it.rule.is_none_or(is_rule);
        let is_sale = |sale: &Sale| {
            let mut times = sale
                .changes_ms()
                .chain([sale.sold_at_ms, sale.recorded_at_ms]);
            times.all(is_time) && sale.rule.is_none_or(is_rule)
        };
        match StateKind::of(&row.key)? {
            StateKind::Citizen => {
                let record: CitizenRecord = codec::decode(&row.value).ok()?;
                let is_valid = record.sales.iter().all(is_sale)
                    && record.denials.iter().all(is_denial)
                    && record.totals.iter().all(|day| is_time(day.last_ms));
                is_valid.then(|| Self::Record(Box::new(record)))
            }
            StateKind::OlderSale => {
                let sale = codec::decode(&row.value).ok().filter(is_sale)?;
                Some(Self::OlderSale(Box::new(sale)))
            }
            StateKind::UnsoldRequest => {
                let request: UnsoldRequest = codec::decode(&row.value).ok()?;
                let id = keys::request_of_own_row(&row.key)
                    .filter(|_| request.times_ms().all(is_time))?;
                Some(Self::UnsoldRequest(id, Box::new(request)))
            }
            StateKind::UnconfirmedSlip => Some(Self::Slip(Box::new(copied_slip(row, citizen)?))),
            _ => None,
        }
    }
}

fn progress(record: CitizenRecord) -> Outcome {
    let next = record.copying_after.map_or_else(Vec::new, Vec::from);
    Outcome::Copy(CopyOutcome { next })
}

fn unusable_page() -> CommandError {
    let why =
        "the page is out of order or invalid, or names a rule that this shard does not have yet";
    CommandError::new(CommandErrorKind::NotCopied, why)
}

pub(crate) fn current_epoch(facts: &ShardMeta) -> PepperEpoch {
    facts
        .peppers
        .map_or(PepperEpoch::FIRST, |peppers| peppers.epoch)
}

/// That of the previous pepper, until it is retired.
pub(crate) fn frozen_epoch(facts: &ShardMeta) -> Option<PepperEpoch> {
    let peppers = facts.peppers.filter(|peppers| peppers.previous.is_some());
    peppers.map(Peppers::oldest_epoch)
}

/// Refuses a key of another shard, or of another epoch than this.
fn check_key(
    facts: &ShardMeta,
    citizen: &CitizenKey,
    epoch: Option<PepperEpoch>,
) -> Result<(), CommandError> {
    check_owner(facts, citizen.position())?;
    if Some(citizen.epoch()) == epoch {
        return Ok(());
    }
    let (here, of_key) = (current_epoch(facts), citizen.epoch());
    let why = format!("this shard is at pepper {here}, the key is of pepper {of_key}");
    Err(CommandError::new(CommandErrorKind::WrongPepper, why))
}

/// The first rows of ascending ranges that come after a key.
pub(crate) fn page(
    state: &dyn StateReader,
    ranges: impl IntoIterator<Item = (Vec<u8>, Vec<u8>)>,
    after: &[u8],
    rows_max: usize,
) -> Result<Page<Row>, CoreError> {
    let (mut rows, mut more) = (Vec::new(), false);
    for (first, end) in ranges {
        let first = continue_after(first, after);
        if first < end && !more {
            let found;
            (found, more) = rows::page(state, &first, &end, rows_max - rows.len())?;
            rows.extend(found);
        }
    }
    let next = next_page(&rows, more);
    Ok(Page { rows, next })
}
