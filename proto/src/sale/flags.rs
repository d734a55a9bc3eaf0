//! What makes a sale appear in reports: by how much it exceeds the ration, now that settlements and voids are known.

use derive_more::Constructor;
use minicbor::{Decode, Encode};

/// By how much a sale exceeds the ration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, Constructor)]
pub struct Excess {
    /// The largest excess over any limit, in steps of the first line, rounded up.
    #[n(0)]
    pub over_by: u32,
    /// For each line, the steps of its own product that are beyond the ration.
    #[n(1)]
    pub lines: Vec<u32>,
}

/// The excess of a sale that is reported.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Flags {
    /// As it is now.
    #[n(0)]
    pub excess: Excess,
    /// How often it has changed since the sale was recorded. The reports of a site keep the state with the highest number.
    #[n(1)]
    pub changes: u32,
    /// When it changed last, Unix milliseconds.
    #[n(2)]
    pub changed_ms: Option<i64>,
    /// Tells a slip from those of other holders with the same request id and time. From cluster version 7 on.
    #[n(3)]
    pub tag: Option<u32>,
}

impl From<Excess> for Flags {
    /// Those of a sale that is being recorded.
    fn from(excess: Excess) -> Self {
        Self {
            excess,
            changes: 0,
            changed_ms: None,
            tag: None,
        }
    }
}
