//! Doubts about a rule's list `allow`: who gets nothing, what cannot be sold, and entries that never decide.

use quorate_proto::{
    ids::{ClassId, ProductId},
    program::{Allowance, Limit, Period, Program, Rule},
    quantity::{Amount, Counted},
};

use super::{RATIONS_OF_A_TYPING_ERROR, Remark, listed};
use crate::{
    allow::in_entry,
    text::allow::{all_classes, with_unit},
};

pub(super) fn of_rule(program: &Program, rule: &Rule) -> Vec<Remark> {
    let mut doubts = uncovered(program, rule);
    doubts.extend(largest_sale(program, rule));
    for (index, limit) in rule.allow.iter().enumerate() {
        let other = || mixed_units(program, limit).or_else(|| outdone(program, rule, index));
        let doubt = too_small(program, limit)
            .map(|why| Remark::shut_out("amount", why))
            .or_else(|| other().map(|why| Remark::new("amount", why)));
        doubts.extend(doubt.map(|doubt| in_entry(doubt, index)));
    }
    doubts
}

/// Holders who are not in the register often get nothing on purpose.
fn uncovered(program: &Program, rule: &Rule) -> Vec<Remark> {
    let amounts = || rule.allow.iter().filter(|limit| !limit.counts_visits());
    let classes = program.classes().iter();
    let classes: Vec<_> = classes
        .filter(|class| !amounts().any(|limit| limit.is_for(**class)))
        .collect();
    let products: Vec<_> = (program.product_ids())
        .filter(|id| !amounts().any(|limit| limit.covers(*id)))
        .collect();
    let mut doubts = Vec::new();
    if !classes.is_empty() {
        let classes = listed(&classes, "or");
        doubts.push(format!(
            "no `amount` is for the class {classes}, so these holders get nothing"
        ));
    }
    if !products.is_empty() {
        let products = listed(&products, "or");
        doubts.push(format!(
            "no `amount` covers the product {products}, so it is sold to nobody"
        ));
    }
    let doubts = doubts.into_iter();
    doubts.map(|why| Remark::new("allow", why)).collect()
}

fn largest_sale(program: &Program, rule: &Rule) -> Option<Remark> {
    let largest = rule.sale_quantity_max;
    if let Some(product) =
        (program.product_ids()).find(|id| !fits(program, *id, Amount::whole(largest)))
    {
        let why = format!(
            "the smallest quantity of {product} counts more than `largest_sale: {largest}`, so it cannot be sold"
        );
        return Some(Remark::shut_out("largest_sale", why));
    }
    let amounts = || rule.allow.iter().filter(|limit| !limit.counts_visits());
    let is_for_one_visit = |amount: &&Limit| {
        let mut visits = rule.allow.iter();
        visits.any(|it| {
            it.allowance == Allowance::Sales(1)
                && it.per == amount.per
                && (it.classes.is_empty() || it.classes == amount.classes)
        })
    };
    let mut single = amounts().filter(is_for_one_visit);
    if let Some(limit) = single.find(|it| it.allowed(1) > Amount::whole(largest)) {
        let amount = with_unit(limit.allowed(1), program.amount_unit(limit));
        let why = format!(
            "with `sales: 1` and `largest_sale: {largest}`, nobody can get the amount of {amount}"
        );
        return Some(Remark::shut_out("largest_sale", why));
    }
    // A household can be of any size, and a basket can use up several amounts.
    let whole = |limit: &Limit| match limit.allowance {
        Allowance::AmountPerMember(_) => None,
        _ => Some(limit.allowed(1).whole_up()),
    };
    let together: u32 = amounts().map(whole).sum::<Option<u32>>()?;
    (largest / RATIONS_OF_A_TYPING_ERROR >= together).then(|| {
        let why = format!(
            "`largest_sale: {largest}` is far above every amount, so a slip with one digit too many is recorded without an \
             operator's confirmation"
        );
        Remark::new("largest_sale", why)
    })
}

/// Whether the smallest quantity of a product counts at most so much.
fn fits(program: &Program, product: ProductId, amount: Amount) -> bool {
    program.measure(Some(product)).step() <= Counted::from(amount)
}

/// An amount for each member can add up to a whole piece.
fn too_small(program: &Program, limit: &Limit) -> Option<String> {
    let Allowance::Amount(amount) = limit.allowance else {
        return None;
    };
    let mut covered = program.product_ids().filter(|id| limit.covers(*id));
    let product = covered.find(|id| !fits(program, *id, amount))?;
    Some(format!(
        "the smallest quantity of {product} counts more than `amount: {amount}`, so it cannot be sold; see its `decimals` and `weight`"
    ))
}

fn mixed_units(program: &Program, limit: &Limit) -> Option<String> {
    let products = program.products().iter();
    let unweighted = products.filter(|it| limit.covers(it.id) && it.weight.is_none());
    let mut units = unweighted.map(|it| (it.id, program.measure(Some(it.id)).unit));
    let (first, unit) = units.next()?;
    let (second, other) = units.find(|(_, other)| *other != unit)?;
    let [unit, other] = [unit, other].map(|unit| unit.unwrap_or("pieces"));
    Some(format!(
        "it adds up {first} in {unit} and {second} in {other}; give one a `weight`, which cannot be changed later, or separate them with `of`"
    ))
}

/// All entries hold together, so a larger amount for some classes does not replace a smaller one.
fn outdone(program: &Program, rule: &Rule, index: usize) -> Option<String> {
    let limit = &rule.allow[index];
    let tighter_for = |class: ClassId| {
        let mut others = rule.allow.iter().enumerate();
        others.position(|(position, other)| {
            // Of two that are equal, the later one is reported.
            let is_first = position < index || !is_as_tight(program, limit, other);
            is_first && other.is_for(class) && is_as_tight(program, other, limit)
        })
    };
    let classes = all_classes(program).filter(|class| limit.is_for(*class));
    let tighter: Vec<_> = classes.map(tighter_for).collect::<Option<_>>()?;
    Some(format!(
        "it never decides, because entry {} applies to the same holders and allows no more. All entries hold together: give each \
         its own classes with `for`",
        tighter.first()? + 1
    ))
}

/// Whether a holder who is within `one` is always within `other`.
fn is_as_tight(program: &Program, one: &Limit, other: &Limit) -> bool {
    let is_as_long = match (one.per, other.per) {
        (Period::Rolling(days), Period::Rolling(other_days)) => days >= other_days,
        (per, other_per) => per == other_per || other_per == Period::DAY,
    };
    let counts_as_much = match (one.allowance, other.allowance) {
        (Allowance::Sales(_), Allowance::Sales(_)) => true,
        (Allowance::Sales(_), _)
        | (_, Allowance::Sales(_))
        | (Allowance::AmountPerMember(_), Allowance::Amount(_)) => false,
        _ => (program.product_ids()).all(|id| one.covers(id) || !other.covers(id)),
    };
    is_as_long && counts_as_much && one.allowed(1) <= other.allowed(1)
}
