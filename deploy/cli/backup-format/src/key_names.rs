//! The names of a cluster's keys, with which a restore finds out whether the operator's copy of them is current.

use std::collections::{BTreeMap, BTreeSet};

use minicbor::{Decode, Encode};

use crate::{archive::Archive, error::BackupError, records::Record, seal::Kind, store::StoreError};

/// The keys that a cluster had, and whom it trusted. None of it is secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct KeyNames {
    /// The cluster.
    #[n(0)]
    pub cluster_id: String,
    /// By the file of the keys, such as `card-keys`, and in its order.
    #[n(1)]
    pub files: BTreeMap<String, Vec<String>>,
    /// Its `ca.pem`: the authorities, and their revocation lists.
    #[n(2)]
    pub trust_pem: String,
    /// The names of the keys, and the serials of the authorities, that it had earlier and no longer has.
    #[n(3)]
    pub retired: BTreeSet<String>,
}

impl Record for KeyNames {
    const FOLDER: &'static str = "key-names";
    const KIND: Kind = Kind::KeyNames;
}

impl Archive {
    /// The last ones that were noted for a cluster. `None`: its backups are of release 0.3.0 or earlier.
    ///
    /// # Errors
    /// They cannot be read.
    pub async fn key_names(&self, cluster_id: &str) -> Result<Option<KeyNames>, BackupError> {
        self.last_record(|it: &KeyNames| it.cluster_id == cluster_id)
            .await
    }

    /// Notes the keys that a cluster has now.
    ///
    /// # Errors
    /// They cannot be written.
    pub async fn note_key_names(&self, names: &KeyNames) -> Result<(), StoreError> {
        self.append(names).await
    }
}
