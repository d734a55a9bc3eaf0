//! Where files are kept. [`Directory`] is a directory; the methods are those that object stores have as well.

use std::{
    error::Error,
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use futures_util::{FutureExt as _, future::BoxFuture};
use thiserror::Error;

/// Keeps files by name. A name is a folder, a slash, and the file's name in that folder.
pub trait Store: Send + Sync {
    /// The content of a file; `None`: there is no such file.
    fn read<'s>(&'s self, name: &'s str) -> BoxFuture<'s, Result<Option<Vec<u8>>, StoreError>>;

    /// Whether there is such a file with this content. A store that keeps its files undamaged may compare the size only,
    /// because a name stands for one content.
    fn has<'s>(
        &'s self,
        name: &'s str,
        content: &'s [u8],
    ) -> BoxFuture<'s, Result<bool, StoreError>>;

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
}

/// A file cannot be read or written.
#[derive(Debug, Error)]
#[error("cannot {action} {name}: {source}")]
pub struct StoreError {
    action: &'static str,
    name: String,
    source: Box<dyn Error + Send + Sync>,
}

impl StoreError {
    /// `action`: `read`, `write` or `list`. `name`: of the file or folder, as a person finds it.
    pub fn new(
        action: &'static str,
        name: impl Into<String>,
        source: impl Into<Box<dyn Error + Send + Sync>>,
    ) -> Self {
        Self {
            action,
            name: name.into(),
            source: source.into(),
        }
    }
}

/// A directory of this machine.
#[derive(Clone, Debug)]
pub struct Directory {
    root: PathBuf,
}

/// Ends the names of files that are not complete.
const DRAFT: &str = ".new";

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
        fs::create_dir_all(folder)?;
        let draft = self.root.join(format!("{name}{DRAFT}"));
        let mut file = File::create(&draft)?;
        file.write_all(content)?;
        file.sync_all()?;
        fs::rename(&draft, &path)?;
        // The file's name, and that of its folder.
        File::open(folder)?.sync_all()?;
        File::open(&self.root)?.sync_all()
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

    fn has<'s>(
        &'s self,
        name: &'s str,
        content: &'s [u8],
    ) -> BoxFuture<'s, Result<bool, StoreError>> {
        async move { Ok(self.read(name).await?.is_some_and(|found| found == content)) }.boxed()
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
}
