//! The deterministic core of a shard: the ledger, the system shard's cluster view, and the layout of the state.
//!
//! Everything is a function of a command and the state, which it reads through a [`StateReader`]. It returns the
//! writes, collected in an [`Overlay`], and an answer. Two replicas that apply the same entries store the same bytes.
//!
//! Invariants: time comes with the batch; there is no randomness; no answer depends on the order of a hash map; no
//! decision uses floating-point numbers; a damaged value is an error and never skipped.

#![forbid(unsafe_code)]
#![expect(
    clippy::redundant_field_names,
    reason = "`derive_more::Constructor` writes them"
)]

pub mod checkpoint;
pub mod codec;
pub mod distrust;
mod error;
pub mod keys;
pub mod ledger;
pub mod limits;
pub mod restore;
mod state;
pub mod system;
pub mod version;

pub use error::CoreError;
pub use state::{Overlay, ReadError, RowRead, StateReader, VisitRow, Writes};
