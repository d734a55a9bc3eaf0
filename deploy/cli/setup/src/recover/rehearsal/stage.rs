//! The directory and the processes of a rehearsal.
//!
//! Invariants: no process outlives this one, however that ends; the directory is removed at the end, and after a kill by the next
//! rehearsal.

use std::{
    fs::{self, File},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    process::Stdio,
};

use futures_util::{FutureExt as _, future::select_all};
use quorate_common::{exit::Failure, files};
use tempfile::TempDir;
use tokio::process::{Child, Command};

/// How the name of the directory begins.
const PREFIX: &str = "quorate-rehearsal-";

/// Log lines that are shown when a process ends by itself.
const LOG_LINES_SHOWN: usize = 3;

pub(super) struct Stage {
    /// Each with its log. They are killed before the directory is removed.
    children: Vec<(Child, PathBuf)>,
    directory: TempDir,
    _lock: File,
}

impl Stage {
    /// In `parent`, or else in the directory for temporary files.
    pub(super) fn new(parent: Option<&Path>) -> Result<Self, Failure> {
        let mut builder = tempfile::Builder::new();
        let builder = builder.prefix(PREFIX);
        let directory = parent.map_or_else(|| builder.tempdir(), |it| builder.tempdir_in(it));
        let shown = parent.unwrap_or(Path::new("TMPDIR"));
        let directory = directory.map_err(|error| files::cannot_write(shown, &error))?;
        let lock = files::lock(directory.path())?;
        remove_abandoned(directory.path());
        Ok(Self {
            children: Vec::new(),
            directory,
            _lock: lock,
        })
    }

    /// Where the cluster's directory belongs.
    pub(super) fn cluster_dir(&self) -> PathBuf {
        self.directory.path().join("cluster")
    }

    /// `processes`: the command of each, and its configuration file.
    pub(super) fn start(&mut self, processes: &[(&str, PathBuf)]) -> Result<(), Failure> {
        for (command, config) in processes {
            let log_path = config.with_extension("log");
            let started = File::create(&log_path).and_then(|log| {
                Command::new(std::env::current_exe()?)
                    .args([command, "--config"])
                    .arg(config)
                    .args(["--parent", &std::process::id().to_string()])
                    .stdin(Stdio::null())
                    .stdout(Stdio::null())
                    .stderr(log)
                    // Ctrl-C is for this process only.
                    .process_group(0)
                    .kill_on_drop(true)
                    .spawn()
            });
            let child = started.map_err(|error| {
                Failure::unexpected(format!("cannot start a {command}: {error}"))
            })?;
            self.children.push((child, log_path));
        }
        Ok(())
    }

    /// Waits until a process ends by itself, and says why it has.
    pub(super) async fn first_end(&mut self) -> Failure {
        let ends = self.children.iter_mut();
        let (_, index, _) = select_all(ends.map(|(child, _)| child.wait().boxed())).await;
        let log = fs::read_to_string(&self.children[index].1).unwrap_or_default();
        let lines: Vec<_> = log.lines().collect();
        let last = lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..].join(" | ");
        Failure::unexpected(format!("a process of the rehearsal has ended: {last}"))
    }

    pub(super) async fn remove(mut self) -> Result<(), Failure> {
        for (child, _) in &mut self.children {
            // Fails if it has ended.
            let _ended = child.kill().await;
        }
        let path = self.directory.path().to_owned();
        self.directory.close().map_err(|error| {
            Failure::unexpected(format!("cannot remove {}: {error}", path.display()))
                .next("remove it yourself: it has all purchases, and the secrets")
        })
    }
}

/// Removes this user's directories beside `own` that no rehearsal has locked. An empty one may be about to be locked.
fn remove_abandoned(own: &Path) {
    let user = rustix::process::geteuid().as_raw();
    let others = own.parent().and_then(|it| files::list(it).ok());
    for path in others.into_iter().flatten() {
        let is_ours = files::name_of(&path).starts_with(PREFIX)
            && path
                .symlink_metadata()
                .is_ok_and(|it| it.is_dir() && it.uid() == user)
            && path.read_dir().is_ok_and(|mut it| it.next().is_some());
        if is_ours
            && let Ok(lock) = File::open(&path)
            && lock.try_lock().is_ok()
            && let Err(error) = fs::remove_dir_all(&path)
        {
            tracing::warn!(%error, "cannot remove {} of an earlier rehearsal", path.display());
        }
    }
}
