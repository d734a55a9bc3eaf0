//! The ration of a holder whose class and household a terminal does not know. Pure.
//!
//! It must not turn away somebody who is entitled, and it must end. So each product gets the limits of the class that may have the
//! most of it, for a large household.

use std::collections::BTreeMap;

use quorate_proto::{
    ids::{ClassId, ProductId},
    program::{Allowance, Limit, Program, Rule},
};

use crate::limits::UNKNOWN_HOUSEHOLD_MEMBERS;

/// Limits without classes and members. None if the rule is the same for everybody.
pub(super) fn limits(program: &Program, rule: &Rule) -> Vec<Limit> {
    let is_general = |it: &Limit| {
        it.classes.is_empty() && !matches!(it.allowance, Allowance::AmountPerMember(_))
    };
    if rule.allow.iter().all(is_general) {
        return Vec::new();
    }
    let of_class = |class| rule.allow.iter().filter(move |it| it.is_for(class));
    let visits = |class| of_class(class).filter(|it| it.counts_visits());
    let visit_rate = |class| visits(class).map(daily_rate).min().unwrap_or(u64::MAX);
    let generosity = |class, product| {
        let amounts = of_class(class).filter(move |it| it.covers(product));
        let at_once = amounts
            .clone()
            .map(|it| it.allowed(UNKNOWN_HOUSEHOLD_MEMBERS))
            .min()?;
        Some((
            at_once,
            amounts.map(daily_rate).min(),
            visit_rate(class),
            class,
        ))
    };

    let mut products_of: BTreeMap<ClassId, Vec<ProductId>> = BTreeMap::new();
    let further = program.products().iter().skip(1).map(|it| it.id);
    for product in [program.first_product()].into_iter().chain(further) {
        let classes = program.classes().iter().copied().chain([ClassId::other()]);
        if let Some((.., class)) = classes.filter_map(|it| generosity(it, product)).max() {
            products_of.entry(class).or_default().push(product);
        }
    }

    let mut chosen = Vec::new();
    for limit in &rule.allow {
        let applying = products_of
            .iter()
            .filter(|(class, _)| limit.is_for(**class));
        let products = applying.flat_map(|(_, products)| products).copied();
        let products: Vec<_> = products.filter(|it| limit.covers(*it)).collect();
        if !products.is_empty() {
            let amount = Allowance::Amount(limit.allowed(UNKNOWN_HOUSEHOLD_MEMBERS));
            chosen.push(Limit {
                products,
                ..Limit::new(amount, limit.per)
            });
        }
    }
    let most_frequent = products_of.into_keys().max_by_key(|it| visit_rate(*it));
    chosen.extend(
        most_frequent
            .into_iter()
            .flat_map(visits)
            .map(|it| Limit::new(it.allowance, it.per)),
    );
    chosen
}

/// In millionths of the unit, or of a visit.
fn daily_rate(limit: &Limit) -> u64 {
    limit.allowed(UNKNOWN_HOUSEHOLD_MEMBERS).millionths() / u64::from(limit.per.days_max())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::{
        program::{Period, Product, ProgramDraft, sample},
        quantity::Amount,
    };

    use super::*;

    fn limit(allowance: Allowance, classes: &[&str], products: &[&str]) -> Limit {
        Limit {
            classes: classes.iter().map(|it| it.parse().unwrap()).collect(),
            products: products.iter().map(|it| it.parse().unwrap()).collect(),
            ..Limit::new(allowance, Period::MONTH)
        }
    }

    fn published(allow: Vec<Limit>) -> Vec<Limit> {
        let draft = ProgramDraft {
            classes: vec!["town".parse().unwrap(), "farm".parse().unwrap()],
            products: ["rice", "oil"]
                .map(|it| Product::new(it.parse().unwrap(), it))
                .into(),
            ..sample::draft(vec![sample::allowing("first", 1_583_679_600_000, allow)])
        };
        let program = Program::new(draft).unwrap();
        limits(&program, &program.rules()[0])
    }

    #[test]
    fn each_product_has_the_ration_of_the_class_that_gets_the_most() {
        let amount = |units| Allowance::Amount(Amount::whole(units));
        let rule = vec![
            limit(
                Allowance::AmountPerMember(Amount::whole(5)),
                &["town"],
                &["rice"],
            ),
            limit(amount(20), &["farm"], &[]),
            limit(Allowance::Sales(2), &["town"], &[]),
            limit(Allowance::Sales(1), &["farm"], &[]),
        ];
        let expected = [
            limit(amount(35), &[], &["rice"]),
            limit(amount(20), &[], &["oil"]),
            limit(Allowance::Sales(2), &[], &[]),
        ];
        assert_eq!(published(rule), expected);
        assert_eq!(published(vec![limit(amount(20), &[], &[])]), []);
    }
}
