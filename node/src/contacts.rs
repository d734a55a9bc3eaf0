//! What this node knows about the others from their messages: who answers, in what condition, and with which cluster view.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use quorate_proto::ids::NodeId;
use quorate_proto::internal::NodeCondition;
use tokio::sync::{Notify, watch};

use crate::latency::{Delays, Samples};

/// The other nodes, as their last frames describe them.
#[derive(Default)]
pub(crate) struct Contacts {
    nodes: Mutex<BTreeMap<NodeId, Contact>>,
    /// Nodes of another founding.
    foreign: Mutex<BTreeSet<NodeId>>,
    /// Whether a node of this one's founding has answered since the start.
    introduced: watch::Sender<bool>,
    /// Whether one has dialled this very process since the start.
    dialled: AtomicBool,
    /// Notified when a node has a newer cluster view than this one.
    newer_view: Notify,
}

/// One other node. Times are monotonic.
#[derive(Default)]
struct Contact {
    heard_at: Duration,
    /// When it was last heard while its disk did not hang.
    responsive_at: Option<Duration>,
    /// `None` for a node of a build that does not send it.
    condition: Option<NodeCondition>,
    /// The run that answers at its address, while this node is connected to it.
    dialled_run: Option<u64>,
    /// Of this node's link to it; `None` while that is down.
    round_trips: Option<Samples>,
}

impl Contacts {
    /// Notes a frame of a node. `view_version`: of this node.
    pub(crate) fn heard(
        &self,
        node: NodeId,
        condition: Option<NodeCondition>,
        view_version: u64,
        now: Duration,
    ) {
        let mut nodes = self.nodes.lock();
        let contact = nodes.entry(node).or_default();
        contact.heard_at = now;
        contact.condition = condition;
        if condition.is_none_or(|it| !it.disk_hangs) {
            contact.responsive_at = Some(now);
        }
        if condition.is_some_and(|it| it.view_version > view_version) {
            self.newer_view.notify_one();
        }
    }

    /// Notes which run of a node answers at its address; `None` when the connection has ended.
    pub(crate) fn set_dialled_run(&self, node: NodeId, run: Option<u64>) {
        self.nodes.lock().entry(node).or_default().dialled_run = run;
    }

    /// Whether another run than this one answers at the node's address. The sender may then be a copy of the node.
    pub(crate) fn is_other_run(&self, node: NodeId, run: u64) -> bool {
        let dialled = self.nodes.lock().get(&node).and_then(|it| it.dialled_run);
        dialled.is_some_and(|dialled| dialled != run)
    }

    /// Notes the time that a probe of the link to a node has taken; `None`: the link is down.
    pub(crate) fn set_round_trip(&self, node: NodeId, time: Option<Duration>) {
        let mut nodes = self.nodes.lock();
        let round_trips = &mut nodes.entry(node).or_default().round_trips;
        match time {
            Some(time) => round_trips.get_or_insert_default().push(time),
            None => *round_trips = None,
        }
    }

    /// The round trips of the link to a node; `None` while it is down.
    pub(crate) fn round_trips(&self, node: NodeId) -> Option<Samples> {
        self.nodes.lock().get(&node)?.round_trips.clone()
    }

    /// The round trip within which half of the connected nodes answer at best; `None` if there are none.
    pub(crate) fn median_round_trip(&self) -> Option<Duration> {
        let nodes = self.nodes.lock();
        let links = nodes.values().flat_map(|it| &it.round_trips);
        let mut times: Vec<Duration> = links.map(Samples::least).collect();
        times.sort_unstable();
        times.get(times.len().saturating_sub(1) / 2).copied()
    }

    /// The delays with the connected nodes, and with a disk of its own whose syncs take this long.
    pub(crate) fn delays(&self, own_sync: Duration) -> Delays {
        let nodes = self.nodes.lock();
        let peers = nodes.iter().filter_map(|(node, contact)| {
            let working = contact.condition.filter(|it| !it.disk_hangs);
            let sync = Duration::from_millis(working.map_or(0, |it| it.sync_ms).into());
            Some((*node, contact.round_trips.as_ref()?.recent(), sync))
        });
        Delays::new(own_sync, peers)
    }

    /// When each node last answered with a working disk.
    pub(crate) fn responsive_at(&self) -> BTreeMap<NodeId, Duration> {
        let nodes = self.nodes.lock();
        let times = nodes.iter().map(|(node, it)| (*node, it.responsive_at));
        times.filter_map(|(node, at)| Some((node, at?))).collect()
    }

    /// What a node last said about itself; `None` if it says nothing.
    pub(crate) fn condition(&self, node: NodeId) -> Option<NodeCondition> {
        self.nodes.lock().get(&node)?.condition
    }

    /// Completes when a node may have a newer view. Only one task may wait for it.
    pub(crate) async fn newer_view(&self) {
        self.newer_view.notified().await;
    }

    /// Of the nodes with a later view than this version, the one that was heard last.
    pub(crate) fn ahead_of(&self, view_version: u64) -> Option<NodeId> {
        let nodes = self.nodes.lock();
        let is_ahead = |it: &Contact| {
            it.condition
                .is_some_and(|it| it.view_version > view_version)
        };
        let ahead = nodes.iter().filter(|(_, contact)| is_ahead(contact));
        let (node, _) = ahead.max_by_key(|(_, contact)| contact.heard_at)?;
        Some(*node)
    }

    /// Notes that a node of this founding has answered.
    pub(crate) fn introduce(&self) {
        if !self.is_introduced() {
            self.introduced.send_replace(true);
        }
    }

    pub(crate) fn is_introduced(&self) -> bool {
        *self.introduced.borrow()
    }

    /// Completes once a node of this founding has answered.
    pub(crate) async fn introduced(&self) {
        // The sender lives as long as `self`.
        let _ = self.introduced.subscribe().wait_for(|is| *is).await;
    }

    /// Notes a node of another founding. Returns all of them if this one is new.
    pub(crate) fn add_foreign(&self, node: NodeId) -> Option<Vec<NodeId>> {
        let mut foreign = self.foreign.lock();
        foreign
            .insert(node)
            .then(|| foreign.iter().copied().collect())
    }

    /// Notes that another node has found this process at the node's address.
    pub(crate) fn set_dialled(&self) {
        self.dialled.store(true, Ordering::Relaxed);
    }

    /// Whether the others reach this process. A copy of a running node is never dialled, and must not lead in its name.
    pub(crate) fn was_dialled(&self) -> bool {
        self.dialled.load(Ordering::Relaxed)
    }
}
