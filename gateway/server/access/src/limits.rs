//! The limits of sessions, admission and quotas, each with its reason.

use std::time::Duration;

pub(crate) use quorate_gateway_router::limits::{
    IN_FLIGHT_PER_SHARD_MAX, LOSS_PATIENCE, REACH_INTERVAL, TIME_LEFT_MIN,
};

// Sessions.

/// Time for a device to sign a challenge. A slow terminal on a slow line needs seconds; a stolen signature is useless
/// afterwards.
pub(crate) const CHALLENGE_LIFETIME: Duration = Duration::from_secs(120);

/// Keys of one kind that a gateway accepts. An invalid token is tried with each. Replacing a key takes two.
pub const KEYS_MAX: usize = 8;

/// Longest token that is decrypted, bytes. Usual ones have about 300.
pub(crate) const TOKEN_BYTES_MAX: usize = 1024;

/// Sessions that a gateway remembers by their token, so that it does not decrypt it for each call: 400 bytes each, for
/// twice as many terminals as can be connected.
pub(crate) const OPENED_TOKENS_MAX: usize = 65_536;

// Revoked devices and suspended sites.

/// How long a report or answer counts that a device may call. Gateways refuse a revoked device within 5 s; the rest is
/// for reporting it and for asking the site's shard. Nodes send a frame at least every second.
pub(crate) const ACCESS_CURRENT: Duration = Duration::from_secs(3);

/// How long it counts while the site's shard has no leader, before a replica is asked: longer than elections and restarts take.
pub(crate) const ACCESS_KEPT: Duration = Duration::from_secs(60);

/// Time for the site's shard to answer if the call can be decided by what is known. Sales wait for it.
pub const ACCESS_ANSWER_TIMEOUT: Duration = Duration::from_millis(500);
/// The same while the gateway is behind. Admission then lets the mean call take up to 840 ms.
pub(crate) const BUSY_ACCESS_ANSWER_TIMEOUT: Duration = Duration::from_millis(1500);

/// A shard that did not answer is not asked again for this long, so that most sales do not wait during an election.
pub(crate) const ACCESS_QUESTION_PAUSE: Duration = Duration::from_secs(1);

/// Answers that are kept, about 100 bytes each: two for each terminal of a country.
pub(crate) const ACCESS_ANSWERS_MAX: usize = 131_072;

// Deadlines.

/// For calls without a deadline: about as long as a clerk waits before trying again.
pub const CALL_TIMEOUT_DEFAULT: Duration = Duration::from_secs(5);

/// Longest deadline that is honoured: a call holds memory in the gateway and in a node until then.
pub(crate) const CALL_TIMEOUT_MAX: Duration = Duration::from_secs(30);

/// Operators' calls touch every shard and every replica.
pub const ADMIN_TIMEOUT_DEFAULT: Duration = Duration::from_secs(60);
/// Longest deadline of an operator's call that is honoured.
pub(crate) const ADMIN_TIMEOUT_MAX: Duration = Duration::from_secs(600);

/// Answers are sent this much before the caller's deadline, so that "outcome unknown" still arrives; at most a tenth of
/// the caller's time. A busy machine delays a task by about this.
pub(crate) const ANSWER_MARGIN_MAX: Duration = Duration::from_millis(150);

// Admission.

/// The mean time of calls at which a high limit stops rising. Lower limits allow more: see [`ConcurrencyLimit`](quorate_link::ConcurrencyLimit).
pub(crate) const CALL_TIME_TARGET: Duration = Duration::from_millis(60);

/// How long a call waits for a permit, but at most for half of its time. Its sale must still end within a clerk's 5 s.
pub(crate) const WAIT_MAX: Duration = Duration::from_millis(1500);

/// A gateway that lacks processor time makes few handshakes for this long after a call has waited for a permit in vain.
pub(crate) const SLOW_HANDSHAKES_TIME: Duration = Duration::from_secs(1);
/// While calls of its type of site wait for longer in a gateway that lacks processor time, a terminal is asked to pause after its sale.
pub(crate) const LAG_BEFORE_PAUSE: Duration = Duration::from_millis(200);
/// A node's flush causes waits up to this, and the queue absorbs them. A longer one makes the gateway busy, and its lane overloaded.
pub(crate) const USUAL_WAIT_MAX: Duration = Duration::from_millis(500);
/// The longest pause. A counter has a customer about every minute, so pauses of a minute could keep only 43 % of the customers away, and
/// the others would have to be rejected.
pub(crate) const PAUSE_MAX: Duration = Duration::from_secs(120);
/// A pause lengthens the delays of its lane as so many rejections would. A lane has fewer sales than it could have rejections.
pub(crate) const PAUSE_WEIGHT: u32 = 4;
/// A site is modest if the site of an average visit has so many times its visits. Equal sites rarely differ as much by chance.
pub(crate) const MODEST_SITE_PART: u64 = 4;
/// After this time, a visit counts half in that comparison.
pub(crate) const SITE_DEMAND_HALF_LIFE: Duration = Duration::from_secs(30);
/// A new visit is rejected if its call has waited for longer to be read. Pings wait in the same way, and older clients allow them 2 s.
pub(crate) const UNREAD_MAX: Duration = Duration::from_millis(1500);
/// One in so many of those calls is served all the same.
pub(crate) const LATE_CALLS_PER_SERVED: u64 = 8;

/// A call is late if it has waited this long to be read and admitted. Paced shards add about as much.
pub(crate) const LATE_CALL_WAIT: Duration = Duration::from_millis(100);
/// A lane must have lagged for this long before its first pause. After a mere stall of the gateway, it catches up sooner.
pub(crate) const LASTING_LAG: Duration = Duration::from_secs(4);
/// The same while other terminals of that lane are away, or have just returned.
pub(crate) const LASTING_RELAPSE: Duration = Duration::from_secs(1);
/// A lane has caught up when none of its calls has found a lag for this long.
pub(crate) const LAG_KEPT: Duration = Duration::from_millis(200);
/// The same for the late calls of all lanes. Waits for permits end together, with each entry of a shard.
pub(crate) const LATE_CALL_KEPT: Duration = Duration::from_millis(500);
/// A gateway asks its nodes for larger entries when calls have been late for this long. After an election, it catches up sooner.
pub(crate) const LATE_BEFORE_BATCHES: Duration = Duration::from_secs(2);
/// It keeps asking for this long after a late call, or after a second with much load.
pub(crate) const BATCHES_TIME: Duration = Duration::from_secs(10);
/// That load, as a part of the one at which it began to ask.
pub(crate) const BATCHES_LOAD_PART: f64 = 0.7;
/// Load prolongs that for at most this long after a late call. The cause may have been a fault that is over.
pub(crate) const BATCHES_TIME_MAX: Duration = Duration::from_secs(300);

/// How often a waiting call looks for permits of stalled calls.
pub(crate) const WAIT_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Waiting calls beyond which a lane that has its part of them takes no more. One device cannot have so many.
pub(crate) const WAITING_MAX: usize = 2 * CALLS_SHARED_FREELY;

/// After this time, a permit counts half against its lane.
pub(crate) const LANE_HALF_LIFE: Duration = Duration::from_millis(500);

/// One rejected terminal may return for so many calls that are answered. Their rejections then take about 6 % of a gateway's time.
pub(crate) const CALLS_PER_REJECTION: u64 = 12;
/// The rate of answers is that of the best among so many seconds with answers.
pub(crate) const ANSWER_RATE_SECONDS: usize = 5;

/// While a lane sends no terminal away, its next delay halves in this time. A lasting overload has such gaps of a few seconds.
pub(crate) const DELAY_HALF_LIFE: Duration = Duration::from_secs(5);

/// Longest retry-after delay. All rejected terminals ask again within this time of the end of an overload.
pub(crate) const RETRY_AFTER_MAX: Duration = Duration::from_secs(60);

/// Rejections that are answered late, because their terminals ignore delays. They count among [`OPEN_CALLS_MAX`].
pub(crate) const HELD_REJECTIONS_MAX: usize = 2048;
/// They are answered this long before they must be, so that they still arrive over a slow line.
pub(crate) const HELD_REJECTION_MARGIN: Duration = Duration::from_millis(750);

/// Open calls of `WaitForCapacity`. Clients ping while a call is open, so a crowd of them would take the time of sales.
pub(crate) const CAPACITY_WAITS_MAX: usize = 64;

/// Terminals whose visits and turns are remembered, about 100 bytes each. Beyond this, all are forgotten.
pub(crate) const TERMINALS_REMEMBERED_MAX: usize = CONNECTIONS_MAX;

/// A device or network may make 5,000 calls a second that are not served. This leaves room for a load generator: it is a single
/// device, and reaches this rate with 10,000 clients that each retry after two seconds.
pub(crate) const UNSERVED_CALL_INTERVAL: Duration = Duration::from_micros(200);

/// It may be this far ahead of that rate: 10,000 calls, as when all sessions behind a proxy end at once.
pub(crate) const UNSERVED_CALLS_AHEAD_MAX: Duration = Duration::from_secs(2);

/// Apps for holders in one network may make 1,000 calls a second that are not served. Their rejections then take a few percent
/// of a core.
pub(crate) const UNSERVED_READ_INTERVAL: Duration = Duration::from_millis(1);

/// Reads about holders that one connected system, or the page for cards, may make at one gateway. At this rate ten million
/// people can ask within six hours.
pub const HOLDER_READS_PER_SECOND_DEFAULT: u32 = 500;

/// Calls that one portal may make at one gateway. At this rate ten million people can register within three hours.
pub const REGISTRATIONS_PER_SECOND_DEFAULT: u32 = 1_000;

/// Calls of portals that a gateway serves at once. Each waits for a majority's disks, so this allows the default rate up to a
/// commit time of 60 ms, and adds at most this many commands to the queue in front of a sale.
pub(crate) const PORTAL_CALLS_AT_ONCE: u32 = 64;

/// A full budget has the calls of this time, for a burst.
pub(crate) const HOLDER_BUDGET: Duration = Duration::from_secs(2);

/// Reads about holders that a gateway serves at once. They take a few milliseconds each, so this allows thousands a second, and
/// is a ninth of the permits that terminals have at first.
pub(crate) const HOLDER_READS_AT_ONCE: u32 = 28;

/// One network gets one in this many reads of the page for cards. Many phones share the address of their carrier.
pub(crate) const CARD_PAGE_NETWORK_PART: u32 = 10;

/// How long after a terminal was rejected, or had to wait, no report is read.
pub(crate) const BUSY_TIME: Duration = Duration::from_secs(2);

/// Pauses of uploads grow while uploads are rejected more often than this. So a single rejection delays slips only by seconds.
pub(crate) const REJECTED_UPLOAD_SPACING: Duration = Duration::from_millis(250);
/// They grow so many times as fast as other delays, because after an outage every terminal tries within a minute.
pub(crate) const UPLOAD_PAUSE_FACTOR: u32 = 8;
/// The longest one. A late slip can cause a second ration, but a gateway that rejects uploads for this long would not take it sooner.
pub(crate) const UPLOAD_PAUSE_MAX: Duration = Duration::from_secs(360);

/// Checking and opening a slip costs a gateway as much as reading and serving so many calls.
pub(crate) const READS_PER_SLIP: u32 = 6;
/// While customers are kept away, a slip begins for so many calls that are answered. Slips then take 1 % of the time.
pub(crate) const CALLS_PER_SLIP: u64 = 512;
/// A gateway counts as short of processor time for this long after a slow round of reads. One that takes its time from a node on the
/// same machine has few such rounds.
pub(crate) const SHORT_OF_TIME_KEPT: Duration = Duration::from_secs(60);
/// While slips wait for longer, new uploads are rejected. They would time out, and be sent again.
pub(crate) const SLIP_WAIT_MAX: Duration = Duration::from_secs(1);

// Look-ups of people.

/// People that a device may look up without selling to them, on average. A busy shop serves one customer in ten seconds
/// or so, and serves most of those whom it looks up.
pub const LOOKUPS_PER_MINUTE_DEFAULT: u32 = 60;

/// A device may use up this much of its average at once: 120 people by default, a queue in front of a shop.
pub(crate) const LOOKUP_BUDGET: Duration = Duration::from_secs(120);

/// Look-ups in one budget that can still be given back, 17 bytes each: more than a whole budget of the default size.
pub(crate) const LOOKUPS_REMEMBERED: usize = 1024;

/// Budgets that a gateway keeps, 250 bytes each and their look-ups. Those that are full are forgotten, so only devices that have looked up
/// somebody within two minutes need one.
pub(crate) const LOOKUP_BUDGETS_MAX: usize = 65_536;

/// A device whose look-ups are refused is logged once in this time.
pub(crate) const LOOKUP_LOG_INTERVAL: Duration = Duration::from_secs(3600);

// Paper sales.

/// Paper sales that a device may record for one day. A busy shop with one device sells to 700 people.
pub const PAPER_SALES_PER_DAY_DEFAULT: u32 = 1000;

/// Counts of them that a gateway keeps, 100 bytes each: four days of 65,536 devices.
pub(crate) const PAPER_SALE_DAYS_MAX: usize = 262_144;

// Connections and calls of terminals and operators.

/// Largest message of a terminal, bytes. Usual ones are below 1 KiB.
pub const TERMINAL_MESSAGE_BYTES_MAX: usize = 64 << 10;

/// Open connections of terminals and operators unless configured otherwise: 60,000 terminals on three gateways, one of
/// which has failed. An idle connection takes up to 40 KiB, all of them 1.3 GiB.
pub const CONNECTIONS_DEFAULT: usize = 32_768;
/// The most that can be configured: more would be too much to lose at once.
pub const CONNECTIONS_MAX: usize = 262_144;

/// Size of a request's headers, as HTTP/2 counts it: 32 bytes for each, its name and its value. Usual ones have about
/// 700 bytes, half of them the session token. In memory they can take six times as much.
pub(crate) const HEADER_BYTES_MAX: u32 = 4096;

/// Calls from their first byte until their answer was taken, 25 KiB of headers each in the worst case: as many as there
/// may be uploads of slips, and as many again.
pub(crate) const OPEN_CALLS_MAX: usize = 16_384;

/// Below this number of open calls, one client may have all of them. A load generator has one device with 2,000 calls. The
/// longest answers have 80 KiB: 240 MiB together.
pub(crate) const CALLS_SHARED_FREELY: usize = 3072;

/// Open calls of a device when there are many: a terminal makes one after the other, with an upload of slips beside them.
pub(crate) const CALLS_PER_DEVICE_MAX: usize = 32;

/// Open logins from one network when there are many calls. After an outage, thousands of terminals behind one load balancer
/// log in at the same time.
pub(crate) const LOGINS_PER_NETWORK_MAX: usize = 4096;

/// From this number of open calls without a session or a certificate on, a network may have only as many as a device. So a few
/// networks cannot prevent the logins of others.
pub(crate) const STRANGER_CALLS_MANY: usize = OPEN_CALLS_MAX / 2;

/// All such calls together. The other places are for terminals that are logged in, and for operators.
pub(crate) const STRANGER_CALLS_MAX: usize = OPEN_CALLS_MAX * 3 / 4;

/// Other open calls without a session from one network when there are many: health checks, and calls of operators.
pub(crate) const CALLS_PER_NETWORK_MAX: usize = 256;

/// Time to send a whole request: 64 KiB take this long at 100 kbit/s.
pub const MESSAGE_TIMEOUT: Duration = Duration::from_secs(5);

/// Time for the rest of a request of the Connect protocol that was rejected unread. Many clients send the body a round trip after the
/// headers.
pub(crate) const REJECTED_REQUEST_TIMEOUT: Duration = Duration::from_millis(500);

/// Time between two messages of a stream, such as an upload of slips, while the gateway waits for the next one.
pub(crate) const STREAM_SILENCE_MAX: Duration = Duration::from_secs(60);

/// A client that has not taken a message of an answer after this time is disconnected. The longest one for a terminal has
/// 80 KiB, which take this long at 22 kbit/s.
pub(crate) const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
/// How often such clients are looked for.
pub(crate) const STALLED_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Concurrent lists of sites' sales.
pub(crate) const LISTS_MAX: usize = 256;

/// Of these, lists of one device: it shows one at a time, and others may have lost their reader.
pub(crate) const LISTS_PER_DEVICE_MAX: usize = 4;

/// Concurrent calls of operators.
pub(crate) const ADMIN_CALLS_MAX: usize = 32;

/// Of these, calls of one operator, so that nobody keeps others from revoking a stolen terminal.
pub(crate) const CALLS_PER_OPERATOR_MAX: usize = 8;

/// Of these, calls of all staff who have signed in to consoles. The rest is kept for operators with certificates.
pub(crate) const STAFF_CALLS_MAX: usize = ADMIN_CALLS_MAX - CALLS_PER_OPERATOR_MAX;

/// A gateway that cannot sell for this long asks its clients to reconnect, and repeats that at this interval. It is longer than an
/// election, and about as long as a load balancer needs to notice.
pub(crate) const UNREADY_TIME_MAX: Duration = Duration::from_secs(10);

// Metrics.

/// Upper bounds of the histogram buckets for the duration of calls, seconds: up to [`CALL_TIMEOUT_DEFAULT`].
pub(crate) const CALL_DURATION_BUCKETS: [f64; 12] = [
    0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0,
];

/// Shortest pause between two reads of the audit log for completed backups, however often the gateway is scraped.
pub(crate) const BACKUP_CHECK_PAUSE: Duration = Duration::from_secs(5);

// The streams to nodes.

/// For this time after its start, a gateway lets calls wait until it has found the cluster.
pub(crate) const START_TIME_MAX: Duration = Duration::from_secs(5);

/// How often it looks whether it has all sites, until then.
pub(crate) const SITES_CHECK_INTERVAL: Duration = Duration::from_millis(20);

// Attempts.

/// Shortest time to retry after when a shard has no leader: about the time of an election.
pub const RETRY_AFTER_UNAVAILABLE: Duration = Duration::from_millis(500);
/// Shortest time to retry after when the service is full. The longest is twice that, so that clients do not retry
/// together.
pub(crate) const RETRY_AFTER_OVERLOADED: Duration = Duration::from_millis(500);

// Slips.

/// Concurrent uploads of slips: after an outage all terminals upload at the same time, and most of them wait.
pub(crate) const SLIP_STREAMS_MAX: usize = 8192;

/// Concurrent slips in the process. They can wait; customers at a counter cannot.
pub(crate) const SLIPS_UNDER_WAY_MAX: usize = 512;

// Operators' calls.

/// How often a gateway compares its keys and revocations with the newest that the cluster has seen. A rotation waits for it.
pub(crate) const TRUST_INTERVAL: Duration = Duration::from_secs(1);

/// Clients with an expiring certificate that a gateway names. They must fit into its report to the nodes.
pub(crate) const EXPIRING_CLIENTS_MAX: usize = 8;

/// How long such a client is named after its last call. With its new certificate, it may call another gateway.
pub(crate) const EXPIRING_CLIENT_KEPT: Duration = Duration::from_secs(600);

/// How often a gateway reads its counters and reports to the nodes, milliseconds.
pub(crate) const ACTIVITY_INTERVAL_MS: u32 = 1000;

/// The time whose calls count as recent. The operators' contract names it.
pub const RECENT_TIME: Duration = Duration::from_secs(10);

/// An archiver whose last report is older counts as missing. It reports every 5 seconds, and may have to change gateways.
pub(crate) const ARCHIVER_SILENCE_MAX: Duration = Duration::from_secs(30);

/// Places whose last reports a gateway keeps. They are part of its summary, of which nodes take 4 KiB.
pub(crate) const ARCHIVES_KEPT_MAX: usize = 2;

/// Notes in the report of an archiver, for the same reason.
pub(crate) const ARCHIVE_NOTES_MAX: usize = 3;

/// Each text in the report of an archiver, bytes, for the same reason.
pub(crate) const ARCHIVE_TEXT_BYTES_MAX: usize = 280;

/// Last calls of tills that a gateway reports to a node in a second, on average. With more tills it reports them less often.
pub(crate) const TILLS_REPORTED_PER_SECOND: usize = 1000;

/// Tills in one report. At about 110 bytes at most, they fit in a node's limit together with the whole history of calls.
pub(crate) const TILLS_PER_REPORT_MAX: usize = 4000;

/// Parts of the table of tills, each with a lock of its own. A till's first call waits only while one part is read.
pub(crate) const TILL_TABLE_PARTS: usize = 64;

const _: () = {
    assert!(
        CALLS_SHARED_FREELY < LOGINS_PER_NETWORK_MAX && 2 * SLIP_STREAMS_MAX <= OPEN_CALLS_MAX,
        "neither strangers nor uploads of slips can take the places of sales"
    );
    assert!(
        4 * SLIPS_UNDER_WAY_MAX <= IN_FLIGHT_PER_SHARD_MAX,
        "slips leave most of a shard's queue to online sales"
    );
};
