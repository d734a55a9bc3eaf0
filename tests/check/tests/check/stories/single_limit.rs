//! Programs with a single limit: their windows, the order of decision times, and many concurrent calls.

use quorate_check::history::program::{BirthYearLimit, Limit, Most, Period, Program, Rule};

use super::*;

const WEEK: [&str; 2] = ["03-02", "03-09"];

impl Story {
    fn under(rules: Vec<Rule>) -> Self {
        Self {
            history: History::new(Program::single(Some("Asia/Kolkata"), "rice", rules)),
            ..Self::new()
        }
    }

    fn weekly() -> Self {
        Self::under(vec![Rule::single(0, 10, Period::WEEK)])
    }

    /// A sale in a week with a limit of 10. `sales`: the requests and quantities that its answer lists.
    fn sell_units(
        &mut self,
        (request, units): (u16, &str),
        outcome: &str,
        remaining: &str,
        sales: &[(u16, &str)],
    ) {
        let sales: Value = sales
            .iter()
            .map(|(request, units)| json!({"request": id(*request), "quantity": units}))
            .collect();
        let window = json!({"limit": "10", "span_ms": WEEK.map(midnight_ms), "sales": sales});
        let decision =
            json!({"outcome": outcome, "lines": [["rice", units, remaining]], "window": window});
        self.call(
            &json!({"sell": {"request": id(request), "order": rice(units)}}),
            &decision,
        );
    }

    fn void_six(&mut self, remaining: &str) {
        self.void((2, 1), &format!("VOIDED, rice 6 {remaining}"));
    }

    fn end_with_six_undone(self) -> History {
        self.end(&json!([
            {"request": id(1), "lines": [["rice", "6", "6"]], "voided": true},
            {"request": id(3), "lines": [["rice", "4", "4"]]},
        ]))
    }
}

/// Of a day of 2026 in India.
fn midnight_ms(day: &str) -> i64 {
    format!("2026-{day}T00:00+05:30")
        .parse::<jiff::Timestamp>()
        .unwrap()
        .as_millisecond()
}

#[test]
fn a_verdict_has_the_window_and_the_limit_of_its_rule() {
    let date = |month, day| jiff::civil::date(2026, month, day);
    let rule = |from, per| Rule::single(midnight_ms(from), 2, per);
    let young = BirthYearLimit {
        first: Some(2002),
        last: None,
        limit: 5,
    };
    let rules = vec![
        rule("03-01", Period::Dates(date(3, 6), date(3, 7))),
        rule("03-09", Period::WEEK),
        Rule {
            birth_year_limits: vec![young],
            ..rule("03-14", Period::RollingDays(3))
        },
        rule("04-01", Period::Months(1, date(1, 31))),
    ];
    let (noon, last) = (DAY_MS / 2, DAY_MS - 1);
    for (day, after_ms, born, limit, window) in [
        ("02-01", noon, 1980, "0", None),
        ("03-05", last, 1980, "0", None),
        ("03-06", 0, 1980, "2", Some(["03-06", "03-08"])),
        ("03-08", 0, 1980, "0", None),
        ("03-13", last, 2002, "2", Some(["03-09", "03-16"])),
        ("03-14", 0, 2001, "2", Some(["03-12", "03-15"])),
        ("03-14", noon, 2002, "5", Some(["03-12", "03-15"])),
        ("04-30", last, 1980, "2", Some(["03-31", "05-01"])),
        ("05-01", 0, 1980, "2", Some(["05-01", "05-31"])),
    ] {
        let mut story = Story::under(rules.clone());
        story.now_ms = midnight_ms(day) + after_ms;
        let outcome = window.map_or("PROGRAM_CLOSED", |_| "GRANTED");
        let window = json!({"limit": limit, "span_ms": window.map(|days| days.map(midnight_ms)), "sales": []});
        let decision =
            json!({"outcome": outcome, "lines": [["rice", "1", limit]], "window": window});
        story.call(&json!({"check": rice("1")}), &decision);
        let report = check(&with_fact(
            story.history,
            json!({"enrolled": {"holder": 7, "born": born}}),
        ));
        assert!(report.passed(), "{day}: {report}");
    }
}

#[test]
fn a_single_visit_leaves_nothing() {
    for (remaining, second, is_right) in [
        ("0", "ALREADY_VISITED", true),
        ("4", "ALREADY_VISITED", false),
        ("0", "OVER_LIMIT", false),
    ] {
        let mut story = Story::weekly();
        story.history.program.rules[0]
            .allow
            .push(Limit::new(Most::Sales(1), Period::WEEK));
        story.sell_units((1, "6"), "GRANTED", remaining, &[(1, "6")]);
        story.sell_units((2, "1"), second, "0", &[(1, "6")]);
        let report = check(&story.end(&json!([{"request": id(1), "lines": [["rice", "6", "6"]]}])));
        assert_eq!(report.passed(), is_right, "{remaining}, {second}: {report}");
    }
}

#[test]
fn a_sale_after_a_void_has_a_later_time() {
    let sold_after = |later_ms| {
        let mut story = Story::weekly();
        story.sell_units((1, "6"), "GRANTED", "4", &[(1, "6")]);
        story.void_six("10");
        story.now_ms += later_ms;
        story.sell_units((3, "4"), "GRANTED", "6", &[(3, "4")]);
        story.end_with_six_undone()
    };
    check(&sold_after(1)).assert_clean();
    assert_fails(&sold_after(0), MODEL);
}

/// The first answers to a void and to a second sale are lost, so the log allows any order. Their repeats say that the sale was first.
#[test]
fn repeated_answers_contradict_real_time() {
    let sale_requested_at = |start_us| {
        let mut story = Story::weekly();
        story.sell_units((1, "6"), "GRANTED", "4", &[(1, "6")]);
        story.now_ms += 2;
        (0..2).for_each(|_| story.void_six("6"));
        story.now_ms -= 1;
        (0..2).for_each(|_| story.sell_units((3, "4"), "GRANTED", "0", &[(3, "4"), (1, "6")]));
        let mut history = story.end_with_six_undone();
        for first in [1, 3] {
            lose_answer(&mut history.records[first]);
            answer(&mut history.records[first + 1]).repeated = true;
        }
        history.records[3].start_us = start_us;
        check(&history)
    };
    // The void is answered at 350.
    let failed = Vec::from_iter(
        sale_requested_at(400)
            .violations
            .iter()
            .map(|found| found.check),
    );
    assert_eq!(failed, [Check::Linearizable]);
    sale_requested_at(340).assert_clean();
}

/// Concurrent sales, of which the first is granted, in another order than they were started. A read that began after all of them
/// lists nothing.
fn crowd(sales: u16, apart_ms: i64) -> History {
    let mut story = Story::weekly();
    story.call(&json!("list"), &json!({"outcome": "DONE"}));
    for request in 1..=sales {
        story.now_ms += apart_ms;
        let outcome = if request == 1 {
            "GRANTED"
        } else {
            "OVER_LIMIT"
        };
        story.sell_units((request, "6"), outcome, "4", &[(1, "6")]);
    }
    for (place, record) in (0..).zip(&mut story.history.records) {
        record.start_us = 1_000 - place * 617 % 1_000;
        record.end_us = 2_000 + record.start_us;
    }
    story.end(&json!([{"request": id(1), "lines": [["rice", "6", "6"]]}]))
}

/// With one time for all, the denials could be tried in any order before a search undoes the sale.
#[test]
fn many_concurrent_calls_leave_both_searches_conclusive() {
    for (sales, apart_ms) in [(1_000, 1), (40, 0)] {
        let mut history = crowd(sales, apart_ms);
        check(&history).assert_clean();
        // Only real time orders them if the log is wrong.
        answer(&mut history.records[0]).position = Some((1, 1, 9, 0).into());
        let report = check(&history);
        assert!(
            report.failed(Check::LogOrder) && report.violations_total == 1,
            "{report}"
        );
        decision(&mut history.records[30]).lines[0].2 = Decimal::ONE;
        assert_fails(&history, MODEL);
    }
}
