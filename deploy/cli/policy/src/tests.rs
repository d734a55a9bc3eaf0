#![allow(clippy::unwrap_used, reason = "tests")]

use quorate_proto::{id_scheme::IdScheme, program::BirthYears};

use super::*;
use crate::draft::years;

const KR: &str = include_str!("../../../programs/kr-mask-2020.yaml");
const TW: &str = include_str!("../../../programs/tw-mask-2020.yaml");
const SAMPLE: &str = include_str!("../../../config/program.yaml");

fn read(text: &str) -> Result<Program, String> {
    parse(Path::new("p.yaml"), text).map_err(|error| error.to_string())
}

#[test]
fn the_shipped_programs_are_valid() {
    for (text, id, rules) in [
        (KR, "kr-mask-2020", 12),
        (TW, "tw-mask-2020", 4),
        (SAMPLE, "mask", 2),
    ] {
        let program = read(text).unwrap();
        assert_eq!((program.id().as_str(), program.rules().len()), (id, rules));
    }
}

#[test]
fn taiwan_allows_one_purchase_in_a_window() {
    let program = read(TW).unwrap();
    let mut open = program.rules().iter().filter(|rule| !rule.closed);
    assert!(open.all(|rule| rule.single_visit));
}

#[test]
fn errors_name_the_file_the_line_and_the_nearest_key() {
    let broken = |from: &str, to: &str| read(&SAMPLE.replacen(from, to, 1)).unwrap_err();
    let mistyped = broken("largest_sale: 2", "largest_sales: 2");
    assert!(mistyped.starts_with("p.yaml:"), "{mistyped}");
    assert!(
        mistyped.contains("did you mean `largest_sale`?"),
        "{mistyped}"
    );
    for (from, to, words) in [
        ("limit: 2", "limit: two", "p.yaml:"),
        (
            "limit: 2",
            "limit: 20 litres",
            "a whole number without a unit",
        ),
        ("limit: 2", "limit: [2]", "a single value"),
        (
            "limit: 2",
            "limit: 2\n    limit: 3",
            "key `limit` is written twice",
        ),
        ("limit: 2", "limit: 2\n    closed: soon", "true or false"),
        ("limit: 2", "limit: 2\n    limits: [2]", "keys with values"),
        ("calendar-week", "{rolling_days: 300}", "a number of days"),
        ("limit: 2", "limit:2", "look for a missing space"),
        ("[KR-RRN]", "KR-RRN", "a list in brackets"),
        ("id: mask", "id: Mask", "use lower-case letters"),
        (
            "    limit: 2\n",
            "",
            "p.yaml:12: rule 2020-03-09: `limit` is missing",
        ),
        ("Asia/Seoul", "Asia/Nowhere", "`time_zone`"),
        ("[KR-RRN]", "[KR-SSN]", "`id_schemes`"),
        ("2020-03-09T00:00", "9 March", "`from`: \"9 March\" is no"),
        (
            "limit: 2",
            "limit: 0",
            "p.yaml:15: rule 2020-03-09: the limit",
        ),
        ("2020-04-27T", "2020-03-08T", "p.yaml:23: rule 2020-04-27"),
        (
            "visit: split",
            "visit: often",
            "unknown value `often`; expected one of `single`, `split`",
        ),
        ("id: mask", "id:", "p.yaml:5: a value is missing"),
        ("id: mask", "", "missing key `id`"),
        ("visit: split", "visit: [", "p.yaml:"),
        (
            "window: calendar-week",
            "window: {rolling_days: 32}",
            "rule 2020-03-09: the window",
        ),
    ] {
        let fault = broken(from, to);
        assert!(fault.contains(words), "{fault:?} does not say {words:?}");
    }
}

#[test]
fn a_file_without_id_schemes_never_widens_the_stored_ones() {
    let path = Path::new("p.yaml");
    let named = include_str!("../../../config/program.yaml");
    let stored = parse(path, named).unwrap();
    let unnamed = named.replace("id_schemes:", "# id_schemes:");
    let file = || ProgramInFile::parse(path, &unnamed).unwrap();
    assert_eq!(
        file().among(std::slice::from_ref(&stored), 0).program(),
        &stored
    );
    assert_eq!(file().program().id_schemes(), IdScheme::IMPLIED);
}

#[test]
fn ranges_of_years_are_parsed() {
    let born = |first, last| BirthYears { first, last };
    for (text, expected) in [
        ("2002..", born(Some(2002), None)),
        ("..1940", born(None, Some(1940))),
        ("2002..2009", born(Some(2002), Some(2009))),
        ("1987", born(Some(1987), Some(1987))),
    ] {
        assert_eq!(years(text), Ok(expected));
    }
    for text in ["", "soon", "2002-2009", "0..", "70000"] {
        assert!(years(text).is_err(), "{text:?}");
    }
}

/// Nested aliases: a few lines that expand to billions of entries.
const ALIASES: &str = "\
a: &a [1, 1, 1, 1, 1, 1, 1, 1, 1]
b: &b [*a, *a, *a, *a, *a, *a, *a, *a, *a]
c: &c [*b, *b, *b, *b, *b, *b, *b, *b, *b]
d: &d [*c, *c, *c, *c, *c, *c, *c, *c, *c]
e: &e [*d, *d, *d, *d, *d, *d, *d, *d, *d]
f: &f [*e, *e, *e, *e, *e, *e, *e, *e, *e]
g: &g [*f, *f, *f, *f, *f, *f, *f, *f, *f]
h: &h [*g, *g, *g, *g, *g, *g, *g, *g, *g]
holidays: *h
";

#[test]
fn any_program_file_is_read_in_bounded_memory() {
    let decoder = quorate_battery::Decoder {
        name: "program-yaml",
        read: |bytes| {
            if let Ok(text) = std::str::from_utf8(bytes) {
                drop(parse(Path::new("p.yaml"), text));
            }
        },
        seeds: vec![
            include_bytes!("../../../programs/kr-mask-2020.yaml")[..4_000].to_vec(),
            ALIASES.into(),
            "[".repeat(4_000).into(),
        ],
    };
    quorate_battery::battery(&decoder, 4, 500);
}
