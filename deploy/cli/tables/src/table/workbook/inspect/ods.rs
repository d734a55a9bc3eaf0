//! An `.ods` file can repeat rows, cells and spaces by a number. The library writes them out, and fills the rectangle around a
//! sheet's content with empty cells.

use std::{io::Read, ops::Range, rc::Rc};

use calamine::Dimensions;
use quick_xml::events::{BytesStart, Event};

use super::{Look, Position, attribute, for_each_event, require_fit};
use crate::{limits::UNPACKED_BYTES_MAX, table::TableError};

/// The part that has all sheets.
pub(super) const CONTENT: &str = "content.xml";

/// Memory that the library takes for each cell, empty or not: a value and a formula.
const CELL_BYTES: u64 = 56;

const TEXT_BOX: &str = "a text box is anchored to a cell of this line, and would be read as a part of it: delete the box, or save the file as .xlsx";

/// One for each sheet.
pub(super) fn looks(content: impl Read) -> Result<Vec<Look>, TableError> {
    let mut pass = Pass::default();
    for_each_event(content, |event| {
        match event {
            Event::Start(element) => pass.start(element),
            Event::End(element) => pass.end(element.name().as_ref()),
            // The library adds the text of a drawing to that of a text cell, which can make an ID another holder's.
            Event::Text(text) if pass.cell.drawings > 0 => {
                if pass.cell.is_text && pass.cell.value_name.is_empty() && !text.trim().is_empty() {
                    return Err(TableError::Line(u64::from(pass.rows.start) + 1, TEXT_BOX));
                }
            }
            Event::Text(text) => {
                pass.add_bytes(text.len() as u64);
                pass.cell.shown += text;
            }
            Event::GeneralRef(_) => pass.add_bytes(1),
            _ => {}
        }
        require_fit(pass.bytes() <= UNPACKED_BYTES_MAX)
    })?;
    Ok(pass.looks)
}

#[derive(Default)]
struct Pass {
    /// Of the earlier sheets.
    looks: Vec<Look>,
    look: Look,
    /// Memory for the texts so far, and for the cells of earlier sheets.
    bytes: u64,
    /// The repetitions of this row and of this cell, from 0.
    rows: Range<u32>,
    columns: Range<u32>,
    /// Rows and columns of this sheet up to its last content.
    filled: Position,
    cell: Cell,
}

/// A cell whose end has not been read yet.
#[derive(Default)]
struct Cell {
    /// The last attribute that has its value, such as `office:date-value`. Empty: its paragraphs are its value.
    value_name: String,
    is_text: bool,
    is_uncomputed: bool,
    /// Its last paragraph: those of a comment come first.
    shown: String,
    /// The elements of drawings that have begun within it, and not ended.
    drawings: u32,
}

impl Pass {
    fn bytes(&self) -> u64 {
        let cells = u64::from(self.filled.0) * u64::from(self.filled.1);
        self.bytes.saturating_add(cells.saturating_mul(CELL_BYTES))
    }

    fn add_bytes(&mut self, bytes: u64) {
        let copies = self.rows.len() as u64 * self.columns.len() as u64;
        self.bytes = self.bytes.saturating_add(bytes.saturating_mul(copies));
    }

    fn start(&mut self, element: &BytesStart<'_>) {
        // What is no number counts as the most.
        let count = |name| attribute(element, name).map_or(1, |n| n.parse().unwrap_or(u32::MAX));
        let next = |last: &Range<u32>, name| last.end..last.end.saturating_add(count(name));
        match element.name().as_ref() {
            "table:table-row" => {
                (self.rows, self.columns) = (next(&self.rows, "number-rows-repeated"), 0..0);
                if attribute(element, "visibility").is_some_and(|state| state != "visible") {
                    let lines = u64::from(self.rows.start) + 1..u64::from(self.rows.end) + 1;
                    self.look.hidden_lines.push(lines);
                }
            }
            "table:table-cell" | "table:covered-table-cell" => {
                self.columns = next(&self.columns, "number-columns-repeated");
                self.cell = Cell::default();
                let (row, column) = (self.rows.start, self.columns.start);
                if let height @ 2.. = count("number-rows-spanned") {
                    let end = (row.saturating_add(height - 1), column);
                    self.look.merged.push(Dimensions::new((row, column), end));
                }
                for attribute in element.attributes().with_checks(false).flatten() {
                    let name: &str = attribute.key.as_ref();
                    self.cell.is_uncomputed |= name == "table:formula";
                    self.cell.is_text |= name == "office:value-type" && attribute.value == "string";
                    if name.ends_with("value") {
                        name.clone_into(&mut self.cell.value_name);
                    }
                    if name.contains("value") || name == "table:formula" {
                        self.filled = (self.rows.end, self.filled.1.max(self.columns.end));
                        self.add_bytes(attribute.value.len() as u64);
                    }
                }
            }
            "text:s" => self.add_bytes(count("c").into()),
            "text:p" if self.cell.drawings == 0 => {
                self.cell.is_uncomputed = false;
                self.cell.shown.clear();
            }
            name => self.cell.drawings += u32::from(name.starts_with("draw:")),
        }
    }

    fn end(&mut self, name: &str) {
        match name {
            "table:table" => {
                self.looks.push(std::mem::take(&mut self.look));
                self.bytes = self.bytes();
                (self.rows, self.columns, self.filled) = Default::default();
            }
            "table:table-cell" | "table:covered-table-cell" => {
                let cell = std::mem::take(&mut self.cell);
                // Both kinds of cell count as content, so the size check has bounded their repetitions.
                let columns = self.columns.clone();
                let of_row = |row| columns.clone().map(move |column| (row, column));
                let positions = self.rows.clone().flat_map(of_row);
                if cell.is_uncomputed && cell.value_name.is_empty() {
                    self.look.uncomputed.extend(positions);
                } else if let Some(code) = cell.format() {
                    let formats = positions.map(|position| (position, code.clone()));
                    self.look.formats.extend(formats);
                }
            }
            _ if name.starts_with("draw:") => {
                self.cell.drawings = self.cell.drawings.saturating_sub(1);
            }
            _ => {}
        }
    }
}

impl Cell {
    /// The code of a format that shows the value as the cell does. `None`: it shows nothing but the value.
    fn format(&self) -> Option<Rc<str>> {
        let shown = self.shown.trim();
        let words = shown.split(|letter: char| !letter.is_alphanumeric());
        let words: Vec<_> = words.filter(|word| !word.is_empty()).collect();
        // As in `Mar-26` or `03/2026`, one of two parts is too large for a first day or a month.
        let is_year = |word: &&str| word.parse::<u16>().is_ok_and(|year| year > 12);
        let digits = shown.trim_start_matches(|letter: char| !letter.is_ascii_digit());
        let digit = if digits.starts_with('0') { '0' } else { '#' };
        let letters = shown.chars().map(|letter| match letter {
            '0'..='9' => digit.to_string(),
            '.' | ',' | '%' | '/' => letter.to_string(),
            _ => format!("\\{letter}"),
        });
        match &*self.value_name {
            "office:date-value" if words.len() == 2 && words.iter().any(is_year) => {
                Some("mm/yyyy".into())
            }
            "office:value" if digit == '0' || shown.contains(char::is_alphabetic) => {
                Some(letters.collect::<String>().into())
            }
            _ => None,
        }
    }
}
