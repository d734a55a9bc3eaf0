//! The facts of tables and CSV: the position of each column. A new column passes only at the end.

use super::facts::Facts;

const BYTE_ORDER_MARK: char = '\u{feff}';

/// Adds the columns of a CSV, and whether a byte order mark precedes them.
pub(crate) fn add_csv(facts: &mut Facts, subject: &str, text: &str) {
    let Some(header) = text.lines().next() else {
        return;
    };
    let article = if header.starts_with(BYTE_ORDER_MARK) {
        "a"
    } else {
        "no"
    };
    facts.add(subject, format!("has {article} byte order mark"));
    for (name, number) in header
        .trim_start_matches(BYTE_ORDER_MARK)
        .split(',')
        .zip(1..)
    {
        facts.add(subject, format!("column {number:02} is {name}"));
    }
}

/// Adds the columns of each table in a text for people. A table is named by its first column.
pub(crate) fn add_tables(facts: &mut Facts, subject: &str, text: &str) {
    for header in text
        .split("\n\n")
        .filter_map(|paragraph| paragraph.lines().find_map(header))
    {
        for (name, number) in header.iter().zip(1..) {
            facts.add(
                subject,
                format!("table {}: column {number:02} is {name}", header[0]),
            );
        }
    }
}

/// A header has several names in capitals, with at least two spaces between them.
fn header(line: &str) -> Option<Vec<&str>> {
    let names: Vec<_> = line
        .split("  ")
        .map(str::trim)
        .filter(|it| !it.is_empty())
        .collect();
    let is_name =
        |name: &&str| name.contains(char::is_uppercase) && !name.contains(char::is_lowercase);
    (names.len() > 1 && names.iter().all(is_name)).then_some(names)
}

#[test]
fn a_column_can_only_be_appended() {
    let breaks = |add: fn(&mut Facts, &str, &str), texts: [&str; 2]| {
        let [released, today] = texts.map(|text| {
            let mut facts = Facts::default();
            add(&mut facts, "stock", text);
            facts
        });
        released.breaks(&today)
    };
    let table = "A shop\n\nPRODUCT  ON HAND\nMASK     NONE";
    assert!(breaks(add_tables, [table, "PRODUCT     ON HAND  HELD"]).is_empty());
    assert_eq!(
        breaks(add_tables, [table, "PRODUCT  HELD  ON HAND"]),
        [("gone", "stock | table PRODUCT: column 02 is ON HAND".into())]
    );
    assert!(breaks(add_csv, ["a,b\r\n1,2", "a,b,c"]).is_empty());
    assert_eq!(
        breaks(add_csv, ["a,b", "a,c,b"]),
        [("gone", "stock | column 02 is b".into())]
    );
    assert_eq!(
        breaks(add_csv, ["a,b", "\u{feff}a,b"]),
        [("gone", "stock | has no byte order mark".into())]
    );
}
