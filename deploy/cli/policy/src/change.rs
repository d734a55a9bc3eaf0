//! Makes the next version of a program from the present one. Pure.

use quorate_common::{exit::Failure, ui::time};
use quorate_proto::{
    ids::RuleId,
    limits::{DAY_MS, RULES_MAX},
    program::{Program, ProgramDraft, Rule, RuleState},
    time::timestamp,
};

use crate::{Warning, effect};

/// The current program, with the wanted one's new rules as shadow rules.
pub fn with_shadows(current: &Program, wanted: &Program) -> Result<Program, Failure> {
    let mut draft = current.to_draft();
    let new = wanted
        .rules()
        .iter()
        .filter(|rule| current.rule(rule.id).is_none());
    draft.rules.extend(new.cloned().map(|rule| Rule {
        state: RuleState::Shadow,
        ..rule
    }));
    if draft.rules.len() == current.rules().len() {
        return Err(Failure::usage(format!(
            "program {} has every rule of the file already",
            current.id()
        ))
        .next("give the new rule a new id"));
    }
    let lacks_class = wanted.classes().iter().any(|it| !current.has_class(*it));
    let lacks_product = wanted.product_ids().any(|it| !current.has_product(it));
    let lacks_ground = wanted
        .exceptions()
        .iter()
        .any(|it| current.exception(it.ground).is_none());
    build(draft).map_err(|failure| {
        if wanted.requires_own_sites() && (lacks_class || lacks_ground) {
            return failure.next("`shadow` only adds rules; to add a class or an exception too, give the new rule `state: shadow` and `apply` the file");
        }
        if !wanted.lists_limits() || !(lacks_class || lacks_product) {
            return failure;
        }
        failure.next("`shadow` only adds rules; to add a class or a product too, give the new rule `state: shadow` and `apply` the file")
    })
}

/// The program with a rule in force, from `at_ms` or from the rule's own instant on.
pub fn activated(current: &Program, id: RuleId, at_ms: Option<i64>) -> Result<Program, Failure> {
    let mut draft = current.to_draft();
    let Some(rule) = draft.rules.iter_mut().find(|rule| rule.id == id) else {
        return Err(
            Failure::usage(format!("program {} has no rule {id}", current.id()))
                .next(format!("see `quorate admin program show {}`", current.id())),
        );
    };
    rule.state = RuleState::Active;
    rule.effective_from_ms = at_ms.unwrap_or(rule.effective_from_ms);
    build(draft)
}

/// The rule that a rollback withdraws: the rule in force at `now_ms`, or an announced one. It must be `named` if there are several,
/// or if a later rule is withdrawn: the command may be a repetition of the one that did that. For the same reason, a `named` rule may
/// be withdrawn already.
pub fn rule_to_roll_back(
    current: &Program,
    named: Option<RuleId>,
    now_ms: i64,
) -> Result<RuleId, Failure> {
    let id = current.id();
    let in_force = current.rule_at(now_ms).map(|rule| rule.id);
    let active = (current.rules().iter()).filter(|rule| rule.state == RuleState::Active);
    // The first rule has no earlier one to go back to.
    let candidates: Vec<RuleId> = (active.skip(1))
        .filter(|rule| Some(rule.id) == in_force || rule.effective_from_ms > now_ms)
        .map(|rule| rule.id)
        .collect();
    let is_withdrawn = |rule: &&Rule| rule.state == RuleState::Withdrawn;
    if let Some(rule) = named.and_then(|id| current.rule(id)).filter(is_withdrawn) {
        return Ok(rule.id);
    }
    let mut later = current
        .rules()
        .iter()
        .skip_while(|rule| !candidates.contains(&rule.id));
    let withdrawn_later = later.find(is_withdrawn).map(|rule| rule.id);
    let what = match (named, candidates.as_slice()) {
        (_, []) => {
            let what = format!("program {id} has no earlier active rule");
            let next = "to stop sales, apply a rule that says `closed: true`";
            return Err(Failure::usage(what).next(next));
        }
        (None, [only]) => match withdrawn_later {
            Some(later) => {
                format!("rule {later} is withdrawn already, and this would withdraw {only} too")
            }
            None => return Ok(*only),
        },
        (Some(named), _) if candidates.contains(&named) => return Ok(named),
        (Some(named), _) => format!("rule {named} cannot be rolled back"),
        (None, _) => format!("program {id} has several rules that can be rolled back"),
    };
    let commands = candidates.iter().map(|rule| {
        let state = if Some(*rule) == in_force {
            "in force"
        } else {
            "announced"
        };
        format!("`quorate admin program rollback {id} {rule}` ({state})")
    });
    let commands = commands.collect::<Vec<_>>().join(" or ");
    Err(Failure::usage(format!("nothing was changed: {what}")).next(format!("run {commands}")))
}

/// The program with this rule withdrawn.
pub fn withdrawn(current: &Program, id: RuleId) -> Result<Program, Failure> {
    let mut draft = current.to_draft();
    for rule in draft.rules.iter_mut().filter(|rule| rule.id == id) {
        rule.state = RuleState::Withdrawn;
    }
    build(draft)
}

/// The next version of `current`, which decides as the `earlier` version did, and a warning if it cannot. `now_ms` is the cluster's
/// time.
///
/// It keeps what a cluster never gives up: products, classes and schemes of IDs, and later rules, which are withdrawn. It also
/// keeps the longer `erase_after_days`, because a shorter one would erase sales for good.
pub fn reverted(
    current: &Program,
    earlier: &Program,
    now_ms: i64,
) -> Result<(Program, Option<Warning>), Failure> {
    let present = current.to_draft();
    let mut draft = earlier
        .without_rules_dropped_from(current, now_ms)
        .to_draft();
    // Products that name no decimals have those of their own version.
    if draft.decimals != present.decimals {
        draft.products.clear();
    }
    let lacks = |id| draft.products.iter().all(|it| it.id != id);
    let added: Vec<_> = (present.products.into_iter())
        .filter(|it| lacks(it.id))
        .collect();
    draft.products.extend(added);
    draft.decimals = present.decimals;
    draft.classes = present.classes;
    draft.defined_schemes = present.defined_schemes;
    let later = present.rules.into_iter();
    let later = later.filter(|rule| earlier.rule(rule.id).is_none());
    draft.rules.extend(later.map(|rule| Rule {
        state: RuleState::Withdrawn,
        ..rule
    }));
    draft.erase_after_days = if earlier.erase_after_ms() > current.erase_after_ms() {
        u16::try_from(earlier.erase_after_ms() / DAY_MS).ok()
    } else {
        present.erase_after_days
    };
    let reverted = build(draft)?;
    let warning = effect::left_by_revert(earlier, &reverted, now_ms).map(|left| {
        Warning::new(format!(
            "products, classes and IDs cannot be removed, so more is allowed than in version {}: {left}. To end that, add a rule \
             whose amounts name their products and classes",
            earlier.version()
        ))
    });
    Ok((reverted, warning))
}

/// The rule in force at `now_ms`, as `wanted` has it, if `wanted` changes what it says, and neither its start nor its state.
pub fn edited_in_force<'w>(
    current: &Program,
    wanted: &'w Program,
    now_ms: i64,
) -> Option<&'w Rule> {
    let (was, is) = (current.rule_at(now_ms)?, wanted.rule_at(now_ms)?);
    ((was.id, was.effective_from_ms) == (is.id, is.effective_from_ms) && was != is).then_some(is)
}

/// `wanted` with the rules that have begun as `current` has them. The [edited](edited_in_force) one follows as a new rule from
/// `from_ms` on.
pub fn postponed(
    current: &Program,
    wanted: &Program,
    now_ms: i64,
    from_ms: i64,
) -> Result<Program, Failure> {
    let edited = edited_in_force(current, wanted, now_ms)
        .ok_or_else(|| Failure::usage("the rule in force is not edited"))?;
    let date = time::format(timestamp(from_ms), wanted.zone(), "%Y-%m-%d");
    let numbered = (2..=RULES_MAX + 1).map(|number| format!("{date}.{number}"));
    let ids = std::iter::once(date.clone()).chain(numbered);
    let mut ids = ids.filter_map(|id| RuleId::parse(&id).ok());
    let id = (ids.find(|id| wanted.rule(*id).is_none()))
        .ok_or_else(|| Failure::usage("choose a time within the calendar"))?;
    let mut draft = wanted.to_draft();
    // Earlier rules too: they may share the edited list through a YAML anchor.
    let has_begun = |it: &&Rule| it.state == RuleState::Active && it.effective_from_ms <= now_ms;
    for rule in &mut draft.rules {
        if let Some(begun) = current.rule(rule.id).filter(has_begun) {
            rule.clone_from(begun);
        }
    }
    draft.rules.push(Rule {
        id,
        effective_from_ms: from_ms,
        ..edited.clone()
    });
    build(draft)
}

fn build(mut draft: ProgramDraft) -> Result<Program, Failure> {
    draft.rules.sort_by_key(|rule| rule.effective_from_ms);
    Program::new(draft).map_err(|error| Failure::usage(error.to_string()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::path::Path;

    use super::*;
    use crate::shipped;

    fn program(rules: &[(&str, &str)]) -> Program {
        let mut text = "id: mask\ntime_zone: Asia/Seoul\nid_schemes: [KR-RRN]\nrules:\n".to_owned();
        for (id, from) in rules {
            text += &format!(
                "  - {{id: {id}, from: {from}, limit: 2, largest_sale: 2, window: calendar-week}}\n"
            );
        }
        crate::parse(Path::new("p.yaml"), &text).unwrap()
    }

    fn states(program: &Program) -> Vec<(String, RuleState)> {
        let rules = program.rules().iter();
        rules
            .map(|rule| (rule.id.to_string(), rule.state))
            .collect()
    }

    #[test]
    fn a_shadow_rule_for_a_new_class_needs_apply() {
        let text = shipped::text("in-lpg").unwrap();
        let rule = "- {id: new, from: 2027-01-01T00:00, largest_sale: 1, allow: [{for: [hill], amount: 1, per: month}]}\nicon:";
        let wanted = text.replace("classes: [urban, rural", "classes: [urban, rural, hill");
        let read = |text: &str| crate::parse(Path::new("p.yaml"), text).unwrap();
        let refused = with_shadows(&read(text), &read(&wanted.replace("icon:", rule)));
        assert!(refused.unwrap_err().to_string().contains("`state: shadow`"));
    }

    #[test]
    fn a_rule_is_shadowed_activated_and_withdrawn() {
        let current = program(&[("a", "2020-03-09T00:00"), ("c", "2020-05-09T00:00")]);
        let wanted = program(&[("a", "2020-03-09T00:00"), ("b", "2020-04-09T00:00")]);
        let tried = with_shadows(&current, &wanted).unwrap();
        let (active, shadow, withdrawn) =
            (RuleState::Active, RuleState::Shadow, RuleState::Withdrawn);
        let named = |states: [RuleState; 3]| {
            let names = ["a", "b", "c"].map(str::to_owned);
            names.into_iter().zip(states).collect::<Vec<_>>()
        };
        assert_eq!(states(&tried), named([active, shadow, active]));
        assert!(with_shadows(&tried, &wanted).is_err(), "no new rule");

        let b = RuleId::parse("b").unwrap();
        let in_force = activated(&tried, b, None).unwrap();
        assert_eq!(states(&in_force), named([active, active, active]));
        let later = current.rules()[1].effective_from_ms + 1;
        let moved = activated(&tried, b, Some(later)).unwrap();
        assert_eq!(moved.rules()[2].id, b);
        assert!(activated(&tried, RuleId::parse("z").unwrap(), None).is_err());

        let rolled_back =
            |program: &Program| super::withdrawn(program, rule_to_roll_back(program, None, later)?);
        let back = rolled_back(&in_force).unwrap();
        assert_eq!(states(&back), named([active, active, withdrawn]));
        let repeated = rolled_back(&back).unwrap_err().to_string();
        assert!(repeated.contains("c is withdrawn already"), "{repeated}");
        let roll_back_b =
            |program| super::withdrawn(program, rule_to_roll_back(program, Some(b), later)?);
        let further = roll_back_b(&back).unwrap();
        assert_eq!(states(&further), named([active, withdrawn, withdrawn]));
        assert_eq!(roll_back_b(&further).unwrap(), further);
        assert!(rolled_back(&further).is_err(), "the last active rule stays");
    }

    #[test]
    fn a_rollback_must_name_its_rule_only_if_there_is_a_choice() {
        let rules = [
            ("a", "2020-03-09T00:00"),
            ("b", "2020-04-09T00:00"),
            ("c", "2020-05-09T00:00"),
        ];
        let (two, three) = (program(&rules[..2]), program(&rules));
        let [a, b, c] = [0, 1, 2].map(|index| &three.rules()[index]);
        let under_b = |named| rule_to_roll_back(&three, named, b.effective_from_ms);
        let refusal = under_b(None).unwrap_err().to_string();
        for choice in ["mask b` (in force)", "mask c` (announced)"] {
            assert!(refusal.contains(choice), "{refusal}");
        }
        assert_eq!(under_b(Some(b.id)).unwrap(), b.id);
        assert_eq!(under_b(Some(c.id)).unwrap(), c.id);
        assert!(under_b(Some(a.id)).is_err());
        assert!(rule_to_roll_back(&three, None, a.effective_from_ms).is_err());
        assert_eq!(
            rule_to_roll_back(&two, None, a.effective_from_ms).unwrap(),
            b.id
        );
    }
}
