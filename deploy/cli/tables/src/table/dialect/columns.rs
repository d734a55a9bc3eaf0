//! Which columns of a file are read and which are not: for a dialect to save, and compared with what one has saved.

use super::{
    question::{Question, typed},
    suspects::Suspect,
};
use crate::table::{
    Damage, Findings, SavedHeader,
    findings::quoted,
    header::Header,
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
        let places = header.columns.iter().zip(&header.places);
        self.read.extend(
            places.filter_map(|(column, place)| {
                Some((column.name(), header.cells[(*place)?].clone()))
            }),
        );
        for title in header.unread().map(|it| &header.cells[it]) {
            if !self.unread.contains(title) {
                self.unread.push(title.clone());
            }
        }
    }

    /// Asks about a column that seems to have been renamed since the dialect was saved, or about all unknown ones if an option says so.
    pub(super) fn question(&self, names: &Names<'_>) -> Option<Question> {
        let unknown: Vec<_> = self
            .unread
            .iter()
            .filter(|it| !names.is_taken(&folded(it)))
            .collect();
        let first = typed(unknown.first()?);
        let listed = unknown
            .iter()
            .map(|it| quoted(it))
            .collect::<Vec<_>>()
            .join(", ");
        let (name, what) = match self.gone(names).next() {
            Some(name) => (
                name,
                format!(
                    "the dialect has a column `{name}`, which this file lacks, and does not know {listed}"
                ),
            ),
            None if names.options?.refuse_unknown_columns => {
                ("NAME", format!("no option says whether to read {listed}"))
            }
            None => return None,
        };
        Some(Question {
            what,
            options: vec![
                format!("--column \"{name}={first}\""),
                format!("--ignore-column \"{first}\""),
            ],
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
        for suspect in suspects
            .iter()
            .filter(|it| it.is_dormant() && names.options.is_some())
        {
            let Question { what, options, .. } = suspect.question();
            let options = options.join(" or ");
            findings.note(|| {
                format!(
                    "{what}. It changes nothing today, but may stop a later file: add {options}"
                )
            });
            self.unread.retain(|it| *it != suspect.title);
        }
        // Another sheet may need the header that this one leaves unread.
        self.unread
            .retain(|title| self.read.iter().all(|(_, it)| folded(it) != folded(title)));
        let agreed = self
            .read
            .iter()
            .filter(|(name, title)| self.read.iter().all(|it| it.0 != *name || it.1 == *title));
        SavedHeader {
            table: names.table.to_owned(),
            read: agreed
                .map(|(name, title)| ((*name).to_owned(), title.clone()))
                .collect(),
            ignored: self.unread,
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
