//! The plain program that tests and benchmarks start from.

use super::{Limit, ProgramDraft, Rule, RuleState, WindowKind};
use crate::{
    id_scheme::IdScheme,
    ids::{ProgramId, RuleId},
};

/// Lets everybody buy up to the limit in a calendar week, also at once.
///
/// # Panics
/// `id` is not a valid id.
#[must_use]
pub fn rule(id: &str, effective_from_ms: i64, limit: u32) -> Rule {
    Rule {
        id: RuleId::parse(id).expect("a valid id"),
        effective_from_ms,
        limit,
        sale_quantity_max: limit,
        window: WindowKind::CalendarWeek,
        birth_year_limits: Vec::new(),
        rotation: None,
        single_visit: false,
        site_types: Vec::new(),
        proxies: Vec::new(),
        proxy_either_day: false,
        state: RuleState::Active,
        closed: false,
        allow: Vec::new(),
        own_site: None,
    }
}

/// Lets holders buy within these limits, and up to 1,000 at once.
///
/// # Panics
/// `id` is not a valid id.
#[must_use]
pub fn allowing(id: &str, effective_from_ms: i64, allow: Vec<Limit>) -> Rule {
    Rule {
        sale_quantity_max: 1000,
        allow,
        ..rule(id, effective_from_ms, 0)
    }
}

/// The program `mask` with these rules, in Seoul.
#[must_use]
pub fn draft(rules: Vec<Rule>) -> ProgramDraft {
    ProgramDraft {
        id: ProgramId::parse("mask").expect("a valid id"),
        version: 1,
        time_zone: "Asia/Seoul".to_owned(),
        products: Vec::new(),
        holidays: Vec::new(),
        rules,
        id_schemes: vec![IdScheme::KrRrn],
        zone_rules: None,
        erase_after_days: None,
        removed_at_ms: None,
        unit: None,
        decimals: None,
        classes: Vec::new(),
        defined_schemes: Vec::new(),
        cards: None,
        exceptions: Vec::new(),
        languages: Vec::new(),
        icon: None,
    }
}
