//! The records of an `.xls` file of Excel 97 or later, which [MS-XLS] describes.
//!
//! This pass also refuses the damage that the library would not report: it reads a missing string and the rest of a cut-off sheet as
//! empty cells, and panics at a short list of merged cells.
//!
//! [MS-XLS]: https://learn.microsoft.com/en-us/openspecs/office_file_formats/ms-xls/

use std::{
    collections::{BTreeMap, BTreeSet},
    io::SeekFrom,
    rc::Rc,
};

use cfb::CompoundFile;

use super::{Look, require_fit, unreadable};
use crate::{
    limits::{XLS_BYTES_MAX, XLS_CHARACTERS_MAX},
    table::{
        TableError,
        source::{Input, first_bytes},
    },
};

const FORMULA: u16 = 0x0006;
const END: u16 = 0x000a;
const PASSWORD: u16 = 0x002f;
const CONTINUATION: u16 = 0x003c;
const NOT_COMPUTED: u16 = 0x005e;
const SHEET: u16 = 0x0085;
const SHORT_NUMBERS: u16 = 0x00bd;
const STYLE: u16 = 0x00e0;
const MERGED: u16 = 0x00e5;
const SHARED_TEXTS: u16 = 0x00fc;
const SHARED_TEXT: u16 = 0x00fd;
const CALCULATION_ENGINE: u16 = 0x01c1;
const NUMBER: u16 = 0x0203;
const TEXT_OF_FORMULA: u16 = 0x0207;
const ROW: u16 = 0x0208;
const ARRAY_FORMULA: u16 = 0x0221;
const SHORT_NUMBER: u16 = 0x027e;
const FORMAT: u16 = 0x041e;
const SHARED_FORMULA: u16 = 0x04bc;
const BEGIN: u16 = 0x0809;

/// The version of the records since Excel 97.
const BIFF8: u32 = 0x0600;

/// The token `PtgExp`, with which a [`FORMULA`] begins if its text is in a [`SHARED_FORMULA`] or an [`ARRAY_FORMULA`].
const REFERS_TO_SHARED: u8 = 0x01;

/// The flag `fDyZero` of a [`ROW`].
const IS_HIDDEN: u32 = 0x20;

/// The flags `fHighByte`, `fExtSt` and `fRichSt` of a shared text.
const IS_WIDE: u8 = 0x01;
const HAS_PHONETICS: u8 = 0x04;
const HAS_FONTS: u8 = 0x08;

/// One for each sheet, in the order of the workbook.
pub(in super::super) fn looks(input: &mut Input<'_>) -> Result<Vec<Look>, TableError> {
    if input.seek(SeekFrom::End(0))? > XLS_BYTES_MAX {
        return Err(TableError::TooLarge(XLS_BYTES_MAX));
    }
    let mut file = CompoundFile::open(input).map_err(unreadable)?;
    // Some programs use the name of Excel 95. An `.xlsx` file with a password has neither.
    let stream = file.open_stream("Workbook");
    let stream = stream.or_else(|_| file.open_stream("Book"));
    let stream = first_bytes(stream.map_err(unreadable)?, XLS_BYTES_MAX).map_err(unreadable)?;
    let (looks, copied_characters) = of_records(&stream).ok_or(TableError::Workbook)?;
    require_fit(copied_characters <= XLS_CHARACTERS_MAX)?;
    Ok(looks)
}

/// Also counts the characters of the shared texts and formulas, once for each cell that has them.
/// `None`: the file is damaged, has a password, or is older than Excel 97.
fn of_records(stream: &[u8]) -> Option<(Vec<Look>, u64)> {
    // Of the built-in formats, only this one changes what a cell means.
    let mut formats = BTreeMap::from([(17, Rc::<str>::from("mmm-yy"))]);
    let (mut styles, mut starts, mut looks) = (Vec::new(), Vec::new(), BTreeMap::new());
    // The starts of the parts that must follow: the shared one, and the sheets.
    let mut unread = BTreeSet::from([0]);
    let (mut at, mut start, mut depth) = (0, 0, 0);
    // Whether the file names its engine, and the start of the last sheet that says that it is not computed.
    let (mut has_engine, mut not_computed) = (false, None);
    let (mut text_lengths, mut copied_characters) = (Vec::new(), 0);
    // The cells that refer to a shared formula, and the bytes of the longest one. A byte is about one character.
    let (mut formula_copies, mut longest_formula) = (0, 0);
    while !unread.is_empty() {
        let (kind, fields) = next_record(&mut stream.get(at..)?)?;
        let short = |at| number_at(fields, at).map(u32::from);
        let long = |at| Some(short(at)? | short(at + 2)? << 16);
        if depth == 0 {
            start = at;
        }
        at += 4 + fields.len();
        let look: &mut Look = looks.entry(start).or_default();
        let was_computed = has_engine && not_computed != Some(start);
        formula_copies += u64::from(kind == FORMULA && fields.get(22) == Some(&REFERS_TO_SHARED));
        match (kind, depth) {
            (BEGIN, _) if start > 0 || depth == 0 && short(0)? == BIFF8 => depth += 1,
            (BEGIN | PASSWORD, _) | (_, 0) => return None,
            (END, _) => {
                depth -= 1;
                if depth == 0 {
                    unread.remove(&start);
                }
            }
            // A chart within a sheet has copies of the cells that it shows.
            (_, 2..) => {}
            (SHEET, _) => {
                starts.push(long(0)? as usize);
                // The library would read the cells once for each sheet that starts there, and this pass counts them once.
                if !unread.insert(long(0)? as usize) {
                    return None;
                }
            }
            (FORMAT, _) => {
                let (wide, letters) = fields.get(4..)?.split_first()?;
                let code = match wide & 1 {
                    0 => letters.iter().copied().map(char::from).collect(),
                    _ => String::from_utf16le_lossy(letters),
                };
                formats.insert(short(0)?, code.into());
            }
            (STYLE, _) => styles.push(short(2)?),
            (SHARED_TEXTS, _) if start == 0 => {
                text_lengths = lengths(fields.get(8..)?, &stream[at..])?
            }
            (SHARED_TEXT, _) => {
                copied_characters += u64::from(*text_lengths.get(long(6)? as usize)?)
            }
            (SHARED_FORMULA | ARRAY_FORMULA, _) => {
                longest_formula = longest_formula.max(fields.len())
            }
            (MERGED, _) if fields.len() < 2 + 8 * short(0)? as usize => return None,
            (CALCULATION_ENGINE, _) => has_engine = true,
            (NOT_COMPUTED, _) => not_computed = Some(start),
            (ROW, _) if short(12).is_some_and(|flags| flags & IS_HIDDEN != 0) => {
                let line = u64::from(short(0)?) + 1;
                look.hidden_lines.push(line..line + 1);
            }
            (FORMULA, _) if lacks_result(fields.get(6..14)?, was_computed) => {
                look.uncomputed.push((short(0)?, short(2)?));
            }
            // This record follows a formula whose result is a text.
            (TEXT_OF_FORMULA, _) => drop(look.uncomputed.pop()?),
            (NUMBER | SHORT_NUMBER | SHORT_NUMBERS | FORMULA, _) => {
                // Each of several numbers has six bytes, which begin with its style.
                let count = if kind == SHORT_NUMBERS {
                    fields.len().checked_sub(6)? / 6
                } else {
                    1
                };
                for (nth, column) in (0..count).zip(short(2)?..) {
                    let format = styles.get(short(4 + 6 * nth)? as usize)?;
                    if let Some(code) = formats.get(format).filter(|code| ***code != *"General") {
                        look.formats.insert((short(0)?, column), code.clone());
                    }
                }
            }
            _ => {}
        }
    }
    copied_characters += formula_copies * longest_formula as u64;
    let look = |start| looks.remove(start).unwrap_or_default();
    Some((starts.iter().map(look).collect(), copied_characters))
}

/// Takes the kind and the fields of a record from the start of `stream`.
fn next_record<'a>(stream: &mut &'a [u8]) -> Option<(u16, &'a [u8])> {
    let (kind, length) = (number_at(stream, 0)?, number_at(stream, 2)?);
    Some((kind, &stream.split_off(..4 + usize::from(length))?[4..]))
}

fn number_at(bytes: &[u8], at: usize) -> Option<u16> {
    Some(u16::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

/// The characters of each shared text. The texts begin in `part`, and continue in the records at the start of `following`.
fn lengths<'a>(mut part: &'a [u8], mut following: &'a [u8]) -> Option<Vec<u16>> {
    let mut next_part = || match next_record(&mut following)? {
        (CONTINUATION, fields) => Some(fields),
        _ => None,
    };
    let take_number = |part: &mut &[u8]| number_at(part.split_off(..2)?, 0).map(usize::from);
    let letter_bytes = |flags: u8| 1 + usize::from(flags & IS_WIDE);
    let mut lengths = Vec::new();
    while let Some(rest) = Some(part)
        .filter(|rest| !rest.is_empty())
        .or_else(&mut next_part)
    {
        part = rest;
        // The library takes an empty record for an empty text.
        if part.is_empty() {
            lengths.push(0);
            continue;
        }
        let (mut letters, flags) = (take_number(&mut part)?, *part.split_off_first()?);
        lengths.push(letters as u16);
        let mut skipped_bytes = 0;
        if flags & HAS_FONTS != 0 {
            skipped_bytes += 4 * take_number(&mut part)?;
        }
        if flags & HAS_PHONETICS != 0 {
            skipped_bytes += take_number(&mut part)? + (take_number(&mut part)? << 16);
        }
        // Each record that continues the letters says anew how wide they are.
        let mut width = letter_bytes(flags);
        while part.split_off(..letters * width).is_none() {
            letters -= part.len() / width;
            part = next_part()?;
            width = letter_bytes(*part.split_off_first()?);
        }
        while part.split_off(..skipped_bytes).is_none() {
            skipped_bytes -= part.len();
            part = next_part()?;
        }
    }
    Some(lengths)
}

/// `was_computed`: whether the file names the engine that has computed its formulas. Scripts have none.
fn lacks_result(result: &[u8], was_computed: bool) -> bool {
    match result {
        [0, .., 0xff, 0xff] => true,
        // Scripts write an empty text or 0 in place of a result.
        [3, .., 0xff, 0xff] | [0, 0, 0, 0, 0, 0, 0, 0] => !was_computed,
        _ => false,
    }
}
