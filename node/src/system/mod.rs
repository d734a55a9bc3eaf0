//! The system shard as seen from this node: the cluster view, node addresses, and proposals.

mod addresses;
mod propose;
mod view;

use std::sync::Arc;
use std::time::Duration;

use quorate_link::env::Env;
use quorate_proto::ids::NodeId;
use quorate_proto::shard_map::ShardMap;
use tokio::sync::watch;

pub use self::addresses::AddressBook;
pub(crate) use self::view::run_view_record;
use crate::calls::Calls;
use crate::clock::NodeClock;
use crate::failure::Failure;
use crate::raft::Group;
use crate::version::KnownVersion;

/// This node's access to the system shard.
pub(crate) struct System {
    pub(crate) cluster_id: String,
    pub(crate) this: NodeId,
    /// See [`ClusterConfig::step_pause`](crate::ClusterConfig::step_pause).
    pub(crate) step_pause: Duration,
    /// This node's replica of the system shard; `None` while it has none.
    pub(crate) replica: watch::Sender<Option<Arc<Group>>>,
    /// The newest known cluster view.
    pub(crate) views: watch::Sender<Option<Arc<ShardMap>>>,
    pub(crate) addresses: Arc<AddressBook>,
    pub(crate) calls: Arc<dyn Calls>,
    pub(crate) env: Env,
    /// The time for everything that is replicated.
    pub(crate) clock: Arc<NodeClock>,
    pub(crate) version: Arc<KnownVersion>,
    pub(crate) failure: Failure,
}

impl System {
    /// Whether this node leads the system shard.
    pub(crate) fn leads(&self) -> bool {
        let replica = self.replica.borrow();
        let leadership = replica.as_ref().map(|group| group.leadership());
        leadership.is_some_and(|known| known.borrow().here)
    }

    /// Whether a node belongs to the cluster, by the newest view or, before there is one, by the configuration.
    pub(crate) fn is_member(&self, node: NodeId) -> bool {
        match &*self.views.borrow() {
            Some(view) => view.node(node).is_some(),
            None => !self.addresses.of(node).is_empty(),
        }
    }
}
