//! Limits of the core, each with its reason. Those of the vocabulary are in `quorate_proto::limits`.

pub use quorate_proto::limits::*;

// Time and retention.

/// How long expired entries stay in a record, milliseconds, unless its program says otherwise. If a wrong clock makes
/// everything look expired, the records still have what they need once the clock is set back.
pub const DELETION_MS: i64 = 2 * RETENTION_MS;

/// Corrections of a shard's clock that are kept. They are rare, and read and written with every batch.
pub const CLOCK_CORRECTIONS_KEPT_MAX: usize = 8;

/// Entries of the audit log that a new cluster may have before and while a backup is restored into it. They are stored
/// with each step, and operators have no other work there yet.
pub const RESTORE_ACTIONS_MAX: usize = 256;

/// Longest `window` of a rule, milliseconds: [`WINDOW_DAYS_MAX`] days during which clocks are set back.
pub const WINDOW_MS_MAX: i64 = (WINDOW_DAYS_MAX as i64 + 1) * DAY_MS;

/// How far ahead the next possible sale is searched for, milliseconds: longer than any window and than the time between
/// two rule versions. If there is none in two months, the answer has no date.
pub const ELIGIBLE_MS_MAX: i64 = 60 * DAY_MS;

/// The same for a program with lists of limits: a year, and two months.
pub const ELIGIBLE_LONG_MS_MAX: i64 = 430 * DAY_MS;

/// How long after a sale its site can settle it, milliseconds: a pump's last sale of the day is settled by the next.
pub const SETTLE_MS_MAX: i64 = DAY_MS;

/// How far ahead of the shard's clock a slip may be dated, milliseconds: the error of a clock that somebody set by hand. A
/// slip that is dated later waits at its terminal until this close to its time.
pub const SLIP_AHEAD_MS_MAX: i64 = 15 * 60 * 1000;

/// How long before the last answer that its device had received a slip may be dated, milliseconds: twice the difference of
/// two shards' clocks, and the time of a slow answer.
pub const SLIP_BEHIND_MS_MAX: i64 = 60 * 1000;

/// How long before it takes effect a change of a program must be proposed, milliseconds: several times what it takes to
/// reach every shard, including a failover.
pub const PROGRAM_LEAD_MS: i64 = 30 * 1000;

/// Local days for which sales and denials stay counted by day: a year and a month, so that a month can be compared with
/// the same month of the year before.
pub const DAY_COUNTS_KEPT_DAYS: i64 = 400;

// A citizen's record.

/// Denials kept in one record; then the oldest is dropped, and a repeat of its request is decided again. A person is
/// rarely denied this often in five weeks, and a faulty terminal can cause any number.
pub const DENIALS_KEPT_MAX: usize = 64;

/// Before cluster version 6: voids that arrived before their sale, kept in one record; then the oldest is dropped. Later
/// versions keep all of them.
pub const EARLY_VOIDS_KEPT_MAX: usize = 8;

/// A shard's leader remembers at least this many of the last people whom it has turned away, so that each counts once a day at a
/// site. Repeats come within minutes; it takes up to half a megabyte.
pub const DENIED_VISITS_REMEMBERED: usize = 8192;

/// Programs that a thread keeps in decoded form: more than a country sells under at once.
pub(crate) const DECODED_PROGRAMS_MAX: usize = 16;

/// About how large the sales and denials in a record may become, bytes; then they get rows of their own. The record is read and
/// written with every sale. It has room for a weekly purchase during the default period of erasure.
pub const RECORD_ENTRIES_BYTES_MAX: usize = 4096;

/// Before cluster version 6: older sales of a citizen that are checked for having expired with each write of the record. Each
/// write adds at most one, so expired rows are deleted several times faster than new ones appear.
pub const OLDER_SALES_CHECKED_MAX: usize = 8;

/// A holder's last sales beyond the ration that are judged again after a settlement or a void. It bounds the work of one command.
pub const FLAGS_FOLLOWED_MAX: usize = 16;

/// Changes of a holder's class, and blocks of their cards, that are remembered for slips; then the oldest is dropped. More than
/// one a day during the retention time.
pub const EARLIER_ROWS_KEPT_MAX: usize = 64;

/// Imports in a row that state the same new values, and that an undo can take out of a holder's history: the nights of a week.
/// Each adds about 20 bytes to the record, for the program's period after a change.
pub const UNDONE_IN_A_ROW_MAX: usize = 7;

/// Stored rows in one page of a scan of a register: they cost a shard about as much as a full command of an import.
pub const SCANNED_ROWS_MAX: usize = 1000;

/// How far a correction or a hold may be dated after the shard's clock, milliseconds. Until then, no other one could follow it.
pub const ORDER_AHEAD_MS_MAX: i64 = 60_000;

/// Sales to one person that one site may undo on one day; an operator may undo more. A clerk corrects a mistake once or
/// twice, and a client that sells and voids in a loop fills the person's record.
pub const VOIDS_PER_DAY_MAX: usize = 8;

/// Attempts to void one sale that are kept; then the oldest refused one is dropped. A repeat of it is refused again,
/// with the current reason and balance, and the reuse of its request id is no longer detected.
pub const VOID_ATTEMPTS_KEPT_MAX: usize = 8;

// The cluster.

/// Programs in one cluster view, which is always sent whole.
pub const PROGRAMS_MAX: usize = 256;

/// Programs that can be removed in the life of a cluster. About 100 bytes of each, and the ids of its products, stay in the cluster view.
pub const REMOVED_PROGRAMS_MAX: usize = 1024;

/// Changes that await approval at the same time, for the same reason: one operator can propose any number of programs.
pub const PENDING_CHANGES_MAX: usize = 16;

/// Data shards that a cluster may start with; after that it grows by splitting.
pub const SHARDS_MAX: u32 = 1024;

/// Replicas for each node, on average, beyond which an operator cannot split shards: each takes a megabyte and open files even
/// while it is idle, and shards cannot be merged again.
pub const REPLICAS_PER_NODE_MAX: usize = 300;

/// The same for automatic splits. A cluster that is still too busy with this many needs more nodes.
pub const REPLICAS_PER_NODE_AUTOMATIC_MAX: usize = 100;

/// Rows in one sample of a shard's size. The error is about 1 / √256, or 6%.
pub const SIZE_SAMPLE_ROWS: usize = 256;

/// Replicas of a new shard, and the fewest that a placement goal may have: any one of them may fail.
pub const REPLICAS: usize = 3;

/// Replica ids of each shard that a repair of the system shard leaves unused: more than its old majority can assign, if it still runs.
pub const REPAIR_REPLICA_IDS_SKIPPED: u64 = 1_000;

/// The same for the ids of new shards: after repair `n` of the system shard, they start at `n` times this.
pub const REPAIR_SHARD_IDS_SKIPPED: u32 = 10_000;

/// Nodes in one cluster view.
pub const NODES_MAX: usize = 1024;

/// Replicas that operations move at the same time. Several, so that a shard without a majority does not hold up the others;
/// few, because each takes a part of the disks and the network from the counters.
pub const MOVES_AT_ONCE: usize = 4;

/// The same for one node. If it does not answer, moves between other nodes go on.
pub const MOVES_TO_NODE_AT_ONCE: usize = MOVES_AT_ONCE - 1;

/// Operations under way at the same time. They are part of the cluster view, which is always sent whole.
pub const OPERATIONS_AT_ONCE: usize = 16;

/// Ended operations that are kept, for the same reason.
pub const OPERATIONS_KEPT_MAX: usize = 32;

/// Writes that wait for their shards, for the same reason: the work of operators during an outage of several days.
pub const DEFERRED_MAX: usize = 1024;

/// Of these, the places that entries of the audit log leave to revocations.
pub const DEFERRED_FOR_REVOCATIONS: usize = 128;

/// Absent disks of one node whose replicas are remembered. A node without its volume may get another empty directory at every
/// start; the oldest disk, which has the data, is never forgotten.
pub const ABSENT_DISKS_MAX: usize = 4;

/// Longest address or zone of a node, bytes: a full DNS name and a port.
pub const NODE_TEXT_BYTES_MAX: usize = 264;

// Sites.

/// Devices at one site, including those that were revoked within [`DELETION_MS`]: more than the largest store has. The
/// record is read with every login.
pub const SITE_DEVICES_MAX: usize = 1000;

/// Products of one site: all products of all programs that run at the same time.
pub const SITE_PRODUCTS_MAX: usize = 64;

/// Changes of one site that are kept to recognise repeats; then the oldest is dropped. Thirty a day during the
/// retention time; a clerk makes a few a day. The row is read and written with each change.
pub const STOCK_CHANGES_KEPT_MAX: usize = 1024;

/// How long a sale stays in its site's list, milliseconds: today and yesterday, even if both days have 25 hours.
pub const SITE_SALES_KEPT_MS: i64 = 2 * DAY_MS + 2 * 60 * 60 * 1000;

/// How long a site remembers that it has counted an online sale, milliseconds, unless a shard is repaired meanwhile. It covers a
/// repair after a weekend. Slips, and all sales from before a repair, are remembered for the retention time.
pub const COUNTED_ONLINE_KEPT_MS: i64 = 3 * DAY_MS;

/// Sales dropped from a site's list at once, at most once an hour: several times what a busy site sells in an hour.
pub const LISTED_DROPPED_MAX: usize = 1024;

/// Listed sales, or older sales of a citizen, read for one query: takes the shard a few milliseconds.
pub const LISTED_SCANNED_MAX: usize = 4096;

/// Stocks whose statements one query reads: takes the shard a few milliseconds.
pub const STATEMENT_STOCKS_MAX: usize = 128;

/// How long after midnight a day counts as closed if the shard has applied nothing since, milliseconds: more than the clocks of two
/// leaders can differ.
pub const CLOSING_DELAY_MS: i64 = 60 * 1000;

/// Daily totals of one stock that a sweep erases. It runs once a day, and a day adds one.
pub const DAY_TOTALS_ERASED_MAX: usize = 32;

// The feed.

/// Rows of the feed that are read or erased in one go. A batch adds one.
pub const FEED_ROWS_READ_MAX: usize = 32;

/// Restores, repairs and corrections of the clock that statements tell apart. Beyond that, the two oldest are merged.
pub const DISTURBANCES_KEPT_MAX: usize = 32;

/// How old a sale may be for a restore to book a change of its flags or its settlement, milliseconds. It is longer than sales can be
/// changed, and shorter than any program keeps them.
pub const RELISTED_MS_MAX: i64 = 40 * DAY_MS;
const _: () = assert!(
    RETENTION_MS < RELISTED_MS_MAX && RELISTED_MS_MAX < ERASE_AFTER_DAYS_MIN as i64 * DAY_MS
);

/// How far a record may be ahead of a corrected clock without being dated back, milliseconds. Clocks that count as right differ by less.
pub const STAMP_AHEAD_MS_MAX: i64 = 60 * 1000;

/// Days for which the work of the help desk is reported: a year, and the time for its audit.
pub const DESK_DAYS_KEPT: i32 = 400;

/// Permissions of portals, each for one program. Every node and gateway gets them with the cluster view.
pub const PORTALS_MAX: usize = 64;

// Background work.

/// How long an outbox row stays after it was acknowledged, milliseconds: a verification reads the sites first and the
/// outboxes later.
pub const OUTBOX_KEPT_MS: i64 = 60 * 1000;

/// Outbox rows deleted by one command: at ten commands a second, three times the rows of the busiest shard.
pub const OUTBOX_TRIMMED_MAX: u64 = 1024;

/// Rows that one command examines for being of a retired pepper: takes the shard a few milliseconds.
pub const PEPPER_ROWS_EXAMINED_MAX: usize = 256;

/// How long a shard must run with a clock before it erases by it, milliseconds: time enough to notice a wrong one. After a jump
/// of the clock or a time without a leader, it takes up to twice as long.
pub const CLOCK_PROBATION_MS: i64 = 7 * DAY_MS;

/// Time from the start of one sweep over a shard to that of the next, milliseconds. The periods of erasure are whole days.
pub const SWEEP_PERIOD_MS: i64 = DAY_MS;

/// Rows, or entries of the audit log, that one command of a sweep examines: takes the shard a few milliseconds.
pub const SWEEP_ROWS_MAX: usize = 256;

/// Rows of a replica that was given up that are searched for later sales in one step: a few megabytes.
pub const CHANGED_ROWS_SCANNED: usize = 8192;

/// The oldest holder for whom a kept sale is judged again, years.
pub const AGE_YEARS_MAX: u16 = 120;

const _: () = assert!(DELETION_MS == ERASE_AFTER_DAYS_DEFAULT as i64 * DAY_MS);
const _: () = assert!(
    ERASE_AFTER_DAYS_MIN as i64 * DAY_MS >= RETENTION_MS + 7 * DAY_MS,
    "a repeated answer lists the sales of its week"
);
const _: () = assert!(
    DELETION_MS >= RETENTION_MS + WINDOW_MS_MAX,
    "the default period suits every window"
);
const _: () = assert!(
    PEPPER_KEPT_MS > PEPPER_CHANGE_MS + RETENTION_MS + SLIP_AHEAD_MS_MAX,
    "everything under a pepper has expired when it is retired"
);
const _: () = assert!(
    RETENTION_MS > WINDOW_MS_MAX,
    "a sale must be remembered for as long as it can count"
);
const _: () = assert!(
    VOID_ATTEMPTS_KEPT_MAX >= 2,
    "the attempt that voided the sale is kept beside at least one refused attempt"
);
const _: () = assert!(
    ENDED_RULE_KEPT_MS >= DELETION_MS,
    "a rule outlives the sales that name it"
);
const _: () = assert!(TILL_NUMBER_MAX as usize > SITE_DEVICES_MAX);
const _: () = assert!(
    CODE_DAYS_MAX as i64 * DAY_MS < DELETION_MS,
    "a till's code expires before its site forgets the till"
);
