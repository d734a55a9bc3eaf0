//! Writes private files and whole directories, so that a crash leaves the old state or the new one.

use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder, File, Permissions, TryLockError},
    io::{self, Write as _},
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _, fchown},
    path::{Path, PathBuf},
};

use quorate_link::durable::{self, Draft};
use rustix::fs::{Mode, OFlags};
use zeroize::Zeroizing;

use crate::{exit::Failure, keys};

/// The files of a directory, by their relative paths.
#[derive(Default)]
pub struct Tree(BTreeMap<PathBuf, Zeroizing<Vec<u8>>>);

/// The owner and the mode of a file.
#[derive(Clone, Copy)]
pub struct Access {
    /// The id of its owner.
    pub user: u32,
    /// The id of its group.
    pub group: u32,
    /// Its permission bits.
    pub mode: u32,
}

impl Tree {
    /// Adds a file, or replaces the one with that path.
    pub fn add(&mut self, path: impl Into<PathBuf>, content: impl AsRef<[u8]>) {
        let content = Zeroizing::new(content.as_ref().to_vec());
        self.0.insert(path.into(), content);
    }

    /// Adds the files of another tree, below `directory`.
    pub fn add_tree(&mut self, directory: &Path, tree: Self) {
        let files = tree.0.into_iter();
        self.0
            .extend(files.map(|(path, content)| (directory.join(path), content)));
    }

    /// The content of a file.
    pub fn get(&self, path: &str) -> Option<&[u8]> {
        self.0.get(Path::new(path)).map(|content| &content[..])
    }

    /// The paths and contents, in the order of the paths.
    pub fn iter(&self) -> impl Iterator<Item = (&Path, &[u8])> {
        self.0.iter().map(|(path, content)| (&**path, &content[..]))
    }

    /// Writes all files into a new or empty directory, or none.
    pub fn create(&self, root: &Path) -> Result<(), Failure> {
        refuse_existing(root)?;
        let root = &root.canonicalize().unwrap_or_else(|_| root.to_owned());
        let draft = draft_of(root);
        create_dir(parent_of(root))?;
        let started = DirBuilder::new().mode(0o700).create(&draft);
        started.map_err(|error| cannot_write(root, &error))?;
        // Renaming fails if the directory has got files meanwhile.
        let written = self
            .write(&draft)
            .and_then(|()| durable::rename(&draft, root));
        written.map_err(|error| {
            let _best_effort = fs::remove_dir_all(&draft);
            cannot_write(root, &error)
        })
    }

    /// Writes the files into a directory that may have others, and replaces those of the same names. Each is written whole.
    pub fn write_into(&self, root: &Path) -> Result<(), Failure> {
        for (relative, content) in self.iter() {
            let path = root.join(relative);
            create_dir(parent_of(&path))?;
            replace(&path, content)?;
        }
        Ok(())
    }

    fn write(&self, root: &Path) -> io::Result<()> {
        for (relative, content) in self.iter() {
            let path = root.join(relative);
            private_dirs().create(parent_of(&path))?;
            keys::write_secret(&path, content)?;
            for directory in relative.ancestors().skip(1) {
                File::open(root.join(directory))?.sync_all()?;
            }
        }
        Ok(())
    }
}

impl Access {
    /// Follows no symbolic link: root uses this in a directory of the services' user.
    pub fn apply(self, path: &Path) -> io::Result<()> {
        let flags = OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        let file = File::from(rustix::fs::open(path, flags, Mode::empty())?);
        fchown(&file, Some(self.user), Some(self.group))?;
        file.set_permissions(Permissions::from_mode(self.mode))
    }
}

/// Fails unless `root` is absent or an empty directory.
pub fn refuse_existing(root: &Path) -> Result<(), Failure> {
    let is_empty = fs::read_dir(root).is_ok_and(|mut entries| entries.next().is_none());
    if is_empty || root.symlink_metadata().is_err() {
        return Ok(());
    }
    Err(Failure::usage(format!("{} exists", root.display()))
        .next("name a new directory; nothing was overwritten"))
}

/// Writes a file whole. It keeps its owner and mode; a new one is private.
pub fn replace(path: &Path, content: &[u8]) -> Result<(), Failure> {
    let access = fs::metadata(path).ok().map(|old| Access {
        user: old.uid(),
        group: old.gid(),
        mode: old.mode() & 0o777,
    });
    replace_as(path, content, access)
}

/// Writes a file whole. Without `access`, it is private.
pub fn replace_as(path: &Path, content: &[u8], access: Option<Access>) -> Result<(), Failure> {
    let temporary = draft_of(path);
    let written = Draft::create(&temporary, path).and_then(|mut draft| {
        draft.write_all(content)?;
        access.map_or(Ok(()), |access| access.apply(&temporary))?;
        draft.commit()
    });
    written.map_err(|error| cannot_write(path, &error))
}

/// Creates a private directory and its parents, unless they exist.
pub fn create_dir(path: &Path) -> Result<(), Failure> {
    let created = private_dirs().create(path);
    created.map_err(|error| cannot_write(path, &error))
}

/// The entries of a directory that are not hidden, sorted; none if it does not exist.
pub fn list(directory: &Path) -> Result<Vec<PathBuf>, Failure> {
    let read = fs::read_dir(directory)
        .and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut paths: Vec<PathBuf> = match read {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        read => read.map_err(|error| cannot_read(directory, &error))?,
    };
    paths.retain(|path| !name_of(path).starts_with('.'));
    paths.sort();
    Ok(paths)
}

/// Keeps other commands out of a directory until the result is dropped.
pub fn lock(directory: &Path) -> Result<File, Failure> {
    let file = File::open(directory).map_err(|error| cannot_read(directory, &error))?;
    match file.try_lock() {
        Err(TryLockError::WouldBlock) => {
            let what = format!("another command is using {}", directory.display());
            Err(Failure::usage(what).next("try again when it has ended"))
        }
        // Some network file systems cannot lock a directory.
        Ok(()) | Err(TryLockError::Error(_)) => Ok(file),
    }
}

/// The last part of a path.
pub fn name_of(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}

/// The failure for a file that cannot be read.
pub fn cannot_read(path: &Path, error: &io::Error) -> Failure {
    Failure::usage(format!("cannot read {}: {error}", path.display()))
}

/// The failure for a file that cannot be written.
pub fn cannot_write(path: &Path, error: &io::Error) -> Failure {
    Failure::usage(format!("cannot write {}: {error}", path.display()))
}

/// A hidden path beside `path`.
fn draft_of(path: &Path) -> PathBuf {
    parent_of(path).join(format!(".{}.{}", name_of(path), std::process::id()))
}

fn parent_of(path: &Path) -> &Path {
    let parent = path.parent().filter(|it| !it.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

fn private_dirs() -> DirBuilder {
    let mut builder = DirBuilder::new();
    builder.recursive(true).mode(0o700);
    builder
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn a_tree_that_cannot_be_written_leaves_nothing() {
        let place = tempfile::tempdir().unwrap();
        let mut tree = Tree::default();
        tree.add("a", "a file");
        tree.add("a/b", "below a file");
        assert!(tree.create(&place.path().join("new")).is_err());
        assert_eq!(fs::read_dir(place.path()).unwrap().count(), 0);
    }
}
