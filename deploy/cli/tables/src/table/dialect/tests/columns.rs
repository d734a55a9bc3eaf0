//! Stray columns, with and without a saved dialect.

use rand::{
    RngExt as _, SeedableRng as _,
    rngs::StdRng,
    seq::{IndexedRandom as _, SliceRandom as _},
};

use super::*;

/// Headers, each with cells that such a column has. Today is 4 March 2026.
const HARMLESS: [(&str, &[&str]); 14] = [
    (
        "date of issue",
        &["2026-03-05", "04/03/2026", "2025-01-31T00:00:00Z"],
    ),
    ("registration date", &["04/03/2026", "25/02/2026"]),
    ("fecha de alta", &["04/03/2026", "12/01/2026"]),
    ("next inspection", &["2027-01-31", "31/01/2027"]),
    ("date of birth", &["01/07/80", "1980-07-01"]),
    ("member since", &["12/01/2026", "2020-01-01"]),
    ("persons", &["1", "4"]),
    ("miembros", &["1", "4"]),
    ("holder", &["Sample", "Sample 2"]),
    ("plate", &["AB-1234"]),
    ("category", &["private", "M1"]),
    ("assigned to", &["Office 12"]),
    ("postcode", &["50667"]),
    ("phone", &["555123"]),
];

/// Each of these stops a file until an option decides.
const DOUBTFUL: [(&str, &[&str]); 6] = [
    (
        "expiry date",
        &["2026-01-31 00:00:00-05", "end of March", "1769817600"],
    ),
    ("registration expiry", &["2020-01-31"]),
    ("permit end", &["2026-01-31T00:00:00Z"]),
    ("son gün", &["2027-01-31"]),
    ("card_number", &["458722"]),
    ("clase", &["large"]),
];

const CLEAN: &str = "100001 small 1 | 100001 small 1";

/// Two rows of one holder, with these further columns, in any order.
fn file(strays: &[(&str, &[&str])], rng: &mut StdRng) -> String {
    let mut columns = [&[("id", &["100001"][..]), ("class", &["small"])], strays].concat();
    columns.shuffle(rng);
    let header: Vec<_> = columns.iter().map(|it| it.0).collect();
    let mut row = || {
        columns
            .iter()
            .map(|it| *it.1.choose(rng).unwrap())
            .collect::<Vec<_>>()
            .join(",")
    };
    format!("{}\n{}\n{}\n", header.join(","), row(), row())
}

fn saved_from(text: &str, given: TableOptions) -> TableOptions {
    read(Reader::Register, LIMA, text.as_bytes(), &given)
        .unwrap()
        .1
        .added_to(given)
}

fn with(dialect: &TableOptions, text: &str) -> String {
    read(Reader::Register, LIMA, text.as_bytes(), dialect)
        .map_or_else(|refusal| refusal, |(rows, _)| rows.join(" | "))
}

#[test]
fn stray_columns_are_asked_about_once_and_then_never_stop_a_job() {
    let anything: Vec<_> = HARMLESS
        .iter()
        .chain(&DOUBTFUL)
        .flat_map(|it| it.1)
        .copied()
        .chain(["", "#N/A", "??"])
        .collect();
    for seed in 0..300 {
        let rng = &mut StdRng::seed_from_u64(seed);
        let mut strays: Vec<_> = HARMLESS
            .into_iter()
            .filter(|_| rng.random_bool(0.4))
            .collect();
        let mut given = TableOptions::default();
        assert_eq!(with(&given, &file(&strays, rng)), CLEAN, "seed {seed}");

        let doubtful = *DOUBTFUL.choose(rng).unwrap();
        strays.push(doubtful);
        let first = file(&strays, rng);
        assert_has(&with(&given, &first), &format!("={}\"", doubtful.0));
        given.ignore_columns.push(doubtful.0.to_owned());

        let dialect = TableOptions {
            refuse_unknown_columns: rng.random(),
            ..saved_from(&first, given)
        };
        let later: Vec<_> = strays.iter().map(|it| (it.0, &anything[..])).collect();
        assert_eq!(with(&dialect, &file(&later, rng)), CLEAN, "seed {seed}");
    }
}

#[test]
fn two_columns_that_agree_raise_no_question() {
    let text = "id,card_number,class,category,until,last day\n100001,100-001,large,Large household,2026-07-01,01/07/2026\n";
    assert_eq!(with(&options(""), text), "100001 large 1 2026-07-01");
}

#[test]
fn a_saved_dialect_notices_a_changed_header() {
    let dialect = saved_from(
        "card_number,class,until,name\n100001,small,,Sample\n",
        options(""),
    );
    let widened = "id,card_number,class,until,x\n200002,100001,small,,1\n";
    assert_has(
        &with(&dialect, widened),
        "--ignore-column \"id\" --ignore-column \"x\"",
    );
    let ignoring = TableOptions {
        ignore_columns: vec!["id".to_owned(), "x".to_owned()],
        ..dialect.clone()
    };
    assert_eq!(with(&ignoring, widened), "100001 small 1");
    assert_has(
        &with(&dialect, "card_number,class,x\n100001,small,2020-01-01\n"),
        "--column \"until=x\"",
    );
    // Another kind of table still reads `name`.
    assert!(
        read(
            Reader::Landmarks,
            LIMA,
            b"name,lat,lon\nNorth,1.5,2.5\n",
            &dialect
        )
        .is_ok()
    );
}

#[test]
fn an_empty_column_of_last_days_is_not_ignored_unasked() {
    let dialect = saved_from("id,class,expiry\n100001,small,\n", options(""));
    assert_eq!(
        with(&dialect, "id,class,expiry\n100001,small,\n"),
        "100001 small 1"
    );
    assert_has(
        &with(&dialect, "id,class,expiry\n100001,small,2026-01-31\n"),
        "--column \"until=expiry\"",
    );
}
