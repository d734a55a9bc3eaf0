//! Tests of the checker: valid histories pass every check, and changed ones fail the right one.
#![allow(clippy::unwrap_used, reason = "tests")]

mod extended;
mod facts;
mod forgotten;
mod generated;
mod mutated;
mod support;
mod time;
mod violations;
