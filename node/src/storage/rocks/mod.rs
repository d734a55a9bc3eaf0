//! The storage engine on RocksDB.

mod compaction;
mod damage;
mod options;
mod single;
mod stats;

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use quorate_core::{ReadError, StateReader, Writes};
use quorate_link::env::Env;
use rocksdb::{
    Cache, ColumnFamily, ColumnFamilyDescriptor, DB, DBRecoveryMode, ErrorKind, FlushOptions,
    IngestExternalFileOptions, IteratorMode, LogLevel, Options, ReadOptions, Snapshot,
    SstFileWriter, WriteBatch, WriteOptions,
};

pub(crate) use single::SingleDatabase;
pub(crate) use stats::{DatabaseStats, EngineStats};

use crate::limits;

use super::engine::{
    DiskSpace, Engine, Family, KeyRange, ReadView, Row, RowOp, StorageError, VisitRow,
};
use super::tuning::StorageTuning;

const LOG_FAMILY: &str = "raft";
const STATE_FAMILY: &str = "state";

const OPENING: &str = "opening the database";

/// RocksDB's name for its compaction threads.
const COMPACTION_THREADS: &str = "rocksdb:low";
/// The same for flushes.
const FLUSH_THREADS: &str = "rocksdb:high";

/// Tables are synced in steps of this many bytes while they are written. One large sync at the end would delay syncs of
/// the log.
const BYTES_PER_SYNC: u64 = 1 << 20;

/// What a write batch needs for a row besides its key and value, rounded up.
const BATCH_BYTES_PER_ROW: usize = 8;

/// Limit for writing tables, bytes per second. RocksDB adjusts the actual rate between a twentieth of this and this, to
/// what is needed to keep up. Without a limit, compaction occupies a whole processor core in bursts, even at low
/// priority, and delays requests.
const TABLE_BYTES_PER_SECOND_MAX: i64 = 256 << 20;
/// Interval in which the rate is enforced, microseconds.
const TABLE_RATE_PERIOD_US: i64 = 50_000;
/// Compactions go before flushes once in this many requests, so that they are not starved. RocksDB's default.
const TABLE_RATE_FAIRNESS: i32 = 10;

/// A RocksDB database for each family: in a shared one, writes of the state would wait while the log is synced. Calls
/// block the thread while they wait for the disk.
pub struct RocksEngine {
    log: DB,
    state: DB,
    /// Directory for snapshot tables, on the same file system as the database.
    tables: PathBuf,
    table_options: Options,
}

impl RocksEngine {
    /// Opens or creates the databases below `dir`. Fails if another process has them open.
    ///
    /// A last record of the write-ahead log that is cut short or ends in zeros was never acknowledged and is dropped. Other
    /// damage is an error that names the file.
    ///
    /// # Errors
    /// A database cannot be opened, or is damaged.
    pub fn open(dir: &Path, tuning: StorageTuning) -> Result<Self, StorageError> {
        Self::open_with_table_age(dir, tuning, limits::TABLE_AGE_MAX)
    }

    /// As [`RocksEngine::open`], with the age at which tables are rewritten.
    ///
    /// # Errors
    /// A database cannot be opened, or is damaged.
    pub fn open_with_table_age(
        dir: &Path,
        tuning: StorageTuning,
        table_age_max: Duration,
    ) -> Result<Self, StorageError> {
        let cache = Cache::new_lru_cache(tuning.block_cache_bytes);
        let mut options = Options::default();
        options.create_if_missing(true);
        options.create_missing_column_families(true);
        options.set_track_and_verify_wals_in_manifest(true);
        options.set_paranoid_checks(true);
        options.set_max_background_jobs(2);
        options.set_max_open_files(limits::OPEN_TABLES as i32);
        options.set_bytes_per_sync(BYTES_PER_SYNC);
        options.set_auto_tuned_ratelimiter(
            TABLE_BYTES_PER_SECOND_MAX,
            TABLE_RATE_PERIOD_US,
            TABLE_RATE_FAIRNESS,
        );
        options.set_keep_log_file_num(4);
        options.set_log_level(LogLevel::Warn);
        options.set_stats_dump_period_sec(0);

        let open = |name: &str, options: &Options, mut family_options: Options| {
            let path = dir.join("db").join(name);
            options::rewrite_old_tables(&mut family_options, table_age_max);
            family_options.set_compaction_filter_factory(compaction::Throttles);
            open_database(&path, options, |options| {
                let family = ColumnFamilyDescriptor::new(name, family_options.clone());
                DB::open_cf_descriptors(options, &path, [family])
            })
        };
        let state_options = options::state_options(&tuning, &cache);
        let mut table_options = state_options.clone();
        table_options.set_bytes_per_sync(BYTES_PER_SYNC);
        fs::create_dir_all(dir.join("db")).map_err(|e| StorageError::new(OPENING, e))?;
        let log = open(LOG_FAMILY, &options, options::log_options(&tuning, &cache))?;
        let state = open(
            STATE_FAMILY,
            &options::with_short_manifest(options),
            state_options,
        )?;
        // The threads exist now. Compaction must not compete with requests for the processor.
        quorate_link::env::lower_priority_of_threads(COMPACTION_THREADS);
        if std::thread::available_parallelism().is_ok_and(|it| it.get() <= limits::FEW_CORES) {
            quorate_link::env::lower_priority_of_threads_by(FLUSH_THREADS, limits::FLUSH_NICENESS);
        }
        Ok(Self {
            log,
            state,
            tables: dir.join("snapshots"),
            table_options,
        })
    }

    /// Opens the databases below `dir` for reading. Nothing is written, not even if a crash has to be recovered from: what
    /// the write-ahead log adds is kept in memory.
    ///
    /// # Errors
    /// There are none, or they are damaged.
    pub(crate) fn open_read_only(dir: &Path) -> Result<Self, StorageError> {
        let tuning = StorageTuning::default();
        let cache = Cache::new_lru_cache(tuning.block_cache_bytes);
        let options = options::read_only();
        let open = |name: &str, family_options: Options| {
            let path = dir.join("db").join(name);
            open_database(&path, &options, |options| {
                let family = ColumnFamilyDescriptor::new(name, family_options.clone());
                DB::open_cf_descriptors_read_only(options, &path, [family], false)
            })
        };
        let state_options = options::state_options(&tuning, &cache);
        Ok(Self {
            log: open(LOG_FAMILY, options::log_options(&tuning, &cache))?,
            state: open(STATE_FAMILY, state_options.clone())?,
            tables: dir.join("snapshots"),
            table_options: state_options,
        })
    }

    /// Deletes the databases below `dir`, if there are any.
    pub(crate) fn destroy(dir: &Path) -> io::Result<()> {
        match fs::remove_dir_all(dir.join("db")) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    /// A family and its database.
    fn family(&self, family: Family) -> (&DB, &ColumnFamily) {
        let (database, name) = match family {
            Family::Log => (&self.log, LOG_FAMILY),
            Family::State => (&self.state, STATE_FAMILY),
        };
        let family = database.cf_handle(name);
        (database, family.expect("created with its database"))
    }

    fn write_log_rows(&self, rows: Vec<RowOp>, sync: bool) -> Result<(), StorageError> {
        let (log, family) = self.family(Family::Log);
        let mut batch = WriteBatch::default();
        for row in rows {
            match row {
                RowOp::Put(key, value) => batch.put_cf(family, key, value),
                RowOp::Delete(key) => batch.delete_cf(family, key),
            }
        }
        let mut options = WriteOptions::default();
        options.set_sync(sync);
        log.write_opt(batch, &options)
            .map_err(|e| StorageError::new("writing the log", e))
    }

    fn flush(&self) -> Result<(), StorageError> {
        let mut options = FlushOptions::default();
        options.set_wait(true);
        let (state, family) = self.family(Family::State);
        state
            .flush_cf_opt(family, &options)
            .map_err(|e| StorageError::new("flushing the state", e))
    }

    fn write_rows(&self, name: &str, rows: &[Row]) -> Result<(), StorageError> {
        const ACTION: &str = "writing a snapshot table";
        let failed = |e| StorageError::new(ACTION, e);
        let no_directory = |e: io::Error| StorageError::new(ACTION, e);
        fs::create_dir_all(&self.tables).map_err(no_directory)?;
        let mut writer = SstFileWriter::create(&self.table_options);
        writer.open(self.tables.join(name)).map_err(failed)?;
        for (key, value) in rows {
            writer.put(key, value).map_err(failed)?;
        }
        writer.finish().map_err(failed)?;
        // The writer has synced the file; this syncs its directory entry.
        File::open(&self.tables)
            .and_then(|directory| directory.sync_all())
            .map_err(no_directory)
    }

    fn replace_ranges(&self, ranges: &[KeyRange], tables: &[String]) -> Result<(), StorageError> {
        let (state, family) = self.family(Family::State);
        let mut batch = WriteBatch::default();
        let mut cleared = Vec::new();
        for (first, end) in ranges {
            if self.first_key(Family::State, first, end)?.is_some() {
                batch.delete_range_cf(family, first, end);
                cleared.push((first, end));
            }
        }
        let mut options = WriteOptions::default();
        options.disable_wal(true);
        state
            .write_opt(batch, &options)
            .map_err(|e| StorageError::new("clearing a range", e))?;
        // Makes the deletions durable. Also empties the memtable: otherwise ingesting tables would trigger a flush,
        // during which all writes of the node wait.
        self.flush()?;
        // Frees the space of the old rows. RocksDB also places ingested tables on the last level if their range is empty.
        // Above old rows or deletion markers they would collect on level 0 and be compacted later, which competes with
        // requests.
        let compact = compaction::manual();
        for (first, end) in cleared {
            let (first, end) = (Some(first.as_slice()), Some(end.as_slice()));
            state.compact_range_cf_opt(family, first, end, &compact);
        }
        if tables.is_empty() {
            return Ok(());
        }
        let mut ingest = IngestExternalFileOptions::default();
        ingest.set_move_files(true);
        let paths: Vec<PathBuf> = tables.iter().map(|name| self.tables.join(name)).collect();
        state
            .ingest_external_file_cf_opts(family, &ingest, paths)
            .map_err(|e| StorageError::new("ingesting snapshot tables", e))
    }
}

#[cfg(test)]
impl RocksEngine {
    /// Number of tables of the state family on a level; the first level is 0.
    pub(crate) fn state_tables_on(&self, level: usize) -> u64 {
        let property = rocksdb::properties::num_files_at_level(level);
        let (state, family) = self.family(Family::State);
        let tables = state.property_int_value_cf(family, &property);
        tables.ok().flatten().expect("RocksDB counts its tables")
    }
}

/// Opens a database by `open`. If its write-ahead log is damaged, the error has the position.
fn open_database(
    path: &Path,
    options: &Options,
    open: impl Fn(&Options) -> Result<DB, rocksdb::Error>,
) -> Result<DB, StorageError> {
    let open_with = |mode| {
        let mut options = options.clone();
        options.set_wal_recovery_mode(mode);
        open(&options)
    };
    let error = match open_with(DBRecoveryMode::TolerateCorruptedTailRecords) {
        Ok(database) => return Ok(database),
        Err(error) => error,
    };
    let is_damaged = error.kind() == ErrorKind::Corruption;
    let Some(damage) = is_damaged.then(|| damage::find(path)).flatten() else {
        return Err(StorageError::new(OPENING, error));
    };
    let (file, offset) = (damage.file.display(), damage.offset);
    if !damage.is_unwritten_end {
        let detail = format!("{file} is damaged at offset {offset}: {error}");
        return Err(StorageError::new(OPENING, detail));
    }
    // If the record had been acknowledged after all, the counts of synced writes show it.
    tracing::warn!(%file, offset, "the last record of the log ends in zeros, as after a reset; it is dropped");
    open_with(DBRecoveryMode::PointInTime).map_err(|error| StorageError::new(OPENING, error))
}

impl Engine for RocksEngine {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>, StorageError> {
        let (database, family) = self.family(family);
        database
            .get_cf(family, key)
            .map_err(|e| StorageError::new("reading a row", e))
    }

    fn get_many(
        &self,
        family: Family,
        keys: &[&[u8]],
    ) -> Vec<Result<Option<Vec<u8>>, StorageError>> {
        let (database, family) = self.family(family);
        let values = database.batched_multi_get_cf(family, keys, keys.is_sorted());
        let values = values.into_iter().map(|value| match value {
            Ok(value) => Ok(value.map(|pinned| pinned.to_vec())),
            Err(error) => Err(StorageError::new("reading a row", error)),
        });
        values.collect()
    }

    fn scan(
        &self,
        family: Family,
        first: &[u8],
        end: &[u8],
        visit: VisitRow<'_>,
    ) -> Result<(), StorageError> {
        let (database, family) = self.family(family);
        let rows = database.iterator_cf_opt(family, bounded_by(first, end), IteratorMode::Start);
        for row in rows {
            let (key, value) = row.map_err(|e| StorageError::new("scanning rows", e))?;
            visit(&key, &value)?;
        }
        Ok(())
    }

    fn first_key(
        &self,
        family: Family,
        first: &[u8],
        end: &[u8],
    ) -> Result<Option<Vec<u8>>, StorageError> {
        let (database, family) = self.family(family);
        let mut rows =
            database.iterator_cf_opt(family, bounded_by(first, end), IteratorMode::Start);
        let row = rows.next().transpose();
        row.map(|row| row.map(|(key, _)| key.into_vec()))
            .map_err(|e| StorageError::new("looking for a row", e))
    }

    fn write_log(&self, rows: Vec<RowOp>, sync: bool) -> BoxFuture<'_, Result<(), StorageError>> {
        async move { self.write_log_rows(rows, sync) }.boxed()
    }

    fn write_state(&self, writes: Writes) -> Result<(), StorageError> {
        let (state, family) = self.family(Family::State);
        let rows = writes.iter();
        let bytes = rows.map(|(key, value)| key.len() + value.as_ref().map_or(0, Vec::len));
        let bytes = bytes.sum::<usize>() + writes.len() * BATCH_BYTES_PER_ROW;
        let mut batch = WriteBatch::with_capacity_bytes(bytes);
        for (key, value) in writes {
            match value {
                Some(value) => batch.put_cf(family, key, value),
                None => batch.delete_cf(family, key),
            }
        }
        let mut options = WriteOptions::default();
        options.disable_wal(true);
        state
            .write_opt(batch, &options)
            .map_err(|e| StorageError::new("writing the state", e))
    }

    fn flush_state(&self) -> BoxFuture<'_, Result<(), StorageError>> {
        async move { self.flush() }.boxed()
    }

    fn release_deleted_rows(&self) -> Result<(), StorageError> {
        let failed = |e| StorageError::new("releasing deleted rows", e);
        // This drops the write-ahead files. The state has none.
        let (log, family) = self.family(Family::Log);
        log.flush_cf(family).map_err(failed)?;
        for (database, family) in [Family::Log, Family::State].map(|it| self.family(it)) {
            // RocksDB merges old tables only into a level that has tables, and a young database may have none below the first.
            let tables = database.live_files().map_err(failed)?;
            if tables.iter().all(|table| table.level == 0) {
                let unbounded = None::<&[u8]>;
                database.compact_range_cf_opt(family, unbounded, unbounded, &compaction::manual());
            }
        }
        Ok(())
    }

    fn read_in_background(
        self: Arc<Self>,
        env: &Env,
        name: &'static str,
        read: ReadView,
    ) -> Result<(), StorageError> {
        let (ready, is_ready) = mpsc::sync_channel(1);
        let reader = env.clone();
        env.spawn_blocking(name, async move {
            let view = SnapshotView {
                engine: &self,
                snapshot: self.state.snapshot(),
            };
            // The caller waits only for the snapshot to be taken.
            let _ = ready.send(());
            reader.lower_priority();
            read(&view).await;
        })
        .map_err(|e| StorageError::new("starting a background reader", e))?;
        is_ready
            .recv()
            .map_err(|e| StorageError::new("taking a database snapshot", e))
    }

    fn write_table<'e>(
        &'e self,
        name: &'e str,
        rows: &'e [Row],
    ) -> BoxFuture<'e, Result<(), StorageError>> {
        async move { self.write_rows(name, rows) }.boxed()
    }

    fn space(&self) -> Option<DiskSpace> {
        let disk = rustix::fs::statvfs(self.state.path()).ok()?;
        let (state, family) = self.family(Family::State);
        let used = state.property_int_value_cf(family, rocksdb::properties::TOTAL_SST_FILES_SIZE);
        Some(DiskSpace {
            capacity: disk.f_blocks.saturating_mul(disk.f_frsize),
            free: disk.f_bavail.saturating_mul(disk.f_frsize),
            used: used.ok().flatten().unwrap_or(0),
        })
    }

    fn remove_table(&self, name: &str) {
        // A file that cannot be removed only occupies space until the next start.
        let _ = fs::remove_file(self.tables.join(name));
    }

    fn remove_all_tables(&self) {
        let Ok(files) = fs::read_dir(&self.tables) else {
            return;
        };
        for file in files.flatten() {
            // A file that cannot be removed only occupies space.
            let _ = fs::remove_file(file.path());
        }
    }

    fn replace_state<'e>(
        &'e self,
        ranges: &'e [KeyRange],
        tables: &'e [String],
    ) -> BoxFuture<'e, Result<(), StorageError>> {
        async move { self.replace_ranges(ranges, tables) }.boxed()
    }
}

fn bounded_by(first: &[u8], end: &[u8]) -> ReadOptions {
    let mut options = ReadOptions::default();
    options.set_iterate_lower_bound(first);
    options.set_iterate_upper_bound(end);
    options
}

/// A database snapshot of the state family.
struct SnapshotView<'e> {
    engine: &'e RocksEngine,
    snapshot: Snapshot<'e>,
}

impl StateReader for SnapshotView<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, ReadError> {
        self.snapshot
            .get_cf(self.engine.family(Family::State).1, key)
            .map_err(ReadError::new)
    }

    fn scan(
        &self,
        first: &[u8],
        end: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> Result<(), ReadError>,
    ) -> Result<(), ReadError> {
        let rows = self.snapshot.iterator_cf_opt(
            self.engine.family(Family::State).1,
            bounded_by(first, end),
            IteratorMode::Start,
        );
        for row in rows {
            let (key, value) = row.map_err(ReadError::new)?;
            visit(&key, &value)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use tempfile::TempDir;

    use super::*;

    const LAST_LEVEL: usize = 6;

    #[test]
    fn both_databases_limit_their_open_tables() {
        let dir = TempDir::new().unwrap();
        let _engine = RocksEngine::open(dir.path(), StorageTuning::default()).unwrap();
        for family in [LOG_FAMILY, STATE_FAMILY] {
            let files = fs::read_dir(dir.path().join("db").join(family)).unwrap();
            let files = files.map(|file| file.unwrap().path());
            let is_options = |path: &PathBuf| path.to_string_lossy().contains("/OPTIONS-");
            let options = fs::read_to_string(files.into_iter().find(is_options).unwrap()).unwrap();
            let expected = format!("max_open_files={}\n", limits::OPEN_TABLES);
            assert!(options.contains(&expected), "{family}: {options}");
        }
    }

    /// Bytes that this thread has read from files.
    #[cfg(target_os = "linux")]
    fn bytes_read() -> u64 {
        let io = fs::read_to_string("/proc/thread-self/io").unwrap();
        let count = io.lines().find_map(|line| line.strip_prefix("rchar: "));
        count.unwrap().parse().unwrap()
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn lookups_read_few_blocks_although_the_filter_of_their_table_exceeds_the_cache() {
        let dir = TempDir::new().unwrap();
        let tuning = StorageTuning {
            block_cache_bytes: 64 << 10,
            ..StorageTuning::default()
        };
        let engine = RocksEngine::open(dir.path(), tuning).unwrap();
        let key = |number: u32| number.to_be_bytes().to_vec();
        let rows: Vec<Row> = (0..200_000).map(|i| (key(i), vec![0; 100])).collect();
        engine.write_rows("large.sst", &rows).unwrap();
        engine.replace_ranges(&[], &["large.sst".into()]).unwrap();

        let before = bytes_read();
        assert!(engine.get(Family::State, &key(123_456)).unwrap().is_some());
        let read = bytes_read() - before;
        assert!(read < 16 << 10, "{read} bytes");

        // The filter lets about one of a hundred missing keys pass.
        let before = bytes_read();
        for number in (0..200_000).step_by(200) {
            // Scattered, as citizens are.
            let missing = [key(number * 7919 % 199_999), vec![0]].concat();
            assert_eq!(engine.get(Family::State, &missing).unwrap(), None);
        }
        let read = bytes_read() - before;
        assert!(read < 256 << 10, "{read} bytes for missing keys");
    }

    #[test]
    fn rows_that_are_read_together_are_those_that_are_read_alone_even_if_damaged() {
        let dir = TempDir::new().unwrap();
        let key = |number: u32| number.to_be_bytes().to_vec();
        let rows: Vec<Row> = (0..20_000).map(|i| (key(i), key(i).repeat(9))).collect();
        let engine = RocksEngine::open(dir.path(), StorageTuning::default()).unwrap();
        engine.write_rows("rows.sst", &rows).unwrap();
        engine.replace_ranges(&[], &["rows.sst".into()]).unwrap();
        drop(engine);
        let files = fs::read_dir(dir.path().join("db").join(STATE_FAMILY)).unwrap();
        let mut files = files.map(|file| file.unwrap().path());
        let table = files.find(|it| it.extension() == Some("sst".as_ref()));
        let mut bytes = fs::read(table.as_ref().unwrap()).unwrap();
        // In the block of the first row.
        bytes[20] ^= 1;
        fs::write(table.unwrap(), bytes).unwrap();

        let engine = RocksEngine::open(dir.path(), StorageTuning::default()).unwrap();
        let newer = [(key(9_000), Some(vec![1])), (key(9_001), None)];
        engine.write_state(newer.into()).unwrap();
        let keys = [19_999, 0, 9_000, 30_000, 9_001].map(key);
        let values = engine.get_many(Family::State, &keys.each_ref().map(Vec::as_slice));
        let values: Vec<_> = values.into_iter().map(Result::ok).collect();
        let last = key(19_999).repeat(9);
        let expected = [
            Some(Some(last)),
            None,
            Some(Some(vec![1])),
            Some(None),
            Some(None),
        ];
        assert_eq!(values, expected);
        assert_eq!(
            keys.map(|key| engine.get(Family::State, &key).ok()),
            expected
        );
    }

    /// Installs a snapshot of 100 rows whose keys begin with `group`.
    fn install(engine: &RocksEngine, group: u8, value: &[u8]) {
        let rows: Vec<Row> = (0..100).map(|i| (vec![group, i], value.to_vec())).collect();
        let name = format!("{group}-{}.sst", value.len());
        engine.write_rows(&name, &rows).unwrap();
        let range = (vec![group], vec![group + 1]);
        engine.replace_ranges(&[range], &[name]).unwrap();
    }

    /// Niceness of all threads with this name.
    #[cfg(target_os = "linux")]
    fn niceness(name: &str) -> Vec<i32> {
        let tasks = fs::read_dir("/proc/self/task").unwrap();
        let stats = tasks.map(|task| fs::read_to_string(task.unwrap().path().join("stat")));
        // A thread may have ended in the meantime.
        let fields = stats.flatten().filter_map(|stat| {
            let (start, fields) = stat.rsplit_once(") ")?;
            let (_, its_name) = start.split_once('(')?;
            // Niceness is the 17th field after the name.
            let niceness = fields.split(' ').nth(16)?.parse().ok();
            niceness.filter(|_| its_name == name)
        });
        fields.collect()
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn compaction_threads_have_lower_priority_than_flush_threads() {
        let dir = TempDir::new().unwrap();
        let _engine = RocksEngine::open(dir.path(), StorageTuning::default()).unwrap();
        let compacting = niceness(COMPACTION_THREADS);
        let flushing = niceness(FLUSH_THREADS);
        assert!(!flushing.is_empty());
        assert!(compacting.iter().min() > flushing.iter().max());
    }

    #[test]
    fn snapshots_of_new_replicas_need_no_compaction() {
        let dir = TempDir::new().unwrap();
        let engine = RocksEngine::open(dir.path(), StorageTuning::default()).unwrap();
        for group in 0..30 {
            install(&engine, group, b"first");
        }
        assert_eq!(
            (
                engine.state_tables_on(0),
                engine.state_tables_on(LAST_LEVEL)
            ),
            (0, 30)
        );
    }

    #[test]
    fn a_snapshot_replaces_all_rows_in_its_range() {
        let dir = TempDir::new().unwrap();
        let engine = RocksEngine::open(dir.path(), StorageTuning::default()).unwrap();
        install(&engine, 7, b"first");
        let stray = (vec![7, 200], Some(b"stray".to_vec()));
        engine.write_state([stray].into_iter().collect()).unwrap();
        install(&engine, 7, b"second");
        let row = |key: &[u8]| engine.get(Family::State, key).unwrap();
        assert_eq!(row(&[7, 42]).as_deref(), Some(&b"second"[..]));
        assert_eq!(row(&[7, 200]), None);
        assert_eq!(engine.state_tables_on(0), 0, "tables that need compaction");
    }
}
