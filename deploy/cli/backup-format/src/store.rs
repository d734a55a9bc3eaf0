//! Where files are kept. [`Directory`] is a directory; the methods are those that object stores have as well.

mod owner;

use std::{
    error::Error,
    fs::{self, File},
    io::{self, Write as _},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use futures_util::{FutureExt as _, future::BoxFuture};
use thiserror::Error;

/// Keeps files by name. A name is a folder, a slash, and the file's name in that folder.
pub trait Store: Send + Sync {
    /// The content of a file; `None`: there is no such file.
    fn read<'s>(&'s self, name: &'s str) -> BoxFuture<'s, Result<Option<Vec<u8>>, StoreError>>;

    /// Whether there is such a file with this content. It reads the file: a store's own checksum would also match a
    /// content that somebody has put in its place. A file in cold storage does not count: a restore could not read it.
    fn has<'s>(
        &'s self,
        name: &'s str,
        content: &'s [u8],
    ) -> BoxFuture<'s, Result<bool, StoreError>> {
        async move {
            match self.read(name).await {
                Err(error) if error.is_in_cold_storage() => Ok(false),
                found => Ok(found?.is_some_and(|found| found == content)),
            }
        }
        .boxed()
    }

    /// Writes a file, or replaces it as a whole. Durable on return.
    fn write<'s>(
        &'s self,
        name: &'s str,
        content: &'s [u8],
    ) -> BoxFuture<'s, Result<(), StoreError>>;

    /// The files of a folder, in the order of their names; without the folder. Empty if there is no such folder.
    fn list<'s>(&'s self, folder: &'s str) -> BoxFuture<'s, Result<Vec<String>, StoreError>>;

    /// As [`Store::list`], but only the names that sort after `after`.
    fn list_after<'s>(
        &'s self,
        folder: &'s str,
        after: &'s str,
    ) -> BoxFuture<'s, Result<Vec<String>, StoreError>> {
        async move {
            let mut names = self.list(folder).await?;
            names.retain(|name| name.as_str() > after);
            Ok(names)
        }
        .boxed()
    }

    /// As [`Store::list`], with the times of the files, and with those that were not written to their end. By default, all
    /// have the same time.
    fn list_dated<'s>(
        &'s self,
        folder: &'s str,
    ) -> BoxFuture<'s, Result<Vec<DatedFile>, StoreError>> {
        let undated = |name| DatedFile {
            name,
            written_at_ms: 0,
        };
        async move { Ok(self.list(folder).await?.into_iter().map(undated).collect()) }.boxed()
    }

    /// Deletes those of a folder's files that exist. Durable on return; after an error, any of them may be left. By default,
    /// the store refuses.
    fn delete<'s>(
        &'s self,
        folder: &'s str,
        _names: &'s [String],
    ) -> BoxFuture<'s, Result<(), StoreError>> {
        async move {
            Err(StoreError::new(
                "delete",
                folder,
                "this store only adds files",
            ))
        }
        .boxed()
    }

    /// Whether the store would keep this file as an older version if it were deleted.
    fn has_versions<'s>(&'s self, _name: &'s str) -> BoxFuture<'s, Result<bool, StoreError>> {
        async { Ok(false) }.boxed()
    }
}

/// A file in a list.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DatedFile {
    /// Its name, without the folder.
    pub name: String,
    /// When it was written, by the store's clock, Unix milliseconds.
    pub written_at_ms: i64,
}

/// A file cannot be read or written.
#[derive(Debug, Error)]
#[error("cannot {action} {name}: {source}")]
pub struct StoreError {
    action: &'static str,
    name: String,
    source: Box<dyn Error + Send + Sync>,
    is_in_cold_storage: bool,
}

impl StoreError {
    /// `action`: such as `read`, `write` or `list`. `name`: of the file or folder, as a person finds it.
    pub fn new(
        action: &'static str,
        name: impl Into<String>,
        source: impl Into<Box<dyn Error + Send + Sync>>,
    ) -> Self {
        Self {
            action,
            name: name.into(),
            source: source.into(),
            is_in_cold_storage: false,
        }
    }

    /// Notes that the file exists, but in a storage class from which it cannot be read.
    #[must_use]
    pub const fn in_cold_storage(mut self) -> Self {
        self.is_in_cold_storage = true;
        self
    }

    /// Whether the file stays unreadable until it is written again, or an operator fetches it from cold storage.
    #[must_use]
    pub const fn is_in_cold_storage(&self) -> bool {
        self.is_in_cold_storage
    }
}

/// A directory of this machine.
#[derive(Clone, Debug)]
pub struct Directory {
    root: PathBuf,
}

/// Ends the names of files that are not complete.
const DRAFT: &str = ".new";

/// The name of the file that a draft was to become; `None`: it is no draft.
pub(crate) fn draft_of(name: &str) -> Option<&str> {
    let name = name.strip_suffix(DRAFT)?;
    let numbered = name.rsplit_once('.');
    let numbered = numbered.filter(|(_, number)| number.parse::<u32>().is_ok());
    Some(numbered.map_or(name, |(name, _)| name))
}

impl Directory {
    /// The directory at `root`. It is created when the first file is written.
    #[must_use]
    pub fn new(root: &Path) -> Self {
        Self {
            root: root.to_owned(),
        }
    }

    fn failed(&self, action: &'static str, name: &str) -> impl Fn(io::Error) -> StoreError + use<> {
        let name = self.root.join(name).display().to_string();
        move |source| StoreError::new(action, name.clone(), source)
    }

    fn replace(&self, name: &str, content: &[u8]) -> io::Result<()> {
        let path = self.root.join(name);
        let folder = path.parent().unwrap_or(&self.root);
        owner::create_folder(folder)?;
        let (draft, mut file) = self.new_draft(name)?;
        owner::hand_over(&file, folder);
        let written = file.write_all(content).and_then(|()| file.sync_all());
        if let Err(error) = written.and_then(|()| fs::rename(&draft, &path)) {
            // Repeated attempts must not fill the disk.
            let _best_effort = fs::remove_file(&draft);
            return Err(error);
        }
        // The file's name, and that of its folder.
        File::open(folder)?.sync_all()?;
        File::open(&self.root)?.sync_all()
    }

    /// A file that no other writer of this name uses, also in another process.
    fn new_draft(&self, name: &str) -> io::Result<(PathBuf, File)> {
        let mut number = 0_u32;
        loop {
            let draft = self.root.join(format!("{name}.{number}{DRAFT}"));
            match File::create_new(&draft) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number += 1,
                created => return Ok((draft, created?)),
            }
        }
    }

    fn dated_files(&self, folder: &str) -> io::Result<Vec<DatedFile>> {
        let mut files = Vec::new();
        for entry in fs::read_dir(self.root.join(folder))? {
            let entry = entry?;
            // A draft may have been renamed meanwhile.
            if let Some(file) = existing(entry.metadata())? {
                files.push(DatedFile {
                    name: entry.file_name().to_string_lossy().into_owned(),
                    written_at_ms: file.mtime().saturating_mul(1000)
                        + file.mtime_nsec() / 1_000_000,
                });
            }
        }
        files.sort();
        Ok(files)
    }

    fn names(&self, folder: &str) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(self.root.join(folder))? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            if !name.ends_with(DRAFT) {
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }
}

/// `None` if there is no such file or directory.
fn existing<T>(found: io::Result<T>) -> io::Result<Option<T>> {
    match found {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

impl Store for Directory {
    fn read<'s>(&'s self, name: &'s str) -> BoxFuture<'s, Result<Option<Vec<u8>>, StoreError>> {
        async move { existing(fs::read(self.root.join(name))).map_err(self.failed("read", name)) }
            .boxed()
    }

    fn write<'s>(
        &'s self,
        name: &'s str,
        content: &'s [u8],
    ) -> BoxFuture<'s, Result<(), StoreError>> {
        async move {
            self.replace(name, content)
                .map_err(self.failed("write", name))
        }
        .boxed()
    }

    fn list<'s>(&'s self, folder: &'s str) -> BoxFuture<'s, Result<Vec<String>, StoreError>> {
        async move {
            let names = existing(self.names(folder)).map_err(self.failed("list", folder))?;
            Ok(names.unwrap_or_default())
        }
        .boxed()
    }

    fn list_dated<'s>(
        &'s self,
        folder: &'s str,
    ) -> BoxFuture<'s, Result<Vec<DatedFile>, StoreError>> {
        async move {
            let files = existing(self.dated_files(folder)).map_err(self.failed("list", folder))?;
            Ok(files.unwrap_or_default())
        }
        .boxed()
    }

    fn delete<'s>(
        &'s self,
        folder: &'s str,
        names: &'s [String],
    ) -> BoxFuture<'s, Result<(), StoreError>> {
        async move {
            for name in names {
                let name = format!("{folder}/{name}");
                let removed = existing(fs::remove_file(self.root.join(&name)));
                removed.map_err(self.failed("delete", &name))?;
            }
            let synced = File::open(self.root.join(folder)).and_then(|it| it.sync_all());
            existing(synced).map_err(self.failed("delete", folder))?;
            Ok(())
        }
        .boxed()
    }
}
