//! Deliberate bugs of the simulated disk and network, to show that the invariants find them.
//!
//! The simulated engine and the calls between nodes act on them. `make mutants` runs seeds with these bugs, and with bugs of the
//! product itself, which `tests/faults/mutants/product.patch` adds to a copy of the sources.

use quorate_core::keys::raft::{LogKind, parse};
use quorate_node::seams::RowOp;

/// A deliberate bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// Log entries are acknowledged before they are synced.
    UnsyncedLog,
    /// Votes are sent before they are synced.
    UnsyncedVote,
    /// A flush reports success without flushing, so the log is purged too early.
    MissingFlush,
    /// The log is silently truncated at a damaged entry.
    TruncatedLog,
    /// The marker of a snapshot installation is not written, so a restart does not complete it.
    TornSnapshot,
    /// Outbox rows whose delivery failed count as delivered.
    LostDelivery,
}

impl Bug {
    /// Every bug with its name.
    pub const ALL: &[(&str, Bug)] = &[
        ("unsynced-log", Bug::UnsyncedLog),
        ("unsynced-vote", Bug::UnsyncedVote),
        ("missing-flush", Bug::MissingFlush),
        ("truncated-log", Bug::TruncatedLog),
        ("torn-snapshot", Bug::TornSnapshot),
        ("lost-delivery", Bug::LostDelivery),
    ];

    /// The bug with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let found = Self::ALL.iter().find(|(known, _)| *known == name);
        found.map(|(_, bug)| *bug)
    }

    /// Changes a write to the log as this bug does. Returns whether the write may still be synced.
    pub(crate) fn spoil(self, rows: &mut Vec<RowOp>) -> bool {
        let put = |row: &RowOp| match row {
            RowOp::Put(key, _) => parse(key).map(|(_, kind)| kind),
            RowOp::Delete(_) => None,
        };
        if self == Self::TornSnapshot {
            rows.retain(|row| put(row) != Some(LogKind::Installing));
        }
        !rows.iter().filter_map(put).any(|kind| {
            matches!(
                (self, kind),
                (Self::UnsyncedLog, LogKind::Entry(_)) | (Self::UnsyncedVote, LogKind::Vote)
            )
        })
    }
}
