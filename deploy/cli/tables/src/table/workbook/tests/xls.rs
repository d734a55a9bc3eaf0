//! `.xls` files as LibreOffice has saved them, and records as scripts write them.
//!
//! The two samples are invented. LibreOffice converted them from `.xlsx`; they differ in the year from which days are counted.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::io::{Cursor, Read as _, Write as _};

use cfb::CompoundFile;

use crate::table::{Column, Layout, Source, TableError, read};

const SAVED: &[u8] = include_bytes!("samples/saved.xls");
const SAVED_1904: &[u8] = include_bytes!("samples/saved-1904.xls");

const LAYOUT: Layout = Layout {
    name: "test",
    columns: &[
        Column::required(&["id"], &[]),
        // Under another name it is no last day, and keeps its time.
        Column::optional(&["moment"], &["until"]),
        Column::optional(&["quantity"], &[]),
        Column::optional(&["remark"], &[]),
    ],
    bytes_max: 1 << 30,
    rows_max: usize::MAX,
};

/// Each row as `id|until|quantity|remark`, then the start of each bad line's message, and then the notes.
fn lines(source: Source<'_>) -> Result<Vec<String>, TableError> {
    let mut lines = Vec::new();
    let findings = read(source, &LAYOUT, |row| {
        lines.push([0, 1, 2, 3].map(|it| row.text(it)).join("|"));
        Ok(())
    })?;
    for bad in &findings.bad_lines {
        let cause = bad.message.split([':', ',']).next().unwrap();
        lines.push(format!("line {} {cause}", bad.line));
    }
    lines.extend(findings.notes());
    lines.extend(findings.suspicions.into_values());
    Ok(lines)
}

fn stream_of(file: &[u8]) -> Vec<u8> {
    let (mut file, mut stream) = (CompoundFile::open(Cursor::new(file)).unwrap(), Vec::new());
    file.open_stream("Workbook")
        .unwrap()
        .read_to_end(&mut stream)
        .unwrap();
    stream
}

/// The stream has the rarer of its two names: the samples have the other.
fn file_of(stream: &[u8]) -> Vec<u8> {
    let mut file = CompoundFile::create(Cursor::new(Vec::new())).unwrap();
    file.create_stream("BOOK")
        .unwrap()
        .write_all(stream)
        .unwrap();
    file.into_inner().into_inner()
}

fn record(kind: u16, fields: &[u8]) -> Vec<u8> {
    let length = u16::try_from(fields.len()).unwrap();
    [&kind.to_le_bytes(), &length.to_le_bytes(), fields].concat()
}

fn cell_record(kind: u16, row: u16, column: u8, value: &[u8]) -> Vec<u8> {
    record(
        kind,
        &[&row.to_le_bytes()[..], &[column, 0, 0, 0], value].concat(),
    )
}

fn text(row: u16, column: u8, text: &str) -> Vec<u8> {
    let length = u8::try_from(text.len()).unwrap();
    cell_record(
        0x0204,
        row,
        column,
        &[&[length, 0, 0], text.as_bytes()].concat(),
    )
}

/// A workbook with these further global records, and one sheet with the header `id,until` and these records.
fn scripted(globals: &[Vec<u8>], cells: &[Vec<u8>]) -> Result<Vec<String>, TableError> {
    let (begin, end) = (record(0x0809, &[0, 6]), record(0x000a, &[]));
    let before_sheet = |start: usize| {
        let start = u32::try_from(start).unwrap().to_le_bytes();
        let sheet = record(0x0085, &[&start[..], &[0, 0, 1, 0, b's']].concat());
        [
            begin.clone(),
            record(0x00e0, &[0; 4]),
            globals.concat(),
            sheet,
            end.clone(),
        ]
        .concat()
    };
    let globals = before_sheet(before_sheet(0).len());
    let stream = [
        globals,
        begin,
        text(0, 0, "id"),
        text(0, 1, "until"),
        cells.concat(),
        end,
    ];
    lines(file_of(&stream.concat())[..].into())
}

#[test]
fn a_cell_is_read_as_libreoffice_shows_it() {
    for file in [SAVED, SAVED_1904] {
        let lines = lines(Source::from(file).sheet(Some("Junín"))).unwrap();
        let expected = [
            "Invented holders|||",
            "012345678901|2026-07-01|4.2|",
            "DS-0012|2026-12-31 09:05:00|2|",
            "3902|15:10:00|-12.34|",
            "A7||0|",
            "द्वीप 약국 🍚|2027-03-31|6|",
            "b|2027-03-31||",
            "00042||0.1|",
            "line 10 holds a number of more than 15 digits",
            "line 11 holds #VALUE! in place of a value",
        ];
        assert_eq!(lines[..expected.len()], expected);
    }
}

#[test]
fn strings_continue_across_records_and_a_hidden_sheet_is_not_read() {
    let lines = lines(Source::from(SAVED).all_sheets(&["Junín"])).unwrap();
    let expected = [
        format!("é1|||{}", "r".repeat(8300)),
        format!("é2|||{}x", "가".repeat(4200)),
        "the sheet `Junín` is not read".to_owned(),
        "the hidden sheet `old` is not read".to_owned(),
    ];
    assert_eq!(lines, expected);
}

#[test]
fn a_missing_string_and_a_short_list_of_merged_cells_are_refused() {
    for damaged in [cell_record(0x00fd, 1, 0, &[0; 4]), record(0x00e5, &[1, 0])] {
        assert!(matches!(
            scripted(&[], &[damaged]),
            Err(TableError::Workbook)
        ));
    }
}

#[test]
fn a_list_of_texts_that_is_shorter_than_it_says_is_refused() {
    let one_of_two = record(0x00fc, &[2, 0, 0, 0, 2, 0, 0, 0, 1, 0, 0, b'a']);
    let with_text = |number| {
        scripted(
            std::slice::from_ref(&one_of_two),
            &[cell_record(0x00fd, 1, 0, &[number, 0, 0, 0])],
        )
    };
    assert_eq!(with_text(0).unwrap(), ["a|||"]);
    assert!(matches!(with_text(1), Err(TableError::Workbook)));
}

#[test]
fn a_small_file_whose_repetitions_would_fill_the_memory_is_refused() {
    // A wide text with a font and phonetics, and then one of 16,000 letters in two records.
    let first = [1, 0, 0x0d, 1, 0, 2, 0, 0, 0, b'a', 0, 0, 0, 0, 0, 0, 0];
    let texts = [
        record(
            0x00fc,
            &[&[0; 8][..], &first, &[0x80, 0x3e, 0], &[b'r'; 8000]].concat(),
        ),
        record(0x003c, &[&[0][..], &[b'r'; 8000]].concat()),
    ];
    let repeated = |number, rows| {
        let cells = (1..=rows).map(|row| cell_record(0x00fd, row, 0, &[number, 0, 0, 0]));
        scripted(&texts, &cells.collect::<Vec<_>>())
    };
    assert_eq!(repeated(0, 17_000).unwrap().len(), 17_000);
    assert_eq!(repeated(1, 1).unwrap(), ["r".repeat(16_000) + "|||"]);
    assert!(matches!(repeated(1, 17_000), Err(TableError::Expands)));

    // The library copies a shared formula for each record that refers to it, also for the same cell.
    let of_one_cell = record(0x04bc, &[0; 8000]);
    let referring = cell_record(
        0x0006,
        0,
        0,
        &[&[0; 14][..], &[5, 0, 1, 0, 0, 0, 0]].concat(),
    );
    assert!(matches!(
        scripted(&[], &[of_one_cell, referring.repeat(34_000)]),
        Err(TableError::Expands)
    ));
}

/// A workbook that names its engine, with the sheets `s` and `t`. `t` starts so many bytes after `s`.
fn two_sheets(sheets: &[u8], distance: u8) -> Vec<u8> {
    let before_sheets = |start: u8| {
        let sheet = |start, name| record(0x0085, &[start, 0, 0, 0, 0, 0, 1, 0, name]);
        [
            record(0x0809, &[0, 6]),
            record(0x00e0, &[0; 4]),
            record(0x01c1, &[]),
            sheet(start, b's'),
            sheet(start + distance, b't'),
            record(0x000a, &[]),
        ]
        .concat()
    };
    let globals = before_sheets(before_sheets(0).len().try_into().unwrap());
    file_of(&[&globals, sheets].concat())
}

#[test]
fn two_sheets_with_the_same_cells_are_refused() {
    let sheet = [
        record(0x0809, &[0, 6]),
        text(0, 0, "id"),
        record(0x000a, &[]),
    ];
    let file = two_sheets(&sheet.concat(), 0);
    assert!(matches!(lines(file[..].into()), Err(TableError::Workbook)));
}

#[test]
fn a_sheet_that_is_not_computed_casts_no_doubt_on_the_next_one() {
    let (begin, end) = (record(0x0809, &[0, 6]), record(0x000a, &[]));
    let first = [begin.clone(), record(0x005e, &[0; 2]), end.clone()].concat();
    let zero = cell_record(0x0006, 1, 0, &[0; 16]);
    let distance = first.len().try_into().unwrap();
    let file = two_sheets(
        &[first, begin, text(0, 0, "id"), zero, end].concat(),
        distance,
    );
    assert_eq!(lines(file[..].into()).unwrap(), ["0|||"]);
}

#[test]
fn a_number_that_is_none_is_a_failed_value() {
    let cell = cell_record(0x0203, 1, 0, &f64::NAN.to_le_bytes());
    assert_eq!(
        scripted(&[], &[cell]).unwrap(),
        ["line 2 holds #VALUE! in place of a value"]
    );
}

#[test]
fn a_formula_that_a_script_has_written_has_no_result() {
    for result in [
        [3, 0, 0, 0, 0, 0, 0xff, 0xff],
        [0, 0, 0, 0, 0, 0, 0xff, 0xff],
        [0; 8],
    ] {
        let read = scripted(
            &[],
            &[
                text(1, 0, "a"),
                cell_record(0x0006, 1, 1, &[result, [0; 8]].concat()),
            ],
        );
        assert_eq!(read.unwrap(), ["line 2 holds a formula without a result"]);
    }
}

#[test]
fn the_cells_of_a_chart_are_no_rows() {
    let chart = [
        record(0x0809, &[0, 6]),
        text(1, 0, "x"),
        record(0x000a, &[]),
        text(2, 0, "a"),
    ];
    assert_eq!(scripted(&[], &chart).unwrap(), ["a|||"]);
}

#[test]
fn a_full_sheet_is_pointed_out() {
    let read = scripted(&[], &[text(u16::MAX, 0, "a")]).unwrap();
    assert!(read[1].contains("65,536 rows"), "{read:?}");
}

#[test]
fn a_hidden_row_is_pointed_out() {
    let row = |number, flags| {
        record(
            0x0208,
            &[number, 0, 0, 0, 1, 0, 255, 0, 0, 0, 0, 0, flags, 1, 15, 0],
        )
    };
    let cells = [row(1, 0x40), row(2, 0x60), text(1, 0, "a"), text(2, 0, "b")];
    let read = scripted(&[], &cells).unwrap();
    assert!(read[2].starts_with("line 3 is hidden"), "{read:?}");
}

#[test]
fn a_password_an_older_version_and_a_cut_off_sheet_are_refused() {
    let is_refused = |read| matches!(read, Err(TableError::Workbook));
    assert!(is_refused(scripted(&[record(0x002f, &[0; 6])], &[])));
    let mut stream = stream_of(SAVED_1904);
    assert!(is_refused(lines(
        file_of(&stream[..stream.len() - 4])[..].into()
    )));
    stream[5] = 5;
    assert!(is_refused(lines(file_of(&stream)[..].into())));
}

#[test]
fn no_damaged_byte_causes_a_panic_and_no_cut_goes_unnoticed() {
    let mut refused = 0;
    for at in (0..SAVED_1904.len()).step_by(5) {
        let mut file = SAVED_1904.to_vec();
        file[at] ^= [0x01, 0x80, 0xff][at % 3];
        refused += usize::from(lines(file[..].into()).is_err());
    }
    assert!(refused > 50, "{refused}");
    let stream = stream_of(SAVED_1904);
    for length in (0..stream.len()).step_by(3) {
        assert!(
            lines(file_of(&stream[..length])[..].into()).is_err(),
            "{length}"
        );
    }
}
