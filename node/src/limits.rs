//! The limits of a node, each with its reason.

use std::time::Duration;

// Clocks.

/// Difference between this node's clock and the others' from which on it is reported, milliseconds. Machines that
/// synchronise their clocks differ by a few milliseconds.
pub(crate) const CLOCK_SUSPECT_MS: u64 = 1_000;

/// Difference from which on a clock is not used, milliseconds. More than a message is delayed, and too little to give
/// anybody a second ration.
pub(crate) const CLOCK_WRONG_MS: u64 = 10_000;

/// Change of the wall clock relative to the monotonic clock that needs the confirmation of a majority, milliseconds. At
/// the 500 millionths by which a clock may be slewed, an isolated node reaches it after more than an hour.
pub(crate) const CLOCK_JUMP_MS: u64 = 3_000;

/// How long the time of another node is kept although a later message shows an earlier one: that message was probably
/// delayed. Longer than two [`CLOCK_SEND_INTERVAL`], so that there is always a recent sample.
pub(crate) const CLOCK_SAMPLE_HOLD: Duration = Duration::from_millis(2_500);

/// Age from which on the time of another node no longer counts: the node is down or cut off.
pub(crate) const CLOCK_SAMPLE_AGE_MAX: Duration = Duration::from_secs(10);

/// Longest pause between two frames to a connected node. Nodes compare their clocks even while no group has a leader.
pub(crate) const CLOCK_SEND_INTERVAL: Duration = Duration::from_secs(1);

/// How often a node checks whether it may lead. A wrong clock stamps nothing in the meantime.
pub(crate) const CLOCK_CHECK_INTERVAL: Duration = Duration::from_millis(250);

// Health.

/// A write of the log that takes longer than this means that the disk hangs. A loaded disk needs a fraction of a second.
pub(crate) const DISK_HANG_AFTER: Duration = Duration::from_secs(3);

/// How often a node looks at its free space.
pub(crate) const DISK_SPACE_INTERVAL: Duration = Duration::from_secs(2);

/// Free space that a node keeps for its log, bytes: several hours of the busiest node. If a tenth of its data is more, it keeps that,
/// because compaction needs it.
pub(crate) const DISK_RESERVE_BYTES: u64 = 1 << 30;

/// The reserve is at most this part of the file system, so that small disks can be used.
pub(crate) const DISK_RESERVE_PART_MAX: u64 = 20;

/// How long a node counts as full after a snapshot did not fit, unless another one does: until the replica that needed it has gone to another node.
pub(crate) const DISK_FULL_KEPT: Duration = Duration::from_secs(90);

/// A gateway that has sent nothing for this long does not reach the node: three of its pauses between frames.
pub(crate) const GATEWAY_SILENCE_MAX: Duration = Duration::from_millis(1_500);

/// How long more gateways must reach another node before it gets this one's shards. A gateway reconnects within a second.
pub(crate) const GATEWAY_LOSS_PATIENCE: Duration = Duration::from_millis(1_500);

/// Nodes of another founding that make a starting node stop, if none of its own has answered. One may be the stray one itself.
pub(crate) const FOREIGN_NODES_MAX: usize = 2;

/// How long a starting node keeps its cluster view to itself while no node of its founding has answered. A disk of another founding
/// has stopped the node by then.
pub(crate) const INTRODUCTION_TIME_MAX: Duration = Duration::from_secs(2);

/// Nodes that are asked at the same time to dial this one. Some may be down.
pub(crate) const WITNESSES: usize = 3;

/// How long a node is silent before the cluster view calls it unresponsive: longer than a restart takes.
pub(crate) const UNRESPONSIVE_AFTER: Duration = Duration::from_secs(10);

// Latency.

/// Round trips of a link, or syncs of the disk, that are kept: some seconds' worth.
pub(crate) const LATENCY_SAMPLES: usize = 8;

/// Time limits grow with round trips up to this long: three times that of a satellite.
pub(crate) const ROUND_TRIP_MAX: Duration = Duration::from_secs(2);

/// A disk whose last syncs took longer is synced every [`PROBE_INTERVAL`], so that an idle node notices when it is fast again.
pub(crate) const SYNC_PROBED_FROM: Duration = Duration::from_millis(100);

/// A leader stays on a node that is twice as slow as another and this much more. Distant zones differ by less.
pub(crate) const SLOWNESS_TOLERATED: Duration = Duration::from_millis(250);

/// How long a node must be slower than that before its leaders leave it, in addition to the time of the samples.
pub(crate) const SLOWNESS_PATIENCE: Duration = Duration::from_secs(5);

// Starting and stopping.

/// Replicas that are opened at the same time when a node starts. Each reads its log, and some wait for the disk.
pub(crate) const OPENINGS_AT_ONCE: usize = 8;

/// How long after a node's return all leaders and gateways use it again: longer than their longest pauses between attempts.
pub(crate) const NEWCOMER_TIME: Duration = Duration::from_millis(1_200);

/// Time between two handovers of a node that stops; shorter if it leads too many groups for that. Elections in quick
/// succession would delay the sales of all shards.
pub(crate) const HANDOVER_INTERVAL: Duration = Duration::from_millis(40);

/// How long a node that is stopping waits for another one to lead a group: several syncs of a slow disk.
pub(crate) const HANDOVER_WAIT_MAX: Duration = Duration::from_millis(500);

/// The same for all groups. Service managers kill a process that does not stop.
pub(crate) const HANDOVER_TIME_MAX: Duration = Duration::from_secs(3);

// The log.

/// Log operations of all groups that wait for the committer. The queue is full when the disk is too slow; the groups
/// then wait, and gateways are refused.
pub(crate) const LOG_QUEUE_OPS_MAX: usize = 4096;

/// Log operations written with one sync. Limits how much one slow sync delays.
pub(crate) const LOG_COMMIT_OPS_MAX: usize = 1024;

/// Synced writes between two in which a node saves the counts received from other nodes. Saved counts matter only if a
/// disk is rolled back while the nodes that received its count restart too.
pub(crate) const RECEIVED_COUNTS_SAVE_INTERVAL: u64 = 32;

/// Recent log entries kept in memory per group, bytes. Followers that are a few seconds behind are served from memory.
pub(crate) const LOG_CACHE_BYTES: usize = 4 << 20;

/// The same for all groups of a node together, by default. With more than 64 groups, each keeps less.
pub(crate) const LOG_CACHES_BYTES: usize = 256 << 20;

/// Log entries in one append, bytes; a single entry may be larger. Heartbeats wait behind it, for a quarter of a second at 2 Mbit/s.
pub(crate) const APPEND_BYTES: usize = 64 << 10;

/// Log entries read at once for a restart, bytes.
pub(crate) const LOG_READ_BYTES: usize = 1 << 20;

/// Entries applied in one write batch.
pub(crate) const APPLY_CHUNK_ENTRIES: usize = 64;

/// Commands that a replica applies before other tasks get a turn, bytes: some dozen sales, or one command of an import.
/// A heartbeat waits for several turns of each replica. A single entry is never divided.
pub(crate) const APPLY_TURN_BYTES: usize = 8 << 10;

/// Replicas whose state is read for a report before other tasks get a turn: takes about a millisecond.
pub(crate) const REPLICAS_READ_PER_TURN: usize = 16;

// Memory.

/// Default cache of decompressed blocks of tables, bytes. The operating system caches the tables themselves.
pub(crate) const BLOCK_CACHE_BYTES: usize = 128 << 20;

/// Default size of a write buffer of either database, bytes. A full one is written to a table.
pub(crate) const WRITE_BUFFER_BYTES: usize = 64 << 20;

/// Write buffers of the state. One takes writes while the others are being flushed; when all are full, writes wait.
pub(crate) const STATE_BUFFERS: usize = 4;

/// The same for the log.
pub(crate) const LOG_BUFFERS: usize = 3;

/// By default, caches and write buffers take at most this part of a node's memory. The rest is for replicas, filters, queues and
/// snapshots, and for the operating system's cache of the tables, which also counts towards the limit of a container.
pub(crate) const CACHES_MEMORY_PART: usize = 3;

/// To fit into little memory, the defaults shrink to this part at most. Smaller write buffers would make too many tables.
pub(crate) const CACHES_SHRINK_PART_MAX: usize = 16;

// Verification.

/// Checkpoints kept per replica: those of three verifications. Each is a database snapshot and a sleeping thread.
pub(crate) const CHECKPOINTS_KEPT: usize = 6;

/// How long a checkpoint is kept after a verification last asked for that: the time to continue an interrupted one. Until
/// then, rows that were replaced or deleted since the checkpoint stay on the disk.
pub(crate) const CHECKPOINT_KEEP_TIME: Duration = Duration::from_secs(60 * 60);

/// Digests computed at the same time on one node. Each reads a whole shard, which must not delay sales. A stock audit
/// counts until it is sent, because it has about 100 bytes for each site where the shard's citizens bought.
pub(crate) const DIGESTS_AT_ONCE: usize = 2;

/// Rows in one part of a stock audit: about 200 KiB.
pub(crate) const AUDIT_ROWS_PER_PART: usize = 2048;

// Replication, snapshots and backups.

/// Appends in flight to one follower: enough to cover a round trip and a sync.
pub(crate) const APPENDS_IN_FLIGHT_MAX: usize = 16;

/// A session whose replica answers nothing for this long is closed. This only frees its memory: the link notices a node that is gone,
/// and every answer before that counts.
pub(crate) const SESSION_SILENCE_MAX: Duration = Duration::from_secs(60);

/// A follower is behind if it lacks an entry of this age, beyond the time of a write.
pub(crate) const FOLLOWER_DELAY_MAX: Duration = Duration::from_secs(3);

/// Precision with which the age of entries is known for that.
pub(crate) const ENTRY_AGE_STEP: Duration = Duration::from_millis(500);

/// Approximate size of the tables that a received snapshot is written to. Limits the memory used.
pub(crate) const SNAPSHOT_TABLE_BYTES: usize = 16 << 20;

/// Approximate size of a snapshot frame.
pub(crate) const SNAPSHOT_FRAME_BYTES: usize = 256 << 10;

/// Default limit for all snapshots that a node sends, together. Replacing a lost disk must not delay sales: this rate
/// takes a third of a processor core and transfers ten gigabytes in five minutes.
pub(crate) const SNAPSHOT_BYTES_PER_SECOND: u64 = 32 << 20;

/// Snapshot frames read ahead of the receiver.
pub(crate) const SNAPSHOT_FRAMES_QUEUED: usize = 4;

/// A snapshot without progress is aborted after this time, or at most twice this time, because others wait for it.
/// Writing a table takes less, even on a slow disk.
pub(crate) const SNAPSHOT_SILENCE_MAX: Duration = Duration::from_secs(30);

/// Snapshots that a node receives at the same time; further ones are refused and retried. In a large cluster, one from
/// each other node would exceed the capacity of the disk.
pub(crate) const INCOMING_SNAPSHOTS_MAX: usize = 2;

/// Shards that a node copies for backups at the same time. Each keeps the database from deleting old rows meanwhile.
pub(crate) const COPIES_MAX: usize = 2;

/// Entries in one answer to an archiver, bytes. They are read between the checks of the shard, and share a connection with sales.
pub(crate) const LOG_RUN_BYTES: usize = 128 << 10;

/// How long a replica may take to apply what was committed before a backup. One that needs longer is far behind, and
/// another one is copied instead.
pub(crate) const COPY_WAIT_MAX: Duration = Duration::from_secs(5);

/// How long the receiver may take to install a snapshot after its last frame. A lost receiver is noticed earlier,
/// because its connection breaks.
pub(crate) const SNAPSHOT_INSTALL_MAX: Duration = Duration::from_secs(600);

/// How long a snapshot in progress may block purges of the log, so that a very slow receiver cannot fill the disk.
/// Enough for a hundred gigabytes at the default rate.
pub(crate) const SNAPSHOT_PURGE_HOLD: Duration = Duration::from_secs(3600);

// Messages between nodes.

/// Envelopes queued for one peer. When the queue is full, the groups wait.
pub(crate) const PEER_QUEUE: usize = 1024;

/// Envelopes in one frame.
pub(crate) const PEER_FRAME_ENVELOPES_MAX: usize = 256;

/// A frame between nodes is closed once its envelopes reach this size, bytes. None of them is answered before the last has arrived.
pub(crate) const LINK_FRAME_BYTES: usize = 16 << 10;

/// The same for a frame of replies to a gateway.
pub(crate) const PEER_FRAME_BYTES: usize = 1 << 20;

/// The narrowest line between two nodes for which a link waits, bytes a second: 256 kbit/s.
pub(crate) const LINE_BYTES_PER_SECOND_MIN: usize = 32_000;

/// Largest message between nodes, bytes. A frame may exceed its limit by one append.
pub(crate) const PEER_MESSAGE_BYTES_MAX: usize = 16 << 20;

/// How often a leader reports to a follower which entries are committed, and how long it waits for the next entries before it
/// does so in a separate message. Followers apply entries up to twice that much later, but many at once, and the nodes exchange up to
/// half as many messages.
pub(crate) const COMMIT_NOTICE_DELAY: Duration = Duration::from_millis(100);

/// Time between two probes of a link. Shorter than [`CLOCK_SEND_INTERVAL`], so that an idle link needs no other frames.
pub(crate) const PROBE_INTERVAL: Duration = Duration::from_millis(900);

/// A link is down when a probe has had no answer for this long, and nothing else has. Longer than a busy machine stalls.
pub(crate) const LINK_SILENCE_MAX: Duration = Duration::from_secs(4);

/// Its connection is then replaced, after the time that the frame in transit may need. Each time that happens again, the silence may be
/// twice as long, up to so many doublings.
pub(crate) const LINK_SILENCE_DOUBLINGS_MAX: u32 = 3;

/// A connection that has lasted this long ends the doubling.
pub(crate) const LINK_STABLE_AFTER: Duration = Duration::from_secs(60);

/// Appends of at least this size wait for room in their link's send window, bytes. An entry with fifty sales is smaller.
pub(crate) const BULK_APPEND_BYTES: usize = 8 << 10;

/// The smallest send window, bytes.
pub(crate) const SEND_WINDOW_BYTES_MIN: usize = 32 << 10;
/// The largest one: more than HTTP/2 has in flight.
pub(crate) const SEND_WINDOW_BYTES_MAX: usize = 16 << 20;

/// The window shrinks when its appends delay other messages by more than this, or than half a round trip if that is longer.
pub(crate) const SEND_DELAY_MAX: Duration = Duration::from_millis(250);

/// Replies queued for one session.
pub(crate) const SESSION_REPLIES: usize = APPENDS_IN_FLIGHT_MAX + 2;

// Commands and queries.

/// Commands and queries of all gateways that a node has in progress, about a kilobyte each. The full queues of fifteen shards without
/// a majority leave room for the others.
pub(crate) const COMMANDS_IN_PROGRESS_MAX: u32 = 65_536;

/// Commands queued for one shard: a fifth of a second at 10,000 commands per second.
pub(crate) const SHARD_QUEUE_COMMANDS: usize = 2048;

/// Commands in one log entry.
pub(crate) const BATCH_COMMANDS_MAX: usize = 512;

/// Commands in one log entry, bytes. Well below [`PEER_FRAME_BYTES`].
pub(crate) const BATCH_BYTES_MAX: usize = 256 << 10;

/// Entries of one shard that are proposed and not yet applied. Two keep the disk and the network busy; more would only
/// make the batches smaller.
pub(crate) const BATCHES_IN_FLIGHT_MAX: usize = 2;

/// Least time between two entries of a paced shard. With 50 ms, servers that shared a processor sold less, and no faster.
pub(crate) const PACED_ENTRY_INTERVAL: Duration = Duration::from_millis(70);
/// A shard is paced for this long after each request of a gateway that is behind, whatever other gateways send.
pub(crate) const PACED_TIME: Duration = Duration::from_secs(1);
/// How long a query waits for the next entry of a paced shard. Afterwards, heartbeats confirm the leadership: they need no disk.
pub(crate) const CONFIRMING_ENTRY_WAIT_MAX: Duration = Duration::from_millis(500);

/// Queries answered with one linearizable read.
pub(crate) const QUERY_BATCH_MAX: usize = 512;

/// How long a leader sums up denied checks before it proposes the counts. This much is lost if it fails.
pub(crate) const CHECK_COUNT_DELAY: Duration = Duration::from_secs(10);

/// Rows of such counts, by region and type of site, at which it proposes them at once. They fit easily in one log entry.
pub(crate) const CHECK_COUNT_ROWS: usize = 256;

/// How long a report or a planned handover waits for these counts to be applied. Checks of the same shard wait with it.
pub(crate) const CHECK_COUNT_WAIT_MAX: Duration = Duration::from_millis(500);

/// How long a leader may take to confirm its leadership, on a fast network.
pub(crate) const LINEARIZE_TIMEOUT: Duration = Duration::from_secs(2);

/// Outstanding commands of one gateway, and so its queued replies. A gateway has the same limit per node, so shards
/// without a majority do not block the stream for the others.
pub(crate) const GATEWAY_REPLIES_QUEUED: usize = 16_384;

/// Replies in one frame.
pub(crate) const REPLY_FRAME_MAX: usize = 512;

// Connections.

/// Concurrent calls on one connection of a gateway or node. Each has a few streams, and a call for each snapshot, status and
/// checkpoint.
pub(crate) const STREAMS_PER_CONNECTION_MAX: u32 = 256;

/// Streams of the cluster view and of the sites under the name in one certificate. Each gateway has one of each. Thousands of them
/// take so much time that shards lose their leaders.
pub(crate) const WATCHES_PER_CERTIFICATE_MAX: usize = 32;

/// A connection that was idle for this long is pinged, so that the streams of a machine that has disappeared end.
pub(crate) const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);
/// A connection that does not answer a ping within this time is closed. Callers give up much earlier.
pub(crate) const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(20);
/// The same at the sender of entries, snapshots or deliveries, whose ping may wait behind a megabyte on a narrow line. Links and calls
/// notice a lost node much earlier.
pub(crate) const BULK_KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(60);

/// Largest request that only names a cluster, a shard or a log entry, bytes.
pub(crate) const QUESTION_BYTES_MAX: usize = 1024;

/// Largest report of a gateway, bytes: its whole history of calls, or some thousand tills.
pub(crate) const GATEWAY_REPORT_BYTES_MAX: usize = 1 << 20;

/// Largest summary in such a report, bytes. Those of all gateways are part of the node's status.
pub(crate) const GATEWAY_SUMMARY_BYTES_MAX: usize = 8 << 10;

/// Gateway processes whose reports a node keeps, and names of gateways that it lists. Beyond that, it forgets the one that has
/// been gone longest.
pub(crate) const GATEWAYS_KEPT_MAX: usize = 128;

/// How often a node forgets the gateways and tills that it has kept long enough.
pub(crate) const GATEWAY_SWEEP_INTERVAL: Duration = Duration::from_secs(60);

/// Size of a request's headers, as HTTP/2 counts it. Gateways and nodes send about 300 bytes.
pub(crate) const HEADER_BYTES_MAX: u32 = 4096;

/// Largest message of a gateway, bytes.
pub(crate) const GATEWAY_MESSAGE_BYTES_MAX: usize = 8 << 20;

// Flushing the state and purging the log.

/// Default time between two flushes of the state. Limits how much a restart has to apply again.
pub(crate) const FLUSH_INTERVAL: Duration = Duration::from_secs(30);

/// Default number of entries applied between two flushes of the state.
pub(crate) const FLUSH_ENTRIES: u64 = 20_000;
/// With at most so many cores, a flush at normal priority slows a busy node so much that its leaders lose their leases.
pub(crate) const FEW_CORES: usize = 2;
/// A flush then gets an eighth of a busy core, or about a quarter of a CPU limit. Sales need a twentieth of their time for flushes.
pub(crate) const FLUSH_NICENESS: i32 = 9;

/// Under a CPU limit, a compaction checks its share after rows of this size, bytes. They take about a millisecond.
pub(crate) const COMPACTION_STEP_BYTES: usize = 64 << 10;

/// How often the flusher checks whether a flush is due.
pub(crate) const FLUSH_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Default time that entries stay in the log after they are durable in the state. A follower that was down for less
/// than this, for example during a restart, needs no snapshot. Busy shards write hundreds of entries per second.
pub(crate) const LOG_KEEP_TIME: Duration = Duration::from_secs(60);

/// Entries kept within [`LOG_KEEP_TIME`], approximately. On a busy shard each has a few kilobytes.
pub(crate) const LOG_KEEP_ENTRIES_MAX: u64 = 50_000;

/// Entries that are kept beyond that time, until [`LOG_EXPIRY_INTERVAL`] ends it. An idle shard writes few.
pub(crate) const LOG_KEEP_ENTRIES: u64 = 2_000;

/// Default time between two purges of the entries that were durable at the purge before, however few they are. They name people.
pub(crate) const LOG_EXPIRY_INTERVAL: Duration = Duration::from_secs(3600);

/// How many entries a follower may be behind before its leader sends a snapshot instead of the log. Until then the leader
/// keeps every entry that it still has to send: twice what it keeps anyway.
pub(crate) const FOLLOWER_LAG_ENTRIES_MAX: u64 = 2 * LOG_KEEP_ENTRIES_MAX;

/// The same in bytes: several times the log of a busy shard, so that a hundred shards need at most 50 GiB.
pub(crate) const FOLLOWER_LAG_BYTES_MAX: u64 = 512 << 20;

/// Precision with which the size of a log is known, bytes. Takes a few kilobytes of memory at the limit above.
pub(crate) const LOG_SIZE_STEP: u64 = 1 << 20;

// Erasure.

/// Default time after which a leader tells its shard that time has passed, by the cluster's clock. What a leader has measured
/// since is lost when it stops leading, which delays erasure by as much.
pub(crate) const SWEEP_INTERVAL: Duration = Duration::from_secs(3600);

/// Kept sales that are compared with a shard in one call: a few milliseconds of its leader, and less than 100 kB.
pub(crate) const KEPT_SALES_PER_PAGE: usize = 128;

/// How often a node looks whether the ledger has got its kept sales meanwhile. Terminals send their slips again within minutes.
pub(crate) const KEPT_SALES_REVIEW_INTERVAL: Duration = Duration::from_secs(60);

/// Pause between two pages of that work, so that it takes a small part of a leader's time.
pub(crate) const KEPT_SALES_REVIEW_PAUSE: Duration = Duration::from_millis(100);

/// Time for a leader to compare one page, with a new connection over a slow line.
pub(crate) const COMPARISON_TIMEOUT: Duration = Duration::from_secs(20);

/// Pause before a shard without a leader is asked again.
pub(crate) const COMPARISON_RETRY: Duration = Duration::from_millis(500);

/// How long before the last entry of a repair's source the sales of a replica that was given up are compared, milliseconds. A leader
/// that is cut off adds entries for some seconds which the others never get, and their clocks differ from its own.
pub(crate) const RESCUE_MARGIN_MS: i64 = 10 * 60 * 1000;

/// Replicas that were given up and are read at the same time, each by a thread of low priority.
pub(crate) const RESCUE_SCANS_AT_ONCE: usize = 2;

/// How often a node counts the records that are set aside: one seek for each shard that it leads, and sooner than the next scrape.
pub(crate) const SET_ASIDE_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// How often a node looks for shards that have to be told, or have begun a sweep.
pub(crate) const SWEEP_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Pause after each step of a sweep, for all shards that a node leads together: ten million rows take a little over an hour, and
/// sales keep nearly all of the time.
pub(crate) const SWEEP_STEP_PAUSE: Duration = Duration::from_millis(100);

/// How long a shard is left out after a step was not applied, so that one without a majority does not hold up the others.
pub(crate) const SWEEP_RETRY: Duration = Duration::from_secs(60);

/// Age at which RocksDB rewrites a table. An erased row has left all files after three times as long: its deletion reaches the
/// last level, the table there is rewritten, and the list of tables, which has their first and last keys, is replaced.
pub(crate) const TABLE_AGE_MAX: Duration = Duration::from_secs(2 * 24 * 3600);

// Placement of replicas and leaders.

/// How often a shard's leader compares its group with the cluster view, while something has to change.
pub(crate) const RECONCILE_INTERVAL: Duration = Duration::from_millis(500);

/// The same while the group has what the view wants. Changes of the view or of the leader are noticed at once.
pub(crate) const RECONCILE_IDLE_INTERVAL: Duration = Duration::from_secs(5);

/// The same after a failed proposal: a new leader may be ready soon.
pub(crate) const RECONCILE_RETRY: Duration = Duration::from_millis(30);

/// The same while records of a retired pepper are being deleted: ten million rows take about an hour, and sales keep nearly all
/// of the shard's time.
pub(crate) const RECONCILE_DELETING_INTERVAL: Duration = Duration::from_millis(100);

/// How many entries a new replica may be behind when it becomes a voter.
pub(crate) const PROMOTION_LAG_MAX: u64 = 64;

/// Entries at the end of a log in which the plan of a repair looks for the time of the last command. Those of elections have none.
pub(crate) const INVENTORY_ENTRIES: u64 = 16;

/// Age of the last answer up to which a replica counts as answering: two of the longest round trips.
pub(crate) const ANSWER_AGE_MAX: Duration = Duration::from_secs(4);

/// How long replicas may take to answer the heartbeat that precedes a change of the voters or of the leader, on a fast network.
pub(crate) const ROLL_CALL_TIME_MAX: Duration = Duration::from_millis(400);

/// How long a joining replica may be silent before it is given up, and another node gets one. A node that is restarted
/// answers again earlier.
pub(crate) const JOINING_SILENCE_MAX: Duration = Duration::from_secs(60);

/// How long a replica that is to lead may be silent before the transfer has failed. The operator is waiting, and can try
/// again.
pub(crate) const TRANSFER_SILENCE_MAX: Duration = Duration::from_secs(10);

/// Pause after an attempt to hand a group over because of the cluster view. A failed one leaves the shard without a leader
/// for a second.
pub(crate) const HANDOVER_PAUSE: Duration = Duration::from_secs(10);

/// Longest time over which a drained node spreads its handovers. A shard gets no new programs while it waits.
pub(crate) const DRAIN_SPREAD_MAX: Duration = Duration::from_secs(1);

/// How long a shard must be too busy before it is split, and its preferred leader healthy before it takes over. Longer
/// than a burst of sales, and than the life of a node that crashes again and again.
pub(crate) const BALANCE_PATIENCE: Duration = Duration::from_secs(30);

/// Time between two shards that a node returns to their preferred leaders. Each handover delays the sales of one shard.
pub(crate) const LEADER_BALANCE_PAUSE: Duration = Duration::from_secs(1);

/// How long a snapshot waits for its replica to apply a split in its own log. Only a few entries precede it; afterwards the leader
/// sends the snapshot again.
pub(crate) const LOGGED_SPLIT_WAIT_MAX: Duration = Duration::from_secs(5);

/// How often a node reads its use of the processor.
pub(crate) const PROCESSOR_WATCH_INTERVAL: Duration = Duration::from_secs(5);

/// How long a majority that is ready for a merge waits for the other nodes. Sales wait too, but a node that is left out needs a snapshot
/// of both shards.
pub(crate) const MERGE_STRAGGLER_WAIT: Duration = Duration::from_millis(400);

/// How often a node looks whether both shards of a merge are frozen: at first, because sales wait for that.
pub(crate) const MERGE_POLL_MIN: Duration = Duration::from_millis(5);

/// The same if the merge has stalled. Also the pause after another node has not answered.
pub(crate) const MERGE_POLL_MAX: Duration = Duration::from_millis(100);

/// How long a node holds back its answer about a merge while it has nothing new to say.
pub(crate) const MERGE_ANSWER_WAIT: Duration = Duration::from_secs(1);

// Calls to other nodes.

/// Shortest pause between attempts to connect to a node.
pub(crate) const RECONNECT_PAUSE_MIN: Duration = Duration::from_millis(50);
/// Longest such pause: a node that has returned is used again within this time.
pub(crate) const RECONNECT_PAUSE_MAX: Duration = Duration::from_secs(1);

/// How long an attempt to connect to a node may take before another one begins beside it.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a node waits for a view that a peer already has before it fetches it. Usually it is on its way.
pub(crate) const VIEW_FETCH_DELAY: Duration = Duration::from_millis(100);

/// How long a node may take to send its view. A node that joins knows no round trips yet, and needs four.
pub(crate) const VIEW_PROBE_MAX: Duration = Duration::from_secs(4);

/// Nodes that are asked for their views at the same time, while no replica of the system shard answers.
pub(crate) const VIEW_PROBES_AT_ONCE: usize = 8;

/// How long a command waits for the programs and peppers that its gateway already knows. They arrive within a second.
pub(crate) const POLICY_WAIT_MAX: Duration = Duration::from_secs(1);

/// Deferred writes that a shard takes over with one log entry: at most 40 KiB.
pub(crate) const DEFERRED_PER_BATCH: usize = 64;

/// Pause between two attempts at a step of founding a cluster. Short, because nobody is served until the last one is done.
pub(crate) const FOUNDING_PAUSE: Duration = Duration::from_millis(50);

/// When a founder without a cluster view says what it waits for. Founders that start together need a second or two.
pub(crate) const FOUNDING_REPORT_AFTER: Duration = Duration::from_secs(10);

/// How long a caller waits until a replica has applied a checkpoint. One that is further behind is waiting for a snapshot.
pub(crate) const CHECKPOINT_WAIT_MAX: Duration = Duration::from_secs(10);

/// How long it then waits for the digest, at most.
pub(crate) const DIGEST_TIMEOUT: Duration = Duration::from_secs(600);

/// How long a proposal to the system shard is repeated, on a fast network.
pub(crate) const SYSTEM_PROPOSAL_TIMEOUT: Duration = Duration::from_secs(5);

// Elections.

/// After this time without a leader, and a few syncs and round trips, a node whose clock is wrong may lead, too. The others have held an
/// election by then, or two on a fast network.
pub(crate) const LEADERLESS_MAX: Duration = Duration::from_secs(3);

/// How far the term of a message may be above that of the receiver's last vote: the elections of two years, if there is one
/// each second. A replica that accepted the highest term could never take part in another election; by steps of this size,
/// a forger needs 2^38 messages to reach it.
pub(crate) const TERM_STEP_MAX: u64 = 1 << 26;

/// Time between two heartbeats of a leader. It accepts writes only if a majority has answered one within `ELECTION_MAX`
/// and two round trips, so there are three in that time.
pub(crate) const HEARTBEAT: Duration = Duration::from_millis(200);

/// How long a leader that no majority answers keeps trying, and how long it is then quiet, on a fast network. Its followers must begin an
/// election in that time.
pub(crate) const QUORUM_PROBE_TIME: Duration = ELECTION_MAX.saturating_mul(2);

/// How often a node checks how long the leaders of its replicas have been silent.
pub(crate) const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Without heartbeats, a follower waits for `ELECTION_MAX` plus a random time from this range before it starts an
/// election: 1.05 to 1.3 s, or five heartbeats at least. This is short enough for every shard to serve again within
/// 2 s, and long enough for a busy machine with two cores to cause no elections.
pub(crate) const ELECTION_MIN: Duration = Duration::from_millis(400);
/// The end of that range, and the time for which a follower always waits.
pub(crate) const ELECTION_MAX: Duration = Duration::from_millis(650);

/// On a long line, a follower waits for so many round trips instead. A leader sends a heartbeat only when the last one is answered.
pub(crate) const LEADER_SILENCE_ROUND_TRIPS: u32 = 3;

/// Each election without a result gets twice as long as the one before, up to so many doublings.
pub(crate) const ELECTION_DOUBLINGS_MAX: u32 = 4;

/// openraft's lease, outside of which its leaders refuse writes. We time elections ourselves, so it only has to outlast two round trips.
pub(crate) const OPENRAFT_LEASE: Duration = Duration::from_secs(6);

// The outbox.

/// Times kept per outbox to determine the age of unacknowledged rows. Beyond this, every two are merged, so an outbox
/// that is stuck for days needs no more memory.
pub(crate) const OUTBOX_MARKS_MAX: usize = 4096;

/// How often the relays of a node read new outbox rows: all at the same moment, so that deliveries from many shards to one
/// share a log entry, and the sales of one site share a write of its stock. However many shards there are, each writes at most
/// three entries per second for the deliveries of a node.
pub(crate) const OUTBOX_GATHER_TIME_MIN: Duration = Duration::from_millis(400);
/// That time grows with the cluster, because the deliveries of a round grow with the square of its shards.
pub(crate) const OUTBOX_GATHER_TIME_PER_SHARD: Duration = Duration::from_millis(50);
/// A sale is still in its site's stock within a second, and public within two.
pub(crate) const OUTBOX_GATHER_TIME_MAX: Duration = Duration::from_millis(800);

/// Rows that one outbox relay keeps in memory: two megabytes. At the limit it reads no more until some are applied.
pub(crate) const OUTBOX_RELAY_ROWS_MAX: usize = 8192;

/// The same for one target: two deliveries, so that the next one is ready when the first is applied. A slow target must
/// not use up [`OUTBOX_RELAY_ROWS_MAX`]; its further rows are read again later.
pub(crate) const OUTBOX_TARGET_ROWS_MAX: usize = 2 * DELIVERED_ROWS_MAX;

/// Outbox rows read for a target whose last delivery failed: enough to find out whether it answers again.
pub(crate) const OUTBOX_RETRY_ROWS: usize = 64;

/// Rows in one delivery.
pub(crate) const DELIVERED_ROWS_MAX: usize = quorate_core::limits::DELIVERED_ROWS_MAX;

/// Upper bound of the encoded size of a delivered row: three texts of 32 bytes, an id and numbers.
pub(crate) const DELIVERED_ROW_BYTES: usize = 192;

/// How long a shard may take to apply a delivery, on a fast network.
pub(crate) const DELIVERY_TIMEOUT: Duration = Duration::from_secs(2);

/// How long its node may take to say so.
pub(crate) const DELIVERY_CALL_TIMEOUT: Duration = Duration::from_secs(3);

/// Shortest pause after a failed delivery.
pub(crate) const DELIVERY_PAUSE_MIN: Duration = Duration::from_millis(50);
/// Longest such pause. A failed leader is replaced within two seconds.
pub(crate) const DELIVERY_PAUSE_MAX: Duration = Duration::from_secs(1);

/// Pause between two calls to a node that has not answered a delivery. It gets no others meanwhile.
pub(crate) const DELIVERY_PROBE_PAUSE: Duration = Duration::from_millis(250);

/// Deliveries of all shards that are queued for one node.
pub(crate) const DELIVERIES_QUEUED: usize = 1024;

/// Deliveries in one call. Together they fit in [`PEER_MESSAGE_BYTES_MAX`]; usually they are a few kilobytes.
pub(crate) const DELIVERIES_PER_CALL: usize = 64;

/// Delivery calls in progress to one node. A stuck shard occupies one of them for [`DELIVERY_TIMEOUT`].
pub(crate) const DELIVERY_CALLS_MAX: usize = 16;

/// How long an idle shard waits before it deletes acknowledged outbox rows: slightly longer than the core keeps them.
pub(crate) const OUTBOX_TRIM_INTERVAL: Duration = Duration::from_secs(61);

/// Upper bounds of the histogram buckets for the age of acknowledged rows, seconds.
pub(crate) const OUTBOX_LAG_BUCKETS: [f64; 12] = [
    0.05, 0.1, 0.2, 0.25, 0.3, 0.5, 0.75, 1.0, 2.0, 5.0, 15.0, 60.0,
];

// Metrics and open files.

/// Upper bounds of the histogram buckets for syncs and commands, seconds: from a fast disk to one that is about to hang.
pub(crate) const DURATION_BUCKETS: [f64; 12] = [
    0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5,
];

/// How often RocksDB's statistics are read. A scrape gets the last ones, because reading them may wait for the disk.
pub(crate) const ENGINE_STATS_INTERVAL: Duration = Duration::from_secs(5);

/// How often a node checks whether its shards have a majority, for its log.
pub(crate) const MAJORITY_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How long it then waits before it logs a change, so that shards which lose or elect their leaders together share one line.
/// Longer than two elections.
pub(crate) const MAJORITY_REPORT_DELAY: Duration = Duration::from_secs(3);

/// Files that a node may have open at the same time: the tables of both databases, connections, and tables that are being
/// written.
pub const OPEN_FILES: usize = 8192;

/// Tables that each of the two databases keeps open: 3,072 tables of 64 MiB hold 192 GiB. Beyond this, RocksDB closes the
/// ones that were not used for the longest time, instead of failing.
pub(crate) const OPEN_TABLES: usize = 3072;

// The site feed.

/// How long changes of sites are gathered before they are sent to a gateway. A busy site changes with every sale.
pub(crate) const SITE_FEED_PAUSE: Duration = Duration::from_millis(100);

/// The pause grows by this much with each site that was sent, up to [`SITE_FEED_PAUSE_MAX`]. Reading a site costs as much as deciding
/// a sale, and under load most sites change in every pause.
pub(crate) const SITE_FEED_PAUSE_PER_SITE: Duration = Duration::from_millis(10);
/// Longest such pause: shorter than [`SITE_FEED_HEARTBEAT`].
pub(crate) const SITE_FEED_PAUSE_MAX: Duration = Duration::from_millis(500);

/// A gateway without the public API gets no further changes of stock for this long, for each site that it was just sent.
pub(crate) const STOCK_WAIT_PER_SITE: Duration = Duration::from_millis(25);
/// Longest such time. The console's count of sold-out sites is that much older under load.
pub(crate) const STOCK_WAIT_MAX: Duration = Duration::from_secs(10);

/// Longest time between two frames of a shard, so that a gateway can tell outdated data from idle sites.
pub(crate) const SITE_FEED_HEARTBEAT: Duration = Duration::from_millis(800);

/// Sites in one frame: about 150 KiB. Also limits how long reading them delays writes to the shard's state.
pub(crate) const SITES_PER_FRAME: usize = 256;

/// A frame also ends when reading it has taken this long. On a starved node, full frames would delay heartbeats until the shard has
/// another leader, which then sends all sites again.
pub(crate) const SITE_FRAME_TIME_MAX: Duration = Duration::from_millis(30);

/// How long a site that was read for one gateway is kept for the others: several of their pauses.
pub(crate) const SITE_CACHE_TIME: Duration = Duration::from_secs(10);
/// Sites that one replica keeps in that way, about 400 bytes each: the changes of a second at nine, or a few frames for each gateway.
pub(crate) const SITES_CACHED_MAX: usize = 4096;

/// Frames of all shards that are queued for one gateway. At the limit, changes are sent less often.
pub(crate) const SITE_FRAMES_QUEUED: usize = 16;

/// Rows that a migration converts before it writes them: some hundred kilobytes.
pub(crate) const MIGRATED_ROWS_PER_WRITE: usize = 1024;

const _: () = assert!(
    3 * HEARTBEAT.as_millis() < ELECTION_MAX.as_millis(),
    "two lost heartbeats must neither stop writes nor start an election"
);
const _: () = assert!(
    HEARTBEAT
        .as_millis()
        .is_multiple_of(LEADER_CHECK_INTERVAL.as_millis())
);
const _: () = assert!(RECONNECT_PAUSE_MAX.as_millis() < NEWCOMER_TIME.as_millis());
const _: () =
    assert!(ELECTION_MAX.as_millis() + 2 * ROUND_TRIP_MAX.as_millis() < OPENRAFT_LEASE.as_millis());
const _: () = assert!(PROBE_INTERVAL.as_millis() < CLOCK_SEND_INTERVAL.as_millis());
const _: () = assert!(ELECTION_MIN.as_millis() < ELECTION_MAX.as_millis());
const _: () = assert!(2 * CLOCK_SEND_INTERVAL.as_millis() < CLOCK_SAMPLE_HOLD.as_millis());
const _: () = assert!(CLOCK_SAMPLE_HOLD.as_millis() < CLOCK_SAMPLE_AGE_MAX.as_millis());
const _: () = assert!(CLOCK_SUSPECT_MS < CLOCK_JUMP_MS && CLOCK_JUMP_MS < CLOCK_WRONG_MS);
const _: () = assert!(
    (DELIVERED_ROWS_MAX + 1) * DELIVERED_ROW_BYTES <= BATCH_BYTES_MAX,
    "a delivery must fit in a log entry"
);
const _: () = assert!(
    DELIVERIES_PER_CALL * DELIVERED_ROWS_MAX * DELIVERED_ROW_BYTES <= PEER_MESSAGE_BYTES_MAX,
    "the deliveries of a call must fit in a message"
);
const _: () = assert!(
    PACED_ENTRY_INTERVAL.as_millis() < COMMIT_NOTICE_DELAY.as_millis(),
    "the next entry of a paced shard must carry the commit notice, or each entry needs twice the messages"
);
const _: () = assert!(BATCH_BYTES_MAX <= PEER_FRAME_BYTES);
const _: () = assert!(SITE_FEED_PAUSE_MAX.as_millis() < SITE_FEED_HEARTBEAT.as_millis());
const _: () = assert!(PEER_FRAME_BYTES + 4 * LOG_READ_BYTES <= PEER_MESSAGE_BYTES_MAX);
const _: () = assert!(LOG_COMMIT_OPS_MAX <= LOG_QUEUE_OPS_MAX);
const _: () = assert!(
    2 * OPEN_TABLES + 1024 <= OPEN_FILES,
    "a node must be able to accept connections"
);
const _: () = assert!(
    FOLLOWER_LAG_ENTRIES_MAX > LOG_KEEP_ENTRIES_MAX,
    "a follower that is this far behind must need purged entries"
);
const _: () = assert!(JOINING_SILENCE_MAX.as_millis() < DISK_FULL_KEPT.as_millis());
