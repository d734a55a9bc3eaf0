//! The storage engine as the node uses it.
//!
//! Reads return directly. Operations that may wait for the disk return futures: a real engine blocks the thread in
//! them, a simulated one can let other tasks run.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use quorate_core::{ReadError, RowRead, StateReader, Writes};
use quorate_link::env::Env;

use crate::limits;

/// The two families of rows. They differ in how they become durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    /// Logs of all groups. Durable once synced.
    Log,
    /// Applied state of all groups. Durable once flushed.
    State,
}

/// One change to a row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RowOp {
    /// Sets a row.
    Put(Vec<u8>, Vec<u8>),
    /// Removes a row.
    Delete(Vec<u8>),
}

/// Storage failed. This is never retried: the node stops.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
#[error("storage failed while {action}: {detail}")]
pub struct StorageError {
    /// What the node was doing.
    pub action: &'static str,
    /// The engine's error, with file and offset if known.
    pub detail: String,
}

impl StorageError {
    /// An error with its context.
    pub fn new(action: &'static str, detail: impl ToString) -> Self {
        Self {
            action,
            detail: detail.to_string(),
        }
    }
}

impl From<StorageError> for std::io::Error {
    fn from(error: StorageError) -> Self {
        std::io::Error::other(error)
    }
}

/// Called for each row of a scan; an error ends the scan.
pub type VisitRow<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> Result<(), StorageError>;

/// Reads from a snapshot of the state family.
pub type ReadView =
    Box<dyn for<'v> FnOnce(&'v (dyn StateReader + Sync)) -> BoxFuture<'v, ()> + Send>;

/// One row of a table.
pub type Row = (Vec<u8>, Vec<u8>);

/// Keys from the first (inclusive) to the second (exclusive).
pub type KeyRange = (Vec<u8>, Vec<u8>);

/// The space on a node's disk, bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    /// Of the file system.
    pub capacity: u64,
    /// What the node may still use of it.
    pub free: u64,
    /// What its state takes.
    pub used: u64,
}

impl DiskSpace {
    /// The free space that snapshots leave to the log and to compaction.
    pub(crate) fn reserve(self) -> u64 {
        let wanted = limits::DISK_RESERVE_BYTES.max(self.used / 10);
        wanted.min(self.capacity / limits::DISK_RESERVE_PART_MAX)
    }

    /// Whether the reserve is left after so many more bytes.
    pub(crate) fn has_room_for(self, bytes: u64) -> bool {
        self.free >= self.reserve().saturating_add(bytes)
    }
}

/// A storage engine. Calls may be made from any thread.
pub trait Engine: Send + Sync + 'static {
    /// The newest value of a row.
    ///
    /// # Errors
    /// The row cannot be read, or is damaged.
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError>;

    /// What [`Engine::get`] returns for each key, in the same order. A damaged row is an error only at its own place.
    fn get_many(
        &self,
        family: Family,
        keys: &[&[u8]],
    ) -> Vec<Result<Option<Vec<u8>>, StorageError>> {
        keys.iter().map(|key| self.get(family, key)).collect()
    }

    /// Calls `visit` for every row with `first <= key < end`, in key order.
    ///
    /// # Errors
    /// A row cannot be read, or is damaged, or `visit` returned an error.
    fn scan(
        &self,
        family: Family,
        first: &[u8],
        end: &[u8],
        visit: VisitRow<'_>,
    ) -> Result<(), StorageError>;

    /// The first key with `first <= key < end`.
    ///
    /// # Errors
    /// The rows cannot be read.
    fn first_key(
        &self,
        family: Family,
        first: &[u8],
        end: &[u8],
    ) -> Result<Option<Vec<u8>>, StorageError>;

    /// Writes rows of the log family atomically. With `sync`, these rows and all earlier ones are durable on return.
    fn write_log(&self, rows: Vec<RowOp>, sync: bool) -> BoxFuture<'_, Result<(), StorageError>>;

    /// Writes rows of the state family atomically. They are durable after [`Engine::flush_state`].
    ///
    /// # Errors
    /// The write failed.
    fn write_state(&self, writes: Writes) -> Result<(), StorageError>;

    /// Makes all rows of the state family written before this call durable.
    fn flush_state(&self) -> BoxFuture<'_, Result<(), StorageError>>;

    /// Lets the rows that were deleted so far leave the engine's files, which may take days. May wait for the disk. An engine
    /// that keeps no deleted rows does nothing.
    ///
    /// # Errors
    /// The rows that remain cannot be written elsewhere.
    fn release_deleted_rows(&self) -> Result<(), StorageError> {
        Ok(())
    }

    /// Takes a snapshot of the state family, then runs `read` on it in the background.
    ///
    /// # Errors
    /// The snapshot cannot be taken, or no thread can be started.
    fn read_in_background(
        self: Arc<Self>,
        env: &Env,
        name: &'static str,
        read: ReadView,
    ) -> Result<(), StorageError>;

    /// Writes and syncs a table for [`Engine::replace_state`]. The keys must ascend.
    fn write_table<'e>(
        &'e self,
        name: &'e str,
        rows: &'e [Row],
    ) -> BoxFuture<'e, Result<(), StorageError>>;

    /// The space on the disk; `None` if it is not known. May wait for the disk.
    fn space(&self) -> Option<DiskSpace>;

    /// Removes a table. If that fails, it occupies space until [`Engine::remove_all_tables`] is called.
    fn remove_table(&self, name: &str);

    /// Removes all tables, which are left over from an earlier run.
    fn remove_all_tables(&self);

    /// Replaces all rows of the state family in `ranges` by the rows of `tables`, and removes the tables. Durable on
    /// return. Not atomic: after a crash the call must be repeated.
    fn replace_state<'e>(
        &'e self,
        ranges: &'e [KeyRange],
        tables: &'e [String],
    ) -> BoxFuture<'e, Result<(), StorageError>>;
}

/// The current state, as `quorate_core` reads it.
pub(crate) struct StateView<'e>(pub(crate) &'e dyn Engine);

impl StateReader for StateView<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, ReadError> {
        self.0.get(Family::State, key).map_err(ReadError::new)
    }

    fn get_many(&self, keys: &[&[u8]]) -> Vec<RowRead> {
        let values = self.0.get_many(Family::State, keys).into_iter();
        values.map(|value| value.map_err(ReadError::new)).collect()
    }

    fn scan(
        &self,
        first: &[u8],
        end: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> Result<(), ReadError>,
    ) -> Result<(), ReadError> {
        let mut visit_error = None;
        let scanned = self.0.scan(Family::State, first, end, &mut |key, value| {
            visit(key, value).map_err(|error| {
                let detail = error.to_string();
                visit_error = Some(error);
                StorageError::new("visiting a row", detail)
            })
        });
        match (visit_error, scanned) {
            (Some(error), _) => Err(error),
            (None, result) => result.map_err(ReadError::new),
        }
    }
}
