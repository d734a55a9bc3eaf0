//! Slips with more units than one sale may have.
//!
//! Such a sale is usually a mistake or an attempt at fraud, so it counts neither towards the ration nor against
//! the stock until an operator has confirmed it. Until then the slip is kept as it was uploaded, in a row of its own,
//! and listed with the person's sales and in the report of sales beyond the ration. A confirmed slip is recorded like
//! any other; one that was rejected is remembered, so that uploading it again changes nothing.
//!
//! From the fourth cluster version on, a slip waits for as long as it takes, and a late one that may be a duplicate waits too.

use quorate_proto::{
    command::{RecordSlip, ReviewLargeSale, UnlistSlip},
    outcome::{CommandError, CommandErrorKind, Outcome, SlipResult},
    sale::{Confirmation, DenialReason, SlipRejection, VoidAttempt, VoidBy},
};

use super::{
    account::{Account, Known, Retired},
    decide::Content,
    errors::{Undecided, check_owner, conflict, unknown_program},
    judge::{self, Asked},
    pepper,
    record::UnconfirmedSlip,
    rows::{self, KnownProgram},
    settle, slip,
    step::Step,
};
use crate::{codec, error::CoreError, keys, limits};

/// Whether an operator must confirm the slip. Uploading it again, perhaps under another rule, does not change that.
pub(super) fn needs_review(
    step: &Step<'_, '_>,
    key: &[u8],
    known: &KnownProgram,
    slip: &RecordSlip,
) -> Result<bool, CoreError> {
    let row = keys::unconfirmed_slip(key, slip.request_id);
    Ok(is_too_large(known, slip, step.now_ms)
        || load(step, &row)?.is_some_and(|kept| content(&kept.slip) == content(slip)))
}

/// Whether the slip has more units than the rule in force allowed in one sale. If none was, the largest sale of any
/// rule of the program decides.
fn is_too_large(known: &KnownProgram, slip: &RecordSlip, now_ms: i64) -> bool {
    let in_force = known.program.rule_at(slip.counts_at_ms(now_ms));
    let most = match in_force.filter(|rule| !rule.closed) {
        Some(rule) => Some(judge::largest_sale(rule)),
        None => {
            let rules = known.program.rules().iter();
            rules.map(judge::largest_sale).max()
        }
    };
    most.is_some_and(|most| {
        judge::is_too_large(&Asked::new(&known.program, &slip.sale).lines, most)
    })
}

/// Keeps a slip until it is confirmed, or repeats the answer to the same slip.
pub(super) fn keep(
    step: &mut Step<'_, '_>,
    key: &[u8],
    known: &KnownProgram,
    slip: RecordSlip,
    remaining: u32,
) -> Result<Outcome, CoreError> {
    let row = keys::unconfirmed_slip(key, slip.request_id);
    let stored = load(step, &row)?;
    let is_only_late = step.facts.sweeps() && !is_too_large(known, &slip, step.now_ms);
    let result = match stored {
        Some(stored) if content(&stored.slip) != content(&slip) => {
            SlipResult::Rejected(SlipRejection::RequestIdConflict)
        }
        Some(stored) if stored.rejected.is_some() => {
            SlipResult::Rejected(SlipRejection::NotConfirmed)
        }
        Some(_) => SlipResult::AwaitsConfirmation,
        None => {
            if !step.facts.sweeps() {
                delete_old(step, key)?;
            }
            let named = slip.sale.goods.product;
            let uploaded = UnconfirmedSlip {
                slip,
                product: named.unwrap_or_else(|| known.program.first_product()),
                uploaded_at_ms: step.now_ms,
                rejected: None,
                unlisted: false,
            };
            rows::store(step.overlay, row, &uploaded);
            SlipResult::AwaitsConfirmation
        }
    };
    let irregularity = (!is_only_late).then_some(DenialReason::QuantityTooLarge);
    Ok(slip::unrecorded(result, remaining, irregularity))
}

/// Records a slip that an operator confirms, or remembers that it was rejected. A slip that was rejected can still be
/// confirmed; one that was recorded can be undone like any other sale.
pub(super) fn review(
    step: &mut Step<'_, '_>,
    command: &ReviewLargeSale,
) -> Result<Outcome, Undecided> {
    step.check_person(&command.citizen, &command.program)?;
    decide(step, command)
}

/// The same for a key that the shard has listed. Under the current pepper, the slip was kept after the person's record had been
/// copied, so no copy is needed now.
pub(super) fn review_listed(
    step: &mut Step<'_, '_>,
    command: &ReviewLargeSale,
) -> Result<Outcome, Undecided> {
    check_owner(&step.facts, command.citizen.position())?;
    if command.citizen.epoch() == pepper::current_epoch(&step.facts) {
        decide(step, command)
    } else {
        decide_without_record(step, command)
    }
}

/// Decides a slip under an earlier pepper, whose person cannot be found without the ID. Once it counts towards no ration and
/// its copies have expired, it is booked against the stock alone.
fn decide_without_record(
    step: &mut Step<'_, '_>,
    command: &ReviewLargeSale,
) -> Result<Outcome, Undecided> {
    let known = step.program(&command.program)?;
    let known = known.ok_or_else(|| unknown_program(&command.program))?;
    let key = keys::citizen(&command.citizen, &command.program);
    let row = keys::unconfirmed_slip(&key, command.request_id);
    let stored: Option<UnconfirmedSlip> = rows::load(&*step.overlay, &row)?;
    let mut stored = stored.ok_or_else(unknown_slip)?;
    let rejected = answer(SlipResult::Rejected(SlipRejection::NotConfirmed), 0);
    match (
        stored.rejected.is_some(),
        stored.unlisted,
        command.confirmed,
    ) {
        (false, false, _) => {}
        (true, _, false) => return Ok(rejected),
        (false, true, true) => return Ok(answer(SlipResult::Duplicate, 0)),
        _ => return Err(unknown_slip().into()),
    }
    if stored.last_changed_ms() > step.now_ms.saturating_sub(limits::RETENTION_MS) {
        let why = "the pepper was replaced after this paper sale: until 35 days after its upload, it needs the person's ID";
        return Err(CommandError::new(CommandErrorKind::UnknownSlip, why).into());
    }
    if !command.confirmed {
        stored.rejected = Some(rejection(step, command, 0));
        rows::store(step.overlay, row, &stored);
        return Ok(rejected);
    }
    stored.unlisted = true;
    rows::store(step.overlay, row, &stored);
    let sale = stored.into_sale();
    step.note_sale(&sale, &known)?;
    let mut retired = Retired::default();
    retired.add(&sale, &known);
    step.note_retired(&retired)?;
    Ok(answer(SlipResult::Accepted, 0))
}

fn rejection(step: &Step<'_, '_>, command: &ReviewLargeSale, remaining: u32) -> VoidAttempt {
    VoidAttempt {
        request_id: command.request_id,
        by: VoidBy::Administrator(command.by.clone()),
        remaining,
        decided_at_ms: step.now_ms,
        refused: None,
        more_remaining: Vec::new(),
    }
}

/// Decides a slip whose person has their record in this shard.
fn decide(step: &mut Step<'_, '_>, command: &ReviewLargeSale) -> Result<Outcome, Undecided> {
    let known = step.program(&command.program)?;
    let known = known.ok_or_else(|| unknown_program(&command.program))?;
    let key = keys::citizen(&command.citizen, &command.program);
    let mut account = step.account(&key, &known, &[command.request_id])?;
    let row = keys::unconfirmed_slip(&key, command.request_id);
    let Some(mut stored) = load(step, &row)? else {
        return repeat(&account, command, &known, step.now_ms);
    };
    let claims = stored.slip.sale.claims;
    if !command.confirmed {
        let remaining =
            account.remaining(&known, claims, stored.slip.sale.goods.product, step.now_ms)?;
        if stored.rejected.is_none() {
            stored.rejected = Some(rejection(step, command, remaining));
            rows::store(step.overlay, row, &stored);
        }
        let rejected = SlipResult::Rejected(SlipRejection::NotConfirmed);
        return Ok(answer(rejected, remaining));
    }
    match account.known(command.request_id) {
        Some(Known::Sale { index })
            if settle::is_open_for(&account.record.sales[index], &stored.slip) =>
        {
            step.overlay.delete(row);
            return Ok(settle::by_slip(
                step,
                key,
                account,
                index,
                &stored.slip,
                &known,
            )?);
        }
        // Sold online after all, under a rule that allows as much.
        Some(Known::Sale { .. }) => {
            step.overlay.delete(row);
            return repeat(&account, command, &known, step.now_ms);
        }
        Some(Known::Void { .. }) => return Err(conflict("a void").into()),
        Some(Known::Settlement { .. }) => return Err(conflict("a settlement").into()),
        Some(Known::Denial { index }) => account.remove_denial(index),
        None if step.facts.sweeps() && account.stored_sale(command.request_id).is_some() => {
            step.overlay.delete(row);
            return Ok(answer(SlipResult::Duplicate, 0));
        }
        None => {}
    }
    let mut sale = slip::recorded(&stored.slip, stored.uploaded_at_ms, &account, &known)?;
    sale.confirmation = Some(Confirmation::Given(command.by.clone()));
    step.overlay.delete(row);
    Ok(slip::add(
        step,
        key,
        account,
        &known,
        &stored.slip.sale,
        sale,
    )?)
}

/// Takes a slip out of the report. It is not deleted, because a backup may lack its copy.
pub(super) fn unlist(step: &mut Step<'_, '_>, command: &UnlistSlip) -> Result<Outcome, Undecided> {
    check_owner(&step.facts, command.citizen.position())?;
    let key = keys::citizen(&command.citizen, &command.program);
    let row = keys::unconfirmed_slip(&key, command.request_id);
    if let Some(mut stored) = load(step, &row)? {
        stored.unlisted = true;
        rows::store(step.overlay, row, &stored);
    }
    Ok(Outcome::Done)
}

/// The answer if no such slip awaits confirmation: it may have been confirmed before.
fn repeat(
    account: &Account,
    command: &ReviewLargeSale,
    known: &KnownProgram,
    now_ms: i64,
) -> Result<Outcome, Undecided> {
    if let Some(Known::Sale { index }) = account.known(command.request_id)
        && command.confirmed
    {
        let sale = &account.record.sales[index];
        let remaining = account.remaining(known, command.claims, sale.goods.product, now_ms)?;
        return Ok(Outcome::Slip(slip::duplicate(sale, remaining)));
    }
    Err(unknown_slip().into())
}

fn unknown_slip() -> CommandError {
    let why = "no paper sale with this request id awaits confirmation";
    CommandError::new(CommandErrorKind::UnknownSlip, why)
}

fn load(step: &Step<'_, '_>, row: &[u8]) -> Result<Option<UnconfirmedSlip>, CoreError> {
    let stored: Option<UnconfirmedSlip> = rows::load(&*step.overlay, row)?;
    Ok(stored.filter(|slip| slip.is_live(step.facts.version, step.now_ms)))
}

/// Deletes slips that expired long ago among the first of this person.
fn delete_old(step: &mut Step<'_, '_>, key: &[u8]) -> Result<(), CoreError> {
    let (first, end) = keys::unconfirmed_slips(key);
    let (rows, _) = rows::page(
        &*step.overlay,
        &first,
        &end,
        limits::OLDER_SALES_CHECKED_MAX,
    )?;
    for (row, value) in rows {
        let slip: UnconfirmedSlip =
            codec::decode(&value).map_err(|fault| rows::damaged(&row, fault))?;
        if slip.is_deletable(step.now_ms) {
            step.overlay.delete(row);
        }
    }
    Ok(())
}

/// What must be the same when a slip is uploaded again.
fn content(slip: &RecordSlip) -> (Content<'_>, i64) {
    (Content::from(&slip.sale), slip.sold_at_ms)
}

const fn answer(result: SlipResult, remaining: u32) -> Outcome {
    slip::unrecorded(result, remaining, Some(DenialReason::QuantityTooLarge))
}
