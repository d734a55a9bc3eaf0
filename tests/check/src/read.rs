//! Reads the file of a history. Errors name the line and the field. All records are kept in memory, but only one block of the text.

mod first_format;

use std::io::{self, BufRead, BufReader, Read};

use rayon::prelude::*;
use serde::{
    Deserialize,
    de::{DeserializeOwned, IgnoredAny},
};
use serde_json::{Map, Value};
use thiserror::Error;

use crate::{
    history::{FORMAT, History, program::Program},
    limits,
    model::ration::zone_if_valid,
};

/// Why a history cannot be read.
#[derive(Debug, Error)]
pub enum HistoryError {
    /// The file could not be opened or read.
    #[error("cannot read the history: {0}")]
    Read(#[from] io::Error),
    /// A line is invalid.
    #[error("line {line}: {why}")]
    Line {
        /// Counted from 1.
        line: usize,
        /// In words, with the path of any field.
        why: String,
    },
}

/// What the first line of every format has.
#[derive(Deserialize)]
struct Format {
    history: u32,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Header {
    #[serde(rename = "history")]
    _format: IgnoredAny,
    program: Program,
}

/// A line after the first.
enum Entry<R, F> {
    Record(R),
    Fact(F),
    Blank,
}

/// Reads a history of any format.
///
/// # Errors
/// It cannot be read, or a line is invalid.
pub fn read(from: impl Read) -> Result<History, HistoryError> {
    let mut from = BufReader::new(from);
    let in_first_line = |why: String| HistoryError::Line { line: 1, why };
    let first = next_line(&mut from)?;
    let first = first.ok_or_else(|| in_first_line("the history is empty".to_owned()))?;
    let history = match parse::<Format>(&first).map_err(in_first_line)?.history {
        1 => {
            let header = parse(&first).map_err(in_first_line)?;
            let (records, facts) = entries(from)?;
            first_format::convert(header, records, facts)
        }
        FORMAT => {
            let Header { program, .. } = parse(&first).map_err(in_first_line)?;
            let (records, facts) = entries(from)?;
            History {
                program,
                records,
                facts,
            }
        }
        other => {
            return Err(in_first_line(format!(
                "the history has format {other}; expected 1 or {FORMAT}"
            )));
        }
    };
    zone_if_valid(&history.program).map_err(in_first_line)?;
    Ok(history)
}

/// The records and the facts after the first line.
fn entries<R: DeserializeOwned + Send, F: DeserializeOwned + Send>(
    mut from: impl BufRead,
) -> Result<(Vec<R>, Vec<F>), HistoryError> {
    let (mut records, mut facts, mut has_blank) = (Vec::new(), Vec::new(), false);
    loop {
        let lines = std::iter::from_fn(|| next_line(&mut from).transpose());
        let block = lines
            .take(limits::BLOCK_LINES)
            .collect::<io::Result<Vec<_>>>()?;
        if block.is_empty() {
            return Ok((records, facts));
        }
        let block = block.par_iter().with_min_len(limits::ITEMS_PER_TASK_MIN);
        for entry in block.map(|line| entry(line)).collect::<Vec<_>>() {
            // This is also the number of the first blank line, if there was one.
            let line = 2 + records.len() + facts.len();
            let invalid = |why: &str| HistoryError::Line {
                line,
                why: why.to_owned(),
            };
            match entry {
                Ok(Entry::Blank) => has_blank = true,
                // Blank lines may only end the file, because violations name the lines of records.
                _ if has_blank => return Err(invalid("the line is blank")),
                Ok(Entry::Record(record)) if facts.is_empty() => records.push(record),
                Ok(Entry::Record(_)) => {
                    return Err(invalid(
                        "a record after a fact; records come first, facts last",
                    ));
                }
                Ok(Entry::Fact(fact)) => facts.push(fact),
                Err(why) => return Err(invalid(&why)),
            }
        }
    }
}

fn entry<R: DeserializeOwned, F: DeserializeOwned>(line: &[u8]) -> Result<Entry<R, F>, String> {
    if line.trim_ascii().is_empty() {
        return Ok(Entry::Blank);
    }
    parse(line).map(Entry::Record).or_else(|why| {
        // A fact has its name as its only key.
        let object = serde_json::from_slice::<Map<String, Value>>(line);
        let is_fact =
            object.is_ok_and(|object| object.len() == 1 && object.values().all(Value::is_object));
        if is_fact {
            parse(line).map(Entry::Fact)
        } else {
            Err(why)
        }
    })
}

/// Without its line break; `None` at the end. Of a line that is too long, only the start is read.
fn next_line(from: &mut impl BufRead) -> io::Result<Option<Vec<u8>>> {
    let mut line = Vec::new();
    let bytes = from
        .take(limits::LINE_BYTES_MAX as u64 + 1)
        .read_until(b'\n', &mut line)?;
    line.pop_if(|last| *last == b'\n');
    Ok((bytes > 0).then_some(line))
}

fn parse<T: DeserializeOwned>(line: &[u8]) -> Result<T, String> {
    if line.len() > limits::LINE_BYTES_MAX {
        return Err(format!(
            "the line is longer than {} bytes",
            limits::LINE_BYTES_MAX
        ));
    }
    serde_json::from_slice(line).map_err(|error| {
        // Tracking the path is slow, so only a second parse does it. That one does not see text after the object.
        let tracked = serde_path_to_error::deserialize::<_, T>(
            &mut serde_json::Deserializer::from_slice(line),
        );
        let field = tracked
            .err()
            .map_or_else(|| ".".to_owned(), |error| error.path().to_string());
        // The parser's line number is always 1.
        format!("{error} (at `{field}`)").replace(" at line 1 column ", ", column ")
    })
}
