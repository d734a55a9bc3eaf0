//! The default program changes only when an operator chooses another one.

use quorate_proto::backup::{BackupId, ClusterSettings};

use super::*;

fn add(cluster: &mut Cluster, id: &str) {
    let mut draft = program(2);
    draft.id = ProgramId::parse(id).unwrap();
    cluster.apply(put(draft)).unwrap();
}

fn propose(change: ProtectedChange) -> SystemCommand {
    SystemCommand::ChangeSetting(SettingChange::Protected {
        change,
        operator: "kim".to_owned(),
        proposed_at_ms: 0,
    })
}

fn choose(id: &str) -> SystemCommand {
    let program = ProgramId::parse(id).unwrap();
    propose(ProtectedChange::DefaultProgram { program })
}

fn default(cluster: &Cluster) -> String {
    cluster
        .view()
        .unwrap()
        .default_program()
        .unwrap()
        .id()
        .to_string()
}

#[test]
fn a_program_whose_id_sorts_first_does_not_take_over() {
    let mut cluster = Cluster::current(1, 3);
    add(&mut cluster, "mask");
    add(&mut cluster, "fuel");
    assert_eq!(default(&cluster), "mask");

    assert!(cluster.apply(choose("rice")).is_err());
    cluster.apply(choose("fuel")).unwrap();
    add(&mut cluster, "bread");
    assert_eq!(default(&cluster), "fuel");
}

#[test]
fn an_upgraded_cluster_keeps_the_default_that_it_had() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    add(&mut cluster, "mask");
    add(&mut cluster, "kit");
    assert_eq!(
        cluster.view().unwrap().chosen_default,
        None,
        "older builds cannot read it"
    );
    for id in 1..=3 {
        let disk = cluster.view().unwrap().nodes[id as usize - 1].incarnation;
        cluster.apply(register(current(id, disk))).unwrap();
    }
    add(&mut cluster, "fuel");
    assert_eq!(default(&cluster), "kit");
}

#[test]
fn the_choice_needs_approval_where_programs_do() {
    let mut cluster = Cluster::current(1, 3);
    add(&mut cluster, "mask");
    add(&mut cluster, "fuel");
    let require = |required| propose(ProtectedChange::RequireApproval { required });
    cluster.apply(require(true)).unwrap();
    cluster.apply(require(false)).unwrap();
    let number = cluster.apply(choose("fuel")).unwrap();
    assert_eq!(default(&cluster), "mask");

    let approve = SettingChange::Approve {
        number,
        operator: "lee".to_owned(),
        proposed_at_ms: 0,
    };
    cluster
        .apply(SystemCommand::ChangeSetting(approve))
        .unwrap();
    assert_eq!(default(&cluster), "fuel");
}

#[test]
fn a_restored_cluster_has_the_default_of_its_backup() {
    let mut cluster = Cluster::current(1, 3);
    add(&mut cluster, "mask");
    add(&mut cluster, "fuel");
    let settings = ClusterSettings::from(&cluster.view().unwrap());

    let (mut restored, backup) = (Cluster::current(1, 3), BackupId::new([7; 16]));
    for change in [
        SettingChange::BeginRestore { backup },
        SettingChange::FinishRestore { backup, settings },
    ] {
        restored
            .apply(SystemCommand::ChangeSetting(change))
            .unwrap();
    }
    assert_eq!(default(&restored), "mask");
}
