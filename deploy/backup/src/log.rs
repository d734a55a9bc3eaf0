//! The archived log: what the shards have committed since a base backup.

pub(crate) mod names;

pub use names::{LogStart, SegmentName};
