//! The operator's directory of one cluster, which `quorate init` writes: the authority, the secrets, a bundle for each machine,
//! and contexts.
//!
//! Invariants: `ca/` and `secrets/` have the originals, and bundles and contexts have copies; one command at a time uses it.

pub mod authority;
pub(crate) mod bundle;
pub(crate) mod card_keys;
pub(crate) mod history;
pub(crate) mod key_file;
pub(crate) mod rehearsal_copy;
pub mod secrets;
pub(crate) mod subject;
pub(crate) mod succession;

use std::{
    fs::File,
    path::{Path, PathBuf},
};

use clap::Args;
use quorate_common::{config_file, exit::Failure, files};

use crate::config::{self, cluster::ClusterFile};

pub(crate) const CLUSTER_FILE: &str = "cluster.toml";
/// The first operator's context; also the name of every other one.
pub(crate) const CONTEXT_FILE: &str = "context.toml";
/// Absent if the cluster is to be filled from a backup.
pub(crate) const PROGRAM_FILE: &str = "program.yaml";
/// In the order in which they are imported.
pub(crate) const SITES_FILES: [&str; 2] = ["first-site.csv", "sites.csv"];
/// The ids of the clusters that this one was restored from, one in a line.
pub(crate) const FORMER_IDS_FILE: &str = "former-clusters";
/// Exists if the inventory says `archive = "none"`, for `quorate open` to tell the cluster.
pub(crate) const NO_ARCHIVE_FILE: &str = "no-archive";
pub(crate) const MACHINES: &str = "machines";
pub(crate) const OPERATORS: &str = "operators";
pub(crate) const INTEGRATIONS: &str = "integrations";
pub(crate) const TERMINAL: &str = "terminal";

const DEFAULT_DIR: &str = "quorate-cluster";

/// The option that names the directory.
#[derive(Args, Debug)]
pub(crate) struct DirArg {
    /// The cluster's directory, with its authority, secrets and bundles
    #[arg(long, global = true, value_name = "DIR", env = "QUORATE_DIR", default_value = DEFAULT_DIR)]
    pub(crate) dir: PathBuf,
}

/// A directory that exists, locked until it is dropped.
pub(crate) struct ClusterDir {
    root: PathBuf,
    pub(crate) cluster: ClusterFile,
    /// Their operators are operators of this cluster.
    pub(crate) former_ids: Vec<String>,
    lock: File,
}

impl ClusterDir {
    pub(crate) fn open(root: &Path) -> Result<Self, Failure> {
        let lock = files::lock(root).map_err(|failure| {
            if root.exists() {
                return failure;
            }
            failure.next("name the directory that `quorate init` has written with --dir")
        })?;
        Ok(Self {
            root: root.to_owned(),
            former_ids: words_in(&root.join(FORMER_IDS_FILE))?,
            cluster: config::load(&root.join(CLUSTER_FILE))?.value,
            lock,
        })
    }

    /// Lets other commands change the directory while this one reads it.
    pub(crate) fn unlocked(self) -> Self {
        // Where a directory cannot be locked, it cannot be unlocked either.
        let _unsupported = self.lock.unlock();
        self
    }

    pub(crate) fn path(&self, relative: impl AsRef<Path>) -> PathBuf {
        self.root.join(relative)
    }

    /// The command line of a subcommand for this directory.
    pub(crate) fn command(&self, subcommand: &str) -> String {
        command(subcommand, &self.root)
    }

    /// The directories of the bundles, by name.
    pub(crate) fn bundles(&self) -> Result<Vec<PathBuf>, Failure> {
        self.directories_in(MACHINES)
    }

    /// The paths of a file in the bundles that have it.
    pub(crate) fn in_bundles(&self, name: &str) -> Result<Vec<PathBuf>, Failure> {
        let paths = self.bundles()?.into_iter().map(|bundle| bundle.join(name));
        Ok(paths.filter(|path| path.exists()).collect())
    }

    /// The directories of bundles and contexts.
    pub(crate) fn holders(&self) -> Result<Vec<PathBuf>, Failure> {
        let terminal = Some(self.path(TERMINAL)).filter(|path| path.is_dir());
        let operators = self.directories_in(OPERATORS)?;
        let systems = self.directories_in(INTEGRATIONS)?;
        Ok([
            self.bundles()?,
            operators,
            systems,
            Vec::from_iter(terminal),
        ]
        .concat())
    }

    /// Replaces an original and its copies.
    pub(crate) fn replace_everywhere(
        &self,
        original: &Path,
        content: &[u8],
    ) -> Result<(), Failure> {
        self.replace_with_copies(original, content, |_| content)
    }

    /// As [`Self::replace_everywhere`], with a content for each holder. The original is last, so that an interrupted command can be
    /// repeated.
    fn replace_with_copies<C: AsRef<[u8]>>(
        &self,
        original: &Path,
        content: &[u8],
        copy_for: impl Fn(&Path) -> C,
    ) -> Result<(), Failure> {
        for holder in self.holders()? {
            let copy = holder.join(files::name_of(original));
            if copy.exists() {
                files::replace(&copy, copy_for(&holder).as_ref())?;
            }
        }
        files::replace(original, content)
    }

    pub(crate) fn directories_in(&self, relative: &str) -> Result<Vec<PathBuf>, Failure> {
        let mut paths = files::list(&self.path(relative))?;
        paths.retain(|path| path.is_dir());
        Ok(paths)
    }
}

/// The command line of a subcommand for the directory `root`.
pub(crate) fn command(subcommand: &str, root: &Path) -> String {
    if root == Path::new(DEFAULT_DIR) {
        return format!("quorate {subcommand}");
    }
    format!("quorate {subcommand} --dir {}", shell_word(root))
}

/// A path as it is typed into a shell.
#[must_use]
pub fn shell_word(path: &Path) -> String {
    let text = path.display().to_string();
    let is_plain = |it: char| it.is_alphanumeric() || "/._-".contains(it);
    if text.chars().all(is_plain) {
        return text;
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// None, if there is no such file.
fn words_in(path: &Path) -> Result<Vec<String>, Failure> {
    if !path.exists() {
        return Ok(Vec::new());
    }
    let text = config_file::read_text(path)?;
    Ok(text.split_whitespace().map(str::to_owned).collect())
}
