//! Histories of an extended program. Their answers are computed by hand.

mod operators;

use quorate_check::{
    Check,
    extended::{
        AnyHistory, Decimal, check,
        history::{Answer, Call, Fact, History, Outcome, Record, Reply},
    },
    limits::DENIALS_KEPT_MAX,
};
use serde_json::{Value, from_value, json};

/// Tuesday 3 March 2026, 12:00 in India.
const NOON_MS: i64 = 1_772_519_400_000;
const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// Calls about one holder, one after the other.
struct Story {
    history: History,
    /// Of the next call.
    now_ms: i64,
    site: Option<u64>,
}

impl Story {
    /// A small household gets 10 kg of rice a week. A large one gets 5 kg of rice and oil for each member a month, and 2 kg of oil
    /// in three days. A bottle of oil counts half a kilogram. Everybody has two visits a day.
    fn new() -> Self {
        let program = json!({
            "time_zone": "Asia/Kolkata",
            "products": [{"id": "rice", "decimals": 3, "weight": "1"}, {"id": "oil", "decimals": 0, "weight": "0.5"}],
            "lifting_grounds": ["storm"],
            "rules": [{"from_ms": 0, "largest_sale": "12", "allow": [
                {"most": {"amount": "10"}, "per": {"days": [7, "2026-03-02"]}, "classes": ["small"], "products": ["rice"]},
                {"most": {"per_member": "5"}, "per": {"months": [1, "2026-01-01"]}, "classes": ["large"]},
                {"most": {"amount": "2"}, "per": {"rolling_days": 3}, "classes": ["large"], "products": ["oil"]},
                {"most": {"sales": 2}, "per": {"rolling_days": 1}},
            ]}],
        });
        let history = History {
            program: from_value(program).unwrap(),
            records: Vec::new(),
            facts: Vec::new(),
        };
        Self {
            history,
            now_ms: NOON_MS,
            site: Some(1),
        }
    }

    fn call(&mut self, call: &Value, decision: &Value) {
        let index = self.history.records.len() as u64 + 1;
        let answer =
            json!({"decision": decision, "decided_ms": self.now_ms, "position": [1, 1, index, 0]});
        let record = json!({
            "site": self.site, "start_us": index * 100, "end_us": index * 100 + 50, "holder": 7,
            "call": call, "reply": {"answer": answer},
        });
        self.history.records.push(from_value(record).unwrap());
    }

    fn register(&mut self, request: u8, row: &Value, dated_ms: Option<i64>) {
        let call = json!({"register": {"request": id(request), "row": row, "dated_ms": dated_ms}});
        self.call(&call, &json!({"outcome": "DONE"}));
    }

    fn check(&mut self, order: &Value, outcome: &str, lines: &Value, standings: &[&str]) {
        let decision = json!({"outcome": outcome, "lines": lines, "standings": standings});
        self.call(&json!({"check": order}), &decision);
    }

    fn sell(
        &mut self,
        request: u8,
        order: &Value,
        outcome: &str,
        lines: &Value,
        standings: &[&str],
    ) {
        let decision = json!({"outcome": outcome, "lines": lines, "standings": standings});
        self.call(
            &json!({"sell": {"request": id(request), "order": order}}),
            &decision,
        );
    }

    fn settle(
        &mut self,
        (request, sale): (u8, u8),
        handed_over: &Value,
        outcome: &str,
        lines: &Value,
    ) {
        let call =
            json!({"settle": {"request": id(request), "sale": id(sale), "lines": handed_over}});
        self.call(&call, &json!({"outcome": outcome, "lines": lines}));
    }

    fn slip(&mut self, request: u8, rice: &str, decision: &Value) {
        let order = json!({"lines": [["rice", rice]]});
        self.call(
            &json!({"slip": {"request": id(request), "order": order, "sold_ms": self.now_ms}}),
            decision,
        );
    }

    /// Lists the holder's sales.
    fn end(mut self, purchases: &Value) -> History {
        self.call(
            &json!("list"),
            &json!({"outcome": "DONE", "purchases": purchases}),
        );
        self.history
    }
}

fn id(request: u8) -> String {
    format!("0170c7ea-3c00-7000-8000-0000000000{request:02}")
}

fn rice(quantity: &str) -> Value {
    json!({"lines": [["rice", quantity]]})
}

fn up_to(quantity: &str) -> Value {
    json!({"lines": [["rice", quantity]], "or_less": true})
}

/// Grants that are settled by requests and by a slip.
fn pump() -> History {
    let mut it = Story::new();
    it.register(1, &json!({"class": "small", "members": 1}), Some(0));
    it.sell(
        2,
        &up_to("30"),
        "GRANTED",
        &json!([["rice", "10", "0"]]),
        &["0", "1"],
    );
    it.sell(
        3,
        &up_to("30"),
        "OVER_LIMIT",
        &json!([["rice", "30", "0"]]),
        &["0", "1"],
    );
    it.settle(
        (4, 2),
        &json!([["rice", "10.001"]]),
        "MORE_THAN_SOLD",
        &json!([["rice", "10", "0"]]),
    );
    it.settle(
        (5, 2),
        &json!([["oil", "1"]]),
        "OTHER_PRODUCTS",
        &json!([["rice", "10", "0"]]),
    );
    it.settle(
        (6, 2),
        &json!([["rice", "6.25"]]),
        "SETTLED",
        &json!([["rice", "6.25", "3.75"]]),
    );
    it.settle(
        (7, 2),
        &json!([["rice", "1"]]),
        "ALREADY_SETTLED",
        &json!([["rice", "6.25", "3.75"]]),
    );
    // The last visit of the day, which returns because nothing is handed over.
    it.sell(
        8,
        &up_to("1"),
        "GRANTED",
        &json!([["rice", "1", "0"]]),
        &["2.75", "0"],
    );
    it.check(
        &rice("1"),
        "ALREADY_VISITED",
        &json!([["rice", "1", "0"]]),
        &["2.75", "0"],
    );
    it.site = Some(2);
    it.settle((9, 8), &json!([["rice", "0"]]), "OTHER_SITE", &json!([]));
    it.site = Some(1);
    it.settle(
        (10, 8),
        &json!([["rice", "0"]]),
        "SETTLED",
        &json!([["rice", "0", "3.75"]]),
    );
    it.sell(
        11,
        &up_to("5"),
        "GRANTED",
        &json!([["rice", "3.75", "0"]]),
        &["0", "0"],
    );
    it.slip(
        11,
        "4.5",
        &json!({"outcome": "OVER_QUOTA_RECORDED", "over_by": "0.75"}),
    );
    it.slip(11, "4.5", &json!({"outcome": "DUPLICATE"}));
    // Sunday is in the same week.
    it.now_ms += 5 * DAY_MS;
    it.check(
        &rice("0.001"),
        "OVER_LIMIT",
        &json!([["rice", "0.001", "0"]]),
        &["0", "2"],
    );
    it.now_ms += DAY_MS;
    it.sell(
        12,
        &rice("4"),
        "GRANTED",
        &json!([["rice", "4", "6"]]),
        &["6", "1"],
    );
    it.now_ms += DAY_MS + 1;
    it.settle(
        (13, 12),
        &json!([["rice", "3"]]),
        "TOO_LATE",
        &json!([["rice", "4", "6"]]),
    );
    it.site = None;
    it.settle(
        (14, 12),
        &json!([["rice", "3"]]),
        "SETTLED",
        &json!([["rice", "3", "7"]]),
    );
    let mut history = it.end(&json!([
        {"request": id(2), "lines": [["rice", "10", "6.25"]]},
        {"request": id(8), "lines": [["rice", "1", "0"]]},
        {"request": id(11), "lines": [["rice", "3.75", "4.5"]], "over_by": "0.75"},
        {"request": id(12), "lines": [["rice", "4", "3"]]},
    ]));
    let listed = [(2, "6.25"), (8, "0"), (11, "4.5"), (12, "3")];
    let listed =
        listed.map(|(request, quantity)| json!({"request": id(request), "quantity": quantity}));
    let stock = json!({"site": 1, "product": "rice", "sold": "19.5", "voided": "5.75", "listed_from_ms": 0, "listed": listed});
    history.facts.push(Fact::Stock(from_value(stock).unwrap()));
    history
}

/// Baskets, weights, members, the end of a row, exceptions and cards.
fn household() -> History {
    let basket = |rice, oil| json!({"lines": [["rice", rice], ["oil", oil]]});
    let mut it = Story::new();
    it.check(
        &rice("1"),
        "NOT_ENTITLED",
        &json!([["rice", "1", "0"]]),
        &["2"],
    );
    let large = json!({"class": "large", "members": 3, "until": "2026-03-06", "then": "small"});
    it.register(1, &large, Some(2));
    it.register(2, &json!({"class": "small", "members": 1}), Some(1));
    it.sell(
        3,
        &basket("1", "5"),
        "OVER_LIMIT",
        &json!([["rice", "1", "15"], ["oil", "5", "4"]]),
        &["15", "2", "2"],
    );
    it.sell(
        4,
        &basket("9.2", "3"),
        "GRANTED",
        &json!([["rice", "9.2", "4.3"], ["oil", "3", "1"]]),
        &["4.3", "0.5", "1"],
    );
    it.now_ms += 2 * DAY_MS;
    let oil = json!({"lines": [["oil", "2"]]});
    it.check(
        &oil,
        "OVER_LIMIT",
        &json!([["oil", "2", "1"]]),
        &["4.3", "0.5", "2"],
    );
    it.now_ms += DAY_MS;
    it.check(
        &oil,
        "GRANTED",
        &json!([["oil", "2", "4"]]),
        &["4.3", "2", "2"],
    );
    let stating = |ground| json!({"lines": [["rice", "5"]], "exception": ground});
    it.sell(
        5,
        &stating("no-print"),
        "OVER_LIMIT",
        &json!([["rice", "5", "4.3"]]),
        &["4.3", "2", "2"],
    );
    it.sell(
        6,
        &stating("storm"),
        "GRANTED",
        &json!([["rice", "5", "0"]]),
        &["0", "2", "1"],
    );
    let void = json!({"void": {"request": id(7), "sale": id(6)}});
    it.call(
        &void,
        &json!({"outcome": "VOIDED", "lines": [["rice", "5", "4.3"]]}),
    );
    // The rice of the large household counts for the small one.
    it.now_ms += DAY_MS;
    it.check(
        &basket("0.5", "1"),
        "NOT_ENTITLED",
        &json!([["rice", "0.5", "0.8"], ["oil", "1", "0"]]),
        &["0.8", "2"],
    );
    it.call(
        &json!({"block": {"request": id(8), "below_serial": 2}}),
        &json!({"outcome": "DONE"}),
    );
    let card = |serial| json!({"lines": [["rice", "0.8"]], "card": serial});
    it.check(
        &card(1),
        "CARD_NOT_VALID",
        &json!([["rice", "0.8", "0"]]),
        &[],
    );
    it.check(
        &card(2),
        "GRANTED",
        &json!([["rice", "0.8", "0.8"]]),
        &["0.8", "2"],
    );
    it.slip(
        9,
        "1",
        &json!({"outcome": "OVER_QUOTA_RECORDED", "over_by": "0.2"}),
    );
    it.end(&json!([
        {"request": id(4), "lines": [["rice", "9.2", "9.2"], ["oil", "3", "3"]]},
        {"request": id(6), "lines": [["rice", "5", "5"]], "over_by": "0.7", "voided": true},
        {"request": id(9), "lines": [["rice", "1", "1"]], "over_by": "0.2", "paper": true},
    ]))
}

/// Slips are judged by the row of their time, and their excess follows a settlement.
fn slips() -> History {
    let over = |by| json!({"outcome": "OVER_QUOTA_RECORDED", "over_by": by});
    let mut it = Story::new();
    it.now_ms += 7 * DAY_MS;
    it.register(1, &json!({"class": "small", "members": 1}), Some(it.now_ms));
    it.now_ms -= 7 * DAY_MS;
    let mut without_ration = over("3");
    without_ration["irregularity"] = "NOT_ENTITLED".into();
    it.slip(2, "3", &without_ration);
    it.now_ms += 7 * DAY_MS;
    let granted = json!([["rice", "8", "2"]]);
    it.sell(3, &up_to("8"), "GRANTED", &granted, &["2", "1"]);
    it.slip(4, "5", &over("3"));
    let kept = json!([["rice", "6", "0"]]);
    it.settle((5, 3), &json!([["rice", "6"]]), "SETTLED", &kept);
    let tomorrow = Some(it.now_ms + DAY_MS);
    it.register(6, &json!({"class": "other", "members": 1}), tomorrow);
    it.slip(7, "2", &over("2"));
    it.end(&json!([
        {"request": id(2), "lines": [["rice", "3", "3"]], "over_by": "3", "paper": true},
        {"request": id(3), "lines": [["rice", "8", "6"]]},
        {"request": id(4), "lines": [["rice", "5", "5"]], "over_by": "1", "paper": true},
        {"request": id(7), "lines": [["rice", "2", "2"]], "over_by": "2", "paper": true},
    ]))
}

fn answer(record: &mut Record) -> &mut Answer {
    match &mut record.reply {
        Reply::Answer(answer) => answer,
        other => panic!("not an answer: {other:?}"),
    }
}

/// The first record with this outcome.
fn first(history: &History, outcome: Outcome) -> usize {
    let has_it = |it: &Record| {
        it.reply
            .answer()
            .is_some_and(|it| it.decision.outcome == outcome)
    };
    history.records.iter().position(has_it).unwrap()
}

/// Every number of an answer.
fn numbers(record: &mut Record) -> Vec<&mut Decimal> {
    let decision = &mut answer(record).decision;
    let listed = decision.purchases.iter_mut().flat_map(|it| &mut it.lines);
    let lines = decision.lines.iter_mut().chain(listed);
    let quantities = lines.flat_map(|it| [&mut it.1, &mut it.2]);
    let over_by = (decision.outcome != Outcome::Duplicate).then_some(&mut decision.over_by);
    quantities
        .chain(&mut decision.standings)
        .chain(over_by)
        .collect()
}

/// Another attempt of a request, directly after it and in the same entry of the log.
fn attempt_again(history: &mut History, of: usize) -> &mut Answer {
    let mut record = history.records[of].clone();
    (record.start_us, record.end_us) = (record.end_us + 10, record.end_us + 20);
    answer(&mut record).position.as_mut().unwrap().ordinal += 1;
    history.records.push(record);
    answer(history.records.last_mut().unwrap())
}

fn lose_answer(record: &mut Record) {
    record.reply = Reply::Unknown {
        cause: "connection lost".to_owned(),
    };
}

#[track_caller]
fn assert_fails(history: &History, expected: &[Check]) {
    let report = check(history);
    assert!(
        expected.iter().all(|it| report.failed(*it)),
        "{expected:?}: {report}"
    );
}

#[test]
fn right_answers_pass_and_are_counted() {
    let (pump, household) = (check(&pump()), check(&household()));
    pump.assert_clean();
    household.assert_clean();
    assert_eq!(
        (pump.grants, pump.units_granted, pump.denials),
        (4, 18_750, 1)
    );
    assert_eq!(
        (household.grants, household.slips, household.voids),
        (2, 1, 1)
    );
}

#[test]
fn every_number_of_every_answer_is_checked() {
    let mut changed = 0;
    for valid in [
        pump(),
        household(),
        slips(),
        operators::grants(),
        operators::register(),
    ] {
        for (at, mut record) in valid.records.iter().cloned().enumerate() {
            for number in 0..numbers(&mut record).len() {
                let mut history = valid.clone();
                numbers(&mut history.records[at])[number].0 += 1;
                assert_fails(&history, &[Check::LogOrder, Check::Linearizable]);
                changed += 1;
            }
        }
    }
    assert!(changed > 100, "{changed}");
}

#[test]
fn a_denial_or_a_refusal_that_is_answered_as_a_success_fails() {
    let denials = [
        Outcome::OverLimit,
        Outcome::NotEntitled,
        Outcome::CardNotValid,
    ]
    .map(|it| (household(), it, Outcome::Granted));
    let refusals = [
        Outcome::AlreadySettled,
        Outcome::MoreThanSold,
        Outcome::OtherSite,
        Outcome::TooLate,
    ];
    let refusals = refusals.map(|it| (pump(), it, Outcome::Settled));
    for (mut history, right, wrong) in denials.into_iter().chain(refusals) {
        let at = first(&history, right);
        answer(&mut history.records[at]).decision.outcome = wrong;
        assert_fails(&history, &[Check::LogOrder, Check::Linearizable]);
    }
}

#[test]
fn an_older_file_does_not_replace_a_row_but_a_correction_does() {
    let mut history = household();
    let Call::Register { dated_ms, .. } = &mut history.records[2].call else {
        panic!("the older file");
    };
    *dated_ms = None;
    assert_fails(&history, &[Check::Linearizable]);
}

#[test]
fn a_lost_answer_must_be_repeated() {
    let mut history = pump();
    let at = first(&history, Outcome::Settled);
    attempt_again(&mut history, at).repeated = true;
    lose_answer(&mut history.records[at]);
    check(&history).assert_clean();
    history.records.pop();
    assert_fails(&history, &[Check::Resolved]);
}

#[test]
fn a_slip_resolves_the_sale_whose_answer_was_lost() {
    let mut history = pump();
    let sale = first(&history, Outcome::OverQuotaRecorded) - 1;
    lose_answer(&mut history.records[sale]);
    check(&history).assert_clean();
}

/// During an outage, 30 sales and 22 settlements get no answer. Slips replace the sales, and the settlements are refused.
fn outage(rice_left: &str) -> History {
    let mut it = Story::new();
    it.history.program.rules[0].allow.truncate(1);
    it.register(1, &json!({"class": "small", "members": 1}), Some(0));
    let (sales, settlements) = (10..40, 40..62);
    let refusals = |it: &mut Story| {
        for request in settlements.clone() {
            let handed_over = json!([["rice", "0"]]);
            it.settle((request, 99), &handed_over, "SALE_NOT_FOUND", &json!([]));
        }
    };
    for request in sales.clone() {
        it.sell(request, &rice("0.1"), "GRANTED", &json!([]), &[]);
    }
    refusals(&mut it);
    it.history.records[1..].iter_mut().for_each(lose_answer);
    for request in sales.clone() {
        it.slip(request, "0.1", &json!({"outcome": "ACCEPTED"}));
    }
    refusals(&mut it);
    let lines = json!([["rice", "1", rice_left]]);
    it.check(&rice("1"), "GRANTED", &lines, &[rice_left]);
    let slip = |it| json!({"request": id(it), "lines": [["rice", "0.1", "0.1"]], "paper": true});
    it.end(&sales.map(slip).collect())
}

#[test]
fn lost_answers_without_an_effect_leave_the_search_conclusive() {
    check(&outage("7")).assert_clean();
    assert_fails(&outage("7.1"), &[Check::LogOrder, Check::Linearizable]);
}

#[test]
fn a_settlement_is_decided_once_and_has_one_answer() {
    let at = first(&pump(), Outcome::Settled);
    let mut twice = pump();
    attempt_again(&mut twice, at);
    assert_fails(&twice, &[Check::DecidedOnce]);

    let mut changed = pump();
    let again = attempt_again(&mut changed, at);
    (again.repeated, again.decision.lines[0].2) = (true, Decimal::ONE);
    assert_fails(&changed, &[Check::OneAnswer]);

    let mut refused = pump();
    attempt_again(&mut refused, at).decision.outcome = Outcome::AlreadySettled;
    assert_fails(&refused, &[Check::LogOrder, Check::Linearizable]);
}

#[test]
fn a_denial_is_decided_again_only_after_later_ones_have_pushed_it_out() {
    let denied_again_after = |others: usize| {
        let mut it = Story::new();
        it.register(1, &json!({"class": "small", "members": 1}), Some(0));
        let others = (10..).take(others);
        for request in [2].into_iter().chain(others).chain([2]) {
            it.now_ms += 10;
            let lines = json!([["rice", "11", "10"]]);
            it.sell(request, &rice("11"), "OVER_LIMIT", &lines, &["10", "2"]);
        }
        it.end(&json!([]))
    };
    let report = check(&denied_again_after(DENIALS_KEPT_MAX));
    report.assert_clean();
    assert_eq!(report.denials, DENIALS_KEPT_MAX as u64 + 2);
    assert_fails(
        &denied_again_after(DENIALS_KEPT_MAX - 1),
        &[Check::DecidedOnce],
    );

    let mut other_site = denied_again_after(DENIALS_KEPT_MAX);
    other_site.records[1].site = Some(2);
    assert_fails(&other_site, &[Check::OneAnswer]);
}

#[test]
fn overlapping_calls_may_be_in_any_order_but_a_stale_answer_fails() {
    let mut history = pump();
    let (denied, settled) = (
        first(&history, Outcome::OverLimit),
        first(&history, Outcome::Settled),
    );
    let end_us = history.records[settled].end_us;
    history.records[denied].end_us = end_us + 20;
    check(&history).assert_clean();
    history.records[denied].start_us = end_us + 10;
    assert_fails(&history, &[Check::RealTime, Check::Linearizable]);
}

#[test]
fn the_stock_follows_settlements() {
    let changed = |change: fn(&mut quorate_check::extended::history::Stock)| {
        let mut history = pump();
        let Fact::Stock(stock) = &mut history.facts[0] else {
            panic!("the stock");
        };
        change(stock);
        history
    };
    assert_fails(&changed(|it| it.voided.0 += 3_750_000), &[Check::Shelf]);
    assert_fails(&changed(|it| it.sold.0 -= 750_000), &[Check::Shelf]);
    assert_fails(
        &changed(|it| it.listed[0].quantity.0 = 10_000_000),
        &[Check::ShelfList],
    );
    let mut unlisted = pump();
    unlisted.records.pop();
    assert_fails(&unlisted, &[Check::Audited]);
}

#[test]
fn a_file_is_read_back_and_its_errors_name_the_line() {
    let mut bytes = Vec::new();
    pump().write(&mut bytes).unwrap();
    assert_eq!(
        AnyHistory::read(&bytes[..], 1).unwrap(),
        AnyHistory::Extended(pump())
    );
    let text = String::from_utf8(bytes).unwrap();
    let padded = AnyHistory::read(format!("{text}\r\n\n").as_bytes(), 1);
    assert_eq!(padded.unwrap(), AnyHistory::Extended(pump()));
    for (old, new, expected) in [
        ("\"30\"", "\"3e1\"", "line 3"),
        ("\n", "\n\n", "line 2: the line is blank"),
        ("\"or_less\"", "\"or_more\"", "or_more"),
        ("\"decimals\":3", "\"decimals\":4", "0 to 3 decimals"),
    ] {
        let error = AnyHistory::read(text.replacen(old, new, 1).as_bytes(), 1).unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[test]
fn the_examples_of_both_formats_in_the_documentation_pass() {
    let page = include_str!("../../README.md");
    let examples = page
        .split("```jsonl\n")
        .skip(1)
        .map(|it| it.split("```").next().unwrap());
    let examples: Vec<_> = examples
        .map(|it| AnyHistory::read(it.as_bytes(), 1).unwrap())
        .collect();
    assert!(matches!(
        examples[..],
        [AnyHistory::Plain(_), AnyHistory::Extended(_)]
    ));
    for example in examples {
        example.check_on(1).assert_clean();
    }
}

/// Holder 7 has bought 4 kg on an odd date, under a rotation. Only a fact has their row.
fn enrolled(id_digit: u8) -> History {
    let mut it = Story::new();
    it.history.program.rules[0].rotation = from_value(json!({"turns": "odd_even"})).unwrap();
    it.sell(
        1,
        &rice("4"),
        "GRANTED",
        &json!([["rice", "4", "6"]]),
        &["6", "1"],
    );
    let history = it.end(&json!([{"request": id(1), "lines": [["rice", "4", "4"]]}]));
    let row = json!({"class": "small", "members": 1});
    with_fact(
        history,
        json!({"enrolled": {"holder": 7, "row": row, "id_digit": id_digit}}),
    )
}

fn with_fact(mut history: History, fact: Value) -> History {
    history.facts.push(from_value(fact).unwrap());
    history
}

#[test]
fn a_grant_on_the_day_of_other_holders_is_found() {
    check(&enrolled(5)).assert_clean();
    let mut even = enrolled(4);
    assert!(check(&even).failed(Check::Linearizable));
    let holiday = json!({"turns": "odd_even", "open_days": ["2026-03-03"]});
    even.program.rules[0].rotation = from_value(holiday).unwrap();
    check(&even).assert_clean();
}

#[test]
fn counts_and_replicas_of_the_cluster_must_agree() {
    let counted = |grams: u64| {
        let totals = json!({"grants": 1, "units_granted": grams, "slips": 0, "units_on_slips": 0, "voids": 0, "units_voided": 0});
        check(&with_fact(enrolled(5), json!({"totals": totals})))
    };
    counted(4000).assert_clean();
    assert!(counted(4001).failed(Check::Conservation));
    let replica =
        |node, digest| json!({"replica": {"shard": 1, "node": node, "index": 9, "digest": digest}});
    let differing = with_fact(with_fact(enrolled(5), replica(1, "a")), replica(2, "b"));
    assert!(check(&differing).failed(Check::Replicas));
}

#[test]
fn only_a_change_of_the_register_may_lack_its_position() {
    let mut history = pump();
    answer(&mut history.records[0]).position = None;
    check(&history).assert_clean();
    answer(&mut history.records[1]).position = None;
    assert!(check(&history).failed(Check::FittingReply));
}

#[test]
fn a_history_of_known_holders_alone_is_inconclusive() {
    let report = check(&with_fact(
        enrolled(4),
        json!({"known_before": {"holder": 7}}),
    ));
    assert!(report.failed(Check::Conclusive) && !report.failed(Check::Linearizable));
}

#[test]
fn flags_are_believed_only_of_a_cluster_below_the_sixth_version() {
    let mut history = slips();
    check(&history).assert_clean();
    let listed = &mut answer(history.records.last_mut().unwrap()).decision;
    listed.purchases[2].over_by = Decimal::whole(3);
    assert_fails(&history, &[Check::LogOrder, Check::Linearizable]);
    check(&with_fact(history, json!({"earlier_version": {}}))).assert_clean();
}

#[test]
fn a_slip_that_is_dated_ahead_of_the_ledger_is_judged_by_the_rule_of_its_upload() {
    let story = |stricter_from_ms: i64| {
        let mut it = Story::new();
        let mut stricter = it.history.program.rules[0].clone();
        stricter.from_ms = stricter_from_ms;
        stricter.allow.truncate(1);
        stricter.allow[0].most = from_value(json!({"amount": "2"})).unwrap();
        it.history.program.rules.push(stricter);
        it.register(1, &json!({"class": "small", "members": 1}), Some(0));
        it.now_ms += 500;
        it.slip(2, "3", &json!({"outcome": "ACCEPTED"}));
        it.end(&json!([{"request": id(2), "lines": [["rice", "3", "3"]], "paper": true}]))
    };
    check(&story(NOON_MS + 1)).assert_clean();
    // An earlier answer shows that the ledger has reached the rule.
    assert_fails(&story(NOON_MS), &[Check::LogOrder, Check::Linearizable]);
}

#[test]
fn a_ration_that_was_raised_after_todays_purchase_excuses_yesterdays_slip() {
    let story = |raised_from_ms: i64| {
        let (mut it, accepted) = (Story::new(), json!({"outcome": "ACCEPTED"}));
        let rules = &mut it.history.program.rules;
        rules[0].allow[0].per = from_value(json!({"rolling_days": 3})).unwrap();
        rules.push(rules[0].clone());
        rules[1].from_ms = raised_from_ms;
        rules[1].allow[0].most = from_value(json!({"amount": "20"})).unwrap();
        it.register(1, &json!({"class": "small", "members": 1}), Some(0));
        it.slip(2, "8", &accepted);
        it.now_ms += 500;
        let slip = json!({"request": id(3), "order": rice("8"), "sold_ms": NOON_MS - 86_400_000});
        it.call(&json!({"slip": slip}), &accepted);
        let sale = |it| json!({"request": id(it), "lines": [["rice", "8", "8"]], "paper": true});
        let mut history = it.end(&json!([sale(2), sale(3)]));
        answer(&mut history.records[2]).decided_ms = None;
        history
    };
    check(&story(NOON_MS + 500)).assert_clean();
    // A later answer shows that the ledger had not reached the rule.
    assert_fails(
        &story(NOON_MS + 501),
        &[Check::LogOrder, Check::Linearizable],
    );
}

#[test]
fn a_sale_without_an_answer_may_be_decided_under_a_rule_that_ended_near_it() {
    let story = |ended_ms_ago: i64| {
        let mut it = Story::new();
        let mut stricter = it.history.program.rules[0].clone();
        stricter.from_ms = NOON_MS - ended_ms_ago;
        stricter.largest_sale = from_value(json!("4")).unwrap();
        it.history.program.rules.push(stricter);
        it.register(1, &json!({"class": "small", "members": 1}), Some(0));
        it.sell(2, &up_to("30"), "GRANTED", &json!([]), &[]);
        lose_answer(&mut it.history.records[1]);
        it.slip(2, "3", &json!({"outcome": "ACCEPTED"}));
        it.end(&json!([{"request": id(2), "lines": [["rice", "10", "3"]]}]))
    };
    assert!(check(&story(1000)).violations.is_empty());
    assert_fails(&story(DAY_MS), &[Check::LogOrder, Check::Linearizable]);
}
