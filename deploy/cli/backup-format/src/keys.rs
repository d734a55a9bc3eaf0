//! An archive whose key is being replaced: one key writes, and all read.

use crate::{
    archive::{Archive, Backup, ListedBackup},
    error::BackupError,
    seal::KeyName,
};

impl Archive {
    /// Adds keys with which files are read, but not written.
    #[must_use]
    pub fn also_reading<'k>(mut self, keys: impl IntoIterator<Item = &'k [u8; 32]>) -> Self {
        keys.into_iter().for_each(|key| self.key.add(key));
        self
    }

    /// The key of new files.
    #[must_use]
    pub const fn writing_key(&self) -> KeyName {
        self.key.name()
    }

    /// Whether a backup has the key of new files. It reads nothing.
    #[must_use]
    pub fn is_under_writing_key(&self, backup: &Backup) -> bool {
        backup.key == self.writing_key()
    }
}

impl ListedBackup {
    /// Its key, also if that one is missing. `None`: its manifest cannot be read for another reason.
    #[must_use]
    pub const fn key(&self) -> Option<KeyName> {
        match &self.backup {
            Ok(Backup { key, .. }) | Err(BackupError::WrongKey { key, .. }) => Some(*key),
            Err(_) => None,
        }
    }
}
