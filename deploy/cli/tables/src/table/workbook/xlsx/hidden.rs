//! The hidden rows of an `.xlsx` file. The library reports neither them nor the part that holds a sheet.
//!
//! Invariant: a missing or damaged part is no error here. The library reports it if the part is needed.

use std::{collections::BTreeMap, io::BufReader};

use quick_xml::events::{BytesStart, Event};
use zip::ZipArchive;

use crate::table::{HiddenRows, source::Input};

/// The parts of a workbook.
struct Package<'a, 'b> {
    archive: ZipArchive<&'a mut Input<'b>>,
    /// The index of each part in the archive, by its [`key`].
    parts: BTreeMap<String, usize>,
}

/// One for each sheet, in the order of the workbook. `None`: it is no zip archive.
pub(super) fn of_sheets(input: &mut Input<'_>) -> Option<Vec<HiddenRows>> {
    let mut package = Package::open(input)?;
    let mut workbook = String::new();
    package.for_each("_rels/.rels", "Relationship", |link| {
        if attribute(link, "Type").ends_with("/officeDocument") {
            workbook = attribute(link, "Target");
        }
    });
    let (folder, name) = workbook.split_at(workbook.rfind('/').map_or(0, |at| at + 1));
    let mut targets = BTreeMap::new();
    package.for_each(
        &format!("{folder}_rels/{name}.rels"),
        "Relationship",
        |link| {
            let target = attribute(link, "Target");
            let base = if target.starts_with('/') { "" } else { folder };
            targets.insert(attribute(link, "Id"), format!("{base}{target}"));
        },
    );
    let mut links = Vec::new();
    package.for_each(&workbook, "sheet", |sheet| {
        links.push(attribute(sheet, "id"))
    });
    // Each part is read once, however many sheets name it.
    let of_sheet = |link| {
        let part = package.parts.remove(&key(targets.get(link)?))?;
        Some(package.hidden_rows(part))
    };
    Some(
        links
            .iter()
            .map(of_sheet)
            .map(Option::unwrap_or_default)
            .collect(),
    )
}

impl<'a, 'b> Package<'a, 'b> {
    fn open(input: &'a mut Input<'b>) -> Option<Self> {
        let mut archive = ZipArchive::new(input).ok()?;
        let mut parts = BTreeMap::new();
        for index in 0..archive.len() {
            let part = archive.by_index(index).ok()?;
            parts.insert(key(&String::from_utf8_lossy(part.name_raw())), index);
        }
        Some(Self { archive, parts })
    }

    fn hidden_rows(&mut self, part: usize) -> HiddenRows {
        let (mut hidden, mut line) = (HiddenRows::default(), 0_u32);
        self.for_each_in(part, "row", |row| {
            // A row without a number follows the one before it.
            line = attribute(row, "r")
                .parse()
                .unwrap_or(line.saturating_add(1));
            let has_no_height = attribute(row, "ht")
                .parse::<f32>()
                .is_ok_and(|it| it <= 0.0);
            if has_no_height || matches!(&*attribute(row, "hidden"), "1" | "true") {
                hidden.add(line.saturating_sub(1), 1);
            }
        });
        hidden
    }

    /// Visits the elements with this name in the part with this path.
    fn for_each(&mut self, path: &str, name: &str, visit: impl FnMut(&BytesStart<'_>)) {
        if let Some(&part) = self.parts.get(&key(path)) {
            self.for_each_in(part, name, visit);
        }
    }

    fn for_each_in(&mut self, part: usize, name: &str, mut visit: impl FnMut(&BytesStart<'_>)) {
        let Ok(part) = self.archive.by_index(part) else {
            return;
        };
        let mut xml = quick_xml::Reader::from_reader(BufReader::new(part));
        xml.config_mut().check_end_names = false;
        let mut buffer = Vec::new();
        loop {
            buffer.clear();
            match xml.read_event_into(&mut buffer) {
                Ok(Event::Start(it) | Event::Empty(it)) if it.local_name().as_ref() == name => {
                    visit(&it)
                }
                Ok(Event::Eof) | Err(_) => return,
                Ok(_) => {}
            }
        }
    }
}

/// A path as it is compared: case does not matter, and some programs write backslashes.
fn key(path: &str) -> String {
    path.trim_start_matches('/')
        .replace('\\', "/")
        .to_ascii_lowercase()
}

/// The value of an attribute in any namespace. Empty if the element lacks it.
fn attribute(element: &BytesStart<'_>, name: &str) -> String {
    let mut attributes = element.attributes();
    let mut all = attributes.with_checks(false).flatten();
    let found = all.find(|it| it.key.local_name().as_ref() == name);
    found.map(|it| it.value.into_owned()).unwrap_or_default()
}
