//! Sends outbox rows to other nodes.
//!
//! There is one queue per node. All deliveries that are queued for a node are sent in one call. Several calls may be in
//! progress, so a slow shard does not delay others on the same node. Failed calls are not repeated here; the outbox
//! relay sends the rows again.
//!
//! A node that has not answered a call gets only empty ones until it answers again. Its deliveries fail at once meanwhile, so the
//! relays turn to the other replicas without waiting for it a second time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use quorate_proto::encoding;
use quorate_proto::ids::{NodeId, ShardId};
use quorate_proto::internal::{self, DeliverStockRequest};
use tokio::sync::{Semaphore, mpsc, oneshot};

use super::ShardDelivery;
use crate::limits;
use crate::system::System;

/// The queues to the other nodes.
pub(super) struct DeliveryQueues {
    system: Arc<System>,
    queues: Mutex<BTreeMap<NodeId, mpsc::Sender<Queued>>>,
    /// The node that has applied the last delivery to each shard.
    leaders: Mutex<BTreeMap<ShardId, NodeId>>,
}

/// A queued delivery, and where to report its result.
struct Queued {
    delivery: ShardDelivery,
    applied: oneshot::Sender<bool>,
}

impl DeliveryQueues {
    pub(super) fn new(system: Arc<System>) -> Self {
        Self {
            system,
            queues: Mutex::default(),
            leaders: Mutex::default(),
        }
    }

    /// The node that has applied the last delivery to a shard, unless one to it has failed since.
    pub(super) fn last_leader(&self, shard: ShardId) -> Option<NodeId> {
        self.leaders.lock().get(&shard).copied()
    }

    /// The queue to a node. The first use starts the task that empties it.
    fn queue(&self, node: NodeId) -> mpsc::Sender<Queued> {
        let mut queues = self.queues.lock();
        let start = || {
            let (sender, queue) = mpsc::channel(limits::DELIVERIES_QUEUED);
            let run = run_queue(Arc::clone(&self.system), node, queue);
            self.system.env.spawn("delivery queue", run);
            sender
        };
        queues.entry(node).or_insert_with(start).clone()
    }

    /// Sends a delivery to the node that leads its shard. Returns true if it was applied, false if it may not have
    /// been. Has its own timeout.
    pub(super) async fn deliver(&self, node: NodeId, delivery: ShardDelivery) -> bool {
        let (shard, (applied, result)) = (delivery.shard, oneshot::channel());
        // If the queue is full, the outbox relay tries again later.
        let is_queued = self.queue(node).try_send(Queued { delivery, applied });
        let is_applied = is_queued.is_ok() && result.await.unwrap_or(false);
        let mut leaders = self.leaders.lock();
        if is_applied {
            leaders.insert(shard, node);
        } else if leaders.get(&shard) == Some(&node) {
            leaders.remove(&shard);
        }
        is_applied
    }
}

/// Sends the queued deliveries to one node, until this node stops.
async fn run_queue(system: Arc<System>, node: NodeId, mut queue: mpsc::Receiver<Queued>) {
    let calls = Arc::new(Semaphore::new(limits::DELIVERY_CALLS_MAX));
    let is_silent = Arc::new(AtomicBool::new(false));
    while let Ok(call) = Arc::clone(&calls).acquire_owned().await {
        let mut queued = Vec::new();
        let count = queue.recv_many(&mut queued, limits::DELIVERIES_PER_CALL);
        if count.await == 0 {
            return;
        }
        if is_silent.load(Ordering::Relaxed) {
            continue;
        }
        let (sender, is_silent) = (Arc::clone(&system), Arc::clone(&is_silent));
        system.env.spawn("delivery", async move {
            let has_answered = send(&sender, node, queued).await;
            drop(call);
            if !has_answered && !is_silent.swap(true, Ordering::Relaxed) {
                while sender.is_member(node) && !send(&sender, node, Vec::new()).await {
                    sender.env.sleep(limits::DELIVERY_PROBE_PAUSE).await;
                }
                is_silent.store(false, Ordering::Relaxed);
            }
        });
    }
}

/// Sends deliveries and reports their results. Returns whether the node has answered; if not, the result channels are closed.
async fn send(system: &System, node: NodeId, queued: Vec<Queued>) -> bool {
    let deliveries = queued.iter().map(|queued| {
        let ShardDelivery {
            shard,
            epoch,
            delivery,
        } = &queued.delivery;
        internal::ShardDelivery {
            shard: shard.get(),
            epoch: epoch.get(),
            delivery: encoding::encode(delivery).into(),
        }
    });
    let request = DeliverStockRequest {
        cluster_id: system.cluster_id.clone(),
        deliveries: deliveries.collect(),
        founding: system.founding(),
    };
    let call = system.calls.deliver_stock(node, request);
    // The receiver gives up a little earlier. A delivery may still be applied after that.
    let delays = system.delays();
    let time_limit = delays.for_call(delays.for_write(limits::DELIVERY_CALL_TIMEOUT));
    match system.env.timeout(time_limit, call).await {
        Ok(Ok(response)) => {
            for (queued, applied) in queued.into_iter().zip(response.applied) {
                // The outbox relay may have restarted and no longer wait.
                let _ = queued.applied.send(applied);
            }
            return true;
        }
        Ok(Err(error)) => tracing::debug!(%error, "could not deliver outbox rows"),
        Err(_) => tracing::debug!(%node, "no answer to a delivery of outbox rows"),
    }
    false
}
