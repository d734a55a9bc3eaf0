//! How a node keeps its replicas durable and their logs short.

use std::time::Duration;

use crate::limits;

/// Settings for flushing state, purging logs, sending snapshots and balancing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Upkeep {
    /// Time between two flushes of the state, within 25%. Nothing is flushed if nothing was applied.
    pub flush_interval: Duration,
    /// Entries applied between two flushes, within 25%. The earlier of the two limits counts.
    pub flush_entries: u64,
    /// How long entries stay in the log after they are durable in the state, for followers that were down.
    pub log_keep_time: Duration,
    /// Number of entries that stay in the log beyond that time.
    pub log_keep_entries: u64,
    /// Time between two purges of those entries as well.
    pub log_expiry_interval: Duration,
    /// Time after which a leader tells its shard that time has passed, by the cluster's clock.
    pub sweep_interval: Duration,
    /// Recent entries of all logs that are kept in memory, bytes.
    pub log_caches_bytes: usize,
    /// How many entries a follower may be behind before it gets a snapshot.
    pub follower_lag_entries: u64,
    /// Approximate size of a snapshot frame, bytes.
    pub snapshot_frame_bytes: usize,
    /// Limit for all snapshots that this node sends, together.
    pub snapshot_bytes_per_second: u64,
    /// How long a shard must be too busy before it is split, and its preferred leader healthy before it takes over.
    pub balance_patience: Duration,
}

impl Default for Upkeep {
    fn default() -> Self {
        Self {
            flush_interval: limits::FLUSH_INTERVAL,
            flush_entries: limits::FLUSH_ENTRIES,
            log_keep_time: limits::LOG_KEEP_TIME,
            log_keep_entries: limits::LOG_KEEP_ENTRIES,
            log_expiry_interval: limits::LOG_EXPIRY_INTERVAL,
            sweep_interval: limits::SWEEP_INTERVAL,
            log_caches_bytes: limits::LOG_CACHES_BYTES,
            follower_lag_entries: limits::FOLLOWER_LAG_ENTRIES_MAX,
            snapshot_frame_bytes: limits::SNAPSHOT_FRAME_BYTES,
            snapshot_bytes_per_second: limits::SNAPSHOT_BYTES_PER_SECOND,
            balance_patience: limits::BALANCE_PATIENCE,
        }
    }
}
