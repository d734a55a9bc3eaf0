//! Takes a command or a query to the leader of its shard.
//!
//! `dispatch` finds the leader and repeats attempts as `retry` decides. `nodes` keeps the connections, and fills the gateway's view
//! from the nodes' streams. A write that may have been recorded is never reported as not done.

#![forbid(unsafe_code)]

pub mod dispatch;
pub mod limits;
pub mod nodes;
pub mod retry;
