//! This node's copy of the cluster view. It comes from the disk, from the node's replica of the system shard, and from other nodes
//! (`remote_view`).
//!
//! Each new view is also written to disk. A restarted node without a replica of the system shard finds the others by it,
//! even if none of them is among the configured nodes.
//!
//! Invariant: the version of the published view never decreases.

use std::sync::Arc;

use quorate_core::{codec, keys, system};
use quorate_proto::cluster::ClusterView;
use quorate_proto::ids::{ClusterVersion, ShardId};
use quorate_proto::shard_map::{ShardMap, ShardMapError};

use tokio::sync::watch;

use super::System;
use crate::failure::{Cause, StartError};
use crate::storage::{Engine, Family, LogOp, LogQueue, RowOp};

impl System {
    /// Publishes the view that this node has seen last, before it was restarted.
    ///
    /// # Errors
    /// The disk cannot be read, or the cluster had a version that this build does not support.
    pub(crate) fn recall_view(&self, engine: &dyn Engine) -> Result<(), StartError> {
        let Some(row) = engine.get(Family::Log, &keys::raft::known_view())? else {
            return Ok(());
        };
        if let Ok(version) = codec::version_of_view(&row) {
            self.version.follow(version)?;
        }
        let published = codec::decode(&row)
            .map_err(|e| e.to_string())
            .and_then(|view| self.publish(&view).map_err(|e| e.to_string()));
        if let Err(error) = published {
            tracing::warn!(error, "cannot use the last known cluster view");
        }
        Ok(())
    }

    /// Publishes the view from this node's replica of the system shard, whenever it has one.
    pub(crate) async fn run_local_view(self: Arc<Self>) {
        let mut replica = self.replica.subscribe();
        while replica.wait_for(Option::is_some).await.is_ok() {
            let Some(group) = replica.borrow_and_update().clone() else {
                continue;
            };
            let mut applied = group.state().watch_applied();
            loop {
                applied.borrow_and_update();
                match group.state().read(|state, _| system::view(state)) {
                    None | Some(Ok(None)) => {}
                    Some(Ok(Some(view))) => {
                        if let Err(error) = self.publish(&view) {
                            tracing::error!(%error, "the new cluster view is invalid; keeping the last one");
                        }
                    }
                    Some(Err(error)) => self.failure.read_failed(ShardId::SYSTEM, &error),
                }
                tokio::select! {
                    biased;
                    // The replica was closed or deleted.
                    _ = replica.changed() => break,
                    _ = applied.changed() => {}
                }
            }
        }
    }

    /// Whether this node supports the version of the cluster. Stops the node if it does not.
    pub(super) fn supports(&self, version: ClusterVersion) -> bool {
        let followed = self.version.follow(version);
        if let Err(unsupported) = followed {
            let cause = Cause::new("following the cluster view", unsupported.advice());
            self.failure.raise(cause);
        }
        followed.is_ok()
    }

    /// Publishes a view if it is newer than the current one.
    pub(crate) fn publish(&self, view: &ClusterView) -> Result<(), ShardMapError> {
        let is_newer = |known: &Option<Arc<ShardMap>>| {
            let known = known.as_ref();
            known.is_none_or(|known| known.version() < view.version)
        };
        if !is_newer(&self.views.borrow()) {
            return Ok(());
        }
        if !self.supports(view.cluster_version) {
            return Ok(());
        }
        let map = Arc::new(ShardMap::new(view)?);
        self.views.send_if_modified(|known| {
            // Another task may have published a newer one meanwhile.
            let publishes = is_newer(known);
            if publishes {
                tracing::debug!(version = map.version(), "received a newer cluster view");
                self.addresses.update(&map);
                *known = Some(map);
            }
            publishes
        });
        Ok(())
    }
}

/// Writes each new view to disk, until the node stops.
pub(crate) async fn run_view_record(
    mut views: watch::Receiver<Option<Arc<ShardMap>>>,
    queue: LogQueue,
) {
    loop {
        let view = views.borrow_and_update().clone();
        if let Some(view) = view {
            let row = codec::encode(view.view());
            let write = LogOp {
                rows: vec![RowOp::Put(keys::raft::known_view(), row)],
                done: None,
            };
            if queue.push(write).await.is_err() {
                return;
            }
        }
        if views.changed().await.is_err() {
            return;
        }
    }
}
