//! The placement goal, and what the shards of a cluster view lack of it (`docs/internals/adr/0045`).

use std::collections::{BTreeMap, BTreeSet};

use minicbor::{Decode, Encode};

use crate::{
    admin,
    cluster::{ClusterView, ShardInfo},
    ids::{NodeId, ShardId},
};

/// The numbers of replicas that a goal may have; the first is the default. An even number survives no more failures than the odd
/// one below it.
pub const REPLICA_COUNTS: [u32; 2] = [3, 5];

/// With fewer zones, no placement survives the loss of every one of them.
pub const ZONES_MIN: usize = 3;

/// The most zones that a goal may name. It keeps the cluster view small.
pub const LEADER_ZONES_MAX: usize = 8;

/// Where the shards should be. The cluster returns to it after every fault and operation.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PlacementGoal {
    /// Replicas of each shard, spread as evenly as possible over the zones.
    #[n(0)]
    pub replicas: u32,
    /// The zones that should lead, the first choice first. Empty: all zones lead.
    #[n(1)]
    pub leader_zones: Vec<String>,
}

impl Default for PlacementGoal {
    fn default() -> Self {
        Self {
            replicas: REPLICA_COUNTS[0],
            leader_zones: Vec::new(),
        }
    }
}

impl PlacementGoal {
    /// Checks the values, without regard to the nodes of a cluster.
    ///
    /// # Errors
    /// The first wrong value, as a sentence.
    pub fn check(&self) -> Result<(), String> {
        if !REPLICA_COUNTS.contains(&self.replicas) {
            return Err(format!(
                "a shard has 3 or 5 replicas, not {}",
                self.replicas
            ));
        }
        if self.leader_zones.len() > LEADER_ZONES_MAX {
            return Err(format!(
                "at most {LEADER_ZONES_MAX} zones can be named as leaders"
            ));
        }
        let mut seen = BTreeSet::new();
        let twice = self.leader_zones.iter().find(|zone| !seen.insert(*zone));
        twice.map_or(Ok(()), |zone| {
            Err(format!("the leading zone {zone:?} is named twice"))
        })
    }

    /// The position of a zone among those that should lead. Lower is better, and all other zones share the last position.
    #[must_use]
    pub fn leader_rank(&self, zone: &str) -> usize {
        let named = self.leader_zones.iter().position(|it| it == zone);
        named.unwrap_or(self.leader_zones.len())
    }
}

impl From<PlacementGoal> for admin::Placement {
    fn from(goal: PlacementGoal) -> Self {
        Self {
            replicas: goal.replicas,
            leader_zones: goal.leader_zones,
        }
    }
}

/// A change of the goal. What it does not name stays as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct GoalChange {
    /// See [`PlacementGoal::replicas`].
    #[n(0)]
    pub replicas: Option<u32>,
    /// See [`PlacementGoal::leader_zones`].
    #[n(1)]
    pub leader_zones: Option<Vec<String>>,
}

impl GoalChange {
    /// The goal after this change.
    #[must_use]
    pub fn applied_to(&self, goal: PlacementGoal) -> PlacementGoal {
        PlacementGoal {
            replicas: self.replicas.unwrap_or(goal.replicas),
            leader_zones: self.leader_zones.clone().unwrap_or(goal.leader_zones),
        }
    }
}

/// What the placement in a cluster view lacks. It says nothing about whether the nodes run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Shortfall<'v> {
    /// Shards with another number of replicas than the goal, except those that are growing back after a repair.
    pub miscounted: Vec<ShardId>,
    /// By zone: the shards that have no majority without it. Empty if all nodes are in one zone.
    pub exposed: BTreeMap<&'v str, Vec<ShardId>>,
    /// Leading zones in which no node may have replicas.
    pub empty_leader_zones: Vec<&'v str>,
    /// The nodes that may have replicas, because they are not drained.
    pub nodes: usize,
    /// The zones of those nodes.
    pub zones: usize,
}

impl<'v> Shortfall<'v> {
    /// Compares a view with its goal.
    #[must_use]
    pub fn of(view: &'v ClusterView) -> Self {
        let zone_of: BTreeMap<NodeId, &str> =
            view.nodes.iter().map(|it| (it.id, &*it.zone)).collect();
        let usable = view
            .nodes
            .iter()
            .filter(|it| !view.drained.contains(&it.id));
        let zones: BTreeSet<&str> = usable.clone().map(|it| &*it.zone).collect();
        let leader_zones = view.goal.iter().flat_map(|goal| &goal.leader_zones);
        let mut found = Self {
            empty_leader_zones: leader_zones
                .map(String::as_str)
                .filter(|zone| !zones.contains(zone))
                .collect(),
            nodes: usable.count(),
            zones: zones.len(),
            ..Self::default()
        };
        // A repaired shard has a report of its own until it is complete.
        for info in view.shards.iter().filter(|it| it.replicas_lacking() == 0) {
            if info.replicas.len() != view.replicas_wanted() {
                found.miscounted.push(info.shard);
            }
            if zones.len() > 1 {
                for zone in indispensable_zones(info, &zone_of) {
                    found.exposed.entry(zone).or_default().push(info.shard);
                }
            }
        }
        found
    }

    /// Whether the loss of a zone would stop a shard, although the cluster has enough zones to survive that.
    #[must_use]
    pub fn is_needlessly_exposed(&self) -> bool {
        self.zones >= ZONES_MIN && !self.exposed.is_empty()
    }

    /// The number of shards that are miscounted or exposed.
    #[must_use]
    pub fn shards(&self) -> usize {
        let all = self
            .miscounted
            .iter()
            .chain(self.exposed.values().flatten());
        all.collect::<BTreeSet<_>>().len()
    }
}

/// The zones that have half of a shard's replicas or more.
fn indispensable_zones<'v>(
    info: &ShardInfo,
    zone_of: &BTreeMap<NodeId, &'v str>,
) -> BTreeSet<&'v str> {
    let zones = info
        .replicas
        .iter()
        .filter_map(|(_, node)| zone_of.get(node));
    zones
        .filter(|zone| !info.has_majority(|node| zone_of.get(&node) != Some(*zone)))
        .copied()
        .collect()
}
