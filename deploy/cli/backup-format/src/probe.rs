//! Finds out whether an archive's store accepts writes and deletions, and leaves no file behind.

use std::slice;

use crate::{
    archive::{Archive, is_backup_name},
    log::names::LOG_STARTS,
    store::StoreError,
};

/// The folder of a probe's file. Nothing else uses it.
pub const PROBE_FOLDER: &str = "probe";

const CONTENT: &[u8] = b"quorate doctor writes this file, and deletes it again.\n";

/// What a store allows.
#[derive(Debug)]
pub enum Probed {
    /// A file was written, read and deleted.
    Everything,
    /// Deletions fail with this error. A file of the archive was written again as it was.
    NoDeletion(StoreError),
    /// Deletions fail with this error, and the archive has no file to write again. Nothing was written.
    NoDeletionAndEmpty(StoreError),
}

impl Archive {
    /// `number` names the probe's file, and should be random.
    ///
    /// # Errors
    /// The store refuses to write or to read, or returns another content.
    pub async fn probe(&self, number: u64) -> Result<Probed, StoreError> {
        let name = format!("{number:016x}");
        let delete = || self.store.delete(PROBE_FOLDER, slice::from_ref(&name));
        // A deletion comes first, so that no file is written that would have to stay.
        if let Err(refusal) = delete().await {
            return Ok(if self.rewrite_link().await? {
                Probed::NoDeletion(refusal)
            } else {
                Probed::NoDeletionAndEmpty(refusal)
            });
        }
        let file = format!("{PROBE_FOLDER}/{name}");
        let written = self.write_and_compare(&file, CONTENT).await;
        written.and(delete().await).map(|()| Probed::Everything)
    }

    /// The newest link is small, and no prune deletes it or looks at its time. `false`: there is none.
    async fn rewrite_link(&self) -> Result<bool, StoreError> {
        let names = self.store.list(LOG_STARTS).await?;
        let Some(name) = names.iter().rfind(|name| is_backup_name(name)) else {
            return Ok(false);
        };
        let file = format!("{LOG_STARTS}/{name}");
        let Some(content) = self.store.read(&file).await? else {
            return Ok(false);
        };
        self.write_and_compare(&file, &content).await.map(|()| true)
    }

    async fn write_and_compare(&self, file: &str, content: &[u8]) -> Result<(), StoreError> {
        self.store.write(file, content).await?;
        if self.store.has(file, content).await? {
            return Ok(());
        }
        let why = "the store does not return what was written";
        Err(StoreError::new("read", file, why))
    }
}
