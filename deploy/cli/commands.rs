//! The subcommands of `quorate`, one module each, and the arguments that they share. No subcommand uses another.

pub(crate) mod admin;
pub(crate) mod archiver;
pub(crate) mod args;
pub(crate) mod console;
pub(crate) mod demo;
pub(crate) mod deploy;
pub(crate) mod doctor;
pub(crate) mod gateway;
pub(crate) mod goods;
pub(crate) mod init;
pub(crate) mod install;
pub(crate) mod load;
pub(crate) mod manual;
pub(crate) mod migrate;
pub(crate) mod node;
pub(crate) mod open;
pub(crate) mod order;
pub(crate) mod pki;
pub(crate) mod replay;
pub(crate) mod restore;
pub(crate) mod sale;
pub(crate) mod sandbox;
pub(crate) mod settle;
pub(crate) mod stock;
pub(crate) mod terminal;
pub(crate) mod ticket;
