//! Finds the earlier import that a file follows. A register can have several origins, such as provinces and files made by hand.

use std::collections::HashSet;

use quorate_proto::admin::{ListImportsResponse, RegisterImport};
use quorate_setup::register_file::RegisterFile;
use quorate_tables::{
    TableOptions,
    register::{RegisterContext, has_header_of},
};

use super::super::history::stands;

/// Lets the file inherit the dialect of its origin, and returns that origin's last import.
pub(super) fn inherit<'h>(
    file: &mut RegisterFile,
    history: &'h ListImportsResponse,
    now_ms: i64,
) -> Option<&'h RegisterImport> {
    let name = file.path.file_name().unwrap_or_default().to_string_lossy();
    let is_alike = |import: &RegisterImport| letters(&import.file_name) == letters(&name);
    let mut standing: Vec<_> = history.imports.iter().filter(|it| stands(it)).collect();
    // The sort is stable, so the newest of each kind stays first.
    standing.sort_by_key(|import| (import.file_name != name, !is_alike(import)));
    let mut seen = HashSet::new();
    let remembered = standing
        .iter()
        .filter(|import| !import.dialect.is_empty() && seen.insert(&import.dialect));
    let remembered: Vec<(_, TableOptions)> = remembered
        .filter_map(|import| Some((*import, toml::from_str(&import.dialect).ok()?)))
        .collect();
    // Files that were imported before the cluster remembered anything have passed with their columns, so this one sets the standard.
    if !history.remembers_dialects || (seen.is_empty() && !standing.is_empty()) {
        return standing.first().copied();
    }
    let context = RegisterContext {
        program: &file.program,
        scheme: &file.scheme,
        now_ms,
    };
    let with_header = |wants_alike: bool| {
        let mut candidates = remembered
            .iter()
            .filter(|(import, _)| is_alike(import) == wants_alike);
        candidates.find(|(_, options)| has_header_of(&file.source, &context, options))
    };
    // A header that has changed under the same name must be noticed, even if another origin has that header.
    let origin = with_header(true)
        .or_else(|| remembered.iter().find(|(import, _)| is_alike(import)))
        .or_else(|| with_header(false));
    let inherited = origin.map(|(import, options)| {
        if is_alike(import) {
            return options.clone();
        }
        // Two offices can share a header, and still write their dates differently.
        TableOptions {
            ends_with_line_break: options.ends_with_line_break,
            has_whole_rows: options.has_whole_rows,
            separator: options.separator,
            columns: options.columns.clone(),
            header: options.header.clone(),
            ..TableOptions::default()
        }
    });
    file.source = file.source.clone().following(inherited.as_ref());
    origin.map(|it| it.0)
}

/// A file's name without the date or the number that changes each night. A gateway may have taken that for an ID.
fn letters(name: &str) -> String {
    let name = name.replace("[ID]", "");
    name.chars().filter(|it| it.is_alphabetic()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_a_nightly_job_have_the_same_letters() {
        let first = letters("holders-2026-05-14.csv");
        assert_eq!(letters("holders_[ID].csv"), first);
        assert_ne!(letters("ended-2026-05-14.csv"), first);
    }
}
