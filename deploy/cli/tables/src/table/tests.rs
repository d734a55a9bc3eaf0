//! Tables in every form, and the means to make them.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::io::{Cursor, Write as _};

use encoding_rs::EUC_KR;
use zip::{CompressionMethod, ZipWriter, write::SimpleFileOptions};

use super::{row::TOO_LONG, text::OPEN_QUOTE, *};
use crate::limits::{ROW_BYTES_MAX, STYLES_BYTES_MAX};

/// The text as each encoding in which spreadsheet programs save it.
pub(crate) fn encoded(text: &str) -> Vec<(&'static str, Vec<u8>)> {
    let wide = |to_bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(to_bytes);
    let korean = EUC_KR.encode(text);
    assert!(!korean.2, "not in the code page: {text}");
    vec![
        ("UTF-8", text.as_bytes().to_vec()),
        ("UTF-8 with a mark", format!("\u{feff}{text}").into_bytes()),
        ("CP949", korean.0.into_owned()),
        (
            "UTF-16LE with a mark",
            [0xff, 0xfe]
                .into_iter()
                .chain(wide(u16::to_le_bytes))
                .collect(),
        ),
        (
            "UTF-16BE with a mark",
            [0xfe, 0xff]
                .into_iter()
                .chain(wide(u16::to_be_bytes))
                .collect(),
        ),
    ]
}

/// Rows of cells. A cell is text, unless it begins with `number `, `date `, `month `, `time `, `formula ` (one without a result), `padded ` (a
/// number that is shown with six digits), `grams ` (one that is shown with ` g`) or `merged ` (text in this and the next two rows).
pub(crate) type Sheet<'a> = &'a [&'a [&'a str]];

fn archive(parts: &[(String, String)]) -> Vec<u8> {
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    let options = SimpleFileOptions::default().compression_method(CompressionMethod::Deflated);
    for (name, content) in parts {
        zip.start_file(name, options).unwrap();
        zip.write_all(content.as_bytes()).unwrap();
    }
    zip.finish().unwrap().into_inner()
}

fn elements(sheet: Sheet<'_>, start: &str, end: &str, cell: fn(&str) -> String) -> String {
    let row = |row: &&[&str]| {
        let cells: String = row.iter().map(|it| cell(it)).collect();
        [start, &cells, end].concat()
    };
    sheet.iter().map(row).collect()
}

fn merged_cells(sheet: Sheet<'_>) -> String {
    let mut merged = String::new();
    for (line, row) in (1..).zip(sheet) {
        for (letter, _) in ('A'..)
            .zip(*row)
            .filter(|(_, it)| it.starts_with("merged "))
        {
            merged += &format!("<mergeCell ref='{letter}{line}:{letter}{}'/>", line + 2);
        }
    }
    merged
}

pub(crate) fn xlsx(sheets: &[(&str, Sheet<'_>)]) -> Vec<u8> {
    let cell = |cell: &str| match cell.split_once(' ') {
        Some(("number", value)) => format!("<c><v>{value}</v></c>"),
        Some(("date", days)) => format!("<c s='1'><v>{days}</v></c>"),
        Some(("month", days)) => format!("<c s='4'><v>{days}</v></c>"),
        Some(("padded", value)) => format!("<c s='2'><v>{value}</v></c>"),
        Some(("grams", value)) => format!("<c s='3'><v>{value}</v></c>"),
        Some(("formula", formula)) => format!("<c><f>{formula}</f><v/></c>"),
        _ => format!(
            "<c t='inlineStr'><is><t>{}</t></is></c>",
            cell.trim_start_matches("merged ")
        ),
    };
    let link = |id: usize, kind: &str, target: &str| {
        let kinds = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
        format!("<Relationship Id='r{id}' Type='{kinds}/{kind}' Target='{target}'/>")
    };
    let (mut parts, mut names, mut links) = (Vec::new(), String::new(), String::new());
    for (id, (name, sheet)) in sheets.iter().enumerate() {
        let rows = elements(sheet, "<row>", "</row>", cell);
        let merged = merged_cells(sheet);
        let path = format!("worksheets/sheet{id}.xml");
        names += &format!("<sheet name='{name}' sheetId='{id}' r:id='r{id}'/>");
        links += &link(id, "worksheet", &path);
        parts.push((
            format!("xl/{path}"),
            format!("<worksheet><sheetData>{rows}</sheetData><mergeCells>{merged}</mergeCells></worksheet>"),
        ));
    }
    let root = link(0, "officeDocument", "xl/workbook.xml");
    let styles = "<styleSheet><numFmts><numFmt numFmtId='164' formatCode='000000'/><numFmt numFmtId='165' formatCode='0&quot; g&quot;'/></numFmts>\
        <cellXfs><xf numFmtId='0'/><xf numFmtId='22'/><xf numFmtId='164'/><xf numFmtId='165'/><xf numFmtId='17'/></cellXfs></styleSheet>";
    let others = [
        (
            "_rels/.rels",
            format!("<Relationships>{root}</Relationships>"),
        ),
        (
            "xl/_rels/workbook.xml.rels",
            format!("<Relationships>{links}</Relationships>"),
        ),
        (
            "xl/workbook.xml",
            format!("<workbook><sheets>{names}</sheets></workbook>"),
        ),
        ("xl/styles.xml", styles.to_owned()),
    ];
    parts.extend(others.map(|(name, content)| (name.to_owned(), content)));
    archive(&parts)
}

/// Every cell is there `repeats` times in each direction. Empty rows follow, as LibreOffice writes them.
pub(crate) fn ods(sheet: Sheet<'_>, repeats: u32) -> Vec<u8> {
    let cell = |cell: &str| match cell.split_once(' ') {
        Some(("number", value)) => format!("<table:table-cell office:value='{value}'/>"),
        Some((kind @ ("date" | "time"), value)) => {
            format!("<table:table-cell office:{kind}-value='{value}'/>")
        }
        Some(("month", value)) => format!(
            "<table:table-cell office:date-value='{value}'><text:p>{value:.7}</text:p></table:table-cell>"
        ),
        Some(("padded", value)) => format!(
            "<table:table-cell office:value='{value}'><text:p>{value:0>6}</text:p></table:table-cell>"
        ),
        Some(("grams", value)) => format!(
            "<table:table-cell office:value='{value}'><text:p>{value} g</text:p></table:table-cell>"
        ),
        Some(("formula", formula)) => format!("<table:table-cell table:formula='of:={formula}'/>"),
        Some(("merged", text)) => format!(
            "<table:table-cell table:number-rows-spanned='3' office:string-value='{text}'/>"
        ),
        _ => format!(
            "<table:table-cell office:value-type='string'><text:p>{cell}</text:p></table:table-cell>"
        ),
    };
    let row = format!("<table:table-row table:number-rows-repeated='{repeats}'>");
    let repeated = format!("<table:table-cell table:number-columns-repeated='{repeats}' ");
    let rows =
        elements(sheet, &row, "</table:table-row>", cell).replace("<table:table-cell ", &repeated);
    let empty = "<table:table-row table:number-rows-repeated='1000000'>\
                 <table:table-cell table:number-columns-repeated='16384'/></table:table-row>";
    let parts = [
        (
            "mimetype",
            "application/vnd.oasis.opendocument.spreadsheet".to_owned(),
        ),
        ("META-INF/manifest.xml", "<manifest:manifest/>".to_owned()),
        (
            "content.xml",
            format!("<table:table table:name='list'>{rows}{empty}</table:table>"),
        ),
    ];
    archive(&parts.map(|(name, content)| (name.to_owned(), content)))
}

const LAYOUT: Layout = Layout {
    name: "test",
    columns: &[
        Column::required(&["a"], &["가"]),
        Column::required(&["b"], &["나"]),
    ],
    bytes_max: 1 << 20,
    rows_max: 20_000,
};

/// The rows whose first cell is a number, as `line: a|b`.
fn read_rows<'a>(source: impl Into<Source<'a>>) -> Result<(Vec<String>, Findings), String> {
    let mut rows = Vec::new();
    let findings = read(source.into(), &LAYOUT, |row| {
        row.text(0)
            .parse::<u32>()
            .map_err(|_| row.fault(0, "is no number"))?;
        rows.push(format!("{}: {}|{}", row.line, row.text(0), row.text(1)));
        Ok(())
    });
    Ok((rows, findings.map_err(|error| error.to_string())?))
}

fn bad(findings: &Findings) -> Vec<(u64, &str)> {
    let lines = findings.bad_lines.iter();
    lines.map(|bad| (bad.line, &*bad.message)).collect()
}

#[test]
fn every_encoding_of_a_spreadsheet_is_recognised() {
    // Letters lie across the borders of what is read at once.
    let text = format!("가,나\r\n{}", "1,한글약국\r\n".repeat(9000));
    for (name, bytes) in encoded(&text) {
        let (rows, _) = read_rows(&bytes[..]).unwrap();
        assert_eq!(
            (rows.len(), &*rows[8999]),
            (9000, "9001: 1|한글약국"),
            "{name}"
        );
        assert!(rows.iter().all(|row| row.ends_with("|한글약국")), "{name}");
    }
}

#[test]
fn a_text_that_is_cut_off_within_a_letter_keeps_its_encoding() {
    let text = "a,b\n1,Junín\n2,Bogotá".as_bytes();
    let (rows, findings) = read_rows(&text[..text.len() - 1]).unwrap();
    assert_eq!(rows, ["2: 1|Junín"]);
    assert_eq!(bad(&findings), [(3, row::NOT_TEXT)]);
}

#[test]
fn every_form_of_text_gives_its_cells() {
    for (text, row) in [
        ("a,b\r\n1,2\r\n\x1a", "2: 1|2"),
        ("\n\na,b\n,,,\n\" \",\n1,2\n\n,\n", "6: 1|2"),
        (
            &format!("a,b\n1,2{}", "\n".repeat(3 * ROW_BYTES_MAX)),
            "2: 1|2",
        ),
        ("a;b\r1;2,5\r", "2: 1|2,5"),
        ("a\tb\n1\t\"x\ty\"", "2: 1|x\ty"),
        ("sep=;\na;b\n1;2\n", "3: 1|2"),
        (" B_ , Ａ\n\"x, \"\"y\"\"\", \"1\"\n", "2: 1|x, \"y\""),
        ("a,b\n=\"01\",The \"Big\" Shop\n", "2: 01|The \"Big\" Shop"),
        ("a,b\r\n\r\n1,\"x,\"\r\n", "3: 1|x,"),
        ("a,b\n1,\"two\nlines\"\n", "2: 1|two\nlines"),
    ] {
        let (rows, findings) = read_rows(text.as_bytes()).unwrap();
        assert_eq!(rows, [row], "{text}");
        assert_eq!(
            (findings.bad_count, findings.notes()),
            (0, vec![]),
            "{text}"
        );
    }
}

#[test]
fn an_open_quotation_mark_swallows_no_row() {
    for next in ["2,\"x, y\"\n", "2,7\"\n", "2,x\n", ""] {
        let error = read_rows(format!("a,b\n1,\"7cm band\n{next}").as_bytes()).unwrap_err();
        assert_eq!(error, format!("line 2: {OPEN_QUOTE}"), "{next}");
    }
}

#[test]
fn a_separator_need_not_be_ascii() {
    let separator = "؛".parse().ok();
    let source = Source::from("a؛b\n1؛\"x؛y\"\n".as_bytes());
    let read = read_rows(source.options(TableOptions {
        separator,
        ..Default::default()
    }));
    assert_eq!(read.unwrap().0, ["2: 1|x؛y"]);
}

#[test]
fn whatever_is_not_read_is_named() {
    let text = "Title\n1,sorted up\na,b (pcs),850303-1970011,,remark\n2,x,,y\na,b (pcs)\n3,x,,,y,\n합계,5\n";
    let (rows, findings) = read_rows(text.as_bytes()).unwrap();
    assert_eq!(rows, ["2: 1|sorted up", "4: 2|x", "6: 3|x"]);
    let expected = [
        "the columns (a name that cannot be shown), `remark` are not read",
        "the column `b (pcs)` is read as `b`",
        "line 1 is above the header",
        "column D has no name",
        "line 5 repeats the header",
        "line 7 is a total",
    ];
    assert!(findings.suspicions[&Damage::LongRows].starts_with("line 6 has more cells"));
    let notes = findings.notes();
    assert_eq!(
        (notes.len(), findings.bad_count),
        (expected.len(), 0),
        "{notes:?}"
    );
    for (note, begin) in notes.iter().zip(expected) {
        assert!(note.starts_with(begin), "{note}");
    }
}

#[test]
fn a_line_that_is_no_text_or_too_long_costs_only_itself() {
    let long = "x".repeat(ROW_BYTES_MAX);
    let bytes = [
        b"\xef\xbb\xbfa,b\n1,\xff\xfe\n2,",
        long.as_bytes(),
        b"\n3,x\n",
    ]
    .concat();
    let (rows, findings) = read_rows(&bytes[..]).unwrap();
    assert_eq!(rows, ["4: 3|x"]);
    assert!(bad(&findings)[0].1.contains("CSV UTF-8"));
    assert_eq!(bad(&findings)[1], (3, TOO_LONG));
}

#[test]
fn many_bad_rows_are_counted_and_not_kept() {
    let rows = "x\n".repeat(BAD_ROWS_LISTED_MAX + 5);
    let (_, findings) = read_rows(format!("a,b\n1,2\n{rows}").as_bytes()).unwrap();
    assert_eq!(
        (findings.bad_lines.len(), findings.bad_unlisted()),
        (BAD_ROWS_LISTED_MAX, 5)
    );
    let (_, findings) = read_rows(format!("a,b\n{rows}").as_bytes()).unwrap();
    assert_eq!(findings.gave_up_at, Some(BAD_ROWS_LISTED_MAX as u64 + 1));
}

#[test]
fn the_sheet_with_the_columns_is_read_and_the_others_are_named() {
    let list: Sheet<'_> = &[&["title"], &[], &["", "a", "b"], &["", "number 1"]];
    let one = xlsx(&[("help", &[&["text"]]), ("empty", &[]), ("list", list)]);
    let (rows, findings) = read_rows(&one[..]).unwrap();
    assert_eq!(rows, ["4: 1|"]);
    assert_eq!(findings.notes()[0], "the sheet `help` is not read");

    let two = xlsx(&[("3월", list), ("4월", &[&["a", "b"], &["2", "x"]])]);
    let sheet = |name| read_rows(Source::from(&two[..]).sheet(name));
    assert!(sheet(None).unwrap_err().contains("`3월`, `4월` all have"));
    assert_eq!(sheet(Some("4월")).unwrap().0, ["2: 2|x"]);
    assert!(sheet(Some("5월")).unwrap_err().contains("no such sheet"));
}

#[test]
fn a_file_that_cannot_be_read_is_refused_with_the_cause() {
    let styles = " ".repeat(STYLES_BYTES_MAX as usize + 1);
    let part = |name: &str, content: String| archive(&[(format!("xl/{name}.xml"), content)]);
    let (long, uses) = ("0".repeat(300_000), "<xf/>".repeat(200));
    for (bytes, cause) in [
        (
            part("styles", format!("<numFmt formatCode='{long}'/>{uses}")),
            "too many styles",
        ),
        (
            part("styles", format!("{uses}<font><name val='{long}'/></font>")),
            "too many styles",
        ),
        (part("styles", uses.repeat(700)), "too many styles"),
        (
            part("sharedStrings", format!("<si><t>{long}</t></si>")),
            "unpacks to more",
        ),
        (b"PK\x03\x04\x14\0".to_vec(), "damaged"),
        (b"\xd0\xcf\x11\xe0\xa1".to_vec(), "password"),
        (b"\xef\xbb\xbfa,\xff\n".to_vec(), "CSV UTF-8"),
        (b"a\0,\0b\0".to_vec(), "CSV UTF-8"),
        (
            b"\n<html><table><tr><td>a</td><td>b</td></tr></table>".to_vec(),
            "web page",
        ),
        (
            format!("a,b\n1,{}", "x".repeat(3 * ROW_BYTES_MAX)).into(),
            "line 2: the line is too long",
        ),
        (
            ods(
                &[
                    &["a", "b"],
                    &[
                        "1000002<draw:frame><draw:text-box><text:p>1</text:p></draw:text-box></draw:frame>",
                    ],
                ],
                1,
            ),
            "line 2: a text box",
        ),
        (Vec::new(), "the columns `a`, `b`"),
        (vec![b'\n'; (1 << 20) + 1], "larger than 1 MiB"),
        (
            format!("a,b\n{}", "1,2\n".repeat(20_001)).into(),
            "more than 20000 lines",
        ),
        (ods(&[&["a"]], 9000), "unpacks to more"),
        (ods(&[&[&"a".repeat(1000)]], 1000), "unpacks to more"),
        (
            archive(&[("xl/styles.xml".to_owned(), styles)]),
            "too many styles",
        ),
    ] {
        let error = read_rows(&bytes[..]).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}
