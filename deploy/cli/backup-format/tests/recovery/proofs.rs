//! A proof fails whenever a restore would, and reads a bounded part of the archive.

use std::fs;

use futures_executor::block_on;
use quorate_backup_format::{BackupError, Proof, Prover};

use crate::Scene;

impl Scene {
    fn prove(&self, prover: &mut Prover, last_gap: Option<u64>) -> Result<Proof, BackupError> {
        let tenants = block_on(self.archive.tenants()).unwrap();
        let base = tenants.all()[0].base.as_ref().unwrap();
        block_on(prover.prove(&self.archive, base, self.collector.number(), last_gap))
    }
}

#[test]
fn each_file_that_a_restore_needs_is_missed_when_it_is_deleted_or_damaged() {
    let mut scene = Scene::new();
    scene.work(3);
    let tenants = block_on(scene.archive.tenants()).unwrap();
    let base = tenants.all()[0].base.clone().unwrap();
    let mut prover = Prover::default();
    let mut prove =
        || block_on(prover.prove(&scene.archive, &base, scene.collector.number(), Some(0)));
    // The first segment is from before the base.
    let needed = [
        scene.files("backups"),
        scene.files("log-starts"),
        scene.files("data"),
        scene.files("log")[1..].to_vec(),
    ];
    for file in needed.concat() {
        let whole = fs::read(&file).unwrap();
        fs::remove_file(&file).unwrap();
        assert!(prove().is_err(), "{file:?} is deleted");
        fs::write(&file, &whole[..whole.len() - 1]).unwrap();
        assert!(prove().is_err(), "{file:?} is cut");
        fs::write(&file, whole).unwrap();
        assert_eq!(prove().unwrap().from_ms, base.created_at_ms);
    }
}

#[test]
fn the_first_instant_is_that_of_the_oldest_base_from_which_nothing_is_missing() {
    let mut scene = Scene::new();
    let first_ms = scene.now_ms;
    scene.work(2);
    let second_ms = scene.now_ms;
    scene.base();
    scene.work(2);
    scene.base();
    scene.work(1);
    let from_ms = |last_gap| {
        scene
            .prove(&mut Prover::default(), last_gap)
            .unwrap()
            .from_ms
    };
    assert_eq!(from_ms(Some(0)), first_ms);
    assert_eq!(from_ms(Some(2)), second_ms);
    fs::remove_file(&scene.files("log")[1]).unwrap();
    assert_eq!(from_ms(Some(0)), second_ms);
}

#[test]
fn a_long_log_is_read_in_turns() {
    let mut scene = Scene::new();
    for _ in 0..300 {
        scene.ship();
    }
    let mut prover = Prover::default();
    let files = scene.files("data").len() + 300;
    assert_eq!(
        scene.prove(&mut prover, None).unwrap().files_unread,
        files - 250
    );
    assert_eq!(scene.prove(&mut prover, None).unwrap().files_unread, 0);
    fs::write(&scene.files("log")[100], b"damaged").unwrap();
    let turns = [(); 2].map(|()| scene.prove(&mut prover, None));
    assert!(turns.iter().any(Result::is_err));
}
