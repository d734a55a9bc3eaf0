//! Reads a table as people save it: CSV in UTF-8, in UTF-16 or in the Korean code page 949, with any line ends, and with
//! commas, semicolons or tabs between the fields.
//!
//! Invariant: no field holds a line end. An unclosed quotation mark is therefore a fault of its own line, and the lines
//! after it are read.

use std::io::{self, Read as _};

use csv::StringRecord;
use encoding_rs::{EUC_KR, Encoding, UTF_8, UTF_16BE, UTF_16LE};
use zeroize::Zeroizing;

use crate::limits::FILE_BYTES_MAX;

/// How the files of spreadsheet programs begin: zip archives, and the older binary format.
const WORKBOOKS: [&[u8]; 2] = [b"PK\x03\x04", b"\xd0\xcf\x11\xe0"];

/// The part of a file that shows whether it is UTF-16, bytes: several lines.
const SAMPLE_BYTES: usize = 1024;

const OPEN_QUOTE: &str =
    "has a line break in a cell, or a quotation mark that is not closed: remove it";

/// Why a file cannot be read as a table.
#[derive(Debug, thiserror::Error)]
pub enum TableError {
    /// The file system returned an error.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// It is too large.
    #[error("it is larger than {} MiB: split it", FILE_BYTES_MAX >> 20)]
    TooLarge,
    /// It is the file of a spreadsheet program.
    #[error("it is a workbook: save it as `CSV UTF-8`")]
    Workbook,
    /// The line with the names of the columns cannot be read.
    #[error("line {line}, which names the columns, {fault}")]
    Header {
        /// Of the file, from 1.
        line: u64,
        /// What is wrong with it.
        fault: &'static str,
    },
}

/// A table that was read.
pub(crate) struct Table {
    /// May hold national IDs.
    text: Zeroizing<String>,
    separator: char,
    /// The line of the header.
    header_line: u64,
    /// The names of the columns; empty if the file is.
    pub(crate) header: StringRecord,
}

impl Table {
    pub(crate) fn read(file: impl io::Read) -> Result<Self, TableError> {
        let mut bytes = Zeroizing::new(Vec::new());
        file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
        if bytes.len() as u64 > FILE_BYTES_MAX {
            return Err(TableError::TooLarge);
        }
        if WORKBOOKS.iter().any(|begin| bytes.starts_with(begin)) {
            return Err(TableError::Workbook);
        }
        // Removes a byte order mark.
        let (text, ..) = encoding_of(&bytes).decode(&bytes);
        let text = Zeroizing::new(text.into_owned());
        let mut table = Self {
            separator: ',',
            header_line: 0,
            header: StringRecord::new(),
            text,
        };
        // For Excel, a line such as `sep=;` in front of the header names the separator.
        let is_header = |line: &str| !line.trim().is_empty() && !line.starts_with("sep=");
        let first = lines(&table.text).find(|(_, line)| is_header(line));
        let Some((line, header)) = first else {
            return Ok(table);
        };
        let count = |separator: &char| header.matches(*separator).count();
        // Of equally frequent ones, the last.
        let separator = [';', '\t', ','].into_iter().max_by_key(count);
        let separator = separator.unwrap_or(',');
        let fields = fields(header, separator);
        table.header = fields.map_err(|fault| TableError::Header { line, fault })?;
        (table.separator, table.header_line) = (separator, line);
        Ok(table)
    }

    /// The rows after the header, each with its line in the file, or what is wrong with the line. Rows without any
    /// content are skipped.
    pub(crate) fn rows(&self) -> impl Iterator<Item = (u64, Result<StringRecord, &'static str>)> {
        lines(&self.text)
            .skip_while(move |(line, _)| *line <= self.header_line)
            .map(move |(line, text)| (line, fields(text, self.separator)))
            .filter(|(_, row)| !matches!(row, Ok(row) if row.iter().all(str::is_empty)))
    }
}

/// Lines with their numbers, from 1. A line ends with `\n`, `\r\n` or `\r`. Some Windows programs end a file with Ctrl-Z.
fn lines(text: &str) -> impl Iterator<Item = (u64, &str)> {
    let lines = text
        .trim_end_matches('\x1a')
        .split('\n')
        .flat_map(|line| line.strip_suffix('\r').unwrap_or(line).split('\r'));
    (1..).zip(lines)
}

fn fields(line: &str, separator: char) -> Result<StringRecord, &'static str> {
    // The decoder writes it for bytes that are not text.
    if line.contains(char::REPLACEMENT_CHARACTER) {
        return Err("holds letters that cannot be read: save the file as `CSV UTF-8`");
    }
    // Most lines. A reader for each would take longer than all other steps.
    if !line.contains('"') {
        let fields: Vec<_> = line.split(separator).map(str::trim).collect();
        return Ok(StringRecord::from(fields));
    }
    // The second line becomes a part of the first if a quotation mark is still open.
    let closed = Zeroizing::new(format!("{line}\n."));
    let reader = csv::ReaderBuilder::new()
        .has_headers(false)
        .flexible(true)
        .delimiter(separator as u8)
        .trim(csv::Trim::All)
        .buffer_capacity(closed.len())
        .from_reader(closed.as_bytes());
    let mut records = reader.into_records();
    match (records.next(), records.next()) {
        (Some(Ok(fields)), Some(_)) => Ok(fields),
        _ => Err(OPEN_QUOTE),
    }
}

/// The encoding that most lines have; UTF-8 if that is not clear.
pub(crate) fn encoding_of(bytes: &[u8]) -> &'static Encoding {
    if let Some((encoding, _)) = Encoding::for_bom(bytes) {
        return encoding;
    }
    // In UTF-16, digits and separators have a zero byte, which no other encoding has.
    let begin = &bytes[..bytes.len().min(SAMPLE_BYTES)];
    let zeros = |from: usize| {
        let every_other = begin.iter().skip(from).step_by(2);
        every_other.filter(|byte| **byte == 0).count()
    };
    for (encoding, from) in [(UTF_16BE, 0), (UTF_16LE, 1)] {
        // A quarter of all letters.
        if zeros(from) * 8 > begin.len() {
            return encoding;
        }
    }
    let (mut utf_8, mut other) = (0_usize, 0_usize);
    for line in bytes.split(|byte| *byte == b'\n') {
        match std::str::from_utf8(line) {
            Ok(_) if line.is_ascii() => {}
            Ok(_) => utf_8 += 1,
            Err(_) => other += 1,
        }
    }
    let is_korean = || EUC_KR.decode_without_bom_handling_and_without_replacement(bytes);
    match other > utf_8 && is_korean().is_some() {
        // In this library and on the Web, the name stands for code page 949.
        true => EUC_KR,
        false => UTF_8,
    }
}

#[cfg(test)]
pub(crate) mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    /// The text as each encoding in which spreadsheet programs save it.
    pub(crate) fn encoded(text: &str) -> Vec<(&'static str, Vec<u8>)> {
        let wide = |to_bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(to_bytes);
        let korean = EUC_KR.encode(text);
        assert!(!korean.2, "not in the code page: {text}");
        vec![
            ("UTF-8", text.as_bytes().to_vec()),
            ("UTF-8 with a mark", format!("\u{feff}{text}").into_bytes()),
            ("CP949", korean.0.into_owned()),
            ("UTF-16LE", wide(u16::to_le_bytes).collect()),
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

    fn rows(bytes: &[u8]) -> Vec<(u64, Result<Vec<String>, &'static str>)> {
        let table = Table::read(bytes).unwrap();
        let rows = table.rows().map(|(line, row)| {
            let fields = row.map(|row| row.iter().map(str::to_owned).collect());
            (line, fields)
        });
        rows.collect()
    }

    fn good(fields: &[&str]) -> Result<Vec<String>, &'static str> {
        Ok(fields.iter().map(|field| (*field).to_owned()).collect())
    }

    #[test]
    fn every_encoding_of_a_spreadsheet_is_recognised() {
        for (name, bytes) in encoded("code,이름\r\n1,한글약국\r\n") {
            assert_eq!(rows(&bytes), [(2, good(&["1", "한글약국"]))], "{name}");
            let header = Table::read(&bytes[..]).unwrap().header;
            assert_eq!(header, vec!["code", "이름"], "{name}");
        }
    }

    #[test]
    fn an_open_quotation_mark_costs_its_own_line_only() {
        for end in ["\n", "\r\n", "\r"] {
            let text = [
                "a,b",
                "1,\"7cm band",
                "2,\"x, \"\"y\"\"\"",
                "3,7\" band",
                "",
            ]
            .join(end);
            let rows = rows(text.as_bytes());
            assert_eq!(rows[0], (2, Err(OPEN_QUOTE)));
            assert_eq!(rows[1], (3, good(&["2", "x, \"y\""])));
            assert_eq!(rows[2], (4, good(&["3", "7\" band"])));
            assert_eq!(rows.len(), 3);
        }
    }

    #[test]
    fn a_file_may_end_with_ctrl_z() {
        assert_eq!(rows(b"a,b\r\n1,2\r\n\x1a"), [(2, good(&["1", "2"]))]);
    }

    #[test]
    fn rows_without_content_are_skipped_and_counted() {
        let rows = rows(b"\n\na,b\n,,,\n\" \",\n1,2\n\n,\n");
        assert_eq!(rows, [(6, good(&["1", "2"]))]);
        assert!(Table::read(&b"\n\n"[..]).unwrap().header.is_empty());
    }

    #[test]
    fn other_separators_are_recognised_by_the_header() {
        assert_eq!(rows(b"a;b\n1,5;2\n"), [(2, good(&["1,5", "2"]))]);
        assert_eq!(rows(b"a\tb\n1\t2\n"), [(2, good(&["1", "2"]))]);
    }

    #[test]
    fn a_line_that_names_the_separator_is_skipped() {
        assert_eq!(rows(b"sep=,\r\na,b\r\n1,2\r\n"), [(3, good(&["1", "2"]))]);
        assert_eq!(rows(b"sep=;\na;b\n1,5;2\n"), [(3, good(&["1,5", "2"]))]);
    }

    #[test]
    fn bytes_that_are_no_text_cost_their_line_only() {
        let rows = rows(b"a,b\n1,\xff\xfe\n2,x\n");
        assert!(
            rows[0]
                .1
                .clone()
                .is_err_and(|fault| fault.contains("CSV UTF-8"))
        );
        assert_eq!(rows[1], (3, good(&["2", "x"])));
    }

    #[test]
    fn a_file_that_is_no_table_says_how_to_save_it() {
        for bytes in [
            &b"PK\x03\x04\x14\0"[..],
            b"\xd0\xcf\x11\xe0\xa1",
            b"a,\xff\n",
        ] {
            let error = Table::read(bytes).err().unwrap().to_string();
            assert!(error.contains("CSV UTF-8"), "{error}");
        }
    }
}
