//! Backups in a directory, for asynchronous callers: a slow disk must not hold up their other tasks.

use std::{path::Path, sync::Arc};

use futures_util::{FutureExt as _, future::BoxFuture};
use quorate_backup::{DatedFile, Directory, Store, StoreError};
use quorate_link::Env;
use tokio::sync::oneshot;

type Answer<'s, T> = BoxFuture<'s, Result<T, StoreError>>;

/// A [`Directory`] whose calls each run on a thread of their own.
pub(super) struct ThreadedDirectory {
    directory: Arc<Directory>,
    env: Env,
}

impl ThreadedDirectory {
    pub(super) fn new(root: &Path, env: &Env) -> Self {
        Self {
            directory: Arc::new(Directory::new(root)),
            env: env.clone(),
        }
    }

    /// `action` and `name` are as in [`StoreError::new`].
    fn run<'s, T, F>(
        &'s self,
        action: &'static str,
        name: &'s str,
        call: impl FnOnce(Arc<Directory>, String) -> F,
    ) -> Answer<'s, T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, StoreError>> + Send + 'static,
    {
        let call = call(Arc::clone(&self.directory), name.to_owned());
        async move {
            let (sender, answer) = oneshot::channel();
            let task = async move { drop(sender.send(call.await)) };
            let started = self.env.spawn_blocking("archive", task);
            started.map_err(|error| StoreError::new(action, name, error))?;
            let answer = answer.await;
            answer.map_err(|_| StoreError::new(action, name, "its thread has ended"))?
        }
        .boxed()
    }
}

impl Store for ThreadedDirectory {
    fn read<'s>(&'s self, name: &'s str) -> Answer<'s, Option<Vec<u8>>> {
        self.run("read", name, |it, name| async move { it.read(&name).await })
    }

    fn write<'s>(&'s self, name: &'s str, content: &'s [u8]) -> Answer<'s, ()> {
        let content = content.to_vec();
        self.run("write", name, |it, name| async move {
            it.write(&name, &content).await
        })
    }

    fn list<'s>(&'s self, folder: &'s str) -> Answer<'s, Vec<String>> {
        self.run("list", folder, |it, folder| async move {
            it.list(&folder).await
        })
    }

    fn list_dated<'s>(&'s self, folder: &'s str) -> Answer<'s, Vec<DatedFile>> {
        self.run("list", folder, |it, folder| async move {
            it.list_dated(&folder).await
        })
    }

    fn delete<'s>(&'s self, folder: &'s str, names: &'s [String]) -> Answer<'s, ()> {
        let names = names.to_vec();
        self.run("delete", folder, |it, folder| async move {
            it.delete(&folder, &names).await
        })
    }
}
