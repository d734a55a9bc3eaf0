//! What a holder can buy now, as a message of the contract.

use quorate_proto::{
    balance::{BalanceAnswer, ProductVerdict},
    grant::Grant,
    program::Program,
    time::timestamp,
    v1::{self, Decision},
};

use super::standings;

pub(crate) fn holder_balance(answer: &BalanceAnswer, program: &Program) -> v1::HolderBalance {
    let balance = answer.balance.as_ref();
    let products = answer.products.iter().enumerate().map(|(index, verdict)| {
        let steps = balance.and_then(|it| it.remaining.get(index));
        product(verdict, steps.copied().unwrap_or(0), program)
    });
    let best = answer.best().map(|it| product(it, 0, program));
    let best = best.unwrap_or_default();
    let limits = balance.map(|it| standings(&it.standings, None, answer.rule, program));
    let grants = answer.grants.iter().rev().map(|it| grant(it, program));
    v1::HolderBalance {
        own_site_code: answer.own_site.map(|it| it.to_string()).unwrap_or_default(),
        own_site_name: String::new(),
        decision: best.decision,
        reason: best.reason,
        detail: best.detail,
        next_eligible_time: best.next_eligible_time,
        products: products.collect(),
        standings: limits.unwrap_or_default(),
        unit: program.unit().unwrap_or_default().to_owned(),
        holder_class: balance.map(|it| it.class.to_string()).unwrap_or_default(),
        members: balance.map_or(0, |it| it.members.into()),
        is_held: answer.is_held,
        grants: grants.collect(),
        rule_version: answer.rule.map(|it| it.to_string()).unwrap_or_default(),
        time_zone: program.time_zone().to_owned(),
        read_at: Some(timestamp(answer.now_ms)),
    }
}

fn product(verdict: &ProductVerdict, remaining: u32, program: &Program) -> v1::ProductBalance {
    let measure = program.measure(Some(verdict.product));
    let decision = verdict
        .denied
        .map_or(Decision::Granted, |_| Decision::Denied);
    v1::ProductBalance {
        product: verdict.product.to_string(),
        remaining: measure.decimals.text(remaining),
        unit: measure.unit.unwrap_or_default().to_owned(),
        decision: decision.into(),
        reason: verdict.denied.map_or(0, i32::from),
        detail: verdict.detail.map_or(0, i32::from),
        next_eligible_time: verdict.next_eligible_ms.map(timestamp),
    }
}

fn grant(grant: &Grant, program: &Program) -> v1::HolderGrant {
    let lines = grant.lines.iter();
    let lines = lines.map(|(product, steps)| program.line(Some(*product), *steps));
    let case_number = grant.order.as_ref().map(|it| it.case_number.clone());
    v1::HolderGrant {
        date: grant.day.date().to_string(),
        lines: lines.collect(),
        case_number: case_number.unwrap_or_default(),
    }
}
