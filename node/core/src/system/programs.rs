//! Programs as operators define them.

use jiff::{Timestamp, civil::Date};
use quorate_proto::{
    cluster::ClusterView,
    ids::{ProductId, ProgramId},
    program::{Program, Rule, RuleState, ZoneRules},
};

use super::Decided;
use crate::{ledger::versions, limits};

/// When a change of a program was proposed.
#[derive(Clone, Copy)]
pub(super) struct Proposed {
    /// Unix milliseconds.
    pub(super) at_ms: i64,
    /// Whether it may change decisions at once. Otherwise it is refused if it affects any within [`limits::PROGRAM_LEAD_MS`]: not
    /// every shard would have it in time, and two shards would decide by two rules at one instant.
    pub(super) immediate: bool,
}

/// Adds a program or its next version, which keeps the rules of its time zone. The version of `program` is ignored. A program
/// equal to the current one changes nothing. `proposed` is `None` for a program from a backup.
pub(super) fn put(
    mut view: ClusterView,
    program: &Program,
    expected_version: u64,
    proposed: Option<Proposed>,
) -> Decided {
    if was_removed(&view, program.id()) {
        return Err(format!(
            "program {} was removed, and its id cannot be used again: choose another one",
            program.id()
        ));
    }
    if program.is_removed() {
        if proposed.is_some() {
            return Err("a program cannot be removed by a new version of it".to_owned());
        }
        view.removed_programs.push(program.clone());
        return Ok(Some(view));
    }
    let known = view.programs.iter().position(|p| p.id() == program.id());
    let version = known.map_or(0, |at| view.programs[at].version());
    let zone_rules = known.and_then(|at| view.programs[at].zone_rules());
    let program = zone_rules
        .and_then(|rules| program.with_zone_rules(rules))
        .unwrap_or_else(|| program.clone());
    // Compared first, so that repeating a successful command succeeds.
    if known.is_some_and(|at| program.clone().with_version(version) == view.programs[at]) {
        return Ok(None);
    }
    if expected_version != 0 && expected_version != version {
        return Err(format!(
            "the program now has version {version}, not {expected_version}: look at it again and apply again",
        ));
    }

    check_shared_products(view.programs.iter(), &program, |_| true)?;
    if proposed.is_some() && versions::checks_products_of_removed_programs(&view) {
        let is_new = |product| known.is_none_or(|at| !view.programs[at].has_product(product));
        check_shared_products(view.removed_programs.iter(), &program, is_new)?;
    }
    // The earlier versions that a backup has are told apart by their numbers.
    let is_restored = proposed.is_none() && versions::restores_program_numbers(&view);
    let number = (version + 1).max(if is_restored { program.version() } else { 0 });
    let newer = program.with_version(number);
    match known {
        Some(at) => {
            let mut current = view.programs[at].clone();
            if let Some(Proposed { at_ms, .. }) = proposed
                && versions::drops_ended_rules(&view)
            {
                let ended_by_ms = at_ms.saturating_sub(limits::ENDED_RULE_KEPT_MS);
                current = current.without_ended_rules(&newer, ended_by_ms);
            }
            current
                .check_successor(&newer)
                .map_err(|why| why.to_string())?;
            if let Some(Proposed { at_ms, .. }) = proposed.filter(|it| !it.immediate) {
                let earliest_ms = at_ms.saturating_add(limits::PROGRAM_LEAD_MS);
                check_lead(&current, &newer, earliest_ms)?;
            }
            view.programs[at] = newer;
        }
        None if view.programs.len() >= limits::PROGRAMS_MAX => {
            let most = limits::PROGRAMS_MAX;
            return Err(format!("a cluster has at most {most} programs"));
        }
        None => {
            if versions::pins_default_program(&view) {
                // Otherwise a new program whose id sorts first would become the default.
                view.chosen_default = Some(view.default_program().unwrap_or(&newer).id());
            }
            view.programs.push(newer);
            view.programs.sort_by_key(Program::id);
        }
    }
    Ok(Some(view))
}

/// A site has one stock of a product, in its steps, whichever program sells it. The stock outlasts its programs.
fn check_shared_products<'p>(
    others: impl Iterator<Item = &'p Program>,
    program: &Program,
    is_checked: impl Fn(ProductId) -> bool,
) -> Result<(), String> {
    for other in others.filter(|it| it.id() != program.id()) {
        let decimals = |of: &Program, product| of.measure(Some(product)).decimals;
        let mut shared = program
            .product_ids()
            .filter(|it| other.has_product(*it) && is_checked(*it));
        if let Some(product) = shared.find(|it| decimals(program, *it) != decimals(other, *it)) {
            return Err(format!(
                "product {product} has {} decimals in program {}, and sites keep one stock of it: use the same decimals, or \
                 another id",
                decimals(other, product).get(),
                other.id()
            ));
        }
    }
    Ok(())
}

/// Makes a program the default.
pub(super) fn choose_default(mut view: ClusterView, id: ProgramId) -> Decided {
    if !view.programs.iter().any(|program| program.id() == id) {
        return Err(format!("there is no program \"{id}\""));
    }
    if view.default_program().map(Program::id) == Some(id) {
        return Ok(None);
    }
    view.chosen_default = Some(id);
    Ok(Some(view))
}

/// Removes a program once no request under it can be repeated, and no slip is in time. `at_ms`: now, Unix milliseconds.
pub(super) fn remove(mut view: ClusterView, id: ProgramId, at_ms: i64) -> Decided {
    if was_removed(&view, id) {
        return Ok(None);
    }
    let index = view.programs.iter().position(|program| program.id() == id);
    let program = view
        .programs
        .remove(index.ok_or_else(|| format!("there is no program \"{id}\""))?);
    let Some(end_ms) = program.ends_at_ms() else {
        return Err(format!(
            "program {id} has no end: first add a last rule with `closed: true`"
        ));
    };
    let earliest_ms = end_ms.saturating_add(limits::RETENTION_MS);
    if at_ms < earliest_ms {
        return Err(format!(
            "program {id} can be removed from {} on: terminals may upload its slips for 35 days after its end",
            local(&program, earliest_ms)
        ));
    }
    let is_default = view.chosen_default.map_or(index == Some(0), |it| it == id);
    if is_default && !view.programs.is_empty() {
        return Err(format!(
            "{id} is the default program: first choose another one with `quorate admin program default`"
        ));
    }
    if view.removed_programs.len() >= limits::REMOVED_PROGRAMS_MAX {
        let most = limits::REMOVED_PROGRAMS_MAX;
        return Err(format!("a cluster can remove at most {most} programs"));
    }
    view.chosen_default.take_if(|chosen| *chosen == id);
    let removed = if versions::keeps_zone_of_removed_programs(&view) {
        program.removed_with_zone(at_ms)
    } else if versions::keeps_products_of_removed_programs(&view) {
        program.removed_with_products(at_ms)
    } else {
        program.removed(at_ms)
    };
    view.removed_programs.push(removed);
    Ok(Some(view))
}

fn was_removed(view: &ClusterView, id: ProgramId) -> bool {
    view.removed_programs.iter().any(|it| it.id() == id)
}

/// Gives newer rules to the programs of a time zone; `None` if none needs them. Their versions stay: no operator has changed them.
pub(super) fn update_zone_rules(
    mut view: ClusterView,
    time_zone: &str,
    rules: &ZoneRules,
) -> Option<ClusterView> {
    let mut is_changed = false;
    for program in &mut view.programs {
        if program.time_zone() == time_zone
            && let Some(updated) = program.with_zone_rules(rules)
        {
            *program = updated;
            is_changed = true;
        }
    }
    is_changed.then_some(view)
}

/// Whether the cluster takes `newer` at this instant only as an immediate change, because it changes a rule or a holiday that has
/// begun or is about to. `at_ms`: Unix milliseconds.
#[must_use]
pub fn must_be_immediate(current: &Program, newer: &Program, at_ms: i64) -> bool {
    let ended_by_ms = at_ms.saturating_sub(limits::ENDED_RULE_KEPT_MS);
    let current = current.without_ended_rules(newer, ended_by_ms);
    let earliest_ms = at_ms.saturating_add(limits::PROGRAM_LEAD_MS);
    check_lead(&current, newer, earliest_ms).is_err()
}

/// Refuses a change of decisions before `earliest_ms`, the first instant at which every shard certainly has it.
fn check_lead(current: &Program, newer: &Program, earliest_ms: i64) -> Result<(), String> {
    let too_near = |what: String, from_ms: i64| {
        format!(
            "{what} would change decisions from {} on, but only from {} on is it certain that every shard has the \
             change: choose a later instant, or use `quorate admin program apply --now` to change decisions at once, shard by shard",
            local(newer, from_ms),
            local(newer, earliest_ms),
        )
    };
    let (before, after) = (in_force(current, earliest_ms), in_force(newer, earliest_ms));
    let mut pairs = before.iter().zip(&after);
    let first_changed = pairs.position(|(one, other)| one != other);
    let changed_at = first_changed.unwrap_or(before.len().min(after.len()));
    let changed = [before.get(changed_at), after.get(changed_at)];
    if let Some(rule) = changed
        .into_iter()
        .flatten()
        .min_by_key(|rule| rule.effective_from_ms)
    {
        let what = format!("rule {}", rule.id);
        return Err(too_near(what, rule.effective_from_ms));
    }
    let one_sided = |date: &&Date| current.is_holiday(**date) != newer.is_holiday(**date);
    let dates = current.holidays().iter().chain(newer.holidays());
    if let Some(date) = dates.filter(one_sided).min()
        && let Ok(start) = newer.zone().to_timestamp(date.at(0, 0, 0, 0))
        && start.as_millisecond() < earliest_ms
    {
        return Err(too_near(
            format!("the holiday {date}"),
            start.as_millisecond(),
        ));
    }
    Ok(())
}

/// The rules that come into force before this instant, in order.
fn in_force(program: &Program, before_ms: i64) -> Vec<&Rule> {
    let rules = program.rules().iter();
    rules
        .filter(|rule| rule.state == RuleState::Active && rule.effective_from_ms < before_ms)
        .collect()
}

/// An instant in the program's time zone.
fn local(program: &Program, at_ms: i64) -> String {
    match Timestamp::from_millisecond(at_ms) {
        Ok(at) => at
            .to_zoned_datetime(program.zone().clone())
            .strftime("%Y-%m-%dT%H:%M:%S%:z")
            .to_string(),
        Err(_) => format!("{at_ms} ms"),
    }
}
