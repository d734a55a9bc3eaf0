//! Finds the lines of a list that belong to one visit: those of one holder and time.

use std::collections::{HashMap, HashSet};

use quorate_proto::national_id;
use zeroize::Zeroizing;

use super::{Entry, ID, Line, ListContext, sold_at_ms};
use crate::{
    limits::VISIT_LINES_MAX,
    table::{Fault, Findings, Row},
};

/// Makes bad lines of the visits that nobody can have made.
pub(super) fn leave_out_overlong(entries: &mut Vec<Entry>, findings: &mut Findings) {
    let holders: Vec<_> = entries
        .iter()
        .map(|it| national_id::normalize(&it.number))
        .collect();
    let mut visits: HashMap<_, Vec<_>> = HashMap::new();
    for (entry, holder) in entries.iter().zip(&holders) {
        let visit = visits.entry((entry.sold_at_ms, holder.as_str()));
        visit.or_default().push(entry.line);
    }
    let overlong = visits.values().filter(|it| it.len() > VISIT_LINES_MAX);
    let visit_of: HashMap<_, _> = overlong
        .flat_map(|visit| visit.iter().map(move |line| (*line, visit)))
        .collect();
    for entry in entries.extract_if(.., |it| visit_of.contains_key(&it.line)) {
        let visit = visit_of[&entry.line];
        let (count, first) = (visit.len(), findings.sheets.line(visit[0]));
        let why = format!(
            "{count} lines from {first} on have this ID and time, and a visit has at most {VISIT_LINES_MAX}: was the ID filled down?"
        );
        findings.add_bad(entry.line, Fault::new("id", why));
    }
    findings.bad_lines.sort_by_key(|it| it.line);
}

/// The rows that have a valid time, whatever their other cells are. Empty unless the program has baskets.
#[derive(Default)]
pub(super) struct Rows(Vec<TimedRow>);

struct TimedRow {
    line: u64,
    sold_at_ms: i64,
    /// The cell, normalised. It need not be a valid ID.
    holder: Zeroizing<String>,
}

impl Rows {
    pub(super) fn look_at(&mut self, row: &Row<'_>, context: &ListContext) {
        if context.has_baskets()
            && let Ok(sold_at_ms) = sold_at_ms(row, context)
        {
            self.0.push(TimedRow {
                line: row.line,
                sold_at_ms,
                holder: national_id::normalize(row.text(ID)),
            });
        }
    }

    /// Sets [`Line::visit`] and [`Line::left_out_of_visit`]. `entries` are the valid rows.
    pub(super) fn assign(self, entries: &[Entry], lines: &mut [Line]) {
        let valid: HashMap<_, _> = entries.iter().map(|it| (it.line, it)).collect();
        let listed: HashSet<_> = lines.iter().map(|line| line.number).collect();
        let bad = self.0.iter().filter(|row| !valid.contains_key(&row.line));
        // In reverse, so that the first bad row of a visit stays.
        let bad: HashMap<_, _> = bad.rev().map(|row| (row.key(), row.line)).collect();
        let mut first_lines = HashMap::new();
        let rows = self.0.iter().filter(|row| listed.contains(&row.line));
        for (line, row) in lines.iter_mut().zip(rows) {
            let key = (row.sold_at_ms, valid[&row.line].number.as_str());
            line.visit = *first_lines.entry(key).or_insert(row.line);
            line.left_out_of_visit = bad.get(&row.key()).copied();
        }
    }
}

impl TimedRow {
    fn key(&self) -> (i64, &str) {
        (self.sold_at_ms, &self.holder)
    }
}
