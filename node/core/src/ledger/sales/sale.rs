//! Records sales.

use std::rc::Rc;

use quorate_proto::{
    command::RecordSale,
    outcome::{Outcome, RecordOutcome},
    program::Rule,
    sale::{DenialReason, Goods, Sale, SaleDetails, SaleKind, SaleRequest},
};

use super::{
    decide::{self, Content, Decision},
    flags::Measure,
};
use crate::{
    error::CoreError,
    keys,
    ledger::{
        errors::{Undecided, conflict},
        holder::{
            account::{Account, RequestUse},
            earlier::Then,
            history,
            record::{Denial, DenialDetails},
        },
        rows::KnownProgram,
        rules::eligible,
        step::Step,
    },
};

/// Decides a sale and records it, or repeats the answer to the same request.
pub(crate) fn record(step: &mut Step<'_, '_>, command: &RecordSale) -> Result<Outcome, Undecided> {
    let RecordSale { request_id, sale } = command;
    step.check_person(&sale.citizen, &sale.program)?;
    let known = step.required_program(&sale.program)?;
    let command = &RecordSale {
        request_id: *request_id,
        sale: decide::recorded(&known.program, sale)?,
    };
    let sale = &command.sale;
    let key = keys::citizen(&sale.citizen, &sale.program);
    let mut account = step.account(key, &known, &[*request_id])?;
    if let Some(first_use) = account.use_of(*request_id) {
        return repeat(step, &account, sale, &known, first_use);
    }
    if account.was_voided_early(*request_id, sale.site.code) {
        return Err(conflict("a sale that was undone before it arrived").into());
    }
    let decision = decide::decide(&account, &known, sale)?;
    step.tallies.shadows(&known, &decision)?;
    let verdict = match decision.result {
        Ok(rule) => {
            let granted = granted(command, decision, rule, &account, &known)?;
            step.note_sale(
                &granted,
                step.reference(&account.record, &granted, &known),
                &known,
            )?;
            step.note_id(sale, &known, granted.sold_at_ms)?;
            account.add_sale(granted);
            let newest = account.record.sales.len() - 1;
            history::grant_verdict(step.listed_from(), &account, newest, &known)?
        }
        Err(reason) => {
            step.facts.totals.denials.add_one(reason);
            let day = step
                .tallies
                .day(&known, decision.decided_at_ms, &sale.site)?;
            day.denials.add_one(reason);
            let denial = denied(command, &decision, reason);
            account.add_denial(denial);
            let newest = account.record.denials.len() - 1;
            history::denial_verdict(step.listed_from(), &account, newest, &known)?
        }
    };
    step.store_account(account, &known)?;
    Ok(Outcome::Record(RecordOutcome {
        verdict,
        repeated: false,
        undone_at_ms: None,
        settlement: None,
    }))
}

/// The sale with what it leaves, and, if that is nothing, when the next one could be made.
fn granted(
    RecordSale { request_id, sale }: &RecordSale,
    mut decision: Decision<'_>,
    rule: &Rule,
    account: &Account,
    known: &Rc<KnownProgram>,
) -> Result<Sale, CoreError> {
    let at_ms = decision.decided_at_ms;
    let Decision {
        asked,
        holder,
        judged,
        ..
    } = &mut decision;
    if let Some(ration) = &mut judged.ration {
        ration.take(&judged.lines);
    }
    let (limit, remaining) = (judged.limit(), judged.remaining());
    let mut next_eligible_ms = None;
    if remaining == 0 {
        holder.add(
            known.calendar.day(at_ms)?.number,
            judged.lines.iter().copied(),
        );
        next_eligible_ms = eligible::after_grant(known, asked, holder, at_ms)?;
    }
    let details = sale.terms.as_ref().map(|terms| SaleDetails {
        more: terms.more.clone(),
        balance: decision.details().balance,
        asked: terms.or_less.then_some(sale.goods.quantity),
        exception: terms.exception,
        ..SaleDetails::default()
    });
    let mut granted = Sale {
        request_id: *request_id,
        goods: Goods {
            quantity: decision.granted().unwrap_or(sale.goods.quantity),
            ..sale.goods
        },
        site: sale.site,
        sold_at_ms: at_ms,
        recorded_at_ms: account.sale_stamp_ms(at_ms),
        kind: SaleKind::Online,
        remaining,
        limit,
        rule: Some(rule.id),
        next_eligible_ms,
        proxy_ground: sale.proxy.map(|proxy| proxy.ground),
        over_by: 0,
        irregularity: None,
        confirmation: None,
        postdated_ms: None,
        void_attempts: Vec::new(),
        copied: None,
        details: details.map(Box::new),
        day: account.day_of(at_ms, known)?,
        flags: None,
        misdated: None,
    };
    if decision.asked.lifts_limits {
        let then = Then {
            known: known.clone(),
            row: decision.holder.row,
        };
        Measure::new(account, known, sale.claims, at_ms).mark(&mut granted, &then)?;
    }
    Ok(granted)
}

fn denied(
    RecordSale { request_id, sale }: &RecordSale,
    decision: &Decision<'_>,
    reason: DenialReason,
) -> Denial {
    let details = sale.terms.as_ref().map(|terms| DenialDetails {
        terms: (**terms).clone(),
        verdict: decision.details(),
    });
    Denial {
        request_id: *request_id,
        goods: sale.goods,
        site_code: sale.site.code,
        reason,
        remaining: decision.judged.remaining(),
        limit: decision.judged.limit(),
        decided_at_ms: decision.decided_at_ms,
        next_eligible_ms: decision.next_eligible_ms,
        rule: decision.judged.rule.map(|rule| rule.id),
        proxy_ground: sale.proxy.map(|proxy| proxy.ground),
        details: details.map(Box::new),
    }
}

/// The first answer, if the request has the same content as then, and what has happened to its sale since.
fn repeat(
    step: &Step<'_, '_>,
    account: &Account,
    sale: &SaleRequest,
    known: &KnownProgram,
    first_use: RequestUse,
) -> Result<Outcome, Undecided> {
    let (record, content, state) = (&account.record, Content::from(sale), step.listed_from());
    let (verdict, sold) = match first_use {
        RequestUse::Sale { index } if Content::from(&record.sales[index]) == content => {
            let verdict = history::grant_verdict(state, account, index, known)?;
            (verdict, Some(&record.sales[index]))
        }
        RequestUse::Denial { index } if Content::from(&record.denials[index]) == content => {
            (history::denial_verdict(state, account, index, known)?, None)
        }
        RequestUse::Sale { .. } | RequestUse::Denial { .. } => {
            return Err(conflict("another sale").into());
        }
        RequestUse::Void { .. } => return Err(conflict("a void").into()),
        RequestUse::Settlement { .. } => return Err(conflict("a settlement").into()),
    };
    Ok(Outcome::Record(RecordOutcome {
        verdict,
        repeated: true,
        undone_at_ms: sold.and_then(Sale::voided_at_ms),
        settlement: sold.and_then(Sale::settlement).cloned().map(Box::new),
    }))
}
