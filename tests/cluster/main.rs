//! Tests on clusters of real processes. Each test starts a cluster of its own; `.config/nextest.toml` says which run alone.

mod archive;
mod backup;
mod bad_entries;
mod bad_files;
mod bad_input;
mod bucket;
mod cards;
mod cases;
mod chaos;
mod counter;
mod damage;
mod demo;
mod devices;
mod diagnosis;
mod failover;
mod founding;
mod fuel;
mod gateways;
mod identity;
mod lost_shard;
mod migration;
mod monitoring;
mod object_stores;
mod other_languages;
mod page;
mod paper;
mod programs;
mod public;
mod register;
mod repair;
mod replacement;
mod replay;
mod resend;
mod rotation;
mod rules;
mod rust_client;
mod sandbox;
mod scaling;
mod stock;
mod storm;
mod surroundings;
mod tour;
mod traces;
mod upgrade;

mod verification;
mod wire;

/// The program under test.
const PROGRAM: &str = env!("CARGO_BIN_EXE_quorate");
