//! Brings this node's replicas in line with the cluster view.
//!
//! The system shard decides which node holds which replica, which range a shard owns and which programs apply; the
//! cluster view publishes these decisions. This module compares the view with what is here and takes the next step:
//!
//! * `plan` decides. It is pure: view and local facts in, steps out.
//! * `founding` creates the system shard of a new cluster and its first view.
//! * `registration` registers this node and its disk at every start, once others have found it at its `address`. If the
//!   disk was replaced, the system shard assigns new replicas, which arrive here with the next view.
//! * `node` creates the replicas that the view places here, and deletes those that were replaced.
//! * `reconciler` carries out the steps that a shard's leader takes for its group: members, leadership, range and
//!   programs. It reports what the system shard waits for.
//! * `merge` replaces the replicas of two shards by that of a new one.
//! * `repair` starts a shard again with one replica, after an operator has given up the others.
//! * `silence` reports nodes that do not answer, so that they are avoided and in the end replaced.
//! * `completion` adds to the view what a new cluster version or a new build brings.
//! * `growth` reports shards that should be split, and `leaders` returns shards to their preferred leaders.
//!
//! Invariants: every step can be repeated, so an interrupted one is taken again by the same node or the next leader;
//! no replica is created from a view that does not know this node's current disk; none is deleted before its group has
//! committed members without it, a repair has given it up, or a majority has the shard into which it is merged.

mod address;
mod completion;
mod founding;
mod growth;
mod leaders;
mod merge;
#[cfg(test)]
mod model_tests;
mod node;
mod pace;
mod plan;
mod reconciler;
mod registration;
mod repair;
mod silence;

pub(crate) use completion::run_view_completion;
pub(crate) use founding::run_founding;
pub(crate) use growth::run_growth_watch;
pub(crate) use leaders::run_leader_balance;
pub(crate) use merge::run_merges;
pub(crate) use node::run_replica_placement;
pub(crate) use reconciler::{catch_up, start_reconciler};
pub(crate) use registration::run_registration;
pub(crate) use silence::run_silence_watch;
