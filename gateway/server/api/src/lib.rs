//! The calls of terminals and connected systems, which are the package `quorate.v1`. A sale begins in `service/ration.rs`.
//!
//! A handler reads its message (`parse`), sends a command or a query through the router, and turns the outcome into a message
//! (`answers`). Nothing here decides about a ration: the shard does.

#![forbid(unsafe_code)]

pub mod answers;
pub mod card_serial;
pub mod limits;
pub mod parse;
mod rule_periods;
pub mod service;
