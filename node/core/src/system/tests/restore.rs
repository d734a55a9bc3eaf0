//! The restore of a backup into a new cluster.

use quorate_proto::{
    backup::{BackupId, ClusterSettings},
    pepper::{PepperName, Peppers},
};

use super::*;

const BACKUP: BackupId = BackupId::new([7; 16]);

fn begin(backup: BackupId) -> SystemCommand {
    SystemCommand::ChangeSetting(SettingChange::BeginRestore { backup })
}

/// Ends a restore with one program. Changes of programs need approval from then on.
fn finish(backup: BackupId) -> SystemCommand {
    let settings = ClusterSettings {
        programs: vec![Program::new(program(2)).unwrap()],
        approval_required: true,
        peppers: Some(Peppers::first(PepperName(1))),
        ..ClusterSettings::default()
    };
    SystemCommand::ChangeSetting(SettingChange::FinishRestore { backup, settings })
}

#[test]
fn an_interrupted_restore_goes_on_and_ends_once() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    assert!(cluster.apply(finish(BACKUP)).is_err(), "none has begun");
    let version = cluster.apply(begin(BACKUP)).unwrap();
    assert_eq!(cluster.apply(begin(BACKUP)), Ok(version));
    assert!(cluster.view().unwrap().is_being_restored());
    let refused = cluster.apply(put(program(3))).unwrap_err();
    assert!(refused.contains("being restored"), "{refused}");

    cluster.apply(finish(BACKUP)).unwrap();
    let complete = cluster.view().unwrap();
    assert!(!complete.is_being_restored() && complete.approval_required);
    assert_eq!(complete.programs.len(), 1);
    assert_eq!(complete.peppers, Some(Peppers::first(PepperName(1))));
    // The answer was lost, and the whole restore is repeated.
    for command in [begin(BACKUP), finish(BACKUP)] {
        assert_eq!(cluster.apply(command), Ok(complete.version));
    }
    assert_eq!(complete.pending_changes, []);
}

#[test]
fn a_loss_keeps_its_first_date_that_is_not_before_a_repair() {
    let mut cluster = Cluster::formed(1, &[1, 2, 3]);
    cluster.apply(begin(BACKUP)).unwrap();
    for (repairs, at_ms, dated_ms) in [(1, 5, None), (0, 6, Some(6)), (0, 7, Some(6))] {
        let date = SystemCommand::DateLoss { repairs, at_ms };
        cluster.apply(date).unwrap();
        assert_eq!(cluster.view().unwrap().loss_dated_ms, dated_ms);
    }
}

#[test]
fn a_cluster_with_programs_or_another_backup_is_not_restored() {
    let other = BackupId::new([8; 16]);
    let mut restored = Cluster::formed(1, &[1, 2, 3]);
    restored.apply(begin(BACKUP)).unwrap();
    assert!(restored.apply(finish(other)).is_err());
    let mut in_use = Cluster::formed(1, &[1, 2, 3]);
    in_use.apply(put(program(2))).unwrap();
    let refused = restored.apply(begin(other)).unwrap_err();
    assert!(refused.contains("continue it with"), "{refused}");
    restored.apply(finish(BACKUP)).unwrap();
    for mut cluster in [restored, in_use] {
        let refused = cluster.apply(begin(other)).unwrap_err();
        assert!(refused.contains("never restored over data"), "{refused}");
    }
}
