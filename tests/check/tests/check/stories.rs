//! Histories whose answers are computed by hand.

mod forgotten;
mod operators;
mod single_limit;

use quorate_check::{
    Check, check,
    history::{Answer, Decimal, Fact, History, Outcome, Record, Reply, Stock},
};
use serde_json::{Value, from_value, json};

use crate::support::*;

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
        let history = History::new(from_value(program).unwrap());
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

    fn register(&mut self, request: u16, row: &Value, dated_ms: i64) {
        let call = json!({"import": {"request": id(request), "row": row, "dated_ms": dated_ms}});
        self.call(&call, &json!({"outcome": "DONE"}));
    }

    fn check(&mut self, order: &Value, decided: &str) {
        self.call(&json!({"check": order}), &parse_decision(decided));
    }

    fn sell(&mut self, request: u16, order: &Value, decided: &str) {
        let sale = json!({"request": id(request), "order": order});
        self.call(&json!({"sell": sale}), &parse_decision(decided));
    }

    fn settle(&mut self, (request, sale): (u16, u16), handed_over: [&str; 2], decided: &str) {
        let settlement = json!({"request": id(request), "sale": id(sale), "lines": [handed_over]});
        self.call(&json!({"settle": settlement}), &parse_decision(decided));
    }

    fn void(&mut self, (request, sale): (u16, u16), decided: &str) {
        let void = json!({"request": id(request), "sale": id(sale)});
        self.call(&json!({"void": void}), &parse_decision(decided));
    }

    fn slip(&mut self, request: u16, quantity: &str, decided: &str) {
        let slip = json!({"request": id(request), "order": rice(quantity), "sold_ms": self.now_ms});
        self.call(&json!({"slip": slip}), &parse_decision(decided));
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

/// Reads a decision such as "GRANTED, rice 4 6, left 6 1". After the outcome come lines (the product, the quantity and what remains),
/// "left" with the standings, or the name of another field with its value.
fn parse_decision(text: &str) -> Value {
    let mut parts = text.split(", ");
    let (mut decision, mut lines) = (json!({"outcome": parts.next()}), Vec::new());
    for part in parts {
        match &Vec::from_iter(part.split(' '))[..] {
            ["left", standings @ ..] => decision["standings"] = json!(standings),
            [field, value] => decision[*field] = json!(value),
            line => lines.push(json!(line)),
        }
    }
    decision["lines"] = lines.into();
    decision
}

fn id(request: u16) -> String {
    format!("0170c7ea-3c00-7000-8000-{request:012}")
}

fn rice(quantity: &str) -> Value {
    json!({"lines": [["rice", quantity]]})
}

fn up_to(quantity: &str) -> Value {
    json!({"lines": [["rice", quantity]], "or_less": true})
}

/// Grants that are settled by requests and by a slip.
pub(crate) fn pump() -> History {
    let mut it = Story::new();
    it.register(1, &json!({"class": "small", "members": 1}), 0);
    it.sell(2, &up_to("30"), "GRANTED, rice 10 0, left 0 1");
    it.sell(3, &up_to("30"), "OVER_LIMIT, rice 30 0, left 0 1");
    it.settle((4, 2), ["rice", "10.001"], "MORE_THAN_SOLD, rice 10 0");
    it.settle((5, 2), ["oil", "1"], "OTHER_PRODUCTS, rice 10 0");
    it.settle((6, 2), ["rice", "6.25"], "SETTLED, rice 6.25 3.75");
    it.settle((7, 2), ["rice", "1"], "ALREADY_SETTLED, rice 6.25 3.75");
    // The last visit of the day, which returns because nothing is handed over.
    it.sell(8, &up_to("1"), "GRANTED, rice 1 0, left 2.75 0");
    it.check(&rice("1"), "ALREADY_VISITED, rice 1 0, left 2.75 0");
    it.site = Some(2);
    it.settle((9, 8), ["rice", "0"], "OTHER_SITE");
    it.site = Some(1);
    it.settle((10, 8), ["rice", "0"], "SETTLED, rice 0 3.75");
    it.sell(11, &up_to("5"), "GRANTED, rice 3.75 0, left 0 0");
    it.slip(11, "4.5", "OVER_QUOTA_RECORDED, over_by 0.75");
    it.slip(11, "4.5", "DUPLICATE");
    // Sunday is in the same week.
    it.now_ms += 5 * DAY_MS;
    it.check(&rice("0.001"), "OVER_LIMIT, rice 0.001 0, left 0 2");
    it.now_ms += DAY_MS;
    it.sell(12, &rice("4"), "GRANTED, rice 4 6, left 6 1");
    it.now_ms += DAY_MS + 1;
    it.settle((13, 12), ["rice", "3"], "TOO_LATE, rice 4 6");
    it.site = None;
    it.settle((14, 12), ["rice", "3"], "SETTLED, rice 3 7");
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
    it.check(&rice("1"), "NOT_ENTITLED, rice 1 0, left 2");
    let large = json!({"class": "large", "members": 3, "until": "2026-03-06", "then": "small"});
    it.register(1, &large, 2);
    it.register(2, &json!({"class": "small", "members": 1}), 1);
    it.sell(
        3,
        &basket("1", "5"),
        "OVER_LIMIT, rice 1 15, oil 5 4, left 15 2 2",
    );
    it.sell(
        4,
        &basket("9.2", "3"),
        "GRANTED, rice 9.2 4.3, oil 3 1, left 4.3 0.5 1",
    );
    it.now_ms += 2 * DAY_MS;
    let oil = json!({"lines": [["oil", "2"]]});
    it.check(&oil, "OVER_LIMIT, oil 2 1, left 4.3 0.5 2");
    it.now_ms += DAY_MS;
    it.check(&oil, "GRANTED, oil 2 4, left 4.3 2 2");
    let stating = |ground| json!({"lines": [["rice", "5"]], "exception": ground});
    it.sell(
        5,
        &stating("no-print"),
        "OVER_LIMIT, rice 5 4.3, left 4.3 2 2",
    );
    it.sell(6, &stating("storm"), "GRANTED, rice 5 0, left 0 2 1");
    it.void((7, 6), "VOIDED, rice 5 4.3");
    // The rice of the large household counts for the small one.
    it.now_ms += DAY_MS;
    it.check(
        &basket("0.5", "1"),
        "NOT_ENTITLED, rice 0.5 0.8, oil 1 0, left 0.8 2",
    );
    it.call(
        &json!({"block": {"request": id(8), "below_serial": 2}}),
        &json!({"outcome": "DONE"}),
    );
    let card = |serial| json!({"lines": [["rice", "0.8"]], "card": serial});
    it.check(&card(1), "CARD_NOT_VALID, rice 0.8 0");
    it.check(&card(2), "GRANTED, rice 0.8 0.8, left 0.8 2");
    it.slip(9, "1", "OVER_QUOTA_RECORDED, over_by 0.2");
    it.end(&json!([
        {"request": id(4), "lines": [["rice", "9.2", "9.2"], ["oil", "3", "3"]]},
        {"request": id(6), "lines": [["rice", "5", "5"]], "over_by": "0.7", "voided": true},
        {"request": id(9), "lines": [["rice", "1", "1"]], "over_by": "0.2", "paper": true},
    ]))
}

/// Slips are judged by the row of their time, and their excess follows a settlement.
fn slips() -> History {
    let mut it = Story::new();
    it.now_ms += 7 * DAY_MS;
    it.register(1, &json!({"class": "small", "members": 1}), it.now_ms);
    it.now_ms -= 7 * DAY_MS;
    let without_ration = "OVER_QUOTA_RECORDED, over_by 3, irregularity NOT_ENTITLED";
    it.slip(2, "3", without_ration);
    it.now_ms += 7 * DAY_MS;
    it.sell(3, &up_to("8"), "GRANTED, rice 8 2, left 2 1");
    it.slip(4, "5", "OVER_QUOTA_RECORDED, over_by 3");
    it.settle((5, 3), ["rice", "6"], "SETTLED, rice 6 0");
    let tomorrow = it.now_ms + DAY_MS;
    it.register(6, &json!({"class": "other", "members": 1}), tomorrow);
    it.slip(7, "2", "OVER_QUOTA_RECORDED, over_by 2");
    it.end(&json!([
        {"request": id(2), "lines": [["rice", "3", "3"]], "over_by": "3", "paper": true},
        {"request": id(3), "lines": [["rice", "8", "6"]]},
        {"request": id(4), "lines": [["rice", "5", "5"]], "over_by": "1", "paper": true},
        {"request": id(7), "lines": [["rice", "2", "2"]], "over_by": "2", "paper": true},
    ]))
}

/// The first record with this outcome.
fn first(history: &History, outcome: Outcome) -> usize {
    let has_it = |record: &Record| record.reply.outcome() == Some(outcome);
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
        check(&valid).assert_clean();
        for (at, mut record) in valid.records.iter().cloned().enumerate() {
            for number in 0..numbers(&mut record).len() {
                let mut history = valid.clone();
                numbers(&mut history.records[at])[number].0 += 1;
                assert_fails(&history, MODEL);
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
        assert_fails(&history, MODEL);
    }
}

#[test]
fn an_older_file_does_not_replace_a_row_but_a_correction_does() {
    let mut history = household();
    let correction =
        json!({"request": id(2), "row": {"class": "small", "members": 1}, "decided_ms": NOON_MS});
    history.records[2].call = from_value(json!({"correct": correction})).unwrap();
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
    it.register(1, &json!({"class": "small", "members": 1}), 0);
    let (sales, settlements) = (10..40, 40..62);
    let refusals = |it: &mut Story| {
        for request in settlements.clone() {
            it.settle((request, 99), ["rice", "0"], "SALE_NOT_FOUND");
        }
    };
    for request in sales.clone() {
        it.sell(request, &rice("0.1"), "GRANTED");
    }
    refusals(&mut it);
    it.history.records[1..].iter_mut().for_each(lose_answer);
    for request in sales.clone() {
        it.slip(request, "0.1", "ACCEPTED");
    }
    refusals(&mut it);
    let granted = format!("GRANTED, rice 1 {rice_left}, left {rice_left}");
    it.check(&rice("1"), &granted);
    let slip = |it| json!({"request": id(it), "lines": [["rice", "0.1", "0.1"]], "paper": true});
    it.end(&sales.map(slip).collect())
}

#[test]
fn lost_answers_without_an_effect_leave_the_search_conclusive() {
    check(&outage("7")).assert_clean();
    assert_fails(&outage("7.1"), MODEL);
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
    assert_fails(&refused, MODEL);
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
    let changed = |change: fn(&mut Stock)| {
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

/// Holder 7 has bought 4 kg on an odd date, under a rotation. Only a fact has their row.
fn enrolled(id_digit: u8) -> History {
    let mut it = Story::new();
    it.history.program.rules[0].rotation = from_value(json!({"turns": "odd_even"})).unwrap();
    it.sell(1, &rice("4"), "GRANTED, rice 4 6, left 6 1");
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
fn listed_flags_are_believed_only_if_the_answers_lack_them() {
    let mut history = pump();
    decision(history.records.last_mut().unwrap()).purchases[2].over_by = Decimal::whole(3);
    assert_fails(&history, MODEL);
    check(&with_fact(history, json!({"unflagged": {}}))).assert_clean();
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
        it.register(1, &json!({"class": "small", "members": 1}), 0);
        it.now_ms += 500;
        it.slip(2, "3", "ACCEPTED");
        it.end(&json!([{"request": id(2), "lines": [["rice", "3", "3"]], "paper": true}]))
    };
    check(&story(NOON_MS + 1)).assert_clean();
    // An earlier answer shows that the ledger has reached the rule.
    assert_fails(&story(NOON_MS), MODEL);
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
        it.register(1, &json!({"class": "small", "members": 1}), 0);
        it.slip(2, "8", "ACCEPTED");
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
    assert_fails(&story(NOON_MS + 501), MODEL);
}

#[test]
fn a_sale_without_an_answer_may_be_decided_under_a_rule_that_ended_near_it() {
    let story = |ended_ms_ago: i64| {
        let mut it = Story::new();
        let mut stricter = it.history.program.rules[0].clone();
        stricter.from_ms = NOON_MS - ended_ms_ago;
        stricter.largest_sale = from_value(json!("4")).unwrap();
        it.history.program.rules.push(stricter);
        it.register(1, &json!({"class": "small", "members": 1}), 0);
        it.sell(2, &up_to("30"), "GRANTED");
        lose_answer(&mut it.history.records[1]);
        it.slip(2, "3", "ACCEPTED");
        it.end(&json!([{"request": id(2), "lines": [["rice", "10", "3"]]}]))
    };
    assert!(check(&story(1000)).violations.is_empty());
    assert_fails(&story(DAY_MS), MODEL);
}

/// The ledger records any slip in place of a denial, and refuses one that differs from a granted sale. The model allows both answers.
#[test]
fn a_slip_shares_its_id_only_with_the_same_sale() {
    let failed = |request, quantity, decided| {
        let mut it = Story::new();
        it.register(1, &json!({"class": "small", "members": 1}), 0);
        it.sell(2, &rice("8"), "GRANTED, rice 8 2, left 2 1");
        it.sell(3, &rice("3"), "OVER_LIMIT, rice 3 2, left 2 1");
        it.void((4, 9), "SALE_NOT_FOUND");
        it.slip(request, quantity, decided);
        // No list ends this story.
        let found = check(&it.history).violations.into_iter();
        Vec::from_iter(
            found
                .map(|found| found.check)
                .filter(|check| *check != Check::Audited),
        )
    };
    assert!(failed(3, "3", "OVER_QUOTA_RECORDED, over_by 1").is_empty());
    assert_eq!(failed(3, "2", "ACCEPTED"), [Check::OneAnswer]);
    assert_eq!(failed(2, "2", "REQUEST_ID_CONFLICT"), [Check::OneAnswer]);
    assert_eq!(failed(4, "2", "ACCEPTED"), [Check::OneAnswer]);
}

#[test]
fn a_site_undoes_eight_sales_of_a_holder_on_one_day() {
    let (undone, refused) = ("VOIDED, rice 1 10", "TOO_MANY_TODAY, rice 0 9");
    // Site 1 makes nine sales. The second to the ninth one are made so many days after the first.
    let story = |first_void_by, days: i64, ninth| {
        let mut it = Story::new();
        it.history.program.rules[0].allow.truncate(1);
        it.register(100, &json!({"class": "small", "members": 1}), 0);
        for sale in 1..=9 {
            it.now_ms += if sale == 2 { days * DAY_MS + 1 } else { 1 };
            it.site = Some(1);
            it.sell(sale, &rice("1"), "GRANTED, rice 1 9, left 9");
            it.site = if sale == 1 { first_void_by } else { Some(1) };
            it.void((10 + sale, sale), if sale == 9 { ninth } else { undone });
        }
        let listed = |sale| json!({"request": id(sale), "lines": [["rice", "1", "1"]], "voided": sale < 9 || ninth == undone});
        it.end(&(1..=9).map(listed).collect())
    };
    for (first_void_by, days, right, wrong) in [
        (Some(1), 0, refused, undone),
        (Some(1), 1, undone, refused),
        (None, 0, undone, refused),
    ] {
        let report = check(&story(first_void_by, days, right));
        report.assert_clean();
        assert_eq!(report.skipped.lines(), [""; 0]);
        assert_fails(&story(first_void_by, days, wrong), MODEL);
    }
    // A file of format 1 may give two sites one number.
    for ninth in [undone, refused] {
        let history = with_fact(story(Some(1), 0, ninth), json!({"unflagged": {}}));
        check(&history).assert_clean();
    }
}

/// The answer to the holder's first sale arrives last, when a lost call has put them in doubt.
#[test]
fn a_stamp_just_after_that_of_a_late_answer_is_not_the_shards_time() {
    let runs_backwards = |ahead_ms: i64| {
        let mut it = Story::new();
        for (request, now_ms) in [(1, NOON_MS), (2, NOON_MS + ahead_ms), (3, NOON_MS)] {
            it.now_ms = now_ms;
            it.sell(request, &rice("1"), "GRANTED");
        }
        let mut history = it.end(&json!([]));
        history.records[0].end_us = 500;
        history.records[2].holder = 8;
        history.records[3].reply = Reply::unknown("");
        check(&history).to_string().contains("ran backwards")
    };
    assert!(!runs_backwards(1));
    assert!(runs_backwards(2));
}
