//! Injects faults into clusters of real processes: `make chaos`.
//!
//! * [`kind`]: the kinds of faults; [`capabilities`]: which of them this machine permits; [`schedule`]: their order.
//! * [`testbed`]: a cluster whose faults can be controlled, with [`links`] between its processes, [`shim`]s in them
//!   and [`volume`]s under them.
//! * [`faults`]: injects and heals each kind, with proof that it had an effect.
//! * [`events`]: rule changes, a new pepper and an archiver, during the faults.
//! * [`run`]: steps and rounds; the harness's checker verifies everything that clients saw.
//! * `progress`: a shard with a majority sells, its stock follows, and its redundancy returns.
//! * `goodput`: answers a second after each fault; `other_shards`: the rate of shards whose leader was not affected.
//! * [`zones`]: the profile with hosts in three zones, whose faults last.
//! * [`report`]: the results of all runs, and the time limits.
//!
//! The program under test runs unchanged. A fault without effect fails a run just as a broken guarantee does.

#![forbid(unsafe_code)]

pub mod capabilities;
pub mod events;
pub mod faults;
mod goodput;
mod grants;
pub mod kind;
pub mod links;
mod operations;
mod other_shards;
mod progress;
mod replicas;
pub mod report;
pub mod run;
pub mod schedule;
pub mod shim;
pub mod testbed;
pub mod volume;
pub mod zones;
