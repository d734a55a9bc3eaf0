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

/// Bytes that one proof reads, beside one more file. With a proof every five minutes that is 18 GiB a day, more than the base of 50
/// million people.
pub(crate) const PROOF_BYTES_MAX: u64 = 64 << 20;

/// Files that one proof reads. With a proof every five minutes that is 72,000 a day, twice the segments and data files of a busy day.
pub(crate) const PROOF_FILES_MAX: usize = 250;

/// Names of older files that are listed for each proof, on average: five requests. A larger archive is listed less often.
pub(crate) const PROOF_OLDER_NAMES_MEAN: usize = 5_000;

/// Damaged segments at the end of a log that are passed over to find out when it ends.
pub(crate) const LAST_SEGMENTS_TRIED_MAX: usize = 4;

/// The shards' logs normally end within this time of each other, milliseconds: gateways ask each shard once a second.
pub(crate) const LOG_ENDS_APART_MS_MAX: i64 = 3_000;

/// Lost actions of operators that a restore lists. The earliest are kept, and the others counted.
pub(crate) const LOST_ACTIONS_MAX: usize = 10_000;
