//! Reads and writes histories of format 2, and tells the formats apart.

use std::io::{self, BufRead, BufReader, Read, Write};

use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{history::History, program::Program, ration::Terms};
use crate::{
    AnyHistory,
    any::write_line,
    history::{self, HistoryError, read::LineError},
    limits,
};

const FORMAT: u32 = 2;

/// The keys that make a line a fact.
const FACTS: [&str; 8] = [
    "stock",
    "pepper_replaced",
    "earlier_version",
    "sixth_version",
    "enrolled",
    "known_before",
    "totals",
    "replica",
];

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Header {
    history: u32,
    program: Program,
}

impl AnyHistory {
    /// Reads a history. Format 1 is read on this many threads.
    ///
    /// # Errors
    /// It cannot be read, or a line is invalid.
    pub fn read(from: impl Read + Send, threads: usize) -> Result<Self, HistoryError> {
        let mut from = BufReader::new(from);
        let first = next_line(&mut from)?;
        let header = serde_json::from_slice::<serde_json::Value>(&first);
        if !header.is_ok_and(|header| header["history"] == FORMAT) {
            return history::History::read(first.as_slice().chain(from), threads).map(Self::Plain);
        }
        let Header { program, .. } = parse(&first, 1)?;
        Terms::new(&program)?;
        let (mut records, mut facts) = (Vec::new(), Vec::new());
        // Blank lines may only end the file, because violations name the lines of records.
        let mut blank = None;
        for number in 2.. {
            let line = next_line(&mut from)?;
            if line.is_empty() {
                break;
            }
            if line.trim_ascii().is_empty() {
                blank.get_or_insert(number);
                continue;
            }
            if let Some(line) = blank {
                let (field, why) = (".".to_owned(), "the line is blank".to_owned());
                return Err(LineError::Field { field, why }.at(line));
            }
            let object: serde_json::Map<String, serde_json::Value> = parse(&line, number)?;
            if FACTS.iter().any(|key| object.contains_key(*key)) {
                facts.push(parse(&line, number)?);
            } else if facts.is_empty() {
                records.push(parse(&line, number)?);
            } else {
                return Err(HistoryError::Order { line: number });
            }
        }
        Ok(Self::Extended(History {
            program,
            records,
            facts,
        }))
    }
}

impl History {
    /// Writes the text of its file.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn write(&self, mut to: impl Write) -> io::Result<()> {
        let program = self.program.clone();
        write_line(
            &mut to,
            &Header {
                history: FORMAT,
                program,
            },
        )?;
        self.records
            .iter()
            .try_for_each(|it| write_line(&mut to, it))?;
        self.facts.iter().try_for_each(|it| write_line(&mut to, it))
    }
}

/// With its line break; empty at the end. Of a line that is too long, only the start is read.
fn next_line(from: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    from.take(limits::LINE_BYTES_MAX as u64 + 2)
        .read_until(b'\n', &mut line)?;
    Ok(line)
}

fn parse<T: DeserializeOwned>(line: &[u8], number: usize) -> Result<T, HistoryError> {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    if line.len() > limits::LINE_BYTES_MAX {
        return Err(HistoryError::TooLong { line: number });
    }
    serde_json::from_slice(line).map_err(|_| LineError::of::<T>(line).at(number))
}
