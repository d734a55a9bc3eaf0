//! What every command of `quorate` shares: its [`context`], its [`exit`] code, the [`process`] with its [`streams`], the files that it
//! reads and writes, and what it shows ([`ui`]).

#![forbid(unsafe_code)]

pub mod config_file;
pub mod context;
pub mod context_file;
pub mod exit;
pub mod expiry;
pub mod files;
pub mod hazard;
pub mod keys;
pub mod log_format;
pub mod process;
pub mod quantity;
pub mod sheet_args;
pub mod sites_file;
pub mod streams;
pub mod table_args;
pub mod threads;
pub mod ui;
