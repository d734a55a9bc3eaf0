//! Tests of the checker: valid histories pass every check, and changed ones fail the right one.
#![allow(clippy::unwrap_used, reason = "tests")]

mod files;
mod generated;
mod stories;
mod support;
mod violations;
