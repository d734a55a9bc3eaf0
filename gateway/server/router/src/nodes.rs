//! Connections to nodes: one for each node of the newest view. Over it go a stream of commands, a stream of cluster
//! events, the site feed, this gateway's reports, and single calls for operators.
//!
//! A node that leaves the view loses its connection, and commands in progress there are lost. Which node to use is
//! decided by `route`, and when to try again by `retry`.

pub mod calls;
mod connection;
pub mod dial;
mod events;
mod founding;
mod grpc;
pub(crate) mod pipeline;
mod probe;
mod propose;
mod reach;
pub mod repair;
mod reports;
mod seeds;
mod sites;

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};

use futures_util::future::join;
use parking_lot::RwLock;
use quorate_link::{Env, TaskHandle};
use quorate_proto::{
    ids::{ClusterVersion, NodeId, ShardId},
    shard_map::ShardMap,
};

pub use calls::ReplicaSummary;
pub use dial::{NodeCallError, SystemError};
pub use grpc::GrpcDial;
pub use reach::{Reach, Reached};
pub use reports::Reporter;

use quorate_gateway_view::{directory::Directory, sites::Snapshot};

use crate::limits;
use connection::{Connected, Contact};
use dial::{Dial, NodeConnection};
use pipeline::Pipeline;
use probe::Prober;

/// What every connection needs.
pub struct Context {
    /// Nodes of other clusters are refused.
    pub cluster_id: String,
    /// Filled from the nodes' events.
    pub directory: Arc<Directory>,
    /// Filled from the site feeds.
    pub snapshot: Arc<Snapshot>,
    /// Opens connections: with gRPC, or in the simulation.
    pub dial: Arc<dyn Dial>,
    /// False in a public gateway: nodes accept no commands from it.
    pub sends_commands: bool,
    /// What is reported to every node. `None` in a public gateway.
    pub activity: Option<Arc<dyn Reporter>>,
    /// Whether a quorum answers, and until when the view counts as current.
    pub reach: Reach,
    /// The clock, the random numbers and the spawner.
    pub env: Env,
}

impl Context {
    /// Whether this gateway would sell if the nodes that answer it led all shards. Only then should leaders move towards it.
    fn could_sell(&self) -> bool {
        self.reach.quorum_answers() && !self.activity.as_deref().is_some_and(Reporter::lacks_pepper)
    }
}

/// One node: its pipeline, its connection, if there is one, and the task that maintains it.
struct Link {
    address: String,
    pipeline: Arc<Pipeline>,
    /// For single calls.
    connected: Arc<Connected>,
    prober: Arc<Prober>,
    silence: Option<Silence>,
    task: TaskHandle,
}

/// A node has let a single call time out. A later connection may be to a process that works.
struct Silence {
    connection: Weak<dyn NodeConnection>,
    /// Until when single calls avoid it, by the monotonic clock.
    until: Duration,
}

impl Drop for Link {
    fn drop(&mut self) {
        self.task.abort();
        self.pipeline.close();
    }
}

/// The gateway's connections, one for each node of the newest view.
pub struct Nodes {
    context: Arc<Context>,
    links: RwLock<BTreeMap<NodeId, Link>>,
    /// Those of [`Nodes::run`].
    seeds: OnceLock<Vec<String>>,
}

impl Nodes {
    /// Connects to no node before [`Self::run`].
    pub fn new(context: Context) -> Arc<Nodes> {
        Arc::new(Nodes {
            context: Arc::new(context),
            links: RwLock::default(),
            seeds: OnceLock::new(),
        })
    }

    /// Whether this gateway tells its nodes that its calls keep waiting.
    pub fn is_behind(&self) -> bool {
        self.context
            .activity
            .as_deref()
            .is_some_and(Reporter::is_behind)
    }

    /// Maintains a link to every node of the newest view, and reads a view from `seeds` (`host:port`) while too few nodes can
    /// be reached. Never returns.
    pub async fn run(self: Arc<Nodes>, seeds: Vec<String>) {
        let seeds = self.seeds.get_or_init(|| seeds);
        join(self.follow_view(), seeds::run(&self, seeds)).await;
    }

    /// Lets every seed found the cluster. Returns the address of each one that did not take the request, and why.
    pub async fn allow_founding(&self) -> Vec<(String, String)> {
        let seeds = self.seeds.get().map_or(&[][..], Vec::as_slice);
        seeds::allow_founding(&self.context, seeds).await
    }

    /// The pipeline to a node of the view.
    pub(crate) fn pipeline(&self, node: NodeId) -> Option<Arc<Pipeline>> {
        Some(self.links.read().get(&node)?.pipeline.clone())
    }

    /// Whether the node accepts commands now.
    pub fn is_open(&self, node: NodeId) -> bool {
        self.links
            .read()
            .get(&node)
            .is_some_and(|link| link.pipeline.is_open())
    }

    /// Whether the node has answered within the last few seconds (see [`probe`]). Always false in a public gateway.
    pub fn answers(&self, node: NodeId) -> bool {
        let links = self.links.read();
        links.get(&node).is_some_and(|it| it.prober.is_answered())
    }

    /// Whether most nodes of the system shard answer. If not, this gateway cannot tell an outage from being cut off.
    pub(crate) fn reaches_majority(&self) -> bool {
        let map = self.context.directory.view();
        map.is_some_and(|map| reach::is_system_majority(&map, |node| self.answers(node)))
    }

    /// How many nodes answer.
    pub fn reached(&self) -> Reached {
        let (is_majority, map) = (self.reaches_majority(), self.context.directory.view());
        let answers = |node| self.answers(node);
        map.map_or_else(Reached::default, |map| Reached {
            nodes: map.nodes().filter(|info| answers(info.id)).count(),
            is_quorum: reach::is_quorum(&map, answers),
            is_majority,
        })
    }

    /// Drops every link. Commands in progress are lost.
    pub fn close(&self) {
        let links = std::mem::take(&mut *self.links.write());
        drop(links);
    }

    /// Whether any node accepts commands now.
    pub fn any_open(&self) -> bool {
        self.links
            .read()
            .values()
            .any(|link| link.pipeline.is_open())
    }

    /// Whether a node of another founding answers at the address of any node.
    pub fn any_foreign(&self) -> bool {
        let is_foreign = |link: &Link| matches!(*link.connected.borrow(), Contact::Foreign);
        self.links.read().values().any(is_foreign)
    }

    /// Whether the view has every scheduled change that is in force now (see [`reach`]).
    pub fn has_current_view(&self) -> bool {
        self.context.reach.is_current(self.context.env.monotonic())
    }

    /// The version of the last seed whose cluster was too old to be served. It explains why a gateway has no view.
    #[must_use]
    pub fn outdated_cluster(&self) -> Option<ClusterVersion> {
        *self.context.reach.outdated_cluster.lock()
    }

    fn has_quorum(&self) -> bool {
        let map = self.context.directory.view();
        map.is_some_and(|map| reach::is_quorum(&map, |node| self.is_open(node)))
    }

    fn contact(&self, node: NodeId) -> Contact {
        let links = self.links.read();
        let link = links.get(&node);
        link.map_or(Contact::Lost, |link| link.connected.borrow().clone())
    }

    fn leader_of(&self, shard: ShardId) -> Option<NodeId> {
        Some(self.context.directory.leader(shard)?.node)
    }

    /// Whether the node has recently let a single call time out, on the connection that it has now.
    fn is_silent(&self, node: NodeId) -> bool {
        let Ok(current) = self.connected(node) else {
            return false;
        };
        let (links, now) = (self.links.read(), self.context.env.monotonic());
        let silence = links.get(&node).and_then(|link| link.silence.as_ref());
        silence.is_some_and(|it| now < it.until && it.connection.ptr_eq(&Arc::downgrade(&current)))
    }

    /// Notes on which connection a call has timed out; `None`: the node works again.
    fn set_silent(&self, node: NodeId, connection: Option<&Arc<dyn NodeConnection>>) {
        let mut links = self.links.write();
        if let Some(link) = links.get_mut(&node) {
            link.silence = connection.map(|connection| Silence {
                connection: Arc::downgrade(connection),
                until: self.context.env.monotonic() + limits::SILENT_NODE_AVOIDED,
            });
        }
    }

    /// Keeps the links and [`Reach`] up to date.
    async fn follow_view(&self) {
        let Context {
            directory,
            env,
            reach,
            ..
        } = &*self.context;
        let mut checked_at = env.monotonic();
        loop {
            let (seen, now) = (directory.revision(), env.monotonic());
            if now > std::mem::replace(&mut checked_at, now) + limits::STALL_MAX {
                self.close();
            }
            if let Some(view) = directory.view() {
                self.follow(&view);
            }
            reach.set_quorum_answers(self.reached().is_quorum);
            if self.has_quorum() {
                let was_current = reach.is_current(now);
                reach.renew(now);
                if !was_current {
                    directory.notify();
                }
            }
            let changed = directory.changed_since(seen);
            let _ = env.timeout(limits::REACH_INTERVAL, changed).await;
        }
    }

    fn follow(&self, map: &ShardMap) {
        let is_current = |node: NodeId, link: &Link| {
            let info = map.node(node);
            info.is_some_and(|info| info.address == link.address)
        };
        let up_to_date = {
            let links = self.links.read();
            links.len() == map.nodes().len()
                && links.iter().all(|(node, link)| is_current(*node, link))
        };
        if up_to_date {
            return;
        }
        let mut links = self.links.write();
        links.retain(|node, link| is_current(*node, link));
        for info in map.nodes() {
            links
                .entry(info.id)
                .or_insert_with(|| self.link(info.id, &info.address));
        }
    }

    fn link(&self, node: NodeId, address: &str) -> Link {
        let pipeline = Arc::new(Pipeline::new(&self.context.cluster_id));
        let connected = Arc::new(Connected::default());
        let maintain = connection::maintain(
            self.context.clone(),
            node,
            address.to_owned(),
            pipeline.clone(),
            connected.clone(),
        );
        let prober = Arc::new(Prober::new());
        let task = {
            let (context, pipeline, prober) =
                (self.context.clone(), pipeline.clone(), prober.clone());
            async move {
                join(maintain, prober.run(&context, node, &pipeline)).await;
            }
        };
        Link {
            address: address.to_owned(),
            pipeline,
            connected,
            prober,
            silence: None,
            task: self.context.env.spawn("node-link", task),
        }
    }
}
