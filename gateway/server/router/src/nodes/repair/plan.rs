//! Decides which shards are lost, and from what each can start again. Pure.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use quorate_proto::{
    admin::{LostShard, lost_shard},
    cluster::{ClusterView, ShardInfo},
    ids::{NodeId, ReplicaId, ShardId},
    merge::Merge,
    repair::{HeldReplica, Inventory, RepairSource, RepairedShard},
    ring::RingRange,
    shard_map::ShardMap,
    time::timestamp,
};

/// The cluster view, and what the nodes that answer have.
pub(super) struct Survey {
    /// With the splits and the merge that are under way as finished: a repair finishes them.
    view: ClusterView,
    /// The whole range of each of those splits.
    splitting: Vec<RingRange>,
    /// That merge.
    merging: Option<Merge>,
    /// The nodes that answer with the disk that the view has for them.
    inventories: BTreeMap<NodeId, Inventory>,
    /// The nodes that do not answer the gateway, but another node.
    heard: Vec<NodeId>,
    /// Shards that start from the archive even if a replica is left.
    from_archive: Vec<ShardId>,
}

/// A shard without a majority, and how it starts again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Loss {
    pub(super) shard: ShardId,
    /// The node of its first replica.
    pub(super) host: NodeId,
    /// The node that has the source; 0 for the archive.
    pub(super) source_node: NodeId,
    source: RepairSource,
    range: Option<RingRange>,
    /// The range that its source has, or that is being split. The lost shards in it can only be repaired together.
    span: Option<RingRange>,
    /// The index of the source's last entry, or the version of its view.
    last_entry: u64,
    /// Unix milliseconds.
    last_time_ms: Option<i64>,
    given_up: Vec<NodeId>,
}

/// A replica and its node.
type Held<'s> = (NodeId, &'s HeldReplica);

impl Survey {
    /// `None` if no node with a disk of the cluster has answered.
    pub(super) fn new(
        map: &ShardMap,
        mut inventories: BTreeMap<NodeId, Inventory>,
    ) -> Option<Self> {
        let heard = inventories.values().flat_map(|it| &it.heard).copied();
        let heard = heard
            .filter(|node| !inventories.contains_key(node))
            .collect();
        inventories.retain(|node, it| {
            map.node(*node)
                .is_some_and(|info| info.incarnation == it.disk)
        });
        let (mut view, mut splitting) = (map.view().clone(), Vec::new());
        for info in map.shards() {
            if let Some(split) = info.splitting {
                view.finish_split(split.new_shard);
                splitting.extend(info.range);
            }
        }
        let merging = view.merging.clone();
        if let Some(merge) = &merging {
            view.finish_merge(merge.new_shard);
        }
        // A shard has a higher id than the one from which it was split off.
        view.shards.sort_by_key(|info| info.shard);
        (!inventories.is_empty()).then_some(Self {
            view,
            splitting,
            merging,
            inventories,
            heard,
            from_archive: Vec::new(),
        })
    }

    /// Takes over the shards of a plan that are to come from the archive. Only the operator knows whether it is newer.
    pub(super) fn following(self, planned: &[LostShard]) -> Self {
        let archived = planned
            .iter()
            .filter(|it| it.source() == lost_shard::Source::Archive);
        Self {
            from_archive: archived.map(|it| ShardId(it.shard)).collect(),
            ..self
        }
    }

    /// The number of repairs so far.
    pub(super) fn repairs(&self) -> u64 {
        self.view.repairs()
    }

    /// The nodes that neither the gateway nor another node reaches with their disks.
    pub(super) fn unresponsive(&self) -> Vec<NodeId> {
        let nodes = self.view.nodes.iter().map(|info| info.id);
        nodes
            .filter(|it| !self.inventories.contains_key(it) && !self.heard.contains(it))
            .collect()
    }

    /// The losses of these shards and of those that they depend on, by shard; if none is named, all.
    ///
    /// # Errors
    /// A shard is not lost; the reason as a sentence.
    pub(super) fn plan(&self, named: &[ShardId]) -> Result<Vec<Loss>, String> {
        let mut losses: Vec<Loss> = Vec::new();
        for info in self.view.shards.iter().filter(|info| self.is_lost(info)) {
            let loss = self.loss(info, &losses);
            losses.push(loss);
        }
        if let Some(shard) = named
            .iter()
            .find(|shard| losses.iter().all(|it| it.shard != **shard))
        {
            let exists = self.view.shards.iter().any(|info| info.shard == *shard);
            return Err(if exists {
                format!("shard {shard} has a majority, so it needs no repair")
            } else {
                format!("there is no shard {shard}")
            });
        }
        let is_named = |loss: &mut Loss| {
            named.is_empty() || loss.shard.is_system() || named.contains(&loss.shard)
        };
        let mut chosen: Vec<Loss> = losses.extract_if(.., is_named).collect();
        while let Some(at) = losses
            .iter()
            .position(|it| chosen.iter().any(|other| other.is_tied_to(it)))
        {
            chosen.push(losses.remove(at));
        }
        chosen.sort_by_key(|loss| loss.shard);
        Ok(chosen)
    }

    /// Names the nodes whose replicas these losses give up without having asked them.
    pub(super) fn warnings(&self, losses: &[Loss]) -> Vec<String> {
        let given_up = losses.iter().flat_map(|loss| &loss.given_up);
        let unasked = given_up.filter(|node| !self.inventories.contains_key(*node));
        let (running, silent): (BTreeSet<&NodeId>, _) =
            unasked.partition(|node| self.heard.contains(node));
        let warn = |nodes: BTreeSet<&NodeId>, what: &str| {
            let nodes: Vec<String> = nodes.iter().map(ToString::to_string).collect();
            (!nodes.is_empty()).then(|| format!("these nodes {what}: {}", nodes.join(", ")))
        };
        let warnings = [
            warn(
                running,
                "answer other nodes but not this gateway, and may be selling",
            ),
            warn(
                silent,
                "cannot be asked, and may be selling if they are only cut off",
            ),
        ];
        warnings.into_iter().flatten().collect()
    }

    fn held(&self, shard: ShardId) -> impl Iterator<Item = Held<'_>> {
        self.inventories.iter().flat_map(move |(node, inventory)| {
            let replicas = inventory
                .replicas
                .iter()
                .filter(move |held| held.shard == shard);
            replicas.map(|held| (*node, held))
        })
    }

    /// Whether half of the voters are gone. The voters are those in the most recent log: during a move, the view is ahead of it.
    fn is_lost(&self, info: &ShardInfo) -> bool {
        if self.has_unasked_leader(info) {
            return false;
        }
        let runs = |(replica, node): &&(ReplicaId, NodeId)| {
            self.heard.contains(node)
                || self
                    .held(info.shard)
                    .any(|(on, it)| (on, it.replica) == (*node, *replica))
                // That node creates its replica as soon as it learns of the merge.
                || info.node_of(*replica) == Some(*node) && self.merged_into(info, *node).next().is_some()
        };
        let lacks_majority = |voters: &Vec<(ReplicaId, NodeId)>| {
            2 * voters.iter().filter(runs).count() <= voters.len()
        };
        let current = self
            .held(info.shard)
            .filter(|(_, it)| !info.has_given_up(it.replica) && !it.voters.is_empty());
        match current.max_by_key(recency) {
            Some((_, held)) => held.is_refilling || held.voters.iter().any(lacks_majority),
            // The replicas of a new shard appear as soon as the old shards have a majority.
            None => match &*self.origins(info) {
                [] => lacks_majority(&info.replicas),
                origins => origins.iter().any(|old| self.is_lost(old)),
            },
        }
    }

    /// The shards from which this one is being split off or merged.
    fn origins(&self, info: &ShardInfo) -> Vec<&ShardInfo> {
        let merge = self.merging.iter().filter(|it| it.new_shard == info.shard);
        let parts = merge.flat_map(|it| it.parts);
        let parts = parts.filter_map(|part| Some(&self.view.merged_shard(part)?.info));
        parts.chain(self.split_from(info)).collect()
    }

    /// The replicas on a node whose shards were merged into this one.
    fn merged_into(&self, info: &ShardInfo, node: NodeId) -> impl Iterator<Item = &HeldReplica> {
        let replicas = self
            .inventories
            .get(&node)
            .into_iter()
            .flat_map(|it| &it.replicas);
        replicas.filter(move |held| {
            let overlaps = held
                .range
                .zip(info.range)
                .is_some_and(|(own, it)| own.overlaps(it));
            let exists = self.view.shards.iter().any(|it| it.shard == held.shard);
            overlaps && held.shard < info.shard && !exists
        })
    }

    /// The loss if the shard starts from a node that has missed its merge, but has all the parts.
    fn loss_from_parts(&self, info: &ShardInfo) -> Option<Loss> {
        let parts_on = |node: &NodeId| (*node, Vec::from_iter(self.merged_into(info, *node)));
        let whole = self.inventories.keys().map(parts_on).filter(|(_, parts)| {
            let usable = parts.iter().filter(|it| !it.is_refilling);
            RingRange::joined(usable.filter_map(|it| it.range)) == info.range
        });
        let oldest_ms = |parts: &[&HeldReplica]| parts.iter().map(|it| it.last_time_ms).min();
        let newest = |parts: &[&HeldReplica]| {
            let sum = |of: fn(&HeldReplica) -> u64| parts.iter().map(|it| of(it)).sum::<u64>();
            // Fewer parts have missed fewer merges.
            (
                Reverse(parts.len()),
                sum(|it| it.last_term),
                sum(|it| it.last_index),
            )
        };
        let (node, parts) = whole.max_by_key(|(_, parts)| newest(parts))?;
        Some(Loss {
            source: RepairSource::Replica,
            source_node: node,
            last_entry: parts.iter().map(|it| it.last_index).max()?,
            last_time_ms: oldest_ms(&parts),
            ..Loss::of(info, node)
        })
    }

    /// Whether a replica follows a leader that runs, but that the gateway cannot ask. Only that leader may hear its majority.
    fn has_unasked_leader(&self, info: &ShardInfo) -> bool {
        let mut followers = self.inventories.values().flat_map(|it| &it.followers);
        followers.any(|(shard, replica, leader)| {
            *shard == info.shard && !info.has_given_up(*replica) && self.heard.contains(leader)
        })
    }

    /// The shard from which this one is being split off.
    fn split_from(&self, info: &ShardInfo) -> Option<&ShardInfo> {
        let first = self.split_around(info)?.first();
        let old = self
            .view
            .shards
            .iter()
            .find(|it| it.range.is_some_and(|range| range.contains(first)));
        old.filter(|old| old.shard != info.shard)
    }

    fn split_around(&self, info: &ShardInfo) -> Option<RingRange> {
        let range = info.range?;
        self.splitting
            .iter()
            .copied()
            .find(|whole| whole.overlaps(range))
    }

    /// `earlier`: the losses of the shards with lower ids.
    fn loss(&self, info: &ShardInfo, earlier: &[Loss]) -> Loss {
        let mut loss = if info.shard.is_system() {
            self.system_loss(info)
        } else {
            self.data_loss(info, earlier)
        };
        let kept = (loss.source == RepairSource::Replica).then_some(loss.host);
        loss.given_up = info
            .placed()
            .map(|(_, node)| node)
            .filter(|node| Some(*node) != kept)
            .collect();
        loss
    }

    /// The shard starts on another node than the one that decides it. Should it then be cut off, the next repair knows of this one.
    fn system_loss(&self, info: &ShardInfo) -> Loss {
        let has_replica = |it: &Inventory| it.replicas.iter().any(|held| held.shard.is_system());
        let newest = self
            .inventories
            .iter()
            .max_by_key(|(_, it)| (it.view_version, has_replica(it)));
        let (node, inventory) = newest.expect("a survey has a node");
        Loss {
            source: RepairSource::View,
            source_node: *node,
            last_entry: inventory.view_version,
            ..Loss::of(info, self.free_host(|other| usize::from(other == *node)))
        }
    }

    fn data_loss(&self, info: &ShardInfo, earlier: &[Loss]) -> Loss {
        let takes_replica = !self.from_archive.contains(&info.shard);
        let own = self
            .held(info.shard)
            .filter(|(_, held)| takes_replica && self.can_be_source(info, held));
        if let Some((node, held)) = own.max_by_key(recency) {
            let spans = [held.range, self.split_around(info)].into_iter().flatten();
            return Loss {
                source: RepairSource::Replica,
                source_node: node,
                span: spans.max_by_key(|span| span.width()),
                last_entry: held.last_index,
                last_time_ms: Some(held.last_time_ms),
                ..Loss::of(info, node)
            };
        }
        if let Some(loss) = self.loss_from_parts(info).filter(|_| takes_replica) {
            return loss;
        }
        // A replica that has missed the split still has the rows of both parts.
        let has_rows = |it: &&Loss| {
            let mut held = self.held(it.shard);
            it.source == RepairSource::Replica
                && held.any(|(node, held)| node == it.host && includes(held.range, info.range))
        };
        if let Some(old) = earlier.iter().rfind(has_rows).filter(|_| takes_replica) {
            return Loss {
                shard: info.shard,
                range: info.range,
                ..old.clone()
            };
        }
        let host = self.free_host(|node| earlier.iter().filter(|it| it.host == node).count());
        Loss {
            span: self.split_around(info).or(info.range),
            ..Loss::of(info, host)
        }
    }

    /// Whether a replica has all rows of its shard. If it has those of other shards too, it must be split. The parts then are
    /// replicas with its id, which only a shard that gives that id up can tolerate.
    fn can_be_source(&self, info: &ShardInfo, held: &HeldReplica) -> bool {
        let votes = held
            .voters
            .iter()
            .flatten()
            .any(|(it, _)| *it == held.replica);
        let mut others = self
            .view
            .shards
            .iter()
            .filter(|it| it.shard != info.shard && includes(held.range, it.range));
        !held.is_refilling
            && includes(held.range, info.range)
            && others.all(|it| votes && (it.has_given_up(held.replica) || self.is_lost(it)))
    }

    /// The node for a replica that starts empty: one that is not drained, with the lowest `load`, and then the fewest replicas.
    fn free_host(&self, load: impl Fn(NodeId) -> usize) -> NodeId {
        let hosts = self.inventories.iter();
        let best = hosts.min_by_key(|(node, it)| {
            (
                self.view.drained.contains(node),
                load(**node),
                it.replicas.len(),
            )
        });
        *best.expect("a survey has a node").0
    }
}

impl Loss {
    /// Without a source other than the archive.
    fn of(info: &ShardInfo, host: NodeId) -> Self {
        Self {
            shard: info.shard,
            host,
            source_node: NodeId(0),
            source: RepairSource::Archive,
            range: info.range,
            span: info.range,
            last_entry: 0,
            last_time_ms: None,
            given_up: Vec::new(),
        }
    }

    fn is_tied_to(&self, other: &Self) -> bool {
        self.span
            .zip(other.span)
            .is_some_and(|(own, other)| own.overlaps(other))
    }

    /// Whether no more is lost than the operator has confirmed.
    pub(super) fn is_as_planned(&self, planned: &LostShard) -> bool {
        let now = self.to_contract();
        let outline = |it: &LostShard| (it.shard, it.source, it.range_first, it.range_last);
        // Only the operator knows where the archive ends.
        let has_as_much =
            self.source == RepairSource::Archive || now.last_entry >= planned.last_entry;
        outline(&now) == outline(planned) && has_as_much
    }

    /// `None` for the system shard.
    pub(super) fn to_repaired(&self) -> Option<RepairedShard> {
        Some(RepairedShard {
            shard: self.shard,
            range: self.range?,
            node: self.host,
            source: self.source,
        })
    }

    pub(super) fn to_contract(&self) -> LostShard {
        let source = match self.source {
            RepairSource::Replica => lost_shard::Source::Replica,
            RepairSource::Archive => lost_shard::Source::Archive,
            RepairSource::View => lost_shard::Source::View,
        };
        LostShard {
            shard: self.shard.get(),
            range_first: self.range.map_or(0, |range| range.first().get()),
            range_last: self.range.map_or(0, |range| range.last().get()),
            source: source.into(),
            source_node: self.source_node.get(),
            last_entry: self.last_entry,
            last_entry_at: self.last_time_ms.map(timestamp),
            given_up: self.given_up.iter().map(|node| node.get()).collect(),
        }
    }
}

/// For the audit log.
impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (shard, node, last) = (self.shard, self.source_node, self.last_entry);
        match self.source {
            RepairSource::Replica => write!(f, "shard {shard} from node {node} at entry {last}"),
            RepairSource::Archive => write!(f, "shard {shard} from the archive"),
            RepairSource::View => write!(f, "the system shard from view {last} of node {node}"),
        }
    }
}

/// Orders logs as an election does.
fn recency((_, held): &Held<'_>) -> (u64, u64) {
    (held.last_term, held.last_index)
}

fn includes(outer: Option<RingRange>, inner: Option<RingRange>) -> bool {
    outer
        .zip(inner)
        .is_some_and(|(outer, inner)| outer.includes(inner))
}

#[cfg(test)]
mod tests;
