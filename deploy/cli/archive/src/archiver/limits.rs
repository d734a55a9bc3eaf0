//! The limits of the archiver, each with its reason.

use std::time::Duration;

/// How often a segment is stored. With the gateway's polling, the archive is up to 4 s behind, and the time of one upload. Stores
/// charge for each request.
pub(super) const SEGMENT_INTERVAL: Duration = Duration::from_secs(3);

/// Entries that wait in memory for a slow store, bytes: some hundred thousand sales. Beyond that, only the logs of the nodes have
/// them, and those are purged as usual.
pub(super) const WAITING_BYTES_MAX: usize = 64 << 20;

/// A gateway sends a message every second. One that is silent for this long is given up.
pub(super) const GATEWAY_SILENCE_MAX: Duration = Duration::from_secs(5);

/// The call for the log is made anew after this time, with the certificate that the files have then.
pub(super) const FOLLOW_TIME_MAX: Duration = Duration::from_secs(3600);

/// The pause after a first failure. It doubles with each further one.
pub(super) const RETRY_PAUSE_FIRST: Duration = Duration::from_millis(500);

/// The longest pause before the cluster or the store is tried again: far less than nodes keep their logs.
pub(super) const RETRY_PAUSE_MAX: Duration = Duration::from_secs(5);

/// The longest pause before a base backup is tried again. Each attempt reads shards, and is in the audit log.
pub(super) const BASE_RETRY_PAUSE_MAX: Duration = Duration::from_secs(900);

/// How often the archiver checks whether a base backup is due, or entries have room again.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// With a larger lag, the archiver is not ready, and begins no base backup: a shard or the store does not answer.
pub(super) const READY_LAG_MAX: Duration = Duration::from_secs(30);

/// After the signal to end, the time to store one more segment.
pub(super) const END_TIME_MAX: Duration = Duration::from_secs(10);

/// Time for some gateway to accept the call for the log.
pub(super) const OPEN_TIME_MAX: Duration = Duration::from_secs(20);

/// While nothing is committed, the pause between two segments doubles up to this: 43,200 files a month. Such a segment only says
/// that nothing has happened, so that a restore can name a later instant.
pub(super) const IDLE_SEGMENT_INTERVAL_MAX: Duration = Duration::from_secs(60);

/// How often the archiver reports to a gateway, and asks for the names of its keys.
pub(super) const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// A proof counts for its interval and this much longer: the next one may have to wait for a slow store.
pub(super) const PROOF_OVERDUE_MAX: Duration = Duration::from_secs(600);

/// Before its first segment, an archiver watches the logs of other clusters for at least this long: two of their segments.
pub(super) const TENANTS_WATCHED_MIN: Duration = Duration::from_secs(7);

/// A log that has grown counts as alive for this long. That of an idle cluster grows twice in that time.
pub(super) const TENANT_ALIVE_TIME: Duration = Duration::from_secs(150);

/// Pause before a prune that has failed is repeated. Each reads the manifests of all backups.
pub(super) const PRUNE_RETRY_PAUSE: Duration = Duration::from_mins(15);
