//! The rows of a text: CSV with commas, tabs, semicolons or bars, in any encoding.
//!
//! A CSV reader follows an open quotation mark to the next one, and so turns rows into one cell. Invariant: a cell continues on the
//! next line only if it cannot hold another row. Otherwise the file is refused.

use std::{
    collections::VecDeque,
    io::{self, Read},
};

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Decoder, Encoding, UTF_8};

use super::{
    Ending, Grid, Header, Separator, TableError, TextEncoding, View, Visitor,
    names::Names,
    row::{TOO_LONG, cell},
    source::{Input, first_bytes},
};
use crate::limits::{GUESSED_CHUNKS_MAX, ROW_BYTES_MAX, ROW_LINE_BREAKS_MAX};

pub(super) const OPEN_QUOTE: &str = "a quotation mark is not closed: remove it";

/// One for each view, unless the user names one.
const SEPARATORS: [char; 4] = [',', '\t', ';', '|'];

/// Bytes that are decoded at once.
const CHUNK_BYTES: u64 = 64 << 10;

/// Ctrl-Z, with which some Windows programs end a file. We add it and a line break to every text, so that the last row shows how
/// the text ends: the mark is alone after a line break, and the line break is within a cell after an open quotation mark.
const END_MARK: char = '\x1a';

/// A table that was saved as text.
pub(super) struct Text<'a> {
    input: Input<'a>,
    encoding: &'static Encoding,
    separators: Vec<char>,
}

/// The encoding that a byte order mark names, or else the detector's guess. `None`: all bytes are ASCII.
/// `country`: the top-level domain of the place where the text was probably written.
pub(crate) fn guess_encoding(
    mut input: impl Read,
    country: Option<&str>,
) -> io::Result<Option<&'static Encoding>> {
    let mut chunk = first_bytes(&mut input, CHUNK_BYTES)?;
    if let Some((encoding, _)) = Encoding::for_bom(&chunk) {
        return Ok(Some(encoding));
    }
    let (mut detector, mut fed) = (EncodingDetector::new(Iso2022JpDetection::Deny), 0);
    while !chunk.is_empty() && fed < GUESSED_CHUNKS_MAX {
        if !chunk.is_ascii() {
            // The detector is not told of the end, because a file that is cut off within a letter would lose its encoding.
            detector.feed(&chunk, false);
            fed += 1;
        }
        chunk = first_bytes(&mut input, CHUNK_BYTES)?;
    }
    Ok((fed > 0).then(|| detector.guess(country.map(str::as_bytes), Utf8Detection::Allow)))
}

impl<'a> Text<'a> {
    pub(super) fn open(mut input: Input<'a>, names: &Names<'_>) -> Result<Self, TableError> {
        let guessed = guess_encoding(&mut input, names.setting.country())?;
        // A saved dialect must not garble an export that has changed to Unicode.
        let unicode = guessed.filter(|guessed| guessed.output_encoding() == UTF_8);
        let given = names.options.and_then(|options| Some(options.encoding?.0));
        let encoding = unicode.or(given).or(guessed).unwrap_or(UTF_8);
        input.rewind()?;
        let begin = first_bytes(&mut input, CHUNK_BYTES)?;
        let begin = encoding.decode(&begin).0;
        let begin = begin.trim_start();
        if begin.starts_with('<') && begin.contains("</") {
            return Err(TableError::Markup);
        }
        let separator = names.options.and_then(|options| options.separator);
        Ok(Self {
            input,
            encoding,
            separators: separator.map_or(SEPARATORS.to_vec(), |given| vec![given.0]),
        })
    }
}

impl Grid for Text<'_> {
    fn views(&self) -> Vec<View> {
        let view = |separator: &char| View {
            text: Some((TextEncoding(self.encoding), Separator(*separator))),
            ..View::default()
        };
        self.separators.iter().map(view).collect()
    }

    fn scan(
        &mut self,
        view: usize,
        header: Option<&Header>,
        visit: Visitor<'_>,
    ) -> Result<Ending, TableError> {
        self.input.rewind()?;
        let separator = self.separators[view];
        // The library takes only one byte, so a control character stands in for any other separator.
        let delimiter = Some(separator).filter(char::is_ascii).unwrap_or('\x1f');
        let mut rows = csv::ReaderBuilder::new()
            .has_headers(false)
            .flexible(true)
            .delimiter(delimiter as u8)
            .terminator(csv::Terminator::Any(b'\n'))
            .from_reader(Decoded {
                input: &mut self.input,
                decoder: Some(self.encoding.new_decoder()),
                replaced: (separator, delimiter),
                ready: VecDeque::new(),
                after_return: false,
                room: 0,
            });
        let (mut record, mut ending) = (csv::StringRecord::new(), Ending::Whole);
        loop {
            rows.get_mut().room = 2 * ROW_BYTES_MAX;
            let has_row = rows.read_record(&mut record);
            let is_cut = rows.get_ref().room == 0;
            if !is_cut && !has_row.map_err(io::Error::from)? {
                return Ok(ending);
            }
            let text = record.as_slice();
            let breaks = text.matches('\n').count();
            let is_open = text.ends_with("\x1a\n") || is_cut;
            let line = rows.position().line() - breaks as u64 - u64::from(!is_open);
            let cells = record.iter().map(|saved| {
                // The library takes a quotation mark after a space for a letter.
                let spaced = saved
                    .strip_prefix(" \"")
                    .and_then(|rest| rest.strip_suffix('"'));
                let saved = spaced.unwrap_or(saved).trim_end_matches(END_MARK);
                if separator == delimiter {
                    cell(saved)
                } else {
                    cell(&saved.replace(delimiter, &separator.to_string()))
                }
            });
            let cells: Vec<_> = cells.collect();
            let width = header.map_or(0, Header::width);
            let row = if breaks > 0 && (is_open || may_hide_a_row(&record, delimiter, width)) {
                Err(OPEN_QUOTE)
            } else if is_cut || text.len() > ROW_BYTES_MAX {
                Err(TOO_LONG)
            } else {
                Ok(&cells[..])
            };
            // A faulty title costs no row, and the search for the header tries wrong separators too.
            if let (Err(fault), Some(header)) = (row, header)
                && line > header.line
                && (is_cut || fault == OPEN_QUOTE)
            {
                return Err(TableError::Line(line, fault));
            }
            let is_empty = row.is_ok() && cells.iter().all(String::is_empty);
            if text.ends_with(END_MARK) && (record.len() > 1 || !is_empty) {
                ending = Ending::WithinLine(line);
            }
            // For Excel, a first line such as `sep=;` names the separator.
            let is_skipped = is_empty || line == 1 && text.starts_with("sep=");
            if !is_skipped && visit(line, row, &[]).is_break() || is_cut {
                return Ok(ending);
            }
        }
    }
}

/// A cell that reaches into the next row has that row's share of separators, or leaves a wrong number of cells.
/// `width`: the cells of the header, or 0 while it is looked for.
fn may_hide_a_row(record: &csv::StringRecord, delimiter: char, width: usize) -> bool {
    let broken = record.iter().filter(|saved| saved.contains('\n'));
    let separators: usize = broken.map(|saved| saved.matches(delimiter).count()).sum();
    record.as_slice().matches('\n').count() > ROW_LINE_BREAKS_MAX
        || (1..=separators + 1).contains(&width)
        || separators > 0 && record.len() != width
}

/// A text as UTF-8, with line feeds for all line ends, and with the [`END_MARK`].
struct Decoded<'a, 'b> {
    input: &'a mut Input<'b>,
    /// `None` at the end of the file.
    decoder: Option<Decoder>,
    /// The separator, and what stands in for it.
    replaced: (char, char),
    ready: VecDeque<u8>,
    /// Whether the last chunk ended with `\r`, which `\n` may follow.
    after_return: bool,
    /// Bytes until it feigns the end, so that an open quotation mark cannot draw a large file into memory. Line feeds do not count,
    /// because a sheet with one column may end with a million empty lines.
    room: usize,
}

impl Read for Decoded<'_, '_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.room == 0 {
            return Ok(0);
        }
        while let (true, Some(decoder)) = (self.ready.is_empty(), &mut self.decoder) {
            let chunk = first_bytes(&mut *self.input, CHUNK_BYTES)?;
            let room = decoder.max_utf8_buffer_length(chunk.len());
            let mut text = String::with_capacity(room.expect("a chunk is small"));
            // With that much room, the decoder takes the whole chunk.
            let _whole = decoder.decode_to_string(&chunk, &mut text, chunk.is_empty());
            if chunk.is_empty() {
                text.extend([END_MARK, '\n']);
                self.decoder = None;
            }
            let start = usize::from(self.after_return && text.starts_with('\n'));
            self.after_return = text.ends_with('\r');
            let text = text[start..].replace("\r\n", "\n").replace('\r', "\n");
            let (separator, delimiter) = self.replaced;
            self.ready = text
                .replace(separator, &delimiter.to_string())
                .into_bytes()
                .into();
        }
        let count = self.ready.read(buffer)?;
        let letters = buffer[..count].iter().filter(|byte| **byte != b'\n');
        self.room = self.room.saturating_sub(letters.count());
        Ok(count)
    }
}
