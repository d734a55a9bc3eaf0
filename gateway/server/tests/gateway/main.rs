//! Tests of a whole gateway in front of scripted nodes. Sockets, TLS and frames are real; a script decides what the
//! nodes reply, so every way in which a node can fail to answer can be produced.
#![allow(clippy::unwrap_used, reason = "tests")]

mod backup;
mod cards;
mod clock;
mod connect;
mod faults;
mod floods;
mod holders;
mod http_client;
mod late_slips;
mod lockout;
mod logs;
mod metrics;
mod nodes;
mod operators;
mod people;
mod pepper;
mod proxies;
mod public;
mod readiness;
mod reports;
mod roles;
mod rotation;
mod sessions;
mod slips;
mod staff;
mod stock;
mod support;
mod terminals;
mod verification;
