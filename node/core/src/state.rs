//! How the core reads the state, and how it returns writes.

use std::{
    collections::{BTreeMap, btree_map},
    ops::Bound,
};

use thiserror::Error;

/// Writes of one step: `None` deletes the key.
pub type Writes = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

/// The value of one key; `None`: there is no such row.
pub type RowRead = Result<Option<Vec<u8>>, ReadError>;

/// Called for each row of a scan with its key and value; an error ends the scan.
pub type VisitRow<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> Result<(), ReadError>;

/// Reads the rows of a state that does not change meanwhile.
pub trait StateReader {
    /// The value of a key.
    ///
    /// # Errors
    /// The storage engine failed.
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, ReadError>;

    /// What [`StateReader::get`] returns for each key, in the same order. A storage engine may read them faster together.
    fn get_many(&self, keys: &[&[u8]]) -> Vec<RowRead> {
        keys.iter().map(|key| self.get(key)).collect()
    }

    /// Passes every row with `first <= key < end` to `visit`, in key order, until it returns an error.
    ///
    /// # Errors
    /// The storage engine failed, or `visit` did; the visitor's error is returned as it is.
    fn scan(&self, first: &[u8], end: &[u8], visit: VisitRow<'_>) -> Result<(), ReadError>;
}

/// Reading the state failed, or a visitor ended a scan.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{detail}")]
pub struct ReadError {
    detail: String,
}

impl ReadError {
    /// An error with its description.
    pub fn new(detail: impl ToString) -> Self {
        Self {
            detail: detail.to_string(),
        }
    }
}

/// Rows in memory: the state of a simulation or a test.
impl StateReader for BTreeMap<Vec<u8>, Vec<u8>> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, ReadError> {
        Ok(BTreeMap::get(self, key).cloned())
    }

    fn scan(&self, first: &[u8], end: &[u8], visit: VisitRow<'_>) -> Result<(), ReadError> {
        if first >= end {
            return Ok(());
        }
        for (key, value) in self.range::<[u8], _>((Bound::Included(first), Bound::Excluded(end))) {
            visit(key, value)?;
        }
        Ok(())
    }
}

/// A state with writes on top, as the next command of the batch reads it.
pub struct Overlay<'v> {
    base: &'v dyn StateReader,
    writes: Writes,
}

impl<'v> Overlay<'v> {
    /// Starts without writes.
    #[must_use]
    pub fn new(base: &'v dyn StateReader) -> Self {
        Self {
            base,
            writes: Writes::new(),
        }
    }

    /// Sets a row.
    pub fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.writes.insert(key, Some(value));
    }

    /// Removes a row.
    pub fn delete(&mut self, key: Vec<u8>) {
        self.writes.insert(key, None);
    }

    /// Adds the writes of another overlay.
    pub fn extend(&mut self, writes: Writes) {
        if self.writes.is_empty() {
            self.writes = writes;
        } else {
            self.writes.extend(writes);
        }
    }

    /// Everything written since [`Overlay::new`].
    #[must_use]
    pub fn into_writes(self) -> Writes {
        self.writes
    }
}

impl StateReader for Overlay<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, ReadError> {
        match self.writes.get(key) {
            Some(written) => Ok(written.clone()),
            None => self.base.get(key),
        }
    }

    fn get_many(&self, keys: &[&[u8]]) -> Vec<RowRead> {
        let mut values = self.base.get_many(keys);
        for (key, value) in keys.iter().zip(&mut values) {
            if let Some(written) = self.writes.get(*key) {
                *value = Ok(written.clone());
            }
        }
        values
    }

    fn scan(&self, first: &[u8], end: &[u8], visit: VisitRow<'_>) -> Result<(), ReadError> {
        if first >= end {
            return Ok(());
        }
        let bounds = (Bound::Included(first), Bound::Excluded(end));
        let mut written = self.writes.range::<[u8], _>(bounds).peekable();
        self.base.scan(first, end, &mut |key, value| {
            visit_written_before(&mut written, key, visit)?;
            match written.next_if(|(written_key, _)| written_key.as_slice() == key) {
                Some((_, Some(newer))) => visit(key, newer),
                Some((_, None)) => Ok(()),
                None => visit(key, value),
            }
        })?;
        for (key, value) in written {
            if let Some(value) = value {
                visit(key, value)?;
            }
        }
        Ok(())
    }
}

fn visit_written_before(
    written: &mut std::iter::Peekable<btree_map::Range<'_, Vec<u8>, Option<Vec<u8>>>>,
    key: &[u8],
    visit: VisitRow<'_>,
) -> Result<(), ReadError> {
    while let Some((new_key, value)) = written.next_if(|(new_key, _)| new_key.as_slice() < key) {
        if let Some(value) = value {
            visit(new_key, value)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn rows(state: &dyn StateReader, first: &[u8], end: &[u8]) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut rows = Vec::new();
        state
            .scan(first, end, &mut |key, value| {
                rows.push((key.to_vec(), value.to_vec()));
                Ok(())
            })
            .unwrap();
        rows
    }

    fn base() -> BTreeMap<Vec<u8>, Vec<u8>> {
        [b"b", b"d", b"f"]
            .map(|key| (key.to_vec(), b"old".to_vec()))
            .into()
    }

    #[test]
    fn written_rows_replace_those_of_the_base() {
        let base = base();
        let mut overlay = Overlay::new(&base);
        overlay.put(b"a".to_vec(), b"new".to_vec());
        overlay.put(b"d".to_vec(), b"new".to_vec());
        overlay.delete(b"f".to_vec());
        overlay.put(b"e".to_vec(), b"new".to_vec());
        overlay.delete(b"g".to_vec());
        overlay.put(b"h".to_vec(), b"new".to_vec());
        assert_eq!(overlay.get(b"d").unwrap().unwrap(), b"new");
        assert_eq!(overlay.get(b"b").unwrap().unwrap(), b"old");
        assert_eq!(overlay.get(b"f").unwrap(), None);

        let merged: BTreeMap<Vec<u8>, Vec<u8>> = {
            let mut merged = base.clone();
            merged.remove(b"f".as_slice());
            for key in [b"a", b"d", b"e", b"h"] {
                merged.insert(key.to_vec(), b"new".to_vec());
            }
            merged
        };
        for first in b'a'..=b'i' {
            for end in b'a'..=b'i' {
                let bounds = ([first], [end]);
                let expected = rows(&merged, &bounds.0, &bounds.1);
                assert_eq!(rows(&overlay, &bounds.0, &bounds.1), expected, "{bounds:?}");
            }
        }
        assert_eq!(overlay.into_writes().len(), 6);
    }

    #[test]
    fn an_error_of_the_visitor_ends_the_scan() {
        let base = base();
        let overlay = Overlay::new(&base);
        let mut seen = 0;
        let result = overlay.scan(b"a", b"z", &mut |_, _| {
            seen += 1;
            Err(ReadError::new("enough"))
        });
        assert_eq!((result, seen), (Err(ReadError::new("enough")), 1));
    }
}
