//! The files of an archive.

use jiff::Timestamp;
use quorate_proto::{
    backup::{BackupId, StoredRow},
    encoding,
};

use crate::{
    error::BackupError,
    manifest::Manifest,
    rows,
    seal::{BackupKey, ContentId, KeyName, Kind, NONCE_BYTES, OpenError},
    store::{Store, StoreError},
};

/// The folder of the manifests.
pub(crate) const BACKUPS: &str = "backups";

/// The folder of the data files.
pub(crate) const DATA: &str = "data";

/// Backups in one place, with their keys.
pub struct Archive {
    pub(crate) store: Box<dyn Store>,
    pub(crate) key: BackupKey,
}

/// A backup whose manifest was read. Its data files may still be missing or damaged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    /// Names it in the archive. Names are in the order of time.
    pub name: String,
    /// Identifies its content.
    pub id: BackupId,
    /// Its contents.
    pub manifest: Manifest,
    /// The key of its manifest and its data files. Later segments of its log may have another one.
    pub key: KeyName,
}

/// A backup in a list.
#[derive(Debug)]
pub struct ListedBackup {
    /// Its name.
    pub name: String,
    /// The backup, or why it cannot be read.
    pub backup: Result<Backup, BackupError>,
}

impl Archive {
    /// Nothing is read or written yet.
    #[must_use]
    pub fn new(store: impl Store + 'static, key: &[u8; 32]) -> Self {
        Self {
            store: Box::new(store),
            key: BackupKey::new(key),
        }
    }

    /// Every backup, oldest first.
    ///
    /// # Errors
    /// The list cannot be read.
    pub async fn list(&self) -> Result<Vec<ListedBackup>, StoreError> {
        let mut listed = Vec::new();
        for name in self.backup_names().await? {
            let backup = self.read(BACKUPS, &name).await;
            listed.push(ListedBackup { name, backup });
        }
        Ok(listed)
    }

    /// The backup with this name, or the newest one.
    ///
    /// # Errors
    /// There is none, or its manifest cannot be used.
    pub async fn backup(&self, name: Option<&str>) -> Result<Backup, BackupError> {
        if let Some(name) = name {
            return self.read(BACKUPS, name).await;
        }
        let newest = self.backup_names().await?.pop();
        let newest = newest.ok_or_else(|| BackupError::NotFound("backup".to_owned()))?;
        self.read(BACKUPS, &newest).await
    }

    /// Finds out before a long copy whether the archive can be used with this key.
    ///
    /// # Errors
    /// It cannot be read, or was written with another key.
    pub async fn check(&self) -> Result<(), BackupError> {
        for name in self.backup_names().await?.iter().rev() {
            match self.read(BACKUPS, name).await {
                Err(error @ (BackupError::Store(_) | BackupError::WrongKey { .. })) => {
                    return Err(error);
                }
                // It says nothing about the key.
                Err(BackupError::Damaged { .. }) => {}
                _ => break,
            }
        }
        Ok(())
    }

    /// Completes a backup whose data files are written.
    ///
    /// # Errors
    /// The copies do not make a whole cluster, a prune has deleted one of their files, or the manifest cannot be written.
    pub async fn complete(&self, manifest: Manifest) -> Result<Backup, BackupError> {
        let manifest = manifest.sorted()?;
        let (id, file) = self.key.seal(Kind::Manifest, &encoding::encode(&manifest));
        let name = name_of(&manifest, &id);
        self.claim(&name, &manifest, &file).await?;
        self.store
            .write(&format!("{BACKUPS}/{name}"), &file)
            .await?;
        Ok(Backup {
            name,
            id: backup_id(&id),
            manifest,
            key: self.key.name(),
        })
    }

    /// The names of the backups, oldest first. Other files in their folder do not count.
    pub(crate) async fn backup_names(&self) -> Result<Vec<String>, StoreError> {
        let mut names = self.store.list(BACKUPS).await?;
        names.retain(|name| is_backup_name(name));
        Ok(names)
    }

    /// Reads a manifest.
    pub(crate) async fn read(&self, folder: &str, name: &str) -> Result<Backup, BackupError> {
        let file = format!("{folder}/{name}");
        let bytes = self.store.read(&file).await?;
        let bytes = bytes.ok_or_else(|| BackupError::NotFound(format!("backup {name}")))?;
        let (id, content) = self.open(Kind::Manifest, &file, &bytes)?;
        let manifest = Manifest::read(file, &content)?;
        Ok(Backup {
            name: name.to_owned(),
            id: backup_id(&id),
            manifest: manifest.sorted()?,
            key: KeyName::in_file(&bytes).expect("it has opened"),
        })
    }

    /// The rows of a data file.
    pub(crate) async fn rows(&self, id: &ContentId) -> Result<Vec<StoredRow>, BackupError> {
        let file = data_file(id);
        let bytes = self.needed(&file).await?;
        let (found, content) = self.open(Kind::Data, &file, &bytes)?;
        if found != *id {
            return Err(BackupError::Damaged { file });
        }
        rows::read(&content).map_err(|fault| BackupError::Unreadable { file, fault })
    }

    /// The bytes of a file that must exist.
    pub(crate) async fn needed(&self, file: &str) -> Result<Vec<u8>, BackupError> {
        let bytes = self.store.read(file).await?;
        bytes.ok_or_else(|| BackupError::Missing { file: file.into() })
    }

    /// Writes a data file, unless it is there and undamaged. Returns what identifies it, and the bytes written.
    pub(crate) async fn write_data(&self, content: &[u8]) -> Result<(ContentId, u64), BackupError> {
        let (id, bytes) = self.key.seal(Kind::Data, content);
        let file = data_file(&id);
        if self.store.has(&file, &bytes).await? {
            return Ok((id, 0));
        }
        self.store.write(&file, &bytes).await?;
        Ok((id, bytes.len() as u64))
    }

    pub(crate) fn open(
        &self,
        kind: Kind,
        file: &str,
        bytes: &[u8],
    ) -> Result<(ContentId, Vec<u8>), BackupError> {
        let file = || file.to_owned();
        self.key.open(kind, bytes).map_err(|error| match error {
            OpenError::WrongKey(key) => BackupError::WrongKey { file: file(), key },
            OpenError::Damaged => BackupError::Damaged { file: file() },
        })
    }
}

pub(crate) fn data_file(id: &ContentId) -> String {
    format!("{DATA}/{id}")
}

pub(crate) fn backup_id(id: &ContentId) -> BackupId {
    let mut bytes = [0; 16];
    bytes.copy_from_slice(&id.bytes()[..16]);
    BackupId::new(bytes)
}

/// The time in UTC, and the first bytes of the id.
fn name_of(manifest: &Manifest, id: &ContentId) -> String {
    let at = Timestamp::from_millisecond(manifest.created_at_ms()).unwrap_or_default();
    let id = id.to_string();
    format!("{}-{}", at.strftime("%Y-%m-%dT%H%M%S%.3fZ"), &id[..8])
}

/// Whether [`name_of`] gives such names.
pub(crate) fn is_backup_name(name: &str) -> bool {
    name.rsplit_once('-').is_some_and(|(time, id)| {
        let shape = time.replace(|it: char| it.is_ascii_digit(), "0");
        shape == "0000-00-00T000000.000Z" && is_hexadecimal(id, 8)
    })
}

/// Whether the name is that of a [`ContentId`].
pub(crate) fn is_content_name(name: &str) -> bool {
    is_hexadecimal(name, 2 * NONCE_BYTES)
}

pub(crate) fn is_hexadecimal(text: &str, digits: usize) -> bool {
    text.len() == digits
        && text
            .bytes()
            .all(|it| matches!(it, b'0'..=b'9' | b'a'..=b'f'))
}
