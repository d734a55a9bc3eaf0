//! Identifiers, one type for each.
//!
//! - Numbers: [`NodeId`], [`ShardId`], …
//! - Keys, which include a ring position: [`CitizenKey`], [`SiteKey`].
//! - Short texts with a validated length and alphabet: [`SiteCode`], [`DeviceId`], [`ProgramId`], … They are stored
//!   inline, so that every identifier is `Copy`.
//!
//! Invariant: errors never contain the invalid input. There is no type for national IDs here: only gateways have them.

mod keys;
mod numbers;
pub(crate) mod text;

pub use keys::{CitizenKey, RequestId, RequestIdError, SiteKey};
pub use numbers::{
    ClusterVersion, Epoch, FoundingId, NodeId, PepperEpoch, ReplicaId, RingPosition, ShardId,
    SiteType, SiteTypeError,
};
pub use text::*;
