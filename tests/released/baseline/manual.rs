//! Reads the manual: `README.md` and `docs`, without `docs/internals`.
//!
//! The pages of the reference are generated from the code, and the tests of `tests/repo/reference` fail if one is out of date.
//! So these pages describe today's build, without what it hides from users.

use std::{fs, path::Path};

use anyhow::Result;

use super::source_file;

/// The lines of a page from one heading to the next.
pub(super) struct Section {
    /// 1 for the title of the page.
    pub(super) level: usize,
    /// Without backticks.
    pub(super) heading: String,
    pub(super) lines: Vec<String>,
}

impl Section {
    /// The cells of each row in the tables that have `N` columns, and code in their first one.
    pub(super) fn rows<const N: usize>(&self) -> impl Iterator<Item = [&str; N]> {
        let rows = self.lines.iter().filter(|line| line.starts_with("| `"));
        rows.filter_map(|row| {
            let cells = row.strip_prefix("| ")?.strip_suffix(" |")?.split(" | ");
            cells.collect::<Vec<_>>().try_into().ok()
        })
    }
}

/// The sections of a page in `docs/reference`.
pub(super) fn reference(page: &str) -> Result<Vec<Section>> {
    let text = fs::read_to_string(source_file("docs/reference").join(page))?;
    let (mut sections, mut is_in_block) = (Vec::<Section>::new(), false);
    for line in text.lines() {
        is_in_block ^= line.starts_with("```");
        if line.starts_with('#') && !is_in_block {
            let heading = line.trim_start_matches('#');
            sections.push(Section {
                level: line.len() - heading.len(),
                heading: heading.trim().replace('`', ""),
                lines: Vec::new(),
            });
        } else if let Some(section) = sections.last_mut() {
            section.lines.push(line.to_owned());
        }
    }
    Ok(sections)
}

/// The path and the text of every page.
pub(super) fn pages() -> Result<Vec<(String, String)>> {
    let mut pages = files("docs", ".md")?;
    pages.retain(|(path, _)| !path.starts_with("docs/internals/"));
    pages.extend(files("README.md", ".md")?);
    Ok(pages)
}

/// The path and the text of every file at or below `path` whose name has this ending.
pub(super) fn files(path: &str, ending: &str) -> Result<Vec<(String, String)>> {
    let (place, mut found) = (source_file(path), Vec::new());
    if place.is_dir() {
        for entry in fs::read_dir(place)? {
            let below = Path::new(path).join(entry?.file_name());
            found.extend(files(&below.to_string_lossy(), ending)?);
        }
    } else if path.ends_with(ending) {
        found.push((path.to_owned(), fs::read_to_string(place)?));
    }
    Ok(found)
}

/// The spans and blocks of code in a text. A block begins with its language.
pub(super) fn code(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

/// The code that directly follows each `label` in a cell, such as the values after `<br>`.
pub(super) fn code_after<'a>(cell: &'a str, label: &'a str) -> impl Iterator<Item = &'a str> {
    let rests = cell.split(label).skip(1);
    rests.filter_map(|rest| rest.strip_prefix('`')?.split('`').next())
}

/// The default in a cell, if it is one word or one value. Longer descriptions may be reworded.
pub(super) fn literal_default(cell: &str) -> Option<&str> {
    let value = cell.trim_matches('`');
    let is_literal = !cell.contains(' ') || code(cell).eq([value]);
    (is_literal && !["", "required"].contains(&cell)).then_some(value)
}
