//! The archived log: what the shards have committed since a base backup (`docs/internals/adr/0028`).
//!
//! A [`Collector`] gathers runs of entries and cuts them into [`Segment`]s. A restore spools the segments by shard, and chains
//! the runs of each by the ids of their entries.

pub(crate) mod chain;
mod collector;
pub(crate) mod names;
pub(crate) mod segment;
pub(crate) mod spool;
pub(crate) mod watermarks;

pub use collector::Collector;
pub use names::{LogStart, SegmentName};
pub use segment::Segment;
