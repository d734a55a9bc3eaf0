#![allow(clippy::unwrap_used, reason = "tests")]

use super::*;
use crate::{
    cluster::JoiningReplica,
    ids::{Epoch, ReplicaId},
    ring::{RingRange, even_split},
    version::SupportedVersions,
};

fn info(shard: u32, range: Option<RingRange>) -> ShardInfo {
    let replicas = (1..=3).map(|n| (ReplicaId(n), NodeId(10 * n))).collect();
    ShardInfo {
        forming: Some(ReplicaId(2)),
        ..ShardInfo::new(ShardId(shard), range, Epoch(u64::from(shard > 0)), replicas)
    }
}

fn view(ranges: &[RingRange]) -> ClusterView {
    let mut shards = vec![info(0, None)];
    let data = (1..).zip(ranges);
    shards.extend(data.map(|(shard, range)| info(shard, Some(*range))));
    ClusterView {
        version: 3,
        cluster_id: "test".to_owned(),
        nodes: [10, 20, 30]
            .map(|id| NodeInfo {
                id: NodeId(id),
                incarnation: 7,
                address: format!("127.0.0.1:{id}"),
                zone: "a".to_owned(),
                supported: SupportedVersions::default(),
            })
            .to_vec(),
        shards,
        ..Default::default()
    }
}

fn range(first: u64, last: u64) -> RingRange {
    RingRange::new(RingPosition(first), RingPosition(last)).unwrap()
}

#[test]
fn every_position_has_an_owner() {
    let ranges = even_split(7);
    let map = ShardMap::new(&view(&ranges)).unwrap();
    for (shard, range) in (1..).map(ShardId).zip(&ranges) {
        for position in [range.first(), range.last()] {
            assert_eq!(map.shard_at(position).unwrap().shard, shard);
        }
        assert_eq!(map.shard(shard).unwrap().range, Some(*range));
    }
    assert_eq!(map.version(), 3);
    assert_eq!(map.shards().len(), 7);
    assert_eq!(map.shard(ShardId::SYSTEM), Some(map.system()));
    assert_eq!(map.shard(ShardId(8)), None);
    assert_eq!(map.nodes().len(), 3);
    assert_eq!(map.system().replica_on(NodeId(20)), Some(ReplicaId(2)));
    assert_eq!(map.system().node_of(ReplicaId(3)), Some(NodeId(30)));
    assert_eq!(map.system().forming, Some(ReplicaId(2)));
}

#[test]
fn the_order_of_shards_in_the_view_does_not_matter() {
    let mut shuffled = view(&even_split(5));
    shuffled.shards.reverse();
    let (one, other) = (
        ShardMap::new(&shuffled).unwrap(),
        ShardMap::new(&view(&even_split(5))).unwrap(),
    );
    assert_eq!(one.shards(), other.shards());
}

#[test]
fn each_violation_has_its_own_error() {
    type Break = fn(&mut ClusterView);
    let cases: [(Break, ShardMapError); 10] = [
        (
            |v| v.shards[2].range = Some(range((1 << 63) + 5, u64::MAX)),
            ShardMapError::Gap {
                position: RingPosition(1 << 63),
            },
        ),
        (
            |v| v.shards[2].range = Some(range((1 << 63) - 5, u64::MAX)),
            ShardMapError::Overlap {
                position: RingPosition((1 << 63) - 5),
            },
        ),
        (
            |v| v.shards[2].range = Some(range(1 << 63, u64::MAX - 1)),
            ShardMapError::Gap {
                position: RingPosition(u64::MAX),
            },
        ),
        (
            |v| v.shards[2].range = None,
            ShardMapError::NoRange(ShardId(2)),
        ),
        (|v| drop(v.shards.remove(0)), ShardMapError::NoSystemShard),
        (
            |v| v.shards[2].shard = ShardId(1),
            ShardMapError::ShardTwice(ShardId(1)),
        ),
        (
            |v| drop(v.nodes.remove(1)),
            ShardMapError::UnknownNode {
                shard: ShardId::SYSTEM,
                node: NodeId(20),
            },
        ),
        (
            |v| v.shards[1].replicas[0].0 = ReplicaId(2),
            ShardMapError::ReplicaReused(ShardId(1)),
        ),
        (
            |v| {
                v.shards[1].next_replica_id = ReplicaId(5);
                v.shards[1].joining = Some(JoiningReplica {
                    replica: ReplicaId(4),
                    node: NodeId(30),
                    replaces: NodeId(10),
                    operation: 1,
                });
            },
            ShardMapError::ReplicaReused(ShardId(1)),
        ),
        (
            |v| v.shards[1].forming = Some(ReplicaId(9)),
            ShardMapError::FormingUnknown(ShardId(1)),
        ),
    ];
    for (break_it, expected) in cases {
        let mut broken = view(&even_split(2));
        break_it(&mut broken);
        assert_eq!(ShardMap::new(&broken), Err(expected));
    }
}

#[test]
fn two_owners_of_the_last_position_are_found() {
    let overlapping = view(&[range(0, u64::MAX), range(9, u64::MAX)]);
    let position = RingPosition(9);
    assert_eq!(
        ShardMap::new(&overlapping),
        Err(ShardMapError::Overlap { position })
    );
}
