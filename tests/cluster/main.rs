//! Tests of the binary and the client libraries. Most start a cluster of real processes; `.config/nextest.toml` says which run alone.

mod archive;
mod archiver_doctor;
mod backup;
mod backup_key;
mod bad_entries;
mod bad_files;
mod bad_input;
#[path = "../released/baseline/mod.rs"]
mod baseline;
mod bucket;
mod cards;
mod cases;
mod chaos;
mod checks;
mod commands;
mod counter;
mod damage;
mod demo;
mod devices;
mod diagnosis;
mod disks;
mod exports;
mod failover;
mod fleet;
mod founding;
mod fuel;
mod gateways;
mod help_desk;
mod holders;
mod http_proxy;
mod identity;
mod irregular;
mod list_baskets;
mod lost_blocks;
mod lost_shard;
mod merges;
mod migration;
mod monitoring;
mod month;
mod object_stores;
mod operator_certificates;
mod other_languages;
mod own_site;
mod page;
mod paper;
mod pepper;
mod placement;
mod portal;
mod programs;
mod public;
mod register;
mod repair;
mod replacement;
mod replay;
mod reports;
mod resend;
mod rotation;
mod rules;
mod rust_client;
mod sales;
mod sandbox;
mod scaling;
mod scenarios;
mod schemes;
mod set_aside;
mod setup;
mod statements;
mod station;

mod stock_differences;
#[path = "../released/stored/mod.rs"]
mod stored;
mod storm;
mod surroundings;
mod threads;
mod tour;
mod traces;
mod upgrade;
#[path = "../clients/vectors.rs"]
mod vectors;
mod verdicts;
mod verification;
mod wire;

/// The program under test.
const PROGRAM: &str = env!("CARGO_BIN_EXE_quorate");
