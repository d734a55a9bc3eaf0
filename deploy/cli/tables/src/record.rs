//! Recorded stock levels: a table with a line for each site and day and a column for each level.
//!
//! `site_code,date,stock_at_previous_day,plenty_at,some_at,few_at,empty_at,break_at`: the local time at which the level
//! was first seen; empty if it was not. A file with any invalid line is refused as a whole: replaying half a record
//! proves nothing.

use jiff::civil::{Date, DateTime};
use quorate_proto::ids::SiteCode;
use serde::{Serialize, Serializer};

use crate::{
    dates,
    level::Level,
    limits::FILE_BYTES_MAX,
    sites,
    table::{self, Column, Fault, Layout, Row, Source, TableError, first_and_more},
};

/// Invalid lines that an error lists.
const FAULTS_NAMED: usize = 5;

const LAYOUT: Layout = Layout {
    name: "record",
    columns: &[
        Column::required(&["site_code"], &["코드", "code", "판매처코드"]),
        Column::required(&["date"], &["날짜", "일자"]),
        Column::required(&["plenty_at"], &[]),
        Column::required(&["some_at"], &[]),
        Column::required(&["few_at"], &[]),
        Column::required(&["empty_at"], &[]),
        Column::required(&["break_at"], &[]),
        // Part of the format, but a replay begins each day with its first level.
        Column::optional(&["stock_at_previous_day"], &[]),
    ],
    bytes_max: FILE_BYTES_MAX,
    rows_max: usize::MAX,
};
const SITE: usize = 0;
/// The columns of [`Level::ALL`] follow it.
const DATE: usize = 1;

/// A record that was read.
#[derive(Debug)]
pub struct Record {
    /// At least one, ordered by time.
    pub transitions: Vec<Transition>,
    /// What was not read, or may be damaged.
    pub notes: Vec<String>,
    /// What must stop the replay.
    pub suspicions: crate::Suspicions,
    /// How it was read.
    pub dialect: crate::Dialect,
}

/// The level of a site changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Transition {
    /// Local time.
    pub at: DateTime,
    /// The site.
    #[serde(serialize_with = "site_as_text")]
    pub site: SiteCode,
    /// The new level.
    pub level: Level,
}

/// For `#[serde(serialize_with = "…")]`.
///
/// # Errors
/// Those of the serializer.
pub fn site_as_text<S: Serializer>(site: &SiteCode, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(site.as_str())
}

/// The part of a file to replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Only {
    site: SiteCode,
    date: Option<Date>,
}

impl Only {
    /// Reads `CODE` or `CODE,DATE`.
    ///
    /// # Errors
    /// It is neither; the text says why.
    pub fn parse(text: &str) -> Result<Self, String> {
        let (site, date) = match text.split_once(',') {
            Some((site, date)) => (site, Some(date)),
            None => (text, None),
        };
        let site = SiteCode::parse(site.trim()).map_err(|error| error.to_string())?;
        let date = date.map(|date| date.trim().parse::<Date>());
        let date = date.transpose();
        let date = date.map_err(|_| "a date is written as 2020-03-18".to_owned())?;
        Ok(Self { site, date })
    }

    fn admits(self, transition: &Transition) -> bool {
        self.site == transition.site && self.date.is_none_or(|date| date == transition.at.date())
    }
}

/// Why a file cannot be replayed.
#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    /// Not a table.
    #[error(transparent)]
    Unreadable(#[from] TableError),
    /// The first errors, each with its line.
    #[error("{0}")]
    Faults(String),
    /// No line matches the wanted site and date.
    #[error("it holds no such level")]
    Nothing,
}

/// Reads a record.
///
/// # Errors
/// See [`RecordError`].
pub fn read<'a>(source: impl Into<Source<'a>>, only: Option<Only>) -> Result<Record, RecordError> {
    let mut transitions = Vec::new();
    let is_wanted = |transition: &Transition| only.is_none_or(|only| only.admits(transition));
    let findings = table::read(source.into(), &LAYOUT, |row| {
        transitions.extend(transitions_of(row)?.into_iter().filter(is_wanted));
        Ok(())
    })?;
    if findings.bad_count > 0 {
        let faults = findings
            .bad_lines
            .iter()
            .map(|bad| findings.sheets.describe(bad));
        let faults = first_and_more(faults.take(FAULTS_NAMED), findings.bad_count);
        return Err(RecordError::Faults(faults.join("; ")));
    }
    if transitions.is_empty() {
        return Err(RecordError::Nothing);
    }
    transitions.sort_unstable();
    let count = transitions.len();
    transitions.dedup();
    let mut notes = findings.notes();
    let repeated = count - transitions.len();
    notes.extend((repeated > 0).then(|| format!("{repeated} repeated levels are replayed once")));
    Ok(Record {
        transitions,
        notes,
        suspicions: findings.suspicions,
        dialect: findings.dialect,
    })
}

fn transitions_of(row: &mut Row<'_>) -> Result<Vec<Transition>, Fault> {
    let site = sites::code(row, SITE)?;
    let date = dates::date(row.text(DATE)).map_err(|fault| row.fault(DATE, fault))?;
    let mut found: Vec<Transition> = Vec::new();
    for (column, level) in (DATE + 1..).zip(Level::ALL) {
        if row.text(column).is_empty() {
            continue;
        }
        let time = dates::time_on(date, row.text(column));
        let at = date.to_datetime(time.map_err(|fault| row.fault(column, fault))?);
        if found.iter().any(|other| other.at == at) {
            return Err(Fault::new("", "two levels were read at the same time"));
        }
        found.push(Transition { at, site, level });
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const HEAD: &str =
        "site_code,date,stock_at_previous_day,plenty_at,some_at,few_at,empty_at,break_at\n";

    fn read_text(text: &str, only: Option<&str>) -> Result<Vec<Transition>, String> {
        let only = only.map(|only| Only::parse(only).unwrap());
        let record = read(text.as_bytes(), only).map_err(|error| error.to_string());
        record.map(|record| record.transitions)
    }

    #[test]
    fn levels_are_ordered_by_time_and_not_by_column() {
        let text = format!(
            "{HEAD}31897100,2020-03-18,2020-03-17T17:01:00,17:06:32,18:56:29,20:51:55,,20:21:44\n"
        );
        let levels: Vec<_> = read_text(&text, None)
            .unwrap()
            .into_iter()
            .map(|transition| transition.level)
            .collect();
        use Level::{Break, Few, Plenty, Several};
        assert_eq!(levels, [Plenty, Several, Break, Few]);
    }

    #[test]
    fn one_site_or_day_can_be_selected() {
        let text = format!(
            "{HEAD}A1,2020-03-17,,09:00:00,,,,\nA1,2020-03-18,,09:00:00,,,,\nB2,2020-03-17,,10:00:00,,,,\n"
        );
        assert_eq!(read_text(&text, None).unwrap().len(), 3);
        assert_eq!(read_text(&text, Some("A1")).unwrap().len(), 2);
        assert_eq!(read_text(&text, Some("A1,2020-03-18")).unwrap().len(), 1);
        let nothing = read_text(&text, Some("C3")).unwrap_err();
        assert!(nothing.contains("holds no such level"), "{nothing}");
        assert!(Only::parse("A1,tomorrow").is_err());
        assert!(Only::parse("no code").is_err());
    }

    #[test]
    fn errors_name_their_line() {
        for (row, expected) in [
            ("A 1,2020-03-17,,09:00:00,,,,", "line 2, site_code:"),
            (
                "A1,17 March,,09:00:00,,,,",
                "line 2, date: a date is written",
            ),
            (
                "A1,2020-03-17,,9 am,,,,",
                "line 2, plenty_at: a time is written",
            ),
            ("A1,2020-03-17,,09:00:00,09:00:00,,,", "at the same time"),
        ] {
            let fault = read_text(&format!("{HEAD}{row}\n"), None).unwrap_err();
            assert!(fault.contains(expected), "{fault}");
        }
        let headless = read_text("code,date\n", None).unwrap_err();
        assert!(headless.contains("has no column `plenty_at`"), "{headless}");
    }
}
