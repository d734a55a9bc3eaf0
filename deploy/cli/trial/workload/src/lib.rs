//! Invents holders and their requests for any ration program. Loads, chaos runs, storms, benchmarks and the simulation share it.
//!
//! * [`Holders`]: numbered holders with valid IDs, their rows of the register, and what each may buy. It [enrols](Holders::enrol)
//!   them at a cluster, and [starts](Holders::history) a history with the program as the checker's model has it.
//! * [`Requests`]: a mix of checks, sales, settlements, voids, slips, grants and changes of the register, drawn from a [`Menu`].
//!   A [`Sender`] makes those calls.
//! * [`history`]: the records of their calls, for `quorate-check`.
//! * [`examples`]: the few holders of a demo. [`people`]: Korean numbers. [`prng`]: random numbers.
//!
//! Everything depends only on the program and a seed, except the texts of cards and vouchers, which a gateway makes.

#![forbid(unsafe_code)]

mod enrol;
pub mod examples;
mod files;
pub mod history;
mod holders;
mod ids;
mod imports;
mod menu;
mod model;
pub mod people;
pub mod prng;
mod rations;
mod record;
mod requests;
mod send;

pub use enrol::{EnrolError, import_holders};
pub use holders::{Holder, Holders, Sale};
pub use imports::ImportNumbers;
pub use menu::{Cards, Menu, Offer};
pub use rations::Goods;
pub use record::Caller;
pub use requests::{Kind, Request, Requests, is_final, request_id};
pub use send::Sender;

#[cfg(test)]
mod tests;
