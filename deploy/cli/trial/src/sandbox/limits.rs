//! The sizes and times of the sandbox, with their reasons.

use std::time::Duration;

/// Data shards. Few start quickly, and a terminal cannot tell how many there are.
pub(super) const SHARDS: u32 = 2;

/// Units that each customer asks for: half of the ration, so that a sale that is recorded twice is not denied.
pub(super) const QUANTITY: u32 = 1;

/// What a customer at a pump asks for: half of the ration, for the same reason.
pub(super) const ASKED_LITRES: u32 = 5;

/// What is pumped: less, and with every decimal, so that a sale that is not settled or is rounded differs.
pub(super) const PUMPED_MILLILITRES: u32 = 3125;

/// For one of the sandbox's own calls to its cluster.
pub(super) const CALL_TIME_MAX: Duration = Duration::from_secs(20);

/// How long a command may take for one customer, its start included, or to upload its slips and end.
pub(super) const ANSWER_TIME_MAX: Duration = Duration::from_secs(30);

/// A longer line of a command's output is read in pieces, bytes.
pub(super) const LINE_BYTES_MAX: u64 = 64 << 10;

/// How long a terminal may go on selling on paper after the gateways have returned.
pub(super) const RECOVERY_TIME_MAX: Duration = Duration::from_secs(20);

/// Customers that it gets meanwhile, at least: a person may need all of that time for one.
pub(super) const RECOVERY_CUSTOMERS_MIN: usize = 3;

/// The pause between them.
pub(super) const RECOVERY_PAUSE: Duration = Duration::from_secs(1);

/// How often a terminal is asked to upload its slips: the first upload is not decided, and one more may fail by chance.
pub(super) const UPLOAD_ROUNDS_MAX: usize = 3;

/// The retry-after delay of `OVERLOADED`: short enough to wait for with a customer at the counter.
pub(super) const OVERLOAD_DELAY: Duration = Duration::from_secs(2);

/// The overload ends a little before that, because timers are not exact.
pub(super) const OVERLOAD_TIME: Duration = Duration::from_millis(1900);

/// Another call that arrives this soon after `OVERLOADED` may have been sent before the terminal had the answer.
pub(super) const IN_FLIGHT_TIME_MAX: Duration = Duration::from_millis(250);

/// The retry-after delay of `TOO_MANY_LOOKUPS`: too long for most terminals, so that they must choose what to do instead.
pub(super) const LOOKUP_DELAY: Duration = Duration::from_secs(6);

/// How long a late answer takes: longer than a clerk likes to wait, and shorter than the deadline that the protocol advises.
pub(super) const LATE_ANSWER_TIME: Duration = Duration::from_millis(2500);

/// How often the sandbox asks whether something has happened: a port is free again, a revocation has arrived.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Observations that the report lists for one rule. A terminal that retries in a loop causes thousands.
pub(super) const OBSERVATIONS_MAX: usize = 3;

const _: () = assert!(
    OVERLOAD_TIME.as_millis() < OVERLOAD_DELAY.as_millis(),
    "a terminal that waits is not rejected again"
);
const _: () = assert!(
    quorate_terminal::limits::OUTAGE_BELIEVED.as_millis() < RECOVERY_TIME_MAX.as_millis(),
    "our own library recovers in time"
);
