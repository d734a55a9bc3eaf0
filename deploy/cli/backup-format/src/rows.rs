//! Divides the rows of a shard into files.
//!
//! Where a file ends depends on the keys only, so a file in which no row was added, changed or removed is the same in
//! the next backup.

use quorate_proto::{
    backup::StoredRow,
    encoding::{self, DecodeError},
};

use crate::limits;

/// Rows for the next file.
#[derive(Default)]
pub(crate) struct FileRows {
    rows: Vec<StoredRow>,
    bytes: usize,
}

impl FileRows {
    /// Adds a row. Returns the content of the file if this was its last one.
    pub(crate) fn add(&mut self, row: StoredRow) -> Option<Vec<u8>> {
        let is_boundary = crc32c::crc32c(&row.key).is_multiple_of(limits::FILE_ROWS_MEAN);
        self.bytes += row.size();
        self.rows.push(row);
        match is_boundary || self.bytes >= limits::FILE_BYTES_MAX {
            true => self.take(),
            false => None,
        }
    }

    /// The content of a file with the rows so far; `None` if there are none.
    pub(crate) fn take(&mut self) -> Option<Vec<u8>> {
        let Self { rows, .. } = std::mem::take(self);
        (!rows.is_empty()).then(|| encoding::encode(&rows))
    }
}

/// The rows of a file.
pub(crate) fn read(content: &[u8]) -> Result<Vec<StoredRow>, DecodeError> {
    encoding::decode("rows", content)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(number: u32, value: u8) -> StoredRow {
        StoredRow {
            key: number.to_be_bytes().to_vec(),
            value: vec![value; 10],
        }
    }

    fn files(rows: impl Iterator<Item = StoredRow>) -> Vec<Vec<u8>> {
        let mut next = FileRows::default();
        let mut files: Vec<_> = rows.filter_map(|row| next.add(row)).collect();
        files.extend(next.take());
        files
    }

    #[test]
    fn a_changed_row_changes_one_file() {
        let numbers = || 0..20 * limits::FILE_ROWS_MEAN;
        let before = files(numbers().map(|number| row(number, 1)));
        assert!((10..40).contains(&before.len()), "{} files", before.len());
        let rows = before
            .iter()
            .flat_map(|file| read(file).expect("it is valid"));
        assert!(rows.eq(numbers().map(|number| row(number, 1))));

        let changed = 7 * limits::FILE_ROWS_MEAN;
        let value = |number| if number == changed { 2 } else { 1 };
        let after = files(numbers().map(|number| row(number, value(number))));
        let new = after.iter().filter(|file| !before.contains(file));
        assert_eq!(new.count(), 1);
        let removed = numbers().filter(|number| *number != changed + 1);
        let after = files(removed.map(|number| row(number, 1)));
        let new = after.iter().filter(|file| !before.contains(file));
        assert!(new.count() <= 1);
    }

    #[test]
    fn large_rows_end_a_file_early() {
        let large = || StoredRow {
            key: vec![1],
            value: vec![0; limits::FILE_BYTES_MAX / 2],
        };
        let mut next = FileRows::default();
        assert!(next.add(large()).is_none());
        assert!(next.add(large()).is_some());
        assert!(next.take().is_none());
    }
}
