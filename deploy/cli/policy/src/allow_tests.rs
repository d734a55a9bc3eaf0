//! The errors and warnings about `allow` and the optional keys of a program, each with its line.
#![allow(clippy::unwrap_used, reason = "tests")]

use jiff::Timestamp;
use quorate_proto::program::Allowance;

use super::*;

/// Has no warning.
const FOOD: &str = "\
id: food
time_zone: America/Lima
id_schemes: [{name: PE-DNI, shapes: [\"9{8}\"]}]
cards: optional
unit: kg
decimals: 3
products:
- {id: rice, name: Rice}
- {id: oil, name: Oil, unit: bottle, decimals: 0}
classes: [poor, basic]
rules:
- id: a
  from: 2027-01-01T00:00
  largest_sale: 20
  allow:
  - {for: [poor], of: [rice], amount: 5, per: month}
  - {for: [basic], of: [rice], amount: 2.5, per: week}
  - {for: [poor, basic], of: [oil], amount: 2, per: month}
languages:
- {language: es, products: {rice: Arroz}, site_types: {\"07\": Bodega}}
";

fn file(text: &str) -> ProgramInFile {
    ProgramInFile::parse(Path::new("p.yaml"), text).unwrap_or_else(|error| panic!("{error}"))
}

#[track_caller]
fn changed(from: &str, to: &str) -> String {
    assert!(FOOD.contains(from), "{from}");
    FOOD.replacen(from, to, 1)
}

/// With this line 19.
fn with(line: &str) -> String {
    changed("languages:", &format!("{line}\nlanguages:"))
}

fn warnings(file: &ProgramInFile) -> Vec<String> {
    file.warnings_in_shadow()
        .iter()
        .map(ToString::to_string)
        .collect()
}

/// One of the messages is at this line, and has these words.
#[track_caller]
fn has(messages: &[String], line: usize, words: &str) {
    let fits = |it: &String| it.starts_with(&format!("p.yaml:{line}: ")) && it.contains(words);
    assert!(messages.iter().any(fits), "{line}: {words}: {messages:#?}");
}

/// The warnings about a text as the next version of [`FOOD`], on a day.
fn as_successor(text: &str, day: &str) -> Vec<String> {
    let now: Timestamp = format!("{day}T12:00-05:00").parse().unwrap();
    let stored = [file(FOOD).program().clone()];
    let mut file = file(text).among(&stored, now.as_millisecond());
    file.question_as_successor(&stored[0], now.as_millisecond());
    warnings(&file)
}

#[test]
fn numbers_and_booleans_may_be_in_quotes() {
    let rules = "\
- {id: b, from: 2027-02-01T00:00, largest_sale: <20>,
   allow: [{of: [rice], amount: <5>, per: {days: <14>}}, {sales: <2>, per: week}],
   rotation: {digit: id, holidays_open: <true>, days: {mon: [<1>, <6>]}}}
- {id: c, from: 2027-03-01T00:00, closed: <true>}";
    let older = "\
id: mask
time_zone: Asia/Seoul
erase_after_days: <100>
rules:
- {id: a, from: 2027-01-01T00:00, largest_sale: <2>, limit: <2>, window: {rolling_days: <7>}}";
    for template in [with(rules).as_str(), older] {
        let read = |quote: &str| file(&template.replace(['<', '>'], quote)).program().clone();
        assert_eq!(read("\""), read(""));
        assert_eq!(read("'"), read(""));
    }
}

#[test]
fn amounts_are_read_from_their_text() {
    for (written, millionths) in [
        ("0.1", 100_000),
        ("1.10", 1_100_000),
        ("\"2.5\"", 2_500_000),
        ("010", 10_000_000),
        ("999999.999999", 999_999_999_999),
    ] {
        let file = file(&changed("2.5", written));
        let read = file.program().rules()[0].allow[1].allowance;
        let is_exact = matches!(read, Allowance::Amount(it) if it.millionths() == millionths);
        assert!(is_exact, "{written}: {read:?}");
    }
}

#[test]
fn each_mistake_is_named_with_its_line() {
    for (from, to, line, words) in [
        ("2.5", "2,5", 17, "write numbers as 1500 or 1.5"),
        ("2.5", "\"2,5\"", 17, "with a point before the decimals"),
        ("2.5", "2.5 kg", 17, "such as 12 or 12.5"),
        ("2.5", "1e3", 17, "not \"1e3\""),
        ("2.5", "-1", 17, "entry 2 of `allow`"),
        ("2.5", ".inf", 17, "`amount` must be a number"),
        ("2.5", "0.1234567", 17, "more than 6 decimals"),
        ("2.5", "1000001", 17, "above 1,000,000"),
        ("2.5", "0", 17, "leave it out of every `for`"),
        ("2.5", "", 17, "`amount` is empty"),
        (
            "amount: 2.5",
            "amount: 2, sales: 1",
            17,
            "an entry for each",
        ),
        ("amount: 2.5", "sales: 1", 17, "cannot have `of`"),
        ("amount: 2.5", "ammount: 2", 17, "did you mean `amount`?"),
        ("amount: 2.5", "amount: 2, times: people", 17, "`members`"),
        (
            "[basic]",
            "[basik]",
            17,
            "basik is not among the program's classes, which are poor and basic",
        ),
        ("[basic]", "[]", 17, "`for` is empty"),
        ("[basic]", "basic", 17, "a list in brackets"),
        ("of: [oil]", "of: [salt]", 18, "which are rice and oil"),
        ("week", "weekly", 17, "none of day, week, month"),
        ("week", "7", 17, "day, week, month"),
        ("week", "year", 17, "a year needs its first day"),
        ("week", "{days: 367}", 17, "1 to 366 days"),
        ("week", "{days: 65543}", 17, "1 to 366 days"),
        (
            "week",
            "{months: 13, from: 2027-01-01}",
            17,
            "1 to 12 months",
        ),
        ("week", "{months: 3}", 17, "needs the first day"),
        ("week", "{months: 1, from: 2027-01-31}", 17, "the 28th"),
        ("week", "{weeks: 2}", 17, "unknown key `weeks`"),
        (", per: week", "", 17, "missing key `per`"),
        ("  allow:", "  limit: 2\n  allow:", 15, "write `amount`"),
        (
            "largest_sale: 20",
            "largest_sale: 2.5",
            14,
            "a whole number",
        ),
        ("sale: 20", "sale: \"20 kg\"", 14, "a whole number"),
        ("9{8}", "99-99", 3, "so leave them out"),
        ("9{8}", "9{25}", 3, "1 to 24 characters"),
        ("\"9{8}\"", "9{8}", 3, "a shape needs quotes"),
        ("PE-DNI", "pe-dni", 3, "upper-case"),
        ("\"9{8}\"]", "\"A9{8}\"], check: [luhn]", 3, "digits only"),
        ("\"9{8}\"]", "\"9{8}\"], check: [mod11]", 3, "none of luhn"),
        (
            "[{name: PE-DNI, shapes: [\"9{8}\"]}]",
            "[PE-DNI]",
            3,
            "define any other",
        ),
        ("id: food", "```yaml\nid: food", 1, "backticks"),
        ("id: food", "id:\u{a0}food", 1, "no-break space"),
        ("  from:", "\tfrom:", 13, "with a tab"),
        ("cards: optional", "cards: yes", 4, "`required`, `optional`"),
        ("decimals: 3", "decimals: 4", 6, "from 0 to 3"),
        ("decimals: 0", "weight: 0", 9, "must be above 0"),
        (
            "decimals: 0",
            "levels: {few: 9, some: 5, plenty: 20}",
            9,
            "must ascend",
        ),
        ("[poor, basic]", "[poor, basic, other]", 10, "built in"),
        ("[poor, basic]", "[poor, Basic]", 10, "lower-case"),
        ("language: es", "language: es_PE", 20, "a tag such as"),
    ] {
        let read = parse(Path::new("p.yaml"), &changed(from, to));
        has(&[read.expect_err(to).to_string()], line, words);
    }
}

#[test]
fn each_doubt_is_named_with_its_line() {
    let cases = [
        (
            changed("[poor, basic]", "[poor, basic, old]"),
            15,
            "no `amount` is for the class old",
        ),
        (
            changed("classes:", "- {id: salt, name: Salt}\nclasses:"),
            16,
            "covers the product salt",
        ),
        (
            changed("2.5", "1.500"),
            17,
            "is read as 1.5; write 1.5 or 1500",
        ),
        (
            changed("amount: 2,", "amount: 0.5,"),
            18,
            "smallest quantity of oil",
        ),
        (
            changed("of: [oil], amount: 2,", "amount: 9,"),
            18,
            "rice in kg and oil in bottle",
        ),
        (
            with("  - {of: [rice], amount: 4, per: month}"),
            16,
            "because entry 4 applies",
        ),
        (
            with("  - {for: [poor], of: [oil], amount: 2, per: month}"),
            19,
            "because entry 3 applies",
        ),
        (
            with("  - {for: [poor], of: [rice], amount: 6, per: day}"),
            19,
            "because entry 1 applies",
        ),
        (
            with("  - {sales: 1, per: month}").replace("sale: 20", "sale: 4"),
            14,
            "nobody can get the amount of 5 kg",
        ),
        (
            with("  - {sales: 1, per: month}").replace("amount: 2,", "amount: 21,"),
            14,
            "nobody can get the amount of 21 bottle",
        ),
        (
            changed("sale: 20", "sale: 100"),
            14,
            "far above every amount",
        ),
        (
            with(
                "  closed: true\n- {id: b, from: 2027-02-01T00:00, largest_sale: 1, limit: 1, window: calendar-week}",
            ),
            19,
            "`allow` has no effect",
        ),
        (
            with("  rotation: {digit: birth-year, dates: odd-even}"),
            19,
            "an ID of PE-DNI gives no year of birth",
        ),
        (
            changed("{rice: Arroz}", "{rise: Arroz}"),
            20,
            "has no \"rise\"",
        ),
        (changed("\"07\"", "7"), 20, "not two digits"),
    ];
    for (text, line, words) in cases {
        let warnings = warnings(&file(&text));
        has(&warnings, line, words);
        assert_eq!(warnings.len(), 1, "{warnings:#?}");
    }
}

#[test]
fn limits_that_make_sense_together_have_no_warning() {
    for text in [
        FOOD.to_owned(),
        changed("2.5", "0.250"),
        with("  site_types: [\"07\"]"),
        with("  - {for: [poor], of: [oil], amount: 1, per: month}"),
        with("  - {for: [poor], of: [rice], amount: 2, times: members, per: month}"),
        with("  - {sales: 1, per: day}\n  - {sales: 3, per: month}"),
    ] {
        assert_eq!(warnings(&file(&text)), [""; 0]);
    }
}

#[test]
fn a_refused_change_says_what_to_do() {
    for (from, to, line, words) in [
        ("Lima", "Bogota", 2, "keep America/Lima, or start a program"),
        (
            "9{8}",
            "9{9}",
            3,
            "keep PE-DNI with its checks and the shapes [\"9{8}\"]",
        ),
        ("unit: kg", "unit: g", 5, "keep `unit: kg`"),
        ("decimals: 3", "decimals: 2", 6, "in kg, with 3 decimals"),
        (
            "decimals: 0",
            "decimals: 1",
            9,
            "in bottle, with 0 decimals",
        ),
        (
            "[poor, basic]",
            "[basic, poor]",
            10,
            "begin with poor and basic",
        ),
        ("per: week", "per: day", 15, "append one with a new `id`"),
        ("optional", "required", 4, "typed IDs are denied"),
        ("cards: optional", "", 1, "every printed card is denied"),
    ] {
        has(&as_successor(&changed(from, to), "2027-02-01"), line, words);
    }
    let wider = changed("\"9{8}\"", "\"9{8}\", \"9{9}\"").replace("2.5", "3");
    assert_eq!(as_successor(&wider, "2027-02-01"), [""; 0]);
}

#[test]
fn a_file_without_id_schemes_keeps_the_defined_ones() {
    let stored = [file(FOOD).program().clone()];
    let unnamed = file(&changed("id_schemes:", "# id_schemes:"));
    assert_eq!(unnamed.among(&stored, 0).program(), &stored[0]);
}

#[test]
fn a_period_that_reaches_beyond_the_kept_sales_is_named() {
    let rule = |per: &str| {
        with(&format!(
            "- {{id: b, from: 2027-07-01T00:00, largest_sale: 20, allow: [{{of: [rice], amount: 9, per: {per}}}, {{of: [oil], amount: 1, per: day}}]}}"
        ))
    };
    let year = rule("{months: 12, from: 2027-01-01}");
    let words =
        "reaches back to 2027-01-01, but the cluster may have erased sales before 2027-04-23";
    has(&as_successor(&year, "2027-07-01"), 19, words);
    // Nothing has been erased yet.
    assert_eq!(as_successor(&year, "2027-03-01"), [""; 0]);
    assert_eq!(as_successor(&rule("{days: 70}"), "2027-07-01"), [""; 0]);
    has(
        &as_successor(&rule("{days: 71}"), "2027-07-01"),
        19,
        "2027-04-22",
    );
}

#[test]
fn a_period_that_reaches_abandoned_sales_is_named() {
    let ms = |day: &str| {
        let at: Timestamp = format!("{day}T12:00-05:00").parse().unwrap();
        at.as_millisecond()
    };
    let warned = |days: u16, abandoned: Option<&str>| {
        let mut wanted = file(&with(&format!(
            "- {{id: b, from: 2027-07-01T00:00, largest_sale: 20, allow: [{{of: [rice], amount: 9, per: {{days: {days}}}}}, {{of: [oil], amount: 1, per: day}}]}}"
        )));
        wanted.question_abandoned_sales(file(FOOD).program(), abandoned.map(ms), ms("2027-07-01"));
        let review = wanted.review(&["uncounted-sales".to_owned()]);
        assert!(review.warnings.is_empty());
        quorate_common::hazard::refuse(review.hazards).unwrap();
        warnings(&wanted)
    };
    let words = "reaches back to 2027-05-20, but sales before 2027-05-21 were abandoned";
    has(&warned(43, Some("2027-05-20")), 19, words);
    assert_eq!(warned(42, Some("2027-05-20")), [""; 0]);
    assert_eq!(warned(43, None), [""; 0]);
}

#[test]
fn a_shared_product_needs_the_same_decimals() {
    let other = [file(&changed("id: food", "id: aid")).program().clone()];
    let file = file(&changed("decimals: 3", "decimals: 2")).among(&other, 0);
    has(&warnings(&file), 8, "rice has 3 decimals in program aid");
}
