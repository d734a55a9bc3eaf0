//! The lines of a text in any encoding and with any line ends.

use std::io;

use encoding_rs::{Decoder, EUC_KR, Encoding, UTF_8, UTF_16BE, UTF_16LE};
use zeroize::Zeroizing;

use super::source::{Input, first_bytes};
use crate::limits::ROW_BYTES_MAX;

/// The part of a file that shows whether it is UTF-16, bytes: several lines.
const WIDE_SAMPLE_BYTES: u64 = 1024;

/// The lines beyond ASCII that show the encoding, bytes: thousands of lines, from anywhere in the file.
const SAMPLE_BYTES: u64 = 1 << 20;

/// Bytes that are read at once.
const CHUNK_BYTES: u64 = 64 << 10;

/// What the bytes of a text show by themselves.
pub(super) enum Sample {
    Unicode(&'static Encoding),
    /// Most lines beyond ASCII are UTF-8.
    DamagedUtf8,
    /// The first lines beyond ASCII.
    Other(Zeroizing<Vec<u8>>),
}

/// The encoding of a configuration file: Unicode, or the Korean code page 949 if it can be that.
pub(crate) fn encoding_of(bytes: &[u8]) -> &'static Encoding {
    let mut input: Input<'_> = Box::new(io::Cursor::new(bytes));
    // In this library and on the Web, the name stands for code page 949.
    let is_valid = |lines: &[u8]| !EUC_KR.decode_without_bom_handling(lines).1;
    match sample(&mut input).expect("memory can be read") {
        Sample::Unicode(encoding) => encoding,
        Sample::Other(lines) if is_valid(&lines) && ends_korean_word(&lines) => EUC_KR,
        _ => UTF_8,
    }
}

pub(super) fn sample(input: &mut Input<'_>) -> io::Result<Sample> {
    input.rewind()?;
    let begin = first_bytes(&mut *input, WIDE_SAMPLE_BYTES)?;
    if let Some((encoding, _)) = Encoding::for_bom(&begin) {
        return Ok(Sample::Unicode(encoding));
    }
    // In UTF-16, digits and separators have a zero byte, which no other encoding has.
    for (encoding, from) in [(UTF_16BE, 0), (UTF_16LE, 1)] {
        let every_other = begin.iter().skip(from).step_by(2);
        // A quarter of all letters.
        if every_other.filter(|byte| **byte == 0).count() * 8 > begin.len() {
            return Ok(Sample::Unicode(encoding));
        }
    }
    input.rewind()?;
    let sample = lines_beyond_ascii(input)?;
    let lines = sample.split_inclusive(|byte| *byte == b'\n');
    let utf_8 = lines
        .clone()
        .filter(|it| str::from_utf8(it).is_ok())
        .count();
    Ok(match lines.count() {
        all if utf_8 == all => Sample::Unicode(UTF_8),
        all if utf_8 * 2 >= all => Sample::DamagedUtf8,
        _ => Sample::Other(sample),
    })
}

/// Whether a letter of code page 949 is followed by anything but a Latin one. In a western code page, the first two letters of
/// `Ángel` also make a Korean syllable.
fn ends_korean_word(line: &[u8]) -> bool {
    let text = EUC_KR.decode_without_bom_handling(line).0;
    let mut after_korean = text.split(|letter: char| !letter.is_ascii()).skip(1);
    after_korean.any(|rest| !rest.starts_with(|letter: char| letter.is_ascii_alphabetic()))
}

/// Up to about [`SAMPLE_BYTES`] of them, each with a line feed. Lines that are too long for a row are left out.
fn lines_beyond_ascii(input: &mut Input<'_>) -> io::Result<Zeroizing<Vec<u8>>> {
    let is_end = |byte: &u8| b"\r\n".contains(byte);
    let (mut sample, mut line) = (Zeroizing::new(Vec::new()), Zeroizing::new(Vec::new()));
    let mut end_line = |line: &mut Vec<u8>| {
        if !line.is_ascii() && line.len() <= ROW_BYTES_MAX {
            sample.extend_from_slice(line);
            sample.push(b'\n');
        }
        line.clear();
        sample.len() as u64 >= SAMPLE_BYTES
    };
    'file: loop {
        let chunk = first_bytes(&mut *input, CHUNK_BYTES)?;
        if chunk.is_empty() {
            end_line(&mut line);
            break;
        }
        // Of a chunk in ASCII, only the lines at its two ends can belong to the sample.
        let ends = chunk
            .iter()
            .position(is_end)
            .zip(chunk.iter().rposition(is_end));
        let parts = match ends.filter(|_| chunk.is_ascii()) {
            Some((first, last)) => [&chunk[..=first], &chunk[last + 1..]],
            None => [&chunk[..], &[]],
        };
        for part in parts.iter().flat_map(|it| it.split_inclusive(is_end)) {
            let text = part.split_last().filter(|(last, _)| is_end(last));
            if line.len() <= ROW_BYTES_MAX {
                line.extend_from_slice(text.map_or(part, |(_, text)| text));
            }
            if text.is_some() && end_line(&mut line) {
                break 'file;
            }
        }
    }
    Ok(sample)
}

/// Decodes a text line by line. Bytes that are not text become [`char::REPLACEMENT_CHARACTER`].
pub(super) struct Lines<'a, 'b> {
    input: &'a mut Input<'b>,
    /// `None` at the end of the file.
    decoder: Option<Decoder>,
    decoded: Zeroizing<String>,
    /// Bytes of `decoded` that were returned.
    used: usize,
    /// Whether the last line ended with `\r`, which `\n` may follow.
    after_return: bool,
    /// Whether a last line without a line break was returned.
    pub(super) has_open_end: bool,
}

impl<'a, 'b> Lines<'a, 'b> {
    pub(super) fn new(input: &'a mut Input<'b>, encoding: &'static Encoding) -> io::Result<Self> {
        input.rewind()?;
        Ok(Self {
            input,
            decoder: Some(encoding.new_decoder()),
            decoded: Zeroizing::default(),
            used: 0,
            after_return: false,
            has_open_end: false,
        })
    }

    /// The next line, without its end. One that is longer than [`ROW_BYTES_MAX`] is cut, but stays longer than that.
    pub(super) fn next_line(&mut self) -> io::Result<Option<Zeroizing<String>>> {
        let mut line = Zeroizing::new(String::new());
        while self.fill()? {
            let rest = &self.decoded[self.used..];
            if std::mem::take(&mut self.after_return) && rest.starts_with('\n') {
                self.used += 1;
                continue;
            }
            let end = rest.bytes().position(|byte| byte == b'\n' || byte == b'\r');
            if line.len() <= ROW_BYTES_MAX {
                line.push_str(&rest[..end.unwrap_or(rest.len())]);
            }
            self.used += end.map_or(rest.len(), |end| end + 1);
            if let Some(end) = end {
                self.after_return = rest[end..].starts_with('\r');
                return Ok(Some(line));
            }
        }
        // Some Windows programs end a file with Ctrl-Z.
        let length = line.trim_end_matches('\x1a').len();
        line.truncate(length);
        self.has_open_end |= length > 0;
        Ok((length > 0).then_some(line))
    }

    /// Decodes until there is unused text. Returns false at the end of the file.
    fn fill(&mut self) -> io::Result<bool> {
        while self.used == self.decoded.len() {
            let Some(decoder) = &mut self.decoder else {
                return Ok(false);
            };
            let chunk = first_bytes(&mut *self.input, CHUNK_BYTES)?;
            let room = decoder.max_utf8_buffer_length(chunk.len());
            self.decoded.clear();
            self.decoded.reserve(room.expect("a chunk is small"));
            self.used = 0;
            // With that much room, it decodes all.
            let _all = decoder.decode_to_string(&chunk, &mut self.decoded, chunk.is_empty());
            if chunk.is_empty() {
                self.decoder = None;
            }
        }
        Ok(true)
    }
}
