//! The replicas on this node, the request queues of their shards, and the tasks that serve them.
//!
//! `replica_set` opens the replicas, which `hosted` lists on the disk. Each shard has a `request_queue`: `proposer`
//! turns queued commands into log entries, and `reader` answers queued queries, both at the shard's `pace`; `denied_checks` counts
//! those that turn people away. `outbox_relay` delivers sales to the
//! shards of their sites, and `flusher` makes applied state durable. `heartbeats` keeps the leadership of all groups, and
//! `handover` gives it to other nodes. `majority` reports shards that have none. `sweeper` and `log_expiry` erase
//! old rows and log entries, and `set_aside` counts the records that wait for an operator.

mod denied_checks;
mod flusher;
mod handover;
mod heartbeats;
mod hosted;
mod log_expiry;
mod majority;
mod outbox_relay;
mod pace;
mod policy;
mod proposer;
mod reader;
mod replica_set;
mod request_queue;
mod set_aside;
mod sweeper;
mod upkeep;

pub(crate) use flusher::run_flusher;
pub(crate) use handover::run_leadership_guard;
pub(crate) use heartbeats::{run_heartbeats, run_reconnections};
pub(crate) use hosted::{Hosted, stored_shards};
pub(crate) use log_expiry::run_log_expiry;
pub(crate) use majority::{ShardHealth, run_majority_watch};
pub(crate) use outbox_relay::{ShardDelivery, deliver_locally, run_outbox_relays};
pub(crate) use reader::answer_unconfirmed;
pub(crate) use replica_set::{Leaders, ReplicaSet};
pub(crate) use request_queue::{PendingCommand, PendingQuery, ReplyTo};
pub(crate) use set_aside::{records_set_aside, run_set_aside_watch};
pub(crate) use sweeper::run_sweeper;
pub use upkeep::Upkeep;
