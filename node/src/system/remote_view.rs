//! Receives the cluster view from other nodes.
//!
//! Most nodes have no replica of the system shard, and no other source. After an absence, one that has a replica needs them as
//! well: it refuses the messages of nodes that it does not know, and one of those may lead the system shard.
//!
//! A node watches all replicas of the system shard at once. So a change reaches it in one step however large the cluster is, and a
//! silent replica delays nothing. If it is cut off from them, it fetches the view from a peer whose frames show a newer one. While
//! none of them answers, it asks the other nodes in turn: the system shard may have moved.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::StreamExt as _;
use futures_util::future::{join_all, join3, pending};
use futures_util::stream::BoxStream;
use quorate_proto::cluster::{ClusterView, VersionOfView};
use quorate_proto::encoding;
use quorate_proto::ids::NodeId;
use quorate_proto::internal::ClusterEvent;

use super::System;
use crate::limits;

/// Counts a stream that has brought a view, until it is dropped.
struct Source<'c>(&'c AtomicUsize);

impl<'c> Source<'c> {
    fn new(sources: &'c AtomicUsize) -> Self {
        sources.fetch_add(1, Ordering::Relaxed);
        Self(sources)
    }
}

impl Drop for Source<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl System {
    /// Publishes the views of other nodes, until the node stops.
    pub(crate) async fn run_remote_view(self: Arc<Self>) {
        let sources = AtomicUsize::new(0);
        let follow = self.follow_system_shard(&sources);
        join3(follow, self.catch_up_with_peers(), self.search(&sources)).await;
    }

    async fn follow_system_shard(&self, sources: &AtomicUsize) {
        let mut views = self.views.subscribe();
        // A machine that was replaced may still answer at its old address.
        let addressed = || {
            let hosts = self.system_hosts().into_iter();
            let hosts = hosts.map(|node| (node, self.addresses.of(node)));
            hosts.collect::<Vec<_>>()
        };
        loop {
            let hosts = addressed();
            let watches = hosts.iter().map(|(node, _)| self.follow(*node, sources));
            let watches = async {
                join_all(watches).await;
                pending::<()>().await;
            };
            let moved = async { while views.changed().await.is_ok() && addressed() == hosts {} };
            tokio::select! {
                biased;
                () = moved => {}
                () = watches => {}
            }
        }
    }

    /// Publishes every view of one node. Never returns.
    async fn follow(&self, node: NodeId, sources: &AtomicUsize) {
        let mut pause = limits::RECONNECT_PAUSE_MIN;
        loop {
            if let Ok(mut events) = self.calls.watch(node).await
                && self.next_view(node, &mut events).await
            {
                let _source = Source::new(sources);
                pause = limits::RECONNECT_PAUSE_MIN;
                while self.next_view(node, &mut events).await {}
            }
            self.env.sleep(pause).await;
            pause = (2 * pause).min(limits::RECONNECT_PAUSE_MAX);
        }
    }

    async fn catch_up_with_peers(&self) {
        loop {
            self.contacts.newer_view().await;
            let version = self.view_version();
            self.env.sleep(limits::VIEW_FETCH_DELAY).await;
            if self.view_version() == version
                && let Some(node) = self.contacts.ahead_of(version)
                && !self.fetch(node).await
            {
                self.env.sleep(limits::RECONNECT_PAUSE_MAX).await;
            }
        }
    }

    async fn search(&self, sources: &AtomicUsize) {
        let mut next = 0;
        loop {
            self.env.sleep(limits::VIEW_FETCH_DELAY).await;
            if sources.load(Ordering::Relaxed) == 0 {
                let (hosts, mut others) = (self.system_hosts(), self.addresses.nodes());
                others.retain(|node| *node != self.this && !hosts.contains(node));
                let count = others.len().min(limits::VIEW_PROBES_AT_ONCE);
                let asked = others.iter().cycle().skip(next).take(count);
                join_all(asked.map(|node| self.fetch(*node))).await;
                next = (next + count) % others.len().max(1);
            }
            self.env.sleep(limits::RECONNECT_PAUSE_MAX).await;
        }
    }

    /// Publishes the current view of a node. Returns whether it sent one.
    async fn fetch(&self, node: NodeId) -> bool {
        let fetched = async {
            match self.calls.watch(node).await {
                Ok(mut events) => self.next_view(node, &mut events).await,
                Err(_) => false,
            }
        };
        let time_limit = self.delays().for_call(limits::VIEW_PROBE_MAX);
        self.env.timeout(time_limit, fetched).await == Ok(true)
    }

    /// Waits for the next view of a node, and publishes it. Returns false if the stream has ended or is of no use.
    async fn next_view(&self, node: NodeId, events: &mut BoxStream<'static, ClusterEvent>) -> bool {
        while let Some(event) = events.next().await {
            if let Some(bytes) = event.view {
                let received = self.receive_view(node, &bytes);
                return received.unwrap_or_else(|error| {
                    tracing::warn!(%node, error, "received an invalid cluster view");
                    false
                });
            }
        }
        false
    }

    /// Returns whether the view is one that this node can follow.
    fn receive_view(&self, node: NodeId, bytes: &[u8]) -> Result<bool, String> {
        const WHAT: &str = "cluster view";
        // Of another founding, even the version means nothing here.
        if let Ok(view) = encoding::decode_lenient::<ClusterView>(WHAT, bytes)
            && !self.accepts_view(node, &view)
        {
            return Ok(false);
        }
        // Before the rest, which may have fields that this build does not know.
        if let Ok(view) = encoding::decode_lenient::<VersionOfView>(WHAT, bytes)
            && !self.supports(view.cluster_version)
        {
            return Ok(false);
        }
        let view = encoding::decode(WHAT, bytes).map_err(|error| error.to_string())?;
        self.publish(&view).map_err(|error| error.to_string())?;
        Ok(true)
    }
}
