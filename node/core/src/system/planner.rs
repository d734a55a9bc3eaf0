//! Plans the moves that an operation still needs, and chooses the leaders. Pure.
//!
//! A replica goes to a node in a zone where its shard has no other one, if there is such a node, and among these to the
//! one with the fewest replicas. Drained nodes get none.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use quorate_proto::{
    cluster::ClusterView,
    ids::{NodeId, ShardId},
    operation::{OperationKind, ReplicaMove},
};

/// In place of the node from which a replica moves, if the shard gets one more. No node has this id.
pub(super) const NO_NODE: NodeId = NodeId(0);

/// The remaining moves, in order. Those that have begun are not among them. `silent`: nodes that did not answer when they
/// were to get a replica, the last one at the end.
pub(super) fn moves(
    view: &ClusterView,
    kind: &OperationKind,
    silent: &[NodeId],
) -> Vec<ReplicaMove> {
    let mut layout = Layout::new(view, silent);
    match kind {
        OperationKind::DrainNode { node } => {
            // A balance waits for such a node instead: nothing would give it its share later.
            layout.avoid(&view.unresponsive);
            layout.vacate(*node)
        }
        OperationKind::MoveReplica(wanted) => {
            let there = |placed: &&Placed| placed.nodes.contains(&wanted.from);
            let mut shards = layout.shards.iter().filter(there);
            let is_left = shards.any(|placed| placed.shard == wanted.shard);
            is_left.then_some(*wanted).into_iter().collect()
        }
        OperationKind::ReturnNode { .. } | OperationKind::Balance => layout.balance(),
        OperationKind::RemoveNode { .. }
        | OperationKind::TransferLeader { .. }
        | OperationKind::SplitShard(_)
        | OperationKind::SplitUntil { .. } => Vec::new(),
    }
}

/// The node for one more replica of the shard at this index of the view; `None` if no free node answers. `silent`: as for [`moves`].
pub(super) fn additional_host(view: &ClusterView, at: usize, silent: &[NodeId]) -> Option<NodeId> {
    let mut layout = Layout::new(view, silent);
    layout.avoid(&view.unresponsive);
    let target = layout.target(at, NO_NODE);
    target.filter(|node| !view.unresponsive.contains(node))
}

/// Whether a move leaves its shard in fewer zones.
pub(super) fn loses_zone(view: &ClusterView, ReplicaMove { shard, from, to }: ReplicaMove) -> bool {
    let layout = Layout::new(view, &[]);
    let mut shards = layout.shards.iter().enumerate();
    shards.any(|(at, placed)| {
        placed.shard == shard && layout.zones_after(at, from, to) < layout.zones(&placed.nodes)
    })
}

/// Chooses other leaders for data shards, until none has a follower whose node leads at least two shards fewer.
pub(super) fn spread_leaders(view: &mut ClusterView) {
    let mut led: BTreeMap<NodeId, usize> = view.nodes.iter().map(|node| (node.id, 0)).collect();
    let mut shards: Vec<_> = view
        .shards
        .iter_mut()
        .filter(|info| !info.shard.is_system())
        .collect();
    for leader in shards.iter().filter_map(|info| info.preferred_leader()) {
        *led.entry(leader).or_default() += 1;
    }
    let mut has_changed = true;
    while std::mem::take(&mut has_changed) {
        for info in &mut shards {
            let hosts = info.replicas.iter().map(|(_, node)| *node);
            let hosts = hosts.filter(|node| !view.drained.contains(node));
            if let Some(from) = info.preferred_leader()
                && let Some(to) = hosts.min_by_key(|node| led[node])
                && led[&to] + 2 <= led[&from]
            {
                info.chosen_leader = Some(to);
                led.extend([(from, led[&from] - 1), (to, led[&to] + 1)]);
                has_changed = true;
            }
        }
    }
}

/// Where the replicas are once every planned move is complete.
struct Layout<'v> {
    hosts: BTreeMap<NodeId, Host<'v>>,
    shards: Vec<Placed>,
}

struct Host<'v> {
    zone: &'v str,
    replicas: usize,
    drained: bool,
    /// 0: it answers, as far as is known. Otherwise higher the later it did not.
    silence: usize,
}

struct Placed {
    shard: ShardId,
    nodes: Vec<NodeId>,
}

impl<'v> Layout<'v> {
    fn new(view: &'v ClusterView, silent: &[NodeId]) -> Self {
        let shards = view.shards.iter().map(|info| {
            let replaced = info.joining.map(|joining| joining.replaces);
            let nodes = info.placed().map(|(_, node)| node);
            Placed {
                shard: info.shard,
                nodes: nodes.filter(|node| Some(*node) != replaced).collect(),
            }
        });
        let shards: Vec<Placed> = shards.collect();
        let hosts = view.nodes.iter().map(|node| {
            let silent = silent.iter().position(|silent| *silent == node.id);
            let host = Host {
                zone: &node.zone,
                replicas: shards
                    .iter()
                    .filter(|it| it.nodes.contains(&node.id))
                    .count(),
                drained: view.drained.contains(&node.id),
                silence: silent.map_or(0, |at| at + 1),
            };
            (node.id, host)
        });
        Self {
            hosts: hosts.collect(),
            shards,
        }
    }

    /// Makes these nodes the last choice for a replica.
    fn avoid(&mut self, nodes: &[NodeId]) {
        for (id, host) in &mut self.hosts {
            if nodes.contains(id) {
                host.silence = usize::MAX;
            }
        }
    }

    /// Moves every replica away from a node.
    fn vacate(&mut self, node: NodeId) -> Vec<ReplicaMove> {
        let mut moves = Vec::new();
        for at in 0..self.shards.len() {
            if self.shards[at].nodes.contains(&node)
                && let Some(to) = self.target(at, node)
            {
                moves.push(self.relocate(at, node, to));
            }
        }
        moves
    }

    /// Spreads each shard over as many zones as possible. Then evens out the number of replicas.
    fn balance(&mut self) -> Vec<ReplicaMove> {
        let mut moves = Vec::new();
        for at in 0..self.shards.len() {
            while let Some((from, to)) = self.spreading_move(at) {
                moves.push(self.relocate(at, from, to));
            }
        }
        while let Some((at, from, to)) = self.evening_move() {
            moves.push(self.relocate(at, from, to));
        }
        moves
    }

    /// A move that brings a shard to one more zone.
    fn spreading_move(&self, at: usize) -> Option<(NodeId, NodeId)> {
        let placed = &self.shards[at];
        let zones = self.zones(&placed.nodes);
        if zones == placed.nodes.len() {
            return None;
        }
        let moves = placed.nodes.iter().filter_map(|from| {
            let to = self.answering_target(at, *from)?;
            Some((*from, to))
        });
        let mut moves = moves.filter(|(from, to)| self.zones_after(at, *from, *to) > zones);
        moves.next()
    }

    /// A move from a node with more replicas to one with fewer that keeps the number of zones.
    fn evening_move(&self) -> Option<(usize, NodeId, NodeId)> {
        let mut hosts: Vec<_> = self
            .hosts
            .iter()
            .filter(|(_, host)| !host.drained)
            .collect();
        hosts.sort_by_key(|(_, host)| Reverse(host.replicas));
        let fewest = hosts.last()?.1.replicas;
        for &(from, host) in &hosts {
            if host.replicas < fewest + 2 {
                return None;
            }
            let lighter = hosts.iter().map(|(_, other)| other);
            let lighter = lighter.filter(|other| other.replicas + 2 <= host.replicas);
            let lighter_zones: BTreeSet<&str> = lighter.map(|other| other.zone).collect();
            let evens = |at: &usize| {
                let placed = &self.shards[*at];
                if placed.shard.is_system() || !placed.nodes.contains(from) {
                    return None;
                }
                // Spares the search among all nodes, which mostly fails while only one zone has a new node.
                if !self.keeps_zones_in(placed, *from, &lighter_zones) {
                    return None;
                }
                let to = self.answering_target(*at, *from)?;
                let is_better = self.hosts[&to].replicas + 2 <= host.replicas
                    && self.zones_after(*at, *from, to) >= self.zones(&placed.nodes);
                is_better.then_some((*at, *from, to))
            };
            if let Some(found) = (0..self.shards.len()).find_map(|at| evens(&at)) {
                return Some(found);
            }
        }
        None
    }

    /// Whether a replica can move from this node to one of `zones` without leaving its shard in fewer zones.
    fn keeps_zones_in(&self, placed: &Placed, from: NodeId, zones: &BTreeSet<&str>) -> bool {
        let is_shared = |zone: &str| self.is_shared(&placed.nodes, from, zone);
        is_shared(self.hosts[&from].zone) || !zones.iter().all(|zone| is_shared(zone))
    }

    /// Whether one of `nodes`, other than `from`, is in this zone.
    fn is_shared(&self, nodes: &[NodeId], from: NodeId, zone: &str) -> bool {
        let mut others = nodes.iter().filter(|node| **node != from);
        others.any(|node| self.hosts[node].zone == zone)
    }

    /// The best node for a replica that leaves `from`. Nodes that did not answer come last.
    fn target(&self, at: usize, from: NodeId) -> Option<NodeId> {
        let nodes = &self.shards[at].nodes;
        let is_shared = |zone: &str| self.is_shared(nodes, from, zone);
        let free = self.hosts.iter();
        let free = free.filter(|(node, host)| !host.drained && !nodes.contains(node));
        let best = free
            .min_by_key(|(node, host)| (host.silence, is_shared(host.zone), host.replicas, **node));
        best.map(|(node, _)| *node)
    }

    fn answering_target(&self, at: usize, from: NodeId) -> Option<NodeId> {
        let target = self.target(at, from);
        target.filter(|node| self.hosts[node].silence == 0)
    }

    fn zones(&self, nodes: &[NodeId]) -> usize {
        let zones: BTreeSet<&str> = nodes.iter().map(|node| self.hosts[node].zone).collect();
        zones.len()
    }

    fn zones_after(&self, at: usize, from: NodeId, to: NodeId) -> usize {
        let nodes = self.shards[at].nodes.iter();
        let nodes = nodes.map(|node| if *node == from { to } else { *node });
        self.zones(&nodes.collect::<Vec<_>>())
    }

    fn relocate(&mut self, at: usize, from: NodeId, to: NodeId) -> ReplicaMove {
        let placed = &mut self.shards[at];
        placed.nodes.retain(|node| *node != from);
        placed.nodes.push(to);
        for (node, host) in &mut self.hosts {
            host.replicas -= usize::from(*node == from);
            host.replicas += usize::from(*node == to);
        }
        ReplicaMove {
            shard: placed.shard,
            from,
            to,
        }
    }
}
