//! The system shard as seen from this node: the cluster view, node addresses, and proposals.

mod addresses;
mod founding;
mod propose;
mod remote_view;
mod view;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use quorate_link::env::Env;
use quorate_proto::admin::LinkStatus;
use quorate_proto::admin::ShardLoad;
use quorate_proto::ids::{NodeId, ShardId};
use quorate_proto::internal::NodeProcess;
use quorate_proto::shard_map::ShardMap;
use tokio::sync::watch;

pub use self::addresses::AddressBook;
pub(crate) use self::view::run_view_record;
use crate::calls::Calls;
use crate::clock::NodeClock;
use crate::contacts::Contacts;
use crate::failure::Failure;
use crate::health::Health;
use crate::latency::Delays;
use crate::limits;
use crate::metrics::{Metrics, micros};
use crate::raft::Group;
use crate::version::KnownVersion;

/// This node's access to the system shard.
pub(crate) struct System {
    pub(crate) cluster_id: String,
    pub(crate) this: NodeId,
    /// This run of the node, and its disk.
    pub(crate) process: NodeProcess,
    /// When the node started, monotonic time.
    pub(crate) started_at: Duration,
    /// The nodes that hosted the system shard at the first start.
    pub(crate) founders: Vec<NodeId>,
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
    pub(crate) health: Health,
    pub(crate) contacts: Contacts,
    pub(crate) failure: Failure,
    pub(crate) metrics: Arc<Metrics>,
    /// The last measurement of the data shards that this node led then.
    pub(crate) loads: watch::Sender<BTreeMap<ShardId, ShardLoad>>,
}

impl System {
    /// Whether this node leads the system shard.
    pub(crate) fn leads(&self) -> bool {
        let replica = self.replica.borrow();
        let leadership = replica.as_ref().map(|group| group.leadership());
        leadership.is_some_and(|known| known.borrow().here)
    }

    /// The version of the newest view; 0 if there is none.
    pub(crate) fn view_version(&self) -> u64 {
        self.views.borrow().as_ref().map_or(0, |map| map.version())
    }

    /// The [`policy_version`](quorate_proto::cluster::ClusterView::policy_version) of the newest view; 0 if there is none.
    pub(crate) fn policy_version(&self) -> u64 {
        let known = self.views.borrow();
        known.as_ref().map_or(0, |map| map.view().policy_version())
    }

    /// The other nodes with a replica of the system shard, by the newest view or, before there is one, by the configuration.
    pub(crate) fn system_hosts(&self) -> Vec<NodeId> {
        let mut hosts = match &*self.views.borrow() {
            Some(map) => map.system().placed().map(|(_, node)| node).collect(),
            None => self.founders.clone(),
        };
        hosts.retain(|node| *node != self.this);
        hosts
    }

    /// The nodes that could lead a shard now: they answer, their clocks are right and their disks work.
    pub(crate) fn fit_nodes(&self) -> BTreeSet<NodeId> {
        let mut nodes = self.clock.reliable_nodes();
        nodes.retain(|node| {
            self.contacts
                .condition(*node)
                .is_none_or(|it| !it.disk_hangs)
        });
        nodes
    }

    /// Those of [`System::fit_nodes`] that as many gateways reach as this node, as far as is known.
    pub(crate) fn reachable_nodes(&self) -> BTreeSet<NodeId> {
        let here = self.health.condition().gateways;
        let mut nodes = self.fit_nodes();
        nodes.retain(|node| {
            self.contacts
                .condition(*node)
                .is_none_or(|it| it.gateways >= here)
        });
        nodes
    }

    /// The delays to expect now.
    pub(crate) fn delays(&self) -> Delays {
        self.contacts.delays(self.health.condition().sync)
    }

    /// The other nodes that share a shard with this one, by the newest view.
    pub(crate) fn neighbours(&self) -> BTreeSet<NodeId> {
        let known = self.views.borrow();
        let shards = known.iter().flat_map(|map| &map.view().shards);
        let shared = shards.filter(|info| info.placed().any(|(_, node)| node == self.this));
        let hosts = shared.flat_map(|info| info.placed().map(|(_, node)| node));
        hosts.filter(|node| *node != self.this).collect()
    }

    /// The links to those nodes.
    pub(crate) fn links(&self) -> Vec<LinkStatus> {
        let status = |node: NodeId| {
            let round_trips = self.contacts.round_trips(node);
            LinkStatus {
                node_id: node.get(),
                up: round_trips.is_some(),
                round_trip_us: round_trips.map_or(0, |it| micros(it.lasting())),
            }
        };
        self.neighbours().into_iter().map(status).collect()
    }

    /// Which process of a node answers at an address, or why none does.
    pub(crate) async fn identify(
        &self,
        node: NodeId,
        address: String,
    ) -> Result<NodeProcess, String> {
        let asked = self.calls.identify(node, address);
        let time_limit = self.delays().for_call(2 * limits::CONNECT_TIMEOUT);
        match self.env.timeout(time_limit, asked).await {
            Ok(answer) => answer.map_err(|error| error.detail),
            Err(_) => Err("no answer in time".to_owned()),
        }
    }

    /// Whether a node belongs to the cluster, by the newest view or, before there is one, by the configuration.
    pub(crate) fn is_member(&self, node: NodeId) -> bool {
        match &*self.views.borrow() {
            Some(view) => view.node(node).is_some(),
            None => !self.addresses.of(node).is_empty(),
        }
    }
}
