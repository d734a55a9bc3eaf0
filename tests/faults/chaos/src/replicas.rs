//! Where all replicas are, and their ids. A node that lost its disk must come back with ids that were never used before.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::ensure;
use quorate_proto::admin::GetStatusResponse;

/// The number of the system shard.
const SYSTEM: u32 = 0;

/// For each shard, including the system shard, the node and id of each replica.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Replicas(BTreeMap<u32, Vec<(u64, u64)>>);

/// The replicas that each shard should have; 0 if the status does not say.
pub(crate) fn wanted(status: &GetStatusResponse) -> usize {
    let goal = status.placement.as_ref();
    goal.map_or(0, |goal| goal.replicas as usize)
}

impl Replicas {
    pub(crate) fn of(status: &GetStatusResponse) -> Self {
        let shards = status.shards.iter().map(|shard| {
            let replicas = shard.replicas.iter();
            let ids = replicas.map(|replica| (replica.node_id, replica.replica_id));
            (shard.shard, ids.collect())
        });
        Self(shards.collect())
    }

    /// All shards but the system shard.
    pub(crate) fn data_shards(&self) -> BTreeSet<u32> {
        self.0.keys().copied().filter(|it| *it != SYSTEM).collect()
    }

    /// Whether a majority of a shard's replicas is on other nodes than these.
    pub(crate) fn has_majority(&self, shard: u32, down: &BTreeSet<u16>) -> bool {
        let alive = self.hosts(shard).filter(|node| !down.contains(node));
        2 * alive.count() > self.hosts(shard).count()
    }

    /// The same for the system shard.
    pub(crate) fn system_has_majority(&self, down: &BTreeSet<u16>) -> bool {
        self.has_majority(SYSTEM, down)
    }

    /// Every two nodes that share a data shard, in both orders.
    pub(crate) fn pairs(&self) -> Vec<[u16; 2]> {
        let mut pairs = BTreeSet::new();
        for shard in self.data_shards() {
            for one in self.hosts(shard) {
                let others = self.hosts(shard).filter(|other| *other != one);
                pairs.extend(others.map(|other| [one, other]));
            }
        }
        pairs.into_iter().collect()
    }

    /// Sets of just enough nodes to take the majority from a data shard. Each of its nodes is the first of one set.
    pub(crate) fn majorities(&self) -> Vec<Vec<u16>> {
        let mut all = BTreeSet::new();
        for shard in self.data_shards() {
            let mut hosts: Vec<u16> = self.hosts(shard).collect();
            for _ in 0..hosts.len() {
                all.insert(hosts[..hosts.len().div_ceil(2)].to_vec());
                hosts.rotate_left(1);
            }
        }
        all.into_iter().collect()
    }

    fn hosts(&self, shard: u32) -> impl Iterator<Item = u16> {
        let replicas = self.0.get(&shard).into_iter().flatten();
        replicas.filter_map(|(node, _)| u16::try_from(*node).ok())
    }

    /// Checks that a node whose disk was emptied after `before` has only replicas with a higher id than any that their
    /// shard had, and that every shard has the `wanted` replicas. Returns the number of these replicas.
    ///
    /// # Errors
    /// A replica is missing or not new.
    pub(crate) fn all_new_on(
        &self,
        node: u16,
        before: &Self,
        wanted: usize,
    ) -> anyhow::Result<usize> {
        let mut new = 0;
        for (shard, now) in &self.0 {
            // A split or a merge may have made this shard since.
            let old = before.0.get(shard).map_or(&[][..], Vec::as_slice);
            let newest = old.iter().map(|(_, id)| *id).max().unwrap_or(0);
            let there: Vec<u64> = now
                .iter()
                .filter(|(at, _)| *at == u64::from(node))
                .map(|(_, id)| *id)
                .collect();
            ensure!(
                now.len() >= wanted && there.iter().all(|id| *id > newest),
                "node {node} lost its disk and has replicas {there:?} of shard {shard}, which had {old:?}"
            );
            new += there.len();
        }
        ensure!(
            !before.0.is_empty() && !self.0.is_empty(),
            "the replicas are not known"
        );
        Ok(new)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn replicas(shards: &[(u32, &[(u64, u64)])]) -> Replicas {
        let shards = shards.iter();
        Replicas(shards.map(|(shard, ids)| (*shard, ids.to_vec())).collect())
    }

    #[test]
    fn a_shard_loses_its_majority_with_two_of_its_nodes() {
        let placed = replicas(&[
            (0, &[(1, 1), (2, 2), (3, 3)]),
            (1, &[(3, 1), (4, 2), (5, 3)]),
        ]);
        assert!(placed.has_majority(1, &[1, 2, 3].into()));
        assert!(!placed.system_has_majority(&[1, 2].into()));
        assert!(!placed.has_majority(1, &[3, 5].into()));
        assert_eq!(
            placed.pairs(),
            [[3, 4], [3, 5], [4, 3], [4, 5], [5, 3], [5, 4]]
        );
        assert_eq!(placed.majorities(), [[3, 4], [4, 5], [5, 3]]);
        let five = replicas(&[(1, &[(1, 1), (2, 2), (3, 3), (4, 4), (5, 5)])]);
        assert!(five.has_majority(1, &[1, 2].into()));
        assert_eq!(five.majorities()[..2], [[1, 2, 3], [2, 3, 4]]);
    }

    #[test]
    fn only_new_ids_prove_that_a_node_was_replaced() {
        let others = [(1, 5), (2, 2)];
        let with = |ids: &[u64]| -> Vec<(u64, u64)> {
            let there = ids.iter().map(|id| (3, *id));
            others.into_iter().chain(there).collect()
        };
        let system = with(&[6]);
        let before = replicas(&[(0, &with(&[3])), (1, &with(&[3]))]);
        let now = replicas(&[(0, &system), (1, &with(&[7]))]);
        assert_eq!(now.all_new_on(3, &before, 3).unwrap(), 2);
        for (wrong, ids) in [
            ("the old one", &[3][..]),
            ("older than another", &[4]),
            ("the old one beside the new one", &[3, 7]),
            ("none", &[]),
        ] {
            let now = replicas(&[(0, &system), (1, &with(ids))]);
            assert!(now.all_new_on(3, &before, 3).is_err(), "{wrong}");
        }
        assert!(now.all_new_on(3, &Replicas::default(), 3).is_err());
        let merged = replicas(&[(0, &system), (2, &with(&[3]))]);
        assert_eq!(merged.all_new_on(3, &before, 3).unwrap(), 2);
        assert!(merged.all_new_on(3, &before, 5).is_err());
    }
}
