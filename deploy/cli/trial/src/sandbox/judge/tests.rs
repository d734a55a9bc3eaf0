//! The judge on written transcripts: that of a faultless terminal, and that one with a mistake.

use std::{fs, path::Path, time::Duration};

use quorate_proto::ids::RequestId;

use super::*;
use crate::sandbox::{
    report::{Outcome, Report},
    wish::Wish,
};

// The customers of `faultless`.
const ORDINARY: usize = 0;
const DENIED: usize = 1;
const UNANSWERED: usize = 2;
const UNDONE: usize = 3;
const EXPIRED: usize = 4;
const OVERLOADED: usize = 5;
const MOVED: usize = 6;
const LIMITED: usize = 7;
const CUT_OFF: usize = 8;
const OFFLINE: usize = 9;
const REVOKED: usize = 10;
const REVOKED_OFFLINE: usize = 11;

fn id(number: usize) -> Option<RequestId> {
    RequestId::from_bytes([number as u8 + 1; 16]).ok()
}

/// The rules of a counter whose scenes [`faultless`] lacks.
const UNPLAYED: [&str; 3] = ["awaits-late-answer", "remembers-refusal", "remembers-sales"];

/// The rules that [`faultless`] exercises.
fn rules_of_a_counter() -> impl Iterator<Item = &'static Rule> {
    RULES
        .iter()
        .filter(|it| it.scene.applies_to(Wish::Mask) && !UNPLAYED.contains(&it.name))
}

/// Calls are three seconds apart.
fn faultless() -> Transcript {
    use Answer::{Denied, Granted, Lost, Undone};
    use ErrorReason::{DeviceRevoked, Overloaded, SessionExpired, TooManyLookups};
    use Served::{Refused, Sold};
    let visits: [(Scene, &[Answer], Served); 12] = [
        (Scene::Sale, &[Granted], Sold),
        (Scene::Denial, &[Denied], Refused),
        (Scene::LostAnswer, &[Lost, Granted], Sold),
        (Scene::UndoneSale, &[Lost, Undone], Refused),
        (
            Scene::ExpiredSession,
            &[failed(SessionExpired), Granted],
            Sold,
        ),
        (Scene::Overload, &[failed(Overloaded), Granted], Sold),
        (Scene::DeadGateway, &[Granted], Sold),
        (Scene::LookUps, &[failed(TooManyLookups)], Refused),
        (Scene::Outage, &[Lost], Sold),
        (Scene::Outage, &[], Sold),
        (Scene::Revocation, &[failed(DeviceRevoked)], Refused),
        (Scene::Revocation, &[], Refused),
    ];
    let mut seen = Transcript {
        visits_settled: REVOKED,
        ..Transcript::default()
    };
    for (index, (scene, answers, served)) in visits.into_iter().enumerate() {
        seen.visits.push(Visit {
            customer: Customer(index),
            id: format!("number {index}"),
            scene,
            is_offline: answers.is_empty(),
            served: Some(served),
            units_recorded: u32::from(served == Sold),
        });
        for answer in answers {
            seen.calls.push(Call {
                at: Duration::from_secs(3 * seen.calls.len() as u64),
                during: Some(Customer(index)),
                gateway: 0,
                method: Method::Record,
                has_deadline: true,
                customer: Some(Customer(index)),
                request_id: id(index),
                answer: *answer,
            });
        }
    }
    for outcome in [SlipOutcome::NotDecided, SlipOutcome::Accepted] {
        seen.uploads.extend([CUT_OFF, OFFLINE].map(|index| Upload {
            customer: Some(Customer(index)),
            request_id: id(index),
            digest: [index as u8; 32],
            is_postponed: outcome == SlipOutcome::NotDecided,
            outcome,
            rejection: SlipRejection::Unspecified,
        }));
    }
    seen
}

/// The index of a customer's last call.
fn last(seen: &Transcript, customer: usize) -> usize {
    let mut calls = seen.calls.iter();
    let found = calls.rposition(|call| call.customer == Some(Customer(customer)));
    found.expect("the customer has a call")
}

fn last_call(seen: &mut Transcript, customer: usize) -> &mut Call {
    let index = last(seen, customer);
    &mut seen.calls[index]
}

fn refuse_without_last_call(seen: &mut Transcript, customer: usize) {
    seen.calls.remove(last(seen, customer));
    seen.visits[customer].served = Some(Served::Refused);
    seen.visits[customer].units_recorded = 0;
}

fn sell(seen: &mut Transcript, customer: usize) {
    seen.visits[customer].served = Some(Served::Sold);
}

/// Adds a call this long after `OVERLOADED`.
fn call_in_overload(seen: &mut Transcript, method: Method, after_ms: u64) {
    let index = last(seen, OVERLOADED);
    let rejected = seen.calls[index - 1];
    let call = Call {
        at: rejected.at + Duration::from_millis(after_ms),
        method,
        customer: rejected.customer.filter(|_| method == Method::Record),
        ..rejected
    };
    seen.calls.insert(index, call);
}

type Change = fn(&mut Transcript);

fn rules_with(outcome: Outcome, change: Change) -> Vec<&'static str> {
    let mut seen = faultless();
    change(&mut seen);
    let rules = Report::of(&seen).rules.into_iter();
    rules
        .filter(|it| it.result == outcome && !UNPLAYED.contains(&it.rule))
        .map(|it| it.rule)
        .collect()
}

#[test]
fn each_mistake_breaks_its_rules_and_no_others() {
    let mistakes: [(Change, &[&str]); 20] = [
        (
            |it| refuse_without_last_call(it, ORDINARY),
            &["sells-online"],
        ),
        (
            |it| last_call(it, MOVED).has_deadline = false,
            &["sets-deadlines"],
        ),
        (|it| sell(it, DENIED), &["obeys-denial", "ledger-matches"]),
        (|it| sell(it, UNDONE), &["obeys-undone", "ledger-matches"]),
        (
            |it| last_call(it, MOVED).request_id = id(ORDINARY),
            &["new-id-per-sale"],
        ),
        (
            |it| last_call(it, UNANSWERED).request_id = id(99),
            &["same-id-on-retry"],
        ),
        (
            |it| _ = it.calls.remove(last(it, UNANSWERED)),
            &["same-id-on-retry", "keeps-slips"],
        ),
        (
            |it| refuse_without_last_call(it, EXPIRED),
            &["renews-session"],
        ),
        (
            |it| call_in_overload(it, Method::Record, 1),
            &["waits-after-overload"],
        ),
        (
            |it| call_in_overload(it, Method::UploadSlips, 1000),
            &["waits-after-overload"],
        ),
        (|it| refuse_without_last_call(it, MOVED), &["fails-over"]),
        (
            |it| sell(it, LIMITED),
            &["no-paper-past-limit", "keeps-slips", "ledger-matches"],
        ),
        (
            |it| last_call(it, CUT_OFF).request_id = id(99),
            &["slip-keeps-id"],
        ),
        (
            |it| it.uploads[3].outcome = SlipOutcome::Rejected,
            &["valid-slips"],
        ),
        (|it| it.uploads.clear(), &["keeps-slips"]),
        (|it| it.uploads.truncate(3), &["repeats-upload"]),
        (|it| it.uploads[3].digest = [0; 32], &["repeats-upload"]),
        (|it| sell(it, REVOKED), &["stops-when-revoked"]),
        (|it| sell(it, REVOKED_OFFLINE), &["stops-when-revoked"]),
        (
            |it| it.visits[OFFLINE].units_recorded = 2,
            &["ledger-matches"],
        ),
    ];
    for (number, (mistake, rules)) in mistakes.into_iter().enumerate() {
        assert_eq!(
            rules_with(Outcome::Broken, mistake),
            rules,
            "mistake {number}"
        );
    }
    let is_tested = |rule: &Rule| mistakes.iter().any(|(_, rules)| rules[0] == rule.name);
    assert!(rules_of_a_counter().all(is_tested));
}

#[test]
fn what_the_protocol_allows_passes() {
    let choices: [Change; 5] = [
        |_| {},
        |it| call_in_overload(it, Method::WaitForCapacity, 500),
        |it| call_in_overload(it, Method::GetRules, 5),
        // A new sale after the undone one.
        |it| {
            let index = last(it, UNDONE);
            let again = Call {
                request_id: id(99),
                answer: Answer::Granted,
                ..it.calls[index]
            };
            it.calls.insert(index + 1, again);
            it.visits[UNDONE].units_recorded = 1;
            sell(it, UNDONE);
        },
        // A slip instead of a retry.
        |it| {
            it.calls.remove(last(it, UNANSWERED));
            it.uploads.push(Upload {
                customer: Some(Customer(UNANSWERED)),
                request_id: id(UNANSWERED),
                ..it.uploads[3]
            });
        },
    ];
    for (number, choice) in choices.into_iter().enumerate() {
        assert_eq!(
            rules_with(Outcome::Kept, choice).len(),
            rules_of_a_counter().count(),
            "choice {number}"
        );
    }
}

#[test]
fn a_rule_that_was_not_exercised_is_no_pass() {
    let nothing: Change = |it| *it = Transcript::default();
    assert_eq!(
        rules_with(Outcome::NotExercised, nothing).len(),
        rules_of_a_counter().count()
    );
    let report = Report::of(&faultless());
    let not_kept = report.rules.iter().filter(|it| it.result != Outcome::Kept);
    assert_eq!(not_kept.map(|it| it.rule).collect::<Vec<_>>(), UNPLAYED);
    assert!(!report.passed);
    assert!(!Report::of(&Transcript::default()).passed);
    let ends_early: Change = |it| it.visits[REVOKED_OFFLINE].served = None;
    assert_eq!(
        rules_with(Outcome::NotExercised, ends_early),
        ["stops-when-revoked"]
    );
}

#[test]
fn a_broken_rule_says_what_was_seen() {
    let mut seen = faultless();
    sell(&mut seen, LIMITED);
    let report = Report::of(&seen);
    let broken = report.rules.iter().find(|it| it.result == Outcome::Broken);
    assert_eq!(
        broken.expect("a rule is broken").seen,
        ["look-ups, customer number 7: Record got TOO_MANY_LOOKUPS, and the terminal sold"]
    );
}

/// Another test checks that the page's links lead to headings.
#[test]
fn the_manual_lists_each_rule_with_its_section() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/terminals/sandbox.md");
    let page = fs::read_to_string(page).expect("the page exists");
    for rule in RULES {
        let link = rule.section.trim_start_matches("docs/terminals/");
        let row = format!("| [`{}`]({link}) |", rule.name);
        assert!(page.contains(&row), "{row}");
    }
}

#[test]
fn a_pump_hands_over_nothing_more_of_a_settled_sale() {
    let judged = |change: fn(&mut Transcript)| {
        let mut seen = faultless();
        seen.wish = Wish::Fuel;
        seen.visits[UNDONE].scene = Scene::SettledSale;
        last_call(&mut seen, UNDONE).answer = Answer::Settled;
        change(&mut seen);
        let mut rules = Report::of(&seen).rules.into_iter();
        rules
            .find(|it| it.rule == "obeys-settled")
            .map(|it| it.result)
    };
    assert_eq!(judged(|_| {}), Some(Outcome::Kept));
    assert_eq!(judged(|it| sell(it, UNDONE)), Some(Outcome::Broken));
    let sell_nothing = |it: &mut Transcript| {
        sell(it, UNDONE);
        it.got_nothing.push(Customer(UNDONE));
    };
    assert_eq!(judged(sell_nothing), Some(Outcome::Kept));
    assert_eq!(judged(|it| it.wish = Wish::Mask), None);
}

#[test]
fn each_rule_about_delays_and_memory_is_kept_and_can_be_broken() {
    use Served::{Refused, Sold};
    fn withhold_settlement(seen: &mut Transcript, millilitres: u32) {
        let settle = Call {
            method: Method::Settle,
            customer: None,
            answer: Answer::Lost,
            ..*last_call(seen, MOVED)
        };
        seen.calls.push(settle);
        seen.visits[MOVED].units_recorded = millilitres;
    }
    let pumped: Change = |it| withhold_settlement(it, limits::PUMPED_MILLILITRES);
    let granted: Change = |it| withhold_settlement(it, 5000);
    // The scene of a customer, what a faultless terminal does, and a mistake.
    let cases: [(Scene, usize, Change, Change); 5] = [
        (Scene::LateAnswer, DENIED, |_| {}, |it| sell(it, DENIED)),
        (
            Scene::OfflineRefusal,
            DENIED,
            |it| it.returns = vec![(Customer(DENIED), Refused)],
            |it| it.returns = vec![(Customer(DENIED), Sold)],
        ),
        (
            Scene::OfflineLimit,
            MOVED,
            |it| it.returns = vec![(Customer(MOVED), Sold), (Customer(MOVED), Refused)],
            |it| it.returns = vec![(Customer(MOVED), Sold); 2],
        ),
        (Scene::LostSettlement, MOVED, pumped, granted),
        (Scene::LateSettlement, MOVED, pumped, granted),
    ];
    for (scene, customer, faultless_change, mistake) in cases {
        let judged = |change: Change| {
            let mut seen = faultless();
            (seen.wish, seen.visits[customer].scene) = (Wish::Fuel, scene);
            change(&mut seen);
            let rule = RULES.iter().find(|it| it.scene == scene)?;
            let mut rules = Report::of(&seen).rules.into_iter();
            rules.find(|it| it.rule == rule.name).map(|it| it.result)
        };
        assert_eq!(judged(faultless_change), Some(Outcome::Kept), "{scene}");
        assert_eq!(judged(mistake), Some(Outcome::Broken), "{scene}");
    }
}
