//! How a node without a replica of the system shard follows the cluster view.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{FutureExt as _, StreamExt as _};
use quorate_node::seams::RunningNode;
use quorate_proto::cluster::{ClusterView, NodeInfo, ShardInfo};
use quorate_proto::encoding;
use quorate_proto::ids::{Epoch, NodeId, ReplicaId, ShardId};
use quorate_proto::ring::even_split;
use quorate_proto::version::SupportedVersions;
use quorate_sim::disk::{Crash, SimDisk};
use quorate_sim::executor::Executor;

use crate::support::{Peers, Proposals, start};

/// The node under test. Nodes 1 to 3 have the system shard; node 5 does not have it either.
pub(crate) const NODE: u64 = 4;
const SHARD: ShardId = ShardId::new(1);

/// A view with `shards` data shards, each with these replicas and their nodes. Replica 1 forms the groups.
pub(crate) fn view(version: u64, shards: u32, replicas: &[(u64, u64)]) -> ClusterView {
    let place = |&(replica, node): &(u64, u64)| (ReplicaId::new(replica), NodeId::new(node));
    let system = ShardInfo {
        shard: ShardId::SYSTEM,
        range: None,
        epoch: Epoch::new(0),
        replicas: (1..=3).map(|id| place(&(id, id))).collect(),
        next_replica_id: ReplicaId::new(4),
        forming: None,
        refilling: Vec::new(),
        joining: None,
        splitting: None,
        chosen_leader: None,
        pinned_leader: None,
        leaving: None,
        repair: None,
    };
    let data = (1..)
        .zip(even_split(shards))
        .map(|(shard, range)| ShardInfo {
            shard: ShardId::new(shard),
            range: Some(range),
            epoch: Epoch::new(1),
            replicas: replicas.iter().map(place).collect(),
            next_replica_id: next_id(replicas),
            forming: Some(ReplicaId::new(1)),
            refilling: Vec::new(),
            joining: None,
            splitting: None,
            chosen_leader: None,
            pinned_leader: None,
            leaving: None,
            repair: None,
        });
    let node = |id| NodeInfo {
        id: NodeId::new(id),
        incarnation: 1,
        address: format!("node-{id}:1"),
        zone: format!("zone-{id}"),
        supported: SupportedVersions::default(),
    };
    ClusterView {
        version,
        cluster_id: "sim".to_owned(),
        nodes: (1..=5).map(node).collect(),
        shards: std::iter::once(system).chain(data).collect(),
        ..ClusterView::default()
    }
}

/// The first id that was never assigned.
fn next_id(replicas: &[(u64, u64)]) -> ReplicaId {
    let ids = replicas.iter().map(|(replica, _)| *replica);
    ReplicaId::new(ids.max().unwrap_or_default() + 1)
}

/// Starts the node and waits until it runs.
pub(crate) fn started(
    executor: &mut Executor,
    disk: &SimDisk,
    peers: &Arc<Peers>,
) -> Arc<RunningNode> {
    let starting = start(executor, disk, (NODE, 1), peers.clone());
    until(executor, || starting.lock().unwrap().is_some());
    let node = starting.lock().unwrap().take();
    node.unwrap()
}

pub(crate) fn until(executor: &mut Executor, holds: impl Fn() -> bool) {
    let deadline = executor.now() + Duration::from_secs(10);
    while !holds() {
        assert!(executor.now() < deadline, "not within ten seconds");
        executor.run_for(Duration::from_millis(1)).unwrap();
    }
}

/// The version of the view that the node sends to subscribers.
pub(crate) fn version(node: &RunningNode) -> Option<u64> {
    let event = node.watch().next().now_or_never().flatten();
    let view = event.and_then(|event| event.view)?;
    let view: ClusterView = encoding::decode("cluster view", &view).unwrap();
    Some(view.version)
}

/// Two nodes that follow each other's view would otherwise never receive a newer one.
#[test]
fn a_node_does_not_follow_the_same_peer_forever() {
    // A peer with the system shard is followed for longer.
    for (silent, follows_max_s) in [(5, 5), (1, 35)] {
        let mut executor = Executor::new(1, 0);
        let disk = SimDisk::new(1);
        let peers = Peers::new(Proposals::Accepted);
        peers.publish(silent, view(1, 1, &[(1, 5)]));
        let node = started(&mut executor, &disk, &peers);
        until(&mut executor, || version(&node) == Some(1));

        peers.publish(2, view(2, 1, &[(1, 5)]));
        executor
            .run_for(Duration::from_secs(follows_max_s))
            .unwrap();
        assert_eq!(version(&node), Some(2), "node {silent} was followed");
    }
}

/// Replica 2 of the group was replaced by replica 3, on the same node.
#[test]
fn a_leader_removes_a_replaced_replica() {
    let mut executor = Executor::new(1, 0);
    let disk = SimDisk::new(1);
    let leads = |node: &RunningNode| node.observe(SHARD).is_some_and(|seen| seen.leads);
    let members = |node: &RunningNode| {
        let seen = node.observe(SHARD).unwrap();
        seen.members.into_keys().collect::<Vec<u64>>()
    };

    let peers = Peers::new(Proposals::Accepted);
    peers.publish(1, view(1, 1, &[(1, NODE)]));
    let node = started(&mut executor, &disk, &peers);
    until(&mut executor, || leads(&node));
    peers.publish(1, view(2, 1, &[(1, NODE), (2, 5)]));
    until(&mut executor, || members(&node) == [1, 2]);
    peers.publish(1, view(3, 1, &[(1, NODE), (3, 5)]));
    until(&mut executor, || members(&node) == [1, 3]);
}

/// The nodes of the first start may have left the cluster, or may have restarted too.
#[test]
fn a_restarted_node_knows_the_last_view_without_its_peers() {
    let mut executor = Executor::new(1, 0);
    let disk = SimDisk::new(1);
    let peers = Peers::new(Proposals::Accepted);
    peers.publish(1, view(7, 1, &[(1, 5)]));
    let node = started(&mut executor, &disk, &peers);
    until(&mut executor, || version(&node) == Some(7));
    executor.run_for(Duration::from_secs(1)).unwrap();

    drop(node);
    disk.crash(Crash::Process);
    executor.tasks().kill(NODE);
    let node = started(&mut executor, &disk, &Peers::new(Proposals::Unreachable));
    assert_eq!(version(&node), Some(7));
}

#[test]
fn a_node_can_be_stopped_while_it_creates_replicas() {
    const SHARDS: u32 = 4;
    for steps in (0..).step_by(5) {
        let mut executor = Executor::new(1, 0);
        let disk = SimDisk::new(1);
        let peers = Peers::new(Proposals::Accepted);
        let node = started(&mut executor, &disk, &peers);
        peers.publish(1, view(1, SHARDS, &[(1, NODE)]));
        until(&mut executor, || !node.shards().is_empty());
        for _ in 0..steps {
            executor.step().unwrap();
        }
        let created = node.shards().len();
        let stopping = node.clone();
        let stop = async move { stopping.shutdown().await };
        executor.tasks().env(NODE).spawn("stop", stop);
        executor.run_for(Duration::from_secs(1)).unwrap();
        assert_eq!(node.failed(), None, "stopped after {created} replicas");
        if created == SHARDS as usize {
            return;
        }
    }
}
