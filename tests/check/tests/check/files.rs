//! Files of both formats: what is read, and what errors say.

use quorate_check::{
    Check, check,
    generate::{Options, generate},
    history::History,
    limits, read,
};

use crate::{stories::pump, support::*};

/// Every kind of line of format 1.
const FIRST_FORMAT: &str = include_str!("../first-format.jsonl");

fn text(history: &History) -> String {
    let mut bytes = Vec::new();
    history.write(&mut bytes).unwrap();
    String::from_utf8(bytes).unwrap()
}

#[test]
fn a_history_is_read_back() {
    let long = generate(&Options::new(3, 3 * limits::BLOCK_LINES));
    for history in [History::new(pump().program), pump(), long] {
        let text = text(&history);
        for text in [&text, text.trim_end(), &format!("{text}\r\n\n")] {
            assert!(read(text.as_bytes()).unwrap() == history);
        }
        let error = read(&text.as_bytes()[..text.len() - 20])
            .unwrap_err()
            .to_string();
        assert!(
            error.starts_with(&format!("line {}: ", text.lines().count())),
            "{error}"
        );
    }
}

#[test]
fn errors_name_the_line_and_the_field() {
    let (first, second) = (FIRST_FORMAT, &text(&pump())[..]);
    let too_long = "x".repeat(limits::LINE_BYTES_MAX);
    let record_again = format!("}}}}\n{}\n{{\"totals", first.lines().nth(1).unwrap());
    let two_rules = r#""rules":[{"limit":1,"window":"calendar_week"},"#;
    for (valid, old, new, begins, ends) in [
        (second, second, "", "line 1: the history is empty", ""),
        (second, ":2,", ":3,", "line 1: the history has format 3", ""),
        (
            second,
            r#""decimals":3"#,
            r#""decimals":4"#,
            "line 1: a program has",
            "above 0",
        ),
        (
            second,
            "Kolkata",
            "Nowhere",
            "line 1: there is no time zone",
            "",
        ),
        (second, "\n", "\n\n", "line 2: the line is blank", ""),
        (second, "\n", "\nnonsense\n", "line 2: ", "`.`)"),
        (
            second,
            "small\",",
            &too_long,
            "line 2: the line is longer",
            "",
        ),
        (
            second,
            r#""30""#,
            r#""3e1""#,
            "line 3: expected a number",
            "lines[0][1]`)",
        ),
        (
            second,
            "or_less",
            "or_more",
            "line 3: unknown field `or_more`",
            "or_more`)",
        ),
        (
            second,
            r#""start_us":200,"#,
            "",
            "line 3: missing field `start_us`",
            "`.`)",
        ),
        (
            second,
            r#""sold":"19.5""#,
            r#""sold":1"#,
            "line 21: ",
            "`stock.sold`)",
        ),
        (
            first,
            r#""rules""#,
            r#""laws""#,
            "line 1: unknown field `laws`",
            "",
        ),
        (
            first,
            r#""time_zone":"Asia/Seoul","#,
            "",
            "line 1: a window of local days",
            "",
        ),
        (
            first,
            r#""rules":["#,
            two_rules,
            "line 1: rules must ascend",
            "",
        ),
        (
            first,
            r#""calendar_week""#,
            r#"{"rolling_days":0}"#,
            "line 1: a period",
            "",
        ),
        (
            first,
            r#""calendar_week""#,
            r#"{"fixed_dates":["2020-03-08","2020-03-06"]}"#,
            "line 1: a period",
            "",
        ),
        (first, ":100,", r#":"x","#, "line 2: ", "`start_us`)"),
        (first, "0170c7ea", "no", "line 3: ", "`call.sell.request`)"),
        (
            first,
            "}}\n{\"totals",
            &record_again,
            "line 10: a record after a fact",
            "",
        ),
        (
            first,
            r#""grants":1"#,
            r#""grants":-1"#,
            "line 10: ",
            "`totals.grants`)",
        ),
    ] {
        let error = read(valid.replacen(old, new, 1).as_bytes())
            .unwrap_err()
            .to_string();
        assert!(
            error.starts_with(begins) && error.ends_with(ends),
            "{begins}: {error}"
        );
    }
}

#[test]
fn the_documented_examples_pass() {
    let page = include_str!("../../README.md");
    let examples = Vec::from_iter(page.split("```jsonl\n").skip(1));
    assert_eq!(examples.len(), 2);
    for example in examples {
        check(&read(example.split("```").next().unwrap().as_bytes()).unwrap()).assert_clean();
    }
}

#[test]
fn a_file_of_the_first_format_is_checked() {
    let changed = |old, new| read(FIRST_FORMAT.replace(old, new).as_bytes()).unwrap();
    let report = check(&changed(r#""calendar_week""#, r#""as_answered""#));
    report.assert_clean();
    assert_eq!(
        (
            report.calls,
            report.grants,
            report.slips_over_quota,
            report.voids
        ),
        (7, 1, 1, 1)
    );
    check(&changed("OVER_LIMIT", "NOT_YOUR_DAY")).assert_clean();
    for (old, new, expected) in [
        (r#""year":1985"#, r#""year":2005"#, MODEL),
        ("1584284400000", "1584284400001", MODEL),
        (r#""window":"#, r#""single_visit":true,"window":"#, MODEL),
        (r#""window":"#, r#""closed":true,"window":"#, MODEL),
        (
            r#""over_by":1,"remaining":0"#,
            r#""over_by":1,"remaining":1"#,
            MODEL,
        ),
        (r#""over_by":1"#, r#""over_by":2"#, MODEL),
        (
            r#""units_on_slips":1"#,
            r#""units_on_slips":2"#,
            &[Check::Conservation],
        ),
        (r#""on_hand":248"#, r#""on_hand":249"#, &[Check::Shelf]),
        (
            r#""clients":[0,1]"#,
            r#""clients":[0]"#,
            &[Check::ShelfList],
        ),
        (
            r#"2,"index":9,"digest":"5"#,
            r#"2,"index":9,"digest":"6"#,
            &[Check::Replicas],
        ),
    ] {
        assert_fails(&changed(old, new), expected);
    }
}
