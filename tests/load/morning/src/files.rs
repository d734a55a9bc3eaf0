//! The three files of a report: its raw data, its page and its plot.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use quorate_harness::results;
use serde::{Serialize, de::DeserializeOwned};

pub(crate) struct ReportFiles {
    /// Their path without an extension.
    stem: PathBuf,
}

impl ReportFiles {
    pub(crate) fn new(directory: &Path, name: &str) -> io::Result<Self> {
        fs::create_dir_all(directory)?;
        Ok(Self {
            stem: directory.join(name),
        })
    }

    /// The raw data of earlier runs, if there are any.
    pub(crate) fn read<Data: DeserializeOwned + Default>(&self) -> anyhow::Result<Data> {
        let path = self.stem.with_extension("json");
        match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Data::default()),
            read => serde_json::from_slice(&read?)
                .with_context(|| format!("delete {}, which cannot be read", path.display())),
        }
    }

    pub(crate) fn write(
        &self,
        data: &impl Serialize,
        markdown: &str,
        svg: &str,
    ) -> anyhow::Result<()> {
        fs::write(
            self.stem.with_extension("json"),
            serde_json::to_string_pretty(data)?,
        )?;
        fs::write(self.stem.with_extension("svg"), svg)?;
        Ok(results::write_page(
            &self.stem.with_extension("md"),
            markdown,
        )?)
    }

    /// Writes a further plot into the directory of the report.
    pub(crate) fn write_plot(&self, file_name: &str, svg: &str) -> io::Result<()> {
        fs::write(self.stem.with_file_name(file_name), svg)
    }
}
