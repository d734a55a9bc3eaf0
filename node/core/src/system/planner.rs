//! Plans the steps that bring the replicas to the placement goal, and those that an operation still needs. Pure.
//!
//! One measure, [`PlacementScore`], judges every choice of nodes. Among equally good nodes, a new replica goes to the one with the fewest
//! replicas. Drained nodes get none.

use std::{cmp::Reverse, collections::BTreeMap};

use quorate_proto::{
    cluster::ClusterView,
    ids::{NodeId, ShardId},
    operation::{OperationKind, ReplicaMove},
    placement::PlacementGoal,
};

use crate::ledger::versions;

/// In a move: the source of a replica that is added, or the target of one that is removed. No node has this id.
pub(super) const NO_NODE: NodeId = NodeId(0);

/// What a move does to the replicas of its shard.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MoveKind {
    Add,
    Remove,
    Move,
}

impl MoveKind {
    pub(super) const fn of(planned: ReplicaMove) -> Self {
        match (planned.from, planned.to) {
            (NO_NODE, _) => Self::Add,
            (_, NO_NODE) => Self::Remove,
            _ => Self::Move,
        }
    }
}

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
            layout.avoid_unresponsive();
            layout.vacate(*node)
        }
        OperationKind::MoveReplica(wanted) => {
            let there = |placed: &&Placed| placed.nodes.contains(&wanted.from);
            let mut shards = layout.shards.iter().filter(there);
            let is_left = shards.any(|placed| placed.shard == wanted.shard);
            is_left.then_some(*wanted).into_iter().collect()
        }
        OperationKind::ReturnNode { .. } | OperationKind::Rebalance => {
            if versions::keeps_placement_goal(view) {
                layout.balance(Layout::step_to_goal)
            } else {
                layout.balance(Layout::legacy_spreading_move)
            }
        }
        OperationKind::RemoveNode { .. }
        | OperationKind::TransferLeader { .. }
        | OperationKind::SplitShard(_)
        | OperationKind::SplitUntil { .. }
        | OperationKind::MergeShard { .. }
        | OperationKind::MergeUntil { .. } => Vec::new(),
    }
}

/// Whether a balance could bring a shard closer to the goal. An uneven number of replicas on the nodes does not count, because an
/// operator may have moved them.
pub(super) fn can_improve(view: &ClusterView) -> bool {
    let layout = Layout::new(view, &[]);
    (0..layout.shards.len()).any(|at| layout.step_to_goal(at).is_some())
}

/// The node for one more replica of the shard at this index of the view; `None` if no free node answers. `silent`: as for [`moves`].
pub(super) fn additional_host(view: &ClusterView, at: usize, silent: &[NodeId]) -> Option<NodeId> {
    Layout::new(view, silent).additional_host(at)
}

/// The score of a shard before and after a move; `None` if there is no such shard.
pub(super) fn scores_around(
    view: &ClusterView,
    wanted: ReplicaMove,
) -> Option<(PlacementScore, PlacementScore)> {
    let layout = Layout::new(view, &[]);
    let at = layout
        .shards
        .iter()
        .position(|it| it.shard == wanted.shard)?;
    Some((
        layout.score(at),
        layout.score_after(at, wanted.from, wanted.to),
    ))
}

/// How badly the nodes of a shard suit the goal. Lower is better, and the first field decides.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PlacementScore {
    /// Pairs of replicas in the same zone. It is lowest if they are spread evenly, as 2 + 2 + 1 and not 3 + 1 + 1.
    pub(super) crowding: usize,
    /// The [rank](PlacementGoal::leader_rank) of the best zone that has a replica, and so could lead.
    leader_rank: usize,
}

/// The source and the target of a move.
type Step = (NodeId, NodeId);

/// Where the replicas are once every planned move is complete.
struct Layout<'v> {
    view: &'v ClusterView,
    goal: PlacementGoal,
    hosts: BTreeMap<NodeId, Host<'v>>,
    /// One node of each zone. It stands for its zone where only the zone matters.
    zones: Vec<NodeId>,
    /// In the order of the view.
    shards: Vec<Placed>,
}

struct Host<'v> {
    zone: &'v str,
    replicas: usize,
    drained: bool,
    unresponsive: bool,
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
        let mut replicas = BTreeMap::<NodeId, usize>::new();
        for node in shards.iter().flat_map(|it| &it.nodes) {
            *replicas.entry(*node).or_default() += 1;
        }
        let hosts = view.nodes.iter().map(|node| {
            let silent = silent.iter().position(|silent| *silent == node.id);
            let host = Host {
                zone: &node.zone,
                replicas: replicas.get(&node.id).copied().unwrap_or(0),
                drained: view.drained.contains(&node.id),
                unresponsive: view.unresponsive.contains(&node.id),
                silence: silent.map_or(0, |at| at + 1),
            };
            (node.id, host)
        });
        let hosts: BTreeMap<NodeId, Host<'v>> = hosts.collect();
        Self {
            view,
            goal: view.goal.clone().unwrap_or_default(),
            zones: one_of_each_zone(&hosts),
            hosts,
            shards,
        }
    }

    /// Makes the unresponsive nodes the last choice for a replica.
    fn avoid_unresponsive(&mut self) {
        for host in self.hosts.values_mut().filter(|it| it.unresponsive) {
            host.silence = usize::MAX;
        }
    }

    /// Takes every replica away from a node. One that its shard has too many is not replaced.
    fn vacate(&mut self, node: NodeId) -> Vec<ReplicaMove> {
        let mut moves = Vec::new();
        for at in 0..self.shards.len() {
            if self.shards[at].nodes.contains(&node)
                && let Some(to) = self
                    .has_surplus(at)
                    .then_some(NO_NODE)
                    .or_else(|| self.target(at, node))
            {
                moves.push(self.relocate(at, node, to));
            }
        }
        moves
    }

    /// Takes each shard as far as `next_step` does. Then evens out the number of replicas on the nodes.
    fn balance(&mut self, next_step: impl Fn(&Self, usize) -> Option<Step>) -> Vec<ReplicaMove> {
        let mut moves = Vec::new();
        for at in 0..self.shards.len() {
            while let Some((from, to)) = next_step(self, at) {
                moves.push(self.relocate(at, from, to));
            }
        }
        while let Some((at, from, to)) = self.evening_move() {
            moves.push(self.relocate(at, from, to));
        }
        moves
    }

    /// The next step of a shard towards the goal: first the number of its replicas, then their zones. `None` if none is possible.
    fn step_to_goal(&self, at: usize) -> Option<Step> {
        let nodes = &self.shards[at].nodes;
        // A drain and a repair are more urgent, and take their own steps.
        let is_drained = nodes.iter().any(|node| self.hosts[node].drained);
        if is_drained || self.view.shards[at].replicas_lacking() > 0 {
            return None;
        }
        if self.has_surplus(at) {
            return Some((self.most_dispensable(at)?, NO_NODE));
        }
        if nodes.len() < self.goal.replicas as usize
            && let Some(to) = self.additional_host(at)
        {
            return Some((NO_NODE, to));
        }
        self.improving_move(at)
    }

    fn has_surplus(&self, at: usize) -> bool {
        self.shards[at].nodes.len() > self.goal.replicas as usize
    }

    fn additional_host(&self, at: usize) -> Option<NodeId> {
        let answering = self.free_hosts(at).filter(|(_, host)| !host.unresponsive);
        self.best_of(answering, at, NO_NODE)
    }

    /// The node whose replica a shard misses least. One that does not answer goes first, so that the rest have a majority.
    fn most_dispensable(&self, at: usize) -> Option<NodeId> {
        let leader = self.view.shards[at].preferred_leader();
        self.shards[at].nodes.iter().copied().min_by_key(|node| {
            let host = &self.hosts[node];
            let score = self.score_after(at, *node, NO_NODE);
            // Removing the leader costs a handover.
            (
                !host.unresponsive,
                score,
                leader == Some(*node),
                Reverse(host.replicas),
            )
        })
    }

    /// A move after which a shard has a lower score. A target that has failed to answer the shard is tried again, after the others.
    fn improving_move(&self, at: usize) -> Option<Step> {
        let (nodes, score) = (&self.shards[at].nodes, self.score(at));
        let improves = |from: NodeId, to: NodeId| self.score_after(at, from, to) < score;
        // This runs for every shard after each change of the view, so it searches the nodes only if a zone would help.
        let sources = nodes.iter().copied().filter(|from| {
            score != PlacementScore::default()
                && self.zones.iter().any(|zone| improves(*from, *zone))
        });
        let moves = sources.filter_map(|from| {
            let targets = self.free_hosts(at);
            let targets = targets.filter(|(to, host)| !host.unresponsive && improves(from, **to));
            Some((from, self.best_of(targets, at, from)?))
        });
        moves.min_by_key(|(from, to)| {
            let source = &self.hosts[from];
            (
                self.score_after(at, *from, *to),
                !source.unresponsive,
                Reverse(source.replicas),
            )
        })
    }

    /// Before cluster version 8: the first move that brings a shard to one more zone. It gives up on a node that has not answered.
    fn legacy_spreading_move(&self, at: usize) -> Option<Step> {
        let nodes = self.shards[at].nodes.iter().copied();
        let mut moves = nodes.filter_map(|from| Some((from, self.answering_target(at, from)?)));
        moves.find(|(from, to)| self.score_after(at, *from, *to) < self.score(at))
    }

    /// A move from a node with more replicas to one with fewer that adds no flaw.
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
            let lighter = hosts.iter().copied();
            let lighter_zones =
                one_of_each_zone(lighter.filter(|(_, it)| it.replicas + 2 <= host.replicas));
            let evens = |at: usize| {
                let placed = &self.shards[at];
                if placed.shard.is_system() || !placed.nodes.contains(from) {
                    return None;
                }
                let is_harmless = |to: &NodeId| self.score_after(at, *from, *to) <= self.score(at);
                // Spares the search among all nodes, which mostly fails while only one zone has a new node.
                if !lighter_zones.iter().any(is_harmless) {
                    return None;
                }
                let to = self.answering_target(at, *from)?;
                let is_better = self.hosts[&to].replicas + 2 <= host.replicas && is_harmless(&to);
                is_better.then_some((at, *from, to))
            };
            if let Some(found) = (0..self.shards.len()).find_map(evens) {
                return Some(found);
            }
        }
        None
    }

    /// The nodes that may get a replica of a shard.
    fn free_hosts(&self, at: usize) -> impl Iterator<Item = (&NodeId, &Host<'v>)> {
        let (hosts, nodes) = (self.hosts.iter(), &self.shards[at].nodes);
        hosts.filter(move |(node, host)| !host.drained && !nodes.contains(node))
    }

    /// The best of these nodes for a replica that leaves `from`. Nodes that did not answer come last.
    fn best_of<'h>(
        &self,
        hosts: impl Iterator<Item = (&'h NodeId, &'h Host<'h>)>,
        at: usize,
        from: NodeId,
    ) -> Option<NodeId> {
        let rank = |(node, host): &(&NodeId, &Host<'_>)| {
            (
                host.silence,
                self.score_after(at, from, **node),
                host.replicas,
                **node,
            )
        };
        hosts.min_by_key(rank).map(|(node, _)| *node)
    }

    fn target(&self, at: usize, from: NodeId) -> Option<NodeId> {
        self.best_of(self.free_hosts(at), at, from)
    }

    fn answering_target(&self, at: usize, from: NodeId) -> Option<NodeId> {
        let target = self.target(at, from);
        target.filter(|node| self.hosts[node].silence == 0)
    }

    fn score(&self, at: usize) -> PlacementScore {
        self.score_after(at, NO_NODE, NO_NODE)
    }

    fn score_after(&self, at: usize, from: NodeId, to: NodeId) -> PlacementScore {
        let nodes = self.shards[at].nodes.iter().copied().chain([NO_NODE]);
        let nodes = nodes.map(|node| if node == from { to } else { node });
        let zones = nodes
            .filter(|node| *node != NO_NODE)
            .map(|node| self.hosts[&node].zone);
        let later_in_same_zone = |(index, zone): (usize, &str)| {
            zones
                .clone()
                .skip(index + 1)
                .filter(|other| *other == zone)
                .count()
        };
        let ranks = zones.clone().map(|zone| self.goal.leader_rank(zone));
        PlacementScore {
            crowding: zones.clone().enumerate().map(later_in_same_zone).sum(),
            leader_rank: ranks.min().unwrap_or(0),
        }
    }

    fn relocate(&mut self, at: usize, from: NodeId, to: NodeId) -> ReplicaMove {
        let placed = &mut self.shards[at];
        placed.nodes.push(to);
        placed.nodes.retain(|node| ![from, NO_NODE].contains(node));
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

fn one_of_each_zone<'h>(
    hosts: impl IntoIterator<Item = (&'h NodeId, &'h Host<'h>)>,
) -> Vec<NodeId> {
    let by_zone = hosts.into_iter().map(|(node, host)| (host.zone, *node));
    by_zone.collect::<BTreeMap<_, _>>().into_values().collect()
}
