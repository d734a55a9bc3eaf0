//! Connects a running cluster with its backups: their [`place`], a [`copy`] of the shards, the [`archiver`], the [`key_names`], the
//! [`restore`], and the [`verification`] of a ledger. `quorate-backup-format` has the formats.

#![forbid(unsafe_code)]

pub mod archiver;
pub mod copy;
pub mod key_names;
pub mod place;
pub mod restore;
pub mod verification;
