//! Tests a decoder with random and mutated valid inputs, generated from a seed. An input that causes a panic or uses too
//! much memory is printed and fails the test.
//!
//! This crate sets the global allocator of every test that links it. It knows no decoder, so each crate can test its
//! private ones.

mod battery;
pub mod memory;
mod mutate;

pub use battery::{Decoder, battery};
