//! The limits of the gateway's listeners and its configuration, each with its reason.

use std::time::Duration;

use quorate_proto::limits::{REGION_BYTES_MAX, REVOCATION_PUBLISHED_MS, SITE_TEXT_BYTES_MAX};

pub(crate) use quorate_gateway_access::limits::{
    CALL_TIMEOUT_DEFAULT, CONNECTIONS_MAX, MESSAGE_TIMEOUT, TERMINAL_MESSAGE_BYTES_MAX,
};
pub(crate) use quorate_gateway_api::limits::{IMPORT_BATCH_SITES_MAX, SITE_NAME_BYTES_MAX};
pub(crate) use quorate_gateway_http::limits::{DRAIN_TIMEOUT, PROXY_IDLE_MAX};

// Sessions.

/// Longest session that a configuration may ask for. A token cannot be revoked.
pub(crate) const SESSION_LIFETIME_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
/// Shortest such session. With less, terminals would log in all day.
pub(crate) const SESSION_LIFETIME_MIN: Duration = Duration::from_secs(60);

// Admission.

/// The most that can be configured.
pub const HOLDER_READS_PER_SECOND_MAX: u32 = 1_000_000;

/// Open connections of the page for cards. A proxy keeps few, and a visit takes seconds.
pub(crate) const CARD_PAGE_CONNECTIONS_MAX: usize = 512;

/// The text that the page for cards may send. A card has a few hundred characters.
pub(crate) const CARD_PAGE_BODY_BYTES_MAX: usize = 2048;

/// The last sales that the page for cards shows: enough to notice one that the holder has not made.
pub(crate) const CARD_PAGE_SALES_MAX: usize = 10;

// Look-ups of people.

/// The most that can be configured; a trial cluster has few devices at high rates.
pub const LOOKUPS_PER_MINUTE_MAX: u32 = 60_000_000;

// Paper sales.

/// The most that can be configured; a trial cluster has few devices at high rates.
pub const PAPER_SALES_PER_DAY_MAX: u32 = 1_000_000_000;

// Connections and calls of terminals and operators.

/// Largest message of an operator, bytes: 1,000 sites with every text at its longest.
pub(crate) const OPERATOR_MESSAGE_BYTES_MAX: usize = 4 << 20;

/// Memory that a gateway needs for each connection that it may accept, bytes: that of an idle connection, and half as much again
/// for calls, sites and the program itself.
pub(crate) const MEMORY_BYTES_PER_CONNECTION: usize = 60 << 10;

/// Open files of a gateway that are no connections of clients: connections to a few hundred nodes, listeners, the log.
pub(crate) const OTHER_OPEN_FILES: usize = 512;

/// Concurrent calls on one connection. A terminal has a few; the load generator runs 512 clients over 8 connections.
pub(crate) const STREAMS_PER_CONNECTION_MAX: u32 = 256;

/// Up to this size, larger headers are read, so that their call can be rejected with a reason. They are dropped at once. gRPC's own
/// libraries accept no more.
pub(crate) const HEADER_BYTES_READ_MAX: u32 = 16 << 10;

/// Longest unknown name in JSON that an error repeats, bytes: as long as the longest names of the contract.
pub(crate) const UNKNOWN_NAME_BYTES_MAX: usize = 24;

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

/// Flow-control window of a terminal's or operator's connection, bytes: calls are small, so memory for many connections
/// matters more than throughput.
pub(crate) const PUBLIC_CONNECTION_WINDOW_BYTES: u32 = 1 << 20;
/// The same for one call on it.
pub(crate) const PUBLIC_STREAM_WINDOW_BYTES: u32 = 64 << 10;

// The public API.

/// The most that can be configured.
pub(crate) const PUBLIC_CONNECTIONS_MAX: usize = 65_536;

/// Open connections that are reserved for tills in browsers. Beyond them, tills share those of the other terminals.
pub(crate) const TILLS_CONNECTIONS_MAX: usize = 4096;

// Operators' calls.

/// Verifications that one gateway runs at the same time; others wait. Each has the sums of all sites in memory.
pub(crate) const VERIFICATIONS_AT_ONCE: usize = 2;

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
        TERMINAL_MESSAGE_BYTES_MAX <= OPERATOR_MESSAGE_BYTES_MAX,
        "operators send more than terminals"
    );
    assert!(
        IMPORT_BATCH_SITES_MAX
            * (SITE_NAME_BYTES_MAX + SITE_TEXT_BYTES_MAX + REGION_BYTES_MAX + 128)
            <= OPERATOR_MESSAGE_BYTES_MAX,
        "the largest batch fits into a message"
    );
    assert!(
        DRAIN_TIMEOUT.as_secs() >= CALL_TIMEOUT_DEFAULT.as_secs(),
        "calls with the default deadline end before the drain does"
    );
};
