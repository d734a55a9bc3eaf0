//! Tests of the core through its public functions.
#![allow(clippy::unwrap_used, reason = "tests")]

mod audit;
mod bounds;
mod clock;
mod common;
mod denied_checks;
mod devices;
mod early_voids;
mod edges;
mod encoding;
mod erasure;
mod extended;
mod fifth;
mod golden;
mod id_schemes;
mod in_flight;
mod late_slips;
mod model;
mod ownership;
mod paper;
mod pepper;
mod repair;
mod repeats;
mod restore;
mod rules;
mod samples;
mod sessions;
mod slips;
mod splits;
mod stock;
mod stock_model;
mod unconfirmed;
mod versions;
mod windows;
