//! Every decoder of untrusted bytes in the libraries.
//!
//! [`decoders`] lists them with valid inputs. `make test` runs them on random and mutated inputs (`quorate-battery`);
//! `make fuzz` adds coverage guidance (`libfuzzer/`, a separate workspace).
//!
//! Crates with private decoders export them in a hidden module `decoders`. The decoders of the program itself cannot be
//! linked; its own tests run them with `quorate-battery`.

pub mod decoders;
mod golden;

pub use quorate_battery::{Decoder, battery, memory};
