//! Finds files of a data directory that this user cannot use, as one start as root leaves them behind.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::Access;

/// The directories of the databases are two levels below the data directory.
const DEPTH_MAX: usize = 3;

/// A file that belongs to another user.
#[derive(Debug, thiserror::Error)]
#[error("{path} belongs to user {owner}, and the node runs as user {user}")]
pub(crate) struct ForeignFile {
    path: PathBuf,
    owner: u32,
    pub(crate) user: u32,
}

/// Checks that this user may read and write the directory, if it exists, and everything in it.
pub(crate) fn check(dir: &Path) -> Result<(), ForeignFile> {
    let user = rustix::process::geteuid().as_raw();
    let may_use =
        |path: &Path| rustix::fs::access(path, Access::READ_OK | Access::WRITE_OK).is_ok();
    match find(dir, DEPTH_MAX, user, &may_use) {
        Some((path, owner)) => Err(ForeignFile { path, owner, user }),
        None => Ok(()),
    }
}

fn find(
    path: &Path,
    depth: usize,
    user: u32,
    may_use: &dyn Fn(&Path) -> bool,
) -> Option<(PathBuf, u32)> {
    let owner = fs::metadata(path).ok()?.uid();
    if owner != user && !may_use(path) {
        return Some((path.to_owned(), owner));
    }
    let below = depth.checked_sub(1)?;
    let entries = fs::read_dir(path).ok()?.flatten();
    // The root of a file system has this directory, which belongs to root.
    let mut entries = entries.filter(|entry| entry.file_name() != "lost+found");
    entries.find_map(|entry| find(&entry.path(), below, user, may_use))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_of_another_user_is_found_in_a_database_but_not_in_lost_and_found() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let current = dir.path().join("db/raft/CURRENT");
        fs::create_dir_all(dir.path().join("db/raft")).expect("it is writable");
        fs::create_dir(dir.path().join("lost+found")).expect("it is writable");
        fs::write(&current, "").expect("it is writable");
        let owner = rustix::process::geteuid().as_raw();
        let found =
            |user, closed: &str| find(dir.path(), DEPTH_MAX, user, &|path| !path.ends_with(closed));
        assert_eq!(found(owner + 1, "CURRENT"), Some((current, owner)));
        assert_eq!(found(owner + 1, "lost+found"), None);
        assert_eq!(found(owner, "CURRENT"), None);
    }
}
