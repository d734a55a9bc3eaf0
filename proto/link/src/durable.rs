//! Replaces files so that a crash or a power loss leaves either the old content or the new one.

use std::{
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};

/// A file that is written under a temporary name, and that only its owner can read. Dropping it before
/// [`Draft::commit`] removes it.
#[derive(Debug)]
#[non_exhaustive]
pub struct Draft {
    file: File,
    temporary: PathBuf,
    target: PathBuf,
}

impl Draft {
    /// Creates `temporary`, which must be in the directory of `target`.
    ///
    /// # Errors
    /// `temporary` exists, even as a symbolic link, or cannot be created.
    pub fn create(temporary: &Path, target: &Path) -> io::Result<Self> {
        let mut options = File::options();
        options.write(true).create_new(true).mode(0o600);
        Ok(Self {
            file: options.open(temporary)?,
            temporary: temporary.to_owned(),
            target: target.to_owned(),
        })
    }

    /// The path that it gets when it is committed.
    #[must_use]
    pub fn target(&self) -> &Path {
        &self.target
    }

    /// Replaces the target. Content and name are durable on return.
    ///
    /// # Errors
    /// The target has either the old content or the new one.
    pub fn commit(self) -> io::Result<()> {
        // Otherwise the new name could reach the disk before the content.
        self.file.sync_all()?;
        rename(&self.temporary, &self.target)
    }
}

/// Unbuffered, so that no copy of a secret stays in memory.
impl Write for Draft {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        let _absent_after_commit = fs::remove_file(&self.temporary);
    }
}

/// Creates or replaces a file through a [`Draft`] whose name ends in `.new`. The caller must be the file's only writer.
///
/// # Errors
/// The file has either the old content or the new one.
pub fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    let temporary = path.with_added_extension("new");
    // A crash may have left one. If it cannot be removed, the next step fails.
    let _usually_absent = fs::remove_file(&temporary);
    let mut draft = Draft::create(&temporary, path)?;
    draft.write_all(content)?;
    draft.commit()
}

/// Renames a file or directory, and makes the new name durable.
///
/// # Errors
/// It may have either name.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    sync_parent(to)
}

/// Makes the directory entry of `path` durable.
///
/// # Errors
/// The directory cannot be opened or synced.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    let parent = path.parent().filter(|it| !it.as_os_str().is_empty());
    File::open(parent.unwrap_or(Path::new(".")))?.sync_all()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{MetadataExt as _, symlink};

    use super::*;

    #[test]
    fn a_leftover_draft_is_discarded_and_not_followed() -> io::Result<()> {
        let place = tempfile::tempdir()?;
        let [path, left, other] = ["a.json", "a.json.new", "b"].map(|it| place.path().join(it));
        fs::write(&other, "other")?;
        symlink(&other, &left)?;
        replace(&path, b"new")?;
        assert_eq!(fs::read(&path)?, b"new");
        assert_eq!(fs::metadata(&path)?.mode() & 0o777, 0o600);
        assert_eq!(fs::read(&other)?, b"other");
        assert!(!left.exists());
        Ok(())
    }

    #[test]
    fn a_draft_that_is_not_committed_changes_nothing() -> io::Result<()> {
        let place = tempfile::tempdir()?;
        let [path, temporary] = ["a", "a.part"].map(|it| place.path().join(it));
        replace(&path, b"old")?;
        Draft::create(&temporary, &path)?.write_all(b"half")?;
        assert_eq!(fs::read(&path)?, b"old");
        assert!(!temporary.exists());
        Ok(())
    }
}
