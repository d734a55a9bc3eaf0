//! Judges whether the shards of this node have a leader and a majority, and logs when they lose or regain them.
//!
//! A node judges by what it reaches. One that is cut off reports shards that the others still serve.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::Arc;

use quorate_proto::ids::{NodeId, ShardId};

use super::replica_set::ReplicaSet;
use crate::limits;
use crate::raft::Vitals;
use crate::system::System;

/// A shard as its replica on this node sees it.
pub(crate) struct ShardHealth {
    pub(crate) vitals: Vitals,
    /// Whether it has a leader and a majority that can write. A node whose disk hangs may still confirm its leader.
    pub(crate) has_leader: bool,
    /// If this node leads it: the replicas that count for no majority now.
    pub(crate) replicas_missing: usize,
}

impl ShardHealth {
    /// For every replica of this node.
    pub(crate) fn of_all(replicas: &ReplicaSet) -> Vec<Self> {
        let system = &*replicas.system;
        let view = system.views.borrow().clone();
        let writing = |nodes: &[NodeId]| nodes.iter().filter(|it| !hangs(system, **it)).count();
        let judge = |vitals: Vitals| {
            let info = view.as_ref().and_then(|map| map.shard(vitals.shard));
            let wanted = info.map_or(vitals.voters.len(), |info| info.replicas.len());
            let mut replicating = vitals.answering.clone();
            replicating.retain(|node| !vitals.behind.contains(node));
            Self {
                has_leader: vitals.is_led && 2 * writing(&vitals.voters) > vitals.voters.len(),
                replicas_missing: wanted.saturating_sub(writing(&replicating)),
                vitals,
            }
        };
        let groups = replicas.groups();
        groups.iter().map(|group| judge(group.vitals())).collect()
    }
}

/// Logs one line when shards lose their majority, and one when they have it again. Runs until the node stops.
pub(crate) async fn run_majority_watch(replicas: Arc<ReplicaSet>) {
    let system = &*replicas.system;
    let mut reported = BTreeSet::new();
    loop {
        system.env.sleep(limits::MAJORITY_CHECK_INTERVAL).await;
        if lost_shards(&replicas).keys().eq(&reported) {
            continue;
        }
        system.env.sleep(limits::MAJORITY_REPORT_DELAY).await;
        if replicas.is_draining() {
            return;
        }
        let mut lost = lost_shards(&replicas);
        let before = std::mem::replace(&mut reported, lost.keys().copied().collect());
        let back: Vec<ShardId> = before.difference(&reported).copied().collect();
        if !back.is_empty() {
            tracing::info!("{} a majority again", shards_have(&back));
        }
        lost.retain(|shard, _| !before.contains(shard));
        if !lost.is_empty() {
            tracing::error!("{}", Outage::of(&lost, system).line());
        }
    }
}

/// The shards without a leader in which this node votes, with the nodes of their voters. A closed replica logs its own reason.
fn lost_shards(replicas: &ReplicaSet) -> BTreeMap<ShardId, Vec<NodeId>> {
    let all = ShardHealth::of_all(replicas).into_iter();
    let lost = all.filter(|it| it.vitals.votes && !it.vitals.is_closed && !it.has_leader);
    lost.map(|it| (it.vitals.shard, it.vitals.voters)).collect()
}

fn hangs(system: &System, node: NodeId) -> bool {
    if node == system.this {
        return system.health.condition().disk_hangs;
    }
    let condition = system.contacts.condition(node);
    condition.is_some_and(|it| it.disk_hangs)
}

/// Shards that have lost their majority, and the nodes that they lack.
struct Outage {
    shards: Vec<ShardId>,
    silent: Vec<NodeId>,
    hung: Vec<NodeId>,
}

impl Outage {
    fn of(lost: &BTreeMap<ShardId, Vec<NodeId>>, system: &System) -> Self {
        let (heard_at, now) = (system.contacts.responsive_at(), system.env.monotonic());
        let answers = |node: &NodeId| {
            let at = heard_at.get(node);
            *node == system.this || at.is_some_and(|at| now < *at + limits::ANSWER_AGE_MAX)
        };
        let voters: BTreeSet<NodeId> = lost.values().flatten().copied().collect();
        let (hung, mut silent): (Vec<_>, Vec<_>) =
            voters.into_iter().partition(|node| hangs(system, *node));
        silent.retain(|node| !answers(node));
        Self {
            shards: lost.keys().copied().collect(),
            silent,
            hung,
        }
    }

    fn line(&self) -> String {
        let causes = [
            phrase(
                &self.silent,
                "node {} does not answer",
                "nodes {} do not answer",
            ),
            phrase(
                &self.hung,
                "the disk of node {} hangs",
                "the disks of nodes {} hang",
            ),
        ];
        let mut causes: Vec<String> = causes.into_iter().flatten().collect();
        if causes.is_empty() {
            causes.push("the nodes answer, but their replicas elect no leader".to_owned());
        }
        format!(
            "{} no majority that this node reaches: {}; see `quorate admin status`",
            shards_have(&self.shards),
            causes.join(", and ")
        )
    }
}

fn shards_have(shards: &[ShardId]) -> String {
    phrase(shards, "shard {} has", "shards {} have").unwrap_or_default()
}

/// The singular or the plural with the ids in place of `{}`; `None` if there are none.
fn phrase(ids: &[impl Display], singular: &str, plural: &str) -> Option<String> {
    let ids: Vec<String> = ids.iter().map(ToString::to_string).collect();
    let (last, others) = ids.split_last()?;
    Some(match others {
        [] => singular.replace("{}", last),
        _ => plural.replace("{}", &format!("{} and {last}", others.join(", "))),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_line_names_all_shards_and_the_nodes_that_they_lack() {
        let line = |shards: &[u32], silent: &[u64], hung: &[u64]| {
            let outage = Outage {
                shards: shards.iter().copied().map(ShardId::new).collect(),
                silent: silent.iter().copied().map(NodeId::new).collect(),
                hung: hung.iter().copied().map(NodeId::new).collect(),
            };
            outage.line().replace("; see `quorate admin status`", "")
        };
        assert_eq!(
            line(&[0, 1, 4], &[2, 3], &[]),
            "shards 0, 1 and 4 have no majority that this node reaches: nodes 2 and 3 do not answer"
        );
        assert_eq!(
            line(&[7], &[2], &[3]),
            "shard 7 has no majority that this node reaches: node 2 does not answer, and the disk of node 3 hangs"
        );
        assert!(line(&[7], &[], &[]).ends_with("elect no leader"));
    }
}
