//! Undoes sales.

use quorate_proto::{
    command::VoidSale,
    outcome::{Outcome, VoidOutcome},
    sale::{Sale, SaleKind, VoidAttempt, VoidBy, VoidRefusal},
};

use super::{flags, settle, unconfirmed};
use crate::{
    error::CoreError,
    keys,
    ledger::{
        errors::{Undecided, conflict},
        holder::{
            account::{Account, RequestUse},
            outside,
            record::EarlyVoid,
        },
        rows::KnownProgram,
        rules::calendar::Calendar,
        step::Step,
    },
    limits,
};

/// Undoes a sale, or refuses to, or repeats the answer to the same request.
///
/// The attempt is kept with the sale. If a site names an unknown or denied sale, a repeat of it may still be on its way, so its id is kept
/// instead. Deciding such an attempt again is safe: it undoes a slip that has arrived meanwhile.
pub(crate) fn void(step: &mut Step<'_, '_>, command: &VoidSale) -> Result<Outcome, Undecided> {
    step.check_person(&command.citizen, &command.program)?;
    let known = step.required_program(&command.program)?;
    let key = keys::citizen(&command.citizen, &command.program);
    let requests = [command.request_id, command.sale_request_id];
    let mut account = step.account(key, &known, &requests)?;
    if let Some(first_use) = account.use_of(command.request_id) {
        return repeat(step, &account, command, &known, first_use);
    }
    let at_ms = account.void_decision_ms();
    let sale_request_id = command.sale_request_id;
    if matches!(command.by, VoidBy::Site(_)) && account.counts_voids_outside_record() {
        // The limit of a site's voids counts those of today, wherever their sales are.
        let today = known.calendar.day(at_ms)?.span;
        outside::take_sales(&*step.overlay, &mut account, usize::MAX, |sale| {
            sale.voided_at_ms.is_some_and(|it| today.contains(it))
        })?;
    }
    let sale_use = account.use_of(sale_request_id);
    let Some(RequestUse::Sale { index }) = sale_use else {
        let remaining = account.remaining(&known, command.claims, None, at_ms)?;
        // A denial can be dropped, and its request would then be decided again.
        let is_denied = account.remembers_voids_of_denials()
            && matches!(sale_use, Some(RequestUse::Denial { .. }));
        if let VoidBy::Site(site_code) = &command.by
            && (sale_use.is_none() || is_denied)
            && step.facts.remembers_early_voids()
            && !account.was_voided_early(sale_request_id, *site_code)
        {
            account.add_early_void(EarlyVoid {
                sale_request_id,
                site_code: *site_code,
                decided_at_ms: at_ms,
            });
            step.store_account(account, &known)?;
        }
        return Ok(Outcome::Void(VoidOutcome {
            refused: Some(VoidRefusal::SaleNotFound),
            quantity: 0,
            remaining,
            decided_at_ms: at_ms,
            repeated: false,
            lines: Vec::new(),
        }));
    };

    // A refused attempt is stored too, so that repeating it gives the same answer.
    let sale = &account.record.sales[index];
    let refused = refusal(&account, sale, &command.by, &known.calendar, at_ms)?;
    account.change_sale(index, |sale| {
        make_room(&mut sale.void_attempts);
        sale.void_attempts.push(VoidAttempt {
            request_id: command.request_id,
            by: command.by.clone(),
            refused,
            remaining: 0,
            decided_at_ms: at_ms,
            more_remaining: Vec::new(),
        });
    })?;
    let newest = account.record.sales[index].void_attempts.len() - 1;
    // Only now is what the void gives back part of what remains.
    let sale = &account.record.sales[index];
    let mut remaining = account.remaining_of_lines(&known, command.claims, sale, at_ms)?;
    let reference = step.reference(&account.record, sale, &known);
    let sale = &mut account.record.sales[index];
    sale.void_attempts[newest].remaining = remaining.remove(0);
    sale.void_attempts[newest].more_remaining = remaining;
    let outcome = outcome(sale, newest, &known, false);
    if refused.is_none() {
        // The goods return to the stock, and the room in the ration may clear the flags of other sales.
        step.note_void(sale, reference, &known, at_ms)?;
        let void = sale.void_attempts[newest].clone();
        unconfirmed::end_review(step, &account, sale_request_id, void)?;
        flags::follow(step, &mut account, &known, command.claims, at_ms)?;
    }
    step.store_account(account, &known)?;
    Ok(outcome)
}

/// An administrator may undo a sale of any site, on any day.
fn refusal(
    account: &Account,
    sale: &Sale,
    by: &VoidBy,
    calendar: &Calendar,
    at_ms: i64,
) -> Result<Option<VoidRefusal>, CoreError> {
    let (other_site, in_time, too_many) = match by {
        VoidBy::Site(code) => {
            let voids = account.voids_by(*code, calendar, at_ms)?;
            let too_many = voids >= limits::VOIDS_PER_DAY_MAX;
            let in_time = is_in_time(sale, calendar, at_ms)?;
            (sale.site.code != *code, in_time, too_many)
        }
        VoidBy::Administrator(_) => (false, true, false),
    };
    Ok(if other_site {
        Some(VoidRefusal::OtherSite)
    } else if sale.voided_at_ms().is_some() {
        Some(VoidRefusal::AlreadyVoided)
    } else if !in_time {
        Some(VoidRefusal::TooLate)
    } else if too_many {
        Some(VoidRefusal::TooManyToday)
    } else {
        None
    })
}

/// Whether the site can still undo the sale: on its day, and a slip also on the day on which it was recorded. Before that
/// day the ledger did not know of it, and the site could have kept it back.
fn is_in_time(sale: &Sale, calendar: &Calendar, at_ms: i64) -> Result<bool, CoreError> {
    let is_slip = sale.kind == SaleKind::Paper;
    Ok(calendar.same_day(sale.sold_at_ms, at_ms)?
        || (is_slip && calendar.same_day(sale.recorded_at_ms, at_ms)?))
}

/// Drops the oldest refused attempt when there are too many; never the one that undid the sale.
fn make_room(attempts: &mut Vec<VoidAttempt>) {
    if attempts.len() >= limits::VOID_ATTEMPTS_KEPT_MAX
        && let Some(oldest) = attempts.iter().position(|a| a.refused.is_some())
    {
        attempts.remove(oldest);
    }
}

/// The answer given before, if it was given to the same content.
fn repeat(
    step: &mut Step<'_, '_>,
    account: &Account,
    command: &VoidSale,
    known: &KnownProgram,
    first_use: RequestUse,
) -> Result<Outcome, Undecided> {
    let RequestUse::Void { sale, attempt } = first_use else {
        return Err(conflict("a sale").into());
    };
    let sale = &account.record.sales[sale];
    let first = &sale.void_attempts[attempt];
    if sale.request_id != command.sale_request_id || first.by != command.by {
        return Err(conflict("another void").into());
    }
    step.remind_site(sale, known);
    Ok(outcome(sale, attempt, known, true))
}

/// The answer to an attempt to undo this sale.
fn outcome(sale: &Sale, attempt: usize, known: &KnownProgram, repeated: bool) -> Outcome {
    let attempt = &sale.void_attempts[attempt];
    let remaining = [&[attempt.remaining][..], &attempt.more_remaining].concat();
    let mut lines = settle::lines(sale, &remaining, known);
    if attempt.refused.is_some() {
        lines.iter_mut().for_each(|line| line.quantity = 0);
    }
    let quantity = lines[0].quantity;
    if !known.program.is_extended() {
        lines.clear();
    }
    Outcome::Void(VoidOutcome {
        refused: attempt.refused,
        quantity,
        remaining: attempt.remaining,
        decided_at_ms: attempt.decided_at_ms,
        repeated,
        lines,
    })
}
