//! Refuses a workbook that is small as a file and too large in memory, before the library reads it.

use std::io::{self, BufReader, Read};

use quick_xml::events::{BytesStart, Event};
use zip::ZipArchive;

use super::{Format, ODS_CONTENT, repetitions, unreadable};
use crate::{
    limits::{
        SHARED_TEXT_BYTES_MAX, SHARED_TEXTS_MAX, STYLE_COPIES_BYTES_MAX, STYLE_ELEMENTS_MAX,
        STYLES_BYTES_MAX, STYLES_MAX, UNPACKED_BYTES_MAX,
    },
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
        let name = part.name_raw().to_ascii_lowercase();
        let is_styles = name.ends_with(b"styles.xml");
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
        if is_styles {
            check_styles(archive.by_index(index).map_err(unreadable)?)?;
        } else if name.ends_with(b"sharedstrings.xml") {
            check_shared_texts(archive.by_index(index).map_err(unreadable)?)?;
        }
    }
    let Ok(content) = archive.by_name(ODS_CONTENT) else {
        return Ok(Format::Xlsx);
    };
    check_repetitions(content)?;
    Ok(Format::Ods)
}

fn check_styles(part: impl Read) -> Result<(), TableError> {
    let (mut elements, mut styles, mut longest_bytes) = (0, 0, 0);
    check_events(part, |event| {
        if let Event::Start(element) | Event::Empty(element) = event {
            elements += 1;
            styles += u64::from(element.local_name().as_ref() == "xf");
            for attribute in element.attributes().with_checks(false).flatten() {
                longest_bytes = longest_bytes.max(attribute.value.len() as u64);
            }
        }
        elements <= STYLE_ELEMENTS_MAX
            && styles <= STYLES_MAX
            && styles * longest_bytes <= STYLE_COPIES_BYTES_MAX
    })
}

fn check_shared_texts(part: impl Read) -> Result<(), TableError> {
    let (mut texts, mut bytes) = (0, 0);
    check_events(part, |event| {
        match event {
            Event::Start(it) | Event::Empty(it) if it.local_name().as_ref() == "si" => {
                (texts, bytes) = (texts + 1, 0)
            }
            Event::Text(text) => bytes += text.len() as u64,
            Event::CData(text) => bytes += text.len() as u64,
            Event::GeneralRef(_) => bytes += 1,
            _ => {}
        }
        texts <= SHARED_TEXTS_MAX && bytes <= SHARED_TEXT_BYTES_MAX
    })
}

/// An `.ods` file can repeat rows, cells and spaces by a number. The library writes them out, and fills the rectangle around a
/// sheet's content with empty cells.
fn check_repetitions(content: impl Read) -> Result<(), TableError> {
    let mut size = WrittenOut::default();
    check_events(content, |event| {
        match event {
            Event::Start(element) | Event::Empty(element) => size.element(element),
            Event::Text(text) => size.add_text(text.len() as u64),
            Event::GeneralRef(_) => size.add_text(1),
            _ => {}
        }
        size.bytes() <= UNPACKED_BYTES_MAX
    })
}

/// Fails at the first event of a part after which `still_fits` returns false.
fn check_events(
    part: impl Read,
    mut still_fits: impl FnMut(&Event<'_>) -> bool,
) -> Result<(), TableError> {
    let mut xml = quick_xml::Reader::from_reader(BufReader::new(part));
    xml.config_mut().check_end_names = false;
    let mut buffer = Vec::new();
    loop {
        buffer.clear();
        match xml.read_event_into(&mut buffer).map_err(unreadable)? {
            Event::Eof => return Ok(()),
            event if still_fits(&event) => {}
            _ => return Err(TableError::Expands),
        }
    }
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
