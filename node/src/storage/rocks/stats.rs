//! What RocksDB reports about its databases.

use rocksdb::properties::{self, PropName};

use super::{LOG_FAMILY, RocksEngine, STATE_FAMILY};
use crate::storage::Family;

/// Both databases at one time. A value is `None` if RocksDB does not report it.
#[derive(Clone, Debug)]
pub(crate) struct EngineStats {
    pub(crate) databases: [DatabaseStats; 2],
    pub(crate) block_cache_bytes: Option<u64>,
}

/// One database.
#[derive(Clone, Debug)]
pub(crate) struct DatabaseStats {
    pub(crate) name: &'static str,
    pub(crate) table_bytes: Option<u64>,
    pub(crate) memtable_bytes: Option<u64>,
    pub(crate) compaction_pending_bytes: Option<u64>,
    pub(crate) level0_tables: Option<u64>,
    pub(crate) are_writes_stalled: bool,
}

impl RocksEngine {
    /// May wait for the disk: it takes each database's mutex.
    pub(crate) fn stats(&self) -> EngineStats {
        EngineStats {
            databases: [
                self.database_stats(Family::Log, LOG_FAMILY),
                self.database_stats(Family::State, STATE_FAMILY),
            ],
            block_cache_bytes: self.property(Family::State, properties::BLOCK_CACHE_USAGE),
        }
    }

    fn database_stats(&self, family: Family, name: &'static str) -> DatabaseStats {
        let property = |name: &PropName| self.property(family, name);
        let is_set = |name: &PropName| property(name).is_some_and(|value| value > 0);
        DatabaseStats {
            name,
            table_bytes: property(properties::TOTAL_SST_FILES_SIZE),
            memtable_bytes: property(properties::SIZE_ALL_MEM_TABLES),
            compaction_pending_bytes: property(properties::ESTIMATE_PENDING_COMPACTION_BYTES),
            level0_tables: property(&properties::num_files_at_level(0)),
            are_writes_stalled: is_set(properties::IS_WRITE_STOPPED)
                || is_set(properties::ACTUAL_DELAYED_WRITE_RATE),
        }
    }

    fn property(&self, family: Family, name: &PropName) -> Option<u64> {
        let (database, family) = self.family(family);
        database.property_int_value_cf(family, name).ok().flatten()
    }
}
