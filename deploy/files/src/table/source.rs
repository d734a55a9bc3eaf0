//! Where a table comes from, and which format it has. The content decides that, not the name of the file.

use std::{
    fs::File,
    io::{self, BufReader, Cursor, Read, Seek, SeekFrom},
    path::Path,
};

use jiff::tz::TimeZone;
use zeroize::Zeroizing;

use super::{Grid, Setting, TableError, TableOptions, names::Names, text::Text, workbook};
use crate::limits::PIPE_BYTES_MAX;

/// How `.xlsx` and `.ods` begin.
const ZIP: &[u8] = b"PK\x03\x04";

/// How `.xls` begins, and `.xlsx` with a password.
const COMPOUND_FILE: &[u8] = b"\xd0\xcf\x11\xe0";

/// A file with a table.
pub struct Source<'a> {
    content: Content<'a>,
    /// `None`: the user cannot give any, so no message names one.
    pub(super) options: Option<TableOptions>,
    pub(super) setting: Setting,
    /// `None`: the only sheet that has the columns.
    pub(super) sheet: Option<String>,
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
            options: None,
            setting: Setting::default(),
            sheet: None,
        })
    }

    /// Says how the table is written, as far as the user has.
    #[must_use]
    pub fn options(self, options: TableOptions) -> Self {
        let options = Some(options);
        Self { options, ..self }
    }

    /// Says where a table that belongs to no program was probably made.
    #[must_use]
    pub fn local_to(self, zone: &TimeZone) -> Self {
        self.within(Setting::new(zone, std::iter::empty()))
    }

    /// Names the encoding of a text that is not Unicode, where there are no other options.
    #[must_use]
    pub fn code_page(mut self, encoding: Option<super::TextEncoding>) -> Self {
        self.setting.code_page = encoding;
        self
    }

    pub(crate) fn within(self, setting: Setting) -> Self {
        Self { setting, ..self }
    }

    /// Chooses a sheet of a workbook by its name.
    #[must_use]
    pub fn sheet(self, name: Option<&str>) -> Self {
        let sheet = name.map(super::row::cell);
        Self { sheet, ..self }
    }

    pub(super) fn open(
        self,
        mut bytes_max: u64,
        names: &Names<'_>,
    ) -> Result<Box<dyn Grid + 'a>, TableError> {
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
            COMPOUND_FILE => Err(TableError::Workbook),
            _ => Ok(Box::new(Text::open(input, names)?)),
        }
    }
}

impl<'a> From<&'a [u8]> for Source<'a> {
    fn from(bytes: &'a [u8]) -> Self {
        Self {
            content: Content::Bytes(bytes),
            options: None,
            setting: Setting::default(),
            sheet: None,
        }
    }
}

/// Up to `count` bytes. They may hold national IDs.
pub(super) fn first_bytes(input: impl Read, count: u64) -> io::Result<Zeroizing<Vec<u8>>> {
    let mut bytes = Zeroizing::new(Vec::new());
    input.take(count).read_to_end(&mut bytes)?;
    Ok(bytes)
}
