//! Doubts about a program beside the others of its cluster: one stock for several programs, and two rations for one person.

use quorate_common::config_file::nearest;
use quorate_proto::{
    ids::{ClassId, ProductId},
    program::{Program, Rule},
};

use crate::{
    remark::{Loss, Remark},
    text::allow::all_classes,
};

/// The goods that other programs have too. Only the version that first gives somebody a second ration causes a loss. `now_ms` is the cluster's time.
pub(crate) fn shared_goods(program: &Program, programs: &[Program], now_ms: i64) -> Vec<Remark> {
    let stored = programs.iter().find(|it| it.id() == program.id());
    let others = || programs.iter().filter(|it| it.id() != program.id());
    let is_listed = !program.products().is_empty();
    let remarks = program.product_ids().enumerate().filter_map(|(index, product)| {
        let key = if is_listed { format!("products.{index}") } else { "id".to_owned() };
        let sharing = || others().filter(|other| other.has_product(product));
        let decimals = |of: &Program| of.measure(Some(product)).decimals;
        if let Some(other) = sharing().find(|other| decimals(other) != decimals(program)) {
            let message = format!(
                "the cluster refuses this: product {product} has {} decimals in program {}, and sites keep one stock of it; \
                 use the same decimals, or another id",
                decimals(other).get(),
                other.id()
            );
            return Some(Remark::new(key, message));
        }
        let doubles = |other: &&Program| {
            let theirs = if other.has_product(product) {
                Some(product)
            } else {
                is_copy(program, other).then(|| other.first_product())
            };
            let overlaps = |version: &Program| {
                version.has_product(product)
                    && theirs.is_some_and(|theirs| have_holders_in_common((version, product), (other, theirs), now_ms))
            };
            overlaps(program) && !stored.is_some_and(overlaps)
        };
        if let Some(other) = others().find(doubles).map(Program::id) {
            let message = format!(
                "program {other} sells the same goods to the same people, so {product} would be their second ration. To change that \
                 program, write `id: {other}`; other goods need another id"
            );
            return Some(Remark::new(key, message).causing(Some(Loss::SecondRation)));
        }
        let message = format!(
            "program {} has the product {product} too, so both sell from one stock; other goods need another id",
            sharing().next()?.id()
        );
        Some(Remark::new(key, message))
    });
    remarks.collect()
}

/// Whether a holder who is not in the register can buy anything, at `now_ms` or later.
pub fn serves_unregistered(program: &Program, now_ms: i64) -> bool {
    let serves = |product, at_ms| served(program, product, at_ms).contains(&ClassId::other());
    changes(program, now_ms).any(|at_ms| program.product_ids().any(|it| serves(it, at_ms)))
}

/// Without `products`, a program's id is that of its product, so a typing error in it changes both.
fn is_copy(program: &Program, other: &Program) -> bool {
    let is_in_other = |rule: &Rule| {
        let theirs = other.rule(rule.id);
        theirs.is_some_and(|theirs| theirs.effective_from_ms == rule.effective_from_ms)
    };
    program.products().is_empty()
        && other.products().is_empty()
        && nearest(program.id().as_str(), &[other.id().to_string()]).is_some()
        && program.rules().iter().any(is_in_other)
}

/// Whether one ID can have a ration of both products on the same day. That is not so for a program that follows an ended one, or
/// for tiers of price, which serve different classes.
fn have_holders_in_common(
    (program, product): (&Program, ProductId),
    (other, theirs): (&Program, ProductId),
    now_ms: i64,
) -> bool {
    let is_accepted_there = |name: &str| other.id_scheme_names().any(|it| it == name);
    let overlap = |at_ms| {
        let (here, there) = (
            served(program, product, at_ms),
            served(other, theirs, at_ms),
        );
        // Each program has its own register, so the unregistered of one can be in any class of the other.
        let meet =
            |one: &ClassId, two: &ClassId| one == two || [*one, *two].contains(&ClassId::other());
        here.iter()
            .any(|one| there.iter().any(|two| meet(one, two)))
    };
    program.id_scheme_names().any(is_accepted_there)
        && changes(program, now_ms)
            .chain(changes(other, now_ms))
            .any(overlap)
}

/// `now_ms`, and each later instant at which a rule begins.
fn changes(program: &Program, now_ms: i64) -> impl Iterator<Item = i64> {
    let starts = program.rules().iter().map(|rule| rule.effective_from_ms);
    starts.filter(move |at_ms| *at_ms > now_ms).chain([now_ms])
}

/// The classes that have a ration of a product at an instant.
fn served(program: &Program, product: ProductId, at_ms: i64) -> Vec<ClassId> {
    let Some(rule) = program.rule_at(at_ms).filter(|rule| !rule.closed) else {
        return Vec::new();
    };
    let has_ration = |class: &ClassId| {
        rule.allow.is_empty()
            || rule
                .allow
                .iter()
                .any(|it| it.covers(product) && it.is_for(*class))
    };
    all_classes(program).filter(has_ration).collect()
}
