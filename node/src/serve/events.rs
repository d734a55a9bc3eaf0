//! Sends the cluster view and the leaders of the shards to a subscriber, as this node knows them.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::{BoxStream, once, unfold};
use quorate_proto::cluster::ClusterView;
use quorate_proto::deferred::DeferredWrite;
use quorate_proto::encoding;
use quorate_proto::ids::{ClusterVersion, FoundingId};
use quorate_proto::internal::{ClusterEvent, Leadership};
use quorate_proto::shard_map::ShardMap;
use tokio::sync::watch;

use crate::config::Purpose;
use crate::running::RunningNode;
use crate::shard::Leaders;

impl RunningNode {
    /// The cluster view and the shards' leaders, as known to this node, then every change until the node stops.
    pub fn watch(&self) -> BoxStream<'static, ClusterEvent> {
        let first_replayed = self.system.version.supported.replayed().first;
        self.events(first_replayed, encoding::encode)
    }

    /// As [`RunningNode::watch`], once this node is known to be of the cluster's founding. A subscriber that has no view yet takes
    /// the first one that it gets.
    pub fn watch_for_node(&self) -> BoxStream<'static, ClusterEvent> {
        self.once_introduced(self.watch())
    }

    /// As [`RunningNode::watch_for_node`], without what operators did during an outage: a public gateway must not see that.
    /// A gateway gets no view while the cluster awaits its migration.
    pub fn watch_for_gateway(&self) -> BoxStream<'static, ClusterEvent> {
        let first_served = self.system.version.supported.first;
        self.once_introduced(self.events(first_served, |view| encoding::encode(&for_gateway(view))))
    }

    fn once_introduced(
        &self,
        events: BoxStream<'static, ClusterEvent>,
    ) -> BoxStream<'static, ClusterEvent> {
        let system = Arc::clone(&self.system);
        let introduced = async move {
            system.await_introduction().await;
            system.failure.cause().is_none().then_some(events)
        };
        once(introduced).filter_map(ready).flatten().boxed()
    }

    fn events(
        &self,
        version_min: ClusterVersion,
        encode: fn(&ClusterView) -> Vec<u8>,
    ) -> BoxStream<'static, ClusterEvent> {
        let watcher = Watcher {
            version_min,
            encode,
            purpose: self.purpose,
            view: self.system.views.subscribe(),
            version_sent: 0,
            leaders: self.replicas.leaders(),
            leaders_sent: BTreeMap::new(),
            first: true,
        };
        unfold(watcher, |mut watcher| async move {
            let event = watcher.next().await?;
            Some((event, watcher))
        })
        .boxed()
    }
}

fn for_gateway(view: &ClusterView) -> ClusterView {
    let mut view = view.clone();
    view.deferred.retain_mut(|kept| match &mut kept.write {
        DeferredWrite::Revocation(revocation) => {
            "deferred".clone_into(&mut revocation.order.reason);
            true
        }
        DeferredWrite::Action(_) | DeferredWrite::BlockedKey(_) => false,
    });
    view
}

/// One subscriber, and what was last sent to it.
struct Watcher {
    /// Views of an earlier cluster version are not sent.
    version_min: ClusterVersion,
    encode: fn(&ClusterView) -> Vec<u8>,
    purpose: Purpose,
    view: watch::Receiver<Option<Arc<ShardMap>>>,
    version_sent: u64,
    leaders: watch::Receiver<Leaders>,
    leaders_sent: Leaders,
    first: bool,
}

impl Watcher {
    async fn next(&mut self) -> Option<ClusterEvent> {
        loop {
            let event = self.changes();
            if self.first || event.view.is_some() || !event.leaderships.is_empty() {
                self.first = false;
                return Some(event);
            }
            let changed = tokio::select! {
                biased;
                changed = self.view.changed() => changed,
                changed = self.leaders.changed() => changed,
            };
            changed.ok()?;
        }
    }

    fn changes(&mut self) -> ClusterEvent {
        let view = self
            .view
            .borrow_and_update()
            .as_ref()
            .filter(|view| view.version() > self.version_sent)
            .filter(|view| view.view().cluster_version >= self.version_min)
            .cloned();
        if let Some(view) = &view {
            self.version_sent = view.version();
        }
        let leaders = self.leaders.borrow_and_update().clone();
        let leaderships = leaders
            .iter()
            .filter(|(shard, leader)| self.leaders_sent.get(shard) != Some(leader))
            .map(|(shard, (term, replica, node))| Leadership {
                shard: shard.get(),
                term: *term,
                leader_node: node.get(),
                leader_replica: replica.get(),
            })
            .collect();
        self.leaders_sent = leaders;
        let founding = self
            .view
            .borrow()
            .as_ref()
            .and_then(|it| it.view().founding);
        ClusterEvent {
            view: view.map(|view| (self.encode)(view.view()).into()),
            founding: founding.map_or(0, FoundingId::get),
            leaderships,
            trial: self.purpose == Purpose::Trial,
        }
    }
}
