//! What a holder can buy now: the verdict on the smallest sale of each product. Their app, the page for cards and the help desk
//! all show this answer.

use quorate_proto::{
    balance::{BalanceAnswer, HolderQuery, ProductVerdict},
    sale::{DenialDetail, DenialReason},
};

use super::account::Account;
use crate::{
    error::CoreError,
    ledger::{
        rows::KnownProgram,
        rules::{
            eligible,
            judge::{self, Asked},
            ration::{Line, Ration},
        },
    },
};

pub(crate) fn of(
    account: &Account,
    known: &KnownProgram,
    query: &HolderQuery,
) -> Result<BalanceAnswer, CoreError> {
    let (program, at_ms) = (&known.program, account.judged_ms(known)?);
    let holder = account.holder(known, query.claims)?;
    let smallest = |product| Line::new(program, Some(product), 1);
    let lines: Vec<Line> = program.product_ids().map(smallest).collect();
    let mut asked = Asked::in_person(program, query.id_scheme, &holder, Vec::new());
    asked.card_serial = query.card_serial.or(asked.card_serial);
    let rule = program.rule_at(at_ms);
    let mut answer = BalanceAnswer::default();
    (answer.rule, answer.now_ms) = (rule.map(|rule| rule.id), at_ms);

    // Whoever has a blocked card learns nothing about its holder, also while the program is closed.
    if !judge::has_valid_card(program, &asked, &holder) {
        let (reason, detail) = (
            DenialReason::IdSchemeNotAccepted,
            DenialDetail::CardNotValid,
        );
        let refused = |it: &Line| ProductVerdict::new(it.product, Some(reason), Some(detail), None);
        answer.products = lines.iter().map(refused).collect();
        return Ok(answer);
    }
    for line in &lines {
        asked.lines = vec![*line];
        let judged = judge::judge(known, &asked, &holder, at_ms)?;
        let next_ms = match judged.denied {
            None => None,
            Some(_) => eligible::after_denial(known, &asked, &holder, &judged, at_ms)?,
        };
        let verdict = ProductVerdict::new(line.product, judged.denied, judged.detail, next_ms);
        answer.products.push(verdict);
    }
    if let Some((rule, ration)) = rule.zip(Ration::at(rule, known, &holder, at_ms)?) {
        answer.balance = Some(ration.balance(&lines));
        answer.own_site = ration
            .entitled
            .own_site_clause(rule)
            .and(ration.entitled.site);
    }
    answer.is_held = holder.row.is_held();
    answer.grants.clone_from(&account.record.grants);
    Ok(answer)
}
