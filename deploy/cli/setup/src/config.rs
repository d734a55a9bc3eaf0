//! The configuration files of a cluster, in TOML.
//!
//! Invariants: a file is read once and passed on as a value, except certificates and keys that may change (`reload`);
//! unknown keys are errors; every error names the file and, if possible, the line; paths in a file are relative to that
//! file.

pub mod address;
pub mod archiver;
pub mod cluster;
pub mod console;
pub mod gateway;
pub(crate) mod inventory;
pub mod join_token;
pub(crate) mod languages;
mod loaded;
pub mod node;
mod proxies;
pub mod reload;
pub mod server;
#[cfg(test)]
mod tests;
pub mod tls;
pub mod traces;

pub(crate) use loaded::load_if_exists;
pub use loaded::{Loaded, load};
