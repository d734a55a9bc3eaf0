//! Configuration files: TOML, and YAML for programs.
//!
//! Invariants: a file is read once and passed on as a value, except certificates and keys that may change (`reload`);
//! unknown keys are errors; every error names the file and, if possible, the line; paths in a file are relative to that
//! file.

pub(crate) mod address;
pub(crate) mod archiver;
pub(crate) mod cluster;
pub(crate) mod context;
mod error;
pub(crate) mod file;
pub(crate) mod gateway;
pub(crate) mod inventory;
pub(crate) mod join_token;
pub(crate) mod keys;
pub(crate) mod node;
pub(crate) mod program;
mod proxies;
pub(crate) mod reload;
pub(crate) mod server;
#[cfg(test)]
mod tests;
pub(crate) mod traces;
mod wording;

pub(crate) use file::{Loaded, decode, load, parse_toml, read_text};
