//! The limits of backups, each with its reason.

/// Rows in one data file, on average. With 250 bytes a row, a file has four megabytes: few enough rows that many files
/// stay the same on a quiet day, and few enough files for a directory.
pub(crate) const FILE_ROWS_MEAN: u32 = 16_384;

/// A file that no backup names is pruned if it was written this long before the last backup, milliseconds. A newer one may
/// belong to a running backup, which takes a day at most.
pub(crate) const LEFTOVER_AGE_MS_MIN: i64 = 24 * 3_600_000;

/// A data file is closed at this size, bytes. Limits the memory used.
pub(crate) const FILE_BYTES_MAX: usize = 16 << 20;

/// Log entries that a restore keeps in memory while it reads the segments, bytes. More go into a temporary file.
pub(crate) const SPOOL_MEMORY_BYTES_MAX: usize = 64 << 20;

/// Segments that a restore requests at the same time. A day has 29,000, and a store takes tens of milliseconds for each.
pub(crate) const SEGMENTS_READ_AT_ONCE: usize = 16;
