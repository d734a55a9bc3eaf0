//! The three files of a measurement: a page for people, JSON for programs, and a plot.

use std::{fs, io, path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};
use indexmap::IndexMap;
use serde::{Serialize, de::DeserializeOwned};

use crate::{
    chart::{self, Panel},
    figure::{Figure, grid, table},
    machine,
    targets::Targets,
};

/// What a measurement has found. The page shows each figure under the name that it has in the JSON.
#[derive(Debug, Default)]
pub struct Report {
    /// Paragraphs that precede the figures.
    pub notes: Vec<String>,
    /// The aims, and whether they were met.
    pub targets: Targets,
    /// The plot.
    pub panels: Vec<Panel>,
    singles: IndexMap<String, Figure>,
    tables: IndexMap<&'static str, Vec<Figure>>,
}

impl Report {
    /// Adds [named figures](crate::figures), and prints them.
    pub fn add(&mut self, figures: Figure) {
        println!("  {figures}");
        let Figure::Named(figures) = figures else {
            panic!("the figures have no names");
        };
        self.singles.extend(figures);
    }

    /// Adds a row to a table, and prints the row.
    pub fn add_row(&mut self, table: &'static str, row: &impl Serialize) {
        let row = self
            .tables
            .entry(table)
            .or_default()
            .push_mut(Figure::of(row));
        println!("  {row}");
    }

    /// Writes `NAME.json`, `NAME.md`, and `NAME.svg` if there is a plot.
    pub fn write(&self, directory: &Path, name: &str, title: &str) -> Result<()> {
        let singles = Figure::Named(self.singles.clone());
        let mut page = format!(
            "# {title}\n\nAll processes share {}.\n\n",
            machine::describe()
        );
        page.extend(self.notes.iter().map(|note| format!("{note}\n\n")));
        if !self.singles.is_empty() {
            let lines = singles
                .cells("")
                .into_iter()
                .map(|(heading, text)| vec![heading, text]);
            page += &(grid(vec![String::new(); 2], lines) + "\n");
        }
        page.extend(
            self.tables
                .iter()
                .map(|(name, rows)| format!("## {name}\n\n{}\n", table(rows))),
        );
        page += &self.targets.to_string();
        println!("\n{page}");
        write(
            directory,
            name,
            &singles.and(&self.tables),
            &page,
            &self.panels,
        )
    }
}

/// Writes the files of a report whose page is given.
pub fn write(
    directory: &Path,
    name: &str,
    data: &impl Serialize,
    page: &str,
    panels: &[Panel],
) -> Result<()> {
    fs::create_dir_all(directory)?;
    let path = |extension| directory.join(format!("{name}.{extension}"));
    fs::write(path("json"), serde_json::to_string_pretty(data)? + "\n")?;
    let mut page = page.to_owned();
    if !panels.is_empty() {
        fs::write(path("svg"), chart::to_svg(panels)?)?;
        page += &format!("\n![{}]({name}.svg)\n", panels[0].title);
    }
    write_page(
        &path("md"),
        &(page + "\n`docs/internals/benchmarks.md` describes the method.\n"),
    )
}

/// The data that earlier runs have written, if there is any.
pub fn read<Data: DeserializeOwned + Default>(directory: &Path, name: &str) -> Result<Data> {
    let path = directory.join(format!("{name}.json"));
    match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Data::default()),
        read => serde_json::from_slice(&read?)
            .with_context(|| format!("delete {}, which cannot be read", path.display())),
    }
}

/// Writes a page, with today's date and the checkout's version and commit below its first line.
pub fn write_page(path: &Path, markdown: &str) -> Result<()> {
    fs::write(path, markdown)?;
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/stamp.sh");
    let status = Command::new(script).arg(path).status().context(script)?;
    ensure!(status.success(), "{script} ended with {status}");
    Ok(())
}
