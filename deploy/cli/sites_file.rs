//! Reads the file of sites that `admin sites import`, `load`, `replay` and the demo take.

use std::{fmt::Display, fs::File, path::Path};

use quorate_files::sites::{self, COLUMNS, SitesError, SitesFile};

use crate::exit::Failure;

/// Reads a file of sites; bad rows are listed, not fatal.
///
/// # Errors
/// It cannot be read, its header lacks a column, or it holds no valid site.
pub(crate) fn read(path: &Path) -> Result<SitesFile, Failure> {
    let shown = path.display();
    let unreadable = |error: &dyn Display| Failure::usage(format!("cannot read {shown}: {error}"));
    let file = File::open(path).map_err(|error| unreadable(&error))?;
    let file = sites::read(file).map_err(|error| match error {
        SitesError::Unreadable(error) => unreadable(&error),
        SitesError::NoColumn(_) => Failure::usage(format!("{shown}: {error}"))
            .next(format!("the header must name {}", COLUMNS.join(", "))),
    })?;
    if file.sites.is_empty() {
        let first = file.bad_rows.first();
        let why = first.map_or_else(String::new, |row| {
            format!("; line {}: {}", row.line, row.fault)
        });
        return Err(Failure::usage(format!("{shown} holds no valid site{why}")));
    }
    Ok(file)
}

/// As [`read`], but a bad row is an error.
pub(crate) fn read_whole(path: &Path) -> Result<SitesFile, Failure> {
    let file = read(path)?;
    let Some(row) = file.bad_rows.first() else {
        return Ok(file);
    };
    let what = format!("{}:{}: {}", path.display(), row.line, row.fault);
    Err(Failure::usage(what).next(format!("invalid rows in all: {}", file.bad_rows.len())))
}
