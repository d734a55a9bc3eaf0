//! The subcommands that start a server or operate a running cluster, one module each.

pub(crate) mod admin;
pub(crate) mod archiver;
pub(crate) mod console;
pub(crate) mod doctor;
pub(crate) mod gateway;
pub(crate) mod language;
pub(crate) mod manual;
pub(crate) mod migrate;
pub(crate) mod node;
pub(crate) mod version;
