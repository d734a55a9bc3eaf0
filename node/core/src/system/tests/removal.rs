//! A program that has ended is removed, for good.

use quorate_proto::{
    backup::{BackupId, ClusterSettings},
    program::Rule,
};

use super::*;

const END_MS: i64 = 1_000_000;
const EARLIEST_MS: i64 = END_MS + limits::RETENTION_MS;

fn ended() -> ProgramDraft {
    let end = Rule {
        closed: true,
        ..rule("end", END_MS, 2)
    };
    sample::draft(vec![rule("r1", 0, 2), end])
}

fn propose(change: ProtectedChange, proposed_at_ms: i64) -> SystemCommand {
    SystemCommand::ChangeSetting(SettingChange::Protected {
        change,
        operator: "kim".to_owned(),
        proposed_at_ms,
    })
}

fn remove(at_ms: i64) -> SystemCommand {
    let program = ended().id;
    propose(ProtectedChange::RemoveProgram { program }, at_ms)
}

fn assert_refused(cluster: &mut Cluster, command: SystemCommand, because: &str) {
    let why = cluster.apply(command).unwrap_err();
    assert!(why.contains(because), "{why}");
}

#[test]
fn only_a_program_that_nothing_needs_is_removed() {
    let mut cluster = Cluster::current(1, 3);
    assert_refused(&mut cluster, remove(EARLIEST_MS), "no program");
    cluster.apply(put(program(2))).unwrap();
    assert_refused(&mut cluster, remove(EARLIEST_MS), "no end");
    cluster.apply(put(ended())).unwrap();
    assert_refused(&mut cluster, remove(EARLIEST_MS - 1), "can be removed from");
    let id = ProgramId::parse("fuel").unwrap();
    cluster
        .apply(put(ProgramDraft { id, ..program(2) }))
        .unwrap();
    assert_refused(&mut cluster, remove(EARLIEST_MS), "default");
    cluster
        .apply(propose(ProtectedChange::DefaultProgram { program: id }, 0))
        .unwrap();

    let before = cluster.view().unwrap().policy_version();
    let version = cluster.apply(remove(EARLIEST_MS)).unwrap();
    assert_eq!(cluster.apply(remove(EARLIEST_MS)), Ok(version));
    let view = cluster.view().unwrap();
    assert_eq!(Vec::from_iter(view.programs.iter().map(Program::id)), [id]);
    assert!(view.policy_version() > before);
}

#[test]
fn a_removal_needs_approval_and_its_id_stays_unusable_after_a_restore() {
    let mut cluster = Cluster::current(1, 3);
    cluster.apply(put(ended())).unwrap();
    cluster
        .apply(propose(
            ProtectedChange::RequireApproval { required: true },
            0,
        ))
        .unwrap();
    let number = cluster.apply(remove(EARLIEST_MS)).unwrap();
    assert_eq!(cluster.view().unwrap().programs.len(), 1);
    let approve = SettingChange::Approve {
        number,
        operator: "lee".to_owned(),
        proposed_at_ms: EARLIEST_MS,
    };
    cluster
        .apply(SystemCommand::ChangeSetting(approve))
        .unwrap();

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
    for mut cluster in [cluster, restored] {
        assert_eq!(cluster.view().unwrap().programs, []);
        assert_refused(&mut cluster, put(program(2)), "cannot be used again");
    }
}
