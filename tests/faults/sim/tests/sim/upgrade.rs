//! Nodes of two builds in one cluster. The newer one supports a second cluster version.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{FutureExt as _, StreamExt as _};
use quorate_node::seams::{ObservedState, RunningNode};
use quorate_proto::cluster::{ClusterView, SettingChange};
use quorate_proto::command::CommandBody;
use quorate_proto::encoding;
use quorate_proto::ids::{ClusterVersion, ShardId};
use quorate_proto::version::SupportedVersions;
use quorate_sim::disk::{Crash, SimDisk};
use quorate_sim::executor::Executor;

use crate::cluster_views::{NODE, until, view};
use crate::dead_shard::{ask, change_setting, write};
use crate::snapshot_install::Cluster;
use crate::support::{self, Peers, Proposals, start_with};
use crate::unknown_entry::Nodes;

const ONE: ClusterVersion = ClusterVersion::FIRST;
const TWO: ClusterVersion = ClusterVersion::new(2);

const OLD: SupportedVersions = SupportedVersions::only(ONE);
const NEW: SupportedVersions = SupportedVersions {
    first: ONE,
    last: TWO,
};

const SHARD: ShardId = ShardId::new(1);

/// Long enough for elections, for registrations and for every node to receive the last view.
const SETTLED: Duration = Duration::from_secs(10);

const ADVICE: &str =
    "the cluster is at version 2, but this build supports version 1: install the build";

fn start(supported: SupportedVersions) -> (Cluster, Nodes) {
    let mut cluster = Cluster::new(1);
    let nodes = (1..=3).map(|node| cluster.start_build(node, 1, supported));
    let nodes = nodes.collect();
    cluster.run(SETTLED);
    (cluster, nodes)
}

/// Replaces the build of a node.
fn install(cluster: &mut Cluster, nodes: &mut Nodes, node: u64, supported: SupportedVersions) {
    let at = node as usize - 1;
    drop(nodes.remove(at));
    cluster.kill(node);
    nodes.insert(at, cluster.start_build(node, 1, supported));
    cluster.run(SETTLED);
}

/// The version in the cluster view of a node.
fn known(node: &RunningNode) -> ClusterVersion {
    let event = node.watch().next().now_or_never().flatten();
    let view = event.and_then(|event| event.view).expect("a view");
    let view: ClusterView = encoding::decode("cluster view", &view).unwrap();
    view.cluster_version
}

/// Adds an entry to the log of the shard. Checks that all nodes then have the same state, and that they know the version
/// by which they have decided. Returns that version.
fn decide(cluster: &mut Cluster, nodes: &Nodes) -> ClusterVersion {
    ask(cluster, nodes, &[write(&CommandBody::Checkpoint { id: 1 })]);
    cluster.run(Duration::from_secs(1));
    let states = nodes.iter().map(|node| {
        assert_eq!(node.failed(), None);
        assert_eq!(node.observe(SHARD).unwrap().failure, None);
        node.observe_state(SHARD).unwrap().unwrap()
    });
    let states: Vec<ObservedState> = states.collect();
    assert!(states.iter().all(|state| *state == states[0]), "{states:?}");
    let version = states[0].version;
    assert!(nodes.iter().all(|node| known(node) == version));
    version
}

#[test]
fn a_new_cluster_gets_the_latest_version_by_itself() {
    let (mut cluster, nodes) = start(NEW);
    assert_eq!(decide(&mut cluster, &nodes), TWO);
}

/// The first leader of the system shard is upgraded first, second and last.
#[test]
fn the_version_does_not_rise_with_the_last_node_that_is_upgraded() {
    for order in [[1, 2, 3], [2, 3, 1], [3, 1, 2]] {
        let (mut cluster, mut nodes) = start(OLD);
        for node in order {
            install(&mut cluster, &mut nodes, node, NEW);
            assert_eq!(decide(&mut cluster, &nodes), ONE, "{node} of {order:?}");
        }
    }
}

#[test]
fn the_version_does_not_rise_when_all_nodes_are_upgraded_at_once() {
    let (mut cluster, nodes) = start(OLD);
    drop(nodes);
    (1..=3).for_each(|node| cluster.kill(node));
    let nodes: Nodes = (1..=3).map(|it| cluster.start_build(it, 1, NEW)).collect();
    cluster.run(SETTLED);
    assert_eq!(decide(&mut cluster, &nodes), ONE);
    let finish = SettingChange::FinishUpgrade;
    assert_eq!(change_setting(&mut cluster, &nodes, finish), None);
    assert_eq!(decide(&mut cluster, &nodes), TWO);
}

#[test]
fn nodes_can_return_to_the_old_build_until_the_upgrade_is_finished() {
    let (mut cluster, mut nodes) = start(OLD);
    for node in 1..=3 {
        install(&mut cluster, &mut nodes, node, NEW);
    }
    assert_eq!(decide(&mut cluster, &nodes), ONE, "it is held");

    install(&mut cluster, &mut nodes, 3, OLD);
    assert_eq!(decide(&mut cluster, &nodes), ONE);
    let finish = SettingChange::FinishUpgrade;
    let refused = change_setting(&mut cluster, &nodes, finish.clone()).unwrap();
    assert!(
        refused.contains("node 3 supports only version 1"),
        "{refused}"
    );

    install(&mut cluster, &mut nodes, 3, NEW);
    assert_eq!(change_setting(&mut cluster, &nodes, finish), None);
    assert_eq!(decide(&mut cluster, &nodes), TWO);
}

#[test]
fn a_node_that_was_down_when_the_version_rose_cannot_return_to_the_old_build() {
    let (mut cluster, mut nodes) = start(OLD);
    let hold = SettingChange::HoldVersion { held: true };
    assert_eq!(change_setting(&mut cluster, &nodes, hold), None);
    for node in 1..=3 {
        install(&mut cluster, &mut nodes, node, NEW);
    }
    drop(nodes.pop());
    cluster.kill(3);
    cluster.run(SETTLED);
    let finish = SettingChange::FinishUpgrade;
    assert_eq!(change_setting(&mut cluster, &nodes, finish), None);

    let returned = cluster.start_build(3, 1, OLD);
    cluster.run(SETTLED);
    let why = returned.failed().expect("it is refused");
    assert!(why.contains(ADVICE), "{why}");
    drop(returned);
    cluster.kill(3);
    assert_eq!(decide(&mut cluster, &nodes), TWO, "the others go on");
    nodes.push(cluster.start_build(3, 1, NEW));
    cluster.run(SETTLED);
    assert_eq!(decide(&mut cluster, &nodes), TWO);
}

/// A node without the system shard, whose peers send this view.
fn follower(
    executor: &mut Executor,
    disk: &SimDisk,
    supported: SupportedVersions,
) -> Arc<RunningNode> {
    let peers = Peers::new(Proposals::Accepted);
    let newer = ClusterView {
        cluster_version: TWO,
        ..view(1, 1, &[(1, 5)])
    };
    peers.publish(1, newer);
    let starting = start_with(
        executor,
        disk,
        (NODE, 1),
        peers,
        support::cluster(1),
        supported,
    );
    until(executor, || starting.lock().unwrap().is_some());
    let node = starting.lock().unwrap().take();
    node.unwrap()
}

#[test]
fn an_old_build_stops_when_it_sees_a_newer_cluster() {
    let mut executor = Executor::new(1, 0);
    let node = follower(&mut executor, &SimDisk::new(1), OLD);
    until(&mut executor, || node.failed().is_some());
    let why = node.failed().unwrap();
    assert!(why.contains(ADVICE), "{why}");
}

#[test]
fn an_old_build_does_not_start_on_the_disk_of_a_newer_one() {
    let mut executor = Executor::new(1, 0);
    let disk = SimDisk::new(1);
    let node = follower(&mut executor, &disk, NEW);
    executor.run_for(SETTLED).unwrap();
    assert_eq!((node.failed(), known(&node)), (None, TWO));
    drop(node);
    disk.crash(Crash::Process);
    executor.tasks().kill(NODE);

    let nobody = Peers::new(Proposals::Unreachable);
    let starting = start_with(
        &executor,
        &disk,
        (NODE, 1),
        nobody,
        support::cluster(1),
        OLD,
    );
    let refused = executor.run_for(SETTLED).unwrap_err().panic.message;
    assert!(refused.contains(ADVICE), "{refused}");
    assert!(starting.lock().unwrap().is_none());
}
