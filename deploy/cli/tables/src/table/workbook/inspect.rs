//! The one pass over a workbook before the library reads it.
//!
//! It refuses a file that is small on disk and too large in memory. It also notes what the library does not report, and what would
//! make us misread a sheet without a word: hidden rows, and in `.ods` and `.xls` files the formats and merged cells.

mod ods;
pub(super) mod xls;

use std::{
    collections::BTreeMap,
    io::{self, BufReader, Read},
    ops::Range,
    rc::Rc,
};

use calamine::Dimensions;
use quick_xml::events::{BytesStart, Event};
use zip::ZipArchive;

use crate::{
    limits::{
        SHARED_TEXT_BYTES_MAX, SHARED_TEXTS_MAX, STYLE_COPIES_BYTES_MAX, STYLE_ELEMENTS_MAX,
        STYLES_BYTES_MAX, STYLES_MAX, UNPACKED_BYTES_MAX,
    },
    table::{TableError, source::Input},
};

/// The row and the column of a cell, each from 0.
pub(super) type Position = (u32, u32);

/// What the library does not report about a sheet.
#[derive(Default)]
pub(super) struct Look {
    /// In order, from 1.
    pub(super) hidden_lines: Vec<Range<u64>>,
    pub(super) merged: Vec<Dimensions>,
    /// The formulas without a result.
    pub(super) uncomputed: Vec<Position>,
    /// The codes of the number formats that may change what a cell means.
    pub(super) formats: BTreeMap<Position, Rc<str>>,
}

/// The library's message is dropped: it may quote a cell.
pub(super) fn unreadable<E>(_: E) -> TableError {
    TableError::Workbook
}

/// Returns a look for each sheet in the order of the workbook, and whether the archive is an `.ods` file.
pub(super) fn archive(input: &mut Input<'_>) -> Result<(Vec<Look>, bool), TableError> {
    let mut archive = ZipArchive::new(input).map_err(unreadable)?;
    let (mut room, mut links) = (UNPACKED_BYTES_MAX, Links::default());
    let is_ods = archive.by_name(ods::CONTENT).is_ok();
    for index in 0..archive.len() {
        let part = archive.by_index(index).map_err(unreadable)?;
        let name = path(&String::from_utf8_lossy(part.name_raw()));
        let is_styles = name.ends_with("styles.xml");
        let stated = part.size();
        if stated > room || is_styles && stated > STYLES_BYTES_MAX {
            return Err(TableError::Expands);
        }
        room -= stated;
        // The stated size may be false.
        let mut part = part.take(stated + 1);
        if is_styles {
            check_styles(&mut part)?;
        } else if name.ends_with("sharedstrings.xml") {
            check_shared_texts(&mut part)?;
        } else if !is_ods && (name.ends_with(".xml") || name.ends_with(".rels")) {
            // The library reports a damaged part if it needs that part.
            let _damaged = links.add(name, &mut part);
        }
        io::copy(&mut part, &mut io::sink()).map_err(unreadable)?;
        if part.limit() != 1 {
            return Err(TableError::Workbook);
        }
    }
    match archive.by_name(ods::CONTENT) {
        Ok(content) => Ok((ods::looks(content)?, true)),
        Err(_) => Ok((links.into_looks(), false)),
    }
}

fn check_styles(part: impl Read) -> Result<(), TableError> {
    let (mut elements, mut styles, mut longest_bytes) = (0, 0, 0);
    for_each_event(part, |event| {
        if let Event::Start(element) = event {
            elements += 1;
            styles += u64::from(element.local_name().as_ref() == "xf");
            for attribute in element.attributes().with_checks(false).flatten() {
                longest_bytes = longest_bytes.max(attribute.value.len() as u64);
            }
        }
        require_fit(
            elements <= STYLE_ELEMENTS_MAX
                && styles <= STYLES_MAX
                && styles * longest_bytes <= STYLE_COPIES_BYTES_MAX,
        )
    })
}

fn check_shared_texts(part: impl Read) -> Result<(), TableError> {
    let (mut texts, mut bytes) = (0, 0);
    for_each_event(part, |event| {
        match event {
            Event::Start(element) if element.local_name().as_ref() == "si" => {
                (texts, bytes) = (texts + 1, 0);
            }
            Event::Text(text) => bytes += text.len() as u64,
            Event::CData(text) => bytes += text.len() as u64,
            Event::GeneralRef(_) => bytes += 1,
            _ => {}
        }
        require_fit(texts <= SHARED_TEXTS_MAX && bytes <= SHARED_TEXT_BYTES_MAX)
    })
}

/// What leads from the sheets of an `.xlsx` file to their hidden rows.
#[derive(Default)]
struct Links {
    /// The id of each sheet's link, in the order of the workbook.
    sheets: Vec<String>,
    /// By the id of a link, the end of the [`path`] of its part.
    targets: BTreeMap<String, String>,
    /// By the [`path`] of a part.
    hidden_lines: BTreeMap<String, Vec<Range<u64>>>,
}

impl Links {
    fn add(&mut self, name: String, part: impl Read) -> Result<(), TableError> {
        let mut line = 0;
        for_each_event(part, |event| {
            let Event::Start(element) = event else {
                return Ok(());
            };
            let value = |key| attribute(element, key).unwrap_or_default();
            match element.local_name().as_ref() {
                "sheet" => self.sheets.push(value("id")),
                "Relationship" if value("Type").ends_with("/worksheet") => {
                    self.targets.insert(value("Id"), path(&value("Target")));
                }
                "row" => {
                    // A row without a number follows the one before it.
                    line = value("r").parse::<u32>().map_or(line + 1, u64::from);
                    let is_flat = value("ht").parse::<f32>().is_ok_and(|height| height <= 0.0);
                    if is_flat || matches!(&*value("hidden"), "1" | "true") {
                        let hidden = self.hidden_lines.entry(name.clone()).or_default();
                        hidden.push(line..line + 1);
                    }
                }
                _ => {}
            }
            Ok(())
        })
    }

    fn into_looks(mut self) -> Vec<Look> {
        let look = |link| {
            let target = self.targets.get(link);
            let is_its = |part: &String, _: &mut _| target.is_some_and(|end| part.ends_with(end));
            let found = self.hidden_lines.extract_if(.., is_its).next();
            Look {
                hidden_lines: found.map(|(_, lines)| lines).unwrap_or_default(),
                ..Look::default()
            }
        };
        self.sheets.iter().map(look).collect()
    }
}

/// The name of a part as it is compared: case does not matter, and some programs write backslashes.
fn path(name: &str) -> String {
    let name = name.replace('\\', "/").to_ascii_lowercase();
    format!("/{}", name.trim_start_matches(['.', '/']))
}

/// An empty element gives a start and an end.
fn for_each_event(
    part: impl Read,
    mut visit: impl FnMut(&Event<'_>) -> Result<(), TableError>,
) -> Result<(), TableError> {
    let mut xml = quick_xml::Reader::from_reader(BufReader::new(part));
    xml.config_mut().check_end_names = false;
    xml.config_mut().expand_empty_elements = true;
    let mut buffer = Vec::new();
    loop {
        buffer.clear();
        match xml.read_event_into(&mut buffer).map_err(unreadable)? {
            Event::Eof => return Ok(()),
            event => visit(&event)?,
        }
    }
}

/// The value of an attribute in any namespace.
fn attribute(element: &BytesStart<'_>, name: &str) -> Option<String> {
    let mut attributes = element.attributes();
    let mut all = attributes.with_checks(false).flatten();
    let found = all.find(|attribute| attribute.key.local_name().as_ref() == name)?;
    Some(found.value.into_owned())
}

fn require_fit(fits: bool) -> Result<(), TableError> {
    fits.then_some(()).ok_or(TableError::Expands)
}
