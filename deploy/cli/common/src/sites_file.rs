//! Reads the file of sites that `admin sites import`, `load`, `replay` and the demo take.

use std::path::Path;

use quorate_proto::program::Names;
use quorate_tables::{
    Dialect, Source,
    sites::{self, SitesFile, Types},
};

use crate::{exit::Failure, sheet_args::SheetArgs, table_args};

/// Reads the file of sites at `path`, which `source` has opened. Bad rows are listed, not fatal. The caller shows them, the dialect
/// and the notes, and stops at the signs of damage.
///
/// # Errors
/// It cannot be read, its header lacks a column, or it holds no valid site.
pub fn read_source(
    path: &Path,
    source: Source<'_>,
    types: Types<'_>,
) -> Result<SitesFile, Failure> {
    let shown = path.display();
    let file = sites::read_with_types(source, types);
    let file = file.map_err(|error| Failure::usage(format!("cannot read {shown}: {error}")))?;
    if file.sites.is_empty() {
        let first = file.bad_rows.first();
        let why = first.map_or_else(String::new, |row| {
            format!("; {}: {}", file.sheets.line(row.line), row.fault)
        });
        return Err(Failure::usage(format!("{shown} holds no valid site{why}")));
    }
    Ok(file)
}

/// For commands that have no options for the dialect of the table. Logs it, and fails at a sign of damage.
fn read_plainly(
    path: &Path,
    sheets: &SheetArgs,
    languages: &[Names],
) -> Result<SitesFile, Failure> {
    let source = Source::file(path)
        .map_err(|error| Failure::usage(format!("cannot read {}: {error}", path.display())))?;
    let file = read_source(
        path,
        sheets.choose(source),
        Types {
            languages,
            default: None,
        },
    )?;
    table_args::refuse_damage(path, &file.suspicions)?;
    log_dialect(path, &file.dialect);
    Ok(file)
}

/// As [`read_logged`], for a file whose sheets cannot be chosen.
pub fn read(path: &Path) -> Result<SitesFile, Failure> {
    read_logged(path, &SheetArgs::default())
}

/// As [`read_source`], but what was not read is logged.
pub fn read_logged(path: &Path, sheets: &SheetArgs) -> Result<SitesFile, Failure> {
    let file = read_plainly(path, sheets, &[])?;
    let left_out = file.bad_rows.first().map(|first| {
        let (count, line) = (file.bad_count, file.sheets.line(first.line));
        format!("rows that are left out: {count}; {line}: {}", first.fault)
    });
    log_notes(path, file.notes.iter().chain(&left_out));
    Ok(file)
}

/// As [`read`], but a bad row is an error.
pub fn read_whole(path: &Path, languages: &[Names]) -> Result<SitesFile, Failure> {
    let file = read_plainly(path, &SheetArgs::default(), languages)?;
    log_notes(path, &file.notes);
    let Some(row) = file.bad_rows.first() else {
        return Ok(file);
    };
    let what = format!("{}:{}: {}", path.display(), row.line, row.fault);
    Err(Failure::usage(what).next(format!("invalid rows in all: {}", file.bad_count)))
}

/// For commands whose result has no place for the notes about a table.
pub fn log_notes<'a>(path: &Path, notes: impl IntoIterator<Item = &'a String>) {
    for note in notes {
        tracing::warn!(file = %path.display(), "{note}");
    }
}

/// For commands whose result has no place for the dialect of a table. A code page is a guess, so it is a warning.
pub fn log_dialect(path: &Path, dialect: &Dialect) {
    if dialect.has_code_page() {
        tracing::warn!(file = %path.display(), "{dialect}");
    } else {
        tracing::debug!(file = %path.display(), "{dialect}");
    }
}
