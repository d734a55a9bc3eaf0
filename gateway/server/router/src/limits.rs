//! The limits of the connections to nodes, and of attempts, each with its reason.

use std::time::Duration;

// The public page.

/// Largest frame of the site feed, bytes. Nodes send much smaller ones.
pub(crate) const SITE_FRAME_BYTES_MAX: usize = 16 << 20;

/// A site feed without any frame for this long is opened again; nodes send one every second.
pub(crate) const SITE_FEED_SILENCE_MAX: Duration = Duration::from_secs(10);

// The streams to nodes.

/// Commands queued or in flight to one node. Above it calls are answered `OVERLOADED`.
pub(crate) const IN_FLIGHT_PER_NODE_MAX: usize = 16_384;

/// Of these, for one shard. The commands of a shard without a majority wait until their deadlines; seven such shards
/// leave room for the others. A command takes about 50 ms, so this allows 40,000 a second.
pub const IN_FLIGHT_PER_SHARD_MAX: usize = 2048;

/// Commands of one frame: those of 50 ms at 10,000 a second.
pub(crate) const FRAME_COMMANDS_MAX: usize = 512;

/// A frame ends with the command that reaches this size, bytes.
pub(crate) const FRAME_BYTES_TARGET: usize = 256 << 10;

/// Largest cluster event, bytes: the view of 1,000 nodes and 4,000 shards.
pub(crate) const VIEW_BYTES_MAX: usize = 16 << 20;

/// Largest frame of replies, bytes.
pub(crate) const REPLY_FRAME_BYTES_MAX: usize = 16 << 20;

/// How often overdue commands are looked for.
pub(crate) const OVERDUE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A node answers probes even while its commands wait. If a command is overdue by this much and nothing has arrived in
/// the meantime, the stream is dead.
pub(crate) const OVERDUE_GRACE: Duration = Duration::from_secs(2);

/// An attempt to connect to a node, TCP and TLS together, may take this long before another one begins beside it.
pub(crate) const NODE_CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// A node that has sent nothing for this long is pinged.
pub(crate) const NODE_KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);
/// A connection that does not answer a ping within this time is closed, and its commands are lost. Longer than a busy
/// machine stalls. If another leader is elected earlier, commands go there.
pub(crate) const NODE_KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(3);

/// Shortest pause before a node is dialled again. It doubles each time.
pub(crate) const RECONNECT_PAUSE_MIN: Duration = Duration::from_millis(50);
/// Longest such pause.
pub(crate) const RECONNECT_PAUSE_MAX: Duration = Duration::from_secs(1);

/// Time for a seed to send the cluster view: a new connection and a call, on a line with a round trip of a second.
pub(crate) const SEED_VIEW_TIMEOUT: Duration = Duration::from_secs(5);

/// Longest pause between two frames of commands. A node counts a gateway as cut off after three of them.
pub(crate) const KEEPALIVE_FRAME_INTERVAL: Duration = Duration::from_millis(500);

/// How often a gateway checks whether it reaches a quorum of nodes, and whether it can sell.
pub const REACH_INTERVAL: Duration = Duration::from_millis(500);

/// A node is silent after so many of those checks without a reply, which is 5 s. That leaves time for a probe that is lost twice on a
/// slow line, or for a new connection.
pub(crate) const SILENT_CHECKS_MAX: u32 = 10;

/// The deadline of a probe. It is long, because a late answer counts too.
pub(crate) const PROBE_TIMEOUT: Duration = Duration::from_secs(20);
/// So many large probes in a row must be lost for a warning. A node that stops loses one.
pub(crate) const LOST_PROBES_LOGGED: u32 = 2;

/// How long a gateway sells after it was last connected to a quorum of nodes. A connection may have been dead for the time of a
/// keepalive and of a stall. All three together are less than the 30 s by which a change of a program precedes its rules.
pub(crate) const VIEW_AGE_MAX: Duration = Duration::from_secs(20);

/// After a longer stall of the process, its connections are dialled again: they look open, but may have missed anything.
pub(crate) const STALL_MAX: Duration = Duration::from_secs(5);

/// How long nodes or leaders must be out of reach before a gateway acts on it: longer than an election and a reconnection.
pub const LOSS_PATIENCE: Duration = Duration::from_secs(3);

/// How long a node that let a single call time out gets no others, except as a leader.
pub(crate) const SILENT_NODE_AVOIDED: Duration = Duration::from_secs(60);

/// Time for a node that does not lead the system shard to refuse a proposal.
pub(crate) const PROPOSAL_REFUSAL_TIMEOUT: Duration = Duration::from_secs(2);

/// After one replica has answered a read: how long the others may take to give a newer answer.
pub(crate) const OTHER_REPLICAS_WAIT: Duration = Duration::from_millis(100);

/// How often to check whether the seeds are needed.
pub(crate) const SEED_INTERVAL: Duration = Duration::from_secs(1);

// Attempts.

/// Nodes get the remaining time in whole milliseconds, so with less than one a call has ended. Without this bound,
/// pauses that are a share of the remaining time would let attempts follow each other ever faster.
pub const TIME_LEFT_MIN: Duration = Duration::from_millis(1);

/// While waiting for a reply: how often to check whether the shard has another leader.
pub(crate) const RECONSIDER_INTERVAL: Duration = Duration::from_millis(200);

/// Shortest pause between attempts while a shard has no leader. It doubles each time and ends early when a leader is
/// known.
pub(crate) const NO_LEADER_PAUSE_MIN: Duration = Duration::from_millis(20);
/// Longest such pause.
pub const NO_LEADER_PAUSE_MAX: Duration = Duration::from_millis(400);

/// Hints followed without a pause during one call. After an election one or two are enough; more come from nodes that
/// refer to each other.
pub(crate) const HINTS_FOLLOWED_MAX: u32 = 3;

/// Attempts at a shard whose queue is full. After three within a tenth of a second the shard is overloaded, and the
/// client should know.
pub(crate) const BUSY_ATTEMPTS_MAX: u32 = 3;
/// Pause after the first full queue; doubled after the second.
pub(crate) const BUSY_PAUSE: Duration = Duration::from_millis(25);

// Operators' calls.

/// Time that the last attempt at a proposal to the system shard gets: enough for every node to say that it does not lead. An
/// attempt that runs into the deadline has an unknown outcome.
pub(crate) const PROPOSAL_TIME_MIN: Duration = Duration::from_millis(250);

/// Time for a node to report its status before it counts as unknown.
pub const NODE_STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// Time for a node to list what it has for a repair. Longer than for its status: a node that misses it is no source.
pub(crate) const INVENTORY_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the plan of a repair waits for a cluster view that a node has and this gateway lacks. Nodes send it at once.
pub(crate) const NEWER_VIEW_WAIT: Duration = Duration::from_secs(2);

/// Time for a node to list a page of its kept sales, for which it asks their shards, and for a shard to record one of them.
pub(crate) const KEPT_SALES_TIMEOUT: Duration = Duration::from_secs(30);

/// How often the commands for one kept sale are asked for and sent: the slip, its confirmation, the site's void, an operator's void.
pub(crate) const MENDING_ATTEMPTS: usize = 4;

/// Kept sales that one answer lists: about 200 kB.
pub(crate) const KEPT_SALES_LISTED_MAX: usize = 1000;

/// Pause before a gateway offers its reports again to a node that has refused them.
pub(crate) const REPORT_REFUSED_PAUSE: Duration = Duration::from_secs(30);

/// Time for a replica to reach a checkpoint and hash its state: a million citizens take about a second.
pub const DIGEST_TIMEOUT: Duration = Duration::from_secs(60);

/// Time for a replica to reach the log entry of a backup and to open its state. A node gives up after 5 s.
pub(crate) const COPY_OPEN_TIMEOUT: Duration = Duration::from_secs(10);

const _: () = {
    assert!(
        2 * IN_FLIGHT_PER_SHARD_MAX <= IN_FLIGHT_PER_NODE_MAX,
        "one shard must leave room for others"
    );
};
