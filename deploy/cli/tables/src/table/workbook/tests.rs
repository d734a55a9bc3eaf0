//! Both formats give what a person sees in a sheet.

#![allow(clippy::unwrap_used, reason = "tests")]

mod xls;

use crate::table::{
    Column, Layout, read,
    tests::{Sheet, ods, xlsx},
};

const LAYOUT: Layout = Layout {
    name: "test",
    columns: &[
        Column::required(&["id"], &[]),
        Column::optional(&["until"], &[]),
        Column::optional(&["quantity"], &[]),
    ],
    bytes_max: 1 << 20,
    rows_max: 100,
};

/// Each row that has an ID as `id|until|quantity`, and then the start of each bad line's message.
fn assert_read(sheet: Sheet<'_>, expected: &[&str]) {
    for (format, bytes) in [("xlsx", xlsx(&[("list", sheet)])), ("ods", ods(sheet, 1))] {
        let mut lines = Vec::new();
        let findings = read(bytes[..].into(), &LAYOUT, |row| {
            if row.text(0).is_empty() {
                return Err(row.fault(0, "is empty"));
            }
            lines.push([0, 1, 2].map(|it| row.text(it)).join("|"));
            Ok(())
        });
        for bad in findings.unwrap().bad_lines {
            let cause = bad.message.split([':', ',']).next().unwrap();
            lines.push(format!("line {} {cause}", bad.line));
        }
        assert_eq!(lines, expected, "{format}");
    }
}

#[test]
fn a_number_keeps_the_zeros_of_its_format() {
    assert_read(
        &[
            &["id", "quantity"],
            &["padded 3902", "number 4.199999999999999"],
            &["padded 1234567", "padded 2"],
            &["number 3902"],
        ],
        &["003902||4.2", "1234567||2", "3902||"],
    );
}

#[test]
fn a_quantity_keeps_a_rare_unit_of_its_format() {
    assert_read(
        &[&["id", "quantity"], &["grams 7", "grams 25"]],
        &["7||25 g"],
    );
}

#[test]
fn a_cell_without_its_value_is_refused_where_it_is_used() {
    assert_read(
        &[
            &["id", "until", "remark"],
            &["a", "formula TODAY()"],
            &["number 12345678901234560"],
            &["b", "", "formula 1+1", "formula 1+1"],
            &["c", "", "number 12345678901234560"],
            &["", "", "formula 1+1"],
            &["total", "formula SUM(B2)"],
            &["formula A2"],
        ],
        &[
            "b||",
            "c||",
            "line 2 holds a formula without a result",
            "line 3 holds a number of more than 15 digits",
            "line 8 holds a formula without a result",
        ],
    );
}

#[test]
fn a_merged_cell_is_in_each_of_its_rows_unless_it_is_a_quantity() {
    assert_read(
        &[
            &["id", "until", "quantity"],
            &["a", "merged March", "merged 6"],
            &["b"],
            &["c", "hidden"],
            &["d"],
            &["merged e", "April"],
            &[""],
            &["", "May"],
            &["", "June"],
        ],
        &[
            "a|March|6",
            "b|March|",
            "c|March|",
            "d||",
            "e|April|",
            "e|May|",
            "line 9 is empty",
        ],
    );
}

#[test]
fn a_merged_header_is_in_no_row() {
    assert_read(&[&["id", "merged until"], &["a"]], &["a||"]);
}
