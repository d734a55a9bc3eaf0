//! The types that openraft is configured with.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use openraft::OptionalSend;
use openraft::impls::OneshotResponder;
use openraft::type_config::alias::{LogIdOf, StoredMembershipOf, VoteOf};
use quorate_proto::cluster::SystemOutcome;
use quorate_proto::ids::{ClusterVersion, NodeId};
use quorate_proto::outcome::Outcome;

use super::runtime::Runtime;

/// The type configuration of all groups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TypeConfig;

impl openraft::RaftTypeConfig for TypeConfig {
    type D = Proposal;
    type R = Response;
    /// A replica id: unique per group, never reused.
    type NodeId = u64;
    type Node = MemberAddress;
    type Term = u64;
    type LeaderId = LeaderId;
    type Vote = openraft::impls::Vote<LeaderId>;
    type Membership = Membership;
    type MembershipEdit = openraft::ChangeMembers<u64, MemberAddress>;
    type Payload = Payload;
    type Entry = openraft::Entry<LeaderId, Self::Payload>;
    type AsyncRuntime = Runtime;
    type Responder<T>
        = OneshotResponder<Self, T>
    where
        T: OptionalSend + 'static;
    type Batch<T>
        = openraft::impls::InlineBatch<T>
    where
        T: OptionalSend + 'static;
    type ErrorSource = openraft::impls::BoxedErrorSource;
}

pub(crate) type LogId = LogIdOf<TypeConfig>;
pub(crate) type Vote = VoteOf<TypeConfig>;
pub(crate) type LeaderId = openraft::impls::leader_id_adv::LeaderId<u64, u64>;
pub(crate) type Entry = openraft::type_config::alias::EntryOf<TypeConfig>;
pub(crate) type Payload = openraft::EntryPayload<Proposal, Membership>;
pub(crate) type Membership = openraft::Membership<u64, MemberAddress>;
pub(crate) type StoredMembership = StoredMembershipOf<TypeConfig>;
pub(crate) type SnapshotMeta = openraft::type_config::alias::SnapshotMetaOf<TypeConfig>;
pub(crate) type Snapshot<D> = openraft::type_config::alias::SnapshotOf<TypeConfig, D>;

/// Encoded commands, opaque to Raft, and the cluster version by which they are applied.
#[derive(Clone, derive_more::Debug, derive_more::Display, PartialEq, Eq)]
#[debug("Proposal({} bytes)", body.len())]
#[display("Proposal({} bytes)", body.len())]
pub(crate) struct Proposal {
    pub(crate) version: ClusterVersion,
    pub(crate) body: Bytes,
}

/// The node that hosts a replica. Its network address is in the cluster view.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct MemberAddress(pub(crate) u64);

impl MemberAddress {
    pub(crate) fn node(self) -> NodeId {
        NodeId::new(self.0)
    }
}

/// What the proposer of an entry is told.
#[derive(Debug)]
pub(crate) struct Response {
    pub(super) applied: Applied,
    /// When this replica applied the entry, together with others. Monotonic time.
    pub(super) during: Range<Duration>,
}

/// The result of applying one entry.
#[derive(Debug)]
pub(crate) enum Applied {
    /// A blank or membership entry.
    Nothing,
    /// One outcome per command of the batch, in order.
    Ledger(Vec<Outcome>),
    /// Of a command to the system shard.
    System(SystemOutcome),
}
