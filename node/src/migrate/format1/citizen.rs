//! Converts citizen records.

use quorate_core::ledger::{CitizenRecord, Denial};
use quorate_proto::encoding::DecodeError;
use quorate_proto::sale::{Correction, Sale, SaleSite, VoidAttempt, VoidBy, VoidRefusal};

use super::fields::{self, each, parse, parse_optional, valid};
use super::stored;

/// The record may hold more sales than a stored one may.
pub(super) fn record(old: stored::CitizenRecord) -> Result<CitizenRecord, DecodeError> {
    Ok(CitizenRecord {
        early_voids: None,
        sales: each(old.sales, sale)?,
        denials: each(old.denials, denial)?,
        older: None,
        copying_after: None,
        row: None,
        copied_serial: None,
        copied_hold: None,
        scheme: None,
        earlier_imports: Vec::new(),
        is_listed: None,
        grants: Vec::new(),
        import: None,
        totals: Vec::new(),
        earlier: None,
        outside: None,
        set_aside_ms: None,
        usage: None,
        was_cut: None,
    })
}

fn sale(old: stored::Sale) -> Result<Sale, DecodeError> {
    let irregularity = (old.irregularity != 0).then(|| fields::denial_reason(old.irregularity));
    Ok(Sale {
        request_id: fields::request_id(&old.request_id)?,
        goods: fields::goods(old.quantity, &old.product)?,
        site: SaleSite {
            code: parse("site code", &old.site_code)?,
            site_type: fields::site_type(old.site_type)?,
            region: fields::region(&old.region)?,
        },
        sold_at_ms: old.sold_at_ms,
        recorded_at_ms: old.recorded_at_ms,
        kind: fields::sale_kind(old.kind)?,
        remaining: old.remaining,
        limit: old.limit,
        rule: parse_optional("rule", &old.rule_version)?,
        over_by: old.over_by,
        next_eligible_ms: old.next_eligible_ms,
        proxy_ground: parse_optional("proxy ground", &old.proxy_ground)?,
        irregularity: irregularity.transpose()?,
        void_attempts: each(old.void_attempts, void_attempt)?,
        // Every slip counted at once and at its own time, and there was only one pepper.
        confirmation: None,
        postdated_ms: None,
        copied: None,
        details: None,
        day: None,
        flags: None,
        misdated: None,
    })
}

fn void_attempt(old: stored::VoidAttempt) -> Result<VoidAttempt, DecodeError> {
    let refusal = || valid("void refusal", VoidRefusal::from_number(old.refusal));
    Ok(VoidAttempt {
        request_id: fields::request_id(&old.request_id)?,
        refused: (old.refusal != 0).then(refusal).transpose()?,
        by: match old.correction {
            Some(correction) => VoidBy::Administrator(Correction {
                case_number: correction.case_number,
                reason: correction.reason,
                operator: correction.operator,
            }),
            None => VoidBy::Site(parse("site code", &old.site_code)?),
        },
        remaining: old.remaining,
        decided_at_ms: old.decided_at_ms,
        more_remaining: Vec::new(),
    })
}

fn denial(old: stored::Denial) -> Result<Denial, DecodeError> {
    Ok(Denial {
        request_id: fields::request_id(&old.request_id)?,
        goods: fields::goods(old.quantity, &old.product)?,
        site_code: parse("site code", &old.site_code)?,
        reason: fields::denial_reason(old.reason)?,
        remaining: old.remaining,
        limit: old.limit,
        decided_at_ms: old.decided_at_ms,
        next_eligible_ms: old.next_eligible_ms,
        rule: parse_optional("rule", &old.rule_version)?,
        proxy_ground: parse_optional("proxy ground", &old.proxy_ground)?,
        details: None,
    })
}
