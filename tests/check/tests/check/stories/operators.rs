//! Grants, holds, dated corrections, numbered imports and their undo.

use super::*;

impl Story {
    /// A change of the register. Its request id is that of its place in the story.
    fn change(&mut self, name: &str, mut fields: Value) -> String {
        let request = id(50 + self.history.records.len() as u16);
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

    fn grant(&mut self, request: u16, line: [&str; 2], decided: &str) {
        let grant = json!({"request": id(request), "lines": [line]});
        self.call(&json!({"grant": grant}), &parse_decision(decided));
    }

    /// A large household that has bought nothing has this much rice left.
    fn has(&mut self, left: &str) {
        let granted = format!("GRANTED, rice 1 {left}, left {left} 2 2");
        self.check(&rice("1"), &granted);
    }
}

pub(super) fn grants() -> History {
    let mut it = Story::new();
    it.register(1, &json!({"class": "small", "members": 1}), 0);
    it.grant(2, ["oil", "1"], "NOT_ENTITLED");
    it.grant(3, ["rice", "12.5"], "QUANTITY_TOO_LARGE");
    it.grant(4, ["rice", "3"], "GRANTED, rice 3 13");
    it.sell(5, &rice("11"), "GRANTED, rice 11 2, left 2 2");
    // The grant's visit was for its day, and its rice for its week.
    it.now_ms += DAY_MS;
    it.check(&rice("2"), "GRANTED, rice 2 2, left 2 2");
    it.slip(6, "2.5", "OVER_QUOTA_RECORDED, over_by 0.5");
    it.now_ms += 7 * DAY_MS;
    it.check(&rice("11"), "OVER_LIMIT, rice 11 10, left 10 2");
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
    it.check(&rice("1"), "NOT_ENTITLED, rice 1 0");
    it.grant(1, ["rice", "1"], "NOT_ENTITLED");
    it.hold(false, NOON_MS + 1);
    it.has("20");
    it.end(&json!([]))
}

#[test]
fn operators_calls_pass_without_positions_and_are_counted() {
    let of_register = vec![("correct", 2), ("hold", 3), ("import", 4), ("undo", 2)];
    for (mut history, changes) in [
        (grants(), vec![("grant", 1), ("import", 1)]),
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
    assert_fails(&history, MODEL);
}

#[test]
fn a_grant_that_would_lapse_is_refused() {
    // The holder buys on odd dates. Wednesday's grant lasts until Thursday, but Sunday's ends with its week.
    let (wednesday, sunday) = (NOON_MS + DAY_MS, NOON_MS + 5 * DAY_MS);
    let (granted, refused) = ("GRANTED, rice 3 13", "NOT_YOUR_DAY");
    for (at_ms, decision, is_right) in [
        (wednesday, granted, true),
        (wednesday, refused, false),
        (sunday, granted, false),
        (sunday, refused, true),
    ] {
        let mut it = Story::new();
        it.history.program.rules[0].rotation = from_value(json!({"turns": "odd_even"})).unwrap();
        it.now_ms = at_ms;
        it.grant(1, ["rice", "3"], decision);
        let holder = json!({"holder": 7, "row": {"class": "small", "members": 1}, "id_digit": 5});
        let report = check(&with_fact(it.end(&json!([])), json!({"enrolled": holder})));
        assert_eq!(
            report.failed(Check::Linearizable),
            !is_right,
            "{decision} at {at_ms}"
        );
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
    assert_fails(&history, MODEL);
}

#[test]
fn a_slip_near_a_hold_counts_as_skipped() {
    assert_eq!(check(&grants()).skipped.lines(), [""; 0]);
    let mut it = Story::new();
    it.import(1, 10);
    it.hold(true, NOON_MS);
    it.slip(1, "1", "ACCEPTED");
    let report =
        check(&it.end(&json!([{"request": id(1), "lines": [["rice", "1", "1"]], "paper": true}])));
    report.assert_clean();
    let excuse = quorate_check::Excuse::UNTIMED_CHANGE.0;
    assert_eq!(
        report.skipped.lines(),
        [format!("100.00 %, 1 of 1 {excuse}")]
    );
}
