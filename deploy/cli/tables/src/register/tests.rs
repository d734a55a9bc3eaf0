#![allow(clippy::unwrap_used, reason = "tests")]

use jiff::civil::Date;
use quorate_proto::admin::Entitlement;

use super::*;
use crate::table::tests::encoded;

const HEADER: &str = "id,class,members,until,then\n";

/// Each row as `line id class members until then`, and the findings.
fn read_as(context: &RegisterContext, bytes: &[u8]) -> Result<(Vec<String>, Findings), TableError> {
    let mut rows = Vec::new();
    let findings = read(bytes, context, |row| {
        let (id, it) = (
            row.citizen.unwrap(),
            Entitlement::from(&row.values.unwrap()),
        );
        let text = format!(
            "{} {} {} {} {} {}",
            row.line, id.number, it.class, it.members, it.until, it.then
        );
        rows.push(text.trim_end().to_owned());
        ControlFlow::Continue(())
    })?;
    Ok((rows, findings))
}

fn read_text(shapes: &[&str], text: &str) -> (Vec<String>, Findings) {
    read_as(
        &sample::context(&sample::program(shapes, true)),
        text.as_bytes(),
    )
    .unwrap()
}

/// The ID as it is sent, or why it is refused.
fn id(shape: &str, cell: &str) -> String {
    let (rows, findings) = read_text(&[shape], &format!("{HEADER}\"{cell}\",small,1,,\n"));
    match &rows[..] {
        [row] => row.split(' ').nth(1).unwrap().to_owned(),
        _ => findings.bad_lines[0].message.clone(),
    }
}

#[test]
fn rows_are_read_as_people_save_them() {
    let program = sample::program(&["A{2,3}9{4}"], true);
    let text = "Register\r\nPlate;Category;Household size;Valid until;Then\r\n\
        cab-1234;SMALL;3,00;14.05.2026;Large household\r\nKA 0001;other;1;;\r\n";
    for (name, bytes) in encoded(text) {
        let (rows, findings) = read_as(&sample::context(&program), &bytes).unwrap();
        assert_eq!(
            rows,
            ["3 CAB1234 small 3 2026-05-14 large", "4 KA0001 other 1"],
            "{name}"
        );
        assert_eq!(findings.bad_count, 0, "{name}");
    }
}

#[test]
fn a_column_that_is_absent_gives_no_value_and_an_empty_cell_gives_an_empty_one() {
    let program = sample::program(&["9{6}"], false);
    let context = sample::context(&program);
    let values = |text: &str| {
        let mut values = Vec::new();
        let findings = read(text.as_bytes(), &context, |row| {
            values.extend(row.values);
            ControlFlow::Continue(())
        });
        (
            values.pop(),
            findings.unwrap().bad_lines.pop().map(|it| it.column),
        )
    };
    let bare = RowValues {
        class: "small".to_owned(),
        ..RowValues::default()
    };
    let full = RowValues {
        members: Some(1),
        first_day: Some("2020-04-01".to_owned()),
        until: Some(String::new()),
        ..bare.clone()
    };
    assert_eq!(values("id,class\n123456,small\n"), (Some(bare), None));
    let header = "id,class,members,valid from,until\n";
    assert_eq!(
        values(&format!("{header}123456,small,,2020-04-01,\n")),
        (Some(full), None)
    );
    let reversed = format!("{header}123456,small,,2020-04-01,2020-03-31\n");
    assert_eq!(values(&reversed), (None, Some("first_day")));
}

#[test]
fn a_bad_row_is_named_by_line_and_column_and_none_of_its_cells_is_repeated() {
    let rows = [
        ("90817,small,1,,", "id"),
        (",small,1,,", "id"),
        ("908172,908172,1,,", "class"),
        ("908172,,1,,", "class"),
        ("908172,small,908172,,", "members"),
        ("908172,small,0,,", "members"),
        ("908172,small,,,", "members"),
        ("908172,small,2.5,,", "members"),
        ("908172,small,1,908172,", "until"),
        ("908172,small,1,30/02/2027,", "until"),
        ("908172,small,1,2027-02-01,908172", "then"),
        ("908172,small,1,,large", "then"),
    ];
    for (row, column) in rows {
        let (good, findings) = read_text(&["9{6}"], &format!("{HEADER}{row}\n123456,large,2,,\n"));
        assert_eq!(good, ["3 123456 large 2"], "{row}");
        let bad = &findings.bad_lines[0];
        assert_eq!((bad.line, bad.column), (2, column), "{row}");
        assert!(!bad.message.contains("9081"), "{bad}");
    }
}

#[test]
fn what_a_spreadsheet_has_done_to_an_id_is_named() {
    for (shape, cell, cause) in [
        ("9{12}", "1.23E+11", "1.23E+11"),
        ("9{12}", "4,56789E+11", "1.23E+11"),
        ("X{6}", "4.56E11", "1.23E+11"),
        ("9{12}", "4567891234", "leading zeros"),
        ("9{13}", "456789000000", "ends in zeros"),
        ("9{10,12}", "4567891234.0", "after the point"),
        ("9{12}", "4567-891234", "form of this kind"),
    ] {
        let said = id(shape, cell);
        assert!(
            said.contains(cause) && !said.contains("456"),
            "{cell}: {said}"
        );
    }
    for cell in [
        "4567891234",
        "'4567891234",
        "4,567,891,234",
        "4567891234.00",
        "4.567.891-234",
    ] {
        assert_eq!(id("9{10}", cell), "4567891234", "{cell}");
    }
}

#[test]
fn two_rows_of_one_holder_are_noted_if_they_differ() {
    let rows = "AB-1,small,1,,\nAB-2,small,1,,\nab 1,large,1,,\nAB2,Small,1,,\n";
    let program = sample::program(&["A{2}9"], true);
    let context = sample::context(&program);
    let (text, mut taken) = (format!("{HEADER}{rows}AB3,small,1,,\n"), Vec::new());
    let source = Source::from(text.as_bytes());
    let findings = Repeats::find(&source, &context, Date::ZERO)
        .unwrap()
        .read(source, &context, |row| {
            taken.push(format!("{} {}", row.line, row.values.unwrap().class));
            ControlFlow::Continue(())
        })
        .unwrap();
    assert_eq!(taken, ["4 large", "5 small", "6 small"]);
    assert_eq!((findings.repeats, findings.notes().len()), (2, 0));
    assert!(findings.suspicions[&Damage::Contradictions].ends_with(": 2 and 4"));
}

#[test]
fn only_the_column_own_site_names_sites() {
    let program = sample::program(&["9{6}"], true);
    let context = sample::context(&program);
    let sites = |header: &str| {
        let rows = "123456,small,1,0102\n123457,small,1,\n123458,small,1,Main Street\n";
        let (text, mut sites) = (format!("id,class,members,{header}\n{rows}"), Vec::new());
        let source = Source::from(text.as_bytes());
        let repeats = Repeats::find(&source, &context, Date::ZERO).unwrap();
        let findings = repeats.read(source, &context, |row| {
            sites.extend(row.additions.and_then(|it| it.own_site));
            ControlFlow::Continue(())
        });
        let findings = findings.unwrap();
        (sites, findings.bad_count, findings.notes().concat())
    };
    let (read, bad, _) = sites("Own site");
    assert_eq!((read, bad), (vec!["0102".to_owned(), String::new()], 1));
    let (read, bad, notes) = sites("site");
    assert_eq!(
        (read.len(), bad, &*notes),
        (0, 0, "the column `site` is not read")
    );
}

#[test]
fn an_id_that_is_written_like_a_date_is_noted() {
    let notes = |id| {
        read_text(&["9{8}"], &format!("{HEADER}{id},small,1,,\n"))
            .1
            .notes()
            .len()
    };
    assert_eq!(
        ["01/12/2024", "2024-12-01", "20241201", "4587-22-13"].map(notes),
        [1, 1, 0, 0]
    );
}

#[test]
fn a_last_day_that_stands_for_none_is_suspected() {
    let (_, findings) = read_text(&["A{2}9"], &format!("{HEADER}AB1,small,1,1999-12-31,\n"));
    assert!(findings.suspicions[&Damage::OddLastDays].contains("may stand for none"));
}

#[test]
fn a_file_of_rounded_ids_is_suspected_although_each_is_valid() {
    let signs = |end: &str| {
        let rows = (0..6).map(|n| format!("12345678901234{n}{end},small,1,,\n"));
        let text = format!("{HEADER}{}", rows.collect::<String>());
        read_text(&["9{16}"], &text).1.suspicions
    };
    assert!(signs("0")[&Damage::RoundIds].starts_with("6 of 6 IDs end in zeros"));
    assert!(signs("7").is_empty());
}

#[test]
fn a_file_that_is_cut_off_anywhere_changes_no_row_without_a_word() {
    let text =
        format!("{HEADER}123456,large,12,2027-01-15,small\n654321,large,34,2027-02-28,small\n");
    let (whole, _) = read_text(&["9{5,6}"], &text);
    for length in HEADER.len()..text.len() {
        let (rows, findings) = read_text(&["9{5,6}"], &text[..length]);
        let is_noted = findings.notes().iter().any(|it| it.contains("cut off"));
        assert!(whole.starts_with(&rows) || is_noted, "{rows:?}");
        // A row whose last cell is missing looks complete.
        let is_kept = |(row, whole): (&String, &String)| {
            whole.trim_end_matches(" small") == row || whole == row
        };
        assert!(rows.iter().zip(&whole).all(is_kept), "{rows:?}");
    }
}

#[test]
fn a_column_is_required_if_the_program_depends_on_it() {
    let refusal = |counts_members, text: &str| {
        let program = sample::program(&["9{6}"], counts_members);
        let read = read_as(&sample::context(&program), text.as_bytes());
        read.err().map(|error| error.to_string())
    };
    assert_eq!(refusal(false, "id,class\n123456,small\n"), None);
    assert!(
        refusal(true, "id,class\n123456,small\n")
            .unwrap()
            .contains("`members`")
    );
    assert!(
        refusal(false, "id,members\n123456,2\n")
            .unwrap()
            .contains("`class`")
    );
}

#[test]
fn a_built_in_scheme_is_read_as_in_a_paper_list() {
    let text = b"id,class\n102031970011,small\n8.00122E+12,small\n\"8,00122E+12\",small\n";
    let program = sample::program(&["9"], false);
    let context = RegisterContext {
        scheme: "KR-RRN",
        ..sample::context(&program)
    };
    let (rows, findings) = read_as(&context, text).unwrap();
    assert_eq!(rows, ["2 0102031970011 small 1"]);
    for bad in &findings.bad_lines[..2] {
        assert!(bad.message.contains("lost digits"));
    }
}

#[test]
fn reading_ends_when_the_caller_has_had_enough() {
    let program = sample::program(&["9{6}"], true);
    let context = sample::context(&program);
    let text = format!("{HEADER}{}bad\n", "123456,small,1,,\n".repeat(5));
    let mut taken = 0;
    let findings = read(text.as_bytes(), &context, |_| {
        taken += 1;
        ControlFlow::Break(())
    });
    assert_eq!((taken, findings.unwrap().bad_count), (1, 0));
}
