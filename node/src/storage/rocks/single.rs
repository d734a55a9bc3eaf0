//! Reads a data directory of format 1, which has both families in one database.

use std::path::Path;

use rocksdb::{ColumnFamily, DB, IteratorMode, properties::NUM_ENTRIES_ACTIVE_MEM_TABLE};

use super::{LOG_FAMILY, STATE_FAMILY, bounded_by, open_database, options};
use crate::storage::{Family, Row, StorageError};

/// The database of a stopped node of format 1. Nothing is written to it.
pub(crate) struct SingleDatabase(DB);

impl SingleDatabase {
    /// Opens the database at `path`. What its write-ahead log adds is kept in memory.
    pub(crate) fn open(path: &Path) -> Result<Self, StorageError> {
        let opened = open_database(path, &options::read_only(), |options| {
            DB::open_cf_for_read_only(options, path, [LOG_FAMILY, STATE_FAMILY], false)
        });
        opened.map(Self)
    }

    /// Whether the tables hold everything that was written. RocksDB flushes both families when it is closed with
    /// changes of the state in memory. After a crash, the write-ahead log has rows that no table has.
    pub(crate) fn was_flushed(&self) -> bool {
        let log = self.family(Family::Log);
        let recovered = self
            .0
            .property_int_value_cf(log, NUM_ENTRIES_ACTIVE_MEM_TABLE);
        recovered == Ok(Some(0))
    }

    /// The value of a row.
    pub(crate) fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        let value = self.0.get_cf(self.family(family), key);
        value.map_err(|e| StorageError::new("reading a row", e))
    }

    /// The rows with `first <= key < end`, in key order.
    pub(crate) fn rows(
        &self,
        family: Family,
        first: &[u8],
        end: &[u8],
    ) -> impl Iterator<Item = Result<Row, StorageError>> + use<'_> {
        let options = bounded_by(first, end);
        let rows = self
            .0
            .iterator_cf_opt(self.family(family), options, IteratorMode::Start);
        rows.map(|row| match row {
            Ok((key, value)) => Ok((key.into_vec(), value.into_vec())),
            Err(error) => Err(StorageError::new("scanning rows", error)),
        })
    }

    fn family(&self, family: Family) -> &ColumnFamily {
        let name = match family {
            Family::Log => LOG_FAMILY,
            Family::State => STATE_FAMILY,
        };
        self.0.cf_handle(name).expect("opened with the database")
    }
}
