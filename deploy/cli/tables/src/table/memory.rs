//! What a table leaves to later ones of the same origin, if a cluster remembers it for the user.
//!
//! Invariant: of the table's cells, only those of its header are remembered, and a row with an ID is never a header.

use std::collections::BTreeSet;

use super::{
    Dialect, Findings, Layout, Source, TableError, TableOptions, find_headers,
    names::{Names, folded},
};

impl Source<'_> {
    /// Takes what the user has not said from an earlier table. Without one, every column must be read or ignored by name.
    #[must_use]
    pub fn following(self, earlier: Option<&TableOptions>) -> Self {
        let given = self.options.clone().unwrap_or_default();
        self.options(TableOptions {
            refuse_unknown_columns: true,
            ..given.or(earlier.cloned().unwrap_or_default())
        })
    }

    /// What the next table inherits from this one, which was read as `dialect` and has passed all stops.
    #[must_use]
    pub fn remembered(&self, dialect: &Dialect) -> TableOptions {
        let given = self.options.clone().unwrap_or_default();
        // An export that omits empty cells can have whole rows by chance.
        let had_short_rows = given.header.is_some() && !given.has_whole_rows;
        let mut options = dialect.added_to(given);
        if let Some(header) = &options.header {
            let is_known = |name: &String| header.read.contains_key(name);
            options.columns.retain(|name, _| !is_known(name));
        }
        TableOptions {
            // An export that has changed its form stops once, and not every night.
            ends_with_line_break: dialect.ends_with_line_break,
            has_whole_rows: dialect.has_whole_rows && !had_short_rows,
            // That repairs one workbook, and would damage a sound one.
            date_cells: None,
            ignore_columns: Vec::new(),
            ..options
        }
    }
}

/// Whether a table has exactly the header that is remembered of an earlier one.
pub(crate) fn has_header_of(source: Source<'_>, layout: &Layout, earlier: &TableOptions) -> bool {
    let titles = || -> Result<BTreeSet<String>, TableError> {
        let mut source = source.following(Some(earlier));
        let choice = std::mem::take(&mut source.sheets);
        let (setting, options) = (source.setting.clone(), source.options.clone());
        let names = Names::new(layout, &setting, options.as_ref())?;
        let mut grid = source.open(layout.bytes_max, &names)?;
        let headers = find_headers(&mut *grid, &choice, &names, &mut Findings::default())?;
        let cells = headers.iter().flat_map(|(_, header)| &header.cells);
        let named = cells.filter(|cell| !cell.is_empty());
        Ok(named.map(|cell| folded(cell)).collect())
    };
    earlier.header.as_ref().is_some_and(|header| {
        let known = header.read.values().chain(&header.ignored);
        let known = known.chain(&header.undecided);
        let known: BTreeSet<_> = known.map(|title| folded(title)).collect();
        titles().is_ok_and(|titles| titles == known)
    })
}
