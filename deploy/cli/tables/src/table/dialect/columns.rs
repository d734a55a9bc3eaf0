//! Which columns of a file are read and which are not: for a dialect to save, and compared with what one has saved.

use super::{evidence::Question, suspects::Suspect};
use crate::table::{
    Damage, Findings, SavedHeader,
    findings::{quoted, typed},
    header::{Header, UsedColumn},
    names::{Names, folded},
};

/// The headers of all sheets that are read.
#[derive(Default)]
pub(super) struct Columns {
    /// Each with the English name of its column.
    read: Vec<(&'static str, String)>,
    unread: Vec<String>,
}

impl Columns {
    pub(super) fn add(&mut self, header: &Header) {
        let titled = |column: &UsedColumn| (column.name, header.cells[column.place].clone());
        self.read.extend(header.used.iter().map(titled));
        for title in header.unread().map(|it| &header.cells[it]) {
            if !self.unread.contains(title) {
                self.unread.push(title.clone());
            }
        }
    }

    /// Asks about the columns that a saved header lacks, or about all unknown ones if an option says so.
    pub(super) fn question(&self, names: &Names<'_>) -> Option<Question> {
        let unknown: Vec<_> = self
            .unread
            .iter()
            .filter(|it| !names.is_taken(&folded(it)) && !was_undecided(it, names))
            .collect();
        let first = typed(unknown.first()?);
        let listed = unknown
            .iter()
            .map(|it| quoted(it))
            .collect::<Vec<_>>()
            .join(", ");
        let is_strict = names.saved.is_some() || names.options?.refuse_unknown_columns;
        let (name, what) = match self.gone(names).next() {
            Some(name) => (
                name,
                format!(
                    "the dialect has a column `{name}`, which this file lacks, and does not know {listed}"
                ),
            ),
            // A reader of one column loses nothing by the others.
            None if is_strict && names.setting.only_column.is_none() => {
                ("NAME", format!("no option says whether to read {listed}"))
            }
            None => return None,
        };
        let ignore = |title: &&String| format!("--ignore-column \"{}\"", typed(title));
        let ignored: Vec<_> = unknown.iter().map(ignore).collect();
        Some(Question {
            what,
            options: vec![format!("--column \"{name}={first}\""), ignored.join(" ")],
            remedy: "change the export".to_owned(),
        })
    }

    /// Returns what a dialect saves of them, and notes what is missing or undecided.
    pub(super) fn conclude(
        mut self,
        names: &Names<'_>,
        suspects: &[Suspect],
        findings: &mut Findings,
    ) -> SavedHeader {
        let gone: Vec<_> = self.gone(names).collect();
        if !gone.is_empty() {
            findings.suspect(Damage::MissingColumns, || {
                format!(
                    "the file lacks `{}`, which its dialect reads",
                    gone.join("`, `")
                )
            });
        }
        let dormant = || suspects.iter().filter(|it| it.is_dormant());
        for suspect in dormant().filter(|_| names.options.is_some()) {
            let Question { what, options, .. } = suspect.question();
            let options = options.join(" or ");
            findings.note(|| {
                format!(
                    "{what}. It changes nothing today, but may stop a later file: add {options}"
                )
            });
        }
        // Another sheet may need the header that this one leaves unread.
        self.unread
            .retain(|title| self.read.iter().all(|(_, it)| folded(it) != folded(title)));
        let agreed = self
            .read
            .iter()
            .filter(|(name, title)| self.read.iter().all(|it| it.0 != *name || it.1 == *title));
        let (undecided, ignored) = self.unread.into_iter().partition(|title| {
            dormant().any(|it| it.title == *title) || was_undecided(title, names)
        });
        SavedHeader {
            table: names.table.to_owned(),
            read: agreed
                .map(|(name, title)| ((*name).to_owned(), title.clone()))
                .collect(),
            ignored,
            undecided,
            nameless: names
                .saved
                .map(|it| it.nameless.clone())
                .unwrap_or_default(),
        }
    }

    /// The columns that the saved dialect reads, and that no sheet has.
    fn gone(&self, names: &Names<'_>) -> impl Iterator<Item = &'static str> {
        let saved = (0..names.columns.len()).filter(|it| names.saved_title(*it).is_some());
        saved
            .map(|it| names.columns[it].name())
            .filter(|name| self.read.iter().all(|it| it.0 != *name))
    }
}

/// Whether the saved dialect knows this header, but no option has said since what to do with it.
fn was_undecided(title: &str, names: &Names<'_>) -> bool {
    let title = folded(title);
    let mut undecided = names.saved.into_iter().flat_map(|it| &it.undecided);
    undecided.any(|it| folded(it) == title) && !names.is_taken(&title)
}
