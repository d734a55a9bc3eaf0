//! Sends the cluster view and the leaders of the shards to a subscriber, as this node knows them.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::{BoxStream, unfold};
use quorate_proto::encoding;
use quorate_proto::internal::{ClusterEvent, Leadership};
use quorate_proto::shard_map::ShardMap;
use tokio::sync::watch;

use crate::running::RunningNode;
use crate::shard::Leaders;

impl RunningNode {
    /// The cluster view and the shards' leaders, as known to this node, then every change until the node stops.
    pub fn watch(&self) -> BoxStream<'static, ClusterEvent> {
        let watcher = Watcher {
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

/// One subscriber, and what was last sent to it.
struct Watcher {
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
        ClusterEvent {
            view: view.map(|view| encoding::encode(view.view()).into()),
            leaderships,
        }
    }
}
