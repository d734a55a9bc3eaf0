//! Tests of the simulator, and of single nodes and gateways on simulated disks, clocks and networks.
#![allow(clippy::unwrap_used, reason = "tests")]

mod bugs;
mod cluster;
mod cluster_views;
mod dead_shard;
mod engines;
mod erasure;
mod forged_term;
mod founding;
mod gateway;
mod handover;
mod late_state;
mod lone_node;
mod lost_log;
mod merges;
mod pace;
mod seeds;
mod silent_node;
mod sleep;
mod slow_disk;
mod snapshot_install;
mod splits;
mod support;
mod unknown_entry;
mod upgrade;
