//! An archive with files under two keys.

use futures_executor::block_on;
use quorate_backup_format::{Archive, Directory, KeyName};
use tempfile::TempDir;

use super::{KEY, archive, back_up, cluster};

const NEW_KEY: [u8; 32] = [8; 32];
const DAY_MS: i64 = 86_400_000;

#[test]
fn both_keys_are_read_until_a_prune_has_removed_the_old_one() {
    let dir = TempDir::new().unwrap();
    let only_new = || Archive::new(Directory::new(dir.path()), &NEW_KEY);
    let (old, _) = back_up(&archive(dir.path()), &cluster(10), DAY_MS);
    let both = only_new().also_reading([&KEY]);
    block_on(both.check()).unwrap();
    let (new, written) = back_up(&both, &cluster(10), 2 * DAY_MS);
    assert!(written > 0, "a file under the old key was reused");
    assert!(both.is_under_writing_key(&new) && !both.is_under_writing_key(&old));
    for backup in [&old, &new] {
        assert_eq!(&block_on(both.backup(Some(&backup.name))).unwrap(), backup);
        block_on(both.verify(backup, |_| {})).unwrap();
    }

    let listed = block_on(only_new().list()).unwrap();
    let keys = Vec::from_iter(listed.iter().map(|it| it.key().unwrap()));
    assert_eq!(keys, [KeyName::of(&KEY), KeyName::of(&NEW_KEY)]);
    let refusal = block_on(only_new().prune(DAY_MS, false)).unwrap_err();
    assert!(
        refusal.to_string().ends_with(&old.key.to_string()),
        "{refusal}"
    );

    for day in 3..=4 {
        back_up(&both, &cluster(10), day * DAY_MS);
    }
    let pruned = block_on(both.prune(DAY_MS, false)).unwrap();
    assert_eq!(pruned.backups, [old.name]);
    assert_eq!(pruned.data_files, 2);
    for listed in block_on(only_new().list()).unwrap() {
        block_on(only_new().verify(&listed.backup.unwrap(), |_| {})).unwrap();
    }
}
