//! Gives one holder more than the ration (`docs/internals/adr/0039-a-grant-is-the-opposite-of-a-sale.md`).
//!
//! Invariants: a grant changes nothing but its holder's record; it counts on the days on which a sale of its day counts, and is
//! erased with the sum of that day.

use quorate_proto::{
    grant::{GiveGrant, Grant, GrantOutcome, GrantRefusal},
    outcome::{CommandError, CommandErrorKind, Outcome},
    sale::{DenialDetail, DenialReason},
    time::LocalDay,
};

use crate::{
    error::CoreError,
    keys,
    ledger::{
        errors::{Undecided, conflict},
        holder::account::Account,
        rows::KnownProgram,
        rules::{
            eligible,
            judge::{self, Asked},
            ration::{self, Holder, Line},
        },
        step::Step,
    },
    limits,
};

/// Gives a grant, or repeats the answer to the same request.
pub(crate) fn give(step: &mut Step<'_, '_>, command: &GiveGrant) -> Result<Outcome, Undecided> {
    let (holder, id) = (&command.holder, command.request_id);
    step.check_person(&holder.citizen, &holder.program)?;
    let known = step.required_program(&holder.program)?;
    let products = command.lines.iter().map(|(product, _)| *product);
    if !products.clone().all(|it| known.program.has_product(it)) {
        let why = "the program has no such product";
        return Err(CommandError::new(CommandErrorKind::UnknownProduct, why).into());
    }
    let key = keys::citizen(&holder.citizen, &holder.program);
    let mut account = step.account(key, &known, &[id])?;
    if let Some(repeated) = repeat(&account, command)? {
        return Ok(Outcome::Grant(repeated));
    }
    let at_ms = account.judged_ms(&known)?;
    if let Some(why) = refusal(step, &account, &known, command, at_ms)? {
        return Ok(Outcome::Grant(GrantOutcome::refusal(why, at_ms)));
    }
    let day = known.calendar.day(at_ms)?.number;
    let index = account.record.grants.len();
    let grant = Grant::new(day, command.lines.clone());
    account.record.grants.push(grant);
    let with_grant = account.holder(&known, holder.claims)?;
    let remaining = ration::remaining(&known, &with_grant, products.map(Some), at_ms)?;
    let order = command.order(at_ms, remaining);
    let outcome = GrantOutcome::given(&command.lines, &order, false);
    account.record.grants[index].order = Some(order);
    step.store_account(account, &known)?;
    Ok(Outcome::Grant(outcome))
}

/// Whether [`erase`] would change the grant.
pub(crate) fn is_due(grant: &Grant, first_kept_day: LocalDay, erased_ms: i64) -> bool {
    let order = grant.order.as_ref();
    grant.day < first_kept_day || order.is_some_and(|it| it.decided_at_ms <= erased_ms)
}

/// Erases the grants of earlier days, and the orders of this instant or earlier.
pub(crate) fn erase(grants: &mut Vec<Grant>, first_kept_day: LocalDay, erased_ms: i64) {
    grants.retain_mut(|grant| {
        grant.order.take_if(|it| it.decided_at_ms <= erased_ms);
        grant.day >= first_kept_day
    });
}

/// The first answer, if the request id was used for this grant.
fn repeat(account: &Account, command: &GiveGrant) -> Result<Option<GrantOutcome>, CommandError> {
    let grants = account.record.grants.iter();
    let mut ordered = grants.filter_map(|grant| Some((&grant.lines, grant.order.as_ref()?)));
    match ordered.find(|(_, order)| order.request_id == command.request_id) {
        Some((lines, order))
            if *lines == command.lines && order.case_number == command.case_number =>
        {
            Ok(Some(GrantOutcome::given(lines, order, true)))
        }
        Some(_) => Err(conflict("another grant")),
        None if account.use_of(command.request_id).is_some() => {
            Err(conflict("a sale or its correction"))
        }
        None => Ok(None),
    }
}

/// A grant that the holder could not use is refused, so that the operator does not promise it. So is one that no sale could
/// have, which is most often a typing error.
fn refusal(
    step: &Step<'_, '_>,
    account: &Account,
    known: &KnownProgram,
    command: &GiveGrant,
    at_ms: i64,
) -> Result<Option<GrantRefusal>, CoreError> {
    let holder = account.holder(known, command.holder.claims)?;
    let line =
        |&(product, steps): &(_, u32)| Line::new(&known.program, Some(product), steps.into());
    let lines = command.lines.iter().map(line).collect();
    let asked = Asked::in_person(&known.program, command.holder.id_scheme, &holder, lines);
    let judged = judge::judge(known, &asked, &holder, at_ms)?;
    let is_full = account.record.grants.len() >= limits::GRANTS_KEPT_MAX;
    Ok(match (judged.denied, judged.detail) {
        (Some(DenialReason::ProgramClosed), _) => Some(GrantRefusal::ProgramClosed),
        (Some(DenialReason::QuantityTooLarge), _) => Some(GrantRefusal::TooLarge),
        (Some(DenialReason::IdSchemeNotAccepted), _) | (_, Some(DenialDetail::NotEntitled)) => {
            Some(GrantRefusal::NotEntitled)
        }
        (Some(DenialReason::NotYourDay), _)
            if step.facts.refuses_lapsing_grants()
                && would_lapse(known, command, &asked, &holder, at_ms)? =>
        {
            Some(GrantRefusal::WouldLapse)
        }
        _ => is_full.then_some(GrantRefusal::TooMany),
    })
}

/// Whether the grant would add nothing to what the holder can buy on their next day.
fn would_lapse(
    known: &KnownProgram,
    command: &GiveGrant,
    asked: &Asked,
    holder: &Holder<'_>,
    at_ms: i64,
) -> Result<bool, CoreError> {
    let mut grants = holder.grants.to_vec();
    grants.push(Grant::new(
        known.calendar.day(at_ms)?.number,
        command.lines.clone(),
    ));
    let with_grant = Holder {
        grants: &grants,
        usage: holder.usage.clone(),
        ..*holder
    };
    let Some(next_ms) = eligible::after_grant(known, asked, &with_grant, at_ms)? else {
        return Ok(true);
    };
    let products = command.lines.iter().map(|(product, _)| Some(*product));
    let remaining = |holder| ration::remaining(known, holder, products.clone(), next_ms);
    Ok(remaining(&with_grant)? == remaining(holder)?)
}
