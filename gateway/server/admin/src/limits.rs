//! The limits of operators' calls, each with its reason.

use std::time::Duration;

use quorate_proto::limits::PAGE_ROWS_MAX;

pub(crate) use quorate_gateway_access::limits::{
    ADMIN_TIMEOUT_DEFAULT, RECENT_TIME, RETRY_AFTER_UNAVAILABLE,
};
pub(crate) use quorate_gateway_router::limits::{DIGEST_TIMEOUT, NODE_STATUS_TIMEOUT};

/// Sites of one command: about 64 KiB, so that an import never fills an entry of the log.
pub(crate) const PUT_SITES_MAX: usize = 256;

/// Small writes to the records of different sites that one call has open at a time: they share a few entries of each log, and leave
/// most of its queue to sales.
pub(crate) const SITE_WRITES_AT_ONCE: usize = 128;

/// Cards that one request can issue, by contract. The answer has about 400 KiB.
pub(crate) const CARDS_PER_REQUEST_MAX: usize = 1000;

/// Holders of such a request whose rows are read at the same time: enough to hide the round trips, and a small part of a shard's queue.
pub(crate) const CARDS_ISSUED_AT_ONCE: usize = 32;

/// Shards to which one import of a register writes at the same time, one command each: one is decided while the other is synced.
pub(crate) const REGISTER_SHARDS_AT_ONCE: usize = 2;

/// Rows of one shard that are sent singly at the same time, because their records must be copied to a new pepper. Together they
/// cost a shard about as much as a full command.
pub(crate) const REGISTER_SINGLE_ROWS_AT_ONCE: usize = 128;

/// Rows of a register that a gateway reads before it lets other calls run: about half a millisecond.
pub(crate) const REGISTER_ROWS_READ_AT_ONCE: usize = 256;

/// A command of an import that takes longer shows a busy shard, also if its sales come through other gateways. The import then
/// rests for as long as the command took. It is below [`CALL_TIME_TARGET`].
pub(crate) const REGISTER_COMMAND_TIME_TARGET: Duration = Duration::from_millis(40);

/// Longest such rest, and the pause before a failed command is repeated: about the time of an election.
pub(crate) const REGISTER_PAUSE: Duration = Duration::from_secs(1);

/// Time for one attempt at a command of an import: several elections.
pub(crate) const REGISTER_COMMAND_TIMEOUT: Duration = Duration::from_secs(10);

/// Attempts at a command of an import, after which the stream ends with the error. Together they outlast the restart of a node.
pub(crate) const REGISTER_ATTEMPTS_MAX: u32 = 6;

/// Longest silence of an import, by contract, so that its caller can tell waiting from a lost gateway.
pub(crate) const REGISTER_HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);

/// How long one call scans a register before it answers, by contract: well within the time limit of any caller.
pub(crate) const REGISTER_SCAN_TIME: Duration = Duration::from_secs(1);

/// Examples of each effect in a response about rows of a register.
pub(crate) const REGISTER_EXAMPLES_MAX: usize = 3;

/// The audit log names each holder of a table of up to this many rows. Each costs a write, and entries are never deleted.
pub(crate) const AUDITED_HOLDERS_MAX: usize = 25;

/// Shards read at the same time for a report, so that it does not slow down sales.
pub(crate) const REPORT_SHARDS_AT_ONCE: usize = 8;

/// Rows that a report by days has in memory while it merges the shards, about 200 bytes each.
pub(crate) const DAY_ROWS_HELD: usize = 16_384;
/// Fewest rows of one of its pages, however many shards there are.
pub(crate) const DAY_PAGE_ROWS_MIN: usize = 16;

/// The status names a link whose round trips all take this long. A check needs two, and should take less than a second.
pub(crate) const SLOW_ROUND_TRIP: Duration = Duration::from_millis(400);

/// In an overload, it names the disks whose syncs take longer than this, which is what the sizing of the manual assumes.
pub(crate) const PLANNED_SYNC: Duration = Duration::from_millis(10);

/// It names a disk whose syncs all take this long, as the alert does.
pub(crate) const SLOW_SYNC: Duration = Duration::from_millis(250);

/// A gateway whose last report is older counts as gone.
pub(crate) const REPORT_SILENCE_MAX: Duration = Duration::from_secs(5);

/// A till is quiet if it has not called for this long, seconds, unless the operator names another time.
pub(crate) const QUIET_AFTER_SECONDS_DEFAULT: u32 = 15 * 60;

/// The history of calls that an operator gets without naming a span, seconds.
pub(crate) const ACTIVITY_SPAN_SECONDS_DEFAULT: u32 = 3600;

/// Steps into which that span is divided: about one for every three pixels of a chart.
pub(crate) const ACTIVITY_STEPS_MAX: u32 = 120;

/// How long a gateway that is gone counts as a problem. After that it is assumed to be retired, and is only listed.
pub(crate) const GONE_GATEWAY_PROBLEM_TIME: Duration = Duration::from_secs(3600);

/// A gateway process replaces one of the same name that is gone if it started at most this long before that one's last report.
/// In a rolling update both run for a moment.
pub(crate) const GATEWAY_OVERLAP_MAX: Duration = Duration::from_secs(60);

/// Fewer unsuccessful calls than this are no problem: a change of leader loses one or two.
pub(crate) const PROBLEM_CALLS_MIN: u64 = 3;

/// Neither is a smaller share of the recent calls, percent.
pub(crate) const PROBLEM_CALLS_PERCENT_MIN: u64 = 5;

/// Retry-after delays and pauses are a problem from this mean length on. A terminal does not wait for so long, but sells on paper.
pub(crate) const PROBLEM_DELAY_MIN: Duration = Duration::from_secs(3);

/// If the last calls have failed and no other has come since, sales count as stopped for this long.
pub(crate) const LAST_FAILURE_PROBLEM_TIME: Duration = Duration::from_secs(600);

/// After this time without a failed call, the cause of earlier failures may be over. Gateways report every second.
pub(crate) const FAILURES_END_TIME: Duration = Duration::from_secs(3);

/// Calls are slow if one in a hundred takes longer: a clerk notices it.
pub(crate) const SLOW_CALL: Duration = Duration::from_secs(1);

/// Stock is behind if a sale has not reached its site after this long.
pub(crate) const STOCK_DELAY_MAX: Duration = Duration::from_secs(60);

/// Time for a shard to take an operator's write before the system shard keeps it instead: longer than an election.
pub(crate) const DEFER_AFTER: Duration = Duration::from_secs(3);

/// The same for a shard that has no majority according to the cluster view, which may be outdated.
pub(crate) const LOST_SHARD_WAIT: Duration = Duration::from_millis(250);

/// Time for the system shard to keep such a write, before its own shard is tried again: several elections.
pub(crate) const DEFER_TIMEOUT: Duration = Duration::from_secs(10);

/// Shortest pause between two searches for kept sales, and so about the time in which a returned node's sales give second rations.
/// A search that finds none costs each node one read.
pub(crate) const MENDING_PAUSE_MIN: Duration = Duration::from_secs(5);

/// The pause is this many times as long as the search took, so that sales which cannot be recorded yet cost their leaders little.
pub(crate) const MENDING_PAUSE_FACTOR: u32 = 20;

/// Longest such pause: a search also takes long if a node hangs.
pub(crate) const MENDING_PAUSE_MAX: Duration = Duration::from_secs(60);

/// Time for one search with its writes. The next search goes on with what is left.
pub(crate) const MENDING_TIMEOUT: Duration = Duration::from_secs(600);

/// Time for a shard to write a checkpoint: several elections. A verification then goes on without it.
pub(crate) const CHECKPOINT_TIMEOUT: Duration = Duration::from_secs(10);

/// The same in a verification without a deadline, and for any stock audit. Nodes read with a low priority, so a busy one
/// takes ten times as long.
pub(crate) const VERIFY_READ_TIMEOUT: Duration = Duration::from_secs(600);

/// How often the log of each shard is read for an archiver. It adds to the lag of the archive, and each read costs the shard one
/// round of heartbeats.
pub(crate) const LOG_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Attempts to read the end of a merged shard's log, before it counts as lost. Its nodes may be cut off for some seconds.
pub(crate) const MERGED_LOG_READS_MAX: u32 = 20;

/// Time for one such read: enough for an election.
pub(crate) const LOG_READ_TIMEOUT: Duration = Duration::from_secs(2);

/// Shards whose logs are read for one archiver at the same time. Limits what is added to the connections that sales use.
pub(crate) const LOG_READS_AT_ONCE: usize = 32;

/// A node that has sent nothing of a shard for this long is given up. Nodes send at a limited rate, which a backup shares
/// with snapshots.
pub(crate) const COPY_SILENCE_MAX: Duration = Duration::from_secs(60);

/// Steps of a restore that are under way at the same time, 200 KiB each: enough to keep the disks of the nodes busy.
pub(crate) const RESTORE_STEPS_AT_ONCE: usize = 8;

/// How long a verification waits for a replica that may still be receiving its copy.
pub(crate) const VERIFY_REFILLING_WAIT: Duration = Duration::from_secs(2);

/// Shards verified at the same time: hashing reads the whole state while sales go on.
pub(crate) const VERIFY_SHARDS_AT_ONCE: usize = 4;

/// How often a verification starts again from the beginning, because checkpoints were lost, before it reports that.
pub(crate) const VERIFY_RESTARTS_MAX: u32 = 2;

/// How long a verification waits for a connection to a node that may have the last copy of a checkpoint.
pub(crate) const VERIFY_CONNECT_WAIT: Duration = Duration::from_secs(30);

/// Time between its attempts meanwhile.
pub(crate) const VERIFY_CONNECT_PAUSE: Duration = Duration::from_millis(250);

/// How often a verification asks the nodes to keep its checkpoints. They do so for an hour.
pub(crate) const CHECKPOINT_RENEW_INTERVAL: Duration = Duration::from_secs(60);

/// Time for a node to renew or free checkpoints. It reads nothing for that.
pub(crate) const CHECKPOINT_KEEP_TIMEOUT: Duration = Duration::from_secs(2);

/// Longest silence of a verification, so that its caller can tell a slow shard from a lost gateway.
pub(crate) const VERIFY_REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// Sites, shards or differences that a verification handles in one piece: a millisecond of work, and a small message.
pub(crate) const VERIFY_ROWS_PER_PART: usize = 2048;

/// Rate at which a verification sends its caller what it has found so far, bytes a second.
pub(crate) const VERIFY_SAVED_BYTES_PER_SECOND: usize = 1 << 20;

/// Largest saved verification that is continued, bytes. It has 50 for each site and product, and 9 for each pair of shards.
pub(crate) const VERIFY_SAVED_BYTES_MAX: usize = 256 << 20;

/// Stock differences that are listed in a result: enough to see a pattern. `admin verify --all-differences` has all.
pub(crate) const STOCK_DIFFERENCES_SHOWN: usize = 100;

/// Longest time between the two readings of a stock verification, milliseconds of the shards' time. Outbox rows are
/// kept for 60 s after they were applied; the rest allows for different clocks.
pub(crate) const STOCK_SIDES_APART_MS_MAX: i64 = 50_000;

const _: () = {
    assert!(
        DAY_PAGE_ROWS_MIN <= PAGE_ROWS_MAX as usize,
        "a page has a smallest and a largest size"
    );
};

/// A backup stands in for an archive for this long: a day, and time to make the next one. The alert `QuorateBackupTooOld` agrees.
pub(crate) const BACKUP_AGE_MAX: Duration = Duration::from_hours(26);
