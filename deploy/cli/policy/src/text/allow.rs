//! The entries of a rule's list `allow` in words. Pure.

use quorate_common::ui::output::counted;
use quorate_proto::{
    ids::ClassId,
    program::{Allowance, Limit, Period, Program, Rule},
};

use super::listed;

/// What `show`, `diff` and `explain` call the entry with this index.
pub fn label(index: usize) -> String {
    format!("allow {}", index + 1)
}

/// "5 kg of rice and wheat per member a calendar month, for priority".
pub fn sentence(program: &Program, limit: &Limit) -> String {
    let amount = |amount| {
        let amount = with_unit(amount, program.amount_unit(limit));
        if limit.products.is_empty() {
            return amount;
        }
        format!("{amount} of {}", listed(&limit.products, "and"))
    };
    let allowed = match limit.allowance {
        Allowance::Amount(each) => amount(each),
        Allowance::AmountPerMember(each) => format!("{} per member", amount(each)),
        Allowance::Sales(sales) => counted(sales, "sale"),
    };
    let whom = if limit.classes.is_empty() {
        "everybody".to_owned()
    } else {
        listed(&limit.classes, "and")
    };
    format!("{allowed} {}, for {whom}", period(limit.per))
}

/// "12.5 L"; pieces have no unit.
pub fn with_unit(number: impl std::fmt::Display, unit: Option<&str>) -> String {
    unit.map_or_else(|| number.to_string(), |unit| format!("{number} {unit}"))
}

pub(crate) fn period(period: Period) -> String {
    match period {
        Period::DAY => "a day".to_owned(),
        Period::WEEK => "a calendar week".to_owned(),
        Period::MONTH => "a calendar month".to_owned(),
        Period::Rolling(days) => format!("in any {days} days"),
        Period::Days { days, from } => {
            format!("in each period of {} from {from}", counted(days, "day"))
        }
        Period::Months { months, from } => {
            format!("in each period of {} from {from}", counted(months, "month"))
        }
    }
}

/// The listed classes, and that of holders who are not in the register.
pub(crate) fn all_classes(program: &Program) -> impl Iterator<Item = ClassId> + '_ {
    let listed = program.classes().iter().copied();
    listed.chain([ClassId::other()])
}

/// What no amount covers: "strong for young; everything for other".
pub(super) fn refused(program: &Program, rule: &Rule) -> String {
    let parts = all_classes(program).filter_map(|class| {
        let theirs = || rule.allow.iter().filter(|limit| limit.is_for(class));
        let lacks = |id: &_| !theirs().any(|limit| limit.covers(*id));
        let lacking: Vec<_> = program.product_ids().filter(lacks).collect();
        match lacking.len() {
            0 => None,
            all if all == program.product_ids().count() => Some(format!("everything for {class}")),
            _ => Some(format!("{} for {class}", listed(&lacking, "and"))),
        }
    });
    parts.collect::<Vec<_>>().join("; ")
}
