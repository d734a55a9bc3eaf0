//! Tests of three nodes in one process, with a client that acts as a gateway.
#![allow(clippy::unwrap_used, reason = "tests")]

mod cluster;
mod digests;
mod outbox_relay;
mod roles;
mod rotation;
mod sales;
mod site_feed;
