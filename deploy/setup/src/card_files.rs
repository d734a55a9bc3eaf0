//! Writes issued cards to a table for a print shop, and to a sheet for a browser to print ([`sheet`]).
//!
//! Invariants: one card is in memory at a time; only their owner can read the files; a file gets its name when it is complete.

mod sheet;

use std::{
    io::{self, BufWriter, Write as _},
    path::Path,
};

use quorate_link::durable::Draft;
use quorate_proto::{admin::IssuedCard, program::Program};
use quorate_shell::{exit::Failure, files, ui::spreadsheet};

/// The files of one print run. Unless it is finished, it leaves none.
pub struct CardFiles<'p> {
    program: &'p Program,
    table: Option<csv::Writer<BufWriter<Draft>>>,
    sheet: Option<BufWriter<Draft>>,
}

impl<'p> CardFiles<'p> {
    /// Refuses to replace a file: it may have cards that are not printed yet, or be the table of holders.
    pub fn new(
        program: &'p Program,
        table: Option<&Path>,
        sheet: Option<&Path>,
    ) -> Result<Self, Failure> {
        if let Some(path) = table.into_iter().chain(sheet).find(|it| it.exists()) {
            let what = format!("{} exists", path.display());
            return Err(Failure::usage(what).next("name a new file; nothing was changed"));
        }
        if table.is_some() && table == sheet {
            return Err(Failure::usage("--csv and --html name the same file"));
        }
        Self::replacing(program, table, sheet)
    }

    /// Starts the files, even if earlier ones exist.
    pub fn replacing(
        program: &'p Program,
        table: Option<&Path>,
        sheet: Option<&Path>,
    ) -> Result<Self, Failure> {
        let table = table.map(create).transpose()?;
        let mut files = Self {
            program,
            table: table.map(csv::Writer::from_writer),
            sheet: sheet.map(create).transpose()?,
        };
        files.record(["id", "class", "members", "card"])?;
        files.markup(|| Ok(sheet::start(program)))?;
        Ok(files)
    }

    /// `id` is what a person reads on the card.
    pub fn add(&mut self, id: &str, card: &IssuedCard) -> Result<(), Failure> {
        self.record([id, &card.class, &card.members.to_string(), &card.text])?;
        let program = self.program;
        self.markup(|| sheet::card(program, id, card))
    }

    /// Completes the files.
    pub fn finish(mut self) -> Result<(), Failure> {
        self.markup(|| Ok(sheet::END.to_owned()))?;
        if let Some(table) = self.table {
            let path = table.get_ref().get_ref().target().to_owned();
            let table = table.into_inner();
            commit(table.map_err(|error| files::cannot_write(&path, error.error()))?)?;
        }
        self.sheet.map_or(Ok(()), commit)
    }

    fn record(&mut self, cells: [&str; 4]) -> Result<(), Failure> {
        let Some(table) = &mut self.table else {
            return Ok(());
        };
        let written = table.write_record(cells.map(|it| spreadsheet::field(it).into_owned()));
        written
            .map_err(|error| files::cannot_write(table.get_ref().get_ref().target(), &error.into()))
    }

    fn markup(&mut self, text: impl FnOnce() -> Result<String, Failure>) -> Result<(), Failure> {
        let Some(sheet) = &mut self.sheet else {
            return Ok(());
        };
        let written = sheet.write_all(text()?.as_bytes());
        written.map_err(|error| files::cannot_write(sheet.get_ref().target(), &error))
    }
}

fn create(path: &Path) -> Result<BufWriter<Draft>, Failure> {
    let temporary = path.with_added_extension(format!("{}.part", std::process::id()));
    let draft = Draft::create(&temporary, path).map(BufWriter::new);
    draft.map_err(|error| files::cannot_write(path, &error))
}

fn commit(writer: BufWriter<Draft>) -> Result<(), Failure> {
    let path = writer.get_ref().target().to_owned();
    let draft = writer.into_inner().map_err(io::Error::from);
    draft
        .and_then(Draft::commit)
        .map_err(|error| files::cannot_write(&path, &error))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::{fs, os::unix::fs::PermissionsExt as _};

    use super::*;

    fn program() -> Program {
        let text = include_str!("../../programs/lk-fuel-2026.yaml");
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
