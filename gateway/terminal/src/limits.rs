//! Every limit of this crate, with its reason.

use std::time::Duration;

/// How long to wait for a gateway before selling on paper. An election takes about a second and a half, and a customer
/// is waiting.
pub const ONLINE_PATIENCE: Duration = Duration::from_secs(4);

/// So many measured round trips are added to the wait: one to notice a dead connection, two to connect, two to log in, and one to sell.
pub const ROUND_TRIPS_OF_A_SALE: u32 = 6;

/// The longest wait that results. With [`OUTAGE_BELIEVED`], the ledger is asked again at most 30 s after a break.
pub const SLOW_LINE_PATIENCE_MAX: Duration = Duration::from_secs(15);

/// A journal notes the round trip when it has changed by this much. Not every sale is worth a write.
pub const ROUND_TRIP_NOTED: Duration = Duration::from_millis(250);

/// How long a program waits for another one that [shares](crate::SharedJournal::released_while_waiting) its journal. The other one may have to read
/// a full journal and write it again.
pub const JOURNAL_WAIT_MAX: Duration = Duration::from_secs(5);

/// For this long after an attempt that found no gateway, sales go on paper at once. A sale on paper is not checked, so the time is short.
pub const OUTAGE_BELIEVED: Duration = Duration::from_secs(15);

/// Slips in one stream. A stream that breaks causes at most this many repetitions.
pub const HAND_IN_BATCH: usize = 256;

/// Sales whose slips or corrections are uploaded after one online answer. At 40 kbit/s they leave the line within 2 s.
pub const UPLOAD_BATCH: usize = 16;

/// A stream of slips is given up after this long without an answer. A gateway answers each slip within 5 s.
pub const HAND_IN_PATIENCE: Duration = Duration::from_secs(10);

/// A journal is compacted once it is longer than this, bytes: about 700 slips, the busiest day of one terminal.
pub const COMPACT_ABOVE_BYTES: u64 = 256 << 10;

/// Settled slips that a compacted journal keeps: the 1,000 that a device may record in a day by default, for 35 days. They take
/// about 20 MB.
pub const SETTLED_KEPT: usize = 35_000;

/// How long after its sale a settled slip is kept, milliseconds: as long as a cluster that has lost it can record it again.
pub const SETTLED_KEPT_MS: i64 = quorate_proto::limits::RETENTION_MS;

/// How long an acknowledged settlement or void of an online sale is kept with its sealed ID, milliseconds: enough for a restore from
/// the daily backup before the last one.
pub const CORRECTION_KEPT_MS: i64 = 2 * 86_400_000;

/// The most by which a slip or a correction is kept longer than that, milliseconds. Removing one rewrites the journal.
pub const EXPIRY_DELAY_MS: i64 = 3_600_000;

/// Largest record of a journal, bytes: a slip has about 400. A longer length is damage.
pub const RECORD_BYTES_MAX: usize = 16 << 10;

/// Largest journal that is read, bytes: more than half a million waiting slips. A longer file is something else.
pub const JOURNAL_BYTES_MAX: u64 = 256 << 20;

/// The rules of one program that a journal keeps, bytes. Those of 14 days usually have about 2,000.
pub const RULES_BYTES_MAX: usize = RECORD_BYTES_MAX - 64;

/// Stored rules are read again after this long, milliseconds: an operator may have changed them.
pub const RULES_FRESH_MS: i64 = 3_600_000;

/// The most by which reading the rules, or asking for the cluster's history, delays the answer to an online sale, beyond a round trip.
/// The longest rules take this long at 40 kbit/s.
pub const RULES_PATIENCE: Duration = Duration::from_millis(3_500);

/// Programs that a journal remembers: as many as fit into a record, at 66 bytes each.
pub const PROGRAMS_KEPT: usize = (RECORD_BYTES_MAX - 1) / 66;

/// How long the slip of a sale with `or_less` waits for its settlement before it is uploaded as authorised, milliseconds. Filling the
/// tank of a lorry takes less than ten minutes.
pub const PUMPING_MS: i64 = 30 * 60_000;

/// A clock that differs from the ledger's by less is right, milliseconds: an answer can take several seconds.
pub const CLOCK_TOLERANCE_MS: i64 = 10_000;

/// A journal notes the first answer in each step of this length, milliseconds. In every time zone, a day begins with a new step. So
/// the noted answer is of the same day as the last one.
pub(crate) const CLOCK_NOTED_STEP_MS: i64 = 15 * 60_000;

/// A clock that somebody has set by hand is this close to the true time, milliseconds.
pub(crate) const CLOCK_SET_WITHIN_MS: i64 = 5 * 60_000;

/// A monotonic clock drifts by less than its count divided by this.
pub(crate) const CLOCK_DRIFT_DIVISOR: i64 = 1000;

/// A clock that was slower than this counts as set right once it has passed the last answer, milliseconds. Correcting it again could
/// open a later ration.
pub(crate) const CLOCK_SLOW_MS_MAX: i64 = 86_400_000;

/// A clock that shows a longer time since the last answer was not set right, milliseconds. The stored rules end then.
pub(crate) const CLOCK_SET_AFTER_MS_MAX: i64 = 14 * 86_400_000;

/// A clock that shows a longer time since the last answer is wrong, milliseconds.
pub(crate) const OUTAGE_MS_MAX: i64 = 366 * 86_400_000;

/// 1 January 2020, Unix milliseconds. A clock that shows less has lost its time.
pub const CLOCK_MS_MIN: i64 = 1_577_836_800_000;

const _: () = assert!(
    ONLINE_PATIENCE.as_millis() < CLOCK_TOLERANCE_MS as u128,
    "a slow answer is no sign of a wrong clock"
);
