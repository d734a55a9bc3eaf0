//! Slips with more units than one sale may have.
//!
//! Such a sale is usually a mistake or an attempt at fraud, so it counts neither towards the ration nor against
//! the stock until an operator has confirmed it. Until then the slip is kept as it was uploaded, in a row of its own,
//! and listed with the person's sales and in the report of sales beyond the ration. A confirmed slip is recorded like
//! any other; one that was rejected is remembered, so that uploading it again changes nothing.
//!
//! A slip waits for as long as it takes, and a late one that may be a duplicate waits too.

use std::rc::Rc;

use quorate_proto::{
    backup::StoredRow,
    command::{RecordSlip, ReviewLargeSale, UnlistSlip},
    ids::RequestId,
    outcome::{CommandError, CommandErrorKind, Outcome, SlipResult},
    sale::{Confirmation, DenialReason, Excess, Sale, SlipRejection, VoidAttempt, VoidBy},
};

use super::{decide::Content, kept_slip::UnconfirmedSlip, settle, slip};
use crate::{
    codec,
    error::CoreError,
    keys,
    ledger::{
        errors::{Undecided, check_owner, conflict},
        holder::{
            account::{self, Account, RequestUse, Retired},
            earlier::Then,
            pepper,
        },
        legacy,
        rows::{self, KnownProgram},
        rules::{
            judge::{self, Asked},
            usage::Usage,
        },
        step::Step,
    },
    limits,
};

/// Whether an operator must confirm the slip. Uploading it again, perhaps under another rule, does not change that.
pub(super) fn needs_review(
    step: &Step<'_, '_>,
    account: &Account,
    known: &Rc<KnownProgram>,
    slip: &RecordSlip,
) -> Result<bool, CoreError> {
    let row = keys::unconfirmed_slip(&account.key, slip.request_id);
    let then = Then::at(step, known, &account.record, slip.counts_at_ms(step.now_ms))?;
    Ok(is_too_large(&then.known, known, slip, step.now_ms)
        || load(step, &row)?.is_some_and(|kept| content(&kept.slip) == content(slip)))
}

/// Whether the slip has more units than the rule in force allowed in one sale, by the program as it was `then`. If none was, the
/// largest sale of any of its rules decides.
fn is_too_large(then: &KnownProgram, known: &KnownProgram, slip: &RecordSlip, now_ms: i64) -> bool {
    let in_force = then.program.rule_at(slip.counts_at_ms(now_ms));
    let most = match in_force.filter(|rule| !rule.closed) {
        Some(rule) => Some(judge::largest_sale(rule)),
        None => {
            let rules = then.program.rules().iter();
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
    account: &Account,
    known: &Rc<KnownProgram>,
    slip: RecordSlip,
    remaining: u32,
) -> Result<Outcome, CoreError> {
    let key = &account.key;
    let row = keys::unconfirmed_slip(key, slip.request_id);
    let stored = load(step, &row)?;
    let then = Then::at(step, known, &account.record, slip.counts_at_ms(step.now_ms))?;
    let is_only_late =
        step.facts.reviews_late_slips() && !is_too_large(&then.known, known, &slip, step.now_ms);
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
                legacy::slips::delete_old(step, key)?;
            }
            let named = slip.sale.goods.product;
            let mut uploaded = UnconfirmedSlip {
                slip,
                product: named.unwrap_or_else(|| known.program.first_product()),
                uploaded_at_ms: step.now_ms,
                rejected: None,
                unlisted: false,
                row_then: account.keeps_context_of_slips().then_some(then.row),
                grant: None,
                booked: None,
            };
            if account.keeps_context_of_slips() {
                uploaded.grant = sale_of(account, &uploaded)
                    .map(|index| account.record.sales[index].clone().into());
            }
            rows::store(step.overlay, row, &uploaded);
            SlipResult::AwaitsConfirmation
        }
    };
    let irregularity = (!is_only_late).then_some(DenialReason::QuantityTooLarge);
    Ok(slip::unrecorded(result, remaining, irregularity))
}

/// The index of the sale that has the request id of a kept slip, unless that id had expired when the slip was written.
pub(crate) fn sale_of(account: &Account, kept: &UnconfirmedSlip) -> Option<usize> {
    let index = account.stored_sale(kept.slip.request_id)?;
    let sale = &account.record.sales[index];
    let is_its_own = sale.recorded_at_ms > kept.uploaded_at_ms - limits::RETENTION_MS
        || kept.sold_at_ms() <= sale.reported_ms() + limits::SETTLE_MS_MAX;
    is_its_own.then_some(index)
}

/// Records a slip that an operator confirms, or remembers that it was rejected. A slip that was rejected can still be
/// confirmed; one that was recorded can be undone like any other sale.
pub(crate) fn review(
    step: &mut Step<'_, '_>,
    command: &ReviewLargeSale,
) -> Result<Outcome, Undecided> {
    step.check_person(&command.citizen, &command.program)?;
    decide(step, command)
}

/// The same for a key that the shard has listed. Under the current pepper, the slip was kept after the person's record had been
/// copied, so no copy is needed now.
pub(crate) fn review_listed(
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

/// Decides a slip under an earlier pepper, whose person cannot be found without the ID. Once no window of a new sale can contain
/// it and its copies have expired, it is booked against the stock alone.
fn decide_without_record(
    step: &mut Step<'_, '_>,
    command: &ReviewLargeSale,
) -> Result<Outcome, Undecided> {
    let known = step.required_program(&command.program)?;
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
    let can_be_found = step
        .facts
        .peppers
        .is_some_and(|it| it.oldest_epoch() <= command.citizen.epoch());
    let counts_until_ms = stored.sold_at_ms() + known.program.horizons().window_ms;
    if step.facts.needs_holder_while_slip_counts() && can_be_found && step.now_ms < counts_until_ms
    {
        let why = "the pepper was replaced after this paper sale, which still counts towards a ration: it needs the person's ID";
        return Err(CommandError::new(CommandErrorKind::UnknownSlip, why).into());
    }
    stored.unlisted = true;
    let sale = book(step, &stored, &known)?;
    let mut retired = Retired::default();
    retired.add(&sale, &known);
    step.note_retired(&retired)?;
    stored.booked = sale.flags.is_some().then(|| sale.into());
    rows::store(step.overlay, row, &stored);
    Ok(answer(SlipResult::Accepted, 0))
}

/// Reports a slip to its site without recording it. Its holder cannot be found, so the feed has no reference. Returns it as a sale.
fn book(
    step: &mut Step<'_, '_>,
    kept: &UnconfirmedSlip,
    known: &Rc<KnownProgram>,
) -> Result<Sale, CoreError> {
    let RecordSlip {
        request_id,
        sale: request,
        ..
    } = &kept.slip;
    if let Some(grant) = &kept.grant {
        let (by, quantity) = (
            VoidBy::Site(request.site.code),
            request.goods.quantity.get(),
        );
        let mut sale = grant.clone().into_copy();
        let settlement = settle::settlement(*request_id, by, vec![quantity], step.now_ms);
        sale.details.get_or_insert_default().settlement = Some(settlement);
        step.note_settlement(&sale, None, known, step.now_ms)?;
        return Ok(sale);
    }
    let mut sale = kept.clone().into_sale();
    let then = Then::at(step, known, &Default::default(), sale.sold_at_ms)?;
    if step.facts.flags_slips_without_holder()
        && is_too_large(&then.known, known, &kept.slip, kept.uploaded_at_ms)
    {
        sale.recorded_at_ms = step.now_ms;
        sale.flags = Some(Box::new(Excess::default().into()));
    }
    step.note_sale(&sale, None, known)?;
    Ok(sale)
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
    let known = step.required_program(&command.program)?;
    let key = keys::citizen(&command.citizen, &command.program);
    let row = keys::unconfirmed_slip(&key, command.request_id);
    let mut account = step.account(key, &known, &[command.request_id])?;
    let original = || {
        command
            .original
            .as_ref()
            .and_then(|row| copy_of(row, command))
    };
    let Some(mut stored) = load(step, &row)?.or_else(original) else {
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
    let sold = if account.keeps_context_of_slips() {
        sale_of(&account, &stored).or_else(|| put_back_grant(&mut account, &stored))
    } else {
        account.stored_sale(command.request_id)
    };
    let is_open = |index: &usize| settle::is_open_for(&account.record.sales[*index], &stored.slip);
    let grant = sold.filter(|index| account.keeps_context_of_slips() && is_open(index));
    match grant
        .map(|index| RequestUse::Sale { index })
        .or(account.use_of(command.request_id))
    {
        Some(RequestUse::Sale { index }) if is_open(&index) => {
            step.overlay.delete(row);
            let then = held(
                step,
                &known,
                &account,
                &stored,
                account.record.sales[index].sold_at_ms,
            )?;
            return Ok(settle::by_slip(
                step,
                account,
                index,
                (&stored.slip, &then),
                &known,
            )?);
        }
        // Sold online after all, under a rule that allows as much.
        Some(RequestUse::Sale { .. }) => {
            step.overlay.delete(row);
            return repeat(&account, command, &known, step.now_ms);
        }
        Some(RequestUse::Void { .. }) => return Err(conflict("a void").into()),
        Some(RequestUse::Settlement { .. }) => return Err(conflict("a settlement").into()),
        Some(RequestUse::Denial { index }) => drop(account.record.denials.remove(index)),
        None if step.facts.reviews_late_slips() && sold.is_some() => {
            step.overlay.delete(row);
            return Ok(answer(SlipResult::Duplicate, 0));
        }
        None => {}
    }
    let then = held(step, &known, &account, &stored, stored.sold_at_ms())?;
    let mut sale = slip::recorded(
        step,
        (&stored.slip, &then),
        stored.uploaded_at_ms,
        &account,
        &known,
    )?;
    sale.confirmation = Some(Confirmation::Given(command.by.clone()));
    step.overlay.delete(row);
    Ok(slip::add(step, account, &known, &stored.slip.sale, sale)?)
}

/// The slip of a row under the previous pepper, if it is the one that the command names and still awaits a decision.
fn copy_of(original: &StoredRow, command: &ReviewLargeSale) -> Option<UnconfirmedSlip> {
    let kept = pepper::copied_slip(original, &command.citizen)?;
    let is_named =
        (kept.slip.request_id, kept.slip.sale.program) == (command.request_id, command.program);
    let was_awaited =
        codec::decode(&original.value).is_ok_and(|it: UnconfirmedSlip| it.is_awaited());
    (is_named && was_awaited).then_some(kept)
}

/// Puts the grant of a slip back into the record if it was erased meanwhile, and returns its index. It is a copy, because its
/// units are retired already.
fn put_back_grant(account: &mut Account, kept: &UnconfirmedSlip) -> Option<usize> {
    let is_erased = account.stored_sale(kept.slip.request_id).is_none();
    let grant = kept.grant.clone().filter(|_| is_erased)?.into_copy();
    let mut least = Usage::default();
    least.add(grant.day?, account::counted_lines(&grant));
    account.record.usage.as_mut()?.raise_to(&least);
    Some(account.insert_oldest(grant))
}

/// What held at the instant of a kept slip. The record knows the holder's earlier rows only for the program's period.
fn held(
    step: &Step<'_, '_>,
    known: &Rc<KnownProgram>,
    account: &Account,
    kept: &UnconfirmedSlip,
    at_ms: i64,
) -> Result<Then, CoreError> {
    let then = Then::at(step, known, &account.record, at_ms)?;
    let row = kept
        .row_then
        .filter(|_| at_ms <= step.now_ms - known.program.horizons().sales_ms);
    Ok(Then {
        row: row.unwrap_or(then.row),
        ..then
    })
}

/// Rejects the slip that waits to raise a grant, because `void` has undone that grant: a confirmation could record nothing.
pub(super) fn end_review(
    step: &mut Step<'_, '_>,
    account: &Account,
    request_id: RequestId,
    void: VoidAttempt,
) -> Result<(), CoreError> {
    if !account.keeps_context_of_slips() {
        return Ok(());
    }
    let row = keys::unconfirmed_slip(&account.key, request_id);
    let is_of_the_grant = |kept: &UnconfirmedSlip| kept.grant.is_some() && kept.rejected.is_none();
    if let Some(mut kept) = load(step, &row)?.filter(is_of_the_grant) {
        kept.rejected = Some(VoidAttempt { request_id, ..void });
        rows::store(step.overlay, row, &kept);
    }
    Ok(())
}

/// Takes a slip out of the report. It is not deleted, because a backup may lack its copy.
pub(crate) fn unlist(step: &mut Step<'_, '_>, command: &UnlistSlip) -> Result<Outcome, Undecided> {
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
    if let Some(RequestUse::Sale { index }) = account.use_of(command.request_id)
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

/// What must be the same when a slip is uploaded again.
fn content(slip: &RecordSlip) -> (Content<'_>, i64) {
    (Content::from(&slip.sale), slip.sold_at_ms)
}

const fn answer(result: SlipResult, remaining: u32) -> Outcome {
    slip::unrecorded(result, remaining, Some(DenialReason::QuantityTooLarge))
}
