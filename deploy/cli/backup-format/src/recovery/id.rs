//! The id of a base with a part of its log. A cluster that is being restored remembers nothing else, so the id says which they are:
//!
//! ```text
//! the first bytes of the base's id (4) ‖ the first segment that was not read (6) ‖ a hash of the last entry of each shard (6)
//! ```

use quorate_proto::{backup::BackupId, encoding};
use sha2::{Digest as _, Sha256};

use super::log::ArchivedLog;

pub(super) fn of_log(base: BackupId, log: &ArchivedLog) -> BackupId {
    let hash = Sha256::digest(encoding::encode(&(base, &log.last_indexes)));
    let mut id = [0; 16];
    id[..4].copy_from_slice(&base.bytes()[..4]);
    id[4..10].copy_from_slice(&log.next_segment.to_be_bytes()[2..]);
    id[10..].copy_from_slice(&hash[..6]);
    BackupId::new(id)
}

/// True also for the id of the base itself.
pub(super) fn may_be_based_on(id: BackupId, base: BackupId) -> bool {
    id.bytes()[..4] == base.bytes()[..4]
}

pub(super) fn next_segment(id: BackupId) -> u64 {
    let mut number = [0; 8];
    number[2..].copy_from_slice(&id.bytes()[4..10]);
    u64::from_be_bytes(number)
}
