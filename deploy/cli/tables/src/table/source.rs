//! Where a table comes from, and which format it has. The content decides that, not the name of the file.

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, Cursor, Read, Seek, SeekFrom},
    path::Path,
    sync::Arc,
};

use jiff::tz::TimeZone;
use zeroize::Zeroizing;

use super::{
    Choice, Grid, Setting, TableError, TableOptions, names::Names, row::cell, text::Text,
    workbook::Book,
};
use crate::limits::PIPE_BYTES_MAX;

/// How `.xlsx` and `.ods` begin.
const ZIP: &[u8] = b"PK\x03\x04";

/// How `.xls` begins, and `.xlsx` with a password.
const COMPOUND_FILE: &[u8] = b"\xd0\xcf\x11\xe0";

/// A file with a table. Its clones share a position in the file, so they are read one after the other.
#[derive(Clone)]
pub struct Source<'a> {
    content: Content<'a>,
    /// `None`: the user cannot give any, so no message names one.
    pub(super) options: Option<TableOptions>,
    pub(super) setting: Setting,
    pub(super) sheets: Choice,
}

#[derive(Clone)]
enum Content<'a> {
    File(Arc<File>),
    Piped(Piped),
    Bytes(&'a [u8]),
}

/// What a pipe has delivered.
#[derive(Clone)]
struct Piped(Arc<Zeroizing<Vec<u8>>>);

impl AsRef<[u8]> for Piped {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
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
        let content = Content::File(Arc::new(File::open(path)?));
        Ok(Self {
            content,
            ..Self::from(&[][..])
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

    pub(crate) fn within(self, setting: Setting) -> Self {
        Self { setting, ..self }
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

    /// Reads a pipe into memory now, so that a clone can read it too.
    ///
    /// # Errors
    /// It cannot be read, or is too long.
    pub fn buffered(self) -> Result<Self, TableError> {
        let content = self.content.buffered(u64::MAX)?;
        Ok(Self { content, ..self })
    }

    /// Passes all its bytes on, in order. A pipe must be [buffered](Self::buffered).
    ///
    /// # Errors
    /// It cannot be read.
    pub fn for_each_chunk(&self, mut take: impl FnMut(&[u8])) -> Result<(), TableError> {
        let mut input = BufReader::new(self.content.clone().open(u64::MAX)?);
        while let chunk @ [_, ..] = input.fill_buf()? {
            take(chunk);
            let count = chunk.len();
            input.consume(count);
        }
        Ok(())
    }

    pub(super) fn open(
        self,
        bytes_max: u64,
        names: &Names<'_>,
    ) -> Result<Box<dyn Grid + 'a>, TableError> {
        let mut input = self.content.open(bytes_max)?;
        let begin = first_bytes(&mut input, ZIP.len() as u64)?;
        input.rewind()?;
        Ok(match &begin[..] {
            ZIP => Box::new(Book::of_archive(input)?),
            COMPOUND_FILE => Box::new(Book::of_compound_file(input)?),
            _ => Box::new(Text::open(input, names)?),
        })
    }
}

impl<'a> Content<'a> {
    fn buffered(self, bytes_max: u64) -> Result<Self, TableError> {
        match self {
            Self::File(pipe) if !pipe.metadata()?.is_file() => {
                let bytes_max = bytes_max.min(PIPE_BYTES_MAX);
                let bytes = first_bytes(pipe, bytes_max + 1)?;
                if bytes.len() as u64 > bytes_max {
                    return Err(TableError::TooLarge(bytes_max));
                }
                Ok(Self::Piped(Piped(Arc::new(bytes))))
            }
            content => Ok(content),
        }
    }

    /// At its first byte.
    fn open(self, bytes_max: u64) -> Result<Input<'a>, TableError> {
        let mut input: Input<'a> = match self.buffered(bytes_max)? {
            Self::Bytes(bytes) => Box::new(Cursor::new(bytes)),
            Self::Piped(bytes) => Box::new(Cursor::new(bytes)),
            Self::File(file) => Box::new(BufReader::new(file)),
        };
        if input.seek(SeekFrom::End(0))? > bytes_max {
            return Err(TableError::TooLarge(bytes_max));
        }
        input.rewind()?;
        Ok(input)
    }
}

impl<'a> From<&'a [u8]> for Source<'a> {
    fn from(bytes: &'a [u8]) -> Self {
        Self {
            content: Content::Bytes(bytes),
            options: None,
            setting: Setting::default(),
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
