//! The warnings about program files, each with its line.
#![allow(clippy::unwrap_used, reason = "tests")]

use jiff::Timestamp;

use super::*;

/// Has no warning. The last rule ends at line 10.
const PLAIN: &str = "\
id: kits
time_zone: Asia/Seoul
id_schemes: [KR-RRN]
rules:
  - id: a
    from: 2027-01-04T00:00
    limit: 2
    largest_sale: 5
    window: calendar-week
    visit: split
";

const FIVE_DAYS: &str = "mon: [1, 6], tue: [2, 7], wed: [3, 8], thu: [4, 9], fri: [5, 0]";
const NEXT_RULE: &str =
    "  - {id: b, from: 2027-01-04T05:00, limit: 2, largest_sale: 2, window: calendar-week}\n";

fn file(text: &str) -> ProgramInFile {
    ProgramInFile::parse(Path::new("p.yaml"), text).unwrap_or_else(|error| panic!("{error}"))
}

/// The file has one warning, with these words, at this line.
#[track_caller]
fn warns(file: &ProgramInFile, line: usize, words: &str) {
    let all: Vec<_> = file
        .warnings_in_shadow()
        .iter()
        .map(ToString::to_string)
        .collect();
    let fits = |it: &String| it.starts_with(&format!("p.yaml:{line}: ")) && it.contains(words);
    assert!(all.len() == 1 && fits(&all[0]), "{line}: {words}: {all:#?}");
}

/// With this line 11.
fn with(clause: &str) -> String {
    format!("{PLAIN}    {clause}\n")
}

fn with_days(days: &str) -> String {
    with(&format!(
        "rotation: {{digit: birth-year, days: {{{days}}}}}"
    ))
}

fn in_taiwan(text: &str) -> String {
    text.replace("KR-RRN", "TW-NID").replace("Seoul", "Taipei")
}

fn ms(instant: &str) -> i64 {
    instant.parse::<Timestamp>().unwrap().as_millisecond()
}

fn first_start_ms(file: &ProgramInFile) -> i64 {
    file.program().rules()[0].effective_from_ms
}

#[test]
fn sound_programs_have_no_warning() {
    for text in [
        include_str!("../../../programs/kr-mask-2020.yaml"),
        include_str!("../../../programs/tw-mask-2020.yaml"),
        include_str!("../../../config/program.yaml"),
        include_str!("../../../../tests/repo/reference/program.yaml"),
        PLAIN,
        &PLAIN.replace("T00:00", "T00:00+09:00"),
        &with_days(FIVE_DAYS),
        &with(r#"limits: [{born: "..1930", limit: 5}, {born: "..1940", limit: 3}]"#),
        &(with("proxies: [{ground: age}]") + &NEXT_RULE.replace('}', ", proxies: []}")),
    ] {
        let warnings = file(text).warnings_in_shadow();
        assert!(warnings.is_empty(), "{warnings:#?}");
    }
}

#[test]
fn each_doubt_is_named_with_its_line() {
    let changed = |from: &str, to: &str| PLAIN.replacen(from, to, 1);
    let dates = |first: &str, last: &str| format!("{{dates: {{first: {first}, last: {last}}}}}");
    let in_berlin = |from| {
        let text = changed("2027-01-04T00:00", from).replace("KR-RRN", "VOUCHER");
        text.replace("Asia/Seoul", "Europe/Berlin")
    };
    let open_holidays = with_days(FIVE_DAYS).replace("digit:", "holidays_open: true, digit:");
    let children = r#"limits: [{born: "2015..", limit: 4}]"#;
    #[rustfmt::skip]
    let cases = [
        (changed("T00:00", "T00:00+00:00"), 6, "`from` is 2027-01-04T09:00 in Asia/Seoul"),
        (changed("T00:00", "T00:00[Asia/Taipei]"), 6, "`from` is 2027-01-04T01:00"),
        (changed("T00:00", "T00:00[Asia/Nowhere]"), 6, "is ignored"),
        (in_berlin("2027-03-28T02:30"), 6, "it is read as 2027-03-28T03:30"),
        (in_berlin("2027-10-31T02:30"), 6, "occurs twice"),
        (changed("2027", "2207"), 6, "the year 2207"),
        (PLAIN.to_owned() + &NEXT_RULE.replace("2027", "2072"), 11, "the year 2072"),
        (changed("Asia/Seoul", "Etc/GMT+9"), 2, "UTC-09:00"),
        (changed("Asia/Seoul", "UTC"), 2, "not the time of the country"),
        (changed("id_schemes", "# id_schemes"), 1, "has no `id_schemes`"),
        (changed("largest_sale: 5", "largest_sale: 20"), 8, "20 instead of 2"),
        (changed("limit: 2", "limit: 6").replace("split", "single"), 8, "nobody can get the limit of 6"),
        (changed("calendar-week", &dates("2027-01-01", "2027-01-03")), 9, "before it begins"),
        (changed("calendar-week", &dates("2027-01-05", "2027-01-06")) + NEXT_RULE, 9, "rule b replaces it"),
        (changed("calendar-week", &dates("2027-01-04", "2027-01-06T12:00")), 9, "the whole day 2027-01-06"),
        (with("state: shadow"), 4, "nothing is ever sold"),
        (with("closed: true") + NEXT_RULE, 11, "`limit` has no effect"),
        (with("site_types: []"), 11, "every type of site may sell"),
        (with("site_types:\n      - \"01\"\n      - \"10\""), 13, "the site type 10"),
        (with("proxy_day: either"), 11, "`proxy_day` has no effect"),
        (with(r#"limits: [{born: "..60", limit: 4}]"#), 11, "read as the year 60"),
        (with(r#"limits: [{born: "2051..", limit: 4}]"#), 11, "matches only people born after"),
        (with(r#"limits: [{born: "..", limit: 4}]"#), 11, "nobody gets `limit: 2`"),
        (with(r#"limits: [{born: "..1940", limit: 3}, {born: "..1930", limit: 5}]"#), 11, "never applies"),
        (with(r#"limits: [{born: "1990..2002", limit: 3}, {born: "2002..", limit: 5}]"#), 11, "born in 2002 get 3, not 5"),
        (with(r#"proxies: [{ground: age, born: "65.."}]"#), 11, "read as the year 65"),
        (with("proxies: [{ground: age, born: }]"), 11, "every year of birth"),
        (with("proxies: [{ground: age, note: as for 850504-1991415}]"), 11, "looks like a national ID"),
        (with("proxies: [{ground: age}]") + NEXT_RULE, 12, "nobody may buy for another person"),
        (with(children) + NEXT_RULE, 12, "does not inherit the `limits`"),
        (in_taiwan(&with(children)), 11, "TW-NID gives no year of birth"),
        (in_taiwan(&with(r#"proxies: [{ground: age, born: "2015.."}]"#)), 11, "whatever `born` says"),
        (in_taiwan(&with_days(FIVE_DAYS)), 11, "on every day"),
        (with_days(FIVE_DAYS).replace("birth-year", "id").replace("KR-RRN", "VOUCHER"), 11, "no last digit"),
        (with_days(""), 11, "restricts no day"),
        (with_days(&format!("{FIVE_DAYS}, sun: ")), 11, "`sun` is empty"),
        (with_days(&FIVE_DAYS.replace(", 0", "")), 11, "ends in 0 are not listed"),
        (with_days(&FIVE_DAYS.replace(", 0]", "], sat: [1], sun: [2]")), 11, "ends in 0 have no weekday"),
        (with_days(FIVE_DAYS).replace("calendar-week", &dates("2027-01-04", "2027-01-07")), 11, "ends in 0 or 5 have no day"),
        (open_holidays.clone(), 11, "lists no `holidays`"),
        (open_holidays.clone() + "holidays: [2026-02-08]", 12, "no rule has begun"),
        (with_days(FIVE_DAYS) + "holidays: [2027-02-08]", 12, "`holidays` has no effect"),
        (open_holidays + &NEXT_RULE.replace('}', ", rotation: {digit: id, days: {mon: [1]}}}") + "holidays: [2027-02-08]", 13, "rule b lacks"),
        (format!("{PLAIN}products: [{{id: a, name: \" \"}}]"), 11, "the name of product a is required"),
        (format!("{PLAIN}products:\n- {{id: a, name: Kit}}\n- {{id: b, name: Kit}}"), 13, "cannot tell them apart"),
    ];
    for (text, line, words) in cases {
        warns(&file(&text), line, words);
    }
}

#[test]
fn a_new_program_must_name_its_id_schemes() {
    let unnamed = PLAIN.replace("id_schemes", "# id_schemes");
    let refusal = parse(Path::new("p.yaml"), &unnamed)
        .unwrap_err()
        .to_string();
    assert!(
        refusal.starts_with("p.yaml:1: a new program needs `id_schemes`"),
        "{refusal}"
    );
    let stored = [file(PLAIN).program().clone()];
    let again = file(&unnamed).check_against(&stored, None, 0).unwrap();
    assert_eq!(again.program(), &stored[0]);
}

/// The options without which `text` does not join a cluster that has `stored`.
fn losses(stored: &str, text: &str) -> Vec<String> {
    let stored = [file(stored).program().clone()];
    let checked = file(text).check_against(&stored, None, 0).unwrap();
    let open = hazard::checkboxes(checked.review(&[]).hazards).into_iter();
    open.map(|(option, _)| option).collect()
}

#[test]
fn only_the_version_that_brings_a_loss_is_stopped_for_it() {
    let no_day = with_days(&FIVE_DAYS.replace(", 0]", "], sat: [1], sun: [2]"));
    let in_shadow = format!("{no_day}    state: shadow\n");
    assert_eq!(losses(PLAIN, &no_day), ["--accept shut-out"]);
    assert_eq!(losses(&in_shadow, &no_day), ["--accept shut-out"]);
    assert_eq!(losses(PLAIN, &in_shadow), [""; 0]);
    assert_eq!(losses(&no_day, &format!("{no_day}{NEXT_RULE}")), [""; 0]);
    let aged = with(r#"limits: [{born: "..60", limit: 4}]"#);
    assert_eq!(losses(PLAIN, &aged), ["--accept shut-out"]);
    assert!(file(&no_day).review(&[]).warnings.is_empty());

    let founding = |text| for_founding(Path::new("p.yaml"), text).map_err(|it| it.to_string());
    let refusal = founding(&no_day).unwrap_err();
    assert!(refusal.contains("p.yaml:11: rule a: people"), "{refusal}");
    assert!(founding(PLAIN).is_ok() && founding(&in_shadow).is_ok());

    let abroad = PLAIN.replace("Asia/Seoul", "UTC");
    assert!(
        founding(&abroad)
            .unwrap_err()
            .contains("time of the country")
    );
    assert_eq!(losses(&abroad, &abroad), [""; 0]);

    let shorter = format!("{PLAIN}erase_after_days: 42\n");
    assert_eq!(losses(PLAIN, &shorter), ["--accept erased-sales"]);
    assert_eq!(losses(&shorter, &shorter), [""; 0]);
    assert_eq!(losses(&shorter, PLAIN), [""; 0]);
}

#[test]
fn a_new_program_is_stopped_only_if_it_gives_somebody_a_second_ration() {
    let flour = |id: &str, class: &str| {
        format!(
            "id: {id}\ntime_zone: Asia/Taipei\nid_schemes: [VOUCHER]\nclasses: [poor, general]\nproducts: [{{id: flour, name: Flour}}]\nrules:\n\
             - {{id: a, from: 2027-01-01T00:00, largest_sale: 40, allow: [{{for: [{class}], amount: 40, per: month}}]}}\n"
        )
    };
    let (poor, mistyped) = (flour("aid", "poor"), flour("iad", "poor"));
    let ended = format!("{poor}- {{id: end, from: 2027-06-01T00:00, closed: true}}\n");
    for (stored, text, is_stopped) in [
        (&*poor, mistyped.clone(), true),
        (&poor, flour("all", "other"), true),
        (&ended, mistyped.clone(), true),
        (PLAIN, PLAIN.replace("kits", "kitz"), true),
        (&poor, poor.clone(), false),
        (&poor, flour("dearer", "general"), false),
        (&poor, mistyped.replace("id: flour", "id: rice"), false),
        (&poor, mistyped.replace("VOUCHER", "TW-NID"), false),
        (&ended, mistyped.replace("2027-01", "2027-06"), false),
        (PLAIN, PLAIN.replace("kits", "soap"), false),
    ] {
        let expected = Vec::from_iter(is_stopped.then_some("--accept second-ration"));
        assert_eq!(losses(stored, &text), expected, "{text}");
    }
    // The stop comes when a shadow rule is put in force, and only once.
    let program = |text: &str| file(text).program().clone();
    let in_shadow = mistyped.replace("{id: a,", "{id: a, state: shadow,");
    for (before, stops) in [(&in_shadow, 1), (&mistyped, 0)] {
        let review = crate::review(
            &program(&mistyped),
            &[program(&poor), program(before)],
            0,
            &[],
        );
        assert_eq!(review.hazards.len(), stops);
    }
    assert!(!serves_unregistered(file(&poor).program(), 0));
    assert!(serves_unregistered(file(PLAIN).program(), 0));
}

#[test]
fn a_doubt_behind_an_alias_has_the_line_of_the_alias() {
    let text =
        with("site_types: &types [\"10\"]") + &NEXT_RULE.replace('}', ", site_types: *types}");
    let lines: Vec<_> = file(&text)
        .warnings_in_shadow()
        .iter()
        .map(|it| it.line)
        .collect();
    assert_eq!(lines, [Some(11), Some(12)]);
}

#[test]
fn an_offset_moves_a_stored_rule_only_while_there_is_time() {
    let stored = [file(PLAIN).program().clone()];
    let with_offset = PLAIN.replace("T00:00", "T00:00+00:00");
    let at = |now| file(&with_offset).among(&stored, ms(now));

    let in_time = at("2027-01-03T23:00+09:00");
    assert_eq!(first_start_ms(&in_time), ms("2027-01-04T00:00Z"));
    warns(&in_time, 6, "earlier releases ignored the offset");
    for now in ["2027-01-04T03:00+09:00", "2027-06-01T00:00+09:00"] {
        let begun = at(now);
        assert_eq!(begun.program(), &stored[0]);
        warns(
            &begun,
            6,
            "too late to move it; write `from: 2027-01-04T00:00`",
        );
    }
    let corrected = [in_time.program().clone()];
    let again = file(&with_offset).among(&corrected, ms("2027-06-01T00:00Z"));
    assert_eq!(again.program(), &corrected[0]);
}

#[test]
fn a_file_that_is_in_order_only_without_its_offsets_still_applies() {
    let file = file(&(PLAIN.replace("T00:00", "T00:00+00:00") + NEXT_RULE));
    assert_eq!(first_start_ms(&file), ms("2027-01-04T00:00+09:00"));
    warns(&file, 6, "out of order");
}

#[test]
fn a_file_is_compared_with_the_programs_of_the_cluster() {
    let products = |first: &str, second: &str| {
        format!("{PLAIN}products:\n- {{id: {first}, name: A}}\n- {{id: {second}, name: B}}\n")
    };
    let stored = [file(&products("adult", "child")).program().clone()];
    let mut reordered = file(&products("child", "adult")).among(&stored, 0);
    reordered.question_as_successor(&stored[0], 0);
    warns(&reordered, 12, "list adult first");

    let other = file(&products("soap", "child").replace("kits", "other"));
    warns(
        &other.among(&stored, 0),
        13,
        "program kits sells the same goods",
    );
}

#[test]
fn notes_are_composed_unless_the_cluster_has_them_in_parts() {
    let in_parts = "\u{1100}\u{1161}";
    let text = with(&format!("proxies: [{{ground: age, note: {in_parts}}}]"));
    let mut draft = file(&text).program().to_draft();
    assert_eq!(draft.rules[0].proxies[0].note, "가");
    draft.rules[0].proxies[0].note = in_parts.to_owned();
    let stored = [Program::new(draft).unwrap()];
    assert_eq!(file(&text).among(&stored, 0).program(), &stored[0]);
}
