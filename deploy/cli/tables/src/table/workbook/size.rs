//! Refuses a workbook that is small as a file and too large in memory, before the library reads it.

use std::io::{self, BufRead, BufReader, Read as _};

use quick_xml::events::{BytesStart, Event};
use zip::ZipArchive;

use super::{Format, ODS_CONTENT, repetitions, unreadable};
use crate::{
    limits::{STYLES_BYTES_MAX, UNPACKED_BYTES_MAX},
    table::{TableError, source::Input},
};

/// Memory that the library takes for each cell of an `.ods` sheet, empty or not: a value and a formula.
const ODS_CELL_BYTES: u64 = 56;

/// Checks the sizes, and returns which format the archive has.
pub(super) fn check(input: &mut Input<'_>) -> Result<Format, TableError> {
    let mut archive = ZipArchive::new(input).map_err(unreadable)?;
    let mut room = UNPACKED_BYTES_MAX;
    for index in 0..archive.len() {
        let part = archive.by_index(index).map_err(unreadable)?;
        let is_styles = part
            .name_raw()
            .to_ascii_lowercase()
            .ends_with(b"styles.xml");
        let bytes_max = if is_styles { STYLES_BYTES_MAX } else { room };
        let stated = part.size();
        if stated > bytes_max.min(room) {
            return Err(TableError::Expands);
        }
        // The stated size may be false.
        let unpacked = io::copy(&mut part.take(stated + 1), &mut io::sink());
        if unpacked.map_err(unreadable)? != stated {
            return Err(TableError::Workbook);
        }
        room -= stated;
    }
    let Ok(content) = archive.by_name(ODS_CONTENT) else {
        return Ok(Format::Xlsx);
    };
    check_repetitions(BufReader::new(content))?;
    Ok(Format::Ods)
}

/// An `.ods` file can repeat rows, cells and spaces by a number. The library writes them out, and fills the rectangle around a
/// sheet's content with empty cells.
fn check_repetitions(content: impl BufRead) -> Result<(), TableError> {
    let mut xml = quick_xml::Reader::from_reader(content);
    xml.config_mut().check_end_names = false;
    let (mut size, mut buffer) = (WrittenOut::default(), Vec::new());
    while size.bytes() <= UNPACKED_BYTES_MAX {
        buffer.clear();
        match xml.read_event_into(&mut buffer).map_err(unreadable)? {
            Event::Start(element) | Event::Empty(element) => size.element(&element),
            Event::Text(text) => size.add_text(text.len() as u64),
            Event::GeneralRef(_) => size.add_text(1),
            Event::Eof => return Ok(()),
            _ => {}
        }
    }
    Err(TableError::Expands)
}

/// The size of the sheets so far. Counts are at most `u32::MAX`, so sums of them do not overflow.
#[derive(Default)]
struct WrittenOut {
    /// Of the texts, and of the cells of earlier sheets.
    bytes: u64,
    /// Rows of this sheet and columns of this row so far.
    reached: (u64, u64),
    /// Rows and columns of this sheet up to its last content.
    filled: (u64, u64),
    /// How often this row and this cell are repeated.
    repeats: (u64, u64),
}

impl WrittenOut {
    fn bytes(&self) -> u64 {
        let cells = self.filled.0.saturating_mul(self.filled.1);
        self.bytes
            .saturating_add(cells.saturating_mul(ODS_CELL_BYTES))
    }

    fn element(&mut self, element: &BytesStart<'_>) {
        let count = |name| u64::from(repetitions(element, name));
        match element.name().as_ref() {
            "table:table" => {
                *self = Self {
                    bytes: self.bytes(),
                    ..Self::default()
                };
            }
            "table:table-row" => {
                self.repeats = (count("table:number-rows-repeated"), 0);
                self.reached = (self.reached.0 + self.repeats.0, 0);
            }
            "table:table-cell" | "table:covered-table-cell" => {
                self.repeats.1 = count("table:number-columns-repeated");
                self.reached.1 += self.repeats.1;
                for attribute in element.attributes().with_checks(false).flatten() {
                    let name: &str = attribute.key.as_ref();
                    if name.contains("value") || name == "table:formula" {
                        self.filled = (self.reached.0, self.filled.1.max(self.reached.1));
                        self.add_text(attribute.value.len() as u64);
                    }
                }
            }
            "text:s" => self.add_text(count("text:c")),
            _ => {}
        }
    }

    fn add_text(&mut self, bytes: u64) {
        let copies = self.repeats.0 * self.repeats.1;
        self.bytes = self.bytes.saturating_add(bytes.saturating_mul(copies));
    }
}
