//! Plays the life of a sale at any kind of terminal, against a real cluster and a link that fails. `README.md` describes the
//! scenarios and the protocol of adapters.
//!
//! * [`scenario`]: the written scenarios; [`random`]: those of a seed.
//! * [`play`]: the driver. It has one `stage`, the cluster with its clock, and a `shop` for each scenario, whose clerk works at one or
//!   two `counter`s. The `oracle` knows what they may offer under the `programs`.
//! * [`lines`]: the share of checked customers on slow lines.
//! * [`rust_adapter`]: the adapter of the Rust terminal.

#![forbid(unsafe_code)]

mod counter;
mod driver;
pub mod lines;
mod oracle;
mod process;
mod programs;
mod protocol;
pub mod random;
pub mod rust_adapter;
pub mod scenario;
mod shop;
mod stage;
mod wrong_clock;

pub use driver::{Options, play};
pub use process::Adapter;
