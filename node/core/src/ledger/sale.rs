//! Records sales.

use quorate_proto::{
    command::RecordSale,
    outcome::{Outcome, RecordOutcome},
    program::Rule,
    sale::{DenialReason, Goods, Sale, SaleDetails, SaleKind, SaleRequest, Verdict},
};

use super::{
    account::{Account, Known},
    decide::{self, Content, Decision},
    eligible,
    errors::{Undecided, conflict, unknown_program},
    history, ration,
    record::{Denial, DenialDetails},
    rows::KnownProgram,
    step::Step,
};
use crate::{error::CoreError, keys};

/// Decides a sale and records it, or repeats the answer to the same request.
pub(super) fn record(step: &mut Step<'_, '_>, command: &RecordSale) -> Result<Outcome, Undecided> {
    let RecordSale { request_id, sale } = command;
    step.check_person(&sale.citizen, &sale.program)?;
    let known = step.program(&sale.program)?;
    let known = known.ok_or_else(|| unknown_program(&sale.program))?;
    let command = &RecordSale {
        request_id: *request_id,
        sale: decide::recorded(&known.program, sale)?,
    };
    let sale = &command.sale;
    let key = keys::citizen(&sale.citizen, &sale.program);
    let mut account = step.account(&key, &known, &[*request_id])?;
    if let Some(earlier) = account.known(*request_id) {
        return Ok(Outcome::Record(RecordOutcome {
            verdict: repeat(&account, sale, &known, earlier)?,
            repeated: true,
            undone_at_ms: undone_at_ms(&account, earlier),
        }));
    }
    if account.was_voided_early(*request_id, sale.site.code) {
        return Err(conflict("a sale that was undone before it arrived").into());
    }
    let decision = decide::decide(&account, &known, sale)?;
    step.tallies.shadows(&known, &decision)?;
    let verdict = match decision.result {
        Ok(rule) => {
            let granted = granted(command, decision, rule, &account, &known)?;
            step.note_sale(&granted, &known)?;
            step.note_id(sale, &known, granted.sold_at_ms)?;
            account.record.sales.reserve_exact(1);
            account.record.sales.push(granted);
            let newest = account.record.sales.len() - 1;
            history::grant_verdict(&account.record, newest, &known)?
        }
        Err(reason) => {
            step.facts.totals.denials.add_one(reason);
            let day = step
                .tallies
                .day(&known, decision.decided_at_ms, &sale.site)?;
            day.denials.add_one(reason);
            account.add_denial(denied(command, &decision, reason));
            let newest = account.record.denials.len() - 1;
            history::denial_verdict(&account.record, newest, &known)?
        }
    };
    step.store_account(key, account, &known)?;
    Ok(Outcome::Record(RecordOutcome {
        verdict,
        repeated: false,
        undone_at_ms: None,
    }))
}

/// The sale with what it leaves, and, if that is nothing, when the next one could be made.
fn granted(
    RecordSale { request_id, sale }: &RecordSale,
    mut decision: Decision<'_>,
    rule: &Rule,
    account: &Account,
    known: &KnownProgram,
) -> Result<Sale, CoreError> {
    let at_ms = decision.decided_at_ms;
    let Decision {
        asked,
        holder,
        judged,
        ..
    } = &mut decision;
    let over_by = if asked.lifts_limits {
        ration::over_by(known, holder, &judged.lines, at_ms)?
    } else {
        0
    };
    if let Some(ration) = &mut judged.ration {
        ration.take(&judged.lines);
    }
    let (limit, remaining) = (judged.limit(), judged.remaining());
    let mut next_eligible_ms = None;
    if remaining == 0 {
        holder.add(at_ms, judged.lines.iter().copied());
        next_eligible_ms = eligible::after_grant(known, asked, holder, at_ms)?;
    }
    let details = sale.terms.as_ref().map(|terms| SaleDetails {
        more: terms.more.clone(),
        balance: decision.details().balance,
        asked: terms.or_less.then_some(sale.goods.quantity),
        exception: terms.exception,
        ..SaleDetails::default()
    });
    Ok(Sale {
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
        over_by,
        irregularity: None,
        confirmation: None,
        postdated_ms: None,
        void_attempts: Vec::new(),
        copied: None,
        details: details.map(Box::new),
    })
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

/// When the sale was undone, if the request is repeated after that.
fn undone_at_ms(account: &Account, earlier: Known) -> Option<i64> {
    match earlier {
        Known::Sale { index } => account.record.sales[index].voided_at_ms(),
        Known::Denial { .. } | Known::Void { .. } | Known::Settlement { .. } => None,
    }
}

/// The first answer, if the request has the same content as then.
fn repeat(
    account: &Account,
    sale: &SaleRequest,
    known: &KnownProgram,
    earlier: Known,
) -> Result<Verdict, Undecided> {
    let (record, content) = (&account.record, Content::from(sale));
    match earlier {
        Known::Sale { index } if Content::from(&record.sales[index]) == content => {
            Ok(history::grant_verdict(record, index, known)?)
        }
        Known::Denial { index } if Content::from(&record.denials[index]) == content => {
            Ok(history::denial_verdict(record, index, known)?)
        }
        Known::Sale { .. } | Known::Denial { .. } => Err(conflict("another sale").into()),
        Known::Void { .. } => Err(conflict("a void").into()),
        Known::Settlement { .. } => Err(conflict("a settlement").into()),
    }
}
