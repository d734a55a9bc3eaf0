//! The bounds of the gateway, each with its reason.

use std::time::Duration;

use quorate_proto::limits::{
    PAGE_ROWS_MAX, REGION_BYTES_MAX, REVOCATION_PUBLISHED_MS, SITE_TEXT_BYTES_MAX,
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

/// Longest session that a configuration may ask for. A token cannot be revoked.
pub(crate) const SESSION_LIFETIME_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
/// Shortest such session. With less, terminals would log in all day.
pub(crate) const SESSION_LIFETIME_MIN: Duration = Duration::from_secs(60);

/// Longest session where a site may have only so many terminals logged in. A terminal that was replaced keeps its place
/// for this long. Terminals renew their sessions after three quarters of it, so logins can fail for almost four minutes.
pub(crate) const COUNTED_SESSION_LIFETIME: Duration = Duration::from_secs(15 * 60);

// Revoked devices and suspended sites.

/// How long a report or answer counts that a device may call. Gateways refuse a revoked device within 5 s; the rest is
/// for reporting it and for asking the site's shard. Nodes send a frame at least every second.
pub(crate) const ACCESS_CURRENT: Duration = Duration::from_secs(3);

/// How long it counts while the site's shard has no leader, before a replica is asked: longer than elections and restarts take.
pub(crate) const ACCESS_KEPT: Duration = Duration::from_secs(60);

/// Time for the site's shard to answer if the call can be decided by what is known. Sales wait for it.
pub(crate) const ACCESS_ANSWER_TIMEOUT: Duration = Duration::from_millis(500);
/// The same while the gateway is behind. Admission then lets the mean call take up to 840 ms.
pub(crate) const BUSY_ACCESS_ANSWER_TIMEOUT: Duration = Duration::from_millis(1500);

/// A shard that did not answer is not asked again for this long, so that most sales do not wait during an election.
pub(crate) const ACCESS_QUESTION_PAUSE: Duration = Duration::from_secs(1);

/// Answers that are kept, about 100 bytes each: two for each terminal of a country.
pub(crate) const ACCESS_ANSWERS_MAX: usize = 131_072;

// Deadlines.

/// For calls without a deadline: about as long as a clerk waits before trying again.
pub(crate) const CALL_TIMEOUT_DEFAULT: Duration = Duration::from_secs(5);

/// Longest deadline that is honoured: a call holds memory in the gateway and in a node until then.
pub(crate) const CALL_TIMEOUT_MAX: Duration = Duration::from_secs(30);

/// Operators' calls touch every shard and every replica.
pub(crate) const ADMIN_TIMEOUT_DEFAULT: Duration = Duration::from_secs(60);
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
/// This much of the wait for a permit does not count for that. A node's flush causes such waits, and the queue absorbs them.
pub(crate) const PERMIT_WAIT_USUAL: Duration = Duration::from_millis(500);
/// Calls must have been late for this long before the first pause. After a mere stall of the gateway, they catch up sooner.
pub(crate) const BEHIND_BEFORE_FIRST_PAUSE: Duration = Duration::from_secs(4);
/// The same while other terminals of that type are away, or have just returned.
pub(crate) const BEHIND_BEFORE_PAUSE: Duration = Duration::from_secs(1);
/// The longest pause. A counter has a customer about every minute, so pauses of a minute could keep only 43 % of the customers away, and
/// the others would have to be rejected.
pub(crate) const PAUSE_MAX: Duration = Duration::from_secs(120);
/// A pause lengthens the delays of its lane as up to so many rejections would. A lane has fewer sales than it could have rejections.
pub(crate) const PAUSE_WEIGHT_MAX: f64 = 4.0;
/// A site is modest if the site of an average visit has so many times its visits. Equal sites rarely differ as much by chance.
pub(crate) const MODEST_SITE_PART: u64 = 4;
/// After this time, a visit counts half in that comparison.
pub(crate) const SITE_DEMAND_HALF_LIFE: Duration = Duration::from_secs(30);
/// A new visit is rejected if its call has waited for longer to be read. Pings wait in the same way, and older clients allow them 2 s.
pub(crate) const UNREAD_MAX: Duration = Duration::from_millis(1500);
/// One in so many of those calls is served all the same.
pub(crate) const LATE_CALLS_PER_SERVED: u64 = 8;
/// A gateway that keeps up reads a call within this time: four rounds.
pub(crate) const UNREAD_USUAL: Duration = Duration::from_millis(80);

/// A call is late if it has waited this long to be read and admitted. Paced shards add about as much.
pub(crate) const LATE_CALL_WAIT: Duration = Duration::from_millis(100);
/// Every call counts as late while so many connections wait for their handshake.
pub(crate) const LATE_HANDSHAKES: usize = 64;
/// A gateway is behind when it has had late calls for this long. After an election, it catches up sooner.
pub(crate) const LAG_BEFORE_BEHIND: Duration = Duration::from_secs(2);
/// That time begins anew when no call was late for this long.
pub(crate) const LAG_GAP: Duration = Duration::from_millis(500);
/// It stays behind for this long after a late call, or after a second with much load.
pub(crate) const BEHIND_TIME: Duration = Duration::from_secs(10);
/// That load, as a part of the one at which it fell behind.
pub(crate) const BEHIND_LOAD_PART: f64 = 0.7;
/// Load keeps it behind for at most this long after a late call. The cause may have been a fault that is over.
pub(crate) const BEHIND_TIME_MAX: Duration = Duration::from_secs(300);

/// How often a waiting call looks for permits of stalled calls. A wait of this length also makes the gateway busy.
pub(crate) const WAIT_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Waiting calls beyond which a lane that has its part of them takes no more. One device cannot have so many.
pub(crate) const WAITING_MAX: usize = 2 * CALLS_SHARED_FREELY;

/// After this time, a permit counts half against its lane.
pub(crate) const LANE_HALF_LIFE: Duration = Duration::from_millis(500);

/// One rejected terminal may return for so many calls that are answered. Their rejections then take about 6 % of a gateway's time.
pub(crate) const CALLS_PER_REJECTION: u64 = 12;
/// The rate of answers is that of the best among so many seconds with answers.
pub(crate) const ANSWER_RATE_SECONDS: usize = 5;
/// A rejection during a terminal's delay lengthens it as so many other rejected terminals would. With less, a few busy terminals keep a
/// gateway rejecting; with more, they leave it idle.
pub(crate) const REPEATED_REJECTION_WEIGHT: u32 = 2;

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
/// The most that can be configured.
pub const HOLDER_READS_PER_SECOND_MAX: u32 = 1_000_000;

/// A full budget has the reads of this time, for a burst.
pub(crate) const HOLDER_BUDGET: Duration = Duration::from_secs(2);

/// Reads about holders that a gateway serves at once. They take a few milliseconds each, so this allows thousands a second, and
/// is a ninth of the permits that terminals have at first.
pub(crate) const HOLDER_READS_AT_ONCE: u32 = 28;

/// Reads about holders are rejected while terminals use one in this many of their permits, so well before a terminal is.
pub(crate) const HOLDER_READS_SHED_PART: u32 = 2;

/// One network gets one in this many reads of the page for cards. Many phones share the address of their carrier.
pub(crate) const CARD_PAGE_NETWORK_PART: u32 = 10;

/// Open connections of the page for cards. A proxy keeps few, and a visit takes seconds.
pub(crate) const CARD_PAGE_CONNECTIONS_MAX: usize = 512;

/// The text that the page for cards may send. A card has a few hundred characters.
pub(crate) const CARD_PAGE_BODY_BYTES_MAX: usize = 2048;

/// The last sales that the page for cards shows: enough to notice one that the holder has not made.
pub(crate) const CARD_PAGE_SALES_MAX: usize = 10;

/// How long after a terminal was rejected, or had to wait, no report is read.
pub(crate) const BUSY_TIME: Duration = Duration::from_secs(2);

/// Uploads of slips that may wait in that time. Slips then get few permits, and each upload needs one before its terminal gives up.
pub(crate) const BUSY_SLIP_STREAMS_MAX: usize = 4;

/// Pauses of uploads grow while uploads are rejected more often than this. So a single rejection delays slips only by seconds.
pub(crate) const REJECTED_UPLOAD_SPACING: Duration = Duration::from_millis(250);
/// They grow so many times as fast as other delays, because after an outage every terminal tries within a minute.
pub(crate) const UPLOAD_PAUSE_FACTOR: u32 = 8;
/// The longest one. A late slip can cause a second ration, but a gateway that rejects uploads for this long would not take it sooner.
pub(crate) const UPLOAD_PAUSE_MAX: Duration = Duration::from_secs(360);

/// A gateway without idle processor time begins one slip for so many reads. A slip costs as much as six calls, so slips then take 1 % of its time.
pub(crate) const READS_PER_SLIP: u64 = 512;
/// A gateway counts as short of processor time for this long after a slow round of reads. One that takes its time from a node on the
/// same machine has few such rounds.
pub(crate) const SHORT_OF_TIME_KEPT: Duration = Duration::from_secs(60);
/// While slips wait for longer, new uploads are rejected. They would time out, and be sent again.
pub(crate) const SLIP_WAIT_MAX: Duration = Duration::from_secs(1);

// Look-ups of people.

/// Days for which a terminal gets the rules in advance. Slips of a longer outage are recorded too, but the terminal no longer knows
/// whose day it is.
pub(crate) const RULE_DAYS: usize = 14;

/// How long a terminal goes on refusing a holder on hold or a blocked card, milliseconds: for any outage during which it knows the rule.
pub(crate) const REFUSAL_HOLDS_MS: i64 = RULE_DAYS as i64 * 86_400_000;

/// Allowances of one rolling window in a verdict. They are exact through an outage of three days, even for a daily customer.
pub(crate) const ALLOWANCE_STEPS_MAX: usize = 4;

/// The household that a terminal assumes if it knows none. Seven members get as much grain in India as its poorest households. For a
/// larger one, the clerk overrules the terminal.
pub(crate) const UNKNOWN_HOUSEHOLD_MEMBERS: u16 = 7;

/// People that a device may look up without selling to them, on average. A busy shop serves one customer in ten seconds
/// or so, and serves most of those whom it looks up.
pub const LOOKUPS_PER_MINUTE_DEFAULT: u32 = 60;
/// The most that can be configured; a trial cluster has few devices at high rates.
pub const LOOKUPS_PER_MINUTE_MAX: u32 = 60_000_000;

/// A device may use up this much of its average at once: 120 people by default, a queue in front of a shop.
pub(crate) const LOOKUP_BUDGET: Duration = Duration::from_secs(120);

/// Look-ups in one budget that can still be given back, 17 bytes each: more than a whole budget of the default size.
pub(crate) const LOOKUPS_REMEMBERED: usize = 1024;

/// How often a sale looks for a free look-up while undecided sales of its device hold them all. One takes about this long.
pub(crate) const LOOKUP_WAIT_INTERVAL: Duration = Duration::from_millis(10);

/// Budgets that a gateway keeps, 250 bytes each and their look-ups. Those that are full are forgotten, so only devices that have looked up
/// somebody within two minutes need one.
pub(crate) const LOOKUP_BUDGETS_MAX: usize = 65_536;

/// A device whose look-ups are refused is logged once in this time.
pub(crate) const LOOKUP_LOG_INTERVAL: Duration = Duration::from_secs(3600);

// Paper sales.

/// Paper sales that a device may record for one day. A busy shop with one device sells to 700 people.
pub const PAPER_SALES_PER_DAY_DEFAULT: u32 = 1000;
/// The most that can be configured; a trial cluster has few devices at high rates.
pub const PAPER_SALES_PER_DAY_MAX: u32 = 1_000_000_000;

/// Counts of them that a gateway keeps, 100 bytes each: four days of 65,536 devices.
pub(crate) const PAPER_SALE_DAYS_MAX: usize = 262_144;

// Connections and calls of terminals and operators.

/// Largest message of a terminal, bytes. Usual ones are below 1 KiB.
pub(crate) const TERMINAL_MESSAGE_BYTES_MAX: usize = 64 << 10;

/// Largest message of an operator, bytes: 1,000 sites with every text at its longest.
pub(crate) const OPERATOR_MESSAGE_BYTES_MAX: usize = 4 << 20;

/// Open connections of terminals and operators unless configured otherwise: 60,000 terminals on three gateways, one of
/// which has failed. An idle connection takes up to 40 KiB, all of them 1.3 GiB.
pub const CONNECTIONS_DEFAULT: usize = 32_768;
/// The most that can be configured: more would be too much to lose at once.
pub(crate) const CONNECTIONS_MAX: usize = 262_144;

/// Memory that a gateway needs for each connection that it may accept, bytes: that of an idle connection, and half as much again
/// for calls, sites and the program itself.
pub(crate) const MEMORY_BYTES_PER_CONNECTION: usize = 60 << 10;

/// Open files of a gateway that are no connections of clients: connections to a few hundred nodes, listeners, the log.
pub(crate) const OTHER_OPEN_FILES: usize = 512;

/// Concurrent calls on one connection. A terminal has a few; the load generator runs 512 clients over 8 connections.
pub(crate) const STREAMS_PER_CONNECTION_MAX: u32 = 256;

/// Size of a request's headers, as HTTP/2 counts it: 32 bytes for each, its name and its value. Usual ones have about
/// 700 bytes, half of them the session token. In memory they can take six times as much.
pub(crate) const HEADER_BYTES_MAX: u32 = 4096;

/// Up to this size, larger headers are read, so that their call can be rejected with a reason. They are dropped at once. gRPC's own
/// libraries accept no more.
pub(crate) const HEADER_BYTES_READ_MAX: u32 = 16 << 10;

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
pub(crate) const MESSAGE_TIMEOUT: Duration = Duration::from_secs(5);

/// Time for the rest of a request of the Connect protocol that was rejected unread. Many clients send the body a round trip after the
/// headers.
pub(crate) const REJECTED_REQUEST_TIMEOUT: Duration = Duration::from_millis(500);

/// Longest unknown name in JSON that an error repeats, bytes: as long as the longest names of the contract.
pub(crate) const UNKNOWN_NAME_BYTES_MAX: usize = 24;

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

/// Mean age at which a connection ends once its calls are finished: new gateways behind a load balancer get their share
/// of the terminals after this time. 20,000 terminals then make eleven handshakes a second, a hundredth of a core.
pub(crate) const CONNECTION_AGE_MEAN: Duration = Duration::from_secs(30 * 60);
/// Different ages, 40 s apart: terminals that connected at the same moment do not all return at the same moment.
pub(crate) const CONNECTION_AGES: u32 = 15;

/// A connection that was idle for this long is pinged: many firewalls drop idle connections after a minute or more. Pings to
/// many idle terminals take time from sales.
pub(crate) const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(55);
/// A connection that does not answer a ping within this time is closed. Under overload, the answer may wait 45 s to be read.
pub(crate) const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(60);

/// An idle HTTP/1.1 connection of a terminal or till is closed after this time. A counter has a customer about every minute.
pub(crate) const TERMINAL_IDLE_MAX: Duration = Duration::from_secs(300);

/// An idle HTTP/1.1 connection of a listed reverse proxy is closed after this time, at every listener. The proxy must close it first,
/// or a request that it sends at that moment fails. Google's load balancers wait for a fixed 600 s.
pub(crate) const PROXY_IDLE_MAX: Duration = Duration::from_secs(620);

/// A gateway that cannot sell for this long asks its clients to reconnect, and repeats that at this interval. It is longer than an
/// election, and about as long as a load balancer needs to notice.
pub(crate) const UNREADY_TIME_MAX: Duration = Duration::from_secs(10);

/// Time for calls in progress when the gateway stops: more than the default deadline of a terminal, less than the
/// longest, which would delay an upgrade.
pub(crate) const DRAIN_TIMEOUT: Duration = Duration::from_secs(8);

/// Flow-control window of a terminal's or operator's connection, bytes: calls are small, so memory for many connections
/// matters more than throughput.
pub(crate) const PUBLIC_CONNECTION_WINDOW_BYTES: u32 = 1 << 20;
/// The same for one call on it.
pub(crate) const PUBLIC_STREAM_WINDOW_BYTES: u32 = 64 << 10;

// The public API.

/// Open connections of the public listener unless configured otherwise: a proxy in front keeps those of the users.
pub(crate) const PUBLIC_CONNECTIONS_DEFAULT: usize = 2048;
/// The most that can be configured.
pub(crate) const PUBLIC_CONNECTIONS_MAX: usize = 65_536;

/// In a gateway that serves terminals, the public may use a fifth of one core. So may the files of tills.
pub(crate) const PAGES_CORE_PART: u32 = 5;

/// They may be this far ahead of that pace: 40 ms of work, as when a page is loaded with all its files.
pub(crate) const PAGES_AHEAD_MAX: Duration = Duration::from_millis(200);

/// No answer takes more processor time than this. If one seems to, the process was stopped meanwhile.
pub(crate) const PAGE_TIME_MAX: Duration = Duration::from_millis(200);

/// The processor time for reading a request and sending a short answer, which cannot be measured with the answer.
pub(crate) const PAGE_TRANSFER_TIME: Duration = Duration::from_micros(30);

/// Open connections that are reserved for tills in browsers. Beyond them, tills share those of the other terminals.
pub(crate) const TILLS_CONNECTIONS_MAX: usize = 4096;

/// Open connections of an operator's browser: each window has up to six.
pub(crate) const CONSOLE_CONNECTIONS_MAX: usize = 64;

/// Open connections of a console that is served to staff: 150 browsers with six each, within the usual limit of 1,024 open files.
pub(crate) const STAFF_CONNECTIONS_MAX: usize = 900;

/// Largest request of the console's page, bytes: it sends whole program files.
pub(crate) const CONSOLE_REQUEST_BYTES_MAX: usize = 4 << 20;

/// Pause after accepting a connection failed, so that the listener does not spin.
pub(crate) const PUBLIC_ACCEPT_PAUSE: Duration = Duration::from_millis(20);

/// Time to send the head of a request. It includes the time for which a connection is idle.
pub(crate) const PUBLIC_REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// A connection whose client reads nothing of an answer for this long is closed.
pub(crate) const PUBLIC_WRITE_TIMEOUT: Duration = Duration::from_secs(20);

/// Largest head of a request, bytes: a percent-encoded address has less than 1 KiB, all headers of a browser less than
/// 4 KiB.
pub(crate) const PUBLIC_REQUEST_BYTES_MAX: usize = 16 << 10;

/// Total size of answers that clients have not read yet, bytes: forty of the longest lists, or 10,000 usual answers.
/// Above it requests are refused with a time to retry after.
pub(crate) const PUBLIC_ANSWER_BYTES_MAX: usize = 64 << 20;

/// Answers from this size on are compressed, bytes: smaller ones fit into one packet.
pub(crate) const PUBLIC_COMPRESSED_BYTES_MIN: usize = 1024;

/// `Retry-After` when the service is full, seconds.
pub(crate) const PUBLIC_RETRY_AFTER_SECONDS: u64 = 2;

/// Largest number of sites in a page of `/v1/sites`.
pub(crate) const PUBLIC_PAGE_ROWS_MAX: usize = 1000;
/// Default number of sites in a page.
pub(crate) const PUBLIC_PAGE_ROWS_DEFAULT: usize = 100;

/// Largest radius of `near`, metres: across a province, so that the nearest site of a village is found.
pub(crate) const PUBLIC_RADIUS_M_MAX: f64 = 50_000.0;
/// Default radius of `near`, metres.
pub(crate) const PUBLIC_RADIUS_M_DEFAULT: f64 = 5_000.0;

/// Longest address in a search, bytes: twice the longest in the 2020 data.
pub(crate) const PUBLIC_ADDRESS_BYTES_MAX: usize = 256;

// The public page.

/// Shortest radius around a place in which sites are listed as nearby, metres: a quarter of an hour on foot.
pub(crate) const PAGE_RADIUS_M_MIN: f64 = 1000.0;
/// Longest such radius, metres: across a large district.
pub(crate) const PAGE_RADIUS_M_MAX: f64 = 10_000.0;

/// Places of one name that are closer than this are one place, metres: the parts of a street in neighbouring districts.
pub(crate) const PAGE_PLACE_M_MIN: f64 = 5000.0;

/// Largest number of places to choose from: the districts of the largest province.
pub(crate) const PAGE_CHOICES_MAX: usize = 60;
/// Other places that are offered beside the chosen one: two lines on a phone.
pub(crate) const PAGE_ALTERNATIVES_MAX: usize = 4;
/// Sites that were asked for by name come first, with stock or without, if there are no more than this: one screen.
pub(crate) const PAGE_NAMED_SITES_MAX: usize = 6;
/// Sites with stock that are listed beyond a place that has none.
pub(crate) const PAGE_FURTHER_SITES_MAX: usize = 10;
/// Entries of an `Accept-Language` header that are read. Browsers send a handful.
pub(crate) const PAGE_ACCEPTED_LANGUAGES_MAX: usize = 32;

/// Language files of one gateway. Every till keeps them all; India has 22 scheduled languages.
pub(crate) const LANGUAGE_FILES_MAX: usize = 32;
/// One text of a language file, bytes: five times the longest English one, in a script with three bytes for each letter.
pub(crate) const LANGUAGE_TEXT_BYTES_MAX: usize = 2000;

/// Words of a search that are read: a whole address up to the number of its building has six.
pub(crate) const SEARCH_WORDS_MAX: usize = 8;
/// Words of a search outside Korea. The name of a shop with its town and region has more than a Korean address.
pub(crate) const SEARCH_PLAIN_WORDS_MAX: usize = 16;
/// Longest name of an area, Korean letters or Latin words. With the next two it bounds the work of one search.
pub(crate) const SEARCH_NAME_LETTERS_MAX: usize = 12;
/// Readings of a query's first words that are followed further.
pub(crate) const SEARCH_READINGS_MAX: usize = 16;
/// Areas with whose names a typing error is compared: all districts and quarters of Korea that have a site.
pub(crate) const SEARCH_COMMON_NAMES_MAX: usize = 8000;

/// Sites in the list: more would not fit into the first packets of the answer.
pub(crate) const PAGE_SITES_MAX: usize = 50;
/// Sites in a list for another website.
pub(crate) const PAGE_EMBEDDED_SITES_MAX: usize = 5;

/// Sites with a number on the small map.
pub(crate) const PAGE_PINS_MAX: usize = 60;
/// Sites with a dot on the small map.
pub(crate) const PAGE_DOTS_MAX: usize = 200;
/// Sites with stock that the map shows on a phone.
pub(crate) const PAGE_PINS_ON_PHONE: usize = 6;
/// The largest scale of the small map: a phone shows 600 m.
pub(crate) const PAGE_METRES_PER_PIXEL_MIN: f64 = 1.5;
/// On smaller scales, streets are too short to be drawn.
pub(crate) const PAGE_STREETS_METRES_PER_PIXEL_MAX: f64 = 8.0;

/// An answer is called old when its age exceeds this, seconds.
pub(crate) const PAGE_OLD_SECONDS: u64 = 30;

/// Stock that has not changed for a day is not sure, milliseconds: the site may have stopped reporting. Opening hours are
/// not known.
pub(crate) const PAGE_STOCK_KNOWN_MS: i64 = 24 * 60 * 60 * 1000;

/// The time of a sale, and of any change that a sale can cause, is rounded down to this, so that the time on a receipt or in a
/// history cannot be matched to a site.
pub(crate) const PUBLIC_TIME_STEP_MS: i64 = 60_000;
/// The age of a sale that has not reached its site is rounded up to this.
pub(crate) const PUBLIC_LAG_STEP_MS: u64 = 1000;
/// With levels only, the time of a change of stock is rounded down to this, so that observers cannot count single sales.
pub(crate) const PUBLIC_LEVELS_TIME_STEP_MS: i64 = 10 * 60_000;

/// Clients of the stream of changes. Each has a connection and a task, and gets every change. To serve more, put a
/// proxy in front that distributes the stream.
pub(crate) const DELTA_SUBSCRIBERS_MAX: usize = 512;

/// Changes are collected for this long before they are sent, so that several sales of a site become one.
pub(crate) const DELTA_INTERVAL: Duration = Duration::from_millis(200);

/// Changes kept for clients that reconnect, bytes: about 16,000 of 500 bytes, five seconds of the morning's load or an
/// hour of a quiet day.
pub(crate) const DELTA_BUFFER_BYTES_MAX: usize = 8 << 20;

/// If there are more changes at once than this, clients have to read the whole list again.
pub(crate) const DELTA_BATCH_MAX: usize = 4096;

/// How often clients get the age of the data, even if nothing changes.
pub(crate) const DELTA_STATUS_INTERVAL: Duration = Duration::from_secs(5);

/// The pause after a build of the indexes is as long as the build, and at most this long. During an import, the builds then leave a
/// part of the processor even to other work of low priority.
pub(crate) const INDEX_PAUSE_MAX: Duration = Duration::from_secs(2);

/// Sites that are listed, counted or rendered before other tasks run again: up to a few milliseconds.
pub(crate) const SITES_AT_ONCE_MAX: usize = 1000;

/// Largest frame of the site feed, bytes. Nodes send much smaller ones.
pub(crate) const SITE_FRAME_BYTES_MAX: usize = 16 << 20;

/// A site feed without any frame for this long is opened again; nodes send one every second.
pub(crate) const SITE_FEED_SILENCE_MAX: Duration = Duration::from_secs(10);

// Metrics.

/// Upper bounds of the histogram buckets for the duration of calls, seconds: up to [`CALL_TIMEOUT_DEFAULT`].
pub(crate) const CALL_DURATION_BUCKETS: [f64; 12] = [
    0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0,
];

/// Shortest pause between two reads of the audit log for completed backups, however often the gateway is scraped.
pub(crate) const BACKUP_CHECK_PAUSE: Duration = Duration::from_secs(5);

// The streams to nodes.

/// Commands queued or in flight to one node. Above it calls are answered `OVERLOADED`.
pub(crate) const IN_FLIGHT_PER_NODE_MAX: usize = 16_384;

/// Of these, for one shard. The commands of a shard without a majority wait until their deadlines; seven such shards
/// leave room for the others. A command takes about 50 ms, so this allows 40,000 a second.
pub(crate) const IN_FLIGHT_PER_SHARD_MAX: usize = 2048;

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
pub(crate) const REACH_INTERVAL: Duration = Duration::from_millis(500);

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
pub(crate) const LOSS_PATIENCE: Duration = Duration::from_secs(3);

/// For this time after its start, a gateway lets calls wait until it has found the cluster.
pub(crate) const START_TIME_MAX: Duration = Duration::from_secs(5);

/// A gateway that has started becomes ready without the sites of some shards when no more have arrived for this long: those shards are
/// down.
pub(crate) const SITES_SILENCE_MAX: Duration = Duration::from_secs(2);

/// How often it looks whether it has all sites, until then.
pub(crate) const SITES_CHECK_INTERVAL: Duration = Duration::from_millis(20);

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
pub(crate) const TIME_LEFT_MIN: Duration = Duration::from_millis(1);

/// While waiting for a reply: how often to check whether the shard has another leader.
pub(crate) const RECONSIDER_INTERVAL: Duration = Duration::from_millis(200);

/// Shortest pause between attempts while a shard has no leader. It doubles each time and ends early when a leader is
/// known.
pub(crate) const NO_LEADER_PAUSE_MIN: Duration = Duration::from_millis(20);
/// Longest such pause.
pub(crate) const NO_LEADER_PAUSE_MAX: Duration = Duration::from_millis(400);

/// Hints followed without a pause during one call. After an election one or two are enough; more come from nodes that
/// refer to each other.
pub(crate) const HINTS_FOLLOWED_MAX: u32 = 3;

/// Attempts at a shard whose queue is full. After three within a tenth of a second the shard is overloaded, and the
/// client should know.
pub(crate) const BUSY_ATTEMPTS_MAX: u32 = 3;
/// Pause after the first full queue; doubled after the second.
pub(crate) const BUSY_PAUSE: Duration = Duration::from_millis(25);

/// Shortest time to retry after when a shard has no leader: about the time of an election.
pub(crate) const RETRY_AFTER_UNAVAILABLE: Duration = Duration::from_millis(500);
/// Shortest time to retry after when the service is full. The longest is twice that, so that clients do not retry
/// together.
pub(crate) const RETRY_AFTER_OVERLOADED: Duration = Duration::from_millis(500);

// Slips.

/// Concurrent uploads of slips: after an outage all terminals upload at the same time, and most of them wait.
pub(crate) const SLIP_STREAMS_MAX: usize = 8192;

/// Slips of one `HandInSlips` or `RecordSlips`, by contract: about 40 KiB.
pub(crate) const SLIPS_HANDED_IN_MAX: usize = 100;

/// Slips of one upload that are being decided or whose answer is unread: enough to hide the latency of a shard, few enough to
/// leave room for others.
pub(crate) const SLIPS_AT_ONCE: usize = 64;

/// Largest slip, bytes. A valid one has about 400. Answers may quote a slip, and stay in memory until they are read.
pub(crate) const SLIP_BYTES_MAX: usize = 1024;

/// Characters of a request id that the answer repeats. A UUID has 36.
pub(crate) const ECHOED_CHARS_MAX: usize = 64;

/// Concurrent slips in the process. They can wait; customers at a counter cannot.
pub(crate) const SLIPS_UNDER_WAY_MAX: usize = 512;

/// Time to decide a slip: several elections. Afterwards it is answered as not decided and can be uploaded again.
pub(crate) const SLIP_TIMEOUT: Duration = Duration::from_secs(5);

/// How long an upload uses the keys of a device before it reads them again: slips of a device that was revoked in the
/// meantime are accepted only if an operator says so.
pub(crate) const SLIP_KEYS_KEPT: Duration = Duration::from_secs(2);

/// Device keys that an upload caches: more than any site has.
pub(crate) const SLIP_DEVICES_MAX: usize = 64;

// Operators' calls.

/// Sites of one import batch, by contract.
pub(crate) const IMPORT_BATCH_SITES_MAX: usize = 1000;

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

/// How often a gateway compares its keys and revocations with the newest that the cluster has seen. A rotation waits for it.
pub(crate) const TRUST_INTERVAL: Duration = Duration::from_secs(1);

/// Clients with an expiring certificate that a gateway names. They must fit into its report to the nodes.
pub(crate) const EXPIRING_CLIENTS_MAX: usize = 8;

/// How long such a client is named after its last call. With its new certificate, it may call another gateway.
pub(crate) const EXPIRING_CLIENT_KEPT: Duration = Duration::from_secs(600);

/// Attempts to sign in that one browser keeps, one for each tab.
pub(crate) const SIGN_IN_ATTEMPTS_MAX: usize = 8;

/// Longest name of a site, bytes.
pub(crate) const SITE_NAME_BYTES_MAX: usize = 256;
/// Shards read at the same time for a report, so that it does not slow down sales.
pub(crate) const REPORT_SHARDS_AT_ONCE: usize = 8;
/// Days of a statement by day that a site gets in one answer: a month, and about 2,000 lines at a site with the most products.
pub(crate) const STATEMENT_BY_DAY_DAYS_MAX: i32 = 31;
/// Events in one answer of the feed, shared among the shards: about half a megabyte.
pub(crate) const FEED_EVENTS_PER_CALL: u32 = 2000;
/// Shards whose feed one call reads at the same time. The largest cluster is read in a fraction of a second.
pub(crate) const FEED_SHARDS_AT_ONCE: usize = 32;
/// How long a call of the feed waits for one shard before it answers without it.
pub(crate) const FEED_READ_TIMEOUT: Duration = Duration::from_secs(1);

/// Rows that a report by days has in memory while it merges the shards, about 200 bytes each.
pub(crate) const DAY_ROWS_HELD: usize = 16_384;
/// Fewest rows of one of its pages, however many shards there are.
pub(crate) const DAY_PAGE_ROWS_MIN: usize = 16;

/// Time that the last attempt at a proposal to the system shard gets: enough for every node to say that it does not lead. An
/// attempt that runs into the deadline has an unknown outcome.
pub(crate) const PROPOSAL_TIME_MIN: Duration = Duration::from_millis(250);

/// Time for a node to report its status before it counts as unknown.
pub(crate) const NODE_STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// The status names a link whose round trips all take this long. A check needs two, and should take less than a second.
pub(crate) const SLOW_ROUND_TRIP: Duration = Duration::from_millis(400);

/// It names a disk whose syncs all take this long, as the alert does.
pub(crate) const SLOW_SYNC: Duration = Duration::from_millis(250);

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

/// How often a gateway reads its counters and reports to the nodes, milliseconds.
pub(crate) const ACTIVITY_INTERVAL_MS: u32 = 1000;

/// The time whose calls count as recent. The operators' contract names it.
pub(crate) const RECENT_TIME: Duration = Duration::from_secs(10);

/// A gateway whose last report is older counts as gone.
pub(crate) const REPORT_SILENCE_MAX: Duration = Duration::from_secs(5);

/// An archiver whose last report is older counts as missing. It reports every 5 seconds, and may have to change gateways.
pub(crate) const ARCHIVER_SILENCE_MAX: Duration = Duration::from_secs(30);

/// Places whose last reports a gateway keeps. They are part of its summary, of which nodes take 4 KiB.
pub(crate) const ARCHIVES_KEPT_MAX: usize = 2;

/// Notes in the report of an archiver, for the same reason.
pub(crate) const ARCHIVE_NOTES_MAX: usize = 3;

/// Each text in the report of an archiver, bytes, for the same reason.
pub(crate) const ARCHIVE_TEXT_BYTES_MAX: usize = 280;

/// Pause before a gateway offers its reports again to a node that has refused them, as one of an earlier release does.
pub(crate) const REPORT_REFUSED_PAUSE: Duration = Duration::from_secs(30);

/// Last calls of tills that a gateway reports to a node in a second, on average. With more tills it reports them less often.
pub(crate) const TILLS_REPORTED_PER_SECOND: usize = 1000;

/// Tills in one report. At about 110 bytes at most, they fit in a node's limit together with the whole history of calls.
pub(crate) const TILLS_PER_REPORT_MAX: usize = 4000;

/// Parts of the table of tills, each with a lock of its own. A till's first call waits only while one part is read.
pub(crate) const TILL_TABLE_PARTS: usize = 64;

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

/// Time for a shard to write a checkpoint: several elections. A verification then goes on without it.
pub(crate) const CHECKPOINT_TIMEOUT: Duration = Duration::from_secs(10);

/// Time for a replica to reach a checkpoint and hash its state: a million citizens take about a second.
pub(crate) const DIGEST_TIMEOUT: Duration = Duration::from_secs(60);

/// The same in a verification without a deadline, and for any stock audit. Nodes read with a low priority, so a busy one
/// takes ten times as long.
pub(crate) const VERIFY_READ_TIMEOUT: Duration = Duration::from_secs(600);

/// Time for a replica to reach the log entry of a backup and to open its state. A node gives up after 5 s.
pub(crate) const COPY_OPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// How often the log of each shard is read for an archiver. It adds to the lag of the archive, and each read costs the shard one
/// round of heartbeats.
pub(crate) const LOG_POLL_INTERVAL: Duration = Duration::from_secs(1);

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

/// Verifications that one gateway runs at the same time; others wait. Each has the sums of all sites in memory.
pub(crate) const VERIFICATIONS_AT_ONCE: usize = 2;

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
        SESSION_LIFETIME_MAX.as_millis() < REVOCATION_PUBLISHED_MS as u128,
        "a revoked key is reported for as long as a session with it can last"
    );
    assert!(
        SESSION_LIFETIME_MAX.as_millis() <= u32::MAX as u128,
        "a command contains the lifetime of a session as milliseconds"
    );
    assert!(
        CALLS_SHARED_FREELY < LOGINS_PER_NETWORK_MAX && 2 * SLIP_STREAMS_MAX <= OPEN_CALLS_MAX,
        "neither strangers nor uploads of slips can take the places of sales"
    );
    assert!(
        TERMINAL_MESSAGE_BYTES_MAX <= OPERATOR_MESSAGE_BYTES_MAX,
        "operators send more than terminals"
    );
    assert!(
        4 * SLIPS_UNDER_WAY_MAX <= IN_FLIGHT_PER_SHARD_MAX,
        "slips leave most of a shard's queue to online sales"
    );
    assert!(
        2 * IN_FLIGHT_PER_SHARD_MAX <= IN_FLIGHT_PER_NODE_MAX,
        "one shard must leave room for others"
    );
    assert!(
        IMPORT_BATCH_SITES_MAX
            * (SITE_NAME_BYTES_MAX + SITE_TEXT_BYTES_MAX + REGION_BYTES_MAX + 128)
            <= OPERATOR_MESSAGE_BYTES_MAX,
        "the largest batch fits into a message"
    );
    assert!(
        DAY_PAGE_ROWS_MIN <= PAGE_ROWS_MAX as usize,
        "a page has a smallest and a largest size"
    );
    assert!(
        DRAIN_TIMEOUT.as_secs() >= CALL_TIMEOUT_DEFAULT.as_secs(),
        "calls with the default deadline end before the drain does"
    );
};
