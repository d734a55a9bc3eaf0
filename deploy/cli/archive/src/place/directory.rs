//! Backups in a directory, for asynchronous callers: a slow disk must not hold up their other tasks.
//!
//! A call that hangs cannot be cancelled. It is repeated on another thread, and the first answer counts.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use futures_util::{FutureExt as _, StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use quorate_backup_format::{DatedFile, Directory, Store, StoreError};
use quorate_link::Env;
use tokio::sync::Semaphore;

use super::pace::Allowance;

/// Calls that may run or hang at the same time: all attempts of the 16 reads of a restore, and some more.
const THREADS_MAX: usize = 128;

/// The size by which a read or a list is timed, bytes. A larger one loses nothing, because it goes on beside its repetition.
const ASSUMED_BYTES: usize = 1 << 20;

type Answer<'s, T> = BoxFuture<'s, Result<T, StoreError>>;

/// A [`Directory`] whose calls each run on a thread of their own.
pub(super) struct ThreadedDirectory {
    root: PathBuf,
    directory: Arc<Directory>,
    threads: Arc<Semaphore>,
    env: Env,
}

impl ThreadedDirectory {
    pub(super) fn new(root: &Path, env: &Env) -> Self {
        Self {
            root: root.to_owned(),
            directory: Arc::new(Directory::new(root)),
            threads: Arc::new(Semaphore::new(THREADS_MAX)),
            env: env.clone(),
        }
    }

    /// Repeats a call for `bytes` while it does not answer. `action` and `name` are as in [`StoreError::new`].
    fn run<'s, T, F>(
        &'s self,
        action: &'static str,
        name: &'s str,
        bytes: usize,
        call: impl Fn(Arc<Directory>, String) -> F + Send + 's,
    ) -> Answer<'s, T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, StoreError>> + Send + 'static,
    {
        async move {
            let mut attempts = FuturesUnordered::new();
            for allowance in Allowance::default().and_larger() {
                let attempt = call(Arc::clone(&self.directory), name.to_owned());
                attempts.push(self.start(action, name, attempt));
                let answer = self.env.timeout(allowance.time_for(bytes), attempts.next());
                if let Ok(Some(answer)) = answer.await {
                    return answer;
                }
                self.warn(action, name);
            }
            Err(self.failed(action, name, "the file system does not answer"))
        }
        .boxed()
    }

    /// One attempt, on a new thread.
    fn start<'s, T: Send + 'static>(
        &'s self,
        action: &'static str,
        name: &'s str,
        call: impl Future<Output = Result<T, StoreError>> + Send + 'static,
    ) -> Answer<'s, T> {
        async move {
            let failed = |why: &str| self.failed(action, name, why);
            let permit = Arc::clone(&self.threads).try_acquire_owned();
            let permit =
                permit.map_err(|_| failed("earlier calls to the file system still hang"))?;
            let task = async move {
                let _permit = permit;
                call.await
            };
            let answer = self.env.on_own_thread("archive", task).await;
            answer.map_err(|error| failed(&error.to_string()))?
        }
        .boxed()
    }

    fn warn(&self, action: &str, name: &str) {
        let path = self.root.join(name);
        tracing::warn!("the file system is slow to {action} {}", path.display());
    }

    fn failed(&self, action: &'static str, name: &str, why: &str) -> StoreError {
        StoreError::new(action, self.root.join(name).display().to_string(), why)
    }
}

impl Store for ThreadedDirectory {
    fn read<'s>(&'s self, name: &'s str) -> Answer<'s, Option<Vec<u8>>> {
        self.run("read", name, ASSUMED_BYTES, |it, name| async move {
            it.read(&name).await
        })
    }

    fn write<'s>(&'s self, name: &'s str, content: &'s [u8]) -> Answer<'s, ()> {
        self.run("write", name, content.len(), move |it, name| {
            let content = content.to_vec();
            async move { it.write(&name, &content).await }
        })
    }

    fn list<'s>(&'s self, folder: &'s str) -> Answer<'s, Vec<String>> {
        self.run("list", folder, ASSUMED_BYTES, |it, folder| async move {
            it.list(&folder).await
        })
    }

    fn list_dated<'s>(&'s self, folder: &'s str) -> Answer<'s, Vec<DatedFile>> {
        self.run("list", folder, ASSUMED_BYTES, |it, folder| async move {
            it.list_dated(&folder).await
        })
    }

    /// It is neither repeated nor given up: a thread that wakes later could delete a file that a new backup has written again.
    fn delete<'s>(&'s self, folder: &'s str, names: &'s [String]) -> Answer<'s, ()> {
        let (it, owned) = (
            Arc::clone(&self.directory),
            (folder.to_owned(), names.to_vec()),
        );
        let call = async move { it.delete(&owned.0, &owned.1).await };
        let mut answer = self.start("delete", folder, call);
        async move {
            let usual = Allowance::default().time_for(ASSUMED_BYTES);
            if let Ok(answer) = self.env.timeout(usual, &mut answer).await {
                return answer;
            }
            self.warn("delete files of", folder);
            answer.await
        }
        .boxed()
    }
}
