//! Writes issued cards to a table for a print shop, and to a sheet for a browser to print ([`sheet`]).

mod sheet;

use std::path::Path;

use quorate_common::{exit::Failure, ui::workbook::Kind};
use quorate_proto::{admin::IssuedCard, program::Program};

use crate::print_files::{PAGE_END, PrintFiles};

/// A page with one card, for a browser to print. `id` is what a person reads on the card.
pub fn page(program: &Program, id: &str, card: &IssuedCard) -> Result<String, Failure> {
    Ok(sheet::start(program) + &sheet::card(program, id, card)? + PAGE_END)
}

/// The files of one print run. Unless it is finished, it leaves none.
pub struct CardFiles<'p> {
    program: &'p Program,
    files: PrintFiles,
}

impl<'p> CardFiles<'p> {
    /// Refuses to replace a file: it may have cards that are not printed yet, or be the table of holders.
    pub fn new(
        program: &'p Program,
        table: Option<&Path>,
        sheet: Option<&Path>,
    ) -> Result<Self, Failure> {
        PrintFiles::refuse_existing(table, sheet)?;
        Self::replacing(program, table, sheet)
    }

    /// Starts the files, even if earlier ones exist.
    pub fn replacing(
        program: &'p Program,
        table: Option<&Path>,
        sheet: Option<&Path>,
    ) -> Result<Self, Failure> {
        let columns = [
            ("id", Kind::Text),
            ("class", Kind::Text),
            ("members", Kind::Number),
            ("card", Kind::Text),
        ];
        let mut files = PrintFiles::create(table, &columns, sheet)?;
        files.markup(|| Ok(sheet::start(program)))?;
        Ok(Self { program, files })
    }

    /// `id` is what a person reads on the card.
    pub fn add(&mut self, id: &str, card: &IssuedCard) -> Result<(), Failure> {
        self.files
            .record(&[id, &card.class, &card.members.to_string(), &card.text])?;
        self.files.markup(|| sheet::card(self.program, id, card))
    }

    /// Completes the files.
    pub fn finish(self) -> Result<(), Failure> {
        self.files.finish()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::{fs, os::unix::fs::PermissionsExt as _};

    use super::*;

    fn program() -> Program {
        let text = include_str!("../../../programs/lk-fuel-2026.yaml");
        let text = text.replace("program: Fuel pass", "program: <b>Fuel</b> & oil");
        quorate_policy::parse(Path::new("fuel.yaml"), &text).unwrap()
    }

    fn card() -> IssuedCard {
        IssuedCard {
            text: format!("QRT1{}", "A".repeat(320)),
            class: "car".to_owned(),
            members: 1,
            ..IssuedCard::default()
        }
    }

    #[test]
    fn texts_stay_texts_and_the_files_are_private() {
        let (directory, program) = (tempfile::tempdir().unwrap(), program());
        let [table, sheet] = ["c.csv", "c.html"].map(|name| directory.path().join(name));
        let mut files = CardFiles::new(&program, Some(&table), Some(&sheet)).unwrap();
        files.add("=1+<i>,2", &card()).unwrap();
        files.finish().unwrap();
        let expected = format!(
            "id,class,members,card\n\"'=1+<i>,2\",car,1,{}\n",
            card().text
        );
        assert_eq!(fs::read_to_string(&table).unwrap(), expected);
        let page = fs::read_to_string(&sheet).unwrap();
        assert!(page.contains("Fuel") && !page.contains("<b>") && !page.contains("<i>"));
        for path in [&table, &sheet] {
            assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        }
        assert!(CardFiles::new(&program, None, Some(&sheet)).is_err());
    }

    #[test]
    fn an_unfinished_run_leaves_no_file() {
        let (directory, program) = (tempfile::tempdir().unwrap(), program());
        let [table, sheet] = ["c.csv", "c.html"].map(|name| directory.path().join(name));
        let mut files = CardFiles::new(&program, Some(&table), Some(&sheet)).unwrap();
        files.add("CAB1234", &card()).unwrap();
        drop(files);
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
    }
}
