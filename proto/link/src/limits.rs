//! The limits of this crate, with their reasons.

use std::time::Duration;

/// Longest cluster id, bytes. It is part of every certificate's identity.
pub const CLUSTER_ID_BYTES_MAX: usize = 64;

/// Longest gateway or operator name, bytes.
pub const PEER_NAME_BYTES_MAX: usize = 64;

/// Longest name of a person who signs in to a console, bytes: an e-mail address, or a provider's opaque id.
pub const STAFF_NAME_BYTES_MAX: usize = 128;

/// Concurrent TLS handshakes on one listener. A handshake takes about 0.4 ms of CPU time and 30 KiB of
/// memory, which matters when 60,000 terminals connect at once.
pub const HANDSHAKES_MAX: usize = 256;

/// Time limit for one handshake, so that stalled peers free their share of [`HANDSHAKES_MAX`].
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// A peer that has sent nothing for this long may lose its place to a new connection. TLS clients send their first message
/// together with the last packet of the TCP handshake, or one lost packet later.
pub const SILENCE_MAX: Duration = Duration::from_millis(100);

/// After [`SILENCE_MAX`], the peer has this long to send its first bytes: enough for a lost packet to be sent again.
pub const FIRST_BYTES_TIMEOUT: Duration = Duration::from_secs(2);

/// If all places are taken, a handshake that has taken this long loses its own. Usual ones take two round trips.
pub const HANDSHAKE_STALLED: Duration = Duration::from_secs(1);

/// The same for a handshake whose peer has sent nothing more for this long: a slow round trip. A client gives up after
/// [`CONNECT_TIMEOUT`]. In that time, four times [`HANDSHAKES_MAX`] unfinished handshakes make room for it.
pub const HANDSHAKE_PAUSE_MAX: Duration = Duration::from_millis(400);

/// The first bits of an IPv4 address that count as one network: the addresses of a /24 usually have one owner.
pub const NETWORK_BITS_V4: u8 = 24;
/// The same for IPv6: providers assign a /56 to a customer.
pub const NETWORK_BITS_V6: u8 = 56;

/// One in so many places is kept for small networks. A network is small while it holds at most one place for so many free ones. All
/// terminals may be behind one load balancer, so this must not cost many places.
pub const KEPT_FOR_OTHERS_PART: usize = 8;

/// Default limit on open connections of one listener. Below the usual limit of 20,000 open files per process,
/// which leaves room for outgoing connections and storage.
pub const CONNECTIONS_MAX: usize = 16_384;

/// Connections that wait for their handshake, each an open file: a quarter of a gateway's usual limit. Beyond this, the oldest is closed.
pub(crate) const BACKLOG_MAX: usize = 8192;
/// Those whose clients have given up are closed after so many new ones.
pub(crate) const ACCEPTS_PER_SWEEP: u32 = 256;
/// Connections that are accepted for each handshake that begins. The operating system turns the others away, which costs nothing.
pub(crate) const ACCEPTS_PER_HANDSHAKE: usize = 8;

/// While the runtime needs longer to run each of its ready tasks once, fewer connections are read in such a round. A call takes about
/// eight rounds.
pub(crate) const ROUND_TIME_TARGET: Duration = Duration::from_millis(20);
/// The fewest reads of a round. Their calls share the frames to the nodes.
pub(crate) const READS_PER_ROUND_MIN: u32 = 8;
/// The most: further ones would make no frame cheaper.
pub(crate) const READS_PER_ROUND_MAX: u32 = 256;
/// A TLS handshake costs as much as reading and serving so many calls.
pub(crate) const READS_PER_HANDSHAKE: u32 = 3;
/// Handshakes that may begin together in any round. One at a time, a small gateway needed a sixth longer to reconnect its terminals.
pub(crate) const HANDSHAKES_TOGETHER: usize = 16;
/// The weight of a class of connections, unless the server sets another.
pub(crate) const CLASS_WEIGHT: f64 = 2.0;
/// The same for handshakes and connections without a class together.
pub(crate) const NEW_CONNECTIONS_WEIGHT: f64 = 0.5;
/// While handshakes are slowed, one begins for so many reads: a sixteenth of the time.
pub(crate) const READS_PER_SLOWED_HANDSHAKE: u64 = 48;
/// Reads of a connection that may go ahead in a row. After a check without a sale, the next check takes one, and its sale needs another.
pub(crate) const READS_AHEAD_MAX: u8 = 2;
/// A connection that has waited this long is deferred, if its client allows that. A gateway rejects calls that are read much later.
pub(crate) const READ_WAIT_BEFORE_DEFERRAL: Duration = Duration::from_millis(700);
/// Deferred connections get one in so many turns of their class, and those that no other connection wants.
pub(crate) const TURNS_PER_DEFERRED_READ: u64 = 8;
/// A deferred connection is read after this time, however many others wait.
pub(crate) const DEFERRAL_MAX: Duration = Duration::from_secs(45);
/// After this time, its client tests it like any silent connection.
pub(crate) const DEFERRAL_BELIEVED: Duration = Duration::from_secs(60);
/// A client whose bytes have waited for longer is about to give up: ours then tests its connection.
pub(crate) const READ_WAIT_MAX: Duration = Duration::from_millis(2800);
/// A call that begins within this time of a read is taken to have arrived with it: several rounds.
pub(crate) const READ_WAIT_KEPT: Duration = Duration::from_millis(300);

/// Accepted connections that the server has not taken yet. A longer queue would only hide a slow server.
pub const ACCEPTED_QUEUE_MAX: usize = 64;

/// Pause after `accept` failed, for example because the process is out of file descriptors. Without it the
/// accept loop would spin.
pub const ACCEPT_BACKOFF: Duration = Duration::from_millis(20);

/// Longest header of the PROXY protocol, bytes. Its addresses take at most 232; the rest is for extensions, which are skipped.
pub const PROXY_HEADER_BYTES_MAX: usize = 4096;

/// Time for a proxy to send that header: enough for a lost packet to be sent again.
pub const PROXY_HEADER_TIMEOUT: Duration = Duration::from_secs(3);

/// Connections of one listener that wait for that header, each an open file. If there are so many and all are silent for
/// [`SILENCE_MAX`], they are closed.
pub const PROXY_HEADERS_AWAITED_MAX: usize = 128;

/// Peers of one listener that are named in the log for the same mistake in forwarding. Anybody can send such headers.
pub const PROXY_WARNINGS_MAX: usize = 16;

/// TLS session tickets that a client keeps. All gateways have the same name, so they share these, and the newest is used
/// first. A terminal has one or two connections.
pub const TICKETS_KEPT_MAX: usize = 8;

/// Default limit for the TCP connection and the TLS handshake together.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Time for the TCP connection of a patient client. The operating system repeats its attempts ever more rarely, so a longer time would
/// delay the connection after a broken line is repaired.
pub(crate) const PATIENT_TCP_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for all of its connecting. A waiting connection costs a busy server nothing, and a new one costs as much as a call.
pub(crate) const PATIENT_CONNECT_TIMEOUT: Duration = Duration::from_secs(120);

/// A connection waits this long for a look-up before it uses the last known addresses. A name server that works is faster.
pub const LOOKUP_GRACE: Duration = Duration::from_millis(100);

/// An address that left a connection unanswered is tried last for this long. Terminals reconnect every half hour.
pub const SILENT_ADDRESS_AVOIDED: Duration = Duration::from_secs(3600);

/// Log lines that wait for their destination, bytes: some thousand lines, which bridge the restart of a log shipper.
pub const LOG_QUEUE_BYTES_MAX: usize = 1 << 20;

/// How long a process that ends or panics waits for the destination of its log.
pub const LOG_FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// Open connections for metrics and probes. Each ends after one answer; one that is still open when this many later ones have
/// arrived is closed.
pub const METRICS_CONNECTIONS_MAX: usize = 64;

/// Longest duration of such a connection.
pub const METRICS_CONNECTION_TIME_MAX: Duration = Duration::from_secs(60);

/// Pause after `accept` failed on the listener for metrics. Each failure is logged.
pub const METRICS_ACCEPT_PAUSE: Duration = Duration::from_secs(1);

/// How often a process that serves metrics tests whether its worker threads run. A block is measured up to this much too short.
pub(crate) const WORKER_WATCH_INTERVAL: Duration = Duration::from_millis(50);

/// Shorter blocks are not counted: the operating system can delay a thread as long.
pub(crate) const WORKER_BLOCKED_MIN: Duration = Duration::from_millis(10);

/// Different causes that are logged while one peer cannot be reached. An outage has two or three, such as a lost connection, a
/// refused one, and an expired certificate.
pub const CAUSES_LOGGED_MAX: usize = 8;

/// Spans that wait to be exported, about 300 bytes each. Further ones are dropped.
pub const SPANS_QUEUED_MAX: usize = 8192;

/// Spans in one message to their receiver, which then has about 400 KiB. Receivers usually accept 4 MiB.
pub const SPANS_PER_EXPORT_MAX: usize = 2048;

/// Pause between two such messages. With [`SPANS_PER_EXPORT_MAX`], it bounds the processor time of exports.
pub const SPAN_EXPORT_PAUSE: Duration = Duration::from_millis(200);

/// Time for the receiver to accept a message, connecting included. Afterwards its spans are dropped.
pub const SPAN_EXPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// Least time between two warnings about dropped spans.
pub const SPAN_WARNING_INTERVAL: Duration = Duration::from_secs(600);

/// Operators are warned this long before a certificate expires: enough to have an authority replaced everywhere.
pub const EXPIRY_WARNING: Duration = Duration::from_secs(30 * 24 * 3600);

/// How often they are warned in the log.
pub const EXPIRY_WARNING_INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// A scheme and number are padded to this many bytes before sealing. The longest scheme has 24 bytes and the
/// longest number 32; the rest lets mistyped numbers reach the gateway, which reports what is wrong.
pub const SEALED_TEXT_BYTES: usize = 96;

/// The same for a card, which has at most 200 bytes.
pub const SEALED_CARD_TEXT_BYTES: usize = 224;

/// While a CPU limit throttles a process, a compaction gets this part of its time, as it would by its low priority on a busy core.
pub(crate) const BACKGROUND_PART: u32 = 10;
/// The use of the processor is the mean over this time, so that one flush or compaction does not make a process look busy.
pub(crate) const PROCESSOR_READING_INTERVAL: Duration = Duration::from_secs(5);
/// A process counts as throttled for this long after the kernel has paused it: longer than the kernel's default period of 100 ms.
pub(crate) const THROTTLED_TIME: Duration = Duration::from_millis(120);
/// A compaction that is over its part sleeps for this long before it checks again.
pub(crate) const BACKGROUND_PAUSE: Duration = Duration::from_millis(40);
/// After so many such pauses it takes a step anyway, so that it notices when its database is closed.
pub(crate) const BACKGROUND_PAUSES_MAX: u32 = 25;

const _: () = assert!(
    HANDSHAKES_MAX < CONNECTIONS_MAX,
    "every handshake is on an open connection"
);
const _: () = assert!(
    ACCEPTED_QUEUE_MAX <= HANDSHAKES_MAX,
    "at most HANDSHAKES_MAX connections can finish at once"
);
const _: () = assert!(
    4 * HANDSHAKE_PAUSE_MAX.as_millis() < CONNECT_TIMEOUT.as_millis(),
    "stalled handshakes make room before a new client gives up"
);
