//! The checker's limits, each with its reason.

/// Unknown outcomes of one citizen. With more of them nearly any answer can be explained.
pub const UNKNOWN_MAX: usize = 25;

/// Dead ends remembered in the search for the order of one citizen's calls: 16 bytes each, and up to minutes in all. A search that
/// needs more is inconclusive, which fails the run.
pub const DEAD_ENDS_MAX: usize = 1_000_000;

/// Violations that are listed; all are counted. A broken run can have a million.
pub const VIOLATIONS_MAX: usize = 100;

/// Lines that are parsed at a time: enough to keep all threads busy, and a small part of a long history.
pub const BLOCK_LINES: usize = 8192;

/// Longest line, bytes: ten times the list of a citizen with a thousand sales.
pub const LINE_BYTES_MAX: usize = 1 << 20;

/// The fewest lines or holders that are worth a task of their own. A short history stays on its caller's thread.
pub const ITEMS_PER_TASK_MIN: usize = 256;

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

/// By how much the estimated time of a sale with an unknown outcome can be wrong, milliseconds: the clocks of the nodes differ.
pub(crate) const UNKNOWN_TIME_ERROR_MS: i64 = 30_000;
