//! Erases what is due, whether or not its person or site ever returns: a few rows with each command, all rows once a day.
//!
//! Invariants: a row is erased by the trusted time (see [`super::erasure`]), or because its program was removed; the units of
//! every erased sale are retired in the same batch, so the stock still adds up; a slip that awaits confirmation stays.

use quorate_proto::{
    ids::{PepperEpoch, ProgramId, RequestId},
    outcome::Outcome,
    pepper::Peppers,
    query::Page,
    sale::Sale,
    stock::SiteSale,
};

use super::predecessors;
use crate::{
    codec,
    error::CoreError,
    keys::{self, StateKind},
    ledger::{
        errors::Undecided,
        holder::{
            account::Account,
            earlier,
            outside::UnsoldRequest,
            pepper,
            record::{CitizenRecord, StockJournal},
            redate,
        },
        legacy, register,
        reports::{audit, desk, feed},
        rows::{self, KnownProgram},
        sales::{kept_slip::UnconfirmedSlip, settle, unconfirmed},
        sites::{books, counted::CountedLine, listing},
        step::Step,
    },
    limits,
    state::StateReader as _,
};

/// Advances the trusted time, and takes the next step of the sweep if one is under way.
pub(crate) fn sweep(step: &mut Step<'_, '_>, elapsed_ms: i64) -> Result<Outcome, Undecided> {
    let erasure = step.facts.erasure.get_or_insert_default();
    erasure.advance(elapsed_ms, step.proposed_at_ms);
    let Some((after, range)) = erasure.sweeping_after.clone().zip(step.facts.range) else {
        return Ok(Outcome::Done);
    };
    // The audit log, the feed, the work of the help desk and the rows of merged shards come first, and may take several steps.
    if after.is_empty()
        && (audit::erase_people(step)?
            || feed::erase(step, step.shard)?
            || desk::erase(step)?
            || predecessors::tidy(step)?)
    {
        return Ok(Outcome::Done);
    }
    if after.is_empty() && step.facts.keeps_earlier_programs() {
        for (id, known) in rows::load_programs(&*step.overlay, step.shard)? {
            earlier::erase_programs(step, &id, step.erased_through_ms(&known))?;
        }
    }
    let mut ranges = keys::erased_by_age(range).to_vec();
    // Daily totals are found through their stocks, which are 400 times fewer.
    ranges.extend(step.facts.keeps_books().then(|| keys::stocks_in(range)));
    ranges.sort();
    let Page { rows, next } = pepper::page(&*step.overlay, ranges, &after, limits::SWEEP_ROWS_MAX)?;
    for (key, value) in rows {
        match StateKind::of(&key) {
            Some(StateKind::Citizen | StateKind::OlderSale | StateKind::UnsoldRequest) => {
                sweep_citizen(step, key, value)?;
            }
            Some(StateKind::CountedLine) => sweep_counted(step, key, &value)?,
            Some(StateKind::UnconfirmedSlip) => sweep_slip(step, key, &value)?,
            Some(StateKind::Stock) => books::erase(step, &key)?,
            Some(StateKind::StockJournal) => sweep_journal(step, key, &value)?,
            _ => sweep_listed(step, key, &value)?,
        }
    }
    let erasure = step.facts.erasure.get_or_insert_default();
    erasure.sweeping_after = (!next.is_empty()).then(|| next.into());
    Ok(Outcome::Done)
}

/// Deletes the counts of a program that was removed, and begins the sweep that erases its other rows.
pub(crate) fn remove_program(step: &mut Step<'_, '_>, id: &ProgramId) -> Result<(), CoreError> {
    let counts = [
        keys::day_counts_between(step.shard, id, 0, u32::MAX),
        keys::shadow_counts_of(step.shard, id),
    ];
    for range in counts {
        rows::delete(step.overlay, &range, usize::MAX)?;
    }
    earlier::erase_programs(step, id, i64::MAX)?;
    let erasure = step.facts.erasure.get_or_insert_default();
    erasure.begin_sweep(step.proposed_at_ms);
    Ok(())
}

/// A citizen record, or a row for which it has no room.
fn sweep_citizen(step: &mut Step<'_, '_>, key: Vec<u8>, value: Vec<u8>) -> Result<(), Undecided> {
    let Some(program) = keys::program_of_citizen_key(&key) else {
        return Ok(());
    };
    // A restored shard has its rows before its programs.
    let Some(known) = step.program_or_removed(&program)? else {
        return Ok(());
    };
    if known.program.is_removed() {
        return Ok(pepper::delete(step, vec![(key, value)])?);
    }
    if let Some((record_key, id)) =
        keys::record_of_own_row(&key).zip(keys::request_of_own_row(&key))
    {
        return sweep_own_row(step, (&key, &value), record_key, id, &known);
    }
    let record = rows::checked_record(&key, codec::decode_unchecked(&value))?;
    if step.facts.discards_half_copies() && pepper::is_half_copied(&step.facts, &key, &record) {
        return Ok(pepper::discard_copy(step, &key)?);
    }
    let has_old_form = record.usage.is_none()
        && !(record.sales.is_empty() && record.older.is_none() && record.totals.is_empty());
    let Some(mut account) = open(step, key, record, &known, &[])? else {
        return Ok(());
    };
    let erased_ms = step.erased_through_ms(&known);
    let is_due = register::erase_orders(&mut account.record, erased_ms)
        | register::erase_lapsed(step, &mut account.record, &known)?
        | earlier::erase_rows(&mut account.record, erased_ms);
    let is_converted = has_old_form && account.counts_by_fixed_days();
    if is_due
        || is_converted
        || account.is_redated
        || account.has_deletable(&known)?
        || account.record.is_empty()
    {
        store(step, account, &known)?;
    }
    Ok(())
}

fn sweep_own_row(
    step: &mut Step<'_, '_>,
    (key, value): (&[u8], &[u8]),
    record_key: Vec<u8>,
    id: RequestId,
    known: &KnownProgram,
) -> Result<(), Undecided> {
    let is_sale = StateKind::of(key) == Some(StateKind::OlderSale);
    let empty = step.account_of(Vec::new(), CitizenRecord::default(), known);
    let is_due = if is_sale {
        empty.is_deletable(&rows::decode::<Sale>(key, value)?)
    } else {
        let mut request: UnsoldRequest = rows::decode(key, value)?;
        // An earlier row of this step may have had it changed.
        if redate::redate_voids(&step.facts, &mut request, empty.now_ms)
            && step.overlay.get(key).map_err(CoreError::from)?.as_deref() == Some(value)
        {
            rows::store(step.overlay, key.to_vec(), &request);
        }
        request.times_ms().any(|at_ms| at_ms <= empty.deleted_ms())
    };
    // An earlier row of this step may have had it erased.
    if !is_due
        || (step.facts.skips_erased_rows()
            && step.overlay.get(key).map_err(CoreError::from)?.is_none())
    {
        return Ok(());
    }
    let record = rows::load_record(&*step.overlay, &record_key)?;
    let Some(account) = open(step, record_key, record, known, &[id])? else {
        return Ok(());
    };
    let is_taken = if is_sale {
        account.taken.sales.contains_key(&id)
    } else {
        account.taken.requests.contains(&id)
    };
    if account.counts_own_rows() && !is_taken {
        return Err(rows::bad_record(&account.key, "has more rows than it counts").into());
    }
    Ok(store(step, account, known)?)
}

/// `None` for a record that sweeps pass over: it is set aside, is being copied, or is being deleted with its pepper.
fn open(
    step: &Step<'_, '_>,
    key: Vec<u8>,
    record: CitizenRecord,
    known: &KnownProgram,
    requests: &[RequestId],
) -> Result<Option<Account>, Undecided> {
    let is_retired = |it: Peppers| keys::epoch_of_citizen_key(&key) < Some(it.oldest_epoch());
    let is_changing = pepper::is_half_copied(&step.facts, &key, &record)
        || step.facts.peppers.is_some_and(is_retired);
    if step.facts.skips_changing_records() && (is_changing || record.set_aside_ms.is_some()) {
        return Ok(None);
    }
    let mut account = step.account_of(key, record, known);
    account.open(&*step.overlay, &step.facts, known, requests)?;
    Ok(Some(account))
}

/// Writes a record without what is due, or deletes it if nothing is left.
fn store(
    step: &mut Step<'_, '_>,
    mut account: Account,
    known: &KnownProgram,
) -> Result<(), CoreError> {
    // No entry gets a row of its own here. A frozen record may be half copied, and the copy would get that entry twice.
    step.trim(&mut account, known, |_| false)?;
    let Account { key, record, .. } = account;
    let is_needed = !record.is_empty()
        || marks_a_copy(step, keys::epoch_of_citizen_key(&key), known)
        || register::repels_late_rows(step, &record);
    if is_needed {
        rows::store(step.overlay, key, &record);
    } else {
        step.overlay.delete(key);
    }
    Ok(())
}

/// Whether an empty record under this pepper still has to show that the one under the previous pepper was copied. That one
/// may still count a sale that was undone in the copy.
fn marks_a_copy(step: &Step<'_, '_>, epoch: Option<PepperEpoch>, known: &KnownProgram) -> bool {
    let current = step.facts.peppers.filter(|it| Some(it.epoch) == epoch);
    let previous = current.and_then(|peppers| peppers.previous);
    let kept_ms = if step.facts.marks_copies_for_program_period() {
        known.program.horizons().pepper_ms
    } else if known.program.lists_limits() {
        i64::MAX
    } else {
        limits::PEPPER_KEPT_MS
    };
    previous.is_some_and(|it| step.trusted_ms() - it.replaced_at_ms < kept_ms)
}

fn sweep_slip(step: &mut Step<'_, '_>, key: Vec<u8>, value: &[u8]) -> Result<(), Undecided> {
    let mut stored: UnconfirmedSlip = rows::decode(&key, value)?;
    let (sale, id) = (&stored.slip.sale, stored.slip.request_id);
    let Some(known) = step.program_or_removed(&sale.program)? else {
        return Ok(());
    };
    let is_due = if known.program.is_removed() {
        true
    } else if stored.is_awaited() {
        let record_key = keys::citizen(&sale.citizen, &sale.program);
        let record = rows::load_record(&*step.overlay, &record_key)?;
        let Some(account) = open(step, record_key, record, &known, &[id])? else {
            return Ok(());
        };
        // Once such a sale is erased, nothing would keep a confirmation from counting it twice.
        was_sold_online(step, &account, &key, &mut stored)
    } else {
        stored.last_changed_ms() <= step.erased_through_ms(&known)
    };
    if is_due {
        step.overlay.delete(key);
    }
    Ok(())
}

/// Whether the awaited slip at `key` was sold online after all. If its sale is a grant that is still open, the slip stays and gets
/// a copy of that grant, which may be erased first.
fn was_sold_online(
    step: &mut Step<'_, '_>,
    account: &Account,
    key: &[u8],
    stored: &mut UnconfirmedSlip,
) -> bool {
    if !account.keeps_context_of_slips() {
        return legacy::slips::was_sold_online(account, stored);
    }
    let Some(index) = unconfirmed::sale_of(account, stored) else {
        return false;
    };
    let sale = &account.record.sales[index];
    let is_open = settle::is_open_for(sale, &stored.slip);
    if is_open && stored.grant.is_none() {
        stored.grant = Some(sale.clone().into());
        rows::store(step.overlay, key.to_vec(), &*stored);
    }
    !is_open
}

fn sweep_counted(step: &mut Step<'_, '_>, key: Vec<u8>, value: &[u8]) -> Result<(), CoreError> {
    let line: CountedLine = rows::decode(&key, value)?;
    let mut is_due = line.is_due(step.trusted_ms(), step.facts.rewound_for());
    // An unsettled sale is listed for as long as its holder's record has it.
    if let Some(open) = line.authorisation() {
        let known = step.program_or_removed(&open.program)?;
        is_due = known.is_some_and(|it| {
            it.program.is_removed() || open.sold_at_ms <= step.erased_through_ms(&it)
        });
    }
    if is_due {
        step.overlay.delete(key);
    }
    Ok(())
}

fn sweep_journal(step: &mut Step<'_, '_>, key: Vec<u8>, value: &[u8]) -> Result<(), CoreError> {
    let mut journal: StockJournal = rows::decode(&key, value)?;
    let erased_ms = step.trusted_ms() - limits::DELETION_MS;
    let due = journal.changes.partition_point(|it| it.at_ms <= erased_ms);
    if due == journal.changes.len() {
        step.overlay.delete(key);
    } else if due > 0 {
        journal.changes.drain(..due);
        rows::store(step.overlay, key, &journal);
    }
    Ok(())
}

/// A sale in one of the lists of its site.
fn sweep_listed(step: &mut Step<'_, '_>, key: Vec<u8>, value: &[u8]) -> Result<(), CoreError> {
    let listed: SiteSale = rows::decode(&key, value)?;
    let Some(known) = step.program_or_removed(&listed.program)? else {
        return Ok(());
    };
    let is_old = keys::sale_of(&key).is_some_and(|(sold_at_ms, _)| match StateKind::of(&key) {
        Some(StateKind::SiteSale) => sold_at_ms <= step.trusted_ms() - limits::SITE_SALES_KEPT_MS,
        _ => listing::flagged_from_ms(&listed, sold_at_ms) <= step.erased_through_ms(&known),
    });
    if is_old || known.program.is_removed() {
        step.overlay.delete(key);
    }
    Ok(())
}
