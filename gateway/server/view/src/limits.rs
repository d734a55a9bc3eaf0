//! The limits of the cluster view and the sites in memory, each with its reason.

use std::time::Duration;

/// Areas with whose names a typing error is compared: all districts and quarters of Korea that have a site.
pub(crate) const SEARCH_COMMON_NAMES_MAX: usize = 8000;

/// The time of a sale, and of any change that a sale can cause, is rounded down to this, so that observers can neither count a site's
/// sales nor match the time on a receipt to a site.
pub const PUBLIC_TIME_STEP_MS: i64 = 3_600_000;

/// Public stock is rounded down to batches that hold at least so many of the largest sales, so that no change shows the size of one.
pub(crate) const PUBLIC_BATCH_SALES_MIN: u64 = 5;

/// If there are more changes at once than this, clients have to read the whole list again.
pub const DELTA_BATCH_MAX: usize = 4096;

/// Sites that are listed, counted or rendered before other tasks run again: up to a few milliseconds.
pub const SITES_AT_ONCE_MAX: usize = 1000;

/// A gateway that has started becomes ready without the sites of some shards when no more have arrived for this long: those shards are
/// down.
pub const SITES_SILENCE_MAX: Duration = Duration::from_secs(2);
