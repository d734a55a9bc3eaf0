//! A restore prefers one cluster to another only while a hand-over holds.

use futures_executor::block_on;
use quorate_backup_format::{Archive, BackupError, Directory, KeyNames};
use quorate_proto::command::CommandBody;

use crate::{FIRST, Scene, program};

#[test]
fn a_hand_over_holds_until_the_old_cluster_writes_again() {
    let (mut old, mut new) = (Scene::new(), Scene::empty());
    new.commit(FIRST, CommandBody::PutProgram(program()));
    new.work(2);
    new.backup_into(&old.archive, "new");
    old.work(5);
    let chosen = |scene: &Scene| match scene.recover(None) {
        Ok(recovery) => Ok(recovery.base().manifest.cluster_id.clone()),
        Err(BackupError::SeveralClusters { ends }) => Err(ends),
        Err(other) => panic!("{other}"),
    };
    // The old one has the older base, but its log reaches further.
    let ends = vec![
        ("old".to_owned(), old.now_ms),
        ("new".to_owned(), new.now_ms),
    ];
    assert_eq!(chosen(&old), Err(ends));
    let tenants = block_on(old.archive.tenants()).unwrap();
    block_on(old.archive.hand_over(&tenants, "new")).unwrap();
    assert_eq!(chosen(&old).as_deref(), Ok("new"));
    old.work(1);
    assert!(chosen(&old).is_err());
}

#[test]
fn the_last_names_of_each_cluster_count_and_a_rehearsal_cannot_add_any() {
    let scene = Scene::new();
    let names = |cluster_id: &str, trust_pem: &str| KeyNames {
        cluster_id: cluster_id.to_owned(),
        trust_pem: trust_pem.to_owned(),
        ..KeyNames::default()
    };
    for noted in [names("old", "1"), names("old", "2"), names("new", "3")] {
        block_on(scene.archive.note_key_names(&noted)).unwrap();
    }
    let reader = Archive::new(Directory::new(scene.dir.path()), &[7; 32]).read_only();
    assert!(block_on(reader.note_key_names(&names("old", "4"))).is_err());
    assert_eq!(
        block_on(reader.key_names("old")).unwrap(),
        Some(names("old", "2"))
    );
    // An older record does not count as a later one.
    let files = scene.files("key-names");
    std::fs::copy(&files[0], &files[1]).unwrap();
    assert!(block_on(reader.key_names("old")).is_err());
}
