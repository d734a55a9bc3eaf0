//! Grants, holds, dated corrections, numbered imports and their undo.

use super::*;

impl Story {
    /// A change of the register. Its request id is that of its place in the story.
    fn change(&mut self, name: &str, mut fields: Value) -> String {
        let request = id(50 + self.history.records.len() as u8);
        fields["request"] = json!(request);
        self.call(&json!({name: fields}), &json!({"outcome": "DONE"}));
        request
    }

    fn import(&mut self, members: u16, dated_ms: i64) -> String {
        self.change(
            "import",
            json!({"row": {"class": "large", "members": members}, "dated_ms": dated_ms}),
        )
    }

    fn correct(&mut self, members: u16, decided_ms: i64) {
        self.change(
            "correct",
            json!({"row": {"class": "large", "members": members}, "decided_ms": decided_ms}),
        );
    }

    fn hold(&mut self, is_held: bool, decided_ms: i64) {
        self.change(
            "hold",
            json!({"is_held": is_held, "decided_ms": decided_ms}),
        );
    }

    fn grant(&mut self, request: u8, line: [&str; 2], decision: &Value) {
        self.call(
            &json!({"grant": {"request": id(request), "lines": [line]}}),
            decision,
        );
    }

    /// A large household that has bought nothing has this much rice left.
    fn has(&mut self, left: &str) {
        self.check(
            &rice("1"),
            "GRANTED",
            &json!([["rice", "1", left]]),
            &[left, "2", "2"],
        );
    }
}

pub(super) fn grants() -> History {
    let mut it = Story::new();
    it.register(1, &json!({"class": "small", "members": 1}), Some(0));
    it.grant(2, ["oil", "1"], &json!({"outcome": "NOT_ENTITLED"}));
    it.grant(
        3,
        ["rice", "12.5"],
        &json!({"outcome": "QUANTITY_TOO_LARGE"}),
    );
    it.grant(
        4,
        ["rice", "3"],
        &json!({"outcome": "GRANTED", "lines": [["rice", "3", "13"]]}),
    );
    it.sell(
        5,
        &rice("11"),
        "GRANTED",
        &json!([["rice", "11", "2"]]),
        &["2", "2"],
    );
    // The grant's visit was for its day, and its rice for its week.
    it.now_ms += DAY_MS;
    it.check(
        &rice("2"),
        "GRANTED",
        &json!([["rice", "2", "2"]]),
        &["2", "2"],
    );
    it.slip(
        6,
        "2.5",
        &json!({"outcome": "OVER_QUOTA_RECORDED", "over_by": "0.5"}),
    );
    it.now_ms += 7 * DAY_MS;
    it.check(
        &rice("11"),
        "OVER_LIMIT",
        &json!([["rice", "11", "10"]]),
        &["10", "2"],
    );
    it.end(&json!([
        {"request": id(5), "lines": [["rice", "11", "11"]]},
        {"request": id(6), "lines": [["rice", "2.5", "2.5"]], "over_by": "0.5", "paper": true},
    ]))
}

pub(super) fn register() -> History {
    let mut it = Story::new();
    it.import(1, 10);
    let wrong = it.import(2, 30);
    it.import(3, 20);
    it.has("10");
    it.change("undo", json!({"import": wrong}));
    it.has("5");
    // The undo has also restored the date.
    let corrected = it.import(3, 20);
    it.has("15");
    it.correct(4, NOON_MS);
    it.correct(5, NOON_MS - 1);
    it.change("undo", json!({"import": corrected}));
    it.has("20");
    it.hold(true, NOON_MS);
    it.hold(false, NOON_MS - 1);
    it.check(
        &rice("1"),
        "NOT_ENTITLED",
        &json!([["rice", "1", "0"]]),
        &[],
    );
    it.grant(1, ["rice", "1"], &json!({"outcome": "NOT_ENTITLED"}));
    it.hold(false, NOON_MS + 1);
    it.has("20");
    it.end(&json!([]))
}

#[test]
fn operators_calls_pass_without_positions_and_are_counted() {
    let of_register = vec![("correct", 2), ("hold", 3), ("import", 4), ("undo", 2)];
    for (mut history, changes) in [
        (grants(), vec![("grant", 1), ("register", 1)]),
        (register(), of_register),
    ] {
        check(&history).assert_clean();
        let records = history.records.iter_mut();
        for record in records.filter(|it| it.call.request().is_some() && it.call.order().is_none())
        {
            answer(record).position = None;
        }
        let report = check(&history);
        report.assert_clean();
        assert_eq!(Vec::from_iter(report.changes), changes);
    }
}

#[test]
fn a_sale_beyond_the_ration_fails_without_its_grant() {
    let mut history = grants();
    history.records.remove(first(&history, Outcome::Granted));
    assert_fails(&history, &[Check::LogOrder, Check::Linearizable]);
}

#[test]
fn only_the_sixth_version_gives_a_grant_that_would_lapse() {
    // The holder buys on odd dates. Wednesday's grant lasts until Thursday, but Sunday's ends with its week.
    let (wednesday, sunday) = (NOON_MS + DAY_MS, NOON_MS + 5 * DAY_MS);
    let granted = json!({"outcome": "GRANTED", "lines": [["rice", "3", "13"]]});
    let refused = json!({"outcome": "NOT_YOUR_DAY"});
    for (at_ms, decision, is_right) in [
        (wednesday, &granted, [true, true]),
        (wednesday, &refused, [false, false]),
        (sunday, &granted, [false, true]),
        (sunday, &refused, [true, true]),
    ] {
        let mut it = Story::new();
        it.history.program.rules[0].rotation = from_value(json!({"turns": "odd_even"})).unwrap();
        it.now_ms = at_ms;
        it.grant(1, ["rice", "3"], decision);
        let holder = json!({"holder": 7, "row": {"class": "small", "members": 1}, "id_digit": 5});
        let seventh = with_fact(it.end(&json!([])), json!({"enrolled": holder}));
        let [upgraded, sixth] = [at_ms - 1, at_ms + DAY_MS]
            .map(|it| with_fact(seventh.clone(), json!({"sixth_version": {"until_ms": it}})));
        let passes = |it| !check(it).failed(Check::Linearizable);
        assert_eq!(
            [&seventh, &sixth].map(passes),
            is_right,
            "{decision} at {at_ms}"
        );
        assert_eq!(passes(&upgraded), passes(&seventh), "{decision} at {at_ms}");
    }
}

#[test]
fn a_grant_that_is_given_twice_fails() {
    let mut history = grants();
    let given = first(&history, Outcome::Granted);
    attempt_again(&mut history, given).repeated = false;
    assert_fails(&history, &[Check::DecidedOnce]);
}

#[test]
fn an_answered_hold_without_a_position_must_hold_for_the_next_call() {
    let mut it = Story::new();
    it.import(1, 10);
    it.hold(true, NOON_MS);
    it.has("5");
    let mut history = it.end(&json!([]));
    answer(&mut history.records[1]).position = None;
    assert_fails(&history, &[Check::LogOrder, Check::Linearizable]);
}

#[test]
fn a_slip_near_a_hold_counts_as_skipped() {
    assert_eq!(check(&grants()).skipped.lines(), [""; 0]);
    let mut it = Story::new();
    it.import(1, 10);
    it.hold(true, NOON_MS);
    it.slip(1, "1", &json!({"outcome": "ACCEPTED"}));
    let report =
        check(&it.end(&json!([{"request": id(1), "lines": [["rice", "1", "1"]], "paper": true}])));
    report.assert_clean();
    let excuse = quorate_check::Excuse::UNTIMED_CHANGE.0;
    assert_eq!(
        report.skipped.lines(),
        [format!("100.00 %, 1 of 1 {excuse}")]
    );
}
