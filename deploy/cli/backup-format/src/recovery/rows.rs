//! The rows of a copy in memory, with the writes of the entries that were replayed.

use std::{iter, ops::Bound};

use quorate_core::{ReadError, StateReader, VisitRow, Writes};
use quorate_proto::backup::StoredRow;

/// A sorted list takes less memory than a tree, and most rows do not change between two backups.
#[derive(Default)]
pub(super) struct Rows {
    /// In key order.
    copied: Vec<StoredRow>,
    written: Writes,
}

impl Rows {
    /// Adds rows of a copy. If there are several copies, [`Self::sort`] must follow.
    pub(super) fn extend(&mut self, rows: Vec<StoredRow>) {
        self.copied.extend(rows);
    }

    /// Interleaves the rows of several copies.
    pub(super) fn sort(&mut self) {
        self.copied
            .sort_unstable_by(|one, other| one.key.cmp(&other.key));
    }

    pub(super) fn write(&mut self, writes: Writes) {
        for (key, value) in writes {
            if value.is_none() && self.copied_value(&key).is_none() {
                self.written.remove(&key);
            } else {
                self.written.insert(key, value);
            }
        }
    }

    /// The rows with `first <= key < end`, in key order.
    pub(super) fn range<'r>(
        &'r self,
        first: &[u8],
        end: &[u8],
    ) -> impl Iterator<Item = (&'r [u8], &'r [u8])> + use<'r> {
        let end = end.max(first);
        let index_of = |key: &[u8]| self.copied.partition_point(|row| *row.key < *key);
        let mut copied = self.copied[index_of(first)..index_of(end)]
            .iter()
            .peekable();
        let bounds = (Bound::Included(first), Bound::Excluded(end));
        let mut written = self.written.range::<[u8], _>(bounds).peekable();
        iter::from_fn(move || {
            loop {
                let next_written = written.peek().map(|(key, _)| *key);
                if let Some(row) =
                    copied.next_if(|row| next_written.is_none_or(|key| row.key < *key))
                {
                    return Some((&*row.key, &*row.value));
                }
                let (key, value) = written.next()?;
                copied.next_if(|row| row.key == *key);
                if let Some(value) = value {
                    return Some((&**key, &**value));
                }
            }
        })
    }

    fn copied_value(&self, key: &[u8]) -> Option<&Vec<u8>> {
        let found = self.copied.binary_search_by(|row| (*row.key).cmp(key));
        found.ok().map(|index| &self.copied[index].value)
    }
}

impl StateReader for Rows {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, ReadError> {
        Ok(match self.written.get(key) {
            Some(written) => written.clone(),
            None => self.copied_value(key).cloned(),
        })
    }

    fn scan(&self, first: &[u8], end: &[u8], visit: VisitRow<'_>) -> Result<(), ReadError> {
        self.range(first, end)
            .try_for_each(|(key, value)| visit(key, value))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn the_rows_are_those_of_a_map_with_the_same_writes() {
        let mut model: BTreeMap<_, _> = [1, 3, 5, 7].map(|key| (vec![key], vec![0])).into();
        let mut rows = Rows::default();
        let copied = model.clone().into_iter();
        rows.extend(
            copied
                .map(|(key, value)| StoredRow { key, value })
                .collect(),
        );
        let writes = [
            (0, Some(1)),
            (3, Some(2)),
            (5, None),
            (4, Some(3)),
            (4, None),
            (8, Some(4)),
            (5, Some(5)),
            (7, None),
        ];
        for (key, value) in writes {
            let (key, value) = (vec![key], value.map(|value| vec![value]));
            rows.write([(key.clone(), value.clone())].into());
            model.remove(&key);
            model.extend(value.map(|value| (key, value)));
            for (first, end) in (0..10).flat_map(|first| (0..10).map(move |end| (first, end))) {
                let expected = model
                    .iter()
                    .filter(|(key, _)| (first..end).contains(&key[0]));
                let expected = expected.map(|(key, value)| (&**key, &**value));
                assert!(
                    rows.range(&[first], &[end]).eq(expected),
                    "{first} to {end}"
                );
                assert_eq!(rows.get(&[first]), Ok(model.get(&vec![first]).cloned()));
            }
        }
    }
}
