//! The cluster version rises once every node supports it, and never falls.

use super::*;

/// A node whose build supports the first version and those up to this one.
fn build(id: u64, last: u32) -> NodeInfo {
    NodeInfo {
        supported: SupportedVersions {
            first: ClusterVersion::FIRST,
            last: ClusterVersion(last),
        },
        ..node(id, 1)
    }
}

fn hold(held: bool) -> SystemCommand {
    SystemCommand::ChangeSetting(SettingChange::HoldVersion { held })
}

const FINISH: SystemCommand = SystemCommand::ChangeSetting(SettingChange::FinishUpgrade);

impl Cluster {
    fn version(&self) -> u32 {
        self.view().unwrap().cluster_version.get()
    }
}

#[test]
fn the_version_rises_when_every_node_supports_a_later_one_and_never_falls() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    for (id, last, expected) in [
        (1, 2, 1),
        (2, 3, 1),
        // Back to the old build, and upgraded again.
        (1, 1, 1),
        (3, 3, 1),
        (1, 2, 2),
        (1, 3, 3),
    ] {
        cluster.apply(register(build(id, last))).unwrap();
        assert_eq!(cluster.version(), expected, "node {id} supports {last}");
    }
    for too_old in [build(2, 2), build(4, 1)] {
        let refused = cluster.apply(register(too_old)).unwrap_err();
        assert!(refused.contains("the cluster is at version 3"), "{refused}");
        assert!(refused.contains("install the build"), "{refused}");
    }
    cluster.apply(register(build(4, 3))).unwrap();
    assert_eq!(cluster.version(), 3);
}

#[test]
fn the_decision_to_have_no_archive_is_kept_from_version_9_on() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    for (last, declined) in [(8, None), (9, Some(false))] {
        for id in 1..=3 {
            cluster.apply(register(build(id, last))).unwrap();
        }
        cluster.apply(FINISH).unwrap();
        for (expected, kept) in [(false, declined), (true, Some(true)), (false, declined)] {
            let change = SettingChange::ExpectArchive { expected };
            cluster.apply(SystemCommand::ChangeSetting(change)).unwrap();
            assert_eq!(cluster.view().unwrap().archive_expected, kept);
        }
    }
}

#[test]
fn a_build_that_is_too_new_cannot_join() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    let supported = SupportedVersions::only(ClusterVersion(2));
    let too_new = NodeInfo {
        supported,
        ..node(4, 1)
    };
    let refused = cluster.apply(register(too_new)).unwrap_err();
    assert!(refused.contains("supports version 2"), "{refused}");
}

#[test]
fn a_held_version_rises_only_when_the_upgrade_is_finished() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    cluster.apply(hold(true)).unwrap();
    for id in [1, 2] {
        cluster.apply(register(build(id, 2))).unwrap();
    }
    let refused = cluster.apply(FINISH).unwrap_err();
    assert!(
        refused.contains("node 3 supports only version 1"),
        "{refused}"
    );
    cluster.apply(register(build(3, 2))).unwrap();
    assert_eq!(cluster.version(), 1, "it is held");
    let finished = cluster.apply(FINISH).unwrap();
    assert_eq!(cluster.version(), 2);
    assert_eq!(cluster.apply(FINISH), Ok(finished), "repeated");

    // The next upgrade is held as well, until the operator releases it.
    for id in 1..=3 {
        cluster.apply(register(build(id, 3))).unwrap();
    }
    assert_eq!(cluster.version(), 2);
    cluster.apply(hold(false)).unwrap();
    assert_eq!(cluster.version(), 3);
}

#[test]
fn a_migration_ignores_a_hold_and_the_versions_of_the_nodes() {
    for before in [1, 7] {
        let mut cluster = Cluster::formed(1, &[1, 2, 3]);
        for id in 1..=3 {
            cluster.apply(register(build(id, before))).unwrap();
        }
        cluster.apply(hold(true)).unwrap();
        let mut overlay = Overlay::new(&cluster.rows);
        apply(&mut overlay, ClusterVersion::NINTH, &SystemCommand::Migrate).unwrap();
        let migrated = view(&overlay).unwrap().unwrap();
        assert_eq!(
            migrated.cluster_version,
            ClusterVersion::NINTH,
            "from {before}"
        );
    }
}

#[test]
fn a_new_cluster_has_the_version_of_its_first_entry() {
    let nothing = BTreeMap::<Vec<u8>, Vec<u8>>::new();
    let mut overlay = Overlay::new(&nothing);
    let two = ClusterVersion(2);
    let founder = NodeInfo {
        supported: SupportedVersions::only(two),
        ..node(1, 0)
    };
    super::super::apply(&mut overlay, two, &bootstrap_nodes(1, vec![founder])).unwrap();
    let founded = super::super::view(&overlay).unwrap().unwrap();
    assert_eq!(founded.cluster_version, two);
}
