//! The sizes of a node's caches and write buffers, and how they follow from its memory.

use crate::limits;

/// Sizes of the caches and write buffers. All in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StorageTuning {
    /// Cache of decompressed blocks, shared by both families.
    pub block_cache_bytes: usize,
    /// State held in memory before RocksDB flushes it.
    pub state_buffer_bytes: usize,
    /// Log held in memory before RocksDB flushes it. Large enough that most entries are purged first and are never
    /// written to a table.
    pub log_buffer_bytes: usize,
    /// Recent log entries of all groups, which are sent to followers without reading the engine.
    pub log_caches_bytes: usize,
}

impl Default for StorageTuning {
    fn default() -> Self {
        Self {
            block_cache_bytes: limits::BLOCK_CACHE_BYTES,
            state_buffer_bytes: limits::WRITE_BUFFER_BYTES,
            log_buffer_bytes: limits::WRITE_BUFFER_BYTES,
            log_caches_bytes: limits::LOG_CACHES_BYTES,
        }
    }
}

impl StorageTuning {
    /// The sizes for a node that may use this much memory: the defaults, all reduced in the same proportion if they do not fit.
    #[must_use]
    pub fn for_memory(memory_bytes: usize) -> Self {
        let defaults = Self::default();
        let wanted_mib = defaults.total_bytes() >> 20;
        let granted_mib = ((memory_bytes / limits::CACHES_MEMORY_PART) >> 20)
            .clamp(wanted_mib / limits::CACHES_SHRINK_PART_MAX, wanted_mib);
        let fit = |bytes: usize| ((bytes >> 20) * granted_mib / wanted_mib) << 20;
        Self {
            block_cache_bytes: fit(defaults.block_cache_bytes),
            state_buffer_bytes: fit(defaults.state_buffer_bytes),
            log_buffer_bytes: fit(defaults.log_buffer_bytes),
            log_caches_bytes: fit(defaults.log_caches_bytes),
        }
    }

    /// The memory that all caches and write buffers take when they are full.
    #[must_use]
    pub fn total_bytes(&self) -> usize {
        self.block_cache_bytes
            + limits::STATE_BUFFERS * self.state_buffer_bytes
            + limits::LOG_BUFFERS * self.log_buffer_bytes
            + self.log_caches_bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_caches_take_nearly_a_third_of_a_small_memory() {
        for memory_mib in [192, 256, 500, 1024, 2048] {
            let total_mib = StorageTuning::for_memory(memory_mib << 20).total_bytes() >> 20;
            let third = memory_mib / 3;
            assert!(
                (third - 9..=third).contains(&total_mib),
                "{memory_mib}: {total_mib}"
            );
        }
    }

    #[test]
    fn the_caches_neither_exceed_the_defaults_nor_vanish() {
        for memory_bytes in [2560 << 20, usize::MAX] {
            assert_eq!(
                StorageTuning::for_memory(memory_bytes),
                StorageTuning::default()
            );
        }
        assert_eq!(StorageTuning::for_memory(0).state_buffer_bytes, 4 << 20);
    }
}
