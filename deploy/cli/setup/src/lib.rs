//! Sets up a cluster: its [`config`] files, the operator's [`cluster_dir`], and the commands that lead from an inventory to the first
//! sale: [`init`], [`deploy`], [`install`] and [`open`]. [`pki`] and [`doctor`] maintain it afterwards, and [`recover`]
//! brings it back after a disaster.

#![forbid(unsafe_code)]

pub mod card_files;
pub mod cluster_dir;
pub mod code_files;
pub mod config;
pub mod deploy;
pub mod doctor;
mod first_day;
pub mod founding;
pub mod init;
pub mod install;
pub mod local_files;
pub mod migration;
pub mod node_error;
pub mod open;
pub mod pki;
mod print_files;
pub mod recover;
pub mod register_file;
pub mod register_import;
pub mod resources;
mod successor;
