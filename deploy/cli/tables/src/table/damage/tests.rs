//! Each sign of damage, and the sound files that resemble it.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::{
    io::{self, Cursor, Write as _},
    ops::ControlFlow,
};

use zip::{ZipArchive, ZipWriter, write::SimpleFileOptions};

use super::Damage::{self, *};
use crate::{
    Findings, Source, TableOptions,
    limits::NOTES_LISTED_MAX,
    paper_list::{self, PaperList},
    register::{self, sample},
    table::tests::{Sheet, encoded, ods, xlsx},
};

const HOLDERS: Sheet<'_> = &[
    &["id", "class"],
    &["10000001", "small"],
    &["10000002", "small"],
    &["10000003", "small"],
    &["total"],
];

fn read_register(shape: &str, source: Source<'_>) -> Findings {
    let program = sample::program(&[shape], false);
    let context = sample::context(&program);
    register::read(source, &context, |_| ControlFlow::Continue(())).unwrap()
}

fn read_with(bytes: impl AsRef<[u8]>, options: &TableOptions) -> Findings {
    read_register(
        "9{8}",
        Source::from(bytes.as_ref()).options(options.clone()),
    )
}

fn read(bytes: impl AsRef<[u8]>) -> Findings {
    read_with(bytes, &TableOptions::default())
}

fn read_list(shape: &str, ids: &[String]) -> PaperList {
    let program = paper_list::tests::program(&[("rice", "", 0)], shape);
    let lines: Vec<_> = ids
        .iter()
        .map(|id| format!("{id},2020-03-11,09:05,1\n"))
        .collect();
    let text = format!("id,date,time,quantity\n{}", lines.concat());
    paper_list::read(text.as_bytes(), &paper_list::tests::context(&program)).unwrap()
}

fn signs(findings: &Findings) -> Vec<Damage> {
    let notes = findings.notes();
    assert!(
        findings.suspicions.values().all(|it| !notes.contains(it)),
        "{notes:?}"
    );
    findings.suspicions.keys().copied().collect()
}

/// The workbook with this attribute in the elements of the rows with these lines, in every sheet.
fn with_attribute(book: &[u8], element: &str, attribute: &str, lines: &[usize]) -> Vec<u8> {
    let mut parts = ZipArchive::new(Cursor::new(book)).unwrap();
    let mut changed = ZipWriter::new(Cursor::new(Vec::new()));
    for index in 0..parts.len() {
        let part = parts.by_index(index).unwrap();
        let name = String::from_utf8(part.name_raw().to_vec()).unwrap();
        let mut text = io::read_to_string(part).unwrap();
        let starts: Vec<_> = text.match_indices(element).map(|(at, _)| at).collect();
        for start in lines.iter().rev().filter_map(|line| starts.get(line - 1)) {
            text.insert_str(start + element.len(), &format!(" {attribute}"));
        }
        changed
            .start_file(name, SimpleFileOptions::default())
            .unwrap();
        changed.write_all(text.as_bytes()).unwrap();
    }
    changed.finish().unwrap().into_inner()
}

#[test]
fn every_cut_within_a_line_is_suspected_under_the_dialect_of_a_whole_file() {
    let header = "id,class,address\n";
    let whole = format!("{header}10000001,small,Example Road 1\n10000002,large,Example Road 2\n");
    let dialect = read(&whole).dialect.added_to(TableOptions::default());
    for length in header.len()..=whole.len() {
        let text = &whole[..length];
        let expected: &[_] = if text.ends_with('\n') { &[] } else { &[CutOff] };
        for (name, bytes) in encoded(text) {
            let findings = read_with(bytes, &dialect);
            assert_eq!(signs(&findings), expected, "{name}: {text}");
            assert!(
                findings
                    .dialect
                    .added_to(dialect.clone())
                    .ends_with_line_break
            );
        }
    }
}

#[test]
fn a_short_row_is_suspected_only_under_the_dialect_of_whole_rows() {
    let whole = "id,class,until\n10000001,small,\n10000002,large,2031-05-14\n";
    let short = "id,class,until\n10000001,small\n10000002,large,2031-05-14\n";
    for (origin, expected) in [(whole, &[Damage::ShortRows][..]), (short, &[])] {
        let dialect = read(origin).dialect.added_to(TableOptions::default());
        assert_eq!(signs(&read_with(short, &dialect)), expected);
        assert_eq!(signs(&read_with(whole, &dialect)), []);
    }
}

#[test]
fn a_long_row_is_suspected_unless_all_rows_end_with_a_separator() {
    let with_end = |end| {
        read(format!(
            "id,class,remark\n10000001,small,paid,\n10000002,small,{end}\n"
        ))
    };
    assert_eq!(signs(&with_end("paid")), [LongRows]);
    assert_eq!(signs(&with_end("paid,")), []);
}

#[test]
fn a_column_that_the_dialect_reads_is_missed() {
    let whole = "id,class,until\n10000001,small,2031-05-14\n";
    let dialect = read(whole).dialect.added_to(TableOptions::default());
    assert_eq!(
        signs(&read_with("id,class\n10000001,small\n", &dialect)),
        [MissingColumns]
    );
}

#[test]
fn an_export_that_never_ends_with_a_line_break_is_sound() {
    let text = "id,class,address\n10000001,small,Example Road 1";
    let findings = read(text);
    assert_eq!(signs(&findings), []);
    assert!(
        findings
            .notes()
            .concat()
            .contains("no line break follows line 2")
    );
    let dialect = findings.dialect.added_to(TableOptions::default());
    assert_eq!(signs(&read_with(text, &dialect)), []);
    assert!(
        !read(xlsx(&[("list", HOLDERS)]))
            .dialect
            .ends_with_line_break
    );
}

#[test]
fn hidden_rows_are_suspected_if_they_are_read() {
    let (xlsx, ods) = (xlsx(&[("empty", &[]), ("list", HOLDERS)]), ods(HOLDERS, 1));
    for (book, element, attribute, is_hidden) in [
        (&xlsx, "<row", "hidden='1'", true),
        (&xlsx, "<row", "hidden='true'", true),
        (&xlsx, "<row", "ht='0'", true),
        (&xlsx, "<row", "hidden='false' ht='12.8'", false),
        (&ods, "<table:table-row", "table:visibility='filter'", true),
        (
            &ods,
            "<table:table-row",
            "table:visibility='collapse'",
            true,
        ),
        (
            &ods,
            "<table:table-row",
            "table:visibility='visible'",
            false,
        ),
    ] {
        let said = |lines| {
            let mut findings = read(with_attribute(book, element, attribute, lines));
            let note = findings.suspicions.remove(&HiddenRows);
            note.map(|it| it.split(" hidden").next().unwrap().to_owned())
        };
        let expected = |text: &str| is_hidden.then(|| text.to_owned());
        assert_eq!(said(&[3]), expected("line 3 is"), "{attribute}");
        assert_eq!(
            said(&[2, 4, 5]),
            expected("2 rows from line 2 on are"),
            "{attribute}"
        );
        // The header, the total, and the empty rows below it.
        assert_eq!(said(&[1, 5, 6]), None, "{attribute}");
    }
}

#[test]
fn a_register_and_a_paper_list_say_the_same_about_their_ids() {
    let ending = |end| {
        (0..6)
            .map(|n| format!("12345678901234{n}{end}"))
            .collect::<Vec<_>>()
    };
    let given = |ids: &[&str]| ids.iter().map(|it| (*it).to_owned()).collect::<Vec<_>>();
    for (shape, ids, expected, bad_count) in [
        ("9{16}", ending(0), &[RoundIds][..], 0),
        ("9{16}", ending(7), &[], 0),
        // Only one of these is valid, as under a check digit.
        (
            "9{16}",
            given(&[
                "1234567890123450",
                "100000000000",
                "200000000000",
                "300000000000",
                "400000000000",
            ]),
            &[RoundIds],
            4,
        ),
        ("9{8}", given(&["4587-22-13", "01/12/2024"]), &[DateIds], 0),
        ("9{8}", given(&["4587-22-13", "2024-12-01"]), &[], 0),
        ("9{8}", given(&["2024-12-01"]), &[], 0),
        (
            "9{13}",
            given(&["1.23E+12", "456789000000", "4567891234", "A"]),
            &[],
            4,
        ),
    ] {
        let text = format!("id,class\n{},small\n", ids.join(",small\n"));
        let register = read_register(shape, text.as_bytes().into());
        let list = read_list(shape, &ids).findings;
        assert_eq!(
            (&signs(&register)[..], register.bad_count),
            (expected, bad_count),
            "{ids:?}"
        );
        assert_eq!(list.suspicions, register.suspicions);
        assert_eq!(
            (list.notes(), &list.bad_lines),
            (register.notes(), &register.bad_lines)
        );
    }
}

#[test]
fn a_list_still_reads_an_id_with_decimals_as_the_whole_number() {
    let line = |id: &str| read_list("9{5,6}", &[id.to_owned()]).lines.remove(0);
    assert_eq!(
        line("12345.0").sale.request_id,
        line("12345").sale.request_id
    );
}

#[test]
fn only_a_last_day_that_nobody_can_mean_is_suspected() {
    for (first_day, until, is_suspected) in [
        ("", "1899-12-30", true),
        ("", "1970-01-01", true),
        ("", "1999-12-31", true),
        ("", "3026-06-30", true),
        ("", "1998-06-30", false),
        ("", "9999-12-31", false),
        ("1753-01-01", "2026-06-30", false),
    ] {
        let findings = read(format!(
            "id,class,first_day,until\n10000001,small,{first_day},{until}\n"
        ));
        assert_eq!(findings.bad_count, 0, "{until}");
        assert_eq!(signs(&findings) == [OddLastDays], is_suspected, "{until}");
    }
}

#[test]
fn a_column_without_a_header_is_suspected_if_every_column_must_be_named() {
    let named = TableOptions {
        refuse_unknown_columns: true,
        ..TableOptions::default()
    };
    let text = "id,,class\n10000001,2026-06-30,small\n";
    assert_eq!(signs(&read(text)), []);
    assert_eq!(signs(&read_with(text, &named)), [NamelessColumns]);
    assert_eq!(
        signs(&read_with(",id,,class\n0,10000001,,small\n", &named)),
        []
    );
}

#[test]
fn a_sheet_without_a_header_is_suspected_only_if_it_has_ids() {
    let province: &[&[&str]] = &[
        &["no.", "class"],
        &["10000008", "small"],
        &["10000009", "large"],
    ];
    let sums: &[&[&str]] = &[&["class", "holders"], &["small", "1200"], &["large", "300"]];
    for (other, expected) in [(province, &[Damage::UnreadSheet][..]), (sums, &[])] {
        assert_eq!(
            signs(&read(xlsx(&[("list", HOLDERS), ("other", other)]))),
            expected
        );
    }
}

/// What a register leaves to the next one, or why it is refused.
fn night(
    text: &str,
    given: &TableOptions,
    earlier: Option<&TableOptions>,
) -> Result<(Vec<Damage>, TableOptions), String> {
    let source = Source::from(text.as_bytes())
        .options(given.clone())
        .following(earlier);
    let program = sample::program(&["9{8}"], false);
    let context = sample::context(&program);
    let read = register::read(source.clone(), &context, |_| ControlFlow::Continue(()));
    let findings = read.map_err(|error| error.to_string())?;
    Ok((signs(&findings), source.remembered(&findings.dialect)))
}

#[test]
fn later_nights_inherit_what_the_first_was_told() {
    let (first, none) = (
        "id,class,vence,name,\n10000001,small,31/12/2030,Sample,x\n",
        TableOptions::default(),
    );
    let given = TableOptions {
        columns: [("until".to_owned(), "vence".to_owned())].into(),
        ..TableOptions::default()
    };
    assert!(
        night(first, &given, None)
            .unwrap_err()
            .contains("--ignore-column \"name\"")
    );
    let given = TableOptions {
        ignore_columns: vec!["name".to_owned()],
        ..given
    };
    let (found, earlier) = night(first, &given, None).unwrap();
    assert_eq!(found, [NamelessColumns]);
    // By itself, this date has two readings.
    let second = first.replace("31/12", "01/07");
    assert_eq!(
        night(&second, &none, Some(&earlier)),
        Ok((vec![], earlier.clone()))
    );

    let (found, open) = night(second.trim_end(), &none, Some(&earlier)).unwrap();
    assert_eq!(found, [CutOff]);
    assert_eq!(night(second.trim_end(), &none, Some(&open)).unwrap().0, []);
}

#[test]
fn a_holder_is_not_taken_for_the_header() {
    for id in ["10000001", "1000001"] {
        let given = TableOptions {
            columns: [("id", id), ("class", "small")]
                .map(|(name, cell)| (name.to_owned(), cell.to_owned()))
                .into(),
            ..TableOptions::default()
        };
        let refusal = night(&format!("{id},small\n10000002,large\n"), &given, None).unwrap_err();
        assert!(
            refusal.contains("no header") && !refusal.contains(id),
            "{refusal}"
        );
    }
}

#[test]
fn many_notes_do_not_displace_a_suspicion() {
    let old = "10000001,small,1998-06-30\n".repeat(NOTES_LISTED_MAX + 2);
    let findings = read(format!("id,class,until\n{old}10000002,small,1900-01-01\n"));
    assert_eq!(signs(&findings), [OddLastDays]);
    assert_eq!(findings.notes().last().unwrap(), "and 2 more notes");
}
