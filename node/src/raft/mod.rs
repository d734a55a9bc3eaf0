//! Consensus: one Raft group per shard, all on one log committer and one storage engine.
//!
//! The only module that uses openraft. Others use a group through [`Group`].
//!
//! Invariants: votes and entries are acknowledged only after they are synced; the log is never purged past the durable
//! applied index; replica ids are unique within a group and never reused; if the outcome of a proposal is not known, it
//! is reported as unknown and never as failed.

mod check_quorum;
mod checkpoints;
mod codec;
mod committed;
pub mod decoders;
mod election;
mod group;
mod handover;
mod inbound;
mod log;
mod members;
mod merge;
mod network;
mod observe;
#[cfg(test)]
mod openraft_suite_tests;
mod options;
mod peer;
mod repair;
mod replica_state;
mod replica_stats;
mod retention;
mod runtime;
mod send_window;
mod site_cache;
mod sleep;
mod snapshot;
mod split;
mod state_machine;
mod stopped;
mod types;
mod vitals;

pub(crate) use checkpoints::CheckpointError;
pub(crate) use codec::AppliedPoint;
pub(crate) use election::Duty;
pub(crate) use group::{CheckedProposal, Group, GroupParts, Pending, Proposed, ReadRefused};
pub(crate) use handover::WaitingHandover;
pub(crate) use inbound::{FindGroup, Inbound, receive_snapshot};
pub(crate) use members::{MemberChange, Members};
pub(crate) use merge::{merge_frozen, merge_logs};
pub use observe::{LogPosition, ObservedEntry, ObservedReplica, ObservedState};
pub use peer::PeerUnreachable;
pub(crate) use peer::{NO_REPLICA, PeerNetwork, PeerSession, Route, SessionSender, SessionUse};
pub(crate) use repair::FirstEntries;
pub use replica_stats::OutboxBounds;
pub(crate) use replica_stats::{SiteChanges, SiteSubscription};
pub(crate) use send_window::SendWindow;
pub use snapshot::SnapshotRefused;
pub(crate) use snapshot::SnapshotThrottle;
pub(crate) use split::prepared_replica;
pub(crate) use stopped::{last_entry, pending_splits, read_to_last_entry};
pub(crate) use types::{Applied, MemberAddress};
pub(crate) use vitals::Vitals;
