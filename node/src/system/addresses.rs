//! The network addresses of the nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::RwLock;
use quorate_proto::ids::NodeId;
use quorate_proto::shard_map::ShardMap;

/// The addresses in the cluster view. Before there is one, those in the cluster configuration.
///
/// A configured address that differs from the view remains the second choice: if all nodes get new addresses at once, none
/// of them could report its own to the others. This does not apply while a node is being replaced: its old machine may still answer
/// there.
pub struct AddressBook {
    configured: Addresses,
    /// `None` until there is a cluster view, which may no longer contain the configured nodes.
    known: RwLock<Option<Addresses>>,
}

/// By node, the best one first.
type Addresses = BTreeMap<NodeId, Vec<String>>;

impl AddressBook {
    /// Starts with the configured addresses.
    pub fn new(configured: impl IntoIterator<Item = (NodeId, String)>) -> Arc<Self> {
        let configured = configured.into_iter();
        Arc::new(Self {
            configured: configured
                .map(|(node, address)| (node, vec![address]))
                .collect(),
            known: RwLock::new(None),
        })
    }

    /// The addresses of a node, the best one first. A node that does not belong to the cluster has none.
    pub fn of(&self, node: NodeId) -> Vec<String> {
        self.read(|addresses| addresses.get(&node).cloned().unwrap_or_default())
    }

    /// All nodes with an address.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.read(|addresses| addresses.keys().copied().collect())
    }

    fn read<T>(&self, read: impl FnOnce(&Addresses) -> T) -> T {
        read(self.known.read().as_ref().unwrap_or(&self.configured))
    }

    /// Takes all addresses from the view.
    pub(super) fn update(&self, map: &ShardMap) {
        let addresses = map.nodes().map(|node| {
            let configured = self.configured.get(&node.id).into_iter().flatten();
            let second = configured
                .filter(|address| **address != node.address && !map.view().is_refilling(node.id));
            (
                node.id,
                [&node.address].into_iter().chain(second).cloned().collect(),
            )
        });
        *self.known.write() = Some(addresses.collect());
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::cluster::{ClusterView, NodeInfo, ShardInfo};
    use quorate_proto::ids::{Epoch, ReplicaId, ShardId};
    use quorate_proto::ring::RingRange;
    use quorate_proto::version::SupportedVersions;

    use super::*;

    const NODE: NodeId = NodeId::new(1);
    const REMOVED: NodeId = NodeId::new(2);

    /// A cluster of one node with this address.
    fn view(address: &str) -> ShardMap {
        view_with(address, &[])
    }

    fn view_with(address: &str, refilling: &[ReplicaId]) -> ShardMap {
        let shard = |shard, range, epoch| ShardInfo {
            refilling: refilling.to_vec(),
            ..ShardInfo::new(
                ShardId(shard),
                range,
                Epoch(epoch),
                vec![(ReplicaId(1), NODE)],
            )
        };
        let view = ClusterView {
            nodes: vec![NodeInfo {
                id: NODE,
                incarnation: 1,
                address: address.to_owned(),
                zone: String::new(),
                supported: SupportedVersions::default(),
            }],
            shards: vec![shard(0, None, 0), shard(1, Some(RingRange::FULL), 1)],
            ..ClusterView::default()
        };
        ShardMap::new(&view).expect("a valid view")
    }

    #[test]
    fn a_node_is_also_found_at_its_configured_address() {
        let configured = [NODE, REMOVED].map(|node| (node, "new:1".to_owned()));
        let addresses = AddressBook::new(configured);
        assert_eq!(addresses.of(NODE), ["new:1"]);
        addresses.update(&view("old:1"));
        assert_eq!(addresses.of(NODE), ["old:1", "new:1"]);
        addresses.update(&view("new:1"));
        assert_eq!(addresses.of(NODE), ["new:1"]);
        assert!(addresses.of(REMOVED).is_empty());
        assert_eq!(addresses.nodes(), [NODE]);
    }

    #[test]
    fn a_node_that_is_being_replaced_is_not_looked_for_on_its_old_machine() {
        let addresses = AddressBook::new([(NODE, "old:1".to_owned())]);
        addresses.update(&view_with("new:1", &[ReplicaId::new(1)]));
        assert_eq!(addresses.of(NODE), ["new:1"]);
    }
}
