//! Keeps `quorate pki key retire backup-key` from removing a key that a kept backup needs.

use std::path::PathBuf;

use clap::Args;
use quorate_archive::place;
use quorate_backup_format::{KeyName, ListedBackup};
use quorate_common::exit::Failure;
use quorate_link::Env;

use crate::{
    cluster_dir::{
        ClusterDir,
        bundle::{ARCHIVER_FILE, ARCHIVER_VARIABLES_FILE},
        secrets::{Key, Secret},
    },
    config::{self, archiver::ArchiverFile},
};

/// The options that only the key of the backups has.
#[derive(Args, Debug)]
pub(super) struct RetireArgs {
    /// For backup-key: the archive in which no backup may need the key [default: that of the archiver]
    #[arg(long, value_name = "PLACE")]
    archive: Option<PathBuf>,

    /// For backup-key: do not look at the archive. Backups that need the key can be neither restored nor pruned without it
    #[arg(long, conflicts_with = "archive")]
    unchecked: bool,
}

impl RetireArgs {
    /// For the other files of keys.
    pub(super) fn require_absent(&self) -> Result<(), Failure> {
        if self.archive.is_some() || self.unchecked {
            return Err(Failure::usage(
                "--archive and --unchecked are only for backup-key",
            ));
        }
        Ok(())
    }

    /// Fails unless the archive has backups, and all of them have another key.
    pub(super) async fn require_unused(
        &self,
        key: &Key,
        dir: &ClusterDir,
        env: &Env,
    ) -> Result<(), Failure> {
        let name = KeyName::of(key);
        if self.unchecked {
            return Ok(());
        }
        let listed = self.list(dir, env).await.map_err(|failure| {
            let what = format!("cannot tell whether a backup needs the key {name}: {}", failure.what);
            Failure::new(failure.exit, what).next(
                "name the archive with --archive; or run `quorate admin backup list` where it can be read, and add --unchecked if no backup has that key",
            )
        })?;
        let mut needing = listed.iter().filter(|it| it.key() == Some(name));
        let Some(newest) = needing.next_back() else {
            return Ok(());
        };
        let count = needing.count() + 1;
        Err(Failure::usage(format!(
            "backups that still need the key {name}: {count}; the newest is {}",
            newest.name
        ))
        .next("retire it when they are pruned; `quorate admin backup list` shows the key of each"))
    }

    /// At least one backup, each with a known key.
    async fn list(&self, dir: &ClusterDir, env: &Env) -> Result<Vec<ListedBackup>, Failure> {
        let key = Secret::BackupKey.path(dir);
        let config = dir.in_bundles(ARCHIVER_FILE)?.into_iter().next();
        let (place, archive) = match (&self.archive, config) {
            (Some(place), _) => (place.clone(), place::open(place, &key, env)?),
            (None, Some(config)) => {
                let place = config::load::<ArchiverFile>(&config)?.place();
                let variables = config.with_file_name(ARCHIVER_VARIABLES_FILE);
                let archive = place::open_with_environment_file(&place, &key, &variables, env)?;
                (place, archive)
            }
            (None, None) => return Err(Failure::usage("no machine has an archiver")),
        };
        let listed = archive.list().await.map_err(place::failure)?;
        // The directory may be one of another machine.
        if listed.is_empty() {
            let what = format!("this machine finds no backup in {}", place.display());
            return Err(Failure::usage(what));
        }
        let unknown = listed.iter().find(|it| it.key().is_none());
        match unknown.and_then(|it| it.backup.as_ref().err()) {
            Some(error) => Err(Failure::unexpected(error.to_string())),
            None => Ok(listed),
        }
    }
}
