//! Locates damage in the write-ahead log. RocksDB reports only that there is some.
//!
//! RocksDB's log format: blocks of 32 KiB; a record never crosses a block and has a header of checksum (masked CRC-32C,
//! 4 bytes), length (2), kind (1) and, in a recycled file, log number (4). Nothing is repaired: the data is restored
//! from other replicas.
//!
//! One kind of damage is harmless. ext4 can commit the size of a file before its data, so after a reset the last record may have its
//! full length and end in zeros. It was never synced.

use std::fs;
use std::path::{Path, PathBuf};

const BLOCK_BYTES: usize = 32 << 10;
const HEADER_BYTES: usize = 7;
/// Record kinds in recycled files. Their header also contains the log number.
const RECYCLED: std::ops::RangeInclusive<u8> = 5..=8;
/// Kinds of the parts of a write that goes on in the next block: first and middle, in plain and in recycled files.
const CONTINUED: [u8; 4] = [2, 3, 6, 7];
const RECYCLED_HEADER_BYTES: usize = 11;

/// The first record that has a wrong checksum, or is missing where a write goes on.
pub(super) struct Damage {
    pub(super) file: PathBuf,
    pub(super) offset: usize,
    /// Whether it ends in zeros, and nothing else follows in any file.
    pub(super) is_unwritten_end: bool,
}

/// The damage in the write-ahead log of a database.
pub(super) fn find(database: &Path) -> Option<Damage> {
    let logs = logs(database)?;
    let is_empty = |log: &PathBuf| fs::read(log).is_ok_and(|bytes| is_zero(&bytes));
    logs.iter().enumerate().find_map(|(at, file)| {
        let log = fs::read(file).ok()?;
        let offset = first_damage(&log)?;
        Some(Damage {
            file: file.clone(),
            offset,
            is_unwritten_end: ends_in_zeros(&log[offset..]) && logs[at + 1..].iter().all(is_empty),
        })
    })
}

/// The files of the write-ahead log, oldest first.
fn logs(database: &Path) -> Option<Vec<PathBuf>> {
    let entries = fs::read_dir(database).ok()?.flatten();
    let mut logs: Vec<PathBuf> = entries
        .map(|entry| entry.path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "log"))
        .collect();
    logs.sort();
    Some(logs)
}

/// Whether there are only zeros from the last byte of the first record on.
fn ends_in_zeros(rest: &[u8]) -> bool {
    let Some([_, _, _, _, low, high, _]) = rest.first_chunk::<HEADER_BYTES>() else {
        return false;
    };
    let last = HEADER_BYTES + usize::from(u16::from_le_bytes([*low, *high])) - 1;
    rest.get(last..).is_some_and(is_zero)
}

fn is_zero(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == 0)
}

fn first_damage(log: &[u8]) -> Option<usize> {
    let mut is_continued = false;
    let blocks = log.chunks(BLOCK_BYTES).enumerate();
    blocks
        .filter_map(|(number, block)| {
            Some(number * BLOCK_BYTES + damage_in(block, &mut is_continued)?)
        })
        .next()
}

/// `is_continued`: whether the last record so far is a part of a write that goes on.
fn damage_in(block: &[u8], is_continued: &mut bool) -> Option<usize> {
    let mut at = 0;
    // The end of a block is padded if it is too small for a header.
    while let Some([a, b, c, d, low, high, kind]) = block.get(at..at + HEADER_BYTES) {
        let length = usize::from(u16::from_le_bytes([*low, *high]));
        if *kind == 0 && length == 0 {
            // The rest was allocated but not written.
            return is_continued.then_some(at);
        }
        let header = if RECYCLED.contains(kind) {
            RECYCLED_HEADER_BYTES
        } else {
            HEADER_BYTES
        };
        // The checksum covers the kind and everything after it.
        let Some(covered) = block.get(at + HEADER_BYTES - 1..at + header + length) else {
            return Some(at);
        };
        if unmasked(u32::from_le_bytes([*a, *b, *c, *d])) != crc32c::crc32c(covered) {
            return Some(at);
        }
        *is_continued = CONTINUED.contains(kind);
        at += header + length;
    }
    None
}

/// RocksDB masks stored checksums, because the CRC of data that contains CRCs is weak.
fn unmasked(stored: u32) -> u32 {
    stored.wrapping_sub(0xa282_ead8).rotate_left(15)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use rocksdb::{DB, Options};

    use super::*;

    /// A reset leaves zeros from the start of some page on, which may also be the start of a block.
    #[test]
    fn a_long_write_that_ends_in_zeros_at_any_page_is_dropped() {
        for zeros_from in [4096, BLOCK_BYTES, BLOCK_BYTES + 4096, 2 * BLOCK_BYTES] {
            let directory = tempfile::tempdir().unwrap();
            let mut options = Options::default();
            options.create_if_missing(true);
            let db = DB::open(&options, directory.path()).unwrap();
            db.put("synced", "kept").unwrap();
            db.put("long", vec![7; 2 * BLOCK_BYTES + 100]).unwrap();
            drop(db);
            let log = logs(directory.path()).unwrap().remove(0);
            let mut bytes = fs::read(&log).unwrap();
            bytes[zeros_from..].fill(0);
            fs::write(&log, bytes).unwrap();
            let open = |options: &Options| DB::open(options, directory.path());
            let db = super::super::open_database(directory.path(), &options, open).unwrap();
            assert_eq!(db.get("synced").unwrap().unwrap(), b"kept");
            assert_eq!(db.get("long").unwrap(), None);
        }
    }

    #[test]
    fn a_flipped_bit_is_located() {
        let directory = tempfile::tempdir().unwrap();
        let mut options = Options::default();
        options.create_if_missing(true);
        let db = DB::open(&options, directory.path()).unwrap();
        for number in 0..2_000_u32 {
            db.put(number.to_be_bytes(), [7; 100]).unwrap();
        }
        drop(db);
        assert!(find(directory.path()).is_none());
        let log = logs(directory.path()).unwrap().remove(0);
        let mut bytes = fs::read(&log).unwrap();
        let flipped = bytes.len() / 2;
        bytes[flipped] ^= 1;
        fs::write(&log, bytes).unwrap();
        let Damage {
            file,
            offset,
            is_unwritten_end,
        } = find(directory.path()).unwrap();
        assert!(!is_unwritten_end);
        assert_eq!(file, log);
        assert!(
            offset <= flipped && flipped - offset < 200,
            "{offset}, {flipped}"
        );
    }
}
