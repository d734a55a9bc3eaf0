//! The subcommands that run a server until it is stopped.

pub(crate) mod archiver;
pub(crate) mod gateway;
pub(crate) mod node;
