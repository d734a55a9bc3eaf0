//! Rows that repeat a holder.

use std::{
    collections::HashMap,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    mem,
};

use quorate_proto::admin::FileRow;

use crate::{
    Sheets,
    limits::{CONFLICTS_LISTED_MAX, HOLDERS_REMEMBERED},
};

/// Compares each row with those of the last holders.
#[derive(Default)]
pub(super) struct Conflicts {
    /// By the hash of the ID. When `newer` is full, it replaces `older`.
    newer: HashMap<u64, Seen>,
    older: HashMap<u64, Seen>,
    listed: Vec<[u64; 2]>,
    /// Rows that give their holder other values.
    count: usize,
    /// Those, and the rows that give the same values again.
    pub(super) repeats: u64,
}

struct Seen {
    line: u64,
    /// The hash of the row's values.
    values: u64,
}

impl Conflicts {
    pub(super) fn add(&mut self, row: &FileRow) {
        if self.newer.len() == HOLDERS_REMEMBERED {
            mem::swap(&mut self.newer, &mut self.older);
            self.newer.clear();
        }
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        let holder = hasher.hash_one(row.citizen.as_ref().map(|id| &id.number));
        let (line, values) = (row.line, hasher.hash_one(&row.values));
        let earlier = self.newer.insert(holder, Seen { line, values });
        let earlier = earlier.as_ref().or_else(|| self.older.get(&holder));
        self.repeats += u64::from(earlier.is_some());
        if let Some(earlier) = earlier.filter(|it| it.values != values) {
            self.count += 1;
            if self.listed.len() < CONFLICTS_LISTED_MAX {
                self.listed.push([earlier.line, line]);
            }
        }
    }

    /// `None`: there were none.
    pub(super) fn note(&self, sheets: &Sheets) -> Option<String> {
        let more = match self.count - self.listed.len() {
            0 => String::new(),
            more => format!(", and {more} more"),
        };
        (self.count > 0).then(|| {
            let pairs = self.listed.iter().map(|pair| pair.map(|it| sheets.short(it)).join(" and "));
            let lines = pairs.collect::<Vec<_>>().join(", ");
            format!("these lines give one holder different values, and the later one counts: {lines}{more}")
        })
    }
}
