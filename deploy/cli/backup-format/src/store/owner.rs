//! Keeps a directory usable by its owner when another user writes into it, such as root into that of the archiver.

use std::{
    fs::{self, File, Permissions},
    io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown},
    path::Path,
};

/// Creates a folder and those above it, and hands each new one over.
pub(super) fn create_folder(folder: &Path) -> io::Result<()> {
    if folder.as_os_str().is_empty() || folder.is_dir() {
        return Ok(());
    }
    let parent = folder.parent().unwrap_or(Path::new(""));
    create_folder(parent)?;
    match fs::create_dir(folder) {
        Err(_) if folder.is_dir() => Ok(()),
        Err(error) => Err(error),
        Ok(()) => {
            let created = File::open(folder)?;
            // The parent's owner could have put a link in its place, to be given its target.
            let (opened, named) = (created.metadata()?, fs::symlink_metadata(folder)?);
            if (opened.dev(), opened.ino()) == (named.dev(), named.ino()) {
                hand_over(&created, &Path::new(".").join(parent));
            }
            Ok(())
        }
    }
}

/// Gives a new file or folder to the owner of `parent`. Only root can; any other user shares it as `parent` is shared.
///
/// Errors are ignored, because some file systems have no owners or modes.
pub(super) fn hand_over(created: &File, parent: &Path) {
    let (Ok(own), Ok(parent)) = (created.metadata(), fs::metadata(parent)) else {
        return;
    };
    // Root can use every file.
    if parent.uid() == own.uid() || parent.uid() == 0 {
        return;
    }
    if fchown(created, Some(parent.uid()), Some(parent.gid())).is_err() {
        let _best_effort = fchown(created, None, Some(parent.gid()));
        let shared = parent.mode() & if own.is_dir() { 0o077 } else { 0o044 };
        let _best_effort = created.set_permissions(Permissions::from_mode(own.mode() | shared));
    }
}
