//! A node: replicas of many shards, on one storage engine and one log committer.
//!
//! A request passes through these modules: `transport` receives it, `serve` decodes it, `shard` queues it, `raft`
//! replicates it, `quorate_core` decides it, and `storage` writes the result. Modules depend on each other only in this
//! order. `links` sends messages to other nodes, `clock` compares the nodes' clocks, `health` judges this node and
//! `contacts` the others, `system` follows the cluster view and its `version`, and `placement` creates and moves replicas.
//! `monitor` reads `metrics` and `readiness` for scrapes and probes. `gateways` keeps what gateways report.
//! [`migrate`] converts the disks of an earlier format.
//!
//! The node reads no files outside its data directory and no environment variables, and has no global state. Clock,
//! random generator, task spawner and certificates are passed in; [`seams`] lists what a simulator replaces.

#![forbid(unsafe_code)]

mod admission;
mod calls;
mod clock;
mod config;
mod contacts;
mod error;
mod failure;
mod gateways;
mod health;
mod latency;
mod limits;
mod links;
mod mending;
mod metrics;
pub mod migrate;
mod monitor;
mod placement;
pub mod preflight;
mod raft;
mod readiness;
mod run;
mod running;
pub mod seams;
mod serve;
mod shard;
mod stopped;
mod storage;
mod system;
mod transport;
mod usage;
mod version;

pub use config::{
    ClusterConfig, ClusterConfigError, InitialNode, NodeConfig, Purpose, ShardLimits,
};
pub use error::NodeError;
pub use failure::REMOVED;
pub use limits::OPEN_FILES;
#[doc(hidden)]
pub use metrics::metric_registry;
#[doc(hidden)]
pub use raft::decoders;
pub use run::run;
pub use stopped::{StoppedNode, StoppedReplica};
pub use storage::{DISK_FORMAT, REPLACE_DISK, StorageTuning};
