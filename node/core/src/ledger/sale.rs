//! Records sales.

use quorate_proto::{
    command::RecordSale,
    outcome::{Outcome, RecordOutcome},
    program::Rule,
    sale::{Sale, SaleKind, SaleRequest, Verdict},
};

use super::{
    account::{Account, Known},
    decide::{Decision, decide, recorded_goods},
    errors::{Undecided, conflict, unknown_program},
    history,
    judge::{self, Asked, Bought, Want},
    record::Denial,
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
    let goods = recorded_goods(&known.program, sale.goods)?;
    let sale = &SaleRequest { goods, ..*sale };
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
    let asked = Asked::from(sale);
    let bought = account.bought();
    let decision = decide(&account, &bought, &known, &asked)?;
    step.tallies.shadows(&known, &asked, &bought, &decision)?;
    let proxy_ground = sale.proxy.map(|proxy| proxy.ground);
    let verdict = match decision.result {
        Ok(rule) => {
            let (remaining, next_eligible_ms) =
                left_by_grant(&decision, rule, &known, &asked, bought)?;
            let sale = Sale {
                request_id: *request_id,
                goods,
                site: sale.site,
                sold_at_ms: decision.decided_at_ms,
                recorded_at_ms: account.sale_stamp_ms(decision.decided_at_ms),
                kind: SaleKind::Online,
                remaining,
                limit: decision.judged.limit,
                rule: Some(rule.id),
                next_eligible_ms,
                proxy_ground,
                over_by: 0,
                irregularity: None,
                confirmation: None,
                postdated_ms: None,
                void_attempts: Vec::new(),
                copied: None,
            };
            step.note_sale(&sale, &known)?;
            step.note_id(&command.sale, &known, sale.sold_at_ms)?;
            account.record.sales.reserve_exact(1);
            account.record.sales.push(sale);
            let newest = account.record.sales.len() - 1;
            history::grant_verdict(&account.record, newest, &known)?
        }
        Err(reason) => {
            step.facts.totals.denials.add_one(reason);
            let day = step
                .tallies
                .day(&known, decision.decided_at_ms, &sale.site)?;
            day.denials.add_one(reason);
            account.add_denial(Denial {
                request_id: *request_id,
                goods,
                site_code: sale.site.code,
                reason,
                remaining: decision.judged.remaining,
                limit: decision.judged.limit,
                decided_at_ms: decision.decided_at_ms,
                next_eligible_ms: decision.next_eligible_ms,
                rule: decision.judged.rule.map(|rule| rule.id),
                proxy_ground,
            });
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

/// Units left after a grant, and, if there are none, when the next sale could be made.
fn left_by_grant(
    decision: &Decision<'_>,
    rule: &Rule,
    known: &KnownProgram,
    asked: &Asked,
    mut bought: Vec<Bought>,
) -> Result<(u32, Option<i64>), CoreError> {
    let left = decision.judged.remaining - asked.quantity;
    if left > 0 && !rule.single_visit {
        return Ok((left, None));
    }
    let at_ms = decision.decided_at_ms;
    bought.push(Bought {
        sold_at_ms: at_ms,
        quantity: asked.quantity,
    });
    let next = Asked {
        quantity: 1,
        ..*asked
    };
    let first = judge::first_eligible(known, &next, &bought, Want::AsMuch, at_ms)?;
    Ok((0, first))
}

/// When the sale was undone, if the request is repeated after that.
fn undone_at_ms(account: &Account, earlier: Known) -> Option<i64> {
    match earlier {
        Known::Sale { index } => account.record.sales[index].voided_at_ms(),
        Known::Denial { .. } | Known::Void { .. } => None,
    }
}

/// The first answer, if the request has the same content as then.
fn repeat(
    account: &Account,
    sale: &SaleRequest,
    known: &KnownProgram,
    earlier: Known,
) -> Result<Verdict, Undecided> {
    let content = (
        sale.goods,
        sale.site.code,
        sale.proxy.map(|proxy| proxy.ground),
    );
    let record = &account.record;
    match earlier {
        Known::Sale { index } => {
            let first = &record.sales[index];
            if (first.goods, first.site.code, first.proxy_ground) != content {
                return Err(conflict("another sale").into());
            }
            Ok(history::grant_verdict(record, index, known)?)
        }
        Known::Denial { index } => {
            let first = &record.denials[index];
            if (first.goods, first.site_code, first.proxy_ground) != content {
                return Err(conflict("another sale").into());
            }
            Ok(history::denial_verdict(record, index, known)?)
        }
        Known::Void { .. } => Err(conflict("a void").into()),
    }
}
