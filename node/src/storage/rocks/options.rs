//! RocksDB options of the two families.

use std::time::Duration;

use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, DBCompressionType, DBRecoveryMode, Options,
};

use crate::limits;
use crate::storage::StorageTuning;

/// Number of level-0 tables at which writes are slowed down: more than the snapshot of a shard of several gigabytes
/// has.
const LEVEL_0_SLOWDOWN_TABLES: i32 = 256;

/// Of tables. A newer RocksDB may default to one that the release before cannot read.
const TABLE_FORMAT_VERSION: i32 = 7;

/// The group and the kind of a row. Each group appends its entries.
const LOG_PREFIX_BYTES: usize = 5;

/// The kind of a row and, for citizens, one of 256 parts of the ring.
const STATE_PREFIX_BYTES: usize = 2;

/// For a database of a stopped node, which may have crashed.
pub(super) fn read_only() -> Options {
    let mut options = Options::default();
    options.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);
    options.set_max_open_files(limits::OPEN_TABLES as i32);
    // As the node has it. Otherwise RocksDB 11 tries to remove the tracked logs from the manifest, and follows a null pointer.
    options.set_track_and_verify_wals_in_manifest(true);
    options
}

pub(super) fn log_options(tuning: &StorageTuning, cache: &Cache) -> Options {
    let mut table = BlockBasedOptions::default();
    table.set_format_version(TABLE_FORMAT_VERSION);
    table.set_block_cache(cache);
    let mut options = with_insert_hints(LOG_PREFIX_BYTES);
    options.set_block_based_table_factory(&table);
    options.set_write_buffer_size(tuning.log_buffer_bytes);
    options.set_max_write_buffer_number(limits::LOG_BUFFERS as i32);
    avoid_write_stalls(&mut options);
    // Log entries are deleted after minutes, so compression is not worth its cost.
    options.set_compression_type(DBCompressionType::None);
    options
}

pub(super) fn state_options(tuning: &StorageTuning, cache: &Cache) -> Options {
    let mut table = BlockBasedOptions::default();
    table.set_format_version(TABLE_FORMAT_VERSION);
    table.set_block_cache(cache);
    // Every lookup checks the filters of several tables, so they stay in memory, outside the cache: 1.25 bytes for each row.
    table.set_bloom_filter(10.0, false);
    table.set_cache_index_and_filter_blocks(false);
    // An index is needed less often. Only its top level stays in memory, and its partitions are cached.
    table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    let mut options = with_insert_hints(STATE_PREFIX_BYTES);
    options.set_block_based_table_factory(&table);
    options.set_write_buffer_size(tuning.state_buffer_bytes);
    options.set_max_write_buffer_number(limits::STATE_BUFFERS as i32);
    // Most sales are to citizens without a record. The filter answers these lookups without a search.
    options.set_memtable_whole_key_filtering(true);
    options.set_memtable_prefix_bloom_ratio(0.05);
    options.set_level_compaction_dynamic_level_bytes(true);
    options.set_compression_type(DBCompressionType::Lz4);
    avoid_write_stalls(&mut options);
    options
}

/// Lets deleted rows leave the tables of a family that nobody writes to. The TTL moves a deletion down to the row that it
/// deletes. A table with deletions may be moved to the last level as it is; periodic compaction rewrites it there.
pub(super) fn rewrite_old_tables(options: &mut Options, age_max: Duration) {
    options.set_ttl(age_max.as_secs());
    options.set_periodic_compaction_seconds(age_max.as_secs());
}

/// The same options, with which RocksDB replaces its manifest when that has grown by half, which rewriting all tables once
/// achieves. The manifest has the first and last key of every table since it was begun, and those may be keys of people.
pub(super) fn with_short_manifest(mut options: Options) -> Options {
    let short = "max_manifest_file_size=1;max_manifest_space_amp_pct=50";
    let options = options.get_options_from_string(short);
    options.expect("RocksDB has these options")
}

/// Default options, with which RocksDB remembers where it last inserted a key with the same first bytes, and searches from there.
/// Each prefix takes about 200 bytes.
fn with_insert_hints(prefix_bytes: usize) -> Options {
    let hints = format!("memtable_insert_with_hint_prefix_extractor=capped:{prefix_bytes}");
    let options = Options::default().get_options_from_string(hints);
    options.expect("RocksDB has this option")
}

/// Keeps RocksDB from slowing down writes when level 0 has many tables. All groups of the node would wait, and
/// compaction has a low priority. Snapshot tables are also placed on level 0 while an open database snapshot still
/// reads the rows that they replace.
fn avoid_write_stalls(options: &mut Options) {
    options.set_level_zero_slowdown_writes_trigger(LEVEL_0_SLOWDOWN_TABLES);
    options.set_level_zero_stop_writes_trigger(2 * LEVEL_0_SLOWDOWN_TABLES);
}
