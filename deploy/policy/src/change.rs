//! Changes the state of a program's rules. Pure.

use quorate_proto::{
    ids::RuleId,
    program::{Program, ProgramDraft, Rule, RuleState},
};
use quorate_shell::exit::Failure;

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
    build(draft).map_err(|failure| {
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

/// The program without its newest active rule.
pub fn rolled_back(current: &Program) -> Result<Program, Failure> {
    let mut draft = current.to_draft();
    let active = |rule: &&mut Rule| rule.state == RuleState::Active;
    let mut newest_first = draft.rules.iter_mut().rev().filter(active);
    let newest = newest_first.next();
    match (newest, newest_first.next()) {
        (Some(newest), Some(_)) => newest.state = RuleState::Withdrawn,
        _ => {
            return Err(Failure::usage(format!(
                "program {} has no earlier active rule",
                current.id()
            ))
            .next("to stop sales, apply a rule that says `closed: true`"));
        }
    }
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

        let back = rolled_back(&in_force).unwrap();
        assert_eq!(states(&back), named([active, active, withdrawn]));
        let further = rolled_back(&back).unwrap();
        assert!(rolled_back(&further).is_err(), "the last active rule stays");
    }
}
