//! Lets compactions give way to requests under a CPU limit.
//!
//! A compaction filter is the only code of ours that RocksDB calls throughout a compaction. This one keeps every row.

use std::ffi::CStr;

use quorate_link::env::BackgroundJob;
use rocksdb::compaction_filter::{CompactionFilter, Decision};
use rocksdb::compaction_filter_factory::{CompactionFilterContext, CompactionFilterFactory};
use rocksdb::{BottommostLevelCompaction, CompactOptions};

use crate::limits;

const NAME: &CStr = c"quorate-throttle";

/// Makes a [`Throttle`] for each compaction, on its thread.
pub(super) struct Throttles;

pub(super) struct Throttle {
    /// `None`: the node has no CPU limit.
    job: Option<BackgroundJob>,
    /// The size of the rows since the job last gave way.
    step_bytes: usize,
}

/// The options of a compaction that the node asks for.
pub(super) fn manual() -> CompactOptions {
    let mut options = CompactOptions::default();
    options.set_exclusive_manual_compaction(false);
    // By default, RocksDB rewrites the last level once more if there is a filter.
    options.set_bottommost_level_compaction(BottommostLevelCompaction::Skip);
    options
}

impl CompactionFilterFactory for Throttles {
    type Filter = Throttle;

    fn create(&mut self, _context: CompactionFilterContext) -> Throttle {
        Throttle {
            job: BackgroundJob::begin(),
            step_bytes: 0,
        }
    }

    fn name(&self) -> &CStr {
        NAME
    }
}

impl CompactionFilter for Throttle {
    fn filter(&mut self, _level: u32, key: &[u8], value: &[u8]) -> Decision {
        if let Some(job) = &mut self.job {
            self.step_bytes += key.len() + value.len();
            if self.step_bytes >= limits::COMPACTION_STEP_BYTES {
                self.step_bytes = 0;
                job.give_way();
            }
        }
        Decision::Keep
    }

    fn name(&self) -> &CStr {
        NAME
    }
}
