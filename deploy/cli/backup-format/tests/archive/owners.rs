//! Backups that another user writes into a directory.

use std::{
    fs,
    os::unix::fs::{MetadataExt as _, chown},
    path::Path,
};

use tempfile::TempDir;

use super::{archive, back_up, cluster};

/// The user and the group of an archiver.
const OWNER: (u32, u32) = (61_001, 61_002);

/// Returns the number of files and folders.
fn assert_owned(path: &Path) -> usize {
    let found = fs::metadata(path).unwrap();
    assert_eq!((found.uid(), found.gid()), OWNER, "{}", path.display());
    let entries = fs::read_dir(path).into_iter().flatten();
    1 + entries
        .map(|it| assert_owned(&it.unwrap().path()))
        .sum::<usize>()
}

#[test]
fn what_root_writes_belongs_to_the_owner_of_the_directory() {
    let dir = TempDir::new().unwrap();
    chown(dir.path(), Some(OWNER.0), Some(OWNER.1)).expect("this test needs root");
    back_up(
        &archive(&dir.path().join("new/archive")),
        &cluster(10),
        1_000,
    );
    assert!(assert_owned(dir.path()) >= 10);
}
