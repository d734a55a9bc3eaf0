//! Reads histories in blocks, on several threads. Errors name the line and the field.
//!
//! All records are kept in memory, but only a few blocks of text.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, Read},
    path::Path,
    sync::{Mutex, PoisonError, mpsc},
    thread,
};

use serde::{Deserialize, de::DeserializeOwned};
use thiserror::Error;

use super::{FORMAT, History, Record};
use crate::{
    calendar::{Calendar, RulesError},
    facts::Fact,
    limits,
    rules::{Rule, Rules},
};

/// Why a history cannot be read.
#[derive(Debug, Error)]
pub enum HistoryError {
    /// The file could not be opened or read.
    #[error("cannot read the history: {0}")]
    Read(#[from] io::Error),
    /// The first line is missing.
    #[error("the history is empty: its first line names the format and the rules")]
    Empty,
    /// Another version of the format.
    #[error("the history has format {found}; expected {FORMAT}, or 2 for an extended program")]
    Format {
        /// In the first line.
        found: u32,
    },
    /// The rules in the first line are invalid.
    #[error("line 1: {0}")]
    Rules(#[from] RulesError),
    /// A line is neither a record nor a fact.
    #[error("line {line}: {why} (at `{field}`)")]
    Line {
        /// Counted from 1.
        line: usize,
        /// Path of the field; `.`: the object itself.
        field: String,
        /// The parser's message.
        why: String,
    },
    /// A line is longer than any record.
    #[error("line {line} is longer than {max} bytes", max = limits::LINE_BYTES_MAX)]
    TooLong {
        /// Counted from 1.
        line: usize,
    },
    /// A record after a fact.
    #[error("line {line}: a record after a fact; records come first, facts last")]
    Order {
        /// Counted from 1.
        line: usize,
    },
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Header {
    history: u32,
    #[serde(default)]
    time_zone: Option<String>,
    rules: Vec<Rule>,
}

impl History {
    /// Reads a file.
    ///
    /// # Errors
    /// The file cannot be read, or a line is invalid.
    pub fn load(path: &Path) -> Result<Self, HistoryError> {
        Self::read(File::open(path)?, limits::THREADS_DEFAULT)
    }

    /// Reads the output of [`super::Writer`], on this many threads.
    ///
    /// # Errors
    /// It cannot be read, or a line is invalid.
    pub fn read(from: impl Read + Send, threads: usize) -> Result<Self, HistoryError> {
        let mut text = Text {
            from,
            rest: Vec::new(),
            blocks: 0,
        };
        let mut first = Vec::new();
        let rules = match text.next(&mut first)? {
            Some(_) => header(&mut text, &first)?,
            None => return Err(HistoryError::Empty),
        };
        let text = Mutex::new(text);
        thread::scope(|scope| {
            // Bounded, so that parsed blocks do not pile up.
            let (to, blocks) = mpsc::sync_channel(limits::BLOCKS_READ_AHEAD);
            let readers: Vec<_> = (0..threads.max(1))
                .map(|_| {
                    let to = to.clone();
                    let text = &text;
                    scope.spawn(move || read_blocks(text, &to))
                })
                .collect();
            drop(to);
            let mut assembly = Assembly::new(rules);
            for block in blocks {
                assembly.take(block)?;
            }
            for reader in readers {
                match reader.join() {
                    Ok(read) => read?,
                    Err(panic) => std::panic::resume_unwind(panic),
                }
            }
            Ok(assembly.history)
        })
    }
}

/// Parses the first line, and returns the rest of the block to the text.
fn header<R: Read>(text: &mut Text<R>, first: &[u8]) -> Result<Rules, HistoryError> {
    let end = memchr::memchr(b'\n', first).unwrap_or(first.len());
    let rest = first.get(end + 1..).unwrap_or_default();
    text.rest.splice(0..0, rest.iter().copied());
    text.blocks = 0;
    let line = &first[..end];
    if line.len() > limits::LINE_BYTES_MAX {
        return Err(HistoryError::TooLong { line: 1 });
    }
    let header: Header =
        serde_json::from_slice(line).map_err(|_| LineError::of::<Header>(line).at(1))?;
    if header.history != FORMAT {
        return Err(HistoryError::Format {
            found: header.history,
        });
    }
    let rules = Rules {
        time_zone: header.time_zone,
        rules: header.rules,
    };
    Calendar::new(&rules)?;
    Ok(rules)
}

/// The text, split into blocks of whole lines.
struct Text<R> {
    from: R,
    /// The start of a line whose end has not been read.
    rest: Vec<u8>,
    blocks: usize,
}

impl<R: Read> Text<R> {
    /// Fills the block with whole lines and returns its number; `None`: nothing is left.
    fn next(&mut self, block: &mut Vec<u8>) -> io::Result<Option<usize>> {
        block.clear();
        block.append(&mut self.rest);
        loop {
            let read = (&mut self.from)
                .take(limits::BLOCK_BYTES as u64)
                .read_to_end(block)?;
            if read == 0 && block.is_empty() {
                return Ok(None);
            }
            // A line that is too long is returned as it is, and refused by the parser.
            let end = memchr::memrchr(b'\n', block);
            if read > 0 && end.is_none() && block.len() <= limits::LINE_BYTES_MAX {
                continue;
            }
            if read > 0
                && let Some(end) = end
            {
                self.rest.extend_from_slice(&block[end + 1..]);
                block.truncate(end + 1);
            }
            self.blocks += 1;
            return Ok(Some(self.blocks));
        }
    }
}

/// The lines of one block.
struct Block {
    number: usize,
    lines: usize,
    records: Vec<Record>,
    facts: Vec<Fact>,
    /// Line of the first fact, counted from 1 in the block.
    first_fact: Option<usize>,
    /// The first invalid line, counted from 1 in the block. The lines after it were not parsed.
    invalid: Option<(usize, LineError)>,
}

/// Parses blocks until the text ends or the receiver is gone.
fn read_blocks<R: Read>(text: &Mutex<Text<R>>, to: &mpsc::SyncSender<Block>) -> io::Result<()> {
    let mut bytes = Vec::new();
    loop {
        // A reader that panicked left the text between two blocks.
        let mut text = text.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(number) = text.next(&mut bytes)? else {
            return Ok(());
        };
        drop(text);
        if to.send(read_block(number, &bytes)).is_err() {
            return Ok(());
        }
    }
}

fn read_block(number: usize, bytes: &[u8]) -> Block {
    let mut block = Block {
        number,
        lines: 0,
        records: Vec::with_capacity(bytes.len() / 256),
        facts: Vec::new(),
        first_fact: None,
        invalid: None,
    };
    // UTF-8 is checked once for the whole block; if it is invalid, each line is checked to find the wrong one.
    let text = std::str::from_utf8(bytes).ok();
    let mut start = 0;
    let ends = memchr::memchr_iter(b'\n', bytes);
    let unended = (bytes.last() != Some(&b'\n')).then_some(bytes.len());
    for end in ends.chain(unended) {
        block.lines += 1;
        let line = start..end;
        start = end + 1;
        let read = match line.len() {
            ..=limits::LINE_BYTES_MAX => {
                let text = text.and_then(|text| text.get(line.clone()));
                block.read(&bytes[line], text)
            }
            _ => Err(LineError::TooLong),
        };
        if let Err(error) = read {
            block.invalid = Some((block.lines, error));
            break;
        }
    }
    block
}

impl Block {
    fn read(&mut self, line: &[u8], text: Option<&str>) -> Result<(), LineError> {
        let record = match text {
            Some(text) => serde_json::from_str(text),
            None => serde_json::from_slice(line),
        };
        match record {
            Ok(record) if self.first_fact.is_none() => self.records.push(record),
            Ok(_) => return Err(LineError::Order),
            Err(_) => {
                let fact = serde_json::from_slice(line);
                self.facts
                    .push(fact.map_err(|_| LineError::of_either(line))?);
                self.first_fact.get_or_insert(self.lines);
            }
        }
        Ok(())
    }
}

/// A history to which blocks are appended as they arrive, in any order.
struct Assembly {
    history: History,
    /// Blocks that arrived before an earlier one.
    early: BTreeMap<usize, Block>,
    /// Appended blocks and lines, including the first line.
    blocks: usize,
    lines: usize,
}

impl Assembly {
    fn new(rules: Rules) -> Self {
        Self {
            history: History {
                rules,
                records: Vec::new(),
                facts: Vec::new(),
            },
            early: BTreeMap::new(),
            blocks: 0,
            lines: 1,
        }
    }

    fn take(&mut self, block: Block) -> Result<(), HistoryError> {
        self.early.insert(block.number, block);
        while let Some(next) = self.early.remove(&(self.blocks + 1)) {
            self.blocks += 1;
            self.append(next)?;
        }
        Ok(())
    }

    fn append(&mut self, mut block: Block) -> Result<(), HistoryError> {
        if !block.records.is_empty() && !self.history.facts.is_empty() {
            return Err(HistoryError::Order {
                line: self.lines + 1,
            });
        }
        if let Some((line, error)) = block.invalid {
            return Err(error.at(self.lines + line));
        }
        self.lines += block.lines;
        self.history.records.append(&mut block.records);
        self.history.facts.append(&mut block.facts);
        Ok(())
    }
}

/// Why a line is invalid.
#[derive(Debug)]
pub(crate) enum LineError {
    TooLong,
    Order,
    Field { field: String, why: String },
}

impl LineError {
    /// Parses the line again to find the path of the error, which the fast parser does not track.
    pub(crate) fn of<T: DeserializeOwned>(line: &[u8]) -> Self {
        let from = &mut serde_json::Deserializer::from_slice(line);
        match serde_path_to_error::deserialize::<_, T>(from) {
            Err(error) => Self::Field {
                field: error.path().to_string(),
                why: without_line(&error.inner().to_string()),
            },
            // The object is valid, so the error is after it.
            Ok(_) => Self::Field {
                field: ".".to_owned(),
                why: "something follows the object".to_owned(),
            },
        }
    }

    /// The error of a fact if the line has a fact's key, otherwise that of a record.
    fn of_either(line: &[u8]) -> Self {
        let names = [
            "born",
            "shelf",
            "totals",
            "replica",
            "pepper_replaced",
            "known_before",
        ];
        let object = serde_json::from_slice::<serde_json::Map<_, serde_json::Value>>(line);
        match object {
            Ok(object) if names.iter().any(|name| object.contains_key(*name)) => {
                Self::of::<Fact>(line)
            }
            _ => Self::of::<Record>(line),
        }
    }

    pub(crate) fn at(self, line: usize) -> HistoryError {
        match self {
            Self::TooLong => HistoryError::TooLong { line },
            Self::Order => HistoryError::Order { line },
            Self::Field { field, why } => HistoryError::Line { line, field, why },
        }
    }
}

/// Removes the parser's line number, which is always 1.
fn without_line(message: &str) -> String {
    message.replace(" at line 1 column ", ", column ")
}

#[cfg(test)]
mod tests;
