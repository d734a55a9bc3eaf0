//! Keeps a prune from deleting a data file of a backup that is being completed, without a lock or a clock.
//!
//! A backup writes a claim, which is a copy of its manifest, then reads the notices, and then checks that its files exist. A
//! prune writes a notice, which names the files to delete, and then reads the claims. So at least one of them sees the other:
//! either the prune spares the file, or the backup fails before it is listed. Only a prune deletes claims, because the
//! credentials of a backup need not allow deletions.

use std::collections::BTreeSet;

use crate::{
    archive::{Archive, BACKUPS, DATA, is_backup_name, is_content_name},
    error::BackupError,
    manifest::Manifest,
    seal::Kind,
};

/// The folder of the claims. Each has the name of its backup.
pub(super) const CLAIMS: &str = "claims";

/// The folder of the notices. Each is named by its content: the names of data files, one in a line.
pub(super) const NOTICES: &str = "deletions";

impl Archive {
    /// Protects the data files of a backup from now on. `sealed`: the file of its manifest.
    pub(crate) async fn claim(
        &self,
        name: &str,
        manifest: &Manifest,
        sealed: &[u8],
    ) -> Result<(), BackupError> {
        let claim = format!("{CLAIMS}/{name}");
        self.store.write(&claim, sealed).await?;
        let doomed = self.noticed_files().await?;
        let present: BTreeSet<String> = self.store.list(DATA).await?.into_iter().collect();
        let mut files = data_files(manifest);
        match files.find(|file| doomed.contains(file) || !present.contains(file)) {
            Some(file) => Err(BackupError::Pruned {
                file: format!("{DATA}/{file}"),
            }),
            None => Ok(()),
        }
    }

    /// Deletes those of the data files that no backup or claim outside `known` names, and leaves only those in `files`.
    pub(super) async fn delete_unclaimed(
        &self,
        files: &mut BTreeSet<String>,
        known: &BTreeSet<String>,
    ) -> Result<(), BackupError> {
        if files.is_empty() {
            return Ok(());
        }
        let lines = Vec::from_iter(files.iter().cloned()).join("\n");
        let (id, notice) = self.key.seal(Kind::Notice, lines.as_bytes());
        self.store
            .write(&format!("{NOTICES}/{id}"), &notice)
            .await?;
        self.spare_claimed(files, known).await?;
        let unclaimed = Vec::from_iter(files.iter().cloned());
        self.store.delete(DATA, &unclaimed).await?;
        Ok(self.store.delete(NOTICES, &[id.to_string()]).await?)
    }

    /// Removes from `files` what the backups and claims outside `known` name.
    pub(super) async fn spare_claimed(
        &self,
        files: &mut BTreeSet<String>,
        known: &BTreeSet<String>,
    ) -> Result<(), BackupError> {
        // The backups of earlier releases have no claims.
        for folder in [CLAIMS, BACKUPS] {
            for name in self.store.list(folder).await? {
                if is_backup_name(&name) && !known.contains(&name) {
                    let backup = self.read(folder, &name).await?;
                    for file in data_files(&backup.manifest) {
                        files.remove(&file);
                    }
                }
            }
        }
        Ok(())
    }

    async fn noticed_files(&self) -> Result<BTreeSet<String>, BackupError> {
        let mut files = BTreeSet::new();
        for name in self.store.list(NOTICES).await? {
            let file = format!("{NOTICES}/{name}");
            if is_content_name(&name)
                && let Some(bytes) = self.store.read(&file).await?
            {
                let (_, lines) = self.open(Kind::Notice, &file, &bytes)?;
                files.extend(String::from_utf8_lossy(&lines).lines().map(str::to_owned));
            }
        }
        Ok(files)
    }
}

/// The names of a backup's data files in their folder.
pub(super) fn data_files(manifest: &Manifest) -> impl Iterator<Item = String> {
    let ids = manifest.shards.iter().flat_map(|copy| &copy.files);
    ids.map(ToString::to_string)
}
