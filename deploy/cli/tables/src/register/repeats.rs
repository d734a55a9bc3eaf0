//! Finds the holders that have several rows, anywhere in a file, so that each is planned and written once.
//!
//! That takes eight bytes for each row of the file, and the values of the rows that repeat a holder.

use std::{
    collections::HashSet,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    ops::ControlFlow,
    sync::Arc,
};

use jiff::{Timestamp, civil::Date};
use quorate_proto::{admin::FileRow, id_scheme::DefinedScheme, v1::CitizenId};

use super::{
    RegisterContext, layout,
    only_ids::read_column,
    permits::{self, Conflict, Stated},
};
use crate::{
    Damage, Findings, Sheets, Source, TableError, limits::CONFLICTS_LISTED_MAX,
    table::first_and_more,
};

/// What becomes of the rows of a file whose holders have several.
#[derive(Debug, Default)]
pub struct Repeats {
    /// By line. The last row of a holder gets the values of all their rows together, and the others get none.
    lines: Vec<(u64, Option<Arc<Stated>>)>,
    /// At most one for each holder, with its two lines.
    conflicts: Vec<(Conflict, [u64; 2])>,
}

/// A row whose holder may have another.
struct Candidate {
    /// Two hashes of the ID. One alone would confuse two holders in one of 15,000 files of 50 million rows.
    holder: [u64; 2],
    line: u64,
    values: Arc<Stated>,
}

/// Keeps equal values once: most rows share theirs with many others.
#[derive(Default)]
struct Pool(HashSet<Arc<Stated>>);

impl Repeats {
    /// Reads the IDs of a file, and the whole of it if any of them is repeated. `dated`: the day whose state the file has.
    ///
    /// # Errors
    /// See [`TableError`].
    pub fn find(
        source: &Source<'_>,
        context: &RegisterContext,
        dated: Date,
    ) -> Result<Self, TableError> {
        let mut repeats = Self::default();
        let repeated = repeated_hashes(source, context)?;
        if repeated.is_empty() {
            return Ok(repeats);
        }
        let (mut candidates, mut pool) = (Vec::new(), Pool::default());
        super::read(source.clone(), context, |row| {
            let id = row.citizen.unwrap_or_default();
            let holder = [0, 1].map(|seed| hash(seed, &id));
            if repeated.binary_search(&holder[0]).is_ok() {
                let values = pool.share(Stated {
                    values: row.values.unwrap_or_default(),
                    additions: row.additions,
                });
                candidates.push(Candidate {
                    holder,
                    line: row.line,
                    values,
                });
            }
            ControlFlow::Continue(())
        })?;
        let now = Timestamp::from_millisecond(context.now_ms).unwrap_or_default();
        let today = context.program.zone().to_datetime(now).date();
        repeats.join(candidates, pool, dated, today);
        Ok(repeats)
    }

    /// As [`read`](super::read) for the same file, but with one row for each holder, at their last line.
    ///
    /// # Errors
    /// See [`TableError`].
    pub fn read(
        &self,
        source: Source<'_>,
        context: &RegisterContext,
        mut take: impl FnMut(FileRow) -> ControlFlow<()>,
    ) -> Result<Findings, TableError> {
        let mut findings = super::read(source, context, |mut row| {
            let found = self
                .lines
                .binary_search_by_key(&row.line, |(line, _)| *line);
            match found.map(|at| self.lines[at].1.as_deref().cloned()) {
                Err(_) => take(row),
                Ok(None) => ControlFlow::Continue(()),
                Ok(Some(joined)) => {
                    (row.values, row.additions) = (Some(joined.values), joined.additions);
                    take(row)
                }
            }
        })?;
        findings.repeats = self
            .lines
            .iter()
            .filter(|(_, values)| values.is_none())
            .count() as u64;
        for alike in self.conflicts.chunk_by(|one, other| one.0 == other.0) {
            let note = note(alike, &findings.sheets);
            if alike[0].0 == Conflict::Contradiction {
                findings.suspect(Damage::Contradictions, || note);
            } else {
                findings.note(|| note);
            }
        }
        Ok(findings)
    }

    fn join(&mut self, mut candidates: Vec<Candidate>, mut pool: Pool, dated: Date, today: Date) {
        candidates.sort_unstable_by_key(|it| (it.holder, it.line));
        for rows in candidates.chunk_by(|one, other| one.holder == other.holder) {
            let lines = rows.iter().map(|it| (it.line, &*it.values));
            let (values, conflict) = permits::join(lines, dated, today);
            let mut values = Some(pool.share(values));
            self.lines
                .extend(rows.iter().rev().map(|it| (it.line, values.take())));
            self.conflicts.extend(conflict);
        }
        self.lines.sort_unstable_by_key(|(line, _)| *line);
        self.conflicts.sort_unstable();
    }
}

impl Pool {
    fn share(&mut self, values: Stated) -> Arc<Stated> {
        self.0.get(&values).cloned().unwrap_or_else(|| {
            let shared = Arc::new(values);
            self.0.insert(shared.clone());
            shared
        })
    }
}

/// The hashes that several IDs have, ascending.
fn repeated_hashes(source: &Source<'_>, context: &RegisterContext) -> Result<Vec<u64>, TableError> {
    let mut hashes = Vec::new();
    let read = read_column(
        source.clone(),
        &layout(context.program),
        context,
        |_, id| {
            hashes.push(hash(0, &id));
            ControlFlow::Continue(())
        },
    );
    if let Err(TableError::Unclear(_)) = read {
        // This asks the questions about all columns at once.
        super::read(source.clone(), context, |_| ControlFlow::Break(()))?;
    }
    read?;
    hashes.sort_unstable();
    Ok(hashes
        .chunk_by(u64::eq)
        .filter_map(|equal| equal.get(1).copied())
        .collect())
}

/// The IDs of the built-in schemes are passed on as they were typed, so their spelling is removed here.
fn hash(seed: u8, id: &CitizenId) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new()
        .hash_one((seed, DefinedScheme::normalize(&id.number).as_str()))
}

/// `conflicts`: at least one, all of one kind.
fn note(conflicts: &[(Conflict, [u64; 2])], sheets: &Sheets) -> String {
    let pairs = conflicts.iter().take(CONFLICTS_LISTED_MAX);
    let pairs = pairs.map(|(_, lines)| lines.map(|line| sheets.short(line)).join(" and "));
    let listed = first_and_more(pairs, conflicts.len());
    let what = match conflicts[0].0 {
        Conflict::Contradiction => {
            "these lines give one holder different values, and the later one counts"
        }
        Conflict::Deferral => {
            "a row has room for two permits, and these lines add a third, so import the file again while the second runs"
        }
        Conflict::Backdating => {
            "these lines overlap, and the earlier line counts on its days because it begins later"
        }
    };
    format!("{what}: {}", listed.join(", "))
}
