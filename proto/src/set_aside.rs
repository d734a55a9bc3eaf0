//! Records that contradict themselves. Every replica finds the same contradiction, so the shard sets the record aside and serves
//! all other holders, until an operator rebuilds it.

use derive_more::Constructor;
use minicbor::{Decode, Encode};

use crate::ids::{CitizenKey, ProgramId};

/// Names the record of one holder in one program, under any pepper.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, Constructor)]
pub struct RecordName {
    /// The holder.
    #[n(0)]
    pub citizen: CitizenKey,
    /// The program.
    #[n(1)]
    pub program: ProgramId,
}

/// A record that was set aside.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, Constructor)]
pub struct SetAsideRecord {
    /// Which one.
    #[n(0)]
    pub name: RecordName,
    /// When, Unix milliseconds.
    #[n(1)]
    pub since_ms: i64,
    /// The contradiction. It names no holder and no sale.
    #[n(2)]
    pub why: String,
}
