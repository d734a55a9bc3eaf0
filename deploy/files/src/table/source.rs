//! Where a table comes from, and which format it has. The content decides that, not the name of the file.

use std::{
    fs::File,
    io::{self, BufReader, Cursor, Read, Seek, SeekFrom},
    path::Path,
};

use zeroize::Zeroizing;

use super::{Choice, Grid, TableError, row::cell, text::Text, workbook};
use crate::limits::PIPE_BYTES_MAX;

/// How `.xlsx` and `.ods` begin.
const ZIP: &[u8] = b"PK\x03\x04";

/// How `.xls` begins, and `.xlsx` with a password.
const COMPOUND_FILE: &[u8] = b"\xd0\xcf\x11\xe0";

/// A file with a table.
pub struct Source<'a> {
    content: Content<'a>,
    pub(super) sheets: Choice,
}

enum Content<'a> {
    File(File),
    Bytes(&'a [u8]),
}

/// Bytes that can be read several times.
pub(super) trait Rewindable: Read + Seek {}

impl<T: Read + Seek> Rewindable for T {}

pub(super) type Input<'a> = Box<dyn Rewindable + 'a>;

impl<'a> Source<'a> {
    /// A file or a pipe. A pipe is read into memory.
    ///
    /// # Errors
    /// It cannot be opened.
    pub fn file(path: &Path) -> Result<Self, TableError> {
        Ok(Self {
            content: Content::File(File::open(path)?),
            sheets: Choice::Only,
        })
    }

    /// Chooses a sheet of a workbook by its name.
    #[must_use]
    pub fn sheet(self, name: Option<&str>) -> Self {
        let sheets = name.map_or(Choice::Only, |name| Choice::Named(cell(name)));
        Self { sheets, ..self }
    }

    /// Chooses every visible sheet of a workbook but the `skipped` ones. Each that has content must have a header. Lines are then
    /// numbered as [`Sheets`](super::Sheets) says. A text is read as it is without this.
    #[must_use]
    pub fn all_sheets(self, skipped: &[impl AsRef<str>]) -> Self {
        let sheets = Choice::AllBut(skipped.iter().map(|it| cell(it.as_ref())).collect());
        Self { sheets, ..self }
    }

    pub(super) fn open(self, mut bytes_max: u64) -> Result<Box<dyn Grid + 'a>, TableError> {
        let mut input: Input<'a> = match self.content {
            Content::Bytes(bytes) => Box::new(Cursor::new(bytes)),
            Content::File(file) if file.metadata()?.is_file() => Box::new(BufReader::new(file)),
            Content::File(pipe) => {
                bytes_max = bytes_max.min(PIPE_BYTES_MAX);
                Box::new(Cursor::new(first_bytes(pipe, bytes_max + 1)?))
            }
        };
        if input.seek(SeekFrom::End(0))? > bytes_max {
            return Err(TableError::TooLarge(bytes_max));
        }
        input.rewind()?;
        match &first_bytes(&mut input, ZIP.len() as u64)?[..] {
            ZIP => workbook::open(input),
            COMPOUND_FILE => workbook::open_xls(input),
            _ => Ok(Box::new(Text::open(input)?)),
        }
    }
}

impl<'a> From<&'a [u8]> for Source<'a> {
    fn from(bytes: &'a [u8]) -> Self {
        Self {
            content: Content::Bytes(bytes),
            sheets: Choice::Only,
        }
    }
}

/// Up to `count` bytes. They may hold national IDs.
pub(super) fn first_bytes(input: impl Read, count: u64) -> io::Result<Zeroizing<Vec<u8>>> {
    let mut bytes = Zeroizing::new(Vec::new());
    input.take(count).read_to_end(&mut bytes)?;
    Ok(bytes)
}
