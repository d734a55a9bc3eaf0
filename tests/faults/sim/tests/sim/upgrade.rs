//! Nodes of two builds in one cluster. The older one supports only the cluster version of the last release.

use std::time::Duration;

use quorate_core::version::SUPPORTED;
use quorate_node::seams::{ObservedState, RunningNode};
use quorate_proto::cluster::SettingChange;
use quorate_proto::command::CommandBody;
use quorate_proto::ids::ClusterVersion;
use quorate_proto::version::SupportedVersions;
use quorate_sim::disk::Crash;

use crate::cluster::*;
use crate::support::*;

const OLD: SupportedVersions = SupportedVersions::only(SUPPORTED.first);
const NEW: SupportedVersions = SUPPORTED;

/// Long enough for elections, for registrations and for every node to receive the last view.
const SETTLED: Duration = Duration::from_secs(10);

/// A message must name both versions, and say what to do.
fn assert_advises(message: &str) {
    let cause = format!(
        "the cluster is at version {}, but this build supports versions 1 to {}",
        NEW.last, OLD.last
    );
    assert!(
        message.contains(&format!("{cause}: install the build")),
        "{message}"
    );
}

fn start(supported: SupportedVersions) -> (Cluster, Nodes) {
    let mut cluster = Cluster::new(1);
    cluster.setup.supported = supported;
    let nodes = cluster.start_all(SETTLED);
    (cluster, nodes)
}

/// Replaces the build of a node.
fn install(cluster: &mut Cluster, nodes: &mut Nodes, node: u64, supported: SupportedVersions) {
    let at = node as usize - 1;
    drop(nodes.remove(at));
    cluster.kill(node);
    cluster.setup.supported = supported;
    nodes.insert(at, cluster.start(node, 1));
    cluster.run(SETTLED);
}

/// The version in the cluster view of a node.
fn known(node: &RunningNode) -> ClusterVersion {
    view_of(node).unwrap().cluster_version
}

/// Adds an entry to the log of the shard. Checks that all nodes then have the same state, and that they know the version
/// by which they have decided. Returns that version.
fn decide(cluster: &mut Cluster, nodes: &Nodes) -> ClusterVersion {
    submit(cluster, nodes, &CommandBody::Checkpoint { id: 1 });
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
fn a_new_cluster_has_the_latest_version() {
    let (mut cluster, nodes) = start(NEW);
    assert_eq!(decide(&mut cluster, &nodes), NEW.last);
}

/// The first leader of the system shard is upgraded first, second and last.
#[test]
fn the_version_does_not_rise_with_the_last_node_that_is_upgraded() {
    for order in [[1, 2, 3], [2, 3, 1], [3, 1, 2]] {
        let (mut cluster, mut nodes) = start(OLD);
        for node in order {
            install(&mut cluster, &mut nodes, node, NEW);
            assert_eq!(
                decide(&mut cluster, &nodes),
                OLD.last,
                "{node} of {order:?}"
            );
        }
    }
}

#[test]
fn the_version_does_not_rise_when_all_nodes_are_upgraded_at_once() {
    let (mut cluster, nodes) = start(OLD);
    drop(nodes);
    (1..=3).for_each(|node| cluster.kill(node));
    cluster.setup.supported = NEW;
    let nodes = cluster.start_all(SETTLED);
    assert_eq!(decide(&mut cluster, &nodes), OLD.last);
    let finish = SettingChange::FinishUpgrade;
    assert_eq!(change_setting(&mut cluster, &nodes, finish), None);
    assert_eq!(decide(&mut cluster, &nodes), NEW.last);
}

#[test]
fn nodes_can_return_to_the_old_build_until_the_upgrade_is_finished() {
    let (mut cluster, mut nodes) = start(OLD);
    for node in 1..=3 {
        install(&mut cluster, &mut nodes, node, NEW);
    }
    assert_eq!(decide(&mut cluster, &nodes), OLD.last, "it is held");

    install(&mut cluster, &mut nodes, 3, OLD);
    assert_eq!(decide(&mut cluster, &nodes), OLD.last);
    let finish = SettingChange::FinishUpgrade;
    let refused = change_setting(&mut cluster, &nodes, finish.clone()).unwrap();
    assert!(
        refused.contains(&format!("node 3 supports only {OLD}")),
        "{refused}"
    );

    install(&mut cluster, &mut nodes, 3, NEW);
    assert_eq!(change_setting(&mut cluster, &nodes, finish), None);
    assert_eq!(decide(&mut cluster, &nodes), NEW.last);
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

    cluster.setup.supported = OLD;
    let returned = cluster.start(3, 1);
    cluster.run(SETTLED);
    let why = returned.failed().expect("it is refused");
    assert_advises(&why);
    drop(returned);
    cluster.kill(3);
    assert_eq!(decide(&mut cluster, &nodes), NEW.last, "the others go on");
    cluster.setup.supported = NEW;
    nodes.push(cluster.start(3, 1));
    cluster.run(SETTLED);
    assert_eq!(decide(&mut cluster, &nodes), NEW.last);
}

#[test]
fn an_old_build_stops_when_it_sees_a_newer_cluster() {
    let mut machine = Machine::new(NODE, 1, 0);
    machine.setup.supported = OLD;
    let node = machine.start(&Peers::with_view(1, view(1, 1, &[(1, 5)])));
    machine.until(|| node.failed().is_some());
    let why = node.failed().unwrap();
    assert_advises(&why);
}

#[test]
fn an_old_build_does_not_start_on_the_disk_of_a_newer_one() {
    let mut machine = Machine::new(NODE, 1, 0);
    let node = machine.start(&Peers::with_view(1, view(1, 1, &[(1, 5)])));
    machine.run(SETTLED);
    assert_eq!((node.failed(), known(&node)), (None, NEW.last));
    drop(node);
    machine.crash(Crash::Process);

    machine.setup.supported = OLD;
    let starting = machine.launch(&Peers::new(Proposals::Unreachable));
    let refused = machine.executor.run_for(SETTLED).unwrap_err().panic.message;
    assert_advises(&refused);
    assert!(starting.is_empty());
}
