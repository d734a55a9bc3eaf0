//! The checker's limits, each with its reason.

/// Unknown outcomes of one citizen. With more of them nearly any answer can be explained.
pub const UNKNOWN_MAX: usize = 25;

/// Dead ends remembered in the search for the order of one citizen's calls: 16 bytes each, and up to minutes in all. A search that
/// needs more is inconclusive, which fails the run.
pub const DEAD_ENDS_MAX: usize = 1_000_000;

/// Violations that are listed; all are counted. A broken run can have a million.
pub const VIOLATIONS_MAX: usize = 100;

/// Bytes that one thread reads at a time: enough to make synchronisation cheap, and a small part of a long history.
pub const BLOCK_BYTES: usize = 4 << 20;

/// Blocks that are parsed and not yet appended.
pub const BLOCKS_READ_AHEAD: usize = 8;

/// Longest line, bytes: ten times the list of a citizen with a thousand sales.
pub const LINE_BYTES_MAX: usize = 1 << 20;

/// Citizens that are checked as one unit of work.
pub const CITIZENS_PER_TASK: usize = 1024;

/// Sales to one person that one site may undo on one day.
pub const VOIDS_PER_DAY_MAX: usize = 8;

/// Denials that the ledger keeps of one person: the 64 of the contract.
pub const DENIALS_KEPT_MAX: usize = 64;

/// Grants that the ledger keeps of one holder: the 64 of the contract.
pub const GRANTS_KEPT_MAX: usize = 64;

/// Attempts to undo one sale that the ledger keeps.
pub const VOID_ATTEMPTS_KEPT_MAX: usize = 8;

/// For how long a site may settle its sale, milliseconds: the 24 hours of the contract.
pub const SETTLE_MS_MAX: i64 = 24 * 60 * 60 * 1000;

/// Sales beyond the ration that the ledger measures again after a settlement or a void: the holder's last ones.
pub const FLAGS_FOLLOWED_MAX: usize = 16;

/// How far the estimated time of a correction, a hold or a block may be from the true one, milliseconds. It is longer than any run, and
/// shorter than the day by which the workload dates its slips back.
pub const CHANGE_TIME_ERROR_MS_MAX: i64 = 6 * 60 * 60 * 1000;

/// Default number of threads.
pub const THREADS_DEFAULT: usize = 2;

/// By how much the estimated time of a sale with an unknown outcome can be wrong, milliseconds: the clocks of the nodes differ.
pub(crate) const UNKNOWN_TIME_ERROR_MS: i64 = 30_000;
