//! What was not used of a table, and what is doubtful in it.

use std::fmt;

use quorate_proto::text;

use super::{Damage, Dialect, Fault, Sheets, Suspicions, folded};
use crate::limits::{BAD_ROWS_LISTED_MAX, NOTES_LISTED_MAX};

/// Characters of a name that a message repeats.
const QUOTED_CHARS_MAX: usize = 40;

/// The bad rows of a table, and notes for its author. Of each, the first ones are kept and all are counted.
#[derive(Debug, Default)]
pub struct Findings {
    /// How the table was read.
    pub dialect: Dialect,
    /// The first rows that could not be read.
    pub bad_lines: Vec<BadLine>,
    /// All of them.
    pub bad_count: usize,
    /// The line after which nothing was read, because there were only bad rows.
    pub gave_up_at: Option<u64>,
    /// The quoted name of a visible sheet with content that is not read, although the user has not chosen another.
    pub(super) missed_sheet: Option<String>,
    /// Of a register: the rows that are not passed on, because their holder has a later one.
    pub repeats: u64,
    /// What must stop the command.
    pub suspicions: Suspicions,
    /// The name of the sheet that is being read.
    pub(super) sheet: Option<String>,
    /// The line of the last row of a text, if no line break follows it.
    pub(crate) open_line: Option<u64>,
    /// The line of the first valid row that has fewer cells than the header.
    pub(super) short_line: Option<u64>,
    /// Gives the number of a line its sheet.
    pub sheets: Sheets,
    /// Begins each note while one of several sheets is read.
    note_prefix: String,
    notes: Vec<String>,
    note_count: usize,
}

/// A line that could not be read.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct BadLine {
    /// Of the file or sheet, from 1; see [`Sheets`].
    pub line: u64,
    /// Empty: the line as a whole.
    pub column: &'static str,
    /// What is wrong.
    pub message: String,
}

impl Findings {
    /// Sheets, columns and lines that were not read, and how unusual cells were read.
    #[must_use]
    pub fn notes(&self) -> Vec<String> {
        let more = self.note_count - self.notes.len();
        let noun = if more == 1 { "note" } else { "notes" };
        let more = (more > 0).then(|| format!("and {more} more {noun}"));
        let rest = self.gave_up_at.map(|line| {
            let line = self.sheets.short(line);
            format!("the lines after {line} are not read, because none before them is valid")
        });
        let listed = self.notes.iter().cloned();
        listed.chain(more).chain(rest).collect()
    }

    /// The number of bad rows that are not in `bad_lines`.
    #[must_use]
    pub fn bad_unlisted(&self) -> usize {
        self.bad_count.saturating_sub(BAD_ROWS_LISTED_MAX)
    }

    pub(crate) fn note(&mut self, text: impl FnOnce() -> String) {
        self.note_count += 1;
        if self.notes.len() < NOTES_LISTED_MAX {
            self.notes.push(format!("{}{}", self.note_prefix, text()));
        }
    }

    /// Records a sign of damage, unless the file has shown it before.
    pub fn suspect(&mut self, damage: Damage, text: impl FnOnce() -> String) {
        let first = self.suspicions.entry(damage);
        first.or_insert_with(|| format!("{}{}", self.note_prefix, text()));
    }

    /// Makes a sign of damage of a sheet that is not read, although the user has not chosen another.
    pub fn suspect_missed_sheet(&mut self, why: &str) {
        if let Some(sheet) = self.missed_sheet.clone() {
            self.suspect(Damage::UnreadSheet, || {
                format!("the sheet {sheet} is not read, and {why}: give it the header and add --all-sheets if the command has it, or name the only right sheet with --sheet if the command has it")
            });
        }
    }

    /// Notes that no line break ends a text. Many programs write none, so without a dialect that says otherwise it is no sign of damage.
    pub(crate) fn note_open_end(&mut self) {
        let is_suspected = self.suspicions.contains_key(&Damage::CutOff);
        if let Some(line) = self.open_line.filter(|_| !is_suspected) {
            self.note(|| format!("no line break follows line {line}: if the file was cut off there, import all of it again"));
        }
    }

    /// Until [`Self::end_sheet`], notes are about this sheet.
    pub(super) fn begin_sheet(&mut self, view: usize, name: &str) {
        self.sheets.begin(view, name);
        self.note_prefix = format!("sheet {}: ", quoted(name));
    }

    pub(super) fn end_sheet(&mut self) {
        self.note_prefix.clear();
    }

    pub(crate) fn add_bad(&mut self, line: u64, Fault { column, message }: Fault) {
        self.bad_count += 1;
        if self.bad_lines.len() < BAD_ROWS_LISTED_MAX {
            self.bad_lines.push(BadLine {
                line,
                column,
                message: message.into_owned(),
            });
        }
    }
}

impl fmt::Display for BadLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Sheets::default().describe(self))
    }
}

/// The name of a column or sheet for a message: short, on one line, and never an ID.
pub(super) fn quoted(name: &str) -> String {
    let name = name.split_whitespace().collect::<Vec<_>>().join(" ");
    match text::line(&name, usize::MAX) {
        Ok(name) => format!("`{name:.QUOTED_CHARS_MAX$}`"),
        Err(_) => "(a name that cannot be shown)".to_owned(),
    }
}

/// A header as it is typed in an option. One that was shortened, or that a shell would change, is left to the user.
pub(super) fn typed(title: &str) -> String {
    let shown = quoted(title);
    let typed = shown.trim_matches('`');
    let is_whole = folded(typed) == folded(title) && !title.contains(['"', '$', '`', '\\', '!']);
    if is_whole { typed } else { "HEADER" }.to_owned()
}

/// The `first` of `count` items of a message, and how many follow.
pub(crate) fn first_and_more(first: impl Iterator<Item = String>, count: usize) -> Vec<String> {
    let mut listed: Vec<_> = first.collect();
    let more = count - listed.len();
    listed.extend((more > 0).then(|| format!("and {more} more")));
    listed
}
