//! The limits of terminals' calls, each with its reason.

use std::time::Duration;

pub(crate) use quorate_gateway_access::limits::{ACCESS_ANSWER_TIMEOUT, ADMIN_TIMEOUT_DEFAULT};
pub(crate) use quorate_gateway_router::limits::NO_LEADER_PAUSE_MAX;

// Sessions.

/// Longest session where a site may have only so many terminals logged in. A terminal that was replaced keeps its place
/// for this long. Terminals renew their sessions after three quarters of it, so logins can fail for almost four minutes.
pub(crate) const COUNTED_SESSION_LIFETIME: Duration = Duration::from_secs(15 * 60);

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

/// How often a sale looks for a free look-up while undecided sales of its device hold them all. One takes about this long.
pub(crate) const LOOKUP_WAIT_INTERVAL: Duration = Duration::from_millis(10);

// Slips.

/// Slips of one `HandInSlips` or `RecordSlips`, by contract: about 40 KiB.
pub(crate) const SLIPS_HANDED_IN_MAX: usize = 100;

/// Slips of one upload that are being decided or whose answer is unread: enough to hide the latency of a shard, few enough to
/// leave room for others.
pub(crate) const SLIPS_AT_ONCE: usize = 64;

/// Largest slip, bytes. A valid one has about 400. Answers may quote a slip, and stay in memory until they are read.
pub(crate) const SLIP_BYTES_MAX: usize = 1024;

/// Characters of a request id that the answer repeats. A UUID has 36.
pub(crate) const ECHOED_CHARS_MAX: usize = 64;

/// Time to decide a slip: several elections. Afterwards it is answered as not decided and can be uploaded again.
pub(crate) const SLIP_TIMEOUT: Duration = Duration::from_secs(5);

/// How long an upload uses the keys of a device before it reads them again: slips of a device that was revoked in the
/// meantime are accepted only if an operator says so.
pub(crate) const SLIP_KEYS_KEPT: Duration = Duration::from_secs(2);

/// Device keys that an upload caches: more than any site has.
pub(crate) const SLIP_DEVICES_MAX: usize = 64;

// Operators' calls.

/// Sites of one import batch, by contract.
pub const IMPORT_BATCH_SITES_MAX: usize = 1000;

/// Longest name of a site, bytes.
pub const SITE_NAME_BYTES_MAX: usize = 256;

/// Days of a statement by day that a site gets in one answer: a month, and about 2,000 lines at a site with the most products.
pub(crate) const STATEMENT_BY_DAY_DAYS_MAX: i32 = 31;
/// Events in one answer of the feed, shared among the shards: about half a megabyte.
pub(crate) const FEED_EVENTS_PER_CALL: u32 = 2000;
/// Shards whose feed one call reads at the same time. The largest cluster is read in a fraction of a second.
pub(crate) const FEED_SHARDS_AT_ONCE: usize = 32;
/// How long a call of the feed waits for one shard before it answers without it.
pub(crate) const FEED_READ_TIMEOUT: Duration = Duration::from_secs(1);
